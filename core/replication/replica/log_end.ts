/** Whether a replica can hand its keys to the logs of the next mode (membership/ring_change.ts). */
import { membersOf } from "../log_node.ts";
import type { LogEnd } from "../membership/announcement.ts";
import type { LogReplica } from "./log_replica.ts";

export interface Ending {
  /** True if the next mode builds on the replica of this peer. `isLearner`: it has no vote in this log. */
  needs(peer: number, isLearner: boolean): boolean;
  /** See Plan. */
  readonly isForced: boolean;
}

/**
 * Returns undefined while it lacks keys or entries, or while others lack its entries. It then hurries them.
 * `canTransactionsEnd`: no range has lost its majority.
 */
export function findLogEnd(replica: LogReplica, ending: Ending, canTransactionsEnd: boolean): LogEnd | undefined {
  const { node, log, role, datastore, isPrimary, replicaSet: { id, datacenter } } = replica;
  const isCurrent = !node.isDatastoreDown && !datastore.isBusy && role.joinedEpoch >= 0 && !log.isCopying &&
    log.uncertainKeys.length === 0;
  const hasQuorum = ending.isForced || (!log.epoch.isDegraded && log.canVote);
  const awaitsTransactions = !ending.isForced || (canTransactionsEnd && isPrimary);
  if (awaitsTransactions && mayHaveTransactions(replica, ending)) return undefined;
  if (!isCurrent || !hasQuorum || (isPrimary && !isDelivered(replica, ending))) return undefined;
  return { id, datacenter, epoch: log.epoch.epoch, end: log.end };
}

/** The next log wouldn't have their records. Only the primary knows of them, so it has to take part. */
function mayHaveTransactions({ node, isPrimary, primary, known: { live } }: LogReplica, ending: Ending): boolean {
  if (node.locks?.canLock(node.self) !== true) return false;
  return isPrimary ? !primary.transactions.isIdle : live === undefined || !ending.needs(live, false);
}

function isDelivered({ node, log, replicaSet, primary: { followers }, datacenters }: LogReplica, ending: Ending) {
  const { replicas, remote } = replicaSet;
  const needed = membersOf(replicaSet).filter((peer) => ending.needs(peer, !replicas.includes(peer)));
  const haveEntries = needed.every((peer) => peer === node.self || followers.hasLog(peer));
  if (!haveEntries) followers.requestRound();
  const others = new Set(remote.filter(({ peer }) => ending.needs(peer, false)).map(({ datacenter }) => datacenter));
  if (ending.isForced) datacenters.streams.declareFinal();
  // The next log wouldn't know which keys still differ between the datacenters.
  const areEqual = others.size === 0 || ending.isForced || datacenters.conflicts.hurry();
  return haveEntries && areEqual && [...others].every((other) => datacenters.streams.hasAll(other, log.version.ids));
}
