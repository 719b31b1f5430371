/** Which datacenters rest (contracts/resting.ts), which can be reached, and what their nodes are doing. */
import type { StateNode } from "../../contracts/cluster_state.ts";
import type { Activity } from "../../contracts/resting.ts";
import { majority } from "../../pipeline/consistency.ts";
import { replicasByRange } from "../../replication/membership/loss.ts";
import type { NodeReport } from "../../reports/node_report.ts";
import type { Topology, TopologyNode } from "../../ring/topology.ts";
import type { Clock } from "../../system/clock.ts";
import { addressOf } from "../../system/transport.ts";
import type { ClusterState } from "../settings/cluster_state.ts";

const ANSWER_MS = 1_000;

export interface RestingNode {
  readonly clock: Pick<Clock, "now">;
  readonly topology: Topology;
  readonly ports: { readonly isStopping: boolean };
  readonly metrics: { readonly stats: { readonly client_write_requests: number } };
  readonly settings: { readonly state: Pick<ClusterState, "rests" | "isSettled" | "nodes" | "ask"> | undefined };
  readonly datacenters: { readonly unsent: NodeReport["unsent"]; isCutOff(address: string): boolean };
  readonly logs: { linkTo(node: TopologyNode): Pick<StateNode, "isUp"> };
}

export class Resting {
  readonly #node: RestingNode;
  /** The number of writes of this node's clients, and when it was first seen. */
  #writes = { count: 0, at: -Infinity };

  constructor(node: RestingNode) {
    this.#node = node;
  }

  /** Sorted by name. If all datacenters are marked, none rests (`Drains.update`). */
  get all(): readonly string[] {
    const rests = this.#node.settings.state?.rests;
    if (!rests?.size) return [];
    const { datacenters } = this;
    const resting = datacenters.filter((name) => rests.get(name)?.isResting);
    return resting.length < datacenters.length ? resting : [];
  }
  has(datacenter: string): boolean {
    return this.all.includes(datacenter);
  }
  /** The datacenters that have replicas, sorted by name. */
  get datacenters(): readonly string[] {
    return [...new Set(this.#node.topology.voters.map(({ datacenter }) => datacenter))].sort();
  }
  /** True if this node reaches a majority of each shard's replicas in the datacenter. */
  isReachable(datacenter: string): boolean {
    const { topology, logs, datacenters } = this.#node;
    const isUp = (node: TopologyNode) =>
      node === topology.local || (logs.linkTo(node).isUp && !datacenters.isCutOff(addressOf(node)));
    return replicasByRange(topology).flat().filter(([first]) => first!.datacenter === datacenter)
      .every((replicas) => replicas.filter(isUp).length >= majority(replicas.length));
  }

  /** To be called a few times per second. */
  update(now: number): void {
    const count = this.#node.metrics.stats.client_write_requests;
    if (count !== this.#writes.count) this.#writes = { count, at: now };
  }
  get activity(): Activity {
    const { clock, ports: { isStopping }, datacenters: { unsent = {} } } = this.#node;
    const now = clock.now();
    this.update(now);
    return {
      isStopping,
      quietMs: Math.min(now - this.#writes.at, Number.MAX_SAFE_INTEGER),
      unsent: Object.entries(unsent).map(([datacenter, { writes, ms, streams = 0 }]) => ({
        datacenter,
        writes,
        ms,
        streams,
      })),
    };
  }
  /**
   * The activity of the datacenter's nodes that are up, by `host:port`; undefined for a node that doesn't answer.
   * Without the cluster's state, only this node is asked.
   */
  async askActivity(datacenter: string): Promise<ReadonlyMap<string, Activity | undefined>> {
    const { settings: { state }, topology } = this.#node;
    if (!state?.isSettled) return new Map([[addressOf(topology.local), this.activity]]);
    const nodes = () => state.nodes.filter((node) => node.datacenter === datacenter && node.isUp);
    const answers = await state.ask(nodes(), { type: "activity" }, ANSWER_MS);
    return new Map(nodes().map(({ name }) => [name, answers.get(name)?.activity]));
  }
}
