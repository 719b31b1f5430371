/** The name of a key in a report. */
import { decode, decodeLatin1 } from "../lib/bytes.ts";

export interface ShownKey {
  readonly key: string;
  /** Present if the key isn't UTF-8; `key` is then in base64. */
  readonly encoding?: "base64" | undefined;
  /** The length of the whole name, if `key` is only its beginning. */
  readonly key_bytes?: number | undefined;
}

/** `start` is the beginning of a name of `length` bytes. */
export function showKey(start: Uint8Array, length: number): ShownKey {
  const cut = length > start.length && { key_bytes: length };
  // The cut can split a character.
  const key = cut ? decode(start).replace(/\ufffd$/, "") : decode(start);
  return key.includes("\ufffd") ? { key: btoa(decodeLatin1(start)), encoding: "base64", ...cut } : { key, ...cut };
}

export function idOfKey({ key, encoding, key_bytes }: ShownKey): string {
  return `${encoding} ${key_bytes} ${key}`;
}
