/** Recognizes the command of an effect without parsing it. */
import { CR, equalsIgnoreCase, LF } from "../../../core/lib/bytes.ts";

/** The offset of the name of the command that begins at `start`, with `*3 CR LF $4 CR LF`. */
export function nameStartOf(bytes: Uint8Array, start: number): number {
  let offset = start + 3;
  while (offset < bytes.length && bytes[offset] !== LF) offset++;
  for (offset += 4; offset < bytes.length && bytes[offset] !== LF;) offset++;
  return offset + 1;
}

/** `name` is in lower case. */
export function isNamed(bytes: Uint8Array, nameStart: number, name: string): boolean {
  const end = nameStart + name.length;
  return bytes[end] === CR && equalsIgnoreCase(bytes, nameStart, end, name);
}
