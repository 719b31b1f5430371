/**
 * The nodes of a run. Each replica set has one replica in every rack. The first rack has two nodes, which share its
 * replica sets, and there is one more node without a replica:
 *
 *     replica set   rack 0   rack 1   rack 2
 *     0           node 0   node 1   node 2         node 4 has no replica
 *     1           node 3   node 1   node 2
 *
 * The next datacenter has the nodes 5 to 9, and so on.
 */
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { SLOW_MOVES } from "../../../core/replication/cluster/log_sizes.ts";
import type { LogReplicaSet } from "../../../core/replication/cluster/log_types.ts";
import type { Random } from "../../../core/system/random.ts";
import { DatastoreProcess, type LogStorage } from "./datastore.ts";
import { Network } from "./network.ts";
import { type Packet, SimNode } from "./node.ts";
import { DRIFT_MAX } from "./node_clock.ts";
import type { Settings } from "./settings.ts";
import { SyncedFile } from "./synced_file.ts";

const SMALL_SIZES = { portion: 1000, inFlight: 4000 };
const LARGE_SIZES = { portion: 10_000, inFlight: 20_000 };
const QUICK_MOVES = { periodMs: 20, requests: 1, restMs: 150 };
const BYTES_PER_MS = 500;

export class Cluster {
  readonly settings: Settings;
  readonly network: Network<Packet>;
  readonly random: Random;
  readonly ids: readonly number[];
  /** For each datacenter, its logs of all replica sets. */
  readonly replicaSets: readonly (readonly LogReplicaSet[])[];
  readonly nodes = new Map<number, SimNode>();
  /** True once a node has requested a repair between the datacenters. */
  awaitsRepair = false;
  readonly #seed: number;
  readonly #datastores = new Map<number, DatastoreProcess>();

  constructor(seed: number, settings: Settings) {
    this.settings = settings;
    this.#seed = seed;
    const { datacenters, isStorm } = settings;
    const delay = (random: Random, from: number, to: number) => {
      const distance = this.datacenterOf(from) === this.datacenterOf(to) ? settings.rackDistanceMs ?? 0.1 : 10;
      if (settings.hasFixedDelays) return distance + 0.5;
      return distance + random.next() * (random.next() < (isStorm ? 0.25 : 0.02) ? 20 : 1);
    };
    this.network = new Network(seed, delay, settings.hasLargeValues ? BYTES_PER_MS : Infinity);
    const random = this.random = this.network.random;
    if (!settings.hasFixedDelays) this.network.bulkDelay = () => random.next() < 0.02 ? random.next() * 300 : 0;
    this.ids = Array.from({ length: datacenters * this.#nodesEach }, (_, id) => id);
    this.replicaSets = Array.from({ length: datacenters }, (_, datacenter) =>
      [0, 1].map((id) => {
        const remote = this.ids.map((peer) => ({ peer, datacenter: this.datacenterOf(peer) }))
          .filter((other) => other.datacenter !== datacenter)
          .filter((other) => this.#replicasOf(id, other.datacenter).includes(other.peer));
        return { id, replicas: this.#replicasOf(id, datacenter), datacenter, remote };
      }));
  }
  get #nodesEach(): number {
    return this.settings.racks + 2;
  }
  datacenterOf(id: number): number {
    return Math.floor(id / this.#nodesEach);
  }
  #replicasOf(replicaSet: number, datacenter: number): readonly number[] {
    const { racks } = this.settings;
    const first = datacenter * this.#nodesEach;
    const common = Array.from({ length: racks - 1 }, (_, i) => first + i + 1);
    // The order differs, to spread the primaries.
    return replicaSet === 0 ? [first, ...common] : [...common, first + racks];
  }
  /** The nodes of a datacenter. */
  nodesIn(datacenter: number): readonly number[] {
    return this.ids.filter((id) => this.datacenterOf(id) === datacenter);
  }

  /** Starts a node, also after a crash. */
  start(id: number): void {
    const { network, settings } = this;
    const { storage, hasJournal, hasShortLogs, hasSlowDatastores, hasLargeValues } = settings;
    let datastore = this.#datastores.get(id);
    if (datastore === undefined || storage === "memory") this.#datastores.set(id, datastore = new DatastoreProcess());
    datastore.hasMemoryLimit = id % 3 === 2;
    if (settings.hasExpiry && datastore.clock === undefined) this.#expireKeys(id, datastore);
    if (settings.syncsInBackground && storage === "file") datastore.file ??= new SyncedFile(datastore.stored);
    if (hasSlowDatastores) {
      let lastAt = 0;
      datastore.later = (run) => {
        lastAt = Math.max(lastAt + 0.001, network.now + 0.05 + this.random.next() * 0.3);
        network.after(lastAt - network.now, () => this.event(id, run), id);
      };
    }
    const datacenter = this.datacenterOf(id);
    const nodes = this.nodesIn(datacenter);
    const replicaSets = this.replicaSets[datacenter]!;
    const tickMs = settings.hasLongTicks ? 2 : 0.02;
    const log = hasShortLogs ? 40_000 : 50_000_000;
    const moves = settings.hasMovingPrimaries ? QUICK_MOVES : SLOW_MOVES;
    const sizes = {
      log,
      keyNames: 1000,
      conflicts: 100_000,
      step: 2 ** 20,
      moves,
      value: settings.hasLargeValues ? 1 : Infinity,
      ...hasLargeValues ? SMALL_SIZES : LARGE_SIZES,
    };
    const logStorage: LogStorage = storage === "file" ? "log" : hasJournal ? "journal" : "none";
    const { hasExpiry, hasArchive } = settings;
    const options = { network, id, nodes, replicaSets, datastore, logStorage, sizes, hasArchive, tickMs, hasExpiry };
    const { hasReadLeases = false } = settings;
    const clock = { rate: hasReadLeases ? 1 + this.#driftOf(id) : 1 };
    network.start(id, () => {
      const node = new SimNode({
        ...options,
        hasReadLeases,
        clock,
        syncMs: () => this.#syncMs(id),
        onMayDiffer: (_, cause) => void (this.awaitsRepair ||= cause !== undefined),
      });
      this.nodes.set(id, node);
      return node;
    });
  }
  /** Disks differ, and now and then one hesitates. */
  #syncMs(id: number): number {
    if (this.settings.hasFixedDelays) return 1;
    const usualMs = [0.2, 1, 5, 15][(this.#seed + id * (1 + this.#seed % 3)) % 4]!;
    return this.random.next() * (this.random.next() < 0.02 ? 100 : 2 * usualMs);
  }
  /** Mostly the extremes. In scripts, only the first node is slow. */
  #driftOf(id: number): number {
    if (this.settings.hasFixedDelays) return id === 0 ? -DRIFT_MAX : DRIFT_MAX;
    return [-DRIFT_MAX, DRIFT_MAX, -DRIFT_MAX, DRIFT_MAX, 0][(this.#seed * 7 + id * (1 + this.#seed % 4)) % 5]!;
  }
  /** The datastore looks for expired keys from time to time. Clocks differ by up to 20 ms. */
  #expireKeys(id: number, datastore: DatastoreProcess): void {
    const { network, random } = this;
    datastore.clock = () => network.now + (id * 7) % 20;
    const expire = () => {
      if (datastore.state === "ready") {
        for (const replicaSet of datastore.stored.keys()) {
          datastore.expire(replicaSet);
        }
      }
      network.after(random.next() * 100, expire);
    };
    expire();
  }
  crash(id: number, isPowerCut: boolean): void {
    this.#datastores.get(id)!.disconnect();
    this.network.crash(id, isPowerCut);
  }
  /** Freezes a node, with its monotonic clock. Returns the function that lets both go on. */
  suspend(id: number): () => void {
    const { network } = this;
    const [{ clock }, since] = [this.nodes.get(id)!, network.now];
    network.freeze(id);
    return () => {
      if (this.nodes.get(id)!.clock !== clock || !network.isFrozen(id)) return;
      clock.resume(network.now - since);
      network.thaw(id);
    };
  }
  /** Runs something as an event of the node. */
  event(id: number, run: () => void): void {
    this.nodes.get(id)!.runningLogs.wake();
    run();
  }
  datastoreOf = (id: number): DatastoreProcess => this.#datastores.get(id)!;

  replicaSetsOf(id: number): readonly LogReplicaSet[] {
    return this.replicaSets[this.datacenterOf(id)]!.filter(({ replicas }) => replicas.includes(id));
  }
  isReplica(id: number): boolean {
    return this.replicaSetsOf(id).length > 0;
  }
  get isQuorum(): boolean {
    return this.settings.level !== Consistency.One;
  }
}
