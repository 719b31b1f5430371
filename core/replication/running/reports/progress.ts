/**
 * Measures replication lag. Only a primary knows how far its followers are behind, so it reports that to all nodes,
 * once a second while there is lag. Operators can then see the whole cluster from any node.
 */
import type { ReplicaLag } from "../../../frontend/node_view.ts";
import type { ReplicaSetProgress } from "../../messages/messages.ts";
import { membersOf } from "../../cluster/log_types.ts";
import type { LogReplica } from "../../replica/log_replica.ts";

/** The lag of the primary's followers; undefined if none lags and the primary has a majority. */
export function progressOf(primary: LogReplica): ReplicaSetProgress | undefined {
  const { replicaSet, node: { self } } = primary;
  const isDegraded = primary.primary.followers.lacksMajority;
  const followers = membersOf(replicaSet).flatMap((peer, replica) => {
    const lag = peer === self ? undefined : lagOf(primary, peer);
    return lag === undefined ? [] : [{ replica, ...lag }];
  });
  return isDegraded || followers.length > 0 ? { replicaSet: replicaSet.id, isDegraded, followers } : undefined;
}

function lagOf({ log, primary, node }: LogReplica, peer: number): ReplicaLag | undefined {
  const { end, copy } = primary.followers.progressOf(peer);
  // A running replica's position is known only once it follows this primary.
  if (end >= log.end && copy === undefined && (primary.followers.has(peer) || node.isDown(peer))) return undefined;
  const timestamp = end >= log.end ? undefined : end < log.after ? log.base.timestamp : log.headAt(end + 1).timestamp;
  const rate = copy?.rate;
  return {
    entries: log.end - end,
    ms: timestamp === undefined ? 0 : Math.max(0, Math.round(node.timestamps.ageOf(timestamp))),
    copied: copy?.sentKeys,
    left: copy?.left,
    ...rate && { rate },
  };
}
