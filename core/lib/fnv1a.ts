/** The 32-bit FNV-1a hash of `bytes[start, end)`, as a signed integer. Nodes compare such hashes: it must not change. */
export function fnv1a(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  let hash = 0x811c9dc5 ^ seed;
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i]!, 0x01000193);
  return hash;
}
