/**
 * Decides `/readyz`. Some faults hit all nodes at once: equal disks fill together, and a lost shard is lost for all. A
 * load balancer that bypasses every node would then also refuse the requests that still work. So nodes report how much
 * they serve, and a node with such a fault is bypassed only if another of its datacenter serves more. A leaderless node
 * can't tell what it serves, and is bypassed for any fault.
 *
 *     level   the node
 *     5       has no problem (readiness.ts)
 *     1 to 4  serves something: reads and writes count 2 each if they work for all keys, and 1 for some keys
 *     0       serves nothing, or is bypassed whatever the others serve
 *
 * Invariant: of the nodes that hear each other, one with the highest level above 0 is ready.
 */
import { Kinds } from "../contracts/node_state.ts";
import type { ClientProblem } from "../frontend/node_view.ts";
import { describeResting } from "../reports/datacenter_status.ts";
import type { NodeReport } from "../reports/node_report.ts";
import type { TopologyNode } from "../ring/topology.ts";
import { addressOf } from "../system/transport.ts";
import { type ReadinessNode, whyNotReady } from "./readiness.ts";

const FULL = 5;
/** An idle node without problems looks for them only this often, because that visits every shard. */
const MEASURE_MS = 1_000;

export interface ServiceNode extends ReadinessNode {
  readonly options: { readonly logs?: { readonly areOffered: boolean } | undefined };
  readonly logs: ReadinessNode["logs"] & { readonly routing: { readonly isAgreed: boolean } };
  readonly peers: { find(name: string): { readonly up: boolean; readonly report: NodeReport | undefined } | undefined };
  readonly clientAddresses: { isReady(node: TopologyNode): boolean };
  tellPeers(): void;
}

export class ServiceLevel {
  /** The level for this node's report. Undefined while the node is leaderless. */
  reported: number | undefined;
  readonly #node: ServiceNode;
  /** Until then, the node is starting: scripts and rollouts wait for `/readyz`, and expect all requests to work. */
  #hasStarted = false;
  #measuredAt = -Infinity;

  constructor(node: ServiceNode) {
    this.#node = node;
  }

  /** Why load balancers should bypass this node; undefined if they shouldn't. */
  whyBypassed(): string | undefined {
    const { resting, coordinator: { cluster: { topology: { local: { datacenter } } } } } = this.#node;
    if (resting.has(datacenter)) return describeResting(datacenter);
    const reason = whyNotReady(this.#node);
    if (this.#isLeaderless) return reason;
    const level = this.#measure(reason);
    return level > 0 && this.#otherLevels().every((other) => other <= level) ? undefined : reason;
  }

  /** To be called several times a second. */
  update(now: number): void {
    const { clientAddresses, coordinator: { cluster: { topology } } } = this.#node;
    if (this.#isLeaderless) return void (this.reported = undefined);
    const seemsWell = this.reported === FULL && clientAddresses.isReady(topology.local);
    if (seemsWell && now - this.#measuredAt < MEASURE_MS) return;
    const [former = 0, level] = [this.reported, this.#measure(whyNotReady(this.#node))];
    [this.reported, this.#measuredAt] = [level, now];
    // The others would leave their clients to this node. A rise can wait for the next report.
    if (level < former) this.#node.tellPeers();
  }

  get #isLeaderless(): boolean {
    const { options, logs, coordinator: { cluster: { topology } } } = this.#node;
    return options.logs?.areOffered !== true || (!logs.routing.isAgreed && topology.nodes.length > 1);
  }

  #measure(reason: string | undefined): number {
    const { ports, states, logs, insight, coordinator: { cluster: { topology, replicas } } } = this.#node;
    if (reason === undefined) {
      this.#hasStarted = true;
      return FULL;
    }
    if (!ports.serving || states.own !== "NORMAL" || logs.members.isCandidate || logs.ring.isJoining) return 0;
    if (logs.status.ownFault !== undefined) return 0;
    // A minority can't tell whether the others are down, or serve everything behind a partition.
    const size = topology.localRacks.reduce((sum, { nodes }) => sum + nodes.length, 0);
    if (2 * (this.#otherLevels().length + 1) < size) return 0;
    const problems = insight.findClientProblems();
    // Waiting makes no room in a full datastore, so a start is over if nothing else is missing.
    const isFull = problems.some(({ lacksRoom }) => lacksRoom) ||
      replicas.some(({ up, outage }) => up && outage?.kinds === Kinds.Writes);
    this.#hasStarted ||= logs.status.hasCaughtUp && logs.formation.whyUnformed === undefined &&
      shareOf("reads", problems) === 2 && isFull;
    return this.#hasStarted ? shareOf("reads", problems) + shareOf("writes", problems) : 0;
  }

  /** The levels of the other nodes of this datacenter that this one hears. */
  #otherLevels(): number[] {
    const { peers, logs, coordinator: { cluster: { topology } } } = this.#node;
    return topology.localRacks.flatMap(({ nodes }) => nodes).flatMap((other) => {
      const peer = other === topology.local ? undefined : peers.find(addressOf(other));
      // The links to a frozen or unplugged node stay open, but its heartbeats end.
      if (!peer?.up || peer.report === undefined || (logs.status.contactWith(other) ?? "working") !== "working") {
        return [];
      }
      // A static node of 0.7 reports only whether it is ready.
      return peer.report.serviceLevel ?? (peer.report.clients?.isReady ? FULL : 0);
    });
  }
}

function shareOf(kind: ClientProblem["what"], problems: readonly ClientProblem[]): number {
  const problem = problems.find(({ what }) => what === kind);
  return problem === undefined ? 2 : problem.isForAllKeys ? 0 : 1;
}
