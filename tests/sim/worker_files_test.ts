/** The data file is divided among workers, and joined again, on a disk that loses what wasn't flushed. */
import { assertEquals, assertRejects } from "@std/assert";
import { defaultConf } from "../../conf/options/mod.ts";
import type { Conf } from "../../conf/options/schema.ts";
import { encode } from "../../core/lib/bytes.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import { StringForm } from "../../core/storage/embedded/data_types/strings.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { openDataFiles } from "../../conf/setup/workers/data_files.ts";
import { SimClock } from "../support/sim_clock.ts";
import { ProcessEnded, SimDisk } from "../support/sim_disk.ts";
import { contentsOf } from "../support/stored_contents.ts";

const PATH = "/node.db";

function openEngine({ files }: SimDisk, path: string): Engine {
  return new Engine({ files, path, clock: new SimClock(), random: new SeededRandom(1) });
}

/** Does what a start with this number of workers does. Returns the paths of their files. */
async function arrange({ files }: SimDisk, workers: number, conf: Partial<Conf> = {}): Promise<string[]> {
  const server = { kind: "embedded", path: PATH, name: "embedded" } as const;
  const { servers = [server], close } = await openDataFiles(
    { ...defaultConf(), server, workers, ...conf },
    silentLogger,
    files,
  );
  close();
  return servers.map((address) => address.kind === "embedded" ? address.path! : "");
}

async function keysOf(disk: SimDisk, workers: number): Promise<string[]> {
  const keys: string[] = [];
  for (const path of await arrange(disk, workers)) {
    const engine = openEngine(disk, path);
    keys.push(...contentsOf(engine));
    assertEquals(engine.libraries.codes(), [encode("code")]);
    await engine.close();
  }
  return keys.sort();
}

/** A disk with a few keys in two segments. */
async function filledDisk(): Promise<SimDisk> {
  const disk = new SimDisk(new SeededRandom(1));
  const engine = openEngine(disk, PATH);
  engine.libraries.put("library", encode("code"));
  for (const key of ["a", "b", "c", "d"]) {
    engine.dataset(0).strings.create(encode(key), encode(key.repeat(50)), StringForm.Written);
    engine.commit();
    if (key === "b") engine.file!.compact();
  }
  await engine.close();
  return disk;
}

for (const [before, after] of [[1, 2], [2, 3], [2, 1]] as const) {
  Deno.test(`a change from ${before} to ${after} workers keeps all keys if the power fails at any step`, async () => {
    const disk = await filledDisk();
    const expected = await keysOf(disk, before);
    const remains: [step: string, disk: SimDisk][] = [];
    disk.onStep = (step) => void remains.push([step, disk.afterPowerFailure()]);
    await arrange(disk, after);
    for (const [step, left] of remains) assertEquals(await keysOf(left, after), expected, step);
  });

  Deno.test(`a change from ${before} to ${after} workers keeps all keys if the power fails after a kill`, async () => {
    const filled = await filledDisk();
    const expected = await keysOf(filled, before);
    for (const killedAt of ["flush /node.db-workers", "flush /"]) {
      for (let count = 1, isKilled = true; isKilled; count++) {
        const disk = filled.afterPowerFailure(1);
        let seen = 0;
        disk.onStep = (step) => void (step === killedAt && ++seen === count && disk.kill());
        try {
          await arrange(disk, after);
          isKilled = false;
        } catch (error) {
          if (!((error as Error).cause instanceof ProcessEnded)) throw error;
        }
        // The next start deletes files, and relies on names that it finds.
        const remains: SimDisk[] = [];
        disk.onStep = (step) => void (step.startsWith("remove") && remains.push(disk.afterPowerFailure(0.5)));
        await arrange(disk, after);
        for (const left of remains) assertEquals(await keysOf(left, after), expected, `${killedAt}, number ${count}`);
      }
    }
  });
}

const withTokens = (...workerTokens: number[][]) => ({ enableGossip: true, workerTokens });

Deno.test("with gossip, the first worker keeps the file and its keys if the power fails at any step", async () => {
  const disk = await filledDisk();
  const expected = await keysOf(disk, 1);
  for (const tokens of [[[0], [1]], [[0], [1], [2]], [[0, 5], [1]], [[0]]]) {
    const change = (disk: SimDisk) => arrange(disk, tokens.length, withTokens(...tokens));
    const remains: [step: string, disk: SimDisk][] = [];
    disk.onStep = (step) => void remains.push([step, disk.afterPowerFailure()]);
    await change(disk);
    disk.onStep = () => {};
    for (const [step, left] of [...remains, ["the end", disk] as const]) {
      const keys = await Array.fromAsync(await change(left), async (path) => {
        const engine = openEngine(left, path);
        const keys = contentsOf(engine).sort();
        await engine.close();
        return keys;
      });
      assertEquals(keys, tokens.map((_, i) => i === 0 ? expected : []), `${tokens.length} workers, ${step}`);
    }
  }
});

Deno.test("with gossip, a start is refused if a worker with keys would be missing, or have other tokens", async () => {
  const disk = await filledDisk();
  const expected = await keysOf(disk, 2);
  await assertRejects(() => arrange(disk, 1, withTokens([0])), Error, "it was written with workers: 2");
  await assertRejects(() => arrange(disk, 2, withTokens([0], [1])), Error, "it was written with other tokens");
  assertEquals(await keysOf(disk, 2), expected);
});
