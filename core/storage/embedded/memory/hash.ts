/**
 * Returns a hash of `bytes[start, end)` from 0 to 2^31 - 1: MurmurHash3 (Appleby, 2011) without its seed.
 *
 * The order of the elements in replies and the cursors of SCAN follow from it, so it must be the same on all replicas.
 * That includes replicas of other releases, so it has no secret seed. Tables withstand equal hashes instead
 * (record_order.ts).
 */
export function hashOf(bytes: Uint8Array, start = 0, end: number = bytes.length): number {
  let hash = 0;
  let i = start;
  for (const last = end - 3; i < last; i += 4) {
    const word = bytes[i]! | bytes[i + 1]! << 8 | bytes[i + 2]! << 16 | bytes[i + 3]! << 24;
    hash = add(hash, word);
    hash = (Math.imul(hash << 13 | hash >>> 19, 5) + 0xe6546b64) | 0;
  }
  let rest = 0;
  for (let shift = 0; i < end; i++, shift += 8) rest |= bytes[i]! << shift;
  hash = add(hash, rest) ^ (end - start);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) & 0x7fffffff;
}

function add(hash: number, word: number): number {
  word = Math.imul(word, 0xcc9e2d51);
  return hash ^ Math.imul(word << 15 | word >>> 17, 0x1b873593);
}
