import { assert, assertEquals, assertGreater, assertLess } from "@std/assert";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { SLICE_MS } from "../../../../../core/system/slices.ts";
import { EngineSnapshot } from "../../../../../protocols/redis/feed/snapshots/engine_snapshot.ts";
import { payloadOf } from "../../../../../protocols/redis/rdb/rdb_file.ts";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";

const MB = 1 << 20;
const LATER = 4_000_000_000_000;
/** Each gives the key `%` the element `#`. */
const FILLS: Record<string, readonly string[]> = {
  string: ["APPEND % #", `PEXPIREAT % ${LATER}`],
  keys: [`SET %# # PXAT ${LATER}`],
  hash: ["HSET % # v#"],
  expiring: ["HSET % # v#", `HPEXPIREAT % ${LATER} FIELDS 1 #`, `HSETEX %# PXAT ${LATER} FIELDS 1 f v`],
  set: ["SADD % m#"],
  sorted: ["ZADD % # m#"],
  list: [`RPUSH % #${"x".repeat(600)}`],
  array: ["ARSET % # v#"],
  stream: [
    "XADD % #-1 f v#",
    "XGROUP CREATE % g 0",
    "XGROUP CREATE % unused 0",
    "XREADGROUP GROUP g c STREAMS % >",
    "XNACK % g FAIL IDS 1 7-1",
    "XIDMPRECORD % p t# #-1",
  ],
};
const REMOVALS = ["DEL %#", "HDEL % #", "SREM % m#", "ZREM % m#", "LPOP %", "ARDEL % #", "XDEL % #-1", "XACK % g #-1"];
const SIZES = [1, 40, 2100];

const lineOf = (line: string, key: string, i: number) => line.replaceAll("%", key).replaceAll("#", String(i));
function fill(redis: EmbeddedRedis, type: string): void {
  for (const size of SIZES) {
    for (let i = 0; i < size; i++) for (const line of FILLS[type]!) redis.run(lineOf(line, `${type}${size}:`, i));
  }
}

Deno.test("a pass of Defragmentation moves every block of every type, in steps", () => {
  for (const type of Object.keys(FILLS)) {
    using redis = new EmbeddedRedis();
    const { arena, defragmentation } = redis.engine;
    fill(redis, type);
    const state = () => [redis.run("DEBUG DIGEST"), redis.run("DUMP stream2100:"), arena.usedBytes];
    const before = state();
    const endEvacuation = arena.endEvacuation.bind(arena);
    let [pinnedBytes, steps] = [-1, 0];
    arena.endEvacuation = () => pinnedBytes = endEvacuation();
    for (defragmentation.start(Infinity); defragmentation.step();) steps++;
    assertEquals(pinnedBytes, 0, type);
    assertEquals(state(), before, type);
    if (type !== "string" && type !== "list") assertGreater(steps, 5, type);
  }
});

Deno.test("Defragmentation is invisible to clients, snapshots and expiry", async () => {
  using redis = new EmbeddedRedis();
  using twin = new EmbeddedRedis();
  using restored = new EmbeddedRedis();
  const { engine, engine: { defragmentation } } = redis;
  const random = new SeededRandom(1);
  const pick = <T>(values: readonly T[]) => values[random.below(values.length)]!;
  const both = (line: string) => assertEquals(redis.run(line), twin.run(line), line);
  for (const type of Object.keys(FILLS)) for (const each of [redis, twin]) fill(each, type);
  const digest = redis.run("DEBUG DIGEST");
  const { now } = redis.clock;
  let ms = 0;
  redis.clock.now = () => ms += SLICE_MS;
  const snapshot = new EngineSnapshot(engine, redis.executor);
  while (!snapshot.isDone) {
    if (!defragmentation.isRunning) defragmentation.start(pick([MB, Infinity]));
    defragmentation.step();
    const type = pick(Object.keys(FILLS));
    const [key, other] = [type, pick(Object.keys(FILLS))].map((type) => `${type}${pick(SIZES)}:`);
    const rare = [`COPY % ${other} REPLACE`, `RENAME % ${other}`, "PEXPIRE %# 10"];
    both(lineOf(pick(random.below(200) === 0 ? rare : pick([REMOVALS, FILLS[type]!])), key!, random.below(2500)));
    const entry = snapshot.next();
    assertEquals(snapshot.problem, undefined);
    if (entry === undefined) continue;
    assertEquals(restored.args("RESTORE", entry.key, String(entry.expiresAt), payloadOf(entry), "ABSTTL"), "OK");
  }
  assertEquals(restored.run("DEBUG DIGEST"), digest);
  both("DEBUG DIGEST");
  for (const size of SIZES) both(`XREADGROUP GROUP g c STREAMS stream${size}: 0`);
  redis.clock.now = now;
  for (const { clock, engine } of [redis, twin]) {
    await clock.run(LATER);
    assertGreater(engine.dataset(0).removal.removeExpired(Infinity), 1000);
  }
  for (const line of ["DBSIZE", "DEBUG DIGEST"]) both(line);
});

Deno.test("Defragmentation frees the pages that a few keys pin while the sizes of values drift", () => {
  using redis = new EmbeddedRedis();
  const { arena, defragmentation } = redis.engine;
  for (const size of [1000, 2000, 4000, 8000]) {
    const [count, value] = [12 * MB / size, new Uint8Array(size)];
    for (let i = 0; i < count; i++) redis.args("SET", `${size}:${i}`, value);
    assertLess(arena.reservedBytes, 18 * MB);
    assert(!defragmentation.isDue);
    for (let i = 0; i < count; i++) if (i % 50 !== 0) redis.args("DEL", `${size}:${i}`);
    assertGreater(arena.freeBytes, 10 * MB);
    while (defragmentation.step());
    assertLess(arena.freeBytes, 3 * MB);
  }
});
