import { decodeLatin1, equalsIgnoreCase } from "./bytes.ts";

const SLOTS = 256;
/** The length of a SHA-1 in hexadecimal. */
const WORD_BYTES_MAX = 40;

/** Decodes words that recur, such as options and hashes of scripts. Comparing is much faster than decoding again. */
export class WordCache {
  readonly #words: string[] = new Array(SLOTS).fill("");

  /** Returns `bytes[start, end)` as latin-1 text in lower case. */
  decode(bytes: Uint8Array, start: number, end: number): string {
    const length = end - start;
    if (length === 0) return "";
    const slot = (31 * bytes[start]! + 7 * bytes[start + (length >> 1)]! + 3 * bytes[end - 1]! + length) % SLOTS;
    if (equalsIgnoreCase(bytes, start, end, this.#words[slot]!)) return this.#words[slot]!;
    const word = decodeLatin1(bytes, start, end).toLowerCase();
    if (length <= WORD_BYTES_MAX) this.#words[slot] = word;
    return word;
  }
}
