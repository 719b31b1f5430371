/** The hash functions for keys. Each returns the token of `bytes[start, end)`, an unsigned 32-bit integer. */
import { crc16 } from "./crc16.ts";
import { crc32, crc32a } from "./crc32.ts";
import { fnv1_32, fnv1_64, fnv1a_32, fnv1a_64 } from "./fnv.ts";
import { hsieh } from "./hsieh.ts";
import { jenkins } from "./jenkins.ts";
import { md5 } from "./md5.ts";
import { murmur } from "./murmur.ts";
import { murmur3 } from "./murmur3.ts";
import { oneAtATime } from "./one_at_a_time.ts";
import { redisSlots } from "./redis_slots.ts";

export type KeyHash = (bytes: Uint8Array, start: number, end: number) => number;

/**
 * The hash functions by their names in the option `hash`.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * const key = new TextEncoder().encode("foo");
 * assertEquals(hashByName.murmur(key, 0, key.length), 3303027599);
 * ```
 */
export const hashByName = {
  one_at_a_time: oneAtATime,
  md5,
  crc16,
  crc32,
  crc32a,
  fnv1_64,
  fnv1a_64,
  fnv1_32,
  fnv1a_32,
  hsieh,
  murmur,
  jenkins,
  murmur3,
  redis_slots: redisSlots,
} as const satisfies Readonly<Record<string, KeyHash>>;

export type HashName = keyof typeof hashByName;
