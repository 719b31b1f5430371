/** Segments begin and are deleted without blocking on the disk, and the process can end at any point of that. */
import { assert, assertArrayIncludes, assertEquals, assertGreater, assertThrows } from "@std/assert";
import { decode, encode } from "../../core/lib/bytes.ts";
import { ChangeBuffer } from "../../core/storage/embedded/file/change_buffer.ts";
import { DataFile } from "../../core/storage/embedded/file/data_file.ts";
import { salvageFile } from "../../core/storage/embedded/file/salvage.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { settled } from "../support/settled.ts";
import { SimDisk } from "../support/sim_disk.ts";

const PATH = "/node.db";

function open({ files }: SimDisk) {
  const buffer = new ChangeBuffer();
  const file = new DataFile(files, PATH, "normal", buffer);
  const texts: string[] = [];
  const cutBytes = file.loader.load((bytes, start, end) => void texts.push(decode(bytes.subarray(start, end))));
  const write = () => {
    buffer.out.copy(encode(texts[texts.length] = `batch ${texts.length}`));
    file.writer.commit();
  };
  return { file, texts, write, cutBytes, provenance: file.loader.checkSeal() };
}

/** A sealed file with an unsynced batch. Its background fsyncs end only with `endFlush`. */
function create() {
  const disk = new SimDisk(new SeededRandom(1));
  const waiting: (() => void)[] = [];
  disk.delay = () => new Promise((resolve) => waiting.push(resolve));
  const opened = open(disk);
  opened.file.writer.sealTick();
  opened.write();
  opened.write();
  const endFlush = () => {
    waiting.shift()!();
    return settled();
  };
  return { ...opened, disk, endFlush };
}

/** Yields a new file for each fsync of a rotation, stopped there, with writes before and after each earlier fsync. */
async function* interruptedRotations() {
  for (let count = 0, isBusy = true; isBusy; count++) {
    const subject = create();
    subject.file.rotation.beginSegment();
    subject.write();
    for (let i = 0; i < count; i++, subject.write()) await subject.endFlush();
    isBusy = subject.file.rotation.isBusy;
    assert(isBusy || count > 0, "the rotation has blocked");
    yield subject;
  }
}

Deno.test("DataFile begins and deletes a segment without a blocking fsync", async () => {
  const { disk, file, write, endFlush } = create();
  let [flushes, inBackground] = [0, 0];
  disk.onStep = (step) => void (step.startsWith("flush") && flushes++);
  file.rotation.beginSegment();
  for (file.rotation.deleteBefore(2); file.segments.firstNumber < 2; file.rotation.deleteBefore(2), inBackground++) {
    write();
    await endFlush();
  }
  assertGreater(flushes, 0);
  assertEquals(flushes, inBackground);
  assertEquals(disk.files.list("/").sort(), ["node.db", "node.db-reserve", "node.db-seal"]);
});

Deno.test("DataFile has all writes, and can prove it, after kills during a rotation", async () => {
  for await (const { disk, texts } of interruptedRotations()) {
    for (let kills = 0; kills < 2; kills++) {
      disk.kill();
      const found = open(disk);
      assertEquals([found.texts, found.provenance], [texts, "complete"]);
    }
  }
});

Deno.test("DataFile has no gap in its writes after a power failure during a rotation", async () => {
  for await (const { disk, texts } of interruptedRotations()) {
    for (let i = 0; i < 50; i++) {
      const found = open(disk.afterPowerFailure());
      assertEquals(found.texts, texts.slice(0, Math.max(1, found.texts.length)));
      // A torn batch can't be told from an fsynced one that was damaged later.
      assertArrayIncludes(found.cutBytes > 0 ? ["flushed", "outdated"] : ["flushed"], [found.provenance]);
    }
  }
});

Deno.test("a write to a new segment is durable after one fsync of the folder", async () => {
  const { disk, file, texts, write } = create();
  const waiting: { readonly isFolder: boolean; readonly resolve: () => void }[] = [];
  disk.delay = (isFolder = false) => new Promise((resolve) => waiting.push({ isFolder, resolve }));
  /** Ends the fsyncs of files, and `folders` of the folder. */
  const endFlushes = async (folders: number) => {
    for (await settled();; await settled()) {
      const index = waiting.findIndex(({ isFolder }) => !isFolder || folders-- > 0);
      if (index < 0) return;
      waiting.splice(index, 1)[0]!.resolve();
    }
  };
  const writeDurably = () => {
    write();
    const state = { isSynced: false };
    void file.writer.syncs.request().then((isSynced) => state.isSynced = isSynced);
    return state;
  };
  file.rotation.beginSegment();
  let last = writeDurably();
  await endFlushes(0);
  assertEquals(last.isSynced, false);
  for (; file.rotation.isBusy; last = writeDurably()) {
    await endFlushes(1);
    assertEquals(last.isSynced, true);
    for (let i = 0; i < 50; i++) {
      const found = open(disk.afterPowerFailure());
      assertEquals([found.texts, found.provenance], [texts, "flushed"]);
    }
  }
});

Deno.test("BatchWriter.flushTick() completes a rotation", async () => {
  for await (const { disk, file, texts, write } of interruptedRotations()) {
    file.writer.flushTick();
    write();
    assertEquals(open(disk.afterPowerFailure(0)).texts, texts);
  }
});

Deno.test("the seal shows that a segment is missing which didn't have its name yet", () => {
  const { disk, file, write } = create();
  file.rotation.beginSegment();
  write();
  disk.kill();
  disk.putFile(`${PATH}.next`, undefined);
  assertEquals(open(disk).provenance, "flushed");
});

Deno.test("salvageFile() includes a segment that didn't have its name yet", () => {
  const { disk, file, texts, write } = create();
  file.rotation.beginSegment();
  write();
  disk.kill();
  salvageFile(disk.files, PATH);
  assertEquals(open(disk).texts.slice(0, -1), texts);
});

Deno.test("a copy of the whole folder has all writes at any point of a rotation", async () => {
  for await (const { disk, texts } of interruptedRotations()) {
    disk.restoreFiles(disk.copyFiles());
    assertEquals(open(disk).texts, texts);
  }
});

Deno.test("an old copy named node.db.next doesn't replace a missing node.db", () => {
  const { disk, file, write } = create();
  file.rotation.beginSegment();
  file.writer.flushTick();
  write();
  const copy = disk.copyFiles().get(PATH)!;
  write();
  disk.kill();
  disk.putFile(`${PATH}.next`, copy);
  disk.putFile(PATH, undefined);
  assertThrows(() => open(disk), Error, `${PATH} is missing`);
  assertEquals(disk.copyFiles().get(`${PATH}.next-foreign`), copy);
});

Deno.test("DataFile.close() keeps the files locked until its background work has ended", async () => {
  for (const begin of [(file: DataFile) => file.rotation.beginSegment(), (file: DataFile) => file.maintain(0)]) {
    const { disk, file, texts, endFlush } = create();
    begin(file);
    const closing = file.close();
    await settled();
    assertThrows(() => open(disk), Error, "it is in use by another process");
    await endFlush();
    await closing;
    assertEquals(open(disk).texts, texts);
  }
});
