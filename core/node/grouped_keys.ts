/** What a node does for `dynomite keep-together`, besides moving keys: it checks requests, and gives advice. */
import type { Peers } from "../net/peers.ts";
import type { Replication } from "../replication/replication.ts";
import {
  type Advice,
  allGroups,
  describeAdvice,
  type GroupName,
  GROUPS_MAX,
  isTogether,
} from "../contracts/key_groups.ts";
import type { Partitioner } from "../ring/partitioner.ts";
import type { Logger } from "../system/logger.ts";
import type { GroupStatus } from "../reports/admin_bodies.ts";
import type { RingChanges } from "./ring_changes.ts";

interface GroupingNode {
  readonly autoGrouping: { readonly advice: readonly Advice[] };
  readonly logger: Logger;
  readonly peers: Peers;
  readonly logs: Replication;
  readonly partitioner: Partitioner;
  readonly ringChanges: Pick<RingChanges, "problem">;
}

const LOG_PERIOD_MS = 3_600_000;

export class GroupedKeys {
  readonly #node: GroupingNode;
  /** When the advice for each group was logged. */
  readonly #loggedAt = new Map<GroupName, number>();

  constructor(node: GroupingNode) {
    this.#node = node;
  }

  /** The groups of the cluster, and those that this node has been asked to form or dissolve. */
  get statuses(): GroupStatus[] {
    const { routing: { topology: { groups } }, ring: { groupRequests } } = this.#node.logs;
    const states = new Map<GroupName, GroupStatus["state"]>();
    for (const group of allGroups(groups)) {
      const isMoving = group.name === groups!.moving?.name;
      states.set(group.name, !isMoving ? "together" : isTogether(groups, group) ? "spreading" : "gathering");
    }
    for (const { group, isTogether } of groupRequests) states.set(group.name, isTogether ? "gathering" : "spreading");
    return [...states].map(([name, state]) => ({ name, state }));
  }
  /** Asks the cluster to form or dissolve a group. Returns why that isn't possible, or undefined. */
  change(name: GroupName, isTogether: boolean): string | undefined {
    const { logs, partitioner } = this.#node;
    const problem = isTogether ? this.#findProblem(name) : undefined;
    if (problem === undefined) logs.ring.requestGroup({ group: partitioner.groupOf(name), isTogether });
    return problem;
  }
  #findProblem(name: GroupName): string | undefined {
    const { logs, ringChanges: { problem } } = this.#node;
    if (logs.routing.topology.nodes.length === 1) return "the cluster is a single node, which has all keys";
    if (!logs.ring.canHandOver) return `keys can't move: ${problem}`;
    if (logs.routing.keyspace === "coming") {
      return `the nodes first move all keys to their shards, but ${logs.router.keyspaceBlockedReason}`;
    }
    if (logs.routing.keyspace === "private") {
      return "keeping keys together speeds up Redis transactions over several nodes, which this cluster can't run";
    }
    const others = this.statuses.filter((other) => other.name !== name);
    return others.length < GROUPS_MAX ? undefined : `at most ${GROUPS_MAX} prefixes and databases can be kept together`;
  }

  /** The groups that would benefit from being kept together, based on the requests at all nodes. */
  get advice(): readonly Advice[] {
    const reported = this.#node.peers.list().flatMap(({ up, report }) => up && report?.advice || []);
    return [...Map.groupBy([...this.#node.autoGrouping.advice, ...reported], ({ name }) => name)]
      .map(([name, parts]) => ({ name, rate: parts.reduce((sum, { rate }) => sum + rate, 0) }))
      .filter(({ name }) => this.#isUseful(name));
  }
  #isUseful(name: GroupName): boolean {
    const includes = (other: GroupName) =>
      typeof name === "string" && typeof other === "string" ? name.startsWith(other) : name === other;
    return !this.statuses.some((group) => includes(group.name)) && this.#findProblem(name) === undefined;
  }
  /** To be called a few times per second. */
  update(now: number): void {
    for (const [name, at] of this.#loggedAt) if (now - at > LOG_PERIOD_MS) this.#loggedAt.delete(name);
    for (const advice of this.#node.autoGrouping.advice) {
      if (this.#loggedAt.has(advice.name) || !this.#isUseful(advice.name)) continue;
      this.#loggedAt.set(advice.name, now);
      this.#node.logger.notice("{advice}", { advice: describeAdvice(advice) });
    }
  }
}
