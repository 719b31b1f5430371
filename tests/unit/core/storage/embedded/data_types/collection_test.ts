/** Hashes, sets and sorted sets behave the same in both of their forms, however a replica got the key. */
import { assert, assertEquals, assertLessOrEqual } from "@std/assert";
import { encode } from "../../../../../../core/lib/bytes.ts";
import { makeCold } from "../../../../../../core/storage/embedded/file/key_state.ts";
import { readValue, writeValue } from "../../../../../../core/storage/embedded/values.ts";
import { SeededRandom } from "../../../../../../core/system/random.ts";
import { EmbeddedRedis } from "../../../../../support/embedded_redis.ts";
import { SimDisk } from "../../../../../support/sim_disk.ts";

const KEY = encode("k");
type Pair = [name: string, value: string];
const byName = ([a]: Pair, [b]: Pair) => a < b ? -1 : 1;

interface Type {
  add(name: string, value: string): string;
  readonly remove: string;
  /** The first read returns all elements. */
  readonly reads: readonly string[];
  /** The words of its reply; undefined if only replicas have to agree on their order. */
  expected?(pairs: Pair[]): string[];
}
const hash: Type = {
  add: (name, value) => `HSET k ${name} ${value}`,
  remove: "HDEL",
  reads: ["HGETALL k", "HSCAN k 0 COUNT 9999"],
  expected: (pairs) => pairs.flat(),
};
const expiringHash: Type = {
  ...hash,
  add: (name, value) => `HSETEX k PXAT ${4e12 + value.length} FIELDS 1 ${name} ${value}`,
  reads: [...hash.reads, "HPEXPIRETIME k FIELDS 4 1 2 3 4"],
};
const set: Type = { add: (name) => `SADD k ${name}`, remove: "SREM", reads: ["SMEMBERS k", "SSCAN k 0 COUNT 9999"] };
const sortedSet: Type = {
  add: (name, value) => `ZADD k ${value} ${name}`,
  remove: "ZREM",
  reads: ["ZRANGE k 0 -1 WITHSCORES", "ZREVRANGEBYSCORE k 300 (0 LIMIT 2 50", "ZRANK k 1", "ZSCAN k 0"],
  expected: (pairs) => pairs.sort(byName).sort(([, a], [, b]) => Number(a) - Number(b)).flat(),
};

const integer = (i: number) => String(BigInt(i % 7 === 0 ? -i : i) ** BigInt(i % 3 === 0 ? 5 : 1));
const mixed = (i: number) => i % 5 === 0 ? `n${i}` : integer(i);
const sometimes = (length: number) => (i: number) => i % 8 === 0 ? `n${i}`.padEnd(length + i % 3, "x") : mixed(i);

/** The key goes to each size in turn, and wanders around it. */
const CASES: [label: string, type: Type, nameOf: (i: number) => string, sizes: number[]][] = [
  ["a hash by its size", hash, mixed, [512, 520, 128, 120]],
  ["a hash by a long field", hash, sometimes(1015), [6, 140, 2]],
  ["a hash by its bytes", hash, (i) => `n${i}`.padEnd(90, "x"), [340, 360, 120]],
  ["a hash with expiry times", expiringHash, mixed, [128, 520, 128, 64]],
  ["a set of integers", set, integer, [512, 520, 300, 128, 64]],
  ["a set of integers by a word", set, (i) => i % 150 === 0 ? `n${i}` : integer(i), [128, 200, 128, 5]],
  ["a set by its size", set, mixed, [5, 128, 140, 128, 140, 64]],
  ["a set by a long member", set, sometimes(64), [6, 12, 6, 20, 3]],
  ["a sorted set by its size", sortedSet, mixed, [128, 140, 64, 50]],
  ["a sorted set by a long member", sortedSet, sometimes(126), [6, 70, 2]],
];

for (const [seed, [label, type, nameOf, sizes]] of CASES.entries()) {
  Deno.test(`replicas agree while undo, cold values and restarts convert ${label}`, async () => {
    const random = new SeededRandom(seed);
    const disk = new SimDisk(random);
    const open = () => new EmbeddedRedis("/data", seed, disk.files);
    let primary = open();
    using follower = new EmbeddedRedis();
    using resynced = new EmbeddedRedis();
    const emptyBytes = follower.engine.arena.usedBytes;
    const model = new Map<string, string>();
    const forms = new Set<boolean>();

    const nextWrite = (model: Map<string, string>, grows: boolean): string => {
      const known = [...model.keys()][random.below(model.size || 1)];
      if (!grows && model.size > 1 && model.delete(known!)) return `${type.remove} k ${known}`;
      const name = known !== undefined && random.below(5) === 0 ? known : nameOf(random.below(2000));
      model.set(name, String([0, 7, -3, 1.5, 300, 1.7e12][random.below(6)]));
      return type.add(name, model.get(name)!);
    };
    const agree = (line: string): string => {
      const reply = follower.run(line);
      assert(!reply.startsWith("-"), reply);
      assertEquals([primary.run(line), resynced.run(line)], [reply, reply], line);
      return reply;
    };
    const check = () => {
      const words = type.reads.map(agree)[0]!.slice(1, -1).replace(/[",]/g, "").split(" ");
      assertEquals(type.expected ? words : words.sort(), type.expected?.([...model]) ?? [...model.keys()].sort());
      const { keyspace, sets } = follower.engine.dataset(0);
      forms.add(sets.elements.isPacked(keyspace.valueOf(keyspace.peek(KEY))));
    };
    const undo = () => {
      const { undo } = primary.engine;
      const [savepoint, copy, bias] = [undo.open(), new Map(model), random.below(5)];
      for (let i = random.below(12); i >= 0; i--) primary.run(nextWrite(copy, random.below(4) < bias));
      assert(undo.rollBack(savepoint));
      undo.close();
    };
    const coolDown = () => {
      const { keyspace } = primary.engine.dataset(0);
      if (keyspace.records.canBecomeCold(keyspace.peek(KEY))) makeCold(keyspace, keyspace.id);
    };
    const resync = () => {
      resynced.run("DEL k");
      follower.engine.dataset(0).keyspace.peek(KEY);
      writeValue(resynced.engine.dataset(0), KEY, readValue(follower.engine.dataset(0)), 0);
    };

    agree(type.add("0", "0"));
    model.set("0", "0");
    check();
    for (const size of sizes) {
      while (model.size !== size) agree(nextWrite(model, model.size < size));
      for (let i = 0; i < (size > 200 ? 8 : 25); i++) {
        for (const disturb of [coolDown, undo, resync]) if (random.below(2) === 0) disturb();
        for (let j = 0; j < 3; j++) agree(nextWrite(model, model.size - size + 2 < random.below(6)));
        check();
      }
      undo();
      primary.engine.commit();
      await primary.engine.close();
      primary = open();
      check();
    }
    assertEquals(forms.size, 2, "the key has had both forms");
    agree("DEL k");
    for (const { engine } of [primary, follower, resynced]) assertEquals(engine.arena.usedBytes, emptyBytes);
    await primary.engine.close();
  });
}

Deno.test("a collection that has shrunk is as small as a new one", () => {
  for (const type of [hash, expiringHash, set, sortedSet]) {
    const [shrunk, fresh] = [600, 50].map((size) => {
      using redis = new EmbeddedRedis();
      for (let i = 0; i < size; i++) redis.run(type.add(`${1e6 + i}`, "1"));
      for (let i = 50; i < size; i++) redis.run(`${type.remove} k ${1e6 + i}`);
      return Number(redis.run("MEMORY USAGE k"));
    });
    assertLessOrEqual(fresh!, 50 * (type === expiringHash ? 20 : 7));
    assertLessOrEqual(shrunk!, fresh! * 4 / 3);
  }
});
