/**
 * Decides when the moving keys of one log have arrived at their home, from rounds of fences
 * (replication/replica/primary/home_fence.ts).
 *
 * Invariant: a goal comes from a round in which all datacenters were done with the keys, so it has all their writes.
 */
import type { EntryId } from "../../effects/effect.ts";
import { assert } from "../../lib/assert.ts";
import { VersionVector } from "../../replication/log/version_vector.ts";
import type { FenceReport } from "../../replication/replica/primary/home_fence.ts";

export interface FencingPlan {
  /** The datacenters that take part. */
  readonly datacenters: readonly string[];
  /** Those that must have the writes of all others. */
  readonly receivers: readonly string[];
  /** False if a datacenter is left out, because a conflict with it can't be settled. */
  readonly awaitsConflicts: boolean;
  /** True if the keys aren't closed yet, so that transactions come and go. */
  readonly ignoresLocks?: boolean;
  /** Chooses the goal among all entries that a datacenter has. By default, it is each one's own. */
  wants?(id: EntryId, from: string): boolean;
}

export type Fencing =
  /** All datacenters are asked. `awaited` have kept the last round from giving a goal. */
  | { readonly stage: "closing"; readonly awaited: readonly string[] }
  /** `awaited` are asked, because they lack entries of the goal, which has the own entries of each datacenter. */
  | { readonly stage: "arriving"; readonly awaited: readonly string[]; readonly goal: Goal }
  | { readonly stage: "done"; readonly awaited: readonly [] };
type Goal = ReadonlyMap<string, readonly EntryId[]>;

export const FIRST_ROUND: Fencing = { stage: "closing", awaited: [] };

/** The datacenters that get the next fence. */
export function askedIn(state: Fencing, plan: FencingPlan): readonly string[] {
  return state.stage === "closing" ? plan.datacenters : state.awaited;
}

/** `reports` has the answers of `askedIn`; undefined for a fence that has failed. */
export function afterRound(
  state: Fencing,
  reports: ReadonlyMap<string, FenceReport | undefined>,
  plan: FencingPlan,
): Fencing {
  assert(state.stage !== "done" && askedIn(state, plan).every((name) => reports.has(name)), "a round asks all");
  const isBusy = (report: FenceReport | undefined) =>
    report === undefined || (report.hasLocks && !plan.ignoresLocks) || (report.hasConflicts && plan.awaitsConflicts);
  const busy = [...reports.keys()].filter((name) => isBusy(reports.get(name)));
  if (busy.length > 0) return { stage: "closing", awaited: busy };
  const goalOf = ({ own, merged }: FenceReport, from: string) =>
    plan.wants ? [...own, ...merged].filter((id) => plan.wants!(id, from)) : own;
  const goal = state.stage === "arriving"
    ? state.goal
    : new Map([...reports].map(([name, one]) => [name, goalOf(one!, name)]));
  const awaited = plan.receivers.filter((name) => {
    const report = reports.get(name);
    const version = new VersionVector(report && [...report.own, ...report.merged]);
    return report !== undefined &&
      [...goal].some(([from, ids]) => from !== name && !ids.every((id) => version.has(id)));
  });
  return awaited.length === 0 ? { stage: "done", awaited: [] } : { stage: "arriving", awaited, goal };
}
