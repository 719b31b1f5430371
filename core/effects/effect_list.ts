/**
 * A sequence of encoded effects, with a cursor. It carries a write's effects from the primary's datastore into the log,
 * and from there into the datastores of the followers, without allocating objects. An effect is added whole or not at
 * all, and the cursor never leaves the list's bytes.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 * import { encode } from "../lib/bytes.ts";
 * import { EffectKind } from "./effect.ts";
 *
 * const effects = new EffectList();
 * const request = encode("DEL k\r\n");
 * effects.add({
 *   kind: EffectKind.Overwrite,
 *   bytes: request,
 *   database: 0,
 *   keys: ["k"],
 *   elements: [],
 *   readsOtherKeys: false,
 * });
 * effects.rewind();
 * while (effects.next()) assertEquals(effects.bytes.slice(effects.start, effects.end), request);
 * ```
 */
import { BinaryError, BinaryReader, flag, integer, latin1 } from "../lib/binary_codec.ts";
import { type ByteRange, ByteWriter, decodeLatin1, NO_BYTES, VIEWED_BYTES_MIN } from "../lib/bytes.ts";
import { type Effect, EffectKind, EVICTED, type KeyName, marksExpired, SNAPSHOT_REQUEST, STAGED } from "./effect.ts";
import { effect } from "./log_codec.ts";
import type { KeyList, Request } from "../pipeline/request.ts";

type KeyVisitor = (database: number, bytes: Uint8Array, start: number, end: number) => void;

/** A list is owned by the code that fills it. A function that receives it may use it only until it returns. */
export class EffectList {
  /** The command of the current effect is `bytes[start, end)`. */
  bytes: Uint8Array = NO_BYTES;
  kind: EffectKind = EffectKind.Other;
  start = 0;
  end = 0;
  database = 0;
  /** True if the current effect's result also depends on other keys. */
  readsOtherKeys = false;
  /** True if the list has a single effect, which is the executed command verbatim. */
  isCommand = false;
  /** Watched keys that the executed command has left as they were, although effects may name them. It isn't logged. */
  unchanged: readonly KeyName[] | undefined = undefined;
  readonly #own: ByteWriter;
  /** The ranges of `bytes` that hold the effects, as pairs of start and end. */
  #parts = new Uint32Array(16);
  #partsLength = 0;
  readonly #input = new BinaryReader(NO_BYTES);
  #offset = 0;
  /** The offset of the current effect. */
  #start = 0;
  /** The index in `#parts` of the range after the current one. */
  #next = 0;
  #partEnd = 0;
  /** The offsets of the current effect's keys and elements. */
  #keys = 0;
  #elements = 0;

  constructor(capacity = 0) {
    this.#own = new ByteWriter(capacity);
  }
  /** A list that is filled for each write. Its buffer is large enough for the fastest way of copying. */
  static reused(): EffectList {
    return new EffectList(VIEWED_BYTES_MIN);
  }
  static of(effects: readonly Effect[]): EffectList {
    const list = new EffectList();
    for (const value of effects) list.add(value);
    return list;
  }
  get isEmpty(): boolean {
    return this.#partsLength === 0;
  }
  clear(): void {
    this.#partsLength = 0;
    this.#own.length = 0;
    this.isCommand = false;
    this.unchanged = undefined;
  }

  /** The encoded size of all effects. */
  get byteCount(): number {
    let count = 0;
    for (let i = 0; i < this.#partsLength; i += 2) count += this.#parts[i + 1]! - this.#parts[i]!;
    return count;
  }

  // ---- Writing
  add(value: Effect): void {
    const { length } = this.#own;
    try {
      effect.write(value, this.#own);
    } catch (error) {
      this.#own.length = length;
      throw error;
    }
    this.added();
  }
  /** Adds the current effect of another list. */
  addFrom(list: EffectList): void {
    this.#own.copy(list.bytes, list.#start, list.#offset);
    this.added();
  }
  /** Like `addFrom`, as `EffectKind.Exact` without elements. */
  addExactFrom(list: EffectList): void {
    const out = this.#own;
    out.reserve(list.#offset - list.#start);
    out.byte(EffectKind.Exact);
    out.copy(list.bytes, list.#start + 1, list.#elements);
    integer.write(0, out);
    flag.write(list.readsOtherKeys, out);
    this.added();
  }
  /** The buffer for `writeEffect`. Write only whole effects to it, and then call `added`. */
  get out(): ByteWriter {
    return this.#own;
  }
  added(): void {
    this.bytes = this.#own.bytes;
    this.#parts[0] = 0;
    this.#parts[1] = this.#own.length;
    this.#partsLength = 2;
  }
  /** Removes the effects that were added since `byteCount` was `length`. */
  truncate(length: number): void {
    this.#own.length = length;
    if (length === 0) this.clear();
    else this.added();
  }
  /** Empties the list, and points it at `bytes`. `addPart` then adds the ranges that hold effects. */
  borrow(bytes: Uint8Array): void {
    this.clear();
    this.bytes = bytes;
  }
  addPart(start: number, end: number): void {
    if (start === end) return;
    if (!(start < end && end <= this.bytes.length)) throw new BinaryError("log entry with effects that are too long");
    const index = this.#partsLength;
    if (index === this.#parts.length) this.#reserveParts(2 * index);
    this.#parts[index] = start;
    this.#parts[index + 1] = end;
    this.#partsLength += 2;
  }

  #reserveParts(count: number): void {
    const parts = new Uint32Array(count);
    parts.set(this.#parts);
    this.#parts = parts;
  }
  /** Makes this list a copy of another. The gaps between its ranges are copied too, so that one call suffices. */
  store(list: EffectList): void {
    this.clear();
    const length = this.#partsLength = list.#partsLength;
    if (length === 0) return;
    if (length > this.#parts.length) this.#reserveParts(list.#parts.length);
    const start = list.#parts[0]!;
    this.#own.copy(list.bytes, start, list.#parts[length - 1]);
    this.bytes = this.#own.bytes;
    for (let i = 0; i < length; i++) this.#parts[i] = list.#parts[i]! - start;
  }

  // ---- Reading
  /** Moves the cursor back to before the first effect. */
  rewind(): void {
    this.#next = this.#partEnd = this.#offset = 0;
  }
  /** Moves to the next effect. Returns false after the last one. Throws `BinaryError` if it is malformed. */
  next(): boolean {
    if (this.#offset === this.#partEnd) {
      if (this.#next === this.#partsLength) return false;
      this.#offset = this.#parts[this.#next]!;
      this.#partEnd = this.#parts[this.#next + 1]!;
      this.#next += 2;
    }
    this.#start = this.#offset;
    this.kind = this.bytes[this.#offset++] as EffectKind;
    const length = this.#integer();
    this.start = this.#offset;
    this.end = this.#offset += length;
    this.database = this.#integer();
    this.#keys = this.#offset;
    this.#skipTexts();
    this.#elements = this.#offset;
    this.#skipTexts();
    this.readsOtherKeys = this.bytes[this.#offset++] === 1;
    if (!(this.#offset <= this.#partEnd && this.kind <= EffectKind.Expiry)) throw malformed();
    return true;
  }
  /** The command of the next effect, if that is `Exact` and in the same part. The cursor stays. */
  peekExact(): ByteRange & { readonly database: number } | undefined {
    const offset = this.#offset;
    if (offset === this.#partEnd || this.bytes[offset] !== EffectKind.Exact) return undefined;
    this.#offset++;
    const length = this.#integer();
    const end = this.#offset += length;
    const database = this.#integer();
    const isWhole = this.#offset < this.#partEnd;
    this.#offset = offset;
    if (!isWhole) throw malformed();
    return length === 0 ? undefined : { bytes: this.bytes, start: end - length, end, database };
  }
  /** Reads what `integer` has written. The caller checks that it ends within the part. */
  #integer(): number {
    const byte = this.bytes[this.#offset++]!;
    if (byte < 128) return byte;
    const second = this.bytes[this.#offset]!;
    if (!(second < 128)) return this.#longInteger();
    this.#offset++;
    return second << 7 | byte & 127;
  }
  #longInteger(): number {
    const input = this.#input.set(this.bytes, this.#offset - 1, this.#partEnd);
    const value = integer.read(input);
    this.#offset = input.offset;
    return value;
  }
  #skipTexts(): void {
    for (let count = this.#integer(); count > 0; count--) {
      const length = this.#integer();
      this.#offset += length;
      if (this.#offset > this.#partEnd) throw malformed();
    }
  }
  /** The current effect as an object that owns its memory. */
  get current(): Effect {
    return effect.read(new BinaryReader(this.bytes, this.#start, this.#offset));
  }
  /** False for an effect that may change all keys, such as FLUSHALL. */
  get hasKeys(): boolean {
    return this.bytes[this.#keys]! > 0;
  }
  get hasElements(): boolean {
    return this.bytes[this.#elements]! > 0;
  }
  /** The first element in latin-1; empty if there is none. */
  get firstElement(): string {
    const next = this.#offset;
    this.#offset = this.#elements;
    const length = this.#integer() === 0 ? 0 : this.#integer();
    const start = this.#offset;
    this.#offset = next;
    return length === 0 ? "" : decodeLatin1(this.bytes, start, start + length);
  }
  /** Calls `visit` with each key `bytes[start, end)` of the current effect. */
  forEachKey(visit: KeyVisitor): void {
    const next = this.#offset;
    this.#offset = this.#keys;
    for (let count = this.#integer(); count > 0; count--) {
      const length = this.#integer();
      const start = this.#offset;
      this.#offset += length;
      visit(this.database, this.bytes, start, start + length);
    }
    this.#offset = next;
  }
  /**
   * Visits the keys of up to `countMax` upcoming effects, which `next` will still return. Returns the number of
   * effects.
   */
  peekKeys(countMax: number, visit: KeyVisitor): number {
    const offset = this.#offset;
    const next = this.#next;
    const partEnd = this.#partEnd;
    let count = 0;
    for (; count < countMax && this.next(); count++) this.forEachKey(visit);
    this.#offset = offset;
    this.#next = next;
    this.#partEnd = partEnd;
    return count;
  }
  /** The keys of all effects; undefined if one of them may change any key. */
  keyNames(): KeyName[] | undefined {
    const names: KeyName[] = [];
    for (this.rewind(); this.next();) {
      if (!this.hasKeys) return undefined;
      this.forEachKey((database, bytes, start, end) => names.push({ database, key: decodeLatin1(bytes, start, end) }));
    }
    return names;
  }
  /** Copies all effects to `out`. */
  copyTo(out: ByteWriter): void {
    const parts = this.#parts;
    for (let i = 0; i < this.#partsLength; i += 2) out.copy(this.bytes, parts[i], parts[i + 1]);
  }
  /** The effects as objects that own their memory. */
  decode(): Effect[] {
    const effects: Effect[] = [];
    const parts = this.#parts;
    for (let i = 0; i < this.#partsLength; i += 2) {
      const input = new BinaryReader(this.bytes, parts[i], parts[i + 1]);
      while (input.offset < input.end) effects.push(effect.read(input));
    }
    return effects;
  }
}

function malformed(): BinaryError {
  return new BinaryError("a malformed effect");
}

/**
 * Encodes a request as an effect. `keys` and `elements` select arguments of the request; `elements` can also be a
 * string. If it throws, it has written nothing.
 */
export function writeEffect(
  kind: EffectKind,
  request: Request,
  database: number,
  keys: KeyList,
  elements: KeyList | string,
  readsOtherKeys: boolean,
  out: ByteWriter,
): void {
  const { bytes, start, end } = request;
  const { length } = out;
  try {
    out.byte(kind);
    integer.write(end - start, out);
    out.copy(bytes, start, end);
    integer.write(database, out);
    writeArgs(request, keys, out);
    if (typeof elements === "string") {
      integer.write(1, out);
      latin1.write(elements, out);
    } else writeArgs(request, elements, out);
    flag.write(readsOtherKeys, out);
  } catch (error) {
    out.length = length;
    throw error;
  }
}
/** Writes some arguments in latin-1, as `Effect` has them. */
function writeArgs({ bytes, start, offsets }: Request, { args, count }: KeyList, out: ByteWriter): void {
  integer.write(count, out);
  for (let i = 0; i < count; i++) {
    const arg = 2 * args[i]!;
    integer.write(offsets[arg + 1]! - offsets[arg]!, out);
    out.copy(bytes, start + offsets[arg]!, start + offsets[arg + 1]!);
  }
}

/** For the list's current effect. False for expirations, evictions, snapshot requests and other local effects. */
export function isShipped({ kind, hasElements, firstElement }: EffectList): boolean {
  if (!hasElements) return kind !== EffectKind.Exact;
  if (kind === EffectKind.Exact) return firstElement !== EVICTED && firstElement !== SNAPSHOT_REQUEST;
  return !marksExpired(kind, firstElement);
}
/** For the list's current effect: true for the last part of a value whose other parts were stored aside. */
export function isStaged({ kind, hasElements, firstElement }: EffectList): boolean {
  return kind === EffectKind.Exact && hasElements && firstElement === STAGED;
}
