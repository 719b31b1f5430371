/**
 * Base64 keys of meta commands (flag b), decoded by memcached's rules: bytes outside of the alphabet are skipped, the
 * rest comes in groups of four, and the first group with padding is the last one.
 */
const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
const PAD = 61;
const OUTSIDE = 128;

const values = new Uint8Array(256).fill(OUTSIDE);
for (let i = 0; i < ALPHABET.length; i++) values[ALPHABET.charCodeAt(i)] = i;
values[PAD] = 0;

/** Decodes `bytes[start, end)` into `target` at `offset`. Returns the decoded length, or 0 if the text is invalid. */
export function decodeBase64(
  bytes: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  offset: number,
): number {
  let count = 0;
  for (let i = start; i < end; i++) if (values[bytes[i]!] !== OUTSIDE) count++;
  if (count === 0 || count % 4 !== 0) return 0;
  const from = offset;
  let group = 0;
  let groupSize = 0;
  let padding = 0;
  for (let i = start; i < end; i++) {
    const value = values[bytes[i]!]!;
    if (value === OUTSIDE) continue;
    if (bytes[i] === PAD) padding++;
    group = (group << 6) | value;
    if (++groupSize < 4) continue;
    if (padding > 2) return 0;
    target[offset] = group >> 16 & 255;
    target[offset + 1] = group >> 8 & 255;
    target[offset + 2] = group & 255;
    offset += 3 - padding;
    if (padding > 0) break;
    group = groupSize = 0;
  }
  return offset - from;
}
