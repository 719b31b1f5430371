/** What the embedded engine has in memory and what it finds in its file must be the same, after any commands. */
import { assertEquals, assertGreater } from "@std/assert";
import { SeededRandom } from "../../core/system/random.ts";
import { EmbeddedRedis } from "../support/embedded_redis.ts";
import { Choose } from "../support/generators/choose.ts";
import { laterGenerators } from "../support/generators/later.ts";
import { generators } from "../support/generators/mod.ts";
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
  const names = [...Deno.readDirSync(folder)].map(({ name }) => name).filter((name) => !name.endsWith("-reserve"));
  return names.reduce((sum, name) => sum + Deno.statSync(`${folder}/${name}`).size, 0);
}

for (const [name, generator] of Object.entries({ ...generators, ...laterGenerators })) {
  Deno.test(`the file has the same data as the memory after random commands (${name})`, async () => {
    console.log(`seed ${seed}`);
    const choose = new Choose(new SeededRandom(seed));
    const any = Object.values(generators);
    await inFolder((path) => {
      for (let round = 0; round < ROUNDS; round++) {
        let expected: string[];
        {
          using redis = new EmbeddedRedis(path, seed + round);
          for (let i = 0; i < COMMANDS_PER_ROUND; i++) {
            const command = (choose.onceIn(4) ? choose.of(any) : generator)(choose);
            if (!isComparable(command)) continue;
            redis.database = choose.onceIn(10) ? 1 : 0;
            redis.args(...command.map((arg) => typeof arg === "number" ? String(arg) : arg));
            // The old segments are replaced while commands change the keys.
            if (choose.onceIn(50)) redis.engine.file!.compact();
            if (choose.onceIn(5)) redis.engine.maintain();
          }
          expected = contentsOf(redis.engine);
        }
        using again = new EmbeddedRedis(path);
        assertEquals(contentsOf(again.engine), expected, `seed ${seed}, round ${round}`);
      }
    });
  });
}

Deno.test("the file of an engine doesn't grow without end", async () => {
  await inFolder((path) => {
    const value = "x".repeat(10_000);
    {
      using redis = new EmbeddedRedis(path);
      for (let i = 0; i < 20_000; i++) {
        redis.args("SET", `k${i % 100}`, value + i);
        if (i % 10 === 0) {
          redis.clock.advance(100);
          redis.engine.maintain();
        }
      }
      assertGreater(60_000_000, sizeOf(path));
    }
    using redis = new EmbeddedRedis(path);
    assertEquals(redis.run("DBSIZE"), "100");
    for (let i = 0; i < 100; i++) assertEquals(redis.run(`GET k${i}`), value + (19_900 + i));
  });
});
