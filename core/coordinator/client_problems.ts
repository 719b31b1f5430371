/**
 * The single source of truth for whether requests can be served. It supplies `/readyz`, `/metrics` and `/topology`, and
 * through them `dynomite status`, `top` and the dashboard. Requests need enough replicas that are up, and with logs a
 * primary that has enough votes.
 */
import { Consistency } from "../pipeline/consistency.ts";
import { Kinds } from "../contracts/node_state.ts";
import type { Outage } from "../contracts/outage.ts";
import type { ClientProblem } from "../frontend/node_view.ts";
import { Failure, FailureKind } from "../pipeline/reply.ts";
import type { NodeReport } from "../reports/node_report.ts";
import { machineOf } from "../ring/worker_tokens.ts";
import { addressOf } from "../system/transport.ts";
import { failureAt } from "./quorum/availability.ts";
import type { PlanningNode } from "./key_plan.ts";

export interface ServingNode extends Pick<PlanningNode, "coordinator" | "levels"> {
  readonly logs: {
    readonly status: { whyUnavailable(replicaSet: number, isWrite: boolean, level: Consistency): string | undefined };
  };
  readonly dataStore: { readonly diskIsFull?: boolean };
  readonly peers: { find(name: string): { readonly report: Pick<NodeReport, "capacity"> | undefined } | undefined };
}

/** A peer's full disk is known only from its report, because the primary refuses the writes in its place. */
const fullDisk: Outage = {
  kinds: Kinds.Writes,
  failure: new Failure(FailureKind.Storage, "Storage", "The disk of the only replica is full", "has a full disk"),
};

/** Returns one problem for reads and one for writes, if they fail for some keys, each with its most common reason. */
export function findClientProblems(node: ServingNode): readonly ClientProblem[] {
  const { coordinator: { cluster }, levels, logs, dataStore, peers } = node;
  const { nodes, replicaSets: { replicaSets } } = cluster.topology;
  const isFull = (index: number) =>
    index === 0
      ? dataStore.diskIsFull === true
      : cluster.replicas[index]!.up && peers.find(addressOf(nodes[index]!))?.report?.capacity?.disk?.isFull === true;
  const replicas = cluster.replicas.map(({ name, rack, up, outage }, index) => {
    return { name, rack, up, outage: outage ?? (isFull(index) ? fullDisk : undefined) };
  });
  return ([["reads", Kinds.Reads, levels.read], ["writes", Kinds.Writes, levels.write]] as const).flatMap(
    ([what, kind, level]): ClientProblem[] => {
      if (cluster.noData !== undefined) {
        return [{ what, isForAllKeys: true, reason: cluster.noData.text, remedy: undefined }];
      }
      if (cluster.oneCopy !== undefined && kind === Kinds.Writes && level !== Consistency.One) {
        const remedy = "Start them. To run without them, restart each running node once with --new-cluster.";
        return [{ what, isForAllKeys: true, reason: cluster.oneCopy.text, remedy }];
      }
      const failing = replicaSets.flatMap((replicaSet) => {
        const { id, local, remote } = replicaSet;
        const nearest = cluster.logs.length > 0 ? local : replicaSet.nearest;
        const reason = failureAt({ ...replicaSet, nearest }, replicas, kind, level)?.text ??
          logs.status.whyUnavailable(id, kind === Kinds.Writes, level);
        if (reason === undefined) return [];
        return [{ reason, needed: level === Consistency.EachSafeQuorum ? local.concat(...remote) : local }];
      });
      if (failing.length === 0) return [];
      const [reason] = [...Map.groupBy(failing, ({ reason }) => reason)].reduce((a, b) =>
        b[1].length > a[1].length ? b : a
      );
      const needed = new Set(failing.flatMap(({ needed }) => needed));
      // For this node, `up` is about its datastore.
      const down = nodes.filter(({ index }) => index > 0 && needed.has(index) && !replicas[index]!.up).map(machineOf);
      const remedy = down.length > 0 ? `Start ${[...new Set(down)].sort().join(", ")}.` : undefined;
      const lacksRoom = kind === Kinds.Writes && needed.values().some(isFull);
      return [{ what, isForAllKeys: failing.length === replicaSets.length, reason, remedy, lacksRoom }];
    },
  );
}
