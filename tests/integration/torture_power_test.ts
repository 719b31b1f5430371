/** What the power failures of `dynomite torture` leave of a real file. */
import { assertEquals } from "@std/assert";
import { failPower } from "../../conf/tools/torture/power_failure.ts";
import { Segment } from "../../core/storage/embedded/file/segment.ts";
import { BATCH_HEAD_BYTES } from "../../core/storage/embedded/file/segment_format.ts";
import { denoFileSystem } from "../../core/system/deno_file_system.ts";

const BATCH_BYTES = BATCH_HEAD_BYTES + 1;

function append(segment: Segment, number: number): void {
  segment.append(new Uint8Array(BATCH_BYTES).fill(number), false);
}

/** Batch 1 is flushed and batch 2 isn't. `lastSteps` is what the engine does just before it is killed. */
async function failAfter(lastSteps: (segment: Segment) => void): Promise<{ lostBytes: number; batches: number[] }> {
  const folder = await Deno.makeTempDir();
  try {
    const path = `${folder}/node.db`;
    const written = Segment.create(denoFileSystem, path);
    append(written, 1);
    written.sync();
    append(written, 2);
    const failing = failPower([path], () => Promise.resolve(written.close()));
    lastSteps(written);
    const lostBytes = await failing;
    const batches: number[] = [];
    const read = Segment.open(denoFileSystem, path);
    read.read((bytes, start) => batches.push(bytes[start]!), false);
    read.close();
    return { lostBytes, batches };
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("failPower() removes the batches that weren't flushed", async () => {
  assertEquals(await failAfter((segment) => append(segment, 3)), { lostBytes: 2 * BATCH_BYTES, batches: [1] });
  const afterFlush = await failAfter((segment) => {
    segment.sync();
    append(segment, 3);
  });
  assertEquals(afterFlush, { lostBytes: BATCH_BYTES, batches: [1, 2] });
});

Deno.test("failPower() keeps exactly what the head of the hole records as flushed", async () => {
  const result = await failAfter((segment) => {
    segment.extendHole(new Uint8Array(1000));
    segment.sync();
    segment.markSynced();
  });
  assertEquals(result, { lostBytes: 0, batches: [1, 2] });
  assertEquals(await failAfter((segment) => segment.markSynced()), { lostBytes: BATCH_BYTES, batches: [1] });
});

Deno.test("failPower() removes nothing if the file may have been flushed after its last batch", async () => {
  assertEquals(await failAfter((segment) => segment.sync()), { lostBytes: 0, batches: [1, 2] });
  const afterCompaction = await failAfter((segment) => {
    append(segment, 3);
    segment.writeHeader({ first: 2 });
  });
  assertEquals(afterCompaction, { lostBytes: 0, batches: [1, 2, 3] });
});
