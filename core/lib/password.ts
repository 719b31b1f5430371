import { createHash, timingSafeEqual } from "node:crypto";

/** Compares a password or a token in constant time, so that it can't be guessed character by character. */
export function isPassword(expected: string, given: string): boolean {
  return timingSafeEqual(digestOf(expected), digestOf(given));
}

/** Digests have the same length, whatever was given. Unlike UTF-8, UTF-16 keeps any two strings apart. */
function digestOf(text: string): Uint8Array {
  return createHash("sha256").update(text, "utf16le").digest();
}
