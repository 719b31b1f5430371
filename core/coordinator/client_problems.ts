/** What fails for clients at this moment, and why, for people who look for the cause. */
import { Kinds } from "../node_state.ts";
import type { ClientProblem } from "../node_view.ts";
import { failureAt } from "./quorum/availability.ts";
import type { PlanningNode } from "./key_plan.ts";

/**
 * One for reads and one for writes, if they fail for some keys: the largest share of replica sets with the same reason.
 */
export function findClientProblems({ coordinator: { cluster }, levels }: PlanningNode): readonly ClientProblem[] {
  const { replicas, logs, topology: { replicaSets: { replicaSets } } } = cluster;
  return ([["reads", Kinds.Reads, levels.read], ["writes", Kinds.Writes, levels.write]] as const).flatMap(
    ([what, kind, level]) => {
      const counts = new Map<string, number>();
      for (const replicaSet of replicaSets) {
        const nearest = logs.length > 0 ? replicaSet.local : replicaSet.nearest;
        const failure = failureAt({ ...replicaSet, nearest }, replicas, kind, level);
        if (failure !== undefined) counts.set(failure.text, (counts.get(failure.text) ?? 0) + 1);
      }
      if (counts.size === 0) return [];
      const [reason] = [...counts].reduce((a, b) => b[1] > a[1] ? b : a);
      const failing = counts.values().reduce((sum, count) => sum + count, 0);
      return [{ what, isForAllKeys: failing === replicaSets.length, reason }];
    },
  );
}
