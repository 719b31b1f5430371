/** The data file maps its cache for a large value in advance, and the process can end at any point of that. */
import { assert, assertEquals } from "@std/assert";
import { decode, encode } from "../../core/lib/bytes.ts";
import { STEP_BYTES } from "../../core/lib/large_buffers.ts";
import { ChangeBuffer } from "../../core/storage/embedded/file/change_buffer.ts";
import { DataFile } from "../../core/storage/embedded/file/data_file.ts";
import { SeededRandom } from "../../core/system/random.ts";
import { settled } from "../support/settled.ts";
import { SimDisk } from "../support/sim_disk.ts";

const PATH = "/node.db";

function open(disk: SimDisk) {
  const buffer = new ChangeBuffer();
  const file = new DataFile(disk.files, PATH, "normal", buffer);
  const texts: string[] = [];
  file.loader.load((bytes, start, end) => void texts.push(decode(bytes.subarray(start, end))));
  const write = (length = 10) => {
    buffer.out.copy(encode(texts[texts.length] = String(texts.length).padEnd(length, "x")));
    file.writer.commit();
  };
  file.rotation.onSegment = () => buffer.out.copy(encode(texts[texts.length] = "beginning"));
  const holeBytes = () => file.segments.last.fileBytes - file.segments.last.size;
  return { disk, file, texts, write, holeBytes, provenance: file.loader.checkSeal() };
}
function create(seed = 1) {
  const opened = open(new SimDisk(new SeededRandom(seed), 2 ** 20));
  opened.file.writer.sealTick();
  opened.write();
  return opened;
}

const steps: ((subject: ReturnType<typeof open>) => unknown)[] = [
  ({ file }) => file.writer.expect(STEP_BYTES, 0),
  ({ write }) => write(),
  ({ file }) => file.writer.expect(STEP_BYTES, 0),
  ({ write }) => write(STEP_BYTES),
  ({ file }) => file.rotation.beginSegment(),
  ({ file }) => file.writer.expect(STEP_BYTES, 0),
  () => settled(),
  // It ends just before the hole does.
  ({ write, holeBytes }) => write(holeBytes() - 30),
  ({ file }) => file.writer.expect(STEP_BYTES, 0),
  ({ write }) => write(3 * STEP_BYTES),
  ({ file }) => file.writer.expect(STEP_BYTES, 0),
  ({ file }) => file.maintain(10_000),
];

Deno.test("DataFile has all writes, and can prove it, after a kill while it expects a large one", async () => {
  for (let count = 1; count <= steps.length; count++) {
    const subject = create();
    for (const step of steps.slice(0, count)) await step(subject);
    subject.disk.kill();
    const { texts, provenance, holeBytes } = open(subject.disk);
    assertEquals([texts, provenance, holeBytes()], [subject.texts, "complete", 0], `after step ${count}`);
  }
});

Deno.test("DataFile keeps what was fsynced when the power fails while it expects a large write", async () => {
  const subject = create();
  for (const step of steps) {
    subject.file.writer.flushTick();
    subject.write();
    const syncedCount = subject.texts.length;
    await step(subject);
    for (const rate of [0, 0.5, 0.5, 1]) {
      const { texts } = open(subject.disk.afterPowerFailure(rate));
      assert(texts.length >= syncedCount, "an fsynced batch is missing");
      assertEquals(texts, subject.texts.slice(0, texts.length));
    }
  }
});

Deno.test("DataFile maps what it expects, also after a rotation, until the value comes or doesn't", () => {
  const { file, write, holeBytes } = create();
  const expect = () => file.writer.expect(STEP_BYTES, 0);
  const holeSteps = () => Math.round(holeBytes() / STEP_BYTES);
  expect();
  expect();
  assertEquals(holeSteps(), 2);
  file.rotation.beginSegment();
  assertEquals(file.segments.all[0]!.fileBytes, file.segments.all[0]!.size);
  expect();
  assertEquals(holeSteps(), 3);
  write(2 * STEP_BYTES);
  assertEquals(holeSteps(), 1);
  file.maintain(10_000);
  assertEquals(holeBytes(), 0);
});

Deno.test("DataFile spends no scarce space on a value that it only expects", () => {
  const { disk, file, holeBytes } = create();
  disk.capacity = 2 ** 29;
  file.maintain(0);
  file.writer.expect(STEP_BYTES, 0);
  assertEquals(holeBytes(), 0);
});
