/**
 * Decides whether a replica's log can end, so that the logs of the next cluster configuration can take over its keys
 * (membership/ring_change.ts).
 */
import { membersOf } from "../cluster/log_types.ts";
import type { LogEnd } from "../cluster/announcement.ts";
import type { LogReplica } from "./log_replica.ts";

export interface Ending {
  /**
   * True if the next configuration depends on this peer's replica. `isLearner` is true if the peer has no vote in this
   * log.
   */
  needs(peer: number, isLearner: boolean): boolean;
  /** True if the ring change is forced, so the log may end without a quorum. */
  readonly isForced: boolean;
}

/**
 * Returns the final position of the log. Returns undefined while this replica is missing keys or entries, or while
 * other replicas are missing its entries, and prompts those to catch up. `canTransactionsEnd` is true if no shard has
 * lost its quorum.
 */
export function findLogEnd(replica: LogReplica, ending: Ending, canTransactionsEnd: boolean): LogEnd | undefined {
  const { node, log, role, datastore, isPrimary, replicaSet: { id, datacenter } } = replica;
  if (!haveTransactionsEnded(replica, ending, canTransactionsEnd)) return undefined;
  const isCurrent = !node.isDatastoreDown && !datastore.isBusy && role.joinedEpoch >= 0 && !log.isCopying &&
    log.uncertainKeys.length === 0;
  const hasQuorum = ending.isForced || (!log.epoch.isDegraded && log.canVote);
  if (!isCurrent || !hasQuorum || (isPrimary && !isDelivered(replica, ending))) return undefined;
  return { id, datacenter, epoch: log.epoch.epoch, end: log.end };
}

/**
 * False if cross-shard transactions may be open, whose records the next log wouldn't have. Only the primary knows of
 * them, so it must take part in the change, unless that is forced.
 */
function haveTransactionsEnded(replica: LogReplica, ending: Ending, canEnd: boolean): boolean {
  const { node, isPrimary, primary: { transactions }, known: { live } } = replica;
  if (node.locks?.canLock(node.self) !== true) return true;
  if (!isPrimary) return ending.isForced || (live !== undefined && ending.needs(live, false));
  return ending.isForced && !canEnd ? transactions.endByForce() : transactions.isIdle;
}

function isDelivered({ node, log, replicaSet, primary: { followers }, datacenters }: LogReplica, ending: Ending) {
  const { replicas, remote } = replicaSet;
  const needed = membersOf(replicaSet).filter((peer) => ending.needs(peer, !replicas.includes(peer)));
  const haveEntries = needed.every((peer) => peer === node.self ? log.durableEnd === log.end : followers.hasLog(peer));
  if (!haveEntries) followers.requestRound();
  const others = new Set(remote.filter(({ peer }) => ending.needs(peer, false)).map(({ datacenter }) => datacenter));
  if (ending.isForced) datacenters.shipping.declareFinal();
  // The next log wouldn't know which keys still differ between the datacenters.
  const areEqual = others.size === 0 || ending.isForced || datacenters.settleNow();
  return haveEntries && areEqual && [...others].every((other) => datacenters.shipping.hasAll(other, log.version.ids));
}
