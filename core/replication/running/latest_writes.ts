/**
 * A read barrier for keyless reads such as SCAN. It asks the primary of each replication log for the log's end, and
 * waits until the replica that will serve the read has caught up to there.
 */
import { Consistency } from "../../pipeline/consistency.ts";
import { CommandKind, emptyCommand, type EntryId, NO_CLIENT } from "../../effects/effect.ts";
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
  for (const { id, local, nearest } of replicaSets) {
    const node = nearest.find((node) => nodes.includes(node));
    if (node === undefined) continue;
    const coordinator = table.coordinatorOf(ids[id]!, local.includes(node) ? undefined : all[node]!.datacenter);
    // Without homes, a cursor can still name a node of another datacenter.
    if (coordinator === undefined) continue;
    waiting++;
    awaitLog(coordinator, numberOf(all[node]!), level, finish);
  }
  finish(undefined);
}

function awaitLog(coordinator: LogCoordinator, reader: number, level: Consistency, done: Done): void {
  const replied = () => done(undefined);
  // Check even if there is no write to wait for, because the reader may still be in its initial resync.
  const check = () => void coordinator.submit(checkEnd, Consistency.One, { replied, failed: done }, reader);
  if (level === Consistency.One) return check();
  // The coordinator remembers the position that `readEnd` returns, and `check` waits for it. That of a home doesn't.
  const checkAtHome = (_: unknown, end: EntryId | undefined) =>
    coordinator.readAfterRemote(checkEnd, end!, { replied, failed: done }, reader);
  coordinator.submit(readEnd, level, { replied: coordinator.home === undefined ? check : checkAtHome, failed: done });
}
