import { assert, assertEquals, assertThrows } from "@std/assert";
import { decode, encode } from "../../../../../../core/lib/bytes.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { pickElements, pickIndexes } from "../../../../../../core/storage/embedded/data_types/random_picks.ts";
import { KeyType } from "../../../../../../core/storage/embedded/schema.ts";
import { EmbeddedRedis } from "../../../../../support/embedded_redis.ts";

/** A function that picks from a set of `size` members, and returns their names. */
function picker(redis: EmbeddedRedis, size: number): (count: number) => string[] {
  const { keyspace, sets } = redis.engine.dataset(0);
  const id = keyspace.create(encode(`set ${size}`), KeyType.Set);
  for (let i = 0; i < size; i++) sets.add(id, encode(`member:${i}`));
  const random = new SeededRandom(size);
  return (count) => pickElements(sets, id, count, random).map((record) => decode(sets.nameOf(id, record)));
}

Deno.test("pickElements() picks distinct elements, or all if there are fewer", () => {
  using redis = new EmbeddedRedis();
  for (const size of [5, 100, 3000]) {
    const pick = picker(redis, size);
    for (const count of [1, 4, 100, size - 1, size, size + 1]) {
      const picked = pick(count);
      assertEquals(picked.length, Math.min(count, size));
      assertEquals(new Set(picked).size, picked.length);
    }
  }
});

Deno.test("pickElements() allows repetition for a negative count, up to a limit", () => {
  using redis = new EmbeddedRedis();
  const pick = picker(redis, 3);
  for (const count of [-1, -10, -1000]) assertEquals(pick(count).length, -count);
  assertThrows(() => pick(-(2 ** 40)), Error, "value is out of range");
});

Deno.test("pickElements() picks all elements with similar frequency", () => {
  using redis = new EmbeddedRedis();
  for (const size of [10, 400]) {
    const pick = picker(redis, size);
    const times = new Map<string, number>();
    for (let i = 0; i < size * 100; i++) {
      const [name] = pick(1);
      times.set(name!, (times.get(name!) ?? 0) + 1);
    }
    assertEquals(times.size, size);
    for (const count of times.values()) assert(count > 50 && count < 150, `picked ${count} times, expected about 100`);
  }
});

Deno.test("pickIndexes() picks all indexes equally often", () => {
  const random = new SeededRandom(3);
  const times = new Uint32Array(10);
  for (let i = 0; i < 10_000; i++) for (const index of pickIndexes(10, 3, random)) times[index]!++;
  for (const count of times) assert(count > 2700 && count < 3300, `picked ${count} times, expected about 3000`);
});
