/** Text files as people save them. Editors and the shell of Windows write UTF-16. */
import { encode } from "./bytes.ts";

/**
 * Converts UTF-16 to UTF-8, and returns other bytes as they are. Without a byte order mark, UTF-16 is told by the zero
 * byte of its first character.
 */
export function toUtf8(bytes: Uint8Array): Uint8Array {
  const [first, second] = bytes;
  const isLittle = (first === 0xff && second === 0xfe) || (first !== 0 && second === 0);
  const isBig = (first === 0xfe && second === 0xff) || (first === 0 && second !== 0);
  if (bytes.length % 2 !== 0 || (!isLittle && !isBig)) return bytes;
  return encode(new TextDecoder(isLittle ? "utf-16le" : "utf-16be").decode(bytes));
}

/** The text of a file in UTF-8 or UTF-16, without a byte order mark. Undefined if it is neither. */
export function decodeText(bytes: Uint8Array): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(toUtf8(bytes));
  } catch {
    return undefined;
  }
}
