/**
 * Reads JSON and pushes it as Lua values, with the errors of cjson. `null` becomes a null pointer, because a table
 * can't hold nil.
 */
import {
  BACKSLASH,
  ByteWriter,
  decodeLatin1,
  digitsOf,
  encode,
  NINE,
  QUOTE,
  ZERO,
} from "../../../../core/lib/bytes.ts";
import type { Lua } from "./interpreter.ts";
import { JsonOption, optionOf } from "./json_options.ts";

/** Named in errors as cjson names them. */
const punctuation: Readonly<Record<number, string>> = {
  0x7b: "T_OBJ_BEGIN",
  0x7d: "T_OBJ_END",
  0x5b: "T_ARR_BEGIN",
  0x5d: "T_ARR_END",
  0x3a: "T_COLON",
  0x2c: "T_COMMA",
};
const words: readonly (readonly [text: string, token: string])[] = [
  ["true", "T_BOOLEAN"],
  ["false", "T_BOOLEAN"],
  ["null", "T_NULL"],
];
/** Numbers as C's strtod reads them. */
const NUMBER = /^[+-]?(?:0x[\da-f]+(?:\.[\da-f]*)?|inf(?:inity)?|nan|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)/i;
/** A number that strict JSON doesn't have. */
const INVALID_NUMBER = /^(?:\+|-?(?:0[\dx]|inf|nan))/i;

const escapes: Readonly<Record<string, number>> = {
  '"': QUOTE,
  "\\": BACKSLASH,
  "/": 47,
  b: 8,
  t: 9,
  n: 10,
  f: 12,
  r: 13,
};

export class JsonReader {
  readonly #lua: Lua;
  readonly #depthMax: number;
  readonly #decodesInvalid: boolean;
  /** A reference to the metatable for arrays, or 0. */
  readonly #arrayMetatable: number;
  /** The text is a string in Lua's memory, so it ends with a zero byte. */
  readonly #textStart: number;
  #offset: number;
  /** The current token: its name, where it begins, and its value. */
  #token = "";
  #start = 0;
  #number = 0;
  /** The value of a string with escapes. Other strings are pushed from the text. */
  #string: ByteWriter | undefined;
  #hasEscapes = false;

  constructor(lua: Lua, start: number) {
    this.#lua = lua;
    const { block } = lua;
    this.#depthMax = optionOf(lua, block, JsonOption.DecodeDepth);
    this.#decodesInvalid = optionOf(lua, block, JsonOption.DecodesInvalid) !== 0;
    const marksArrays = optionOf(lua, block, JsonOption.MarksArrays) !== 0;
    this.#arrayMetatable = marksArrays ? optionOf(lua, block, JsonOption.ArrayMetatable) : 0;
    this.#textStart = this.#offset = start;
  }

  get #bytes(): Uint8Array {
    return this.#lua.memory;
  }

  read(length: number): void {
    const bytes = this.#bytes;
    if (length >= 2 && (bytes[this.#offset] === 0 || bytes[this.#offset + 1] === 0)) {
      this.#lua.error("JSON parser does not support UTF-16 or UTF-32");
    }
    this.#next();
    this.#value(0);
    if (this.#next() !== "T_END") this.#fail("the end");
  }

  #fail(expected: string): never {
    return this.#lua.error(
      `Expected ${expected} but found ${this.#token} at character ${this.#start - this.#textStart + 1}`,
    );
  }
  /** Records an invalid token. */
  #invalid(problem: string): void {
    this.#token = problem;
    this.#start = this.#offset;
  }

  /** Reads the next token and returns its name. */
  #next(): string {
    this.#readToken();
    return this.#token;
  }
  #readToken(): void {
    const bytes = this.#bytes;
    while (isSpace(bytes[this.#offset])) this.#offset++;
    this.#start = this.#offset;
    const byte = bytes[this.#offset] ?? 0;
    if (byte === 0) {
      this.#token = "T_END";
      return;
    }
    const sign = punctuation[byte];
    if (sign !== undefined) {
      this.#token = sign;
      this.#offset++;
    } else if (byte === QUOTE) this.#readString();
    else if (!this.#readInteger()) this.#readWord(byte);
  }
  /** Reads the most common kind of number. Returns false if the token is anything else. */
  #readInteger(): boolean {
    const bytes = this.#bytes;
    let [end, value] = [this.#offset, 0];
    for (; bytes[end]! >= ZERO && bytes[end]! <= NINE; end++) value = 10 * value + (bytes[end]! - ZERO);
    if (!Number.isSafeInteger(value) || digitsOf(value) !== end - this.#offset || isWordByte(bytes[end])) return false;
    this.#token = "T_NUMBER";
    this.#number = value;
    this.#offset = end;
    return true;
  }
  #readWord(first: number): void {
    let end = this.#offset;
    while (isWordByte(this.#bytes[end])) end++;
    const text = decodeLatin1(this.#bytes, this.#offset, end);
    const isDigit = first === 45 || (first >= 48 && first <= 57);
    const word = words.find(([word]) => text.startsWith(word));
    if (word !== undefined) {
      this.#token = word[1];
      this.#number = word[0] === "true" ? 1 : 0;
      this.#offset += word[0].length;
      return;
    }
    const isInvalid = INVALID_NUMBER.test(text);
    if (isDigit ? isInvalid && !this.#decodesInvalid : !isInvalid || !this.#decodesInvalid) {
      return this.#invalid(isDigit ? "invalid number" : "invalid token");
    }
    const number = NUMBER.exec(text)?.[0];
    if (number === undefined) return this.#invalid("invalid number");
    this.#token = "T_NUMBER";
    this.#number = toNumber(number);
    this.#offset += number.length;
  }

  #readString(): void {
    const bytes = this.#bytes;
    let end = this.#offset + 1;
    while (bytes[end] !== QUOTE && bytes[end] !== BACKSLASH && bytes[end] !== 0) end++;
    this.#hasEscapes = bytes[end] !== QUOTE;
    if (this.#hasEscapes) return this.#readEscaped();
    this.#offset = end + 1;
    this.#token = "T_STRING";
  }
  #readEscaped(): void {
    const bytes = this.#bytes;
    const out = this.#string ??= new ByteWriter();
    out.clear();
    this.#offset++;
    for (;;) {
      const byte = bytes[this.#offset] ?? 0;
      if (byte === 0) return this.#invalid("unexpected end of string");
      if (byte === QUOTE) break;
      if (byte !== BACKSLASH) {
        out.byte(byte);
        this.#offset++;
        continue;
      }
      const letter = String.fromCharCode(bytes[this.#offset + 1] ?? 0);
      if (letter === "u") {
        const start = this.#offset;
        const code = this.#readCodePoint();
        if (code < 0) {
          this.#offset = start;
          return this.#invalid("invalid unicode escape code");
        }
        out.copy(encode(String.fromCodePoint(code)));
      } else {
        const escaped = escapes[letter];
        if (escaped === undefined) return this.#invalid("invalid escape code");
        out.byte(escaped);
        this.#offset += 2;
      }
    }
    this.#offset++;
    this.#token = "T_STRING";
  }
  /** Reads `\uXXXX`, or a surrogate pair of two. -1 if it is invalid. */
  #readCodePoint(): number {
    const high = this.#readUnit();
    if ((high & 0xf800) !== 0xd800) return high;
    const low = (high & 0x400) === 0 ? this.#readUnit() : -1;
    return (low & 0xfc00) === 0xdc00 ? 0x10000 + ((high & 0x3ff) << 10) + (low & 0x3ff) : -1;
  }
  #readUnit(): number {
    const text = decodeLatin1(this.#bytes, this.#offset, Math.min(this.#bytes.length, this.#offset + 6));
    if (!/^\\u[\da-f]{4}$/i.test(text)) return -1;
    this.#offset += 6;
    return parseInt(text.slice(2), 16);
  }

  /** Pushes the value that begins with the current token. */
  #value(depth: number): void {
    const lua = this.#lua;
    switch (this.#token) {
      case "T_STRING":
        return this.#pushString();
      case "T_NUMBER":
        return lua.pushNumber(this.#number);
      case "T_BOOLEAN":
        return lua.pushBoolean(this.#number === 1);
      case "T_NULL":
        return lua.pushPointer(0);
      case "T_OBJ_BEGIN":
        return this.#object(this.#descend(depth));
      case "T_ARR_BEGIN":
        return this.#array(this.#descend(depth));
    }
    this.#fail("value");
  }
  #pushString(): void {
    if (this.#hasEscapes) this.#lua.pushBytes(this.#string!.bytes, 0, this.#string!.length);
    else this.#lua.pushBytes(this.#bytes, this.#start + 1, this.#offset - 1);
  }
  #descend(depth: number): number {
    if (depth >= this.#depthMax) {
      this.#lua.error(
        `Found too many nested data structures (${depth + 1}) at character ${this.#offset - this.#textStart}`,
      );
    }
    this.#lua.reserve(4);
    return depth + 1;
  }
  #object(depth: number): void {
    const lua = this.#lua;
    lua.pushTable();
    let token = this.#next();
    while (token !== "T_OBJ_END") {
      if (token !== "T_STRING") this.#fail("object key string");
      this.#pushString();
      if (this.#next() !== "T_COLON") this.#fail("colon");
      this.#next();
      this.#value(depth);
      lua.rawSet(-3);
      token = this.#next();
      if (token === "T_OBJ_END") return;
      if (token !== "T_COMMA") this.#fail("comma or object end");
      token = this.#next();
      if (token === "T_OBJ_END") this.#fail("object key string");
    }
  }
  #array(depth: number): void {
    this.#lua.pushTable();
    if (this.#arrayMetatable !== 0) {
      this.#lua.pushReference(this.#arrayMetatable);
      this.#lua.setMetatable(-2);
    }
    if (this.#next() === "T_ARR_END") return;
    for (let index = 1;; index++) {
      this.#value(depth);
      this.#lua.rawSetIndex(-2, index);
      const token = this.#next();
      if (token === "T_ARR_END") return;
      if (token !== "T_COMMA") this.#fail("comma or array end");
      this.#next();
    }
  }
}

function isSpace(byte: number | undefined): boolean {
  return byte === 32 || byte === 9 || byte === 10 || byte === 13;
}
/** Whether a number or a word can have this character. */
function isWordByte(byte: number | undefined): boolean {
  if (byte === undefined) return false;
  return (byte >= 48 && byte <= 57) || (byte >= 65 && byte <= 90) || (byte >= 97 && byte <= 122) || byte === 43 ||
    byte === 45 || byte === 46;
}

function toNumber(text: string): number {
  const unsigned = text.replace(/^[+-]/, "").toLowerCase();
  const value = unsigned.startsWith("inf")
    ? Infinity
    : unsigned === "nan"
    ? NaN
    : unsigned.startsWith("0x")
    ? hexadecimal(unsigned)
    : Number(unsigned);
  return text.startsWith("-") ? -value : value;
}
function hexadecimal(text: string): number {
  const [digits, fraction = ""] = text.slice(2).split(".");
  return parseInt(digits + fraction, 16) / 16 ** fraction.length;
}
