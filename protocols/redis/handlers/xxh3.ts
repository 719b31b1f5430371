/** XXH3 without a seed: with 64 bits the hash of DIGEST, and with 128 that of XADD IDMPAUTO in Redis. */
import { createXXHash128, createXXHash3 } from "hash-wasm";

// Commands can't wait, and creating a hasher is asynchronous.
const [hasher64, hasher128] = await Promise.all([createXXHash3(), createXXHash128()]);

/** Returns 16 hexadecimal digits. */
export function xxh3(bytes: Uint8Array): string {
  return hasher64.init().update(bytes).digest();
}

export function xxh128(bytes: Uint8Array): [low: bigint, high: bigint] {
  const digits = hasher128.init().update(bytes).digest();
  return [BigInt(`0x${digits.slice(16)}`), BigInt(`0x${digits.slice(0, 16)}`)];
}
