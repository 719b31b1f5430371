/**
 * Decompresses LZF, with which Redis compresses long strings in a DUMP payload. A control byte begins each run:
 *
 *     000lllll                     lllll + 1 literal bytes follow
 *     lllooooo oooooooo            copy lll + 2 bytes from ooooo oooooooo + 1 bytes back
 *     111ooooo llllllll oooooooo   copy llllllll + 9 bytes
 */

/** Returns undefined if `bytes` don't decompress to exactly `size` bytes. */
export function decompress(bytes: Uint8Array, size: number): Uint8Array | undefined {
  // No run is longer than 264 bytes, and each takes 3.
  if (size > bytes.length * 88) return undefined;
  const out = new Uint8Array(size);
  let length = 0;
  for (let offset = 0; offset < bytes.length;) {
    const control = bytes[offset++]!;
    if (control < 32) {
      const end = offset + control + 1;
      if (end > bytes.length || length + control + 1 > size) return undefined;
      while (offset < end) out[length++] = bytes[offset++]!;
      continue;
    }
    let count = control >> 5;
    if (count === 7) count += bytes[offset++] ?? size;
    count += 2;
    const distance = (control & 31) * 256 + (bytes[offset++] ?? size) + 1;
    if (distance > length || length + count > size) return undefined;
    for (; count > 0; count--) out[length] = out[length++ - distance]!;
  }
  return length === size ? out : undefined;
}
