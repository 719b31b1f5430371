/**
 * Loads and stores the cluster map, the record of which cluster and place a node's data belongs to, and decides whether
 * the node may use that data.
 *
 *     unread      -> open      the datastore has no map, or a map that matches the node's options
 *     unread      -> moved     the map was stored at a different address
 *     unread      -> refused   the map doesn't match the node's options
 *     moved       -> open      a peer answers that belongs to no other cluster
 *     moved, open -> refused   most members belong to another cluster
 *     open        -> refused   the server comes back with another cluster's data
 *
 * Moved data may belong to another cluster, so it is neither served nor changed. A node whose data is refused stops,
 * and leaves the data untouched.
 *
 * Nodes with different cluster ids ignore each other. A node with `host` has its cluster id before it starts. Any other
 * node derives the id from `ClusterConfig.origin` once it has keys, or learns it from a peer.
 */
import type { LearnedGroups } from "../../contracts/automatic_groups.ts";
import { BASE_VERSION, describeOutdated, Feature, OWN_VERSION } from "../../contracts/cluster_version.ts";
import { hasHomes } from "../../contracts/homes.ts";
import type { LogDatastore } from "../../effects/replica_datastore.ts";
import { amount } from "../../lib/amounts.ts";
import { assert } from "../../lib/assert.ts";
import { equalBytes, NO_BYTES } from "../../lib/bytes.ts";
import { type NodeDescription, type Place, sharesToken } from "../../ring/topology.ts";
import type { Clock } from "../../system/clock.ts";
import type { Logger } from "../../system/logger.ts";
import { type Random, randomId } from "../../system/random.ts";
import {
  type Agreement,
  type ClusterMap,
  emptyMap,
  findDependence,
  findMismatch,
  formatOf,
  isMember,
  isObsolete,
  isOutvoted,
  LEADERLESS_HOMES,
  needsClusterFile,
  type OwnNode,
  readMap,
  type Restored,
  restoredAt,
  withMembers,
  writeMap,
} from "../cluster/cluster_map.ts";
import { dataOf, movedId, NO_ID, volatileId, wasElsewhere } from "../cluster/roster.ts";

/** The cluster id that a node announces while it has none. */
export const NO_CLUSTER = "";

/** How often the stored map is checked. A server can lose it through a restart, eviction or FLUSHALL. */
const CHECK_MS = 5_000;
const MOVED = "the data was stored at {address}, and isn't used until another node of the cluster {cluster} answers; " +
  'to make it a new cluster, set "adopt_data: {id}"';

/** Ties the node file of a static node to its data. */
export interface DataTie {
  /** The cluster id for a datastore that has no map. */
  readonly cluster: string | undefined;
  /** Returns why the file doesn't belong to the data with this map, or undefined. */
  check(stored: ClusterMap | undefined): string | undefined;
  /** Follows the open map. Returns true if the file has to be written. */
  useMap(map: ClusterMap): boolean;
}

/** The options that determine whether a node accepts the data that it finds. */
export interface DataOptions {
  /** The option `adopt_data`: ids of nodes whose data is used as if it had no map. */
  readonly adopted: readonly string[];
  /** The option `lose_keys`: the operator accepts the data loss that joining the cluster causes. */
  readonly losesKeys?: boolean | undefined;
  readonly tie?: DataTie | undefined;
  /** Set for a node with `host`. */
  readonly joined?: {
    /** The id of the cluster that the node founded or joined; undefined if the cluster has no id yet. */
    readonly cluster: string | undefined;
    /** The node's member id at its last start. The node keeps it even if its server restarted empty. */
    readonly memberId: string | undefined;
    /**
     * True if the node was assigned the place of an existing member when it joined. Only the roster can then tell
     * whether the node is that member or its replacement.
     */
    readonly isSuccessor: boolean;
    /** True if the node was removed, and has just been admitted again to a cluster that has another datacenter. */
    readonly isReadmitted?: boolean | undefined;
    /** The nodes that found the cluster together, while it may still be forming (control/formation.ts). */
    readonly founders?: readonly string[] | undefined;
    /** Validates the stored map, if there is one. Returns why the data must not be used, or undefined. */
    check(stored: ClusterMap | undefined): string | undefined;
  } | undefined;
}

export interface MapOptions extends DataOptions {
  readonly own: OwnNode;
  /** The datastore is the embedded engine. */
  readonly isEmbedded?: boolean;
  /** False with `replication: leaderless`, which takes its ring from the seeds alone. */
  readonly isOrdered: boolean;
}

export interface MapParts {
  readonly datastore: Pick<LogDatastore, "mapStore" | "inspect"> | undefined;
  readonly clock: Pick<Clock, "now" | "wall">;
  readonly random: Random;
  readonly logger: Logger;
  /** Called when the map has been read, or has changed. */
  onChange(): void;
  /** Called when the node must stop. */
  onRefused(reason: string): void;
}

/** A node of another cluster. `name` identifies it in error messages. */
type ForeignNode = Place & { readonly name: string };

type State =
  | { readonly name: "unread" }
  | { readonly name: "open" | "moved"; readonly map: ClusterMap; readonly restored?: Restored | undefined }
  | { readonly name: "refused"; readonly reason: string; readonly map: ClusterMap | undefined };

export class ClusterMapManager {
  /** True if `hasOwnMap` has found that the data has never been shared with another node. */
  hasLoneData = false;
  readonly #options: MapOptions;
  readonly #parts: MapParts;
  #state: State = { name: "unread" };
  /** The encoded map that the datastore holds, as far as this node knows. */
  #stored: Uint8Array = NO_BYTES;
  /** When the next check of the stored map is due; Infinity while a check runs. */
  #checkAt = -Infinity;
  /** The latest write of the map. Resolves to false if the write failed. */
  #written = Promise.resolve(true);
  #opening: Promise<void> | undefined;
  #isFounding = false;
  #mayDropKeys = false;
  /** The node stays outside its cluster, for the sake of keys in memory. */
  #keepsOwnKeys = false;
  readonly #foreignNonMembers: ForeignNode[] = [];

  constructor(options: MapOptions, parts: MapParts) {
    this.#options = options;
    this.#parts = parts;
    const store = parts.datastore?.mapStore;
    if (store !== undefined) store.admits = (bytes) => this.#admits(bytes);
    else this.#state = { name: "open", map: this.#newMap() };
  }

  /** The current map; undefined until the datastore has answered. */
  get map(): ClusterMap | undefined {
    return this.#state.name === "unread" ? undefined : this.#state.map;
  }
  get restored(): Restored | undefined {
    return "restored" in this.#state ? this.#state.restored : undefined;
  }
  /** The node may use its data. */
  get isOpen(): boolean {
    return this.#state.name === "open";
  }
  /** The data has moved or was refused, and must not be changed. */
  get isLocked(): boolean {
    return this.#state.name === "moved" || this.#state.name === "refused";
  }
  /** The cluster id that this node announces, or `NO_CLUSTER`; undefined until the map is read. */
  get cluster(): string | undefined {
    return this.map && (this.map.cluster ?? NO_CLUSTER);
  }
  /** The id that `adopt_data` takes; undefined until a map is stored. */
  get dataId(): string | undefined {
    return this.#stored.length > 0 && this.#parts.datastore?.mapStore ? this.map?.node.id : undefined;
  }
  /**
   * This node's id in the roster; undefined with leaderless replication, which has none. A server may keep its data only
   * in memory, so the id is volatile unless `host` stores it in a file. So is that of lone workers, whose maps end with
   * each change of their number.
   */
  get memberId(): string | undefined {
    const [{ own, isEmbedded, isOrdered, joined }, { map }] = [this.#options, this];
    if (!isOrdered) return undefined;
    const isLasting = own.loneWorkers === undefined && this.#parts.datastore?.mapStore && (isEmbedded || joined);
    if (map === undefined) return isLasting ? joined?.memberId ?? NO_ID : NO_ID;
    const id = map.node.memberId ?? map.node.id;
    if (isLasting) return id;
    const { agreed = BASE_VERSION } = map.agreement?.version ?? {};
    return agreed >= Feature.VolatileIds ? volatileId(id, own.address) : NO_ID;
  }
  /** True if keys without a map may be those of the member with this id, whose server has dropped the map. */
  mayHaveKeysOf(memberId = NO_ID): boolean {
    return this.#parts.datastore?.mapStore?.isEvictable === true && !wasElsewhere(memberId, this.#options.own.address);
  }
  get losesKeys(): boolean {
    return this.#options.losesKeys === true;
  }
  get refusal(): string | undefined {
    return this.#state.name === "refused" ? this.#state.reason : undefined;
  }

  // ---- The datastore
  /** Reads the stored map: on each call until the datastore has answered, and then every few seconds. */
  async check(): Promise<void> {
    const { datastore, clock } = this.#parts;
    const store = datastore?.mapStore;
    const isNeeded = this.#state.name === "unread" || (this.#state.name === "open" && this.#stored.length > 0);
    if (store === undefined || !isNeeded || clock.now() < this.#checkAt) return;
    this.#checkAt = Infinity;
    const before = this.#state;
    const bytes = await store.read();
    if (bytes !== undefined && await this.#admits(bytes)) this.#store(this.#state === before ? bytes : this.#stored);
    this.#checkAt = this.#state.name === "unread" ? -Infinity : clock.now() + CHECK_MS;
  }
  /** True if the stored map is this node's own and lists other members; undefined if the datastore doesn't answer. */
  async hasOwnMap(): Promise<boolean | undefined> {
    const { own, isOrdered } = this.#options;
    const store = this.#parts.datastore?.mapStore;
    const bytes = isOrdered && store !== undefined ? await store.read(true) : NO_BYTES;
    const map = bytes && readMap(bytes);
    this.hasLoneData = bytes?.length === 0 || (map !== undefined && map.members.length <= 1);
    if (map === undefined) return bytes && false;
    return map.node.address === own.address && map.members.length > 1 && findMismatch(map, own) === undefined;
  }
  /**
   * Called when a node starts standalone. Refuses data that belongs to a member of a cluster which was formed with the
   * option `host`: when the node rejoined that cluster, the writes that it accepted alone would be discarded.
   */
  async checkLoneUse(): Promise<void> {
    const store = this.#options.isEmbedded ? this.#parts.datastore?.mapStore : undefined;
    const map = store && readMap(await store.read() ?? NO_BYTES);
    if (map === undefined || !needsClusterFile(map)) return;
    if (this.#options.adopted.includes(map.node.id)) await store!.erase();
    else this.#refuse(describeMissingClusterFile(map));
  }
  /** Validates the stored map, and opens or refuses the data. The state stays "unread" if the datastore fails. */
  async #open(bytes: Uint8Array): Promise<void> {
    const { own, adopted, isOrdered, joined, tie } = this.#options;
    const { datastore, logger, clock } = this.#parts;
    const stored = readMap(bytes);
    if (bytes.length > 0 && stored === undefined) {
      return this.#refuse("its cluster map is damaged, or was written by a later version");
    }
    const { accepted = OWN_VERSION } = stored?.agreement?.version ?? {};
    if (accepted > OWN_VERSION) return this.#refuse(`this node ${describeOutdated(accepted)}; upgrade it`);
    const problem = (joined ?? tie)?.check(stored);
    if (problem !== undefined) return this.#refuse(problem);
    if (stored?.members.length === 0 && joined?.cluster !== undefined && stored.cluster === joined.cluster) {
      return this.#begin({ ...stored, node: { ...stored.node, ...own } }, undefined, bytes);
    }
    if (!isOrdered && stored?.agreement?.config.groups && isMember(stored) && !adopted.includes(stored.node.id)) {
      return this.#refuse(
        "keys are kept together, which needs replication: ordered; see dynomite keep-together --undo",
      );
    }
    if (!isOrdered && hasHomes(stored?.state?.definitions) && isMember(stored!) && !adopted.includes(stored!.node.id)) {
      return this.#refuse(LEADERLESS_HOMES);
    }
    if (stored === undefined || !isOrdered || !isMember(stored)) return this.#begin(this.#newMap(), undefined, bytes);
    const mismatch = findMismatch(stored, own);
    const isAdopted = adopted.includes(stored.node.id);
    if (isObsolete(stored, own) && !isAdopted) {
      const dependence = findDependence(stored);
      if (dependence !== undefined) return this.#refuse(dependence);
      if (await datastore!.mapStore!.erase()) this.#begin(this.#newMap(), undefined, NO_BYTES);
      return;
    }
    // Its keys are an outdated copy, and its map would tell the nodes that return with it of a ring that has ended.
    const isOutdated = joined?.isReadmitted === true && stored.cluster === joined.cluster &&
      stored.members.some(({ datacenter }) => datacenter !== stored.node.datacenter);
    if (mismatch === undefined && !isAdopted && !isOutdated) {
      const { node: { id, address, memberId }, cluster, members } = stored;
      const hasMoved = address !== own.address && cluster !== undefined && members.length > 1;
      if (hasMoved) logger.notice(MOVED, { address, cluster, id });
      const node = { ...own, id, memberId: hasMoved ? movedId(memberId ?? id, clock.wall()) : memberId };
      const map = { ...stored, node };
      return this.#begin(map, restoredAt(own.address, stored), bytes, hasMoved ? "moved" : "open");
    }
    const content = await datastore!.inspect(0);
    if (content === undefined) return;
    if (content.hasKeys && !isAdopted && !isOutdated) return this.#refuse(`${mismatch}. ${describeRemedy(stored)}`);
    if (!await datastore!.mapStore!.erase()) return;
    this.#mayDropKeys = isAdopted || isOutdated;
    if (isAdopted) {
      logger.warn("adopt_data: detached the data of node {id} from its former cluster", { id: stored.node.id });
    }
    this.#begin(this.#newMap(), undefined, NO_BYTES);
  }
  #begin(map: ClusterMap, restored: Restored | undefined, stored: Uint8Array, name: "open" | "moved" = "open"): void {
    assert(this.#state.name === "unread", "a map is opened once");
    this.#state = { name, map, restored };
    this.#stored = stored;
    this.#store(stored);
    if (this.#options.joined !== undefined) void this.#parts.datastore?.mapStore?.warnOfHiddenKeys?.();
    this.#parts.onChange();
  }
  #newMap(): ClusterMap {
    const { own, joined, tie, isEmbedded } = this.#options;
    const { datastore, random } = this.#parts;
    if (datastore?.mapStore === undefined) return emptyMap({ ...own, id: randomId(random) });
    const memberId = isEmbedded ? undefined : joined?.memberId;
    const id = memberId === undefined ? randomId(random) : dataOf(memberId);
    return { ...emptyMap({ ...own, id, memberId }), cluster: (joined ?? tie)?.cluster };
  }
  /** Validates the map that the datastore holds now. Returns true if the node may use the data. */
  async #admits(bytes: Uint8Array): Promise<boolean> {
    if (this.#state.name === "unread") {
      await (this.#opening ??= this.#open(bytes).finally(() => this.#opening = undefined));
      return this.isOpen;
    }
    if (this.isLocked) return false;
    const found = readMap(bytes);
    if (found === undefined || !isMember(found) || !this.isForeign(found.cluster)) return true;
    this.#refuse(`it now belongs to the cluster ${found.cluster}, not to ${this.cluster}. ${describeRemedy(found)}`);
    return false;
  }
  /**
   * Writes the map if it has changed. A node that has never been in a ring writes nothing, unless it uses the embedded
   * engine and already has a cluster id from the option `host`. It then stores the map to preserve its ids.
   */
  #store(stored = this.#stored): void {
    const state = this.#state;
    if (state.name !== "open") return;
    const hasIds = this.#options.isEmbedded && this.#options.joined?.cluster !== undefined;
    if (stored.length === 0 && state.map.members.length === 0 && !hasIds) return void (this.#stored = stored);
    const bytes = this.#stored = writeMap(state.map);
    const store = this.#parts.datastore?.mapStore;
    if (store !== undefined && !equalBytes(stored, 0, stored.length, bytes)) this.#written = store.write(bytes);
  }
  #change(changeOf: (map: ClusterMap) => ClusterMap): void {
    const state = this.#state;
    if (state.name !== "open") return;
    const map = changeOf(state.map);
    if (JSON.stringify(map) === JSON.stringify(state.map)) return;
    assert(state.map.cluster === undefined || map.cluster === state.map.cluster, "a node never changes its cluster");
    this.#state = { ...state, map };
    this.#store();
    this.#parts.onChange();
  }
  #refuse(problem: string): void {
    this.stop(`the data can't be used: ${problem}`);
  }
  /** Makes the node stop, and leaves its data as it is. */
  stop(reason: string): void {
    if (this.#state.name === "refused") return;
    this.#state = { name: "refused", reason, map: this.map };
    this.#parts.onRefused(reason);
  }

  // ---- The cluster
  /**
   * Returns true if the operator allows a resync to replace this node's earlier keys. Otherwise stops the node, unless
   * that would lose them too.
   */
  dropKeys(count: number | undefined): boolean {
    const keys = count === undefined ? "keys" : amount(count, "key");
    const isAllowed = this.losesKeys || this.#mayDropKeys;
    if (isAllowed) {
      this.#parts.logger.warn("dropping {keys} that this node had before it joined the cluster", { keys });
    } else if (this.#parts.datastore?.mapStore === undefined) {
      const remedy = "save them with dynomite backup, and restart it";
      if (!this.#keepsOwnKeys) {
        this.#parts.logger.error("not joining: the cluster would replace this node's {keys}; {remedy}", {
          keys,
          remedy,
        });
      }
      this.#keepsOwnKeys = true;
    } else {
      this.#refuse(
        `it has ${keys}, which the cluster would replace; expected an empty datastore. ` +
          "To add them to the cluster, use dynomite import; to drop them, start with --lose-keys",
      );
    }
    return isAllowed;
  }
  /** Stores the agreed ring, which is empty with leaderless replication. Returns false if it isn't stored yet. */
  async useRing(ring: readonly NodeDescription[], agreement: Agreement | undefined): Promise<boolean> {
    const { isOrdered } = this.#options;
    const before = this.#written;
    this.#change((map) => ({
      ...withMembers(map, isOrdered ? ring : []),
      format: formatOf(isOrdered ? agreement : undefined),
      agreement: isOrdered ? agreement : undefined,
    }));
    if (this.#written === before && !await before) this.#store(NO_BYTES);
    return this.#state.name === "open" && await this.#written;
  }
  /** Stores the settings, users and definitions that clients have changed. */
  useSettings(changes: Pick<ClusterMap, "settings" | "users" | "state">): void {
    this.#change((map) => ({ ...map, ...changes }));
  }
  /** Resolves with true when the datastore has the current map. Repeats a write that has failed. */
  async flush(): Promise<boolean> {
    if (!await this.#written) this.#store(NO_BYTES);
    return this.isOpen && await this.#written;
  }
  /** True if the map that was found at the start is known to be the last one that this node wrote. */
  get wasDurable(): boolean {
    return this.#parts.datastore?.mapStore?.isDurable === true;
  }
  useLearned(learned: LearnedGroups): void {
    this.#change((map) => ({ ...map, learned }));
  }
  /** Derives the cluster id from the configuration's `origin` once this node has keys. Call it only on a member. */
  async found(origin: number): Promise<void> {
    const { datastore } = this.#parts;
    // A node that keeps its data only in memory derives no cluster id. The id protects against starting with the wrong
    // disk, which can't happen to it. And if several such nodes restarted together, they would create a second id.
    if (this.#isFounding || this.cluster !== NO_CLUSTER || datastore?.mapStore === undefined) return;
    this.#isFounding = true;
    // Groups of nodes that started separately can still merge into one cluster while they are empty.
    if ((await datastore.inspect(0))?.hasKeys) this.join(origin.toString(16).padStart(16, "0"));
    this.#isFounding = false;
  }
  /** Adopts this cluster id, unless the node already has one. */
  join(cluster: string | undefined): void {
    if (!cluster || this.cluster !== NO_CLUSTER) return;
    this.#parts.logger.notice("this node belongs to the cluster {cluster}", { cluster });
    this.#change((map) => ({ ...map, cluster }));
  }
  /** Unlocks moved data. Call it when a peer answers that belongs to no other cluster. */
  confirm(): void {
    if (this.#state.name !== "moved") return;
    this.#state = { ...this.#state, name: "open" };
    this.#store();
    this.#parts.onChange();
  }
  /** True for the id of another cluster. */
  isForeign(cluster: string | undefined): boolean {
    return !!cluster && !!this.cluster && cluster !== this.cluster;
  }
  /** Refuses the stored data if most members belong to other clusters. `inRing` has those in the current ring. */
  countForeign(inRing: readonly ForeignNode[], isStarting: boolean): void {
    const state = this.#state;
    if (state.name === "unread" || state.name === "refused" || this.#parts.datastore?.mapStore === undefined) return;
    const foreign = [...inRing, ...this.#foreignNonMembers];
    if (!isOutvoted(state.map, foreign, isStarting)) return;
    const others = foreign.map(({ name }) => name).join(", ");
    this.#refuse(
      `it belongs to the cluster ${this.cluster}, but the data of ${others} doesn't. ` +
        `To keep this node's cluster, stop ${others} first. Otherwise: ${describeRemedy(state.map)}`,
    );
  }
  /**
   * Records a node of another cluster that has connected but isn't in the ring. It counts if it has the place of a
   * stored member: a node without seeds has no other way to learn which cluster expects it.
   */
  addForeignNode(node: ForeignNode): void {
    const isThere = (other: Place) => sharesToken(other, node);
    if (this.map?.members.some(isThere) && !this.#foreignNonMembers.some(isThere)) this.#foreignNonMembers.push(node);
  }
}

/** The error for the data of a `host` member whose `*.cluster` file is missing, or belongs to another cluster. */
export function describeMissingClusterFile({ node, cluster, members }: ClusterMap): string {
  // The file of a worker has only some of its machine's keys.
  const isWorker = members.some((member) => member.worker !== undefined && sharesToken(member, node));
  return `it belongs to the member ${node.address} of the cluster ${cluster}, whose file *.cluster is missing. ` +
    "Restore that file, or start with --host, --join and the secret of that cluster" +
    (isWorker ? ", and with --workers" : `. To use these keys apart from it, add --set adopt_data=${node.id}`);
}
function describeRemedy({ node }: ClusterMap): string {
  return "Start this node with matching data and options, or without data. To use these keys " +
    `anyway, set "adopt_data: ${node.id}"; a cluster that has data then replaces them with its own`;
}
