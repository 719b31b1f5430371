/** Text files are in UTF-8, or in UTF-16 with a byte order mark, as Windows editors and shells write it. */
import { legacyHookDecode } from "@exodus/bytes/encoding-lite";

export { getBOMEncoding as markedEncodingOf } from "@exodus/bytes/encoding-lite";

const EXPECTED_TEXT = "expected text in UTF-8, or in UTF-16 with a byte order mark";

/** The text of a file, without its byte order mark. Throws for another encoding, and names the first invalid line. */
export function decodeText(bytes: Uint8Array): string {
  const text = legacyHookDecode(bytes as Uint8Array<ArrayBuffer>);
  // The library replaces invalid bytes with U+FFFD. Without its mark, UTF-16 is read as UTF-8 with zeros.
  const invalid = text.search(/[\0\ufffd]/);
  if (invalid < 0) return text;
  throw new Error(`${EXPECTED_TEXT}, got other bytes in line ${text.slice(0, invalid).split("\n").length}`);
}

/** True if a file begins like UTF-16 without its byte order mark. It gives binary-safe formats a clear error. */
export function lacksMark(head: Uint8Array): boolean {
  return head.length >= 2 && (head[0] === 0) !== (head[1] === 0);
}
