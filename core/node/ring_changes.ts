/** A node's part in ring changes, besides moving keys (replication/membership/). */
import type { Notice } from "../reports/admin_bodies.ts";
import type { GossipPort } from "../contracts/gossip_port.ts";
import type { NodeState } from "../contracts/node_state.ts";
import type { Peers } from "../net/peers.ts";
import { latencyOfClients } from "../replication/replica/base/resync_throttle.ts";
import type { Replication } from "../replication/replication.ts";
import type { Topology, TopologyNode } from "../ring/topology.ts";
import { machineOf } from "../ring/worker_tokens.ts";
import type { Measures } from "../stats/measures.ts";
import type { Clock } from "../system/clock.ts";
import type { Logger } from "../system/logger.ts";
import { addressOf } from "../system/transport.ts";
import type { Verifier } from "../verify/verifier.ts";
import type { NodeOptions } from "./options.ts";

interface ChangingNode {
  readonly settings: { readonly state: { readonly isActive: boolean } | undefined };
  readonly options: NodeOptions;
  readonly parts: { readonly gossip?: GossipPort | undefined };
  readonly clock: Clock;
  readonly logger: Logger;
  readonly topology: Topology;
  readonly peers: Peers;
  readonly logs: Replication;
  readonly metrics: { readonly measures: Measures };
  readonly verifier: Verifier;
  readonly datacenters: { isCutOff(address: string): boolean };
  readonly states: { set(state: NodeState): string | undefined };
}

/** The backoff between attempts to copy function libraries. All attempts fail if the datastore has no functions. */
const RETRY_MS = { min: 5, aloneMax: 200, max: 60_000 };

/** The error for a removal or replacement that needs an operator's consent. `loss`: the result of `lossOf`. */
export function refusalOf(address: string, loss: string): string {
  return `${address} ${loss}; start it with its data, or accept the loss with --lose-keys (lose_keys=true)`;
}

export class RingChanges {
  readonly #node: ChangingNode;
  /** This node's role at the last update. Undefined as long as it has only owned keys without replication logs. */
  #role: "owner" | "learner" | "none" | undefined;
  #cancelRetry: (() => void) | undefined;
  #reported: readonly Notice["name"][] = [];
  #isStopped = false;

  constructor(node: ChangingNode) {
    this.#node = node;
  }

  /** Why keys can't move in this cluster; undefined if they can. */
  get problem(): string | undefined {
    const { options, logs, parts: { gossip } } = this.#node;
    if (options.workerLayout !== undefined && gossip === undefined) return "with workers, that needs enable_gossip";
    if (!logs.routing.handsOver) return "that needs replication: ordered";
    return logs.ring.canHandOver ? undefined : "a node runs C Dynomite, or has replication: leaderless";
  }
  /** The notice for operators about a pending ring change. */
  get notice(): { readonly text: string; readonly isStuck: boolean } | undefined {
    const { change } = this.#node.logs.ring;
    if (change === undefined) return undefined;
    if (change.blockedReason !== undefined) {
      return { text: `ring change blocked: ${change.blockedReason}`, isStuck: true };
    }
    return {
      text: "the ring is changing; the current replicas serve their keys until the move is complete",
      isStuck: false,
    };
  }

  /**
   * Removes the machine at `host:port` from the ring, or only that worker. Returns why that isn't possible, or
   * undefined.
   */
  remove(address: string, losesKeys = false, isOnlyWorker = false): string | undefined {
    const { topology, logs } = this.#node;
    const nodes = [...topology.nodes, ...logs.ring.change?.ring.nodes ?? []];
    const named = nodes.find((node) => addressOf(node) === address);
    if (named === undefined) return `expected the dyn_listen of a node of the ring, got ${JSON.stringify(address)}`;
    const machine = Map.groupBy(nodes.filter((node) => machineOf(node) === machineOf(named)), addressOf);
    const workers = isOnlyWorker ? [named] : [...machine.values()].map(([node]) => node!);
    const loss = losesKeys ? undefined : workers.map((node) => this.lossOf(node)).find((loss) => loss !== undefined);
    if (loss !== undefined) return refusalOf(address, loss);
    return workers.map((node) => this.#removeNode(node, losesKeys)).find((problem) => problem !== undefined);
  }
  #removeNode(node: TopologyNode, losesKeys: boolean): string | undefined {
    const { logs, parts: { gossip } } = this.#node;
    const address = addressOf(node);
    if (node.index === 0) return this.#node.states.set("LEAVING");
    const isForceRemoved = this.#isMissing(node) && logs.members.forceRemove(node, losesKeys);
    if (!this.#isDown(node)) {
      return logs.ring.askToLeave(node)
        ? undefined
        : `${address} can't be asked to leave by this node; use its /state/leaving`;
    }
    if (gossip?.announceLeft(address) || isForceRemoved) return undefined;
    return `${address} is down; remove it from the seeds of all nodes`;
  }
  /** The nodes of an unreachable datacenter are down, as in `status`, even before their connections have failed. */
  readonly #isDown = (node: TopologyNode): boolean => {
    const { peers, datacenters } = this.#node;
    return node.index > 0 && (peers.find(addressOf(node))?.up !== true || datacenters.isCutOff(addressOf(node)));
  };
  /** The member is down, even if a candidate runs in its place. */
  #isMissing(node: TopologyNode): boolean {
    const address = addressOf(node);
    return this.#isDown(node) ||
      this.#node.logs.members.candidates.some(({ node }) => addressOf(node) === address);
  }
  /** What is lost if this node is removed or replaced now, as a phrase that follows its name; undefined if nothing. */
  lossOf(node: TopologyNode): string | undefined {
    return this.#isMissing(node) ? this.#node.logs.members.describeLoss(node, this.#isDown) : undefined;
  }

  /** The node at this address, or one of its workers, waits to be admitted in the place of a member. */
  hasCandidate(address: string): boolean {
    return this.#node.logs.members.candidates.some(({ node }) => [addressOf(node), machineOf(node)].includes(address));
  }
  /**
   * Admits the candidate at this address, with the other workers of its machine. Returns why it can't, or undefined.
   */
  admit(address: string, losesKeys: boolean): string | undefined {
    const { members } = this.#node.logs;
    const waiting = members.candidates
      .filter(({ node, isEligible }) => !isEligible && [addressOf(node), machineOf(node)].includes(address));
    if (waiting.length > 0 && !losesKeys) return refusalOf(address, this.lossOf(waiting[0]!.node)!);
    for (const candidate of waiting) members.consent(candidate);
  }
  /** A notice for each machine with a candidate that waits to be admitted. */
  get candidateNotices(): readonly Notice[] {
    return [...Map.groupBy(this.#node.logs.members.candidates, ({ node }) => machineOf(node))].map(([name, all]) => {
      const { node, isEligible } = all.find(({ isEligible }) => !isEligible) ?? all[0]!;
      const notice = { about: "members", name, state: "candidate", problem: true };
      if (isEligible) {
        return { ...notice, text: `${name} replaces a lost member as soon as a majority can admit it` };
      }
      return {
        ...notice,
        text: `${name} has started without the data of its place, and that data ${this.lossOf(node)}`,
        remedy: `Start that member with its data files. If they are lost: dynomite replace ${name} --lose-keys`,
      };
    });
  }

  /** Logs each candidate that needs an operator's consent, once. To be called every few seconds. */
  reportCandidates(): void {
    const waiting = this.candidateNotices.filter(({ remedy }) => remedy !== undefined);
    for (const { name, text, remedy } of waiting) {
      if (!this.#reported.includes(name)) this.#node.logger.warn("{text}. {remedy}", { category: "log", text, remedy });
    }
    this.#reported = waiting.map(({ name }) => name);
  }

  /** Adapts the rate of resyncs to the latency of clients. To be called every few seconds. */
  adaptCopyRate(): void {
    const { metrics: { measures }, peers, logs, clock } = this.#node;
    const others = peers.list().filter(({ up, sameDatacenter }) => up && sameDatacenter).map(({ report }) => report);
    logs.resyncThrottle.adapt(latencyOfClients([measures.history.latest, ...others]), clock.now());
  }

  /**
   * To be called when the ring has changed. Function libraries aren't keys, so replication logs don't carry them. A
   * node copies them when it becomes a learner, and again when it becomes an owner, to get those loaded in between.
   * That isn't needed in a cluster that agrees on its state.
   */
  update(): void {
    const { topology, logs } = this.#node;
    // The datastore of a candidate accepts no requests.
    if (logs.members.isCandidate) return;
    const isOwner = topology.local.tokens.length > 0;
    const isLearner = topology.replicaSets.replicaSets.some(({ learners }) => learners?.includes(0));
    const role = isOwner ? "owner" : isLearner ? "learner" : "none";
    if (role === this.#role || !logs.routing.handsOver || (this.#role === undefined && isOwner && !logs.hasLogs)) {
      return;
    }
    // An owner that has just started may have an empty disk.
    if (this.#role !== "owner") void this.#copyLibraries(this.#role !== undefined, RETRY_MS.min);
    this.#role = role;
  }
  async #copyLibraries(replaces: boolean, retryMs: number): Promise<void> {
    const { verifier, peers, clock, settings } = this.#node;
    if (settings.state?.isActive) return;
    const isAlone = peers.list().length > 0 && !peers.list().some(({ up }) => up);
    if ((!isAlone && await verifier.copyLibraries(replaces)) || this.#isStopped) return;
    const nextMs = isAlone ? Math.min(1.05 * retryMs, RETRY_MS.aloneMax) : Math.min(2 * retryMs, RETRY_MS.max);
    this.#cancelRetry?.();
    this.#cancelRetry = clock.after(retryMs, () => void this.#copyLibraries(replaces, nextMs));
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelRetry?.();
  }
}
