/** Passes the verdicts of the table of health (core/replication/health) to the request links and the node log. */
import type { Fault } from "../reports/health.ts";
import { FailureKind } from "../pipeline/reply.ts";
import type { Peer } from "../net/peer.ts";
import type { TopologyNode } from "../ring/topology.ts";
import { memoized } from "../lib/memoized.ts";
import { addressOf } from "../system/transport.ts";
import type { PeersNode } from "./peers.ts";

/**
 * A fault is logged when two checks at this interval find it, because the nodes notice a failure at different times.
 */
const CHECK_MS = 2_000;

type WatchedNode = Pick<PeersNode, "topology" | "peers" | "logs" | "logger" | "options">;

export class HealthWatch {
  readonly #node: WatchedNode;
  readonly #addressOf = memoized(addressOf);
  #found: ReadonlyMap<string, Fault> = new Map();
  /** The kind of fault that was last logged, by node. */
  readonly #logged = new Map<string, Fault["kind"]>();
  /** When the request links of a peer were last probed, and whether the result has been checked. */
  readonly #probes = new WeakMap<Peer, { readonly at: number; isChecked: boolean }>();
  #checkedAt = -Infinity;

  constructor(node: WatchedNode) {
    this.#node = node;
  }

  /** To be called a few times per second. */
  update(now: number): void {
    const { topology, peers, logs: { status } } = this.#node;
    for (const node of topology.nodes) {
      const peer = peers.find(this.#addressOf(node));
      if (peer === undefined) continue;
      peer.contact = status.contactWith(node);
      peer.pool.isPaused = status.isPaused(node);
      this.#checkLinks(node, peer, now);
    }
    if (now - this.#checkedAt < CHECK_MS) return;
    this.#checkedAt = now;
    this.#log(status.faults);
  }
  /**
   * Replaces the request links of a working peer that don't answer a probe. They are probed after a timeout, and when
   * the replication link has died, because a firewall that has lost its state kills them, too.
   */
  #checkLinks(node: TopologyNode, peer: Peer, now: number): void {
    const { logs: { status }, options } = this.#node;
    const { pool } = peer;
    const probe = this.#probes.get(peer);
    const isSuspect = status.linkResetAt(node) > (probe?.at ?? -Infinity) ||
      pool.outage?.failure.kind === FailureKind.Timeout;
    if (!isSuspect && probe?.isChecked !== false) return;
    if (!status.isResponsive(node)) return void this.#probes.delete(peer);
    const timeoutMs = options.logs?.primaryTimeoutMs ?? Infinity;
    if (probe?.isChecked !== false) {
      for (const link of pool.links.flat()) link.probe(now);
      this.#probes.set(peer, { at: now, isChecked: false });
    } else if (now - probe.at > timeoutMs) {
      for (const link of pool.links.flat()) if (link.lastByteAt < probe.at) link.reset();
      probe.isChecked = true;
    }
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
