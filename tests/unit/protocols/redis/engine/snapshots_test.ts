import { assert, assertEquals, assertMatch } from "@std/assert";
import { ByteWriter, decode, decodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { readValue } from "../../../../../core/storage/embedded/values.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { Snapshots } from "../../../../../protocols/redis/engine/snapshots.ts";
import { EngineSnapshot } from "../../../../../protocols/redis/feed/snapshots/engine_snapshot.ts";
import { Choose } from "../../../../../protocols/redis/oracle/generators/choose.ts";
import { laterGenerators } from "../../../../../protocols/redis/oracle/generators/later.ts";
import { generators } from "../../../../../protocols/redis/oracle/generators/mod.ts";
import { writePayload } from "../../../../../protocols/redis/rdb/payload.ts";
import { type Entry, entryOf } from "../../../../../protocols/redis/rdb/rdb_file.ts";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";
import { redisRequest } from "../../../../support/redis_request.ts";
import { argBytes } from "../../../../support/resp_client.ts";

const describe = ({ database, key, type, body, expiresAt }: Entry) =>
  `${database} ${decodeLatin1(key)} ${expiresAt} ${type} ${decodeLatin1(body)}`;

function keysOf({ engine }: EmbeddedRedis): string[] {
  return engine.datasets.flatMap((dataset) =>
    [...dataset.listing.keys()].map((key) => {
      dataset.keyspace.peek(key);
      const { expiresAt } = dataset.keyspace;
      const payload = new ByteWriter();
      writePayload(readValue(dataset), payload);
      return describe(entryOf(dataset.number, key, payload.take(), expiresAt));
    })
  ).sort();
}

function readAll(snapshot: EngineSnapshot, between: () => void = () => {}): string[] {
  const keys: string[] = [];
  while (!snapshot.isDone && snapshot.problem === undefined) {
    between();
    const entry = snapshot.next();
    if (entry !== undefined) keys.push(describe(entry));
  }
  assertEquals(snapshot.problem, undefined);
  return keys.sort();
}

for (const [name, generate] of Object.entries({ ...generators, ...laterGenerators })) {
  Deno.test(`EngineSnapshot has each key as it was at first, while commands change it: ${name}`, () => {
    for (let seed = 1; seed <= 15; seed++) {
      using redis = new EmbeddedRedis();
      const choose = new Choose(new SeededRandom(seed));
      const run = (count: number) => {
        for (let i = 0; i < count; i++) {
          const args = generate(choose);
          if (/^(flush|swapdb|select)/i.test(String(args[0]))) continue;
          redis.database = choose.onceIn(4) ? choose.below(3) : 0;
          const request = redisRequest(...args.map(argBytes));
          const { arity } = request.command as unknown as { arity: number };
          request.database = redis.database;
          if (arity < 0 ? args.length >= -arity : args.length === arity) redis.execute(request);
        }
      };
      // So that the scan needs many steps.
      for (let i = 0; i < 100; i++) redis.run(`SET other${i} ${i}`);
      run(200);
      const before = keysOf(redis);
      const snapshot = new EngineSnapshot(redis.engine, redis.executor);
      assertEquals(readAll(snapshot, () => run(2)), before, `seed ${seed}`);
      assertEquals(redis.executor.observers, undefined);
    }
  });
}

Deno.test("EngineSnapshot lacks what a script changes in keys that it doesn't declare", () => {
  using redis = new EmbeddedRedis();
  redis.run("MSET a 1 b 2");
  const before = keysOf(redis);
  const snapshot = new EngineSnapshot(redis.engine, redis.executor);
  const script = "redis.call('INCR','a') redis.call('RENAME','b','c') redis.call('SELECT',5) redis.call('SET','d',1)";
  assertEquals(redis.args("EVAL", script, "0"), "nil");
  assertEquals(readAll(snapshot), before);
});

for (const command of ["FLUSHALL", "FLUSHDB", "SWAPDB 0 1"]) {
  Deno.test(`EngineSnapshot fails after ${command}`, () => {
    using redis = new EmbeddedRedis();
    redis.run("SET a 1");
    const snapshot = new EngineSnapshot(redis.engine, redis.executor);
    redis.run(command);
    assertEquals([snapshot.problem, snapshot.isDone], ["a database was emptied or swapped during the snapshot", false]);
  });
}

/** Overwrites 5 MB during a snapshot that has 1 MB of memory. */
function overwriteAll(redis: EmbeddedRedis, freeBytes: number, read = (bytes: Uint8Array<ArrayBuffer>) => bytes) {
  const file = { bytes: 0, isClosed: false };
  redis.executor.openSpool = () => ({
    freeBytes,
    store(borrowed) {
      const bytes = borrowed.slice();
      file.bytes += bytes.length;
      return { length: bytes.length, read: () => read(bytes), delete: () => void (file.bytes -= bytes.length) };
    },
    [Symbol.dispose]: () => void (file.isClosed = true),
  });
  const setAll = (value: Uint8Array | string) => {
    for (let i = 0; i < 100; i++) {
      redis.database = i % 3;
      assertEquals(redis.args("SET", `k${i}`, value, "EX", "100"), "OK");
    }
  };
  setAll(crypto.getRandomValues(new Uint8Array(50_000)));
  const before = keysOf(redis);
  const snapshot = new EngineSnapshot(redis.engine, redis.executor, { savedBytesMax: 2 ** 20 });
  setAll("new");
  return { file, before, snapshot };
}

Deno.test("EngineSnapshot keeps old values in a temporary file until they are read", () => {
  using redis = new EmbeddedRedis();
  const { file, before, snapshot } = overwriteAll(redis, Infinity);
  assert(file.bytes > 3e6);
  assertEquals(readAll(snapshot), before);
  assertEquals(file.bytes, 0);
});

Deno.test("EngineSnapshot fails before it fills the disk, and writes go on", () => {
  using redis = new EmbeddedRedis();
  const { file, snapshot } = overwriteAll(redis, 2 ** 21);
  assertMatch(snapshot.problem!, /over half of the free disk space/);
  assertEquals([redis.executor.observers, file.isClosed], [undefined, true]);
});

Deno.test("EngineSnapshot fails if its temporary file is damaged", () => {
  using redis = new EmbeddedRedis();
  const { snapshot } = overwriteAll(redis, Infinity, () => {
    throw new Error("damaged");
  });
  while (snapshot.next() !== undefined);
  assertEquals([snapshot.isDone, snapshot.problem], [false, "can't read the snapshot's temporary file: damaged"]);
});

function serviceOf(redis: EmbeddedRedis) {
  const { command } = redisRequest("DYNO_SNAPSHOT", "0", "1");
  const open = () => new EngineSnapshot(redis.engine, redis.executor);
  const snapshots = new Snapshots(command, open, { clock: redis.clock, random: new SeededRandom(1) });
  const ask = (cursor: string, count = "1") =>
    decode(snapshots.answer(redisRequest("DYNO_SNAPSHOT", cursor, count)).copyBytes());
  return { snapshots, ask, cursorOf: (reply: string) => reply.split("\r\n")[2]! };
}

Deno.test("Snapshots repeats its last part, and leaves out the keys of other nodes", () => {
  using redis = new EmbeddedRedis();
  redis.run("MSET own 1 stray 2");
  const { snapshots, ask, cursorOf } = serviceOf(redis);
  snapshots.owns = (key) => decode(key) === "own";
  const cursor = cursorOf(ask("0"));
  const part = ask(cursor, "10");
  assertEquals([cursorOf(part), part.includes("own"), part.includes("stray")], ["0", true, false]);
  assertEquals(ask(cursor, "10"), part);
});

Deno.test("Snapshots ends one that another has replaced, or that isn't read", () => {
  using redis = new EmbeddedRedis();
  redis.run("MSET a 1 b 2");
  const { ask, cursorOf } = serviceOf(redis);
  const [first, second] = [cursorOf(ask("0")), cursorOf(ask("0"))];
  assertMatch(ask(first), /^-ERR the snapshot has ended/);
  const next = cursorOf(ask(second));
  redis.clock.advance(60_000);
  assertMatch(ask(next), /^-ERR the snapshot has ended/);
  assertEquals(redis.executor.observers, undefined);
  assertMatch(ask("x"), /^-ERR expected a cursor/);
  assertMatch(ask("0", "0"), /^-ERR expected a cursor/);
});
