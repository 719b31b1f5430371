import { assert, assertEquals } from "@std/assert";
import { Choose } from "../../../../../protocols/redis/oracle/generators/choose.ts";
import { ByteWriter, decodeLatin1 } from "../../../../../core/lib/bytes.ts";
import { makeCold } from "../../../../../core/storage/embedded/file/key_state.ts";
import { Engine } from "../../../../../core/storage/embedded/mod.ts";
import { readValue } from "../../../../../core/storage/embedded/values.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { RedisExecutor } from "../../../../../protocols/redis/engine/executor.ts";
import { protocol, redisRequest } from "../../../../support/redis_request.ts";
import type { Args } from "../../../../support/resp_client.ts";
import { filling, ScriptLoops } from "../../../../support/script_loops.ts";
import { EmbeddedRedis } from "../../../../support/embedded_redis.ts";
import { SimClock } from "../../../../support/sim_clock.ts";
import { SimDisk } from "../../../../support/sim_disk.ts";

function contentsOf({ datasets, expiry }: Engine): string[] {
  const show = (_: string, value: unknown) =>
    value instanceof Uint8Array ? decodeLatin1(value) : typeof value === "bigint" ? String(value) : value;
  return expiry.ignoreDuring(() =>
    datasets.flatMap((dataset) =>
      [...dataset.listing.keys()].map((key) => {
        const { keyspace, number } = dataset;
        const form = keyspace.records.formOf(keyspace.peek(key));
        return JSON.stringify([number, key, form, keyspace.expiresAt, keyspace.count, readValue(dataset)], show);
      })
    ).sort()
  );
}

for (const seed of [1, 2, 3]) {
  Deno.test(`UndoLog.rollBack() reverses any commands, in memory and in the file (seed ${seed})`, async () => {
    const [random, clock] = [new SeededRandom(seed), new SimClock()];
    const disk = new SimDisk(random);
    const open = () =>
      new Engine({ path: "/data", files: disk.files, clock, random, synchronous: "off", databases: 2 });
    const choose = new Choose(random);
    const loops = new ScriptLoops(choose, 12, true);
    for (let round = 0, expected: string[] = []; round < 7; round++) {
      const engine = open();
      assertEquals(contentsOf(engine), expected);
      const executor = new RedisExecutor(engine, protocol);
      const run = (args: Args) =>
        executor.execute(
          redisRequest(...args.map((arg) => arg instanceof Uint8Array ? arg : String(arg))),
          0,
          new ByteWriter(),
        );
      const { undo } = engine;
      const { keyspace, listing, index } = engine.dataset(0);
      if (round % 3 === 0) filling(loops.size).forEach(run);
      for (let i = 0; i < 15; i++) {
        for (const args of [["PEXPIRE", choose.anyKey(), 5], ["HPEXPIRE", "h", 5, "FIELDS", 1, i]]) run(args);
        await clock.run(4);
        const before = contentsOf(engine);
        listing.sample(4, false, (id) => keyspace.records.canBecomeCold(id) && makeCold(keyspace, id));
        const commands = [...loops.mixed(false), ["MOVE", choose.anyKey(), 1], ...loops.mixed(false)];
        const savepoint = undo.open();
        commands.forEach(run);
        assert(undo.rollBack(savepoint));
        assertEquals(contentsOf(engine), before, commands.join("; "));
        if (choose.onceIn(2)) commands.forEach(run);
        undo.close();
        engine.commit();
      }
      assertEquals(keyspace.changes.liveKeys.reduce((sum, count) => sum + count), index.size());
      expected = contentsOf(engine);
      engine.close();
    }
  });
}

Deno.test("UndoLog.rollBack() gives a renamed string back to its old name", () => {
  using redis = new EmbeddedRedis();
  const { undo, arena } = redis.engine;
  const { usedBytes } = arena;
  for (const value of [5, 500, 100_000].map((length) => "x".repeat(length))) {
    for (const change of ["STRLEN b", "APPEND b more", "SET b short", "RENAME b c", "DEL b"]) {
      redis.args("SET", "a", value);
      const savepoint = undo.open();
      redis.check([["RENAME a b", "OK"], ["GET b", value]]);
      redis.run(change);
      undo.rollBack(savepoint);
      undo.close();
      redis.check([["GETDEL a", value], ["DBSIZE", "0"]]);
      assertEquals(arena.usedBytes, usedBytes, change);
    }
  }
});
