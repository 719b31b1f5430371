/**
 * A read barrier for keyless reads such as SCAN. It asks the primary of each replication log for the log's end, and
 * waits until the replica that will serve the read has caught up to there.
 */
import { Consistency } from "../../pipeline/consistency.ts";
import { CommandKind, emptyCommand, NO_CLIENT } from "../../effects/effect.ts";
import type { Failure } from "../../pipeline/reply.ts";
import type { Topology, TopologyNode } from "../../ring/topology.ts";
import type { LogCoordinator } from "../requests/log_coordinator.ts";
import type { LogTable } from "./log_table.ts";

const readEnd = { ...emptyCommand(CommandKind.Watch), client: NO_CLIENT };
const checkEnd = emptyCommand(CommandKind.Read);

/** Completion callback. `failure` is undefined on success. */
type Done = (failure: Failure | undefined) => void;

/**
 * Calls `done` when `nodes` (indexes into the topology) have all previously acknowledged writes to their keys. At a
 * quorum level that covers the writes of all clients; at `dc_one`, those of this node's clients. `ids` maps
 * `ReplicaSet.id` to log ids.
 */
export function awaitLatestWrites(
  table: LogTable,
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
    awaitLog(table.coordinatorOf(ids[id]!)!, numberOf(all[node]!), level, finish);
  }
  finish(undefined);
}

function awaitLog(coordinator: LogCoordinator, reader: number, level: Consistency, done: Done): void {
  const replied = () => done(undefined);
  // Check even if there is no write to wait for, because the reader may still be in its initial resync.
  const check = () => void coordinator.submit(checkEnd, Consistency.One, { replied, failed: done }, reader);
  // The coordinator remembers the position that `readEnd` returns, and `check` waits for it.
  if (level === Consistency.One) check();
  else coordinator.submit(readEnd, level, { replied: check, failed: done });
}
