/** Connects the cluster map (replication/membership/) to the parts of a node that depend on it. */
import { type DataStore, isEmbedded } from "../contracts/datastore.ts";
import { describeHashing } from "../reports/node_report.ts";
import { locationOf } from "../replication/cluster/locations.ts";
import { placeOf } from "../replication/cluster/cluster_map.ts";
import { ClusterMapManager } from "../replication/membership/cluster_map_manager.ts";
import type { Topology } from "../ring/topology.ts";
import { within } from "../system/clock.ts";
import { withFields } from "../system/logger.ts";
import { addressOf } from "../system/transport.ts";
import type { NodeOptions, NodeParts } from "./options.ts";
import type { ClusterSettings } from "./settings/cluster_settings.ts";

/** How long the start waits for a server to return the cluster map. After that, the map is read in the background. */
const READ_MS_MAX = 2_000;

interface MapNode {
  readonly options: NodeOptions;
  readonly parts: NodeParts;
  readonly dataStore: DataStore;
  readonly ring: { readonly latest: Topology };
  readonly ports: { readonly serving: boolean };
  readonly localStore: { isChecked: boolean };
  readonly logs: {
    readonly routing: { readonly topology: Topology; readonly isAgreed: boolean };
    readonly members: { isCandidate: boolean };
    onMapChange(): void;
  };
  readonly settings: ClusterSettings;
  tellPeers(): void;
}

export class StoredMap {
  readonly keeper: ClusterMapManager;
  readonly #node: MapNode;
  /** Whether the node uses its cluster map. A node without seeds may only be meant to open a copy of some data. */
  #use: "yes" | "no" | "unknown" | "asking";
  #isClosed = false;
  /** Rises when the datastore may have restarted. */
  #sessions = -1;
  #hasRestoredState = false;

  constructor(node: MapNode) {
    this.#node = node;
    const { options, parts, options: { topology: { local }, membership, data = { adopted: [] } } } = node;
    const address = membership?.address ?? addressOf(local);
    this.#use = membership !== undefined ? "yes" : options.dynListen === undefined ? "no" : "unknown";
    const alone = options.hasLoneWorkers && { loneWorkers: options.topology.nodes.map(locationOf).sort().join(" ") };
    const hasHost = data.joined && true;
    const hasDatabase15 = options.databases === 16 || undefined;
    const own = { ...placeOf(local), address, hashing: describeHashing(options), ...alone, hasHost, hasDatabase15 };
    const isOrdered = options.logs?.areOffered ?? false;
    this.keeper = new ClusterMapManager({ ...data, own, isOrdered, isEmbedded: isEmbedded(parts.dataStore) }, {
      ...parts,
      datastore: parts.dataStore.logDatastore,
      logger: withFields(parts.logger, { category: "log" }),
      // The replication logs may be in the middle of a change, so the callback is deferred until they have returned.
      onChange: () => queueMicrotask(() => this.#onChange()),
      onRefused: (reason) => queueMicrotask(() => node.ports.serving && parts.onRefused?.(reason)),
    });
  }

  /** To be called when the datastore has started. If it doesn't answer, its keys aren't used until it has. */
  async open(): Promise<void> {
    const { options: { logs }, parts, parts: { clock }, localStore } = this.#node;
    await within(this.#findUse(), READ_MS_MAX, clock);
    if (this.#use !== "yes") return await this.keeper.checkLoneUse();
    await within(this.keeper.check(), READ_MS_MAX, clock);
    // Gossip needs a member id from its first message, even without a stored map.
    parts.onMapChange?.();
    if (logs?.areOffered) localStore.isChecked = this.keeper.isOpen && !this.#mayLackKeys;
  }
  async #findUse(): Promise<void> {
    if (this.#use !== "unknown") return;
    this.#use = "asking";
    const hasMap = await this.keeper.hasOwnMap();
    this.#use = hasMap === undefined ? "unknown" : hasMap ? "yes" : "no";
  }
  close(): void {
    this.#isClosed = true;
  }

  /** To be called a few times per second. */
  update(): void {
    const { ring: { latest: latestTopology }, dataStore: { up, sessions = 0 } } = this.#node;
    const hasCompany = latestTopology.nodes.length > 1 || this.#node.logs.routing.topology.nodes.length > 1;
    // A lone node begins a log for a feed, which needs a stored configuration too.
    const hasOwnLog = this.keeper.hasLoneData && this.#node.logs.routing.isAgreed;
    if (this.#use === "yes" || hasCompany || hasOwnLog) void this.keeper.check();
    else if (up && sessions > 0) void this.#findUse();
    this.#restoreSettings();
  }
  /** Applies the settings once the data may be used, and again whenever the datastore may have lost them. */
  #restoreSettings(): void {
    const { settings, dataStore: { up, sessions = 0, logDatastore } } = this.#node;
    // Replication sets the server's keyspace events when it connects, so the settings are reapplied after that too.
    const count = sessions + (logDatastore?.restarts ?? 0);
    if (!up || this.keeper.isLocked || count === this.#sessions) return;
    this.#sessions = count;
    settings.applyAll();
  }

  #onChange(): void {
    if (this.#isClosed) return;
    const node = this.#node;
    this.storeSettings();
    this.#restoreSettings();
    node.parts.onMapChange?.();
    node.logs.onMapChange();
    this.guardDatastore();
    node.tellPeers();
  }
  /** Blocks requests to the datastore while this node is a candidate, which doesn't have the keys of its place. */
  guardDatastore(): void {
    if (this.keeper.isOpen) this.#node.localStore.isChecked = !this.#mayLackKeys;
  }
  get #mayLackKeys(): boolean {
    const { logs, options: { data } } = this.#node;
    return logs.routing.isAgreed
      ? logs.members.isCandidate
      : data?.joined?.isSuccessor === true && !!this.keeper.memberId;
  }
  /**
   * Merges the settings and users of the node with those of its cluster map, in both directions. The later change wins.
   * Without a node file, the map also has the rest of the cluster's state.
   */
  storeSettings(): void {
    const { settings, options, parts: { settingsFile } } = this.#node;
    const { map, isOpen, wasDurable } = this.keeper;
    if (map === undefined) return;
    if (!this.#hasRestoredState) {
      this.#hasRestoredState = true;
      if (map.state !== undefined) {
        settings.state?.adopt({ ...map.state, isComplete: map.state.isComplete && wasDurable });
      }
    }
    settings.merge(map);
    settings.users.receive(map.users, "the stored cluster map");
    if (isOpen && options.data?.tie?.useMap(map)) settings.write();
    const state = settingsFile === undefined ? settings.state?.stored : undefined;
    this.keeper.useSettings({ settings: settings.all, users: settings.users.changes, state });
  }
}
