/** The states of a node and its peers (contracts/node_state.ts), and an operator's changes to them. */
import type { Logger } from "../system/logger.ts";
import type { Peers } from "../net/peers.ts";
import type { NodeOptions, NodeParts } from "./options.ts";
import type { Ports } from "./ports.ts";
import type { NodeState } from "../contracts/node_state.ts";
import type { PeerAction } from "../frontend/node_view.ts";
import type { Replication } from "../replication/replication.ts";
import { hasCopy } from "../ring/replica_set.ts";
import type { Topology } from "../ring/topology.ts";
import type { DeferringDataStore } from "../storage/deferring_datastore.ts";
import { addressOf } from "../system/transport.ts";
import type { Verifier } from "../verify/verifier.ts";
import type { NodeRing } from "./ring.ts";

const RETRY_MS = { first: 1_000, max: 60_000 };

interface StatefulNode {
  readonly options: NodeOptions;
  readonly parts: NodeParts;
  readonly logger: Logger;
  readonly topology: Topology;
  readonly localStore: DeferringDataStore;
  readonly peers: Peers;
  readonly ports: Pick<Ports, "peerAddress">;
  readonly ring: Pick<NodeRing, "latest" | "reroute" | "updateClientOutage">;
  readonly logs: Pick<Replication, "ring" | "nodeState" | "hasLogs">;
  readonly verifier: Pick<Verifier, "repair">;
}

export class NodeStates {
  readonly #node: StatefulNode;
  #announcedState: NodeState = "NORMAL";
  #fill: "idle" | "busy" | "stopped" = "idle";
  /** Counts the changes of the state. One during a fill voids that fill. */
  #changes = 0;
  #cancelRetry: (() => void) | undefined;
  /** Why the last attempt to fill this node has failed; undefined unless it still awaits a fill. */
  fillProblem: string | undefined;

  constructor(node: StatefulNode) {
    this.#node = node;
  }

  get own(): NodeState {
    return this.#node.localStore.state;
  }
  /** The state of this node or of a peer by its `host:port`, as far as this node knows. */
  of(address: string): NodeState {
    return this.isOwn(address) ? this.own : this.#node.peers.find(address)?.state ?? "DOWN";
  }
  isOwn(address: string): boolean {
    return address === this.#node.ports.peerAddress || address === addressOf(this.#node.topology.local);
  }

  /**
   * Puts this node in a state (core/contracts/node_state.ts). It becomes NORMAL once it has all writes.
   * LEAVING removes it from the ring, when others have its keys; it continues to serve until it is stopped. Returns why
   * that isn't possible, or undefined.
   */
  set(state: NodeState): string | undefined {
    if (state === "JOINING" || state === "DOWN") return `the state ${state} can't be set by an operator`;
    const canHandOver = this.#node.logs.ring.canHandOver && this.#node.ring.latest.nodes.length > 1 &&
      !this.#node.options.hasLoneWorkers;
    if (state === "LEAVING" && this.#node.parts.gossip === undefined && !canHandOver) {
      return "the state LEAVING needs gossip, or other nodes, all with replication: ordered; enable_gossip is false";
    }
    this.#node.localStore.enter(state);
    return undefined;
  }
  /** To be called when the local datastore has entered a state. */
  onChange(): void {
    this.#node.ring.reroute();
    this.#node.logs.nodeState = this.own;
    this.#node.ring.updateClientOutage();
    const state = this.own;
    if (state !== this.#announcedState) this.#changes++;
    if (this.#fill === "idle") void this.#runFill(RETRY_MS.first);
    if (state === this.#announcedState) return;
    this.#node.logger.notice("state changed from {before} to {state}", { state, before: this.#announcedState });
    this.#announcedState = state;
    this.#node.parts.gossip?.announceState(state);
  }

  stop(): void {
    this.#fill = "stopped";
    this.#cancelRetry?.();
  }

  // ---- Filling a leaderless node
  get hasUnloggedReplicas(): boolean {
    const { logs, topology: { replicaSets: { replicaSets } } } = this.#node;
    return !logs.hasLogs && replicaSets.some((shard) => hasCopy(shard) && shard.nearest.length > 1);
  }
  async #runFill(retryMs: number): Promise<void> {
    const { localStore, verifier, logger, parts: { clock } } = this.#node;
    if (!localStore.awaitsFill) {
      this.#fill = "idle";
      this.fillProblem = undefined;
      return;
    }
    this.#fill = "busy";
    const changes = this.#changes;
    const problem = this.hasUnloggedReplicas ? await verifier.repair("fill") : undefined;
    if (this.#isStopped) return;
    if (changes !== this.#changes) return await this.#runFill(RETRY_MS.first);
    if (problem === undefined) {
      this.#fill = "idle";
      logger.notice("this node has been filled from the other replicas", {});
      return localStore.onFilled();
    }
    this.fillProblem = `this node can't be filled: ${problem}. To serve its keys as they are, request ` +
      "/state/standby, then /state/normal";
    logger.error("{problem}", { problem: this.fillProblem });
    this.#cancelRetry = clock.after(retryMs, () => void this.#runFill(Math.min(2 * retryMs, RETRY_MS.max)));
  }
  get #isStopped(): boolean {
    return this.#fill === "stopped";
  }

  /** Applies an operator's action to the peer at `host:port`. Other nodes are not affected. */
  setPeer(address: string, action: PeerAction): void {
    this.#node.peers.setDisabled(address, action === "down");
    if (action === "reset") this.#node.peers.find(address)?.reset();
    this.#node.logger.notice("peer {peer} set to {order} by an operator", { peer: address, order: action });
  }
}
