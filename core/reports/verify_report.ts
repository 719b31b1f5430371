/** What a comparison of all replicas has found so far (core/verify). Nodes are indexes of the topology. */
export interface VerifyReport {
  readonly state: "running" | "finished" | "stopped";
  /** Why the comparison was aborted. */
  readonly problem: string | undefined;
  readonly repairs: boolean;
  /** The number of keys on all nodes at the start, and the number scanned since. A key counts once per replica. */
  readonly totalKeys: number;
  readonly scannedKeys: number;
  /** The number of keys that were compared, and the number that differ between replicas. */
  readonly comparedKeys: number;
  readonly differentKeys: number;
  /** Number of keys that differed and are equal now. */
  readonly repairedKeys: number;
  /** The number of keys that were written too often to be compared. */
  readonly changingKeys: number;
  /** Nodes whose keys weren't all compared, and why. */
  readonly missingNodes: ReadonlyMap<number, string>;
  /** The orphaned keys of each node: keys that it stores but doesn't own. Clients can't reach them. */
  readonly orphans: ReadonlyMap<number, OrphanedKeys>;
  /** The first keys that differ. */
  readonly examples: readonly DifferentKey[];
  /** The settings, users and definitions that differ between nodes, one line each. */
  readonly differentState: readonly string[];
  /** By node: how many keys it has that a rule bars from its datacenter. */
  readonly barredKeys: ReadonlyMap<number, number>;
  /** The nodes whose logs or files may have such keys, one line each. */
  readonly exposed: readonly string[];
}

export interface OrphanedKeys {
  readonly count: number;
  /** The first orphaned keys. Their names are in latin-1. */
  readonly examples: readonly { readonly database: number; readonly key: string }[];
}

export interface DifferentKey {
  readonly database: number;
  /** The name in latin-1. */
  readonly key: string;
  /**
   * Replicas with equal values have the same group, from 0. The group is undefined if the node doesn't have the key.
   */
  readonly copies: readonly { readonly node: number; readonly group: number | undefined }[];
  /** Why the key wasn't repaired. */
  readonly problem: string | undefined;
}

/**
 * Which value a repair without a log gives to replicas that differ (verify/repair_rules.ts):
 * - `majority`: what most replicas have, even if that deletes the key.
 * - `union`: the same, but no key is deleted.
 * - `quorum`: only a value that a quorum of every datacenter has. Other keys are left to the operator.
 * - `fill`: only the repairing node is changed, to what most other replicas have.
 */
export type RepairRule = "majority" | "union" | "quorum" | "fill";

export interface VerifyOptions {
  readonly repairs: boolean;
  /** The rate limit. A large value counts as several keys. */
  readonly keysPerSecond: number;
}

/** The status of a node's automatic repairs (verify/auto_repair.ts). */
export interface RepairStatus {
  /** The node's replicas may differ from others, and no pass has found them equal since. */
  readonly isPending: boolean;
  /** The number of passes started, and the number of keys that finished passes have repaired. */
  readonly runs: number;
  readonly repairedKeys: number;
}

/** The problem of a verification that no operator has interrupted, and that `dynomite verify` therefore starts again. */
export const REGROUPED = "automatic groups of keys have moved";

/** Why datacenters may differ. "gaps": a backlog had no room for the changes to keys with a home. */
export type RepairCause = "conflicts" | "gaps";
