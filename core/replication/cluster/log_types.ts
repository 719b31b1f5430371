/**
 * What all parts of replication know about a log: its replicas, the keys that it begins with, and its timeouts.
 *
 * A `peer` is a number by which this process refers to a node. Other nodes use different numbers.
 */

/** The replicas of one shard. The replicas in each datacenter share a replication log. */
export interface LogReplicaSet {
  /** The 48-bit log id, derived from the replicas' locations and the configuration in which the log began. */
  readonly id: number;
  /**
   * The peer numbers of the replicas in this datacenter, which may include this node. The order is the same on all
   * nodes, and the first is the preferred primary.
   */
  readonly replicas: readonly number[];
  /** Peers that follow the log because the shard is moving to them. They don't vote, and never become primary. */
  readonly learners?: readonly number[];
  /** The datacenters of those learners that are the first nodes of their own. */
  readonly guests?: readonly string[];
  /** The number of this datacenter: its index among all that have replicas, by name. */
  readonly datacenter: number;
  /** The replicas in the other datacenters. */
  readonly remote: readonly RemoteReplica[];
  /** The names of the datacenters, by their numbers. Only homes need them. */
  readonly names?: readonly string[];
}
/** The peers that have a replica in this datacenter: those with a vote, then the learners. */
export function membersOf({ replicas, learners }: LogReplicaSet): readonly number[] {
  return learners === undefined ? replicas : [...replicas, ...learners];
}

export interface RemoteReplica {
  readonly peer: number;
  readonly datacenter: number;
}

/**
 * The keys that a replica has when its log begins. If this is unknown, the log may have begun earlier, and the replica
 * needs a full resync.
 * - `none`: no keys.
 * - `shared`: all keys, like other replicas.
 * - `only`: all keys, unlike any other replica.
 */
export interface InitialKeys {
  readonly type: "none" | "shared" | "only";
  /** See `ClusterConfig.marksInheritance`. */
  readonly isMarked?: boolean | undefined;
}

/** The timeouts and intervals of replication, in ms. */
export interface LogTimings {
  /** A peer that sent nothing for this long is down. */
  readonly primaryTimeout: number;
  readonly heartbeatInterval: number;
  /** How long an election waits for votes, unless earlier elections have timed out. */
  readonly electionTimeout: number;
  /** A client's request fails after this time. After a fifth of it, the request is sent again. */
  readonly requestTimeout: number;
  /** How long a `dc_one` read waits for an entry that is still in transit. */
  readonly readWait: number;
  /** For this long after losing the quorum, requests wait for a replica to restart. After that, they fail at once. */
  readonly outageWait: number;
}
