import type { LogNode } from "./log_node.ts";

/**
 * Which node this node believes to be the primary of a shard, and so where it sends its requests. The
 * information comes from status messages, elections and replies, and may be out of date.
 */
export class KnownPrimary {
  /** The peer that is the primary; undefined if it is unknown. */
  peer: number | undefined;
  epoch = -1;
  /** A replica that can reach the primary while this node can't, and so forwards this node's requests. */
  relay: number | undefined;
  readonly #node: LogNode;

  constructor(node: LogNode) {
    this.#node = node;
  }
  set(peer: number, epoch: number): void {
    this.peer = peer;
    this.epoch = epoch;
    this.relay = undefined;
  }
  /** The primary, unless it is unknown or down. */
  get live(): number | undefined {
    return this.peer !== undefined && !this.#node.isDown(this.peer) ? this.peer : undefined;
  }
}
