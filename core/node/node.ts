/**
 * One node: builds the request path from the parts it is given, and starts and stops everything in order. conf/setup
 * decides which protocol, datastore, network and clock it gets; in tests that is the simulator.
 *
 *     start()  ports -> datastore -> map -> peer port serves -> seeds -> links to peers -> gossip -> client port serves
 *     stop()   last copies -> gossip -> client port (drained) -> peer port (drained) -> links to peers -> datastore
 */
import { Feature } from "../contracts/cluster_version.ts";
import { findClientProblems } from "../coordinator/client_problems.ts";
import { type KeyPlan, ownsKey, planKey } from "../coordinator/key_plan.ts";
import { assert } from "../lib/assert.ts";
import { Unblock } from "../pipeline/blocked_request.ts";
import type { NodeReport } from "../reports/node_report.ts";
import type { Access } from "../pipeline/request.ts";
import { type Clock, everyTogether } from "../system/clock.ts";
import type { Levels } from "../pipeline/consistency.ts";
import { createClusterView } from "../coordinator/cluster_view.ts";
import { ClientAddresses } from "./client_addresses.ts";
import type { Replica } from "../contracts/replica.ts";
import { otherMachines } from "./client_ids.ts";
import { ClusterClients } from "./cluster_clients.ts";
import { Coordinator } from "../coordinator/coordinator.ts";
import { estimateReceivers, messageReceiver } from "../coordinator/datastore_messages.ts";
import { stepBytesMaxOf } from "../effects/locks.ts";
import { atomicSupportOf } from "../coordinator/atomic/atomic_commands.ts";
import { Planner } from "../coordinator/planner.ts";
import { RequestTracing } from "../coordinator/request_tracing.ts";
import type { DataStore } from "../contracts/datastore.ts";
import { type Logger, withFields } from "../system/logger.ts";
import type { ClientConnection } from "../net/client_connection.ts";
import type { ClientListener } from "../net/client_listener.ts";
import { sweepClient, sweepPeer } from "../net/connection_sweep.ts";
import { Peers } from "../net/peers.ts";
import { countClientWork, readActivity } from "./activity.ts";
import { type NodeEvent, NodeEvents, takeSnapshot } from "./events.ts";
import { GroupedKeys } from "./grouped_keys.ts";
import { AutoGrouping } from "./groups/auto_grouping.ts";
import { createReplication } from "./replication.ts";
import { DatacenterWatches } from "./datacenters.ts";
import type { ClientWatch, NodeOptions, NodeParts, ProtectedPorts, StartSteps } from "./options.ts";
import { awaitPeers, createOwnReport, createPeer, sendReports, warnIfEmpty } from "./peers.ts";
import { bindClients, bindPeers, type ClientPort, serveClients, servePeers } from "./ports.ts";
import type { NodeState } from "../reports/node_state.ts";
import type { BufferUsage, ClientProblem, NodeView, PeerAction } from "../reports/node_view.ts";
import type { Outage } from "../reports/outage.ts";
import type { OutputLimits } from "../pipeline/output_limits.ts";
import { heapBudgetOf, type ProcessInfo } from "../system/process_info.ts";
import { KeyChanges } from "../pubsub/key_changes.ts";
import { PubSub, subscriptionsBudget } from "../pubsub/pubsub.ts";
import { Tracking } from "../pubsub/tracking.ts";
import { HealthWatch } from "./health_watch.ts";
import { Reachability } from "./reachability.ts";
import { awaitOtherReplica, flushWrites, whyNotReady, whyNotSafeToStop } from "./readiness.ts";
import { RequestGate } from "../pipeline/request_gate.ts";
import { findClientOutage } from "../coordinator/quorum/availability.ts";
import type { ClusterMapManager } from "../replication/membership/cluster_map_manager.ts";
import type { Replication } from "../replication/replication.ts";
import { MissedWrites } from "../coordinator/quorum/missed_writes.ts";
import { hashByName } from "../ring/hash/mod.ts";
import { Partitioner } from "../ring/partitioner.ts";
import type { NodeDescription, Topology, TopologyNode } from "../ring/topology.ts";
import type { RackData } from "../contracts/rack_data.ts";
import { rackDataOf } from "./rack_data.ts";
import { EventLog } from "./event_log.ts";
import { BigKeys } from "./insight/big_keys.ts";
import { DatacenterView } from "./insight/datacenter_view.ts";
import { describeFlush, isFlush } from "../pipeline/flushes.ts";
import { RingChanges } from "./ring_changes.ts";
import { ClusterSettings } from "./settings/cluster_settings.ts";
import { StoredMap } from "./stored_map.ts";
import { ClientUsage, type ClientUsageJson } from "../stats/client_usage.ts";
import { CommandStats } from "../stats/command_stats.ts";
import { HotKeys } from "../stats/hot_keys.ts";
import { Measures } from "../stats/measures.ts";
import { SlowLog } from "../stats/slow_log.ts";
import { Stats } from "../stats/stats.ts";
import { BlockingStore } from "../storage/blocking_store.ts";
import { DeferringDataStore } from "../storage/deferring_datastore.ts";
import type { UserDirectory } from "../contracts/users.ts";
import { Workers } from "./workers.ts";
import { AutoRepair } from "../verify/auto_repair.ts";
import { Refetch } from "../verify/refetch.ts";
import { replicaSetOf, Verifier } from "../verify/verifier.ts";
import { type Address, addressError, addressOf, formatAddress, type Listener } from "../system/transport.ts";
import type { Ends } from "../reports/client_view.ts";
import { deniesAnonymous } from "./protected_mode.ts";
import { engineHostOf } from "./engine_host.ts";
import { intakeOf, messagePartsOf } from "./messages.ts";

const SWEEP_MS = 250;
const REPORT_MS = 5_000;
/** The client port opens when each peer was tried and the replication logs have started, or after these timeouts. */
const PEERS_WAIT_MS = 1_000;
const LOGS_WAIT_MS = 5_000;
/** How long a shutdown waits for peers to receive the keys of a node that is leaving, or is their last replica. */
const HANDOVER_WAIT_MS = 60_000;
const REPAIRED_KEYS_PER_SECOND = 20_000;

/**
 * The parts of a running node.
 *
 * @internal
 */
export class Node implements NodeView {
  readonly options: NodeOptions;
  readonly parts: NodeParts;
  readonly version: string;
  readonly startedAt: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly processInfo: ProcessInfo;
  readonly dataStore: DataStore;

  /** Counters of requests from clients, and of requests from peers. */
  readonly stats: Stats = new Stats();
  readonly peerStats: Stats = new Stats();
  readonly measures: Measures;
  readonly commandStats: CommandStats;
  readonly slowLog: SlowLog;
  readonly hotKeys: HotKeys;
  readonly clientUsage: ClientUsage;

  clientOutage: Outage | undefined;
  readonly coordinator: Coordinator;
  readonly partitioner: Partitioner;
  readonly tracing: RequestTracing;
  /** The diagnostic queries that the stats port uses (`AdminNode`). */
  readonly insight = {
    planKey: (key: Uint8Array, access: Access, database = 0): KeyPlan => planKey(key, access, this, database),
    findClientProblems: (): readonly ClientProblem[] => findClientProblems(this),
    whyNotReady: (): string | undefined => whyNotReady(this),
    whyNotSafeToStop: (): string | undefined => whyNotSafeToStop(this),
    countClientWork: (): number => countClientWork(this),
    reportOf: (address: string): NodeReport | undefined =>
      this.peers.find(address)?.report ?? (this.#isOwn(address) ? createOwnReport(this) : undefined),
  };
  readonly datacenters: DatacenterWatches<TopologyNode> = new DatacenterWatches(this);
  readonly reachability: Reachability = new Reachability(this);
  readonly ringChanges: RingChanges = new RingChanges(this);
  readonly rackData: RackData = rackDataOf(this);
  readonly eventLog: EventLog = new EventLog(this);
  readonly bigKeys: BigKeys = new BigKeys(this);
  readonly datacenterView: DatacenterView;
  readonly groupedKeys: GroupedKeys;
  readonly autoGrouping: AutoGrouping;
  readonly peers: Peers;
  readonly workers: Workers | undefined;
  readonly pubsub: PubSub;
  readonly gate: RequestGate;
  readonly tracking: Tracking;
  readonly keyChanges: KeyChanges;
  readonly levels: Levels;
  password: string | undefined;
  adminToken: string | undefined;
  protectedPorts: ProtectedPorts;
  readonly users: UserDirectory | undefined;
  readonly settings: ClusterSettings;
  readonly clientAddresses: ClientAddresses = new ClientAddresses(this);
  readonly clusterClients: ClusterClients | undefined;
  clientsMax: number;
  clientIdleMsMax: number;
  outputLimits: OutputLimits;
  readonly missedWrites: MissedWrites;
  readonly storedMap: StoredMap;
  readonly map: ClusterMapManager;
  readonly logs: Replication;
  /** The latest ring. With ordered replication, requests may still use the previous one. */
  latestTopology: Topology;
  readonly verifier: Verifier;
  readonly refetch: Refetch;
  readonly autoRepair: AutoRepair;
  /** The local datastore, restricted by the node's state. */
  readonly localStore: DeferringDataStore;
  readonly #blockingStore: BlockingStore;
  readonly #healthWatch = new HealthWatch(this);
  readonly #events: NodeEvents;
  #announcedState: NodeState = "NORMAL";
  #contacts: readonly NodeDescription[] = [];
  #timeoutFactor = 1;
  #timeoutScale = 1;
  clientPort: ClientPort | undefined;
  #peerListener: Listener | undefined;
  #clients: ClientListener | undefined;
  #inboundPeers: ClientListener | undefined;
  /** Functions that cancel the timers. */
  readonly #timers: (() => void)[] = [];
  #stopping = false;

  constructor(options: NodeOptions, parts: NodeParts) {
    const { protocol, clock, logger, tracer, random, dataStore, tick, backpressure: { deferredReplies: memory } } =
      parts;
    this.options = options;
    this.parts = parts;
    this.latestTopology = options.topology;
    this.version = options.version;
    this.startedAt = parts.worker?.startedAt ?? clock.wall();
    this.workers = parts.worker && new Workers(parts.worker, this);
    this.clock = clock;
    this.logger = logger;
    this.processInfo = parts.processInfo;
    this.dataStore = dataStore;
    this.password = options.password;
    this.adminToken = options.adminToken;
    this.users = protocol.users?.createDirectory(options.password);
    this.protectedPorts = options.protectedPorts ?? "none";
    this.levels = { ...options.levels };
    this.clientsMax = options.clientsMax;
    this.clientIdleMsMax = options.clientIdleMsMax;
    this.outputLimits = options.outputLimits;

    this.measures = new Measures(dataStore.hop);
    this.commandStats = new CommandStats(protocol.commands);
    this.slowLog = new SlowLog(protocol, clock, tick, options.slowLog);
    this.hotKeys = new HotKeys(protocol, clock, random, options.hotKeys);
    this.datacenterView = new DatacenterView(this);
    this.clientUsage = new ClientUsage(clock);
    this.#events = new NodeEvents(logger);
    this.pubsub = new PubSub(protocol, tick, subscriptionsBudget(heapBudgetOf(parts.processInfo)));
    this.pubsub.announcer.shardListener = dataStore.shardListener;
    this.tracking = new Tracking(
      protocol.pubsub?.tracking,
      clock,
      (id) => this.findClient(id),
    );
    if (this.workers !== undefined) this.tracking.holderOf = this.workers.holderOf;
    this.gate = new RequestGate(protocol.gate, this.tracking, clock);
    const missedWrites = new MissedWrites(this.stats, clock, withFields(logger, { category: "peers" }));
    this.missedWrites = missedWrites;
    this.localStore = new DeferringDataStore(dataStore, options.deferredWrites, {
      clock,
      logger,
      onMissedWrite: (failure) => missedWrites.add(dataStore, failure),
      onStateChange: () => this.#onStateChange(),
    });
    this.#blockingStore = new BlockingStore(dataStore, { protocol, clock, logger, rack: options.rack });
    this.peers = new Peers(this.#blockingStore, (node) => createPeer(this, node));
    this.tracing = new RequestTracing({ protocol, tracer, random, memory, logger });
    this.tracing.sampleEvery = options.traceSampleEvery;
    this.partitioner = new Partitioner(hashByName[options.hash], options.hashTag, options.hashTagPrefixes);
    this.groupedKeys = new GroupedKeys(this);
    const { sampler } = this.autoGrouping = new AutoGrouping(this);
    this.storedMap = new StoredMap(this);
    this.map = this.storedMap.keeper;
    this.settings = new ClusterSettings(this, {
      file: parts.settingsFile,
      setParameter: (name, value, isRestored) =>
        protocol.setParameter?.(name, value, this, dataStore, isRestored) ?? Promise.resolve("unknown option"),
      store: () => this.storedMap.storeSettings(),
      tellPeers: () => void (this.#inboundPeers && sendReports(this)),
    });
    this.logs = createReplication(options, parts, this, messagePartsOf(this));
    this.pubsub.intake = intakeOf(this.logs, this);
    const cluster = createClusterView(options.topology, this.peers.replicasOf(options.topology), protocol, memory);
    const limitMs = () => options.peers.localTimeoutMs * this.timeoutMultiplier;
    const atomicSupport = options.atomicCommands && protocol.spanning
      ? atomicSupportOf(this.logs.router, this.clusterVersion)
      : undefined;
    const planner = new Planner(protocol, this.partitioner, this.levels, options.strictOrder, atomicSupport);
    planner.version = this.clusterVersion;
    if (dataStore.cursors !== undefined) dataStore.cursors.hasEmbeddedPeer = () => this.logs.router.hasEmbeddedPeer();
    this.coordinator = new Coordinator(cluster, planner, {
      protocol,
      node: this,
      stats: this.stats,
      memory,
      tracing: this.tracing,
      logs: {
        router: this.logs.router,
        random,
        partitioner: this.partitioner,
        advice: this.autoGrouping.spanningSampler,
        limitMs: () => limitMs() || Infinity,
        stepBytesMax: stepBytesMaxOf(options.maxRequestBytes),
      },
      sampler,
      privateCopies: options.privateCopies,
      times: { tick, clock, limitMs },
      onSwap: (database) => this.autoGrouping.noteSwap(database),
      onMissedWrite: (replica, failure) => missedWrites.add(replica, failure),
    });
    this.refetch = new Refetch((name) => {
      const log = this.coordinator.cluster.logs[replicaSetOf(name, verifierParts).id];
      return this.logs.status.replicas.find(({ replicaSet }) => replicaSet.id === log);
    });
    const verifierParts = {
      refetch: this.refetch,
      protocol,
      clock,
      logger,
      partitioner: this.partitioner,
      databases: options.databases,
      logs: this.logs.router,
      cluster: () => this.coordinator.cluster,
    };
    this.verifier = new Verifier(verifierParts);
    this.autoRepair = new AutoRepair({
      ...verifierParts,
      logs: this.logs,
      logger: withFields(logger, { category: "log" }),
      random,
      reportOf: this.insight.reportOf,
      tellPeers: () => sendReports(this),
    });
    this.clusterClients = options.redisCluster && new ClusterClients(this, protocol.slots!);
    this.keyChanges = new KeyChanges(this);
    this.gate.onPause = (isPaused) => dataStore.pauseExpiry?.(isPaused);
    dataStore.onScriptCommand = (request, index) => {
      this.commandStats.inScripts[request.command.id]!++;
      sampler?.onScriptCommand(request, index);
      this.gate.monitor(request);
      if (isFlush(request.command)) {
        this.eventLog.record("flush", `ran ${describeFlush(request.command, request.database)} in a script`);
      }
    };
    dataStore.onMessage = messageReceiver(this);
    dataStore.ownsKey = (key, database) => ownsKey(key, this, database);
    parts.protocol.useHost?.(engineHostOf(this));
    dataStore.isMonitored = () => this.gate.isMonitored;
    dataStore.countReceivers = (message) => estimateReceivers(message, this);
    if (dataStore.snapshots !== undefined) dataStore.snapshots.owns = (key, database) => ownsKey(key, this, database);
  }

  /**
   * Returns when the client port is open. Throws, with nothing left open, if a port can't be bound or the datastore
   * can't be opened, if the node's data is refused, or if peers have a different hash or worker layout. An unreachable
   * Redis or Memcached server isn't an error.
   */
  async start({ onListening, findNodes }: StartSteps = {}): Promise<void> {
    const { clock, dataStore } = this;
    try {
      this.clientPort = await bindClients(this);
      this.#peerListener = await bindPeers(this);
      await onListening?.();
      await dataStore.start().catch((error) => {
        throw addressError("servers", dataStore.name, error);
      });
    } catch (error) {
      this.clientPort?.listener.close();
      this.#peerListener?.close();
      throw error;
    }
    await this.storedMap.open();
    await this.#abortIfRefused();
    this.localStore.enter(this.options.startState ?? "NORMAL");
    if (this.#peerListener !== undefined) this.#inboundPeers = servePeers(this, this.#peerListener);
    const found = await findNodes?.().catch((error) => this.#abort(error));
    if (found !== undefined) this.changeTopology(...found);
    this.#timers.push(clock.every(REPORT_MS, () => sendReports(this)));
    await this.peers.start(clock, PEERS_WAIT_MS);
    try {
      await awaitPeers(this, PEERS_WAIT_MS);
      await this.#joinCluster();
    } catch (error) {
      await this.#abort(error);
    }
    await this.#abortIfRefused();
    await this.logs.start(LOGS_WAIT_MS);
    await this.#abortIfRefused();
    warnIfEmpty(this);
    this.refreshOutage();
    this.#clients = serveClients(this, this.clientPort.listener);
    this.clientAddresses.reportChange();
    this.#timers.push(
      everyTogether(clock, SWEEP_MS, () => this.#sweep()),
      this.measures.start(clock, () => readActivity(this)),
      clock.every(REPORT_MS, () => this.ringChanges.adaptCopyRate()),
      clock.every(REPORT_MS, () => this.ringChanges.reportCandidates()),
    );
  }

  async #abortIfRefused(): Promise<void> {
    if (this.map.refusal !== undefined) await this.#abort(new Error(this.map.refusal));
  }
  async #abort(error: unknown): Promise<never> {
    this.clientPort!.listener.close();
    if (this.#inboundPeers === undefined) this.#peerListener?.close();
    await this.stop();
    throw error;
  }

  /** Accepts no new client, sends the replies that are due, then closes everything. */
  async stop(): Promise<void> {
    const { patienceMs } = this.options;
    if (this.state === "LEAVING") await this.logs.ring.handOver(HANDOVER_WAIT_MS);
    await this.#awaitOtherReplica();
    this.#stopping = true;
    this.clientAddresses.reportChange();
    this.storedMap.close();
    this.verifier.stop();
    this.bigKeys.stop();
    this.autoRepair.stop();
    this.parts.protocol.close?.();
    this.parts.gossip?.stop();
    this.localStore.stop();
    await this.#clients?.close(patienceMs);
    await flushWrites(this, patienceMs);
    for (const cancel of this.#timers) cancel();
    this.ringChanges.stop();
    this.datacenterView.close();
    await this.logs.close();
    await this.#inboundPeers?.close(patienceMs);
    await this.peers.close();
    this.missedWrites.close();
    await this.localStore.close();
  }

  /** The first step of `stop`, for a worker: it keeps serving other nodes. */
  async drainClients(): Promise<void> {
    await this.#awaitOtherReplica();
    this.#stopping = true;
    this.clientAddresses.reportChange();
    await this.#clients?.close(this.options.patienceMs);
  }

  /** Waits until peers have the keys of which this node is the last replica. Clients are served in the meantime. */
  async #awaitOtherReplica(): Promise<void> {
    if (!this.#stopping) await awaitOtherReplica(this, HANDOVER_WAIT_MS);
  }

  async #joinCluster(): Promise<void> {
    const { gossip } = this.parts;
    if (gossip?.hasSeeds && this.state === "NORMAL") this.localStore.enter("JOINING");
    await gossip?.start();
    // An operator may have changed the state in the meantime.
    if (this.state === "JOINING") this.localStore.enter("NORMAL");
  }

  /**
   * Replaces the ring: the next request uses the new one, requests in flight finish with the one they began with. Nodes
   * that stay keep their links. With `replication: ordered`, it only proposes the ring: the members decide on it when
   * new owners have the data of their ranges. Otherwise data isn't moved. `contacts` are nodes outside the ring that
   * are kept connected.
   */
  changeTopology(topology: Topology, contacts: readonly NodeDescription[] = []): void {
    assert(topology.version > this.latestTopology.version, "the version of the topology rises with each change");
    this.latestTopology = topology;
    this.#contacts = contacts;
    this.peers.addContacts([...topology.nodes.slice(1), ...contacts]);
    this.logs.useTopology(topology);
    this.useTopology();
  }
  /** Rebuilds the routing after the topology, this node's state or the replication logs have changed. */
  useTopology(): void {
    const { protocol, backpressure } = this.parts;
    const { routing } = this.logs;
    const { topology } = routing;
    const replicas = this.peers.replicasOf(topology);
    const hadLogs = this.coordinator.cluster.logs.length > 0;
    this.coordinator.cluster = createClusterView(topology, replicas, protocol, backpressure.deferredReplies, routing);
    if (hadLogs !== routing.ids.length > 0) {
      for (const { watchedKeys } of this.clients()) watchedKeys?.expire(protocol.transactions!.changedReply);
    }
    const blocked = this.clients().filter(({ replies }) => replies.isBlocked);
    // The clients that have waited longest stay first in line at the new primary.
    blocked.sort((a, b) => a.lastRequestAt - b.lastRequestAt);
    for (const { replies } of blocked) replies.unblock(Unblock.Moved);
    const present = [...topology.nodes, ...this.latestTopology.nodes, ...this.#contacts];
    this.peers.retire(present, this.clock.now() + this.options.patienceMs);
    if (routing.isAgreed) this.storedMap.guardDatastore();
    this.ringChanges.update();
  }

  repairReplicas(): Promise<boolean> {
    return this.verifier.repair(REPAIRED_KEYS_PER_SECOND);
  }
  /** No request of a client is in flight, except for those that wait for a key or for a cluster change. */
  get isIdle(): boolean {
    const isBusy = this.clients().some(({ replies }) =>
      replies.count > 0 && !replies.order.awaitsCluster && !replies.isBlocked
    );
    if (isBusy) return false;
    // A write has a reply as soon as the consistency level is met.
    const isWriting = !this.logs.hasLogs && this.peers.list().some(({ pool }) => pool.busyLinks.length > 0);
    const { in_queue, out_queue } = this.dataStore.queues();
    return !isWriting && in_queue + out_queue === 0;
  }
  tellPeers(): void {
    sendReports(this);
  }
  deniesAnonymous(client: Ends): boolean {
    return deniesAnonymous(this, client);
  }
  closeClients(): void {
    for (const client of this.clients()) client.close();
  }

  /**
   * Puts this node in a state (core/reports/node_state.ts). It becomes NORMAL when the deferred writes are done.
   * LEAVING removes it from the ring, when others have its keys; it continues to serve until it is stopped. Returns why
   * that isn't possible, or undefined.
   */
  setState(state: NodeState): string | undefined {
    if (state === "JOINING" || state === "DOWN") return `the state ${state} can't be set by an operator`;
    const canHandOver = this.logs.ring.canHandOver && this.latestTopology.nodes.length > 1 &&
      !this.options.hasLoneWorkers;
    if (state === "LEAVING" && this.parts.gossip === undefined && !canHandOver) {
      return "the state LEAVING needs gossip, or other nodes, all with replication: ordered; enable_gossip is false";
    }
    this.localStore.enter(state);
    return undefined;
  }
  #onStateChange(): void {
    this.#blockingStore.datastore = this.localStore.passesThrough ? this.dataStore : this.localStore;
    this.useTopology();
    this.logs.nodeState = this.state;
    this.#updateClientOutage();
    const { state } = this;
    if (state === this.#announcedState) return;
    this.logger.notice("state changed from {before} to {state}", { state, before: this.#announcedState });
    this.#announcedState = state;
    this.parts.gossip?.announceState(state);
  }

  /** Applies an operator's action to the peer at `host:port`. Other nodes are not affected. */
  setPeer(address: string, action: PeerAction): void {
    this.peers.setDisabled(address, action === "down");
    if (action === "reset") this.peers.find(address)?.reset();
    this.logger.notice("peer {peer} set to {order} by an operator", { peer: address, order: action });
  }

  #updateClientOutage(): void {
    const { topology: { replicaSets: { replicaSets } }, replicas } = this.coordinator.cluster;
    this.clientOutage = findClientOutage(replicaSets, replicas, this.levels, this.logs.hasLogs);
  }

  #updateReachability(): void {
    this.reachability.update();
    this.#blockingStore.isStale = this.reachability.problem !== undefined && !this.logs.hasLogs;
  }

  /** Recomputes what this node can't serve. The periodic sweep also does this a few times per second. */
  refreshOutage(): void {
    this.#updateReachability();
    this.#updateClientOutage();
  }

  #sweep(): void {
    this.refreshOutage();
    this.clientAddresses.update();
    this.storedMap.update();
    this.logs.update();
    this.clusterClients?.update();
    const now = this.clock.now();
    this.#healthWatch.update(now);
    this.peers.sweep(now);
    this.groupedKeys.update(now);
    this.autoGrouping.update(now);
    this.datacenters.update();
    this.autoRepair.update();
    for (const peer of this.inboundPeers()) sweepPeer(peer, now);
    this.recentOutputBytesMax = 0;
    for (const client of this.clients()) {
      this.recentOutputBytesMax = Math.max(this.recentOutputBytesMax, client.outputBytes);
      sweepClient(client, this, now);
    }
    this.parts.backpressure.sweep(now, this.options.patienceMs);
    this.pubsub.announcer.sweep(now);
    this.keyChanges.sweep();
    this.missedWrites.report((name) => this.datacenters.isCutOff(name));
    this.datacenterView.update(now);
    this.eventLog.update(now);
    this.#events.poll(() => takeSnapshot(this));
  }

  /** Calls `listener` for every event from now on. Returns a function that ends the subscription. */
  subscribe(listener: (event: NodeEvent) => void): () => void {
    return this.#events.subscribe(listener, takeSnapshot(this));
  }

  get topology(): Topology {
    return this.coordinator.cluster.topology;
  }
  get clusterVersion(): Replication["version"] {
    return this.logs.version;
  }
  get hasPrimaries(): boolean {
    return this.logs.hasLogs || this.coordinator.cluster.hasPrimaries;
  }
  get noRing(): NodeView["noRing"] {
    return this.coordinator.cluster.noRing;
  }
  get memoryRefusal(): string | undefined {
    // Another node may have room.
    return this.topology.nodes.length === 1 ? this.dataStore.memoryRefusal?.() : undefined;
  }
  get isPartitioned(): boolean {
    return this.coordinator.cluster.partitioned;
  }
  otherMachines(): readonly Pick<Replica, "send">[] {
    return otherMachines(this);
  }
  get enginesCheckUsers(): boolean {
    return this.logs.router.allAreEmbedded() && this.clusterVersion.allows(Feature.ScriptCaller);
  }
  get hasLegacyPeers(): boolean {
    return this.peers.list().some(({ legacy }) => legacy);
  }
  get state(): NodeState {
    return this.localStore.state;
  }
  /** The state of this node or of a peer by its `host:port`, as far as this node knows. */
  readonly stateOf = (address: string): NodeState =>
    this.#isOwn(address) ? this.state : this.peers.find(address)?.state ?? "DOWN";
  #isOwn(address: string): boolean {
    return address === this.peerAddress || address === addressOf(this.topology.local);
  }
  get listenAddress(): Address {
    return this.clientPort?.listener.address ?? this.options.listen ?? this.options.listenTls!;
  }
  /** The address that peers connect to, with the port that was actually bound; undefined without a peer port. */
  get peerAddress(): string | undefined {
    const address = this.#peerListener?.address ?? this.options.dynListen;
    return address && formatAddress(address);
  }
  /** The client port is open, and the node isn't stopping. */
  get serving(): boolean {
    return this.#clients !== undefined && !this.#stopping;
  }
  /** The open client connections. The listener still lists a closed connection until its last read has ended. */
  readonly clients = (): readonly ClientConnection[] =>
    this.#clients?.clients.filter(({ isClosed }) => !isClosed) ?? [];
  get clientCount(): number {
    return this.#clients?.openCount ?? 0;
  }
  findClient(id: number): ClientConnection | undefined {
    return this.#clients?.find(id);
  }
  recentOutputBytesMax = 0;
  readonly listClients = (): ClientUsageJson[] => this.clientUsage.list(this.clients());
  readonly inboundPeers = (): readonly ClientConnection[] => this.#inboundPeers?.clients ?? [];
  /** Multiplies the timeouts for replies of the datastore and of peers. */
  get timeoutFactor(): number {
    return this.#timeoutFactor;
  }
  set timeoutFactor(factor: number) {
    this.#timeoutFactor = factor;
    this.#scaleTimeouts();
  }
  /** The option timeout, as a multiple of its value at the start. */
  get timeoutScale(): number {
    return this.#timeoutScale;
  }
  set timeoutScale(scale: number) {
    this.#timeoutScale = scale;
    this.#scaleTimeouts();
  }
  get timeoutMultiplier(): number {
    return this.#timeoutFactor * this.#timeoutScale;
  }
  #scaleTimeouts(): void {
    this.dataStore.scaleTimeout?.(this.timeoutMultiplier);
    for (const peer of this.peers.list()) peer.pool.scaleTimeout(this.timeoutMultiplier);
  }

  /** Configures the rate limit, the usage accounting and the audit log for client requests. */
  watchClients({ clientRateLimit, clientIdentity, logAdminCommands }: ClientWatch): void {
    const { clientUsage, gate, parts: { protocol, auditLogger = this.logger } } = this;
    clientUsage.identity = clientIdentity;
    clientUsage.rateLimit = clientRateLimit || Infinity;
    gate.limiter = clientRateLimit > 0 ? clientUsage : undefined;
    gate.onAdmitted = !logAdminCommands ? undefined : (request, { remote, session }) => {
      const command = session.authenticated ? protocol.describeAdmin?.(request) : undefined;
      if (command === undefined) return;
      const fields = { category: "audit", user: session.userName ?? "default", client: remote, command };
      auditLogger.notice("user {user} at {client} sent {command}", fields);
    };
    gate.update();
  }

  get logBytes(): number {
    return this.logs.status.replicas.reduce((sum, { log }) => sum + log.allocatedBytes, 0);
  }
  get buffers(): BufferUsage {
    return this.parts.backpressure.usage;
  }
  resetStats(): void {
    this.stats.clear();
    this.peerStats.clear();
    this.coordinator.commandCounts.fill(0);
    this.commandStats.reset();
    this.measures.clear();
    this.dataStore.stats.clear();
    this.dataStore.resetStats?.();
    this.peers.clearStats();
    this.missedWrites.reset();
  }
}
