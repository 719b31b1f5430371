import { assertEquals, assertThrows } from "@std/assert";
import { FeedGap } from "../../../../../core/contracts/change_feed.ts";
import { SpoolError } from "../../../../../core/contracts/rack_data.ts";
import { writeGap } from "../../../../../core/effects/entry_codec.ts";
import { ByteWriter } from "../../../../../core/lib/bytes.ts";
import { SpooledLog, type SpoolParts } from "../../../../../core/replication/feed/spooled_log.ts";
import { MemoryArchive } from "../../../../support/memory_archive.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

const MB = 2 ** 20;

/** A log of 100 entries in segments of ten, whose timestamps are their positions. */
function start(freeBytes = Infinity) {
  const out = new ByteWriter();
  for (let position = 1; position <= 100; position++) writeGap(out, 1, position, position);
  const size = out.length / 100;
  const [clock, file] = [new SimClock(), new MemoryArchive()];
  const state = { isDamaged: false, isFull: false };
  const store = (bytes: Uint8Array) => {
    if (state.isFull) return new SpoolError("no space");
    const stored = file.store(bytes)!;
    const read = () => {
      if (state.isDamaged) throw new Error("damaged");
      return stored.read();
    };
    return { ...stored, read };
  };
  const parts: SpoolParts = { clock, usedBytes: 0, openSpool: () => ({ freeBytes, store, [Symbol.dispose]() {} }) };
  const log = {
    after: 0,
    end: 100,
    keeper: undefined as SpooledLog | undefined,
    get intactAfter() {
      return this.after;
    },
    rangeAfter(after: number) {
      const count = 10 - after % 10;
      return { bytes: out.bytes, start: after * size, end: (after + count) * size, count };
    },
  };
  const spooled = log.keeper = new SpooledLog(log as never, parts);
  const drop = (end: number) => {
    log.keeper?.keepUpTo(end);
    log.after = end;
  };
  return { clock, file, state, parts, log, spooled, drop };
}

Deno.test("SpooledLog writes nothing while the agent keeps up, and frees what it reports", () => {
  const { file, parts, spooled, drop } = start();
  spooled.onReport(15);
  drop(15);
  assertEquals([file.bytes, spooled.intactAfter], [0, 15]);
  drop(42);
  const positions = Array.from({ length: 85 }, (_, i) => 16 + i);
  assertEquals(positions.map((position) => spooled.headAt(position).timestamp), positions);
  spooled.onReport(35);
  assertEquals(spooled.intactAfter, 30);
  spooled.onReport(42);
  assertEquals([file.bytes, parts.usedBytes, spooled.intactAfter], [0, 0, 42]);
});

Deno.test("SpooledLog ends a range of the log's backlog where its own chunks begin", () => {
  const { log, spooled, drop } = start();
  Object.defineProperty(log, "intactAfter", { value: 0 });
  spooled.onReport(15);
  drop(15);
  drop(30);
  const size = log.rangeAfter(1).start;
  const { start: from, end: to, count } = spooled.rangeAfter(12, MB);
  assertEquals([from, to, count], [12 * size, 15 * size, 3]);
});

Deno.test("SpooledLog distrusts the last report of a silent agent, and gives up after an hour", async () => {
  const { clock, file, log, spooled, drop } = start();
  spooled.onReport(50);
  await clock.run(2_000);
  drop(20);
  await clock.run(3_590_000);
  assertEquals(spooled.intactAfter, 0);
  await clock.run(10_000);
  assertEquals([file.bytes, log.keeper], [0, undefined]);
});

Deno.test("SpooledLog gives up beyond an eighth of the free space", () => {
  const { file, parts, log, spooled, drop } = start(24 * MB);
  spooled.onReport(0);
  drop(30);
  assertEquals(spooled.intactAfter, 0);
  drop(31);
  assertEquals([file.bytes, parts.usedBytes, log.keeper], [0, 0, undefined]);
});

Deno.test("SpooledLog gives up if the file can't be written", () => {
  const { file, state, log, spooled, drop } = start();
  spooled.onReport(0);
  drop(30);
  state.isFull = true;
  drop(40);
  assertEquals([file.bytes, log.keeper], [0, undefined]);
});

Deno.test("SpooledLog reports a damaged file as a gap", () => {
  const { state, spooled, drop } = start();
  spooled.onReport(0);
  drop(30);
  state.isDamaged = true;
  assertThrows(() => spooled.rangeAfter(5, MB), FeedGap, "damaged");
  assertEquals(spooled.intactAfter, 30);
});
