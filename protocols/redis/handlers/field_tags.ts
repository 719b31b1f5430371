/** The tags that XADD IDMPAUTO derives from the fields of a message, whatever their order. */
import { createHash } from "node:crypto";
import { concatBytes } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { xxh128 } from "./xxh3.ts";

const TAG_BYTES = 16;

/** The tag in the embedded engine. Data files contain it, so it can't change. */
export function tagOfFields(write: Request, firstField: number): Uint8Array {
  const pairs = Array.from({ length: (write.argCount - firstField) / 2 }, (_, i) => {
    const [name, value] = [write.arg(firstField + 2 * i), write.arg(firstField + 2 * i + 1)];
    return createHash("sha256").update(`${name.length} `).update(name).update(value).digest("hex");
  });
  return createHash("sha256").update(pairs.sort().join("")).digest().subarray(0, TAG_BYTES);
}

/** The tag in Redis 8.8 on a little-endian machine. No reply has it, but the other replicas need it. */
export function serverTagOf(write: Request, firstField: number): Uint8Array {
  let [lowSum, highSum, lowBits, highBits] = [0n, 0n, 0n, 0n];
  for (let arg = firstField; arg < write.argCount; arg += 2) {
    const name = write.arg(arg);
    const [low, high] = xxh128(concatBytes(name, bytesOf(BigInt(name.length)), write.arg(arg + 1)));
    lowSum += low;
    highSum += high;
    lowBits ^= low;
    highBits ^= high;
  }
  return bytesOf(lowSum ^ rotateLeft(highBits), highSum ^ rotateLeft(lowBits));
}

/** Rotates 64 bits by one. */
function rotateLeft(word: bigint): bigint {
  return BigInt.asUintN(64, word << 1n) | word >> 63n;
}

function bytesOf(...words: bigint[]): Uint8Array {
  return new Uint8Array(BigUint64Array.from(words).buffer);
}
