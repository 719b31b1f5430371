/**
 * Events of a node and its cluster, for a program that embeds the node. They are found by comparing two snapshots a few
 * times a second, so they cost requests nothing, and a burst of changes is one event.
 */
import { type Logger, messageOf } from "../system/logger.ts";
import type { NodeState } from "../contracts/node_state.ts";
import { addressOf } from "../system/transport.ts";

/** Something that has happened to a node or its cluster. */
export type NodeEvent =
  /** The ring changed. `nodes` has the addresses (`host:port`) of all its nodes, this one included. */
  | { readonly type: "ring"; readonly version: number; readonly nodes: readonly string[] }
  /** The state of this or another node changed, as far as this node knows. */
  | { readonly type: "state"; readonly node: string; readonly state: NodeState; readonly before: NodeState }
  /** Replicas missed `count` more writes. Without a replication log, they are stale until repaired. */
  | { readonly type: "missed_writes"; readonly count: number };

export interface NodeSnapshot {
  /** The version of the topology. */
  readonly version: number;
  /** The state of each node by its address, this node included. */
  readonly states: ReadonlyMap<string, NodeState>;
  /** The number of missed writes since the start, or since the statistics were reset. */
  readonly missedWrites: number;
}

interface RingNode {
  readonly host: string;
  readonly port: number;
}

/** What a node knows of the cluster. */
export interface ObservedNode {
  readonly topology: { readonly version: number; readonly nodes: readonly RingNode[]; readonly local: RingNode };
  readonly ports: { readonly peerAddress: string | undefined };
  readonly metrics: { readonly stats: { readonly missed_writes: number } };
  readonly states: { readonly own: NodeState; of(address: string): NodeState };
}

export function takeSnapshot(node: ObservedNode): NodeSnapshot {
  const { version, nodes, local } = node.topology;
  const states = new Map<string, NodeState>();
  for (const one of nodes) {
    const address = addressOf(one);
    if (one === local) states.set(node.ports.peerAddress ?? address, node.states.own);
    else states.set(address, node.states.of(address));
  }
  return { version, states, missedWrites: node.metrics.stats.missed_writes };
}

/**
 * The events between two snapshots.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * const before: NodeSnapshot = { version: 1, states: new Map([["10.0.0.2:8101", "NORMAL"]]), missedWrites: 0 };
 * const after: NodeSnapshot = { ...before, states: new Map([["10.0.0.2:8101", "DOWN"]]) };
 * assertEquals(eventsBetween(before, after), [
 *   { type: "state", node: "10.0.0.2:8101", state: "DOWN", before: "NORMAL" },
 * ]);
 * ```
 */
export function eventsBetween(before: NodeSnapshot, after: NodeSnapshot): NodeEvent[] {
  const events: NodeEvent[] = [];
  if (after.version !== before.version) {
    events.push({ type: "ring", version: after.version, nodes: [...after.states.keys()] });
  }
  for (const [node, state] of after.states) {
    // A new node is assumed to have been NORMAL, so that only another state is an event.
    const previous = before.states.get(node) ?? "NORMAL";
    if (state !== previous) events.push({ type: "state", node, state, before: previous });
  }
  // Negative after the statistics were reset.
  const count = after.missedWrites - before.missedWrites;
  if (count > 0) events.push({ type: "missed_writes", count });
  return events;
}

export class NodeEvents {
  readonly #logger: Logger;
  readonly #listeners = new Set<(event: NodeEvent) => void>();
  #last: NodeSnapshot | undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Calls `listener` for every event after the snapshot `now`. Returns a function that ends the subscription. */
  subscribe(listener: (event: NodeEvent) => void, now: NodeSnapshot): () => void {
    if (this.#listeners.size === 0) this.#last = now;
    // The same function can be subscribed twice.
    const entry = (event: NodeEvent) => listener(event);
    this.#listeners.add(entry);
    return () => this.#listeners.delete(entry);
  }

  /** Emits the events since the last call. `snapshot` is only called if there are listeners. */
  poll(snapshot: () => NodeSnapshot): void {
    if (this.#listeners.size === 0) return;
    const now = snapshot();
    const events = eventsBetween(this.#last ?? now, now);
    this.#last = now;
    for (const event of events) {
      for (const listener of this.#listeners) {
        try {
          listener(event);
        } catch (error) {
          this.#logger.error("event listener failed: {reason}", { reason: messageOf(error) });
        }
      }
    }
  }
}
