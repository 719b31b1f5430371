/** Passes the verdicts of the table of health (core/replication/health) to the request links and the node log. */
import type { Fault } from "../reports/health.ts";
import { memoized } from "../lib/memoized.ts";
import { addressOf } from "../system/transport.ts";
import type { PeersNode } from "./peers.ts";

/** A fault is logged when two checks at this interval find it, because the nodes notice a failure at different times. */
const CHECK_MS = 2_000;

export class HealthWatch {
  readonly #node: Pick<PeersNode, "topology" | "peers" | "logs" | "logger">;
  readonly #addressOf = memoized(addressOf);
  #found: ReadonlyMap<string, Fault> = new Map();
  /** The kind of fault that was last logged, by node. */
  readonly #logged = new Map<string, Fault["kind"]>();
  #checkedAt = -Infinity;

  constructor(node: Pick<PeersNode, "topology" | "peers" | "logs" | "logger">) {
    this.#node = node;
  }

  /** To be called a few times per second. */
  update(now: number): void {
    const { topology, peers, logs: { status } } = this.#node;
    for (const node of topology.nodes) {
      const peer = peers.find(this.#addressOf(node));
      if (peer !== undefined) peer.contact = status.contactWith(node);
    }
    if (now - this.#checkedAt < CHECK_MS) return;
    this.#checkedAt = now;
    this.#log(status.faults);
  }
  #log(faults: ReadonlyMap<string, Fault>): void {
    const { logger, topology } = this.#node;
    for (const [node, { kind, text }] of faults) {
      // The links log these, with their errors.
      if (kind === "down" || kind === "datastore-down") continue;
      if (this.#found.get(node)?.kind !== kind || this.#logged.get(node) === kind) continue;
      this.#logged.set(node, kind);
      logger.warn("node {node} {fault}", { category: "peers", node, fault: text });
    }
    for (const node of this.#logged.keys()) {
      if (faults.has(node) || this.#found.has(node)) continue;
      this.#logged.delete(node);
      const isMember = topology.nodes.some((member) => this.#addressOf(member) === node);
      if (isMember) logger.notice("node {node} is healthy again", { category: "peers", node });
    }
    this.#found = faults;
  }
}
