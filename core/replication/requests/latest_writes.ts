/**
 * Lets nodes catch up before they answer a read without a key, such as SCAN. The primary of each log says where it
 * ends, and the replica that will answer says when it has everything up to there.
 */
import { Consistency } from "../../consistency.ts";
import { CommandKind, emptyCommand, NO_CLIENT } from "../../effects/effect.ts";
import type { Failure } from "../../reply.ts";
import type { Topology, TopologyNode } from "../../ring/topology.ts";
import type { RunningLogs } from "../running_logs.ts";
import type { LogCoordinator } from "./log_coordinator.ts";

const readEnd = { ...emptyCommand(CommandKind.Watch), client: NO_CLIENT };
const checkEnd = emptyCommand(CommandKind.Read);

/** A failure is undefined if there is none. */
type Done = (failure: Failure | undefined) => void;

/**
 * Calls `done` when `nodes`, indexes of the topology, have all writes of their keys that were acknowledged before: at a
 * quorum level to any client, at `dc_one` to those of this node. `ids`: the logs by `ReplicaSet.id`.
 */
export function awaitLatestWrites(
  runningLogs: RunningLogs,
  ids: readonly number[],
  { nodes: all, replicaSets: { replicaSets } }: Topology,
  numberOf: (node: TopologyNode) => number,
  nodes: readonly number[],
  level: Consistency,
  done: Done,
): void {
  let waiting = 1;
  let failure: Failure | undefined;
  const finish: Done = (problem) => {
    failure ??= problem;
    if (--waiting === 0) done(failure);
  };
  for (const { id, local } of replicaSets) {
    const node = local.find((node) => nodes.includes(node));
    if (node === undefined) continue;
    waiting++;
    awaitLog(runningLogs.coordinatorOf(ids[id]!)!, numberOf(all[node]!), level, finish);
  }
  finish(undefined);
}

function awaitLog(coordinator: LogCoordinator, reader: number, level: Consistency, done: Done): void {
  const replied = () => done(undefined);
  // Also without a write to wait for: the reader may still be getting its first copy.
  const check = () => void coordinator.submit(checkEnd, Consistency.One, { replied, failed: done }, reader);
  // The coordinator remembers the end.
  if (level === Consistency.One) check();
  else coordinator.submit(readEnd, level, { replied: check, failed: done });
}
