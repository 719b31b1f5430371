/**
 * Gossip as the core sees it: messages that share the links between nodes with requests. gossip/ implements it; a node
 * without `enable_gossip` has none.
 */
import type { NodeState } from "./node_state.ts";

export interface GossipReceiver {
  /**
   * Handles one message, `bytes[start, end)`, borrowed for the call. `answer` sends back over the same link; it must be
   * called before `receive` returns. Called while the link is being read: must not block or throw.
   */
  receive(bytes: Uint8Array, start: number, end: number, answer: (payload: Uint8Array) => void): void;
}

export interface GossipDescription {
  /** Suspicion of the phi accrual failure detector: above `gos_phi_threshold` the node is down. */
  readonly phi: number;
  /** The program's version, as announced by the node. */
  readonly version: string | undefined;
}

export interface GossipPort extends GossipReceiver {
  /** True if there are seeds to join the cluster through. */
  readonly hasSeeds: boolean;
  /**
   * Called once links exist. Settles when the cluster is known, or after a time limit. Throws if this node can't be a
   * member.
   */
  start(): Promise<void>;
  /** What is known of the node at `host:port`; undefined if gossip hasn't reported it. */
  describe(address: string): GossipDescription | undefined;
  /** Announces this node's state to the others. After LEAVING they remove it from their rings. */
  announceState(state: NodeState): void;
  /** Announces that a node that is down has left. Returns false if gossip doesn't know it. */
  announceLeft(address: string): boolean;
  stop(): void;
}

/**
 * A node's status in the place that it claims, determined by the id of its data (replication/cluster/roster.ts). A
 * candidate asks to replace the member there. A successor needs no admission, because that member's data was volatile.
 * "unlisted": no id is recorded for that place, so the tokens alone identify its node.
 */
export type Standing = "member" | "candidate" | "successor" | "replaced" | "unlisted";

/** True for a node that claims the place of a member with other data. It gets it only if that member isn't running. */
export function isRival(standing: Standing | undefined): boolean {
  return standing === "candidate" || standing === "successor";
}
