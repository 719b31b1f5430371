/**
 * Compares numbers and glob patterns with replies recorded from Redis 7.0.15
 * (tests/fixtures/redis_numbers_and_globs.json): scores from ZADD and ZSCORE, sums from INCRBYFLOAT, and matches from
 * KEYS.
 */
import { assertEquals } from "@std/assert";
import { encode } from "../../../../../core/lib/bytes.ts";
import { formatDouble } from "../../../../../core/lib/format_double.ts";
import { Glob } from "../../../../../core/lib/glob.ts";
import { parseDouble } from "../../../../../core/storage/embedded/numbers.ts";
import { LongDouble } from "../../../../../protocols/redis/handlers/long_double.ts";
import recorded from "../../../../fixtures/redis_numbers_and_globs.json" with { type: "json" };

const notFloat = "-ERR value is not a valid float";

Deno.test("parseDouble() and formatDouble() parse and print scores like Redis", () => {
  for (const [text, expected] of recorded.doubles as [string, string][]) {
    const value = parseDouble(encode(text));
    assertEquals(value === undefined ? notFloat : formatDouble(value), expected, text);
  }
});

Deno.test("LongDouble computes the sums of INCRBYFLOAT", () => {
  for (const [a, b, expected] of recorded.sums as [string, string, string][]) {
    const [x, y] = [LongDouble.parse(encode(a)), LongDouble.parse(encode(b))];
    const sum = x === undefined || y === undefined
      ? notFloat
      : x.plus(y)?.toString() ?? "-ERR increment would produce NaN or Infinity";
    assertEquals(sum, expected, `${a} + ${b}`);
  }
});

Deno.test("Glob.matches() matches the same keys as Redis", () => {
  for (const [pattern, text, expected] of recorded.globs as [string, string, boolean][]) {
    assertEquals(new Glob(encode(pattern)).matches(encode(text)), expected, `${pattern} on ${text}`);
  }
});
