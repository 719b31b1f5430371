/** An engine whose files are damaged while it is down, and while it runs. */
import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { decode, encode } from "../../core/lib/bytes.ts";
import { FileDamage, UnreadableValue } from "../../core/storage/embedded/file/damage.ts";
import { deleteIntactSegments, discardFile, salvageFile } from "../../core/storage/embedded/file/salvage.ts";
import { completeSegments } from "../../core/storage/embedded/file/segment_names.ts";
import { Engine } from "../../core/storage/embedded/mod.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { SimClock } from "../support/sim_clock.ts";
import { ProcessEnded, SimDisk } from "../support/sim_disk.ts";

const PATH = "/node.db";
const KEYS = Array.from({ length: 60 }, (_, i) => `key${i}`);
const valueOf = (key: string) => `${key}=`.padEnd(1000, ".");

function open(disk: SimDisk, maxMemoryBytes = 0) {
  const [clock, random] = [new SimClock(), new SeededRandom(1)];
  const engine = new Engine({ files: disk.files, path: PATH, synchronous: "normal", clock, random, maxMemoryBytes });
  const { strings } = engine.dataset(0);
  return {
    engine,
    file: engine.file!,
    set(key: string) {
      strings.set(encode(key), encode(valueOf(key)), 0);
      engine.commit();
    },
    /** The keys that can't be read. Fails if one has a wrong value. */
    missing: () =>
      KEYS.filter((key) => {
        try {
          const value = strings.get(encode(key));
          if (value !== undefined) assertEquals(decode(value), valueOf(key));
          return value === undefined;
        } catch (error) {
          if (error instanceof UnreadableValue) return true;
          throw error;
        }
      }),
    async pass(ms: number) {
      const stop = clock.every(100, () => engine.maintain());
      const end = clock.now() + ms;
      await clock.until(() => clock.now() >= end, 2 * ms);
      stop();
    },
  };
}

/** A disk with all keys in several segments. */
async function filledDisk(end: "stop" | "kill" = "stop"): Promise<SimDisk> {
  const disk = new SimDisk(new SeededRandom(1), 4096);
  const { engine, set, pass } = open(disk);
  for (const key of KEYS) {
    set(key);
    await pass(200);
  }
  await pass(2_500);
  if (end === "stop") engine.close();
  disk.kill();
  assert(segmentsOf(disk).length >= 3);
  return disk;
}
const segmentsOf = ({ files }: SimDisk) => [...completeSegments(files, PATH), PATH];
const copyOf = (disk: SimDisk) => disk.afterPowerFailure(1);

function damageAtStart(disk: SimDisk): FileDamage {
  const error = assertThrows(() => open(disk));
  const damage = FileDamage.causing(error);
  assert(damage !== undefined, String(error));
  return damage;
}

for (const end of ["stop", "kill"] as const) {
  Deno.test(`a start after a ${end} names the segment that was changed or cut, and leaves it as it is`, async () => {
    const original = await filledDisk(end);
    for (const path of segmentsOf(original)) {
      const { size } = original.files.stat(path)!;
      for (let offset = size - 1; offset >= 8; offset -= offset > 700 ? 509 : offset > 150 ? 50 : 3) {
        for (const fault of ["flipByte", "cutFile"] as const) {
          // That is what an empty last segment of 0.4.0 looks like.
          if (fault === "cutFile" && path === PATH && offset === 37) continue;
          const disk = copyOf(original);
          disk[fault](path, offset);
          const damaged = disk.copyFiles().get(path);
          assertEquals(damageAtStart(disk).path, path, `${fault} at ${offset}`);
          assertEquals(disk.copyFiles().get(path), damaged);
        }
      }
    }
  });
}

Deno.test("a start notices a segment that is missing, or is that of another node", async () => {
  const [original, other] = [await filledDisk(), await filledDisk()];
  for (const path of segmentsOf(original)) {
    for (const bytes of [undefined, other.copyFiles().get(path)]) {
      const disk = copyOf(original);
      disk.putFile(path, bytes);
      assertStringIncludes(damageAtStart(disk).message, bytes ? "was replaced by another file" : `${path} is missing`);
    }
  }
});

Deno.test("copies of segments are kept, even with the names that their originals had", async () => {
  const disk = await filledDisk();
  const copy = disk.copyFiles().get(`${PATH}.1`)!;
  const { file, engine, pass } = open(disk);
  file.compact();
  await pass(2_000);
  engine.close();
  for (const name of ["1", "next"]) disk.putFile(`${PATH}.${name}`, copy);
  assertEquals(open(disk).missing(), []);
  for (const name of ["1", "next-foreign"]) assertEquals(disk.copyFiles().get(`${PATH}.${name}`), copy);
});

Deno.test("the scrub finds damage, which is repaired from memory and kept aside", async () => {
  const original = await filledDisk();
  for (const path of segmentsOf(original)) {
    for (const [fault, offset] of [["flipByte", 20], ["flipByte", 130], ["cutFile", 130]] as const) {
      const disk = copyOf(original);
      const { file, pass } = open(disk);
      await pass(3_000);
      disk[fault](path, offset);
      await pass(30_000);
      assertEquals(file.repair.status, undefined);
      assertEquals(disk.files.list(`${PATH}-damaged/1`).length, 1);
      disk.losePower(0);
      assertEquals(open(disk).missing(), []);
    }
  }
});

Deno.test("a damaged value that is only in the file is an error until it is overwritten", async () => {
  const disk = await filledDisk();
  const { engine, file, set, missing, pass } = open(disk, 1);
  disk.flipByte(`${PATH}.2`, 500);
  await pass(30_000);
  assertStringIncludes(file.repair.status!, "overwrite or delete the unreadable keys");
  const unreadable = missing();
  assert(unreadable.length > 0 && unreadable.length < 10, `${unreadable}`);
  unreadable.forEach(set);
  engine.close();
  assertEquals(open(disk).missing(), []);
});

Deno.test("an engine with replicas writes nothing after it has met an unreadable value", async () => {
  const disk = await filledDisk();
  const { file, set, missing } = open(disk, 1);
  const reported: string[] = [];
  file.repair.host = { hasReplicas: () => true, onAbandoned: ({ path }) => void reported.push(path) };
  disk.flipByte(`${PATH}.2`, 500);
  missing();
  assertEquals([reported, file.condition.isBehind], [[`${PATH}.2`], true]);
  assertThrows(() => set("later"), FileDamage);
});

Deno.test("salvageFile() keeps the longer intact part, whenever the power fails", async () => {
  const original = await filledDisk();
  original.flipByte(`${PATH}.1`, 2_500);
  const results = new Set<string>();
  for (let limit = 1, isDone = false; !isDone; limit++) {
    const disk = copyOf(original);
    let steps = 0;
    disk.onStep = () => void (++steps === limit && disk.losePower());
    try {
      salvageFile(disk.files, PATH);
      isDone = true;
    } catch (error) {
      if (!(error instanceof ProcessEnded)) throw error;
    }
    disk.onStep = undefined;
    try {
      results.add(open(disk).missing().join());
    } catch (error) {
      assertEquals([isDone, FileDamage.causing(error)?.path], [false, `${PATH}.1`]);
    }
  }
  const inFirst = KEYS.filter((key) => decode(original.copyFiles().get(`${PATH}.1`)!).includes(`${key}=`));
  assertEquals([...results], [inFirst.join()]);
});

Deno.test("discardFile() works on a full disk, and deleteIntactSegments() leaves the damaged segment", async () => {
  const disk = await filledDisk();
  disk.flipByte(`${PATH}.2`, 500);
  disk.fill();
  const folder = discardFile(disk.files, PATH, damageAtStart(disk));
  assertEquals(open(disk).missing(), KEYS);
  assertEquals(deleteIntactSegments(disk.files, PATH), [`${folder}/intact`]);
  assertEquals(disk.files.list(folder), ["node.db.2"]);
});

Deno.test("an engine that finds damage while it reloads its files leaves them as they are", async () => {
  const disk = await filledDisk();
  const { file, pass } = open(disk);
  const segments = segmentsOf(disk);
  disk.flipByte(segments[0]!, 200);
  assertThrows(() => file.reload(), FileDamage);
  await pass(3_000);
  assertEquals(segmentsOf(disk), segments);
  assertStringIncludes(file.condition.problem!, "is damaged");
});
