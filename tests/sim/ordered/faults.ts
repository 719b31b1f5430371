/** Injects the faults of a run, and repairs them in the end. */
import type { LogReplicaSet } from "../../../core/replication/cluster/log_types.ts";
import type { Cluster } from "./cluster.ts";
import type { DatastoreState } from "./datastore.ts";
import { hasPowerFailures } from "./settings.ts";
import type { FileContent } from "./synced_file.ts";

// ms since the start
const FIRST_FAULT = 300;
const LAST_FAULT = 5000;
const PAUSES_PER_STEP = 1 / 5000;
/** A client's command can wait this long for another one, ms. */
export const LONGEST_COMMAND = 600;

export class Faults {
  readonly #cluster: Cluster;
  readonly #onCrash: (id: number) => void;

  /** `onCrash`: the clients of this node lose their requests. */
  constructor(cluster: Cluster, onCrash: (id: number) => void) {
    this.#cluster = cluster;
    this.#onCrash = onCrash;
  }

  /**
   * At `dc_one`, what a process has sent before it dies reaches the others before they go on without it. Large values
   * are too slow for that.
   */
  get deliversAll(): boolean {
    const { isQuorum, settings: { faults, hasLargeValues } } = this.#cluster;
    return isQuorum || faults === "none" || !hasLargeValues;
  }
  /**
   * At `dc_one` a lost message together with a lost process may lose what a single replica had, and so may a log that
   * is shorter than a partition.
   */
  get keepsAcknowledged(): boolean {
    const { isQuorum, settings: { faults, storage, hasShortLogs } } = this.#cluster;
    return this.deliversAll && (isQuorum || faults !== "all" || (storage === "file" && !hasShortLogs));
  }
  /** After a cut that is longer than the logs, datacenters copy keys one by one: of two values, one wins. */
  get copiesBetweenDatacenters(): boolean {
    const { datacenters, hasShortLogs, hasArchive } = this.#cluster.settings;
    return datacenters > 1 && hasShortLogs && !hasArchive;
  }
  get keepsAdded(): boolean {
    return this.keepsAcknowledged && !this.copiesBetweenDatacenters;
  }
  /**
   * At `dc_one` both sides of a partition go on, so things may be done twice.
   */
  get keepsExactlyOnce(): boolean {
    const { isQuorum, settings } = this.#cluster;
    return isQuorum || (settings.faults !== "all" && this.deliversAll);
  }
  /**
   * At `dc_one`, a request can be done on both sides of a partition. Another datacenter may get both, and then its value
   * can be the one that all end up with.
   */
  get keepsCounts(): boolean {
    const { isQuorum, settings: { datacenters, faults } } = this.#cluster;
    return isQuorum || datacenters === 1 || faults === "none" || (faults === "datacenters" && this.deliversAll);
  }
  /** A majority of the datastores always works, so there is always a primary soon. */
  get keepsAvailable(): boolean {
    const { isQuorum, settings: { faults, isStorm, racks, datacenters, hasLargeValues, hasReadLeases } } =
      this.#cluster;
    // With leases, nodes also pause, which is a second fault.
    if (hasReadLeases) return false;
    return datacenters === 1 && faults === "datastores" && !isStorm && !hasLargeValues && (!isQuorum || racks > 2);
  }

  start(): void {
    const { network, settings: { faults, hasReadLeases } } = this.#cluster;
    if (faults === "none") return;
    network.after(FIRST_FAULT, () => faults === "one-pair" ? this.#cutOnePair() : this.#inject());
    if (hasPowerFailures(this.#cluster.settings)) {
      network.after(FIRST_FAULT, () => this.#failPower());
      network.after(FIRST_FAULT, () => this.#takeSnapshot());
    }
    if (hasReadLeases && faults === "all") network.after(FIRST_FAULT, () => this.#endangerLeases());
  }
  repair(): void {
    const { network, ids } = this.#cluster;
    for (const a of ids) {
      network.thaw(a);
      for (const b of ids) if (a !== b) network.heal(a, b);
      this.#restart(a);
      this.#repairDatastore(a);
    }
  }

  #inject(): void {
    const { network, random, ids, settings } = this.#cluster;
    if (network.now > LAST_FAULT) return;
    const { faults, storage, isStorm } = settings;
    const node = () => ids[random.below(ids.length)]!;
    const pause = random.next() * (isStorm ? 50 : 500);
    network.after(pause, () => this.#inject());
    if (settings.isFlushedLate) this.#cluster.datastoreOf(node()).flushFile();
    if (faults === "datastores" || (faults === "all" && storage === "datastore" && random.next() < 0.25)) {
      const replicas = ids.filter((id) => this.#cluster.isReplica(id));
      return this.#failDatastore(replicas[random.below(replicas.length)]!);
    }
    if (faults === "datacenters" || (faults === "all" && settings.datacenters > 1 && random.next() < 0.2)) {
      return this.#cutDatacenter(random.below(settings.datacenters));
    }
    const kind = faults === "all" ? random.below(9) : faults === "links" ? 2 : random.below(2);
    if (kind === 0) this.#crash(node(), false);
    else if (kind === 1) this.#freeze(node());
    else if (kind === 2) this.#ofTwo((a, b) => network.reset(a, b));
    else if (kind === 3) this.#crash(node(), true);
    else if (kind <= 5) this.#ofTwo((a, b) => this.#cut(a, b, kind === 4));
    else if (kind === 8) {
      // It hears all others, but they don't hear it.
      const mute = node();
      for (const other of ids) if (other !== mute) this.#cut(mute, other, true);
    } else {
      const side = new Set(ids.filter(() => random.next() < 0.4));
      for (const a of side) for (const b of ids) if (!side.has(b)) this.#cut(a, b, false);
    }
  }
  #ofTwo(fault: (a: number, b: number) => void): void {
    const { random, ids } = this.#cluster;
    const [a, b] = [random.below(ids.length), random.below(ids.length)];
    if (a !== b) fault(ids[a]!, ids[b]!);
  }

  // ---- What a fault may do to the guarantees
  /** The other replicas that don't lag. */
  #currentBeside(id: number, { id: replicaSet, replicas }: LogReplicaSet): readonly number[] {
    const { network, nodes } = this.#cluster;
    const { joinedEpoch } = nodes.get(id)!.replicaOf(replicaSet).role;
    return replicas.filter((other) => {
      if (other === id || !network.isUp(other) || network.isFrozen(other)) return false;
      const node = nodes.get(other)!;
      const replica = node.replicaOf(replicaSet);
      return node.datastore.state === "ready" && !replica.log.isCopying && replica.role.joinedEpoch >= 0 &&
        replica.role.joinedEpoch === joinedEpoch;
    });
  }
  /**
   * True if without `id` only replicas that lag would be left. At `dc_one` they would accept writes, and what `id`
   * alone has would be missing.
   */
  #isLastCurrent(id: number): boolean {
    const { isQuorum, settings: { racks } } = this.#cluster;
    if (isQuorum || !this.keepsExactlyOnce) return false;
    return this.#cluster.replicaSetsOf(id).some((replicaSet) => this.#currentBeside(id, replicaSet).length < racks - 1);
  }
  /** Less than a majority may lose its memory at the same time; at `dc_one` a single replica. */
  #mayLoseMemory(id: number): boolean {
    const { isQuorum, network, nodes, settings: { racks } } = this.#cluster;
    return this.#cluster.replicaSetsOf(id).every(({ id: replicaSet, replicas }) => {
      const withoutMemory = replicas.filter((other) => {
        const node = nodes.get(other)!;
        const { datastore } = node;
        return !network.isUp(other) || !node.replicaOf(replicaSet).log.canVote || datastore.state === "killed" ||
          datastore.noticedRestarts < datastore.restarts;
      });
      return withoutMemory.length < (isQuorum || racks === 1 ? Math.floor(racks / 2) : 1);
    });
  }

  // ---- Processes
  #crash(id: number, isPowerCut: boolean): void {
    const { network, random, settings: { storage, isFlushedLate } } = this.#cluster;
    if (!network.isUp(id) || (storage !== "file" && !this.#mayLoseMemory(id)) || this.#isLastCurrent(id)) return;
    const isCut = isFlushedLate && isPowerCut && this.#cluster.isQuorum && this.#mayLoseMemory(id);
    if (!isPowerCut && Math.floor(network.now) % 2 === 0) this.#cluster.nodes.get(id)!.finishJournals();
    this.#cluster.crash(id, isPowerCut);
    const { file } = this.#cluster.datastoreOf(id);
    if (isPowerCut) file?.reboot(random.next() < 0.7 ? file.durable : file.written);
    // Some stop in order.
    if (isFlushedLate && (isCut || random.next() < 0.7)) this.#cluster.datastoreOf(id).abandonFile(isCut);
    else if (isFlushedLate) this.#cluster.datastoreOf(id).flushFile();
    this.#onCrash(id);
    network.after(30 + random.next() * 900, () => this.#restart(id));
  }
  #restart(id: number): void {
    if (!this.#cluster.network.isUp(id)) this.#cluster.start(id);
  }
  #freeze(id: number): void {
    const { network, random } = this.#cluster;
    if (this.#isLastCurrent(id)) return;
    network.freeze(id);
    network.after(random.next() * (random.next() < 0.3 ? 1500 : 200), () => network.thaw(id));
  }

  // ---- Disks
  /** All machines lose power at one moment, or some of them. */
  #failPower(): void {
    const { network, random, ids } = this.#cluster;
    if (network.now > LAST_FAULT) return;
    network.after(300 + random.next() * 2000, () => this.#failPower());
    const share = random.next() < 0.4 ? 1 : random.next();
    for (const id of ids) if (random.next() < share) this.#crash(id, true);
  }
  #takeSnapshot(): void {
    const { network, random, ids } = this.#cluster;
    const id = ids[random.below(ids.length)]!;
    const snapshot = this.#cluster.datastoreOf(id).file!.durable;
    network.after(200 + random.next() * 1200, () => {
      if (network.now > LAST_FAULT) return;
      if (network.isUp(id) && this.#mayLoseMemory(id) && this.#isNoticeable(id, snapshot)) {
        network.onEvent?.(`the volume of node ${id} goes back to a snapshot`);
        this.#crash(id, true);
        this.#cluster.datastoreOf(id).file!.reboot(snapshot);
      }
      this.#takeSnapshot();
    });
  }
  /** True if each peer has heard of the node since the snapshot, or the snapshot shows that the peer was down. */
  #isNoticeable(id: number, snapshot: FileContent): boolean {
    return this.#cluster.replicaSetsOf(id).every(({ id: replicaSet, replicas }) => {
      const [own, state] = [replicas.indexOf(id), snapshot.get(replicaSet)?.state];
      return replicas.every((peer, number) => {
        const heard = this.#cluster.datastoreOf(peer).file!.durable.get(replicaSet)?.state?.counts?.[own] ?? 0;
        return peer === id || heard > (state?.counts?.[own] ?? 0) || state?.absent?.includes(number);
      });
    });
  }

  // ---- Read leases
  /** Any step of a node may come late, and a primary that works may be replaced at once. */
  #endangerLeases(): void {
    const { network, random } = this.#cluster;
    network.beforeStep = (id) => {
      if (network.now > LAST_FAULT || network.isFrozen(id) || random.next() > PAUSES_PER_STEP) return;
      if (random.next() < 0.5) this.#freeze(id);
      else network.after(random.next() * 600, this.#cluster.suspend(id));
    };
    this.#rejectPrimary();
  }
  #rejectPrimary(): void {
    const { network, random, nodes, replicaSets } = this.#cluster;
    if (network.now > LAST_FAULT) return;
    network.after(200 + random.next() * 600, () => this.#rejectPrimary());
    const { id, replicas } = replicaSets[0]![random.below(2)]!;
    const primary = replicas.find((node) => network.isUp(node) && nodes.get(node)!.replicaOf(id).isPrimary);
    if (primary === undefined) return;
    const healAfter = random.next() * 300;
    for (const other of this.#cluster.nodesIn(0).filter((other) => other !== primary)) {
      network.reject(primary, other);
      network.after(healAfter, () => {
        network.heal(primary, other);
        network.heal(other, primary);
      });
    }
  }

  // ---- Links
  #cut(a: number, b: number, isOneWay: boolean): void {
    const { network, random } = this.#cluster;
    network.cut(a, b);
    if (!isOneWay) network.cut(b, a);
    network.after(random.next() * 1500, () => {
      network.heal(a, b);
      network.heal(b, a);
    });
  }
  /** From all others, or from one. */
  #cutDatacenter(datacenter: number): void {
    const { network, random, ids, settings: { datacenters } } = this.#cluster;
    const distance = 1 + random.below(datacenters - 1);
    const only = random.next() < 0.5 ? (datacenter + distance) % datacenters : undefined;
    const others = ids.filter((id) => {
      const other = this.#cluster.datacenterOf(id);
      return other !== datacenter && (only === undefined || other === only);
    });
    const healAfter = random.next() * 1500;
    for (const a of this.#cluster.nodesIn(datacenter)) {
      for (const b of others) {
        for (const [from, to] of [[a, b], [b, a]] as const) {
          network.cut(from, to);
          network.after(healAfter, () => network.heal(from, to));
        }
      }
    }
  }
  #cutOnePair(): void {
    const { network, random, ids } = this.#cluster;
    if (network.now > LAST_FAULT) return;
    const a = random.below(ids.length);
    const neighbours = this.#cluster.nodesIn(this.#cluster.datacenterOf(a)).filter((id) => id !== a);
    const b = neighbours[random.below(neighbours.length)]!;
    network.cut(a, b);
    if (random.next() < 0.5) network.cut(b, a);
    network.after(random.next() * 1200, () => {
      network.heal(a, b);
      network.heal(b, a);
      network.after(100 + random.next() * 400, () => this.#cutOnePair());
    });
  }

  // ---- Datastores
  #failDatastore(id: number): void {
    const { network, random, nodes, isQuorum, settings: { racks } } = this.#cluster;
    if (!network.isUp(id) || nodes.get(id)!.datastore.state !== "ready" || this.#isLastCurrent(id)) return;
    const hasMajority = this.#cluster.replicaSetsOf(id).every((replicaSet) => {
      const voters = this.#currentBeside(id, replicaSet).filter((other) =>
        nodes.get(other)!.replicaOf(replicaSet.id).log.canVote
      );
      return voters.length > racks / 2;
    });
    if (this.keepsAvailable && isQuorum && !hasMajority) return;
    const silent = this.#cluster.settings.hasSlowCommands ? "working" : "frozen";
    const fault = (["killed", silent, "refusing", "full"] as const)[random.below(4)]!;
    if (fault === "killed" && !this.#mayLoseMemory(id)) return;
    // Mostly it fails later, so the snapshot will be old.
    if (fault !== "killed") this.#cluster.datastoreOf(id).save();
    this.#setDatastore(id, fault);
    const duration = random.next() * (random.next() < 0.5 ? 1000 : 200);
    network.after(
      fault === "working" ? Math.min(duration, LONGEST_COMMAND) : duration,
      () => this.#repairDatastore(id),
    );
  }
  #setDatastore(id: number, state: DatastoreState): void {
    this.#cluster.network.onEvent?.(`engine of node ${id} is ${state}`);
    const datastore = this.#cluster.datastoreOf(id);
    if (state === "killed") datastore.kill();
    else datastore.state = state;
    this.#notice(id);
  }
  #notice(id: number): void {
    this.#cluster.network.after(0.1, () => this.#cluster.event(id, () => this.#cluster.datastoreOf(id).answer()), id);
  }
  #repairDatastore(id: number): void {
    const { network, random } = this.#cluster;
    const datastore = this.#cluster.datastoreOf(id);
    if (datastore.state === "ready") return;
    const isRestart = datastore.state === "killed" ||
      (datastore.state === "frozen" && random.next() < 0.3 && this.#mayLoseMemory(id));
    if (!isRestart) return this.#setDatastore(id, "ready");
    const remains = random.next() < 0.5 ? "all" : this.#cluster.settings.hasJournal ? "snapshot" : "none";
    network.onEvent?.(`engine of node ${id} restarts; data: ${remains}`);
    datastore.restart(remains);
    this.#notice(id);
  }
}
