/** What a comparison of all copies has found so far (core/verify). Nodes are indexes of the topology. */
export interface VerifyReport {
  readonly state: "running" | "finished" | "stopped";
  /** Why it stopped by itself. */
  readonly problem: string | undefined;
  readonly repairs: boolean;
  /** Keys on all nodes when it began, and those that it has looked at since. Each copy counts. */
  readonly totalKeys: number;
  readonly scannedKeys: number;
  /** Keys whose copies were compared, and those of them whose copies differ. */
  readonly comparedKeys: number;
  readonly differentKeys: number;
  /** Number of keys that differed and are equal now. */
  readonly repairedKeys: number;
  /** Keys that were written too often to tell. */
  readonly changingKeys: number;
  /** Nodes whose copies weren't all compared, and why. */
  readonly missingNodes: ReadonlyMap<number, string>;
  /** By node: the keys that it has although it doesn't own them. Clients can't reach those. */
  readonly strays: ReadonlyMap<number, StrayKeys>;
  /** The first keys that differ. */
  readonly examples: readonly DifferentKey[];
}

export interface StrayKeys {
  readonly count: number;
  /** The first ones. Their names are in latin-1. */
  readonly examples: readonly { readonly database: number; readonly key: string }[];
}

export interface DifferentKey {
  readonly database: number;
  /** The name in latin-1. */
  readonly key: string;
  /** Equal copies have the same group, from 0; undefined for a node that lacks the key. */
  readonly copies: readonly { readonly node: number; readonly group: number | undefined }[];
  /** Why it wasn't repaired. */
  readonly problem: string | undefined;
}

export interface VerifyOptions {
  readonly repairs: boolean;
  /** No key is deleted, also if only one copy has it. */
  readonly keepsKeys?: boolean;
  /** A limit for the load. A large value counts as several keys. */
  readonly keysPerSecond: number;
}

/** The repairs that a node makes by itself (verify/auto_repair.ts). */
export interface RepairStatus {
  /** Its replicas may differ from others, and no pass has found them equal since. */
  readonly isPending: boolean;
  /** Passes that have begun, and the keys that those which have ended made equal. */
  readonly runs: number;
  readonly repairedKeys: number;
}
