import { assertEquals } from "@std/assert";
import { softLimitOf } from "../../../../conf/setup/soft_limit.ts";
import { encode } from "../../../../core/lib/bytes.ts";
import { Engine } from "../../../../core/storage/embedded/mod.ts";
import { SeededRandom } from "../../../../core/system/random.ts";
import { SimClock } from "../../../support/sim_clock.ts";
import { SimDisk } from "../../../support/sim_disk.ts";

const MB = 2 ** 20;

Deno.test("softLimitOf() gives the sizes of the manual where the default is higher", () => {
  const inMb = (mb: number) => Object.values(softLimitOf(mb * MB, 1) ?? {}).map((bytes) => Math.floor(bytes / MB));
  assertEquals([1024, 2048, 4096].map(inMb), [[424, 340], [1448, 1193], [3072, 2900]]);
  assertEquals([512, 768, 8192, Infinity].flatMap(inMb), []);
});

Deno.test("an engine frees memory at its soft limit, and refuses writes only at maxmemory", async () => {
  const softLimit = { maxmemory: 200_000, bytes: 100_000 };
  for (
    const [maxMemoryPolicy, maxMemoryBytes, valueBytes, expected] of [
      ["noeviction", 200_000, 2_000, [10, false]],
      ["allkeys-lru", 200_000, 2_000, [10, false]],
      ["noeviction", 200_000, 1, [20, true]],
      ["noeviction", 300_000, 2_000, [30, false]],
    ] as const
  ) {
    const random = new SeededRandom(1);
    const parts = { path: "/node.db", files: new SimDisk(random).files, clock: new SimClock(), random };
    const engine = new Engine({ ...parts, maxMemoryPolicy, maxMemoryBytes, softLimit });
    for (let i = 0; i * valueBytes < 500_000 && !engine.eviction.isFull; i++) {
      engine.dataset(0).strings.set(encode(`key${i}`), new Uint8Array(valueBytes));
      engine.eviction.makeRoom();
    }
    assertEquals([Math.round(engine.arena.usedBytes / 10_000), engine.eviction.isFull], [...expected]);
    await engine.close();
  }
});
