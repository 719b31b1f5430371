import { assert, assertEquals } from "@std/assert";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import { Glob } from "../../../../../core/lib/glob.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";

Deno.test("Keyspace returns the memory of all keys, however they were changed", () => {
  using redis = new EmbeddedRedis();
  const random = new SeededRandom(4);
  const empty = redis.engine.arena.usedBytes;
  const expected = new Map<string, string>();
  const keyOf = () => "k".repeat(1 + random.below(40));
  const text = (max: number) => String.fromCharCode(97 + random.below(26)).repeat(random.below(max));
  for (let step = 0; step < 20_000; step++) {
    const [key, other] = [keyOf(), keyOf()];
    const value = expected.get(key);
    switch (random.below(7)) {
      case 0:
      case 1:
        expected.set(key, text([10, 100, 1000, 50_000][random.below(4)]!));
        redis.args("SET", key, expected.get(key)!, "PX", "100000000");
        break;
      case 2: {
        const tail = text(100);
        redis.args("APPEND", key, tail);
        expected.set(key, (value ?? "") + tail);
        break;
      }
      case 3: {
        const offset = random.below(200);
        redis.args("SETRANGE", key, String(offset), "patch");
        const start = (value ?? "").slice(0, offset).padEnd(offset, "\0");
        expected.set(key, `${start}patch${(value ?? "").slice(offset + 5)}`);
        break;
      }
      case 4:
        if (value === undefined) break;
        redis.args("RENAME", key, other);
        expected.delete(key);
        expected.set(other, value);
        break;
      case 5:
        if (value === undefined) break;
        redis.args("COPY", key, other, "REPLACE");
        expected.set(other, value);
        break;
      case 6:
        assertEquals(redis.args("DEL", key), value === undefined ? "0" : "1");
        expected.delete(key);
    }
  }
  const { listing, index, strings } = redis.engine.dataset(0);
  const names = listing.matching(new Glob(encode("*")));
  assertEquals(
    Array.from({ length: names.length }, (_, i) => decode(names.view(i))),
    [...listing.keys()].map((key) => decode(key)),
  );
  assertEquals([...listing.keys()].map((key) => decode(key)).sort(), [...expected.keys()].sort());
  for (const [key, value] of expected) assertEquals(decode(strings.get(encode(key))!), value);
  for (const key of expected.keys()) redis.args("DEL", key);
  assertEquals([index.size(), index.countExpiring()], [0, 0]);
  assertEquals(redis.engine.arena.usedBytes, empty);
});

Deno.test("a small key needs less than 70 bytes beside its name and value", () => {
  using redis = new EmbeddedRedis();
  const { engine } = redis;
  const { strings } = engine.dataset(0);
  for (let i = 0; i < 100_000; i++) strings.set(encode(`key:${String(i).padStart(12, "0")}`), encode("xxx"));
  const perKey = engine.arena.usedBytes / 100_000;
  assert(perKey < 70 + 16 + 3, `${perKey} bytes`);
});

Deno.test("KeyListing.scan() returns each key once while others come and go", () => {
  using redis = new EmbeddedRedis();
  const { listing } = redis.engine.dataset(0);
  for (let i = 0; i < 1000; i++) redis.run(`SET stays:${i} 1`);
  const found: string[] = [];
  let cursor = 0;
  let calls = 0;
  do {
    cursor = listing.scan(cursor, 10, (key) => void found.push(decode(key)));
    for (let i = 0; i < 20; i++) redis.run(calls < 30 ? `SET comes:${calls}:${i} 1` : `DEL comes:${calls - 30}:${i}`);
    calls++;
  } while (cursor !== 0);
  const stayed = found.filter((key) => key.startsWith("stays"));
  assertEquals([stayed.length, new Set(stayed).size], [1000, 1000]);
});

Deno.test("KeyListing.scan() continues to a multiple of its step", () => {
  using redis = new EmbeddedRedis();
  for (let i = 0; i < 1000; i++) redis.run(`SET k${i} 1`);
  const { listing } = redis.engine.dataset(0);
  const step = 2 ** 29;
  let count = 0;
  assertEquals([0, 1, 2, 3].map((i) => listing.scan(i * step, 1, () => count++, step) / step), [1, 2, 3, 0]);
  assertEquals(count, 1000);
});

Deno.test("SCAN and SSCAN restart with the cursor of a server", () => {
  using redis = new EmbeddedRedis();
  for (let i = 0; i < 1000; i++) for (const line of [`SET k${i} 1`, `SADD s m${i}`]) redis.run(line);
  assertEquals(redis.run(`SCAN ${2 ** 30 + 8192}`), redis.run("SCAN 0"));
  assertEquals(redis.run(`SSCAN s ${2 ** 30 + 6}`), redis.run("SSCAN s 0"));
});

Deno.test("KeyListing.sample() finds all keys of a replica that has got only the first part of them", () => {
  using source = new EmbeddedRedis();
  using replica = new EmbeddedRedis();
  for (let i = 0; i < 20_000; i++) source.args("SET", `key:${i}`, "1");
  source.engine.dataset(0).listing.scan(0, 500, (key) => void replica.args("SET", decode(key), "1"));
  const found = new Set<number>();
  for (let i = 0; i < 300; i++) replica.engine.dataset(0).listing.sample(5, false, (id) => void found.add(id));
  assert(found.size > 400, `${found.size} different keys`);
});
