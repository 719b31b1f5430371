/** What the embedded engine has in memory and what it finds in its file must be the same, after any commands. */
import { assertEquals, assertGreater } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { denoFileSystem } from "../../core/system/deno_file_system.ts";
import { finishCompaction } from "../support/compaction.ts";
import { until } from "../support/until.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { Choose } from "../../protocols/redis/oracle/generators/choose.ts";
import { expiringFields, laterGenerators } from "../../protocols/redis/oracle/generators/later.ts";
import { generators } from "../../protocols/redis/oracle/generators/mod.ts";
import { isComparable } from "../support/random_replies.ts";
import { seed } from "../support/seed.ts";
import { contentsOf } from "../support/stored_contents.ts";

const ROUNDS = 30;
const COMMANDS_PER_ROUND = 200;

async function inFolder(test: (path: string) => void | Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_stored_" });
  try {
    await test(`${folder}/node.db`);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function sizeOf(path: string): number {
  const folder = path.slice(0, path.lastIndexOf("/"));
  const names = [...Deno.readDirSync(folder)].map(({ name }) => name).filter((name) => !/-(reserve|seal)$/.test(name));
  return names.reduce((sum, name) => sum + (denoFileSystem.stat(`${folder}/${name}`)?.size ?? 0), 0);
}

const shortFields = expiringFields((choose) => ["PX", 1 + choose.below(500)]);

for (const [name, generator] of Object.entries({ ...generators, ...laterGenerators, "fields expire": shortFields })) {
  Deno.test(`the file has the same data as the memory after random commands (${name})`, async () => {
    console.log(`seed ${seed}`);
    const choose = new Choose(new SeededRandom(seed));
    const any = Object.values(generators);
    await inFolder(async (path) => {
      for (let round = 0; round < ROUNDS; round++) {
        let expected: string[];
        {
          await using redis = new EmbeddedRedis(path, seed + round);
          for (let i = 0; i < COMMANDS_PER_ROUND; i++) {
            const command = (choose.onceIn(4) ? choose.of(any) : generator)(choose);
            if (!isComparable(command)) continue;
            redis.database = choose.onceIn(10) ? 1 : 0;
            redis.args(...command.map((arg) => typeof arg === "number" ? String(arg) : arg));
            if (generator === shortFields) redis.clock.advance(5);
            // The old segments are replaced while commands change the keys.
            if (choose.onceIn(50)) redis.engine.file!.compact();
            if (choose.onceIn(5)) redis.engine.maintain();
          }
          expected = contentsOf(redis.engine);
        }
        await using again = new EmbeddedRedis(path);
        assertEquals(contentsOf(again.engine), expected, `seed ${seed}, round ${round}`);
      }
    });
  });
}

Deno.test("the file of an engine doesn't grow without end", async () => {
  await inFolder(async (path) => {
    const value = "x".repeat(10_000);
    {
      await using redis = new EmbeddedRedis(path);
      for (let i = 0; i < 20_000; i++) {
        redis.args("SET", `k${i % 100}`, value + i);
        if (i % 10 === 0) {
          redis.clock.advance(100);
          redis.engine.maintain();
          await finishCompaction(redis.engine);
        }
      }
      assertGreater(60_000_000, redis.engine.file!.segments.bytes);
      await until("the old segments are deleted", () => sizeOf(path) < 60_000_000);
    }
    await using redis = new EmbeddedRedis(path);
    assertEquals(redis.run("DBSIZE"), "100");
    for (let i = 0; i < 100; i++) assertEquals(redis.run(`GET k${i}`), value + (19_900 + i));
  });
});

Deno.test("a file that commit 60d97d21 wrote opens whole, and its hashes can get expiry times", async () => {
  await inFolder(async (path) => {
    const fixture = await Deno.open(new URL("../fixtures/version2_node.db.gz", import.meta.url));
    await Deno.writeFile(path, fixture.readable.pipeThrough(new DecompressionStream("gzip")));
    // The file has these writes.
    using expected = new EmbeddedRedis();
    const writes = `SET s 1 PXAT 4000000000000 | HSET h a 1 b 2 c 3 | HDEL h b | HINCRBY h a 5 | RPUSH l a b | SADD t a
      | ZADD z 1.5 a | XADD x 1-1 f v | XGROUP CREATE x g 0 | COPY h h2 DB 1`;
    for (const write of writes.split("|")) expected.run(write.trim());
    {
      await using redis = new EmbeddedRedis(path);
      assertEquals(contentsOf(redis.engine), contentsOf(expected.engine));
      for (const one of [redis, expected]) one.check([["HEXPIRE h 100 FIELDS 1 a", "[1]"]]);
    }
    await using redis = new EmbeddedRedis(path);
    assertEquals(contentsOf(redis.engine), contentsOf(expected.engine));
    redis.clock.advance(100_001);
    assertEquals(redis.engine.dataset(0).removal.removeExpired(10), 1);
    redis.check([["HGETALL h", "[c 3]"]]);
  });
});

Deno.test("a file that commit 78e9ace6 wrote opens whole, and takes arrays and idempotent producers", async () => {
  const fixture = await Deno.open(new URL("../fixtures/later_commands_node.db.gz", import.meta.url));
  const bytes = await new Response(fixture.readable.pipeThrough(new DecompressionStream("gzip"))).bytes();
  await inFolder(async (path) => {
    Deno.writeFileSync(path, bytes);
    const ids = await Array.fromAsync([0, 1], async (start) => {
      await using redis = new EmbeddedRedis(path);
      for (const length of [100, 200, 20_000]) assertEquals(redis.run(`GET text:${length}`), "x".repeat(length));
      redis.check([
        ["HPEXPIRETIME hash FIELDS 2 a b", "[9999999999999 -1]"],
        ["XRANGE stream - 2", "[[1-1 [f v]] [2-1 [f w]]]"],
        ["XPENDING stream group", "[2 1-1 2-1 [[consumer 1]]]"],
        ["PFCOUNT visitors", "3"],
        ["ARINSERT array a", `${start}`],
      ]);
      return redis.run("XADD stream IDMP producer tag * f v");
    });
    assertEquals(ids[0], ids[1]);
  });
});
