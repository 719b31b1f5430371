/**
 * What the versions of the program understand of each other. A node says its level in each announcement, and is sent only
 * what that level has. Fields at the end of a message and new types of messages need no level, because they are skipped
 * (message_codec.ts). Anything else that an earlier version would misread needs the next one.
 */
export const ProtocolLevel = {
  /** Logs, as in `cffb1bb`. It takes a snapshot for an overwrite, and its engine has only the commands of Redis 7.0. */
  First: 1,
  /** Snapshots between datacenters, and the commands of Redis 8.8, as in `e9b09821`. */
  Snapshots: 2,
  /** The node says its level. */
  Announced: 3,
  /** It takes `retry` in place of `request`. */
  DatedRetries: 4,
  /** It takes `recorded` in place of `request` and `retry`. */
  Recorded: 5,
  /** It takes `detailed` requests, records of transactions with expiry times or a flush, and named snapshots. */
  Detailed: 6,
} as const;

/** The level of this version. */
export const OWN_LEVEL = ProtocolLevel.Detailed;
