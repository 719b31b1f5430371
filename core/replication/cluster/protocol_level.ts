/**
 * Versions of the replication protocol up to release 0.5. A node announces its level, and is sent only what that level
 * supports. This list is complete: later changes ask the cluster version (contracts/cluster_version.ts).
 */
export const ProtocolLevel = {
  /**
   * The first version with replication logs (commit `cffb1bb`). It mistakes a snapshot, the value of a key that
   * resolves a conflict between datacenters, for an ordinary write. Its embedded engine has only the commands of Redis
   * 7.0.
   */
  First: 1,
  /** Snapshots between datacenters, and the commands of Redis 8.8, as in `e9b09821`. */
  Snapshots: 2,
  /** The node announces its level. */
  Announced: 3,
  /** The node accepts `retry` messages, which carry the time of the first attempt. */
  DatedRetries: 4,
  /** The node accepts `recorded` messages: requests whose reply is logged even if the command changes nothing. */
  Recorded: 5,
  /**
   * The node accepts `detailed` messages, which are requests with a client id and a deadline. It also accepts
   * transaction records that contain expiry times or a flush, and snapshot requests that name the datacenter to answer.
   */
  Detailed: 6,
} as const;

/** The level of this version. */
export const OWN_LEVEL = ProtocolLevel.Detailed;
