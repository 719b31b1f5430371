import { assertEquals, assertThrows } from "@std/assert";
import {
  afterRound,
  askedIn,
  type Fencing,
  type FencingPlan,
  FIRST_ROUND,
} from "../../../../../core/node/homes/fencing.ts";
import type { FenceReport } from "../../../../../core/replication/replica/primary/home_fence.ts";

const datacenters = ["ap", "eu", "us"];
const plan: FencingPlan = { datacenters, receivers: datacenters, awaitsConflicts: true };

/** `positions`: what the datacenter `own` has of the entries of ap, eu and us, which have one epoch each. */
function report(own: number, positions: readonly number[], rest: Partial<FenceReport> = {}): FenceReport {
  const ids = positions.map((position, i) => ({ epoch: i + 1, position }));
  return { own: [ids[own]!], merged: ids.toSpliced(own, 1), hasLocks: false, hasConflicts: false, ...rest };
}
const equal = { ap: report(0, [1, 2, 3]), eu: report(1, [1, 2, 3]), us: report(2, [1, 2, 3]) };
const usLags = { ...equal, us: report(2, [1, 1, 3]) };

function after(state: Fencing, reports: Record<string, FenceReport | undefined>, changes: Partial<FencingPlan> = {}) {
  return afterRound(state, new Map(Object.entries(reports)), { ...plan, ...changes });
}
const show = ({ stage, awaited }: Fencing) => [stage, ...awaited].join(" ");

Deno.test("afterRound() ends once the receivers have the entries of all others", () => {
  assertEquals(show(after(FIRST_ROUND, equal)), "done");
  assertEquals(show(after(FIRST_ROUND, usLags)), "arriving us");
  assertEquals(show(after(FIRST_ROUND, usLags, { receivers: ["eu"] })), "done");
  assertEquals(show(after(FIRST_ROUND, { ...equal, us: { ...equal.us, merged: [] } })), "arriving us");
});

Deno.test("afterRound() waits for the entries of earlier epochs, too", () => {
  const eu = { ...equal.eu, own: [...equal.eu.own, { epoch: 9, position: 4 }] };
  assertEquals(show(after(FIRST_ROUND, { ...equal, eu })), "arriving ap us");
});

Deno.test("afterRound() takes no goal from a round in which a datacenter is busy or silent", () => {
  for (const eu of [undefined, { ...equal.eu, hasLocks: true }, { ...equal.eu, hasConflicts: true }]) {
    const state = after(FIRST_ROUND, { ...equal, eu });
    assertEquals([show(state), askedIn(state, plan)], ["closing eu", datacenters]);
  }
});

Deno.test("afterRound() of a forced move waits for locks, but not for conflicts", () => {
  const withEu = (rest: Partial<FenceReport>) =>
    show(after(FIRST_ROUND, { ...equal, eu: { ...equal.eu, ...rest } }, { awaitsConflicts: false }));
  assertEquals([withEu({ hasConflicts: true }), withEu({ hasLocks: true })], ["done", "closing eu"]);
});

Deno.test("afterRound() keeps its goal, and asks only those that lack it", () => {
  const arriving = after(FIRST_ROUND, usLags);
  assertEquals(askedIn(arriving, plan), ["us"]);
  assertEquals(show(after(arriving, { us: report(2, [1, 1, 50]) })), "arriving us");
  assertEquals(show(after(arriving, { us: report(2, [1, 2, 50]) })), "done");
});

Deno.test("afterRound() begins again if the arriving entries cause a conflict", () => {
  const arriving = after(FIRST_ROUND, usLags);
  assertEquals(show(after(arriving, { us: { ...equal.us, hasConflicts: true } })), "closing us");
  assertEquals(show(after(arriving, { us: undefined })), "closing us");
});

Deno.test("afterRound() refuses a round that has left out a datacenter", () => {
  assertThrows(() => after(FIRST_ROUND, { eu: equal.eu }), Error, "a round asks all");
});
