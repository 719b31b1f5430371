/** The reserve follows the size of the data file without blocking, and never counts space that it doesn't hold. */
import { assertEquals, assertLess } from "@std/assert";
import { AllocatedFile } from "../../core/storage/embedded/file/allocated_file.ts";
import { BackgroundWork } from "../../core/storage/embedded/file/background_work.ts";
import { DiskSpace } from "../../core/storage/embedded/file/disk_space.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { settled } from "../support/settled.ts";
import { SimDisk } from "../support/sim_disk.ts";

const RESERVE = "/node.db-reserve";

function createDisk() {
  const disk = new SimDisk(new SeededRandom(1));
  return { disk, sizeOnDisk: () => disk.files.stat(RESERVE)!.size };
}

/** The reserve is still that of a data file ten times as large. */
function afterCompaction() {
  const { disk, sizeOnDisk } = createDisk();
  const segment = { size: 100 * disk.files.unitBytes };
  const space = new DiskSpace(disk.files, "/node.db", () => [segment], new BackgroundWork());
  space.maintain();
  space.maintain();
  segment.size /= 10;
  return { disk, space, sizeOnDisk, before: sizeOnDisk() };
}

Deno.test("DiskSpace shrinks the reserve in the background while space is ample", async () => {
  const { space, sizeOnDisk, before } = afterCompaction();
  space.maintain();
  assertEquals(sizeOnDisk(), before);
  await settled();
  assertLess(sizeOnDisk(), before);
});

Deno.test("DiskSpace shrinks the reserve at once on a full disk", () => {
  const { disk, space, sizeOnDisk, before } = afterCompaction();
  disk.fill();
  space.maintain();
  assertLess(sizeOnDisk(), before);
});

Deno.test("AllocatedFile has no hole after it was resized while it shrank in the background", async () => {
  const { disk, sizeOnDisk } = createDisk();
  const file = new AllocatedFile(disk.files, RESERVE);
  file.grow(3000);
  const shrinking = file.shrinkInBackground(2000);
  file.shrink(1000);
  file.grow(4000);
  await shrinking;
  assertEquals([file.size, sizeOnDisk()], [1000, 1000]);
  file.grow(4000);
  assertEquals([file.size, sizeOnDisk()], [4000, 4000]);
});

Deno.test("AllocatedFile keeps counting space that the disk has failed to free", async () => {
  const { disk, sizeOnDisk } = createDisk();
  const file = new AllocatedFile(disk.files, RESERVE);
  file.grow(3000);
  disk.onStep = () => {
    throw new Error("Input/output error");
  };
  await file.shrinkInBackground(2000);
  assertEquals([file.size, sizeOnDisk()], [3000, 3000]);
  disk.onStep = undefined;
  await file.shrinkInBackground(2000);
  assertEquals([file.size, sizeOnDisk()], [2000, 2000]);
});
