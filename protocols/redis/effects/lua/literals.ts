/** Writes strings and glob patterns as literals of Lua 5.1. */
import { BACKSLASH, STAR } from "../../../../core/lib/bytes.ts";
import { Glob } from "../../../../core/lib/glob.ts";

const QUESTION = 63;
const OPEN = 91;
const CLOSE = 93;
const DASH = 45;
const CARET = 94;

/** Returns the bytes as a Lua string literal. */
export function luaText(bytes: Uint8Array): string {
  return `'${Array.from(bytes, (byte) => isPlain(byte) ? String.fromCharCode(byte) : decimal(byte)).join("")}'`;
}
/** True for characters that need no escaping in a Lua pattern or string. */
function isPlain(byte: number): boolean {
  return /[\w :]/.test(String.fromCharCode(byte)) && byte < 128;
}
function decimal(byte: number): string {
  return `\\${String(byte).padStart(3, "0")}`;
}

/** Converts a glob to the literal of a Lua pattern that is anchored at both ends. */
export function luaPattern(glob: Uint8Array): string {
  // In ACL rules, `*` doesn't match an empty name.
  if (glob.length > 0 && glob.every((byte) => byte === STAR)) return "'^.+$'";
  let source = "^";
  for (let offset = 0; offset < glob.length;) {
    const byte = glob[offset]!;
    if (byte === STAR) {
      while (glob[offset] === STAR) offset++;
      source += ".*";
    } else if (byte === QUESTION) {
      source += ".";
      offset++;
    } else if (byte === OPEN) {
      const end = classEnd(glob, offset + 1);
      source += setOf(new Glob(glob.subarray(offset, end)));
      offset = end;
    } else {
      if (byte === BACKSLASH && offset + 1 < glob.length) offset++;
      source += escaped(glob[offset++]!);
    }
  }
  return `'${source}$'`;
}

/** Returns the offset after the character class that begins before `offset`, as core/lib/glob.ts parses it. */
function classEnd(glob: Uint8Array, offset: number): number {
  if (glob[offset] === CARET) offset++;
  for (; offset < glob.length && glob[offset] !== CLOSE; offset++) {
    if (glob[offset] === BACKSLASH && offset + 1 < glob.length) offset++;
    else if (offset + 2 < glob.length && glob[offset + 1] === DASH) offset += 2;
  }
  return Math.min(offset + 1, glob.length);
}

/** The bytes that a class matches. */
function setOf(glob: Glob): string {
  const bytes = Array.from({ length: 256 }, (_, byte) => byte).filter((byte) => glob.matches(Uint8Array.of(byte)));
  return bytes.length === 0 ? "[^%z\\001-\\255]" : `[${bytes.map(escaped).join("")}]`;
}

function escaped(byte: number): string {
  if (byte === 0) return "%z";
  return isPlain(byte) ? String.fromCharCode(byte) : `%${decimal(byte)}`;
}
