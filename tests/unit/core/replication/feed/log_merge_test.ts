import { assertEquals, assertThrows } from "@std/assert";
import { FeedGap } from "../../../../../core/contracts/change_feed.ts";
import { concatBytes } from "../../../../../core/lib/bytes.ts";
import type { LogLane } from "../../../../../core/replication/feed/log_lane.ts";
import { LogMerge } from "../../../../../core/replication/feed/log_merge.ts";
import { codec, entriesOf, START, TextSink } from "./text_logs.ts";

/** Adds the entries, and makes them the end of the log. */
function fill(lane: LogLane, entries: string): void {
  lane.append(concatBytes(...entriesOf(entries)), 1, codec);
  lane.end = lane.read;
}

/** A merge that has read these logs, with its horizon at 5000. */
function mergeOf(...logs: string[]): LogMerge {
  const merge = new LogMerge(logs.map((_, log) => ({ log, epoch: 1, position: 0, taken: [] })), 0, codec);
  for (const [i, lane] of merge.lanes.entries()) fill(lane, logs[i]!);
  merge.horizon = merge.dueBy = START + 5_000;
  return merge;
}

/** In the result, a comma ends a transaction, and a bar is a point. */
function drain(merge: LogMerge, sink = new TextSink()): string {
  for (let text = "", points = 0; points < 20; points++) {
    const stop = merge.advance(sink);
    text = `${text} ${sink.take()}`.trim();
    if (stop !== "point") return `${text} ${stop}`.trim();
    text += " |";
  }
  throw new Error("the merge doesn't get past a point");
}
const merged = (...logs: string[]) => drain(mergeOf(...logs));

const cases: readonly (readonly [name: string, a: string, b: string, result: string])[] = [
  ["orders by time, up to the horizon", "1 a1, 3 a2, 6000 a3", "2 b1, 500 b2", "a1, b1, a2, | b2, | current"],
  ["moves a finish to its commit", "2 a1 commit:T", "1 -b prepare:T, 3 c1, 900 b1 finish:T", "a1 b1, c1, | current"],
  ["has no point within 100 ms", "1 a1, 101 a2, 102 a3", "", "a1, a2, | a3, | current"],
  ["leaves out empty effects", "1 empty a1", "2 empty", "a1, | current"],
  ["passes on other effects without keys", "1 PUBLISH", "", "PUBLISH, | current"],
  ["passes on expiry times outside of a prepare", "1 -a1", "", "-a1, | current"],
  ["passes on the other effects of a prepare", "1 -a1 a2 prepare:T", "", "a2, | current"],
  ["waits for the commit of a finish", "1 prepare:T, 2 a1 finish:T", "3 b1", "incomplete"],
  ["marks the writes of clients", "1 client a1, 2 a2", "", "client:a1, a2, | current"],
  ["waits for a finish", "2 a1 commit:T", "1 prepare:T, 3 c1", "incomplete"],
  ["orders a late prepare first", "2 a1 commit:T", "50 b1, 51 prepare:T, 53 b2 finish:T", "b1, a1 b2, | current"],
  ["holds back an early finish", "50 a1, 52 a2 commit:T", "1 prepare:T, 3 b1 finish:T", "a1, a2 b1, | current"],
  [
    "keeps the order of a locked key",
    "2 a1 commit:T, 5 a2",
    "1 prepare:T, 300 b1, 900 b2 finish:T",
    "a1 b1 b2, a2, | current",
  ],
  ["joins the parts of a flush", "1 FLUSHALL, 2 a1", "3 b1, 4 FLUSHALL", "b1, | client:FLUSHALL, a1, | current"],
  ["has a point before a partial flush", "1 a1, 2 FLUSHALL", "3 b1", "a1, | incomplete"],
  [
    "keeps writes on their side of a flush",
    "2 a1 FLUSHDB a2 commit:T",
    "1 prepare:T, 3 b1 FLUSHDB b2 finish:T",
    "| a1 b1 client:FLUSHDB a2 b2, | current",
  ],
];
for (const [name, a, b, result] of cases) Deno.test(`LogMerge ${name}`, () => assertEquals(merged(a, b), result));

Deno.test("LogMerge reports a gap if flushes don't belong together", () => {
  for (const other of ["2 FLUSHDB", "3000 FLUSHALL"]) assertThrows(() => merged("1 FLUSHALL", other), FeedGap);
});

Deno.test("LogMerge reports a gap if only a part of a transaction flushes", () => {
  assertThrows(() => merged("2 commit:T", "1 prepare:T, 3 FLUSHALL finish:T"), FeedGap, "didn't run in all shards");
});

Deno.test("LogMerge reports a gap if the logs disagree on the order of a flush and a transaction", () => {
  assertThrows(() => merged("2 FLUSHALL, 3 commit:T", "1 prepare:T, 4 finish:T, 5 FLUSHALL"), FeedGap, "disagree");
});

Deno.test("LogMerge joins the flushes of a transaction however far apart they are", () => {
  assertEquals(merged("2 FLUSHALL commit:T", "1 prepare:T, 3000 FLUSHALL finish:T"), "| client:FLUSHALL, | current");
});

Deno.test("LogMerge waits for all finishes of a transaction in three shards", () => {
  const [a, b] = ["2 a1 commitOfThree:T", "1 prepare:T, 4 b1 finish:T"];
  assertEquals(merged(a, b, "1 prepare:T"), "incomplete");
  assertEquals(merged(a, b, "1 prepare:T, 3 c1 finish:T"), "a1 b1 c1, | current");
});

Deno.test("LogMerge passes on nothing while an empty lane has unread entries", () => {
  const merge = mergeOf("2 a1", "");
  merge.lanes[1]!.end = { log: 1, epoch: 1, position: 1 };
  assertEquals(drain(merge), "starved");
  fill(merge.lanes[1]!, "1 b1");
  assertEquals(drain(merge), "b1, a1, | current");
});

Deno.test("LogMerge has the time of its last change at a point, and stops just before the horizon", () => {
  const merge = mergeOf("7 a1, 3 a2, 5000 a3");
  assertEquals([merge.advance(new TextSink()), merge.time - START], ["point", 7]);
  assertEquals([drain(merge), merge.time - START], ["current", 4999]);
});

Deno.test("LogMerge passes on entries from the future once they are due, without following their clock", () => {
  const merge = mergeOf("9000 a1, 9001 a2");
  merge.lanes[0]!.dueEnd = 1;
  assertEquals([drain(merge), merge.time - START], ["a1, current", 5000]);
});

const sizes: readonly (readonly [name: string, effectBytes: number, result: string])[] = [
  ["has no point after few bytes", 1, "a1, a2, a3, | current"],
  ["has a point at the next millisecond after 256 KB", 256 * 1024, "a1, a2, | a3, | current"],
  ["has a point within a millisecond after 4 MB", 4 * 2 ** 20, "a1, | a2, | a3, | current"],
];
for (const [name, effectBytes, result] of sizes) {
  Deno.test(`LogMerge ${name}`, () => {
    assertEquals(drain(mergeOf("1 a1, 1 a2, 2 a3"), new TextSink(effectBytes)), result);
  });
}

Deno.test("LogMerge finishes the logs that have ended before it begins their successors", () => {
  const merge = mergeOf("1 a1", "2 b1, 4 b2", "3 c1, 5 c2");
  const kept = merge.lanes[2];
  merge.successors = [2, 7];
  assertEquals(drain(merge), "a1, b1, c1, b2, replaced");
  assertEquals([merge.lanes[0] === kept, merge.successors], [true, undefined]);
  assertEquals(merge.lanes[1]!.position, { log: 7, epoch: 0, position: 0, taken: [] });
});

Deno.test("LogMerge advances an ended log if a finish may be in its successor", () => {
  const merge = mergeOf("2 a1 commit:T", "1 prepare:T, 3 b1");
  merge.successors = [0, 7];
  assertEquals(drain(merge), "b1, replaced");
  fill(merge.lanes[1]!, "4 b2 finish:T");
  assertEquals(drain(merge), "a1 b2, | current");
});
