/** The data file is divided among workers, and joined again, on a disk that loses what wasn't flushed. */
import { assertEquals } from "@std/assert";
import { defaultConf } from "../../conf/mod.ts";
import { encode } from "../../core/lib/bytes.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import { StringForm } from "../../core/storage/embedded/data_types/strings.ts";
import { silentLogger } from "../../core/system/logger.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { openDataFiles } from "../../conf/cli/workers/data_files.ts";
import { SimClock } from "../support/sim_clock.ts";
import { ProcessEnded, SimDisk } from "../support/sim_disk.ts";
import { contentsOf } from "../support/stored_contents.ts";

const PATH = "/node.db";

function openEngine({ files }: SimDisk, path: string): Engine {
  return new Engine({ files, path, clock: new SimClock(), random: new SeededRandom(1) });
}

/** Does what a start with this number of workers does. Returns the paths of their files. */
function arrange({ files }: SimDisk, workers: number): string[] {
  const server = { kind: "embedded", path: PATH, name: "embedded" } as const;
  const { servers = [server], close } = openDataFiles({ ...defaultConf(), server, workers }, silentLogger, files);
  close();
  return servers.map((address) => address.kind === "embedded" ? address.path! : "");
}

function keysOf(disk: SimDisk, workers: number): string[] {
  return arrange(disk, workers).flatMap((path) => {
    const engine = openEngine(disk, path);
    const keys = contentsOf(engine);
    assertEquals(engine.libraries.codes(), [encode("code")]);
    engine.close();
    return keys;
  }).sort();
}

/** A disk with a few keys in two segments. */
function filledDisk(): SimDisk {
  const disk = new SimDisk(new SeededRandom(1));
  const engine = openEngine(disk, PATH);
  engine.libraries.put("library", encode("code"));
  for (const key of ["a", "b", "c", "d"]) {
    engine.dataset(0).strings.create(encode(key), encode(key.repeat(50)), StringForm.Written);
    engine.commit();
    if (key === "b") engine.file!.compact();
  }
  engine.close();
  return disk;
}

for (const [before, after] of [[1, 2], [2, 3], [2, 1]] as const) {
  Deno.test(`a change from ${before} to ${after} workers keeps all keys if the power fails at any step`, () => {
    const disk = filledDisk();
    const expected = keysOf(disk, before);
    const remains: [step: string, disk: SimDisk][] = [];
    disk.onStep = (step) => void remains.push([step, disk.afterPowerFailure()]);
    arrange(disk, after);
    for (const [step, left] of remains) assertEquals(keysOf(left, after), expected, step);
  });

  Deno.test(`a change from ${before} to ${after} workers keeps all keys if the power fails after a kill`, () => {
    const filled = filledDisk();
    const expected = keysOf(filled, before);
    for (const killedAt of ["flush /node.db-workers", "flush /"]) {
      for (let count = 1, isKilled = true; isKilled; count++) {
        const disk = filled.afterPowerFailure(1);
        let seen = 0;
        disk.onStep = (step) => void (step === killedAt && ++seen === count && disk.kill());
        try {
          arrange(disk, after);
          isKilled = false;
        } catch (error) {
          if (!((error as Error).cause instanceof ProcessEnded)) throw error;
        }
        // The next start deletes files, and relies on names that it finds.
        const remains: SimDisk[] = [];
        disk.onStep = (step) => void (step.startsWith("remove") && remains.push(disk.afterPowerFailure(0.5)));
        arrange(disk, after);
        for (const left of remains) assertEquals(keysOf(left, after), expected, `${killedAt}, number ${count}`);
      }
    }
  });
}
