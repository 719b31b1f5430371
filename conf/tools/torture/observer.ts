/** Records what the healthy nodes and their clients see during each fault. */
import { type TopologyBody, topologyBody } from "../../../core/reports/admin_bodies.ts";
import { peerPortOf } from "../../../core/ring/worker_tokens.ts";
import { sleep } from "../../../core/system/clock.ts";
import { addressOf } from "../../../core/system/transport.ts";
import { AdminError } from "../../cli/shared/admin_client.ts";
import { type Availability, availabilityOf, countChanges } from "./availability.ts";
import type { Cluster, ClusterNode } from "./cluster.ts";
import { ownersOf } from "./health.ts";
import { Probe } from "./probe.ts";

export interface Observation extends Availability {
  /** Changes of primary, summed over the shards. */
  readonly changes: number;
  /** What `status` called the fault, such as `broken-link`. */
  readonly diagnoses: readonly string[];
}

const POLL_MS = 400;

/** One healthy node during one fault. */
class Witness {
  /** For each shard, its primary in each poll. */
  readonly primaries = new Map<string, (string | null)[]>();
  readonly diagnoses = new Set<string>();
  readonly probe: Probe;
  /** Resolved when the primaries before the fault are known. */
  readonly started: Promise<void>;
  readonly #cluster: Cluster;
  readonly #victims: readonly ClusterNode[];
  readonly #polled: Promise<void>;
  #isStopped = false;

  constructor(readonly node: ClusterNode, cluster: Cluster, victims: readonly ClusterNode[]) {
    this.#cluster = cluster;
    this.#victims = victims;
    this.probe = new Probe(() => cluster.connect(node), cluster.dialect);
    this.started = this.#poll().then(() => this.diagnoses.clear());
    this.#polled = this.started.then(async () => {
      for (await sleep(POLL_MS); !this.#isStopped; await sleep(POLL_MS)) await this.#poll();
    });
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.probe.stop(), this.#polled]);
  }

  async #poll(): Promise<void> {
    const topology = await topologyAt(this.node);
    if (topology === undefined) return;
    const seen: string[] = [];
    for (const { primary, replicas = [] } of topology.placements ?? []) {
      const owners = replicas.map(({ node }) => this.#resolve(node));
      // Other datacenters have their own faults, and this node's view of their primaries may be stale.
      if (owners[0]?.node.datacenter !== this.node.datacenter) continue;
      const ports = owners.map((owner) => owner?.port).join();
      // Several shards may have the same replicas.
      seen.push(ports);
      const shard = `${ports}/${seen.filter((other) => other === ports).length}`;
      if (!this.primaries.has(shard)) this.primaries.set(shard, []);
      this.primaries.get(shard)!.push(primary);
    }
    const isVictim = (address: string) => this.#victims.some((node) => node === this.#resolve(address)?.node);
    const reports = this.#victims.length === 0
      ? topology.other_datacenters?.filter(({ state }) => state !== "connected") ?? []
      : [
        ...topology.notices.filter(({ about, name }) => about === "health" && isVictim(name ?? "")),
        ...ownersOf(topology).filter((node) => node.state !== "NORMAL" && isVictim(addressOf(node))),
      ];
    for (const { state } of reports) this.diagnoses.add(state.toLowerCase());
  }
  /** The node and the real peer port behind an address, which may be that of a proxy. */
  #resolve(address: string): { readonly node: ClusterNode; readonly port: number } | undefined {
    const given = Number(address.split(":").at(-1));
    return this.#cluster.nodes
      .flatMap((node) => node.dataFiles.map((_, i) => ({ node, port: peerPortOf(node.ports.peers, i + 1) })))
      .find(({ port }) => given === port || given === port + this.node.ports.proxyOffset);
  }
}

/** A node is healthy during a fault if neither that fault nor an overlapping one affects it. */
export class Observer {
  readonly #active = new Set<{ readonly affected: readonly ClusterNode[]; readonly witnesses: Set<Witness> }>();

  /**
   * Watches the datacenters of `victims`, or all if there are none. `affected`: the nodes that aren't expected to
   * serve. Returns a function to call at the end of the fault.
   */
  async begin(
    cluster: Cluster,
    victims: readonly ClusterNode[],
    affected: readonly ClusterNode[],
  ): Promise<() => Promise<Observation>> {
    for (const { witnesses } of this.#active) {
      for (const witness of witnesses) {
        if (!affected.includes(witness.node)) continue;
        witnesses.delete(witness);
        void witness.stop();
      }
    }
    const excluded = [...affected, ...[...this.#active].flatMap(({ affected }) => affected)];
    const isNear = ({ datacenter }: ClusterNode) =>
      victims.length === 0 || victims.some((victim) => victim.datacenter === datacenter);
    const all = [...cluster.members].filter((node) => isNear(node) && !excluded.includes(node))
      .map((node) => new Witness(node, cluster, victims));
    const watch = { affected, witnesses: new Set(all) };
    this.#active.add(watch);
    await Promise.all(all.map(({ started }) => started));
    const fromMs = performance.now();
    return async () => {
      const toMs = performance.now();
      this.#active.delete(watch);
      await Promise.all(all.map((witness) => witness.stop()));
      return summarize([...watch.witnesses], fromMs, toMs);
    };
  }
}

function summarize(witnesses: readonly Witness[], fromMs: number, toMs: number): Observation {
  const changes = new Map<string, number>();
  for (const [shard, views] of witnesses.flatMap(({ primaries }) => [...primaries])) {
    changes.set(shard, Math.max(changes.get(shard) ?? 0, countChanges(views)));
  }
  return {
    ...availabilityOf(witnesses.map(({ probe }) => probe.attempts), fromMs, toMs),
    changes: changes.values().reduce((sum, count) => sum + count, 0),
    diagnoses: [...new Set(witnesses.flatMap(({ diagnoses }) => [...diagnoses]))],
  };
}

/** The first of these nodes that is the primary of a shard, by its own account. */
export async function findPrimary(nodes: readonly ClusterNode[]): Promise<ClusterNode | undefined> {
  for (const node of nodes) {
    const topology = await topologyAt(node);
    if (topology && ownersOf(topology, "workers").some(({ self, replicas }) => self && replicas?.primaries)) {
      return node;
    }
  }
}

function topologyAt({ admin }: ClusterNode): Promise<TopologyBody | undefined> {
  return admin.getObject("/topology", topologyBody).catch((error) => {
    if (!(error instanceof AdminError)) throw error;
    return undefined;
  });
}
