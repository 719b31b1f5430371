/** A data file on a disk that drops the writes of a flush that has failed. */
import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { assert, InvariantError } from "../../core/lib/assert.ts";
import { decode, encode } from "../../core/lib/bytes.ts";
import { ChangeBuffer } from "../../core/storage/embedded/file/change_buffer.ts";
import { DataFile } from "../../core/storage/embedded/file/data_file.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { settled } from "../support/settled.ts";
import { SimDisk } from "../support/sim_disk.ts";

const PATH = "/node.db";

function open(disk: SimDisk) {
  const buffer = new ChangeBuffer();
  const file = new DataFile(disk.files, PATH, "normal", buffer);
  const found: string[] = [];
  file.loader.load((bytes, start, end) => void found.push(decode(bytes, start, end)));
  let now = 0;
  const write = (text: string) => {
    buffer.out.copy(encode(text));
    file.writer.commit();
  };
  const maintain = () => {
    file.maintain(now += 1_000);
    return settled();
  };
  return { file, found, write, maintain };
}

for (const where of ["in the background", "at the end of a tick"]) {
  Deno.test(`DataFile writes its batches again after a flush has failed ${where}`, async () => {
    const disk = new SimDisk(new SeededRandom(1));
    const { file, write, maintain } = open(disk);
    write("first");
    disk.failNextFlush(PATH);
    if (where === "in the background") {
      write("second");
      await maintain();
    } else {
      file.writer.flushTick();
      assertThrows(() => write("second"));
    }
    assertEquals(file.condition.problem, "Input/output error");
    await maintain();
    assertEquals(file.condition.problem, undefined);
    disk.losePower(0);
    assertEquals(open(disk).found, ["first", "second"]);
  });
}

Deno.test("DataFile doesn't call itself good if the writes of a failed flush have left the cache", async () => {
  const disk = new SimDisk(new SeededRandom(1));
  const { file, write, maintain } = open(disk);
  write("first");
  await maintain();
  write("second");
  disk.failNextFlush(PATH, true);
  for (let i = 0; i < 3; i++) await maintain();
  assertStringIncludes(file.condition.problem!, "the disk has lost writes to /node.db");
  disk.kill();
  assertEquals(open(disk).found, ["first"]);
});

Deno.test("DataFile.maintain() doesn't take a failed assert for an error of the disk", () => {
  const disk = new SimDisk(new SeededRandom(1));
  const { file, write } = open(disk);
  file.writer.flushTick();
  write("first");
  disk.onStep = () => assert(false, "an example");
  assertThrows(() => file.maintain(0), InvariantError);
  assertEquals(file.condition.problem, undefined);
});
