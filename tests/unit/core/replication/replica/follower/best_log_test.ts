import { assertEquals } from "@std/assert";
import { bestLog } from "../../../../../../core/replication/replica/follower/best_log.ts";
import type { LogSummary } from "../../../../../../core/replication/messages/messages.ts";

const replicas = [7, 8, 9];

/** The winner among replicas with these summaries. */
function winnerOf(summaries: Readonly<Record<number, Partial<LogSummary>>>, majority = 2): number {
  const promises = Object.entries(summaries).map(([peer, summary]): [number, LogSummary] => {
    const { fullEpoch = 1, end = 0, fullEpochEnd = end, canVote = true, acknowledged, isUnfit, lacksKeys } = summary;
    const isConsistent = summary.isConsistent ?? true;
    return [Number(peer), { canVote, fullEpoch, fullEpochEnd, end, acknowledged, isUnfit, isConsistent, lacksKeys }];
  });
  return bestLog(new Map(promises), replicas, majority);
}

Deno.test("bestLog() returns the replica with the longest log", () => {
  assertEquals(winnerOf({ 7: { end: 80 }, 8: { end: 82 }, 9: { end: 81 } }), 8);
});

Deno.test("bestLog() returns a replica whose datastore has room, if its log is as long", () => {
  assertEquals(winnerOf({ 7: { end: 80, isUnfit: true }, 8: { end: 80 }, 9: { end: 80 } }), 8);
  assertEquals(winnerOf({ 7: { end: 81, isUnfit: true }, 8: { end: 80 }, 9: { end: 80 } }), 7);
});

Deno.test("bestLog() returns the first of equal replicas in the order of the replica set", () => {
  assertEquals(winnerOf({ 9: { end: 80 }, 8: { end: 80 } }), 8);
});

Deno.test("bestLog() prefers acknowledged entries of a newer full epoch to a longer log", () => {
  const outdated = { fullEpoch: 1, end: 500 };
  assertEquals(winnerOf({ 7: outdated, 8: { fullEpoch: 2, end: 83 } }), 8);
});

Deno.test("bestLog() ignores what was written in a degraded epoch if it lacks acknowledged entries", () => {
  // Replica 7 went on alone from position 80; 8 and 9 have acknowledged 82.
  const degraded = { fullEpochEnd: 80, end: 300 };
  assertEquals(winnerOf({ 7: degraded, 8: { end: 82 }, 9: { end: 82 } }), 8);
});

Deno.test("bestLog() lets the old primary say how far it acknowledged entries", () => {
  const degraded = { fullEpochEnd: 80, end: 300 };
  assertEquals(winnerOf({ 7: degraded, 8: { end: 82, acknowledged: 80 } }), 7);
  assertEquals(winnerOf({ 7: degraded, 8: { end: 82, acknowledged: 81 } }), 8);
});

Deno.test("bestLog() returns a replica without a vote if only such replicas have the last entries", () => {
  const killed = { end: 90, canVote: false };
  assertEquals(winnerOf({ 7: { end: 10 }, 8: { end: 85, canVote: false }, 9: killed }), 9);
  assertEquals(winnerOf({ 7: { end: 500 }, 8: { ...killed, fullEpoch: 2 } }), 8);
});

Deno.test("bestLog() prefers a replica with a vote if its log is as long", () => {
  assertEquals(winnerOf({ 7: { end: 90, canVote: false }, 8: { end: 90 } }), 8);
});

Deno.test("bestLog() knows that an entry wasn't acknowledged if too many voters lack it", () => {
  const degraded = { fullEpochEnd: 80, end: 300 };
  assertEquals(winnerOf({ 7: { end: 82, canVote: false }, 8: degraded, 9: { end: 80 } }), 8);
  assertEquals(winnerOf({ 7: { end: 82, canVote: false }, 8: degraded, 9: { end: 80, canVote: false } }), 7);
});

Deno.test("bestLog() ignores replicas that have lost their data, unless all have", () => {
  const empty = { fullEpoch: 0, fullEpochEnd: 0, canVote: false, isConsistent: false };
  assertEquals(winnerOf({ 7: { ...empty, end: 90 }, 8: { fullEpoch: 0, canVote: false } }), 8);
  assertEquals(winnerOf({ 7: { ...empty, end: 10 }, 8: { ...empty, end: 90 } }), 8);
});

Deno.test("bestLog() passes over a replica that lacks keys, if all have lost their logs", () => {
  const lost = { fullEpoch: 0, canVote: false, isConsistent: false };
  const lacking = { ...lost, lacksKeys: true };
  assertEquals(winnerOf({ 7: lacking, 8: lacking, 9: lost }), 9);
  assertEquals(winnerOf({ 7: lacking, 8: lacking, 9: lacking }), 7);
});
