import { assertEquals, assertThrows } from "@std/assert";
import { FeedGap } from "../../../../../core/contracts/change_feed.ts";
import { concatBytes } from "../../../../../core/lib/bytes.ts";
import { type Change, LogLane } from "../../../../../core/replication/feed/log_lane.ts";
import { codec, entriesOf, START } from "./text_logs.ts";

/** A lane of log 3 that has read these entries after position 10. */
function laneOf(entries: string, taken: number[] = []): LogLane {
  const lane = new LogLane({ log: 3, epoch: 1, position: 10, taken });
  lane.append(concatBytes(...entriesOf(entries)), 2, codec);
  return lane;
}

Deno.test("LogLane has the position of what was passed on, not of what was read", () => {
  const lane = laneOf("5 a1, 8 a2");
  assertEquals([lane.read, lane.readTime], [{ log: 3, epoch: 2, position: 12 }, START + 8]);
  assertEquals([lane.position.position, lane.head?.position, lane.head?.time], [10, 11, START + 5]);
  lane.take(lane.head!);
  assertEquals(lane.position, { log: 3, epoch: 2, position: 11, taken: [] });
  lane.take(lane.head!);
  assertEquals([lane.head, lane.readTime], [undefined, 0]);
});

for (
  const [name, end, hasUnread] of [
    ["is false at the end", { log: 3, epoch: 2, position: 11 }, false],
    ["is true before the end", { log: 3, epoch: 2, position: 12 }, true],
    ["is true after a new epoch", { log: 3, epoch: 3, position: 11 }, true],
    ["is true if the end is unknown", undefined, true],
  ] as const
) {
  Deno.test(`LogLane.hasUnread ${name}`, () => {
    const lane = laneOf("1 a1");
    lane.end = end;
    assertEquals(lane.hasUnread, hasUnread);
  });
}

const marks: readonly (readonly [effects: string, step: Change["step"], flushes?: string])[] = [
  ["a1 PUBLISH other:T", undefined],
  ["prepare:T", { type: "prepare", transaction: "T" }],
  ["commitOfThree:T other:T", { type: "commit", transaction: "T", finishes: 2 }],
  ["other:T finish:T", { type: "finish", transaction: "T" }],
  ["FLUSHDB PUBLISH FLUSHALL", undefined, "FLUSHDB 0, FLUSHALL"],
];
for (const [effects, step, flushes] of marks) {
  Deno.test(`LogLane lists an entry until it is taken: ${effects}`, () => {
    const lane = laneOf(`1 ${effects}`);
    const counts = () => [lane.prepares.size, lane.outcomes.size, lane.flushes.length];
    assertEquals([lane.head!.step, lane.head!.flushes], [step, flushes]);
    const isPrepare = step?.type === "prepare";
    assertEquals(counts(), [isPrepare, step !== undefined && !isPrepare, flushes !== undefined].map(Number));
    lane.take(lane.head!);
    assertEquals(counts(), [0, 0, 0]);
  });
}

for (
  const [name, entries, canOvertake] of [
    ["nothing", "2 b1 finish:T", true],
    ["other keys", "1 a1, 1 c1, 2 b1 finish:T", true],
    ["the records of other transactions", "1 prepare:U, 2 b1 finish:T", true],
    ["one of its keys", "1 a1, 1 b1, 2 b2 finish:T", false],
    ["a flush", "1 FLUSHALL, 2 b1 finish:T", false],
    ["anything, if it flushes", "1 a1, 2 FLUSHALL finish:T", false],
  ] as const
) {
  Deno.test(`LogLane.canOvertake is ${canOvertake} after ${name}`, () => {
    const lane = laneOf(entries);
    assertEquals(lane.canOvertake(lane.outcomes.get("T")!, codec), canOvertake);
  });
}

Deno.test("LogLane skips a change that was taken out of order", () => {
  const lane = laneOf("1 a1, 2 b1 finish:T, 3 b2 finish:U");
  lane.take(lane.outcomes.get("T")!);
  assertEquals(lane.position, { log: 3, epoch: 2, position: 10, taken: [12] });
  assertEquals(lane.canOvertake(lane.outcomes.get("U")!, codec), true);
  lane.take(lane.head!);
  assertEquals(lane.position, { log: 3, epoch: 2, position: 12, taken: [] });
});

Deno.test("LogLane reports a gap at a value that was stored in parts", () => {
  assertThrows(() => laneOf("1 a1, 2 staged"), FeedGap, "a large collection");
});

Deno.test("LogLane ignores the entries that its cursor lists as taken", () => {
  const lane = laneOf("1 finish:S, 2 finish:T, 3 finish:U", [11, 13]);
  assertEquals([lane.head?.position, [...lane.outcomes.keys()], lane.position.taken], [12, ["T"], [13]]);
});
