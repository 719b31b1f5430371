/**
 * A node with `host`, from its first call to its stop:
 *
 *     arriving (Joiner) --> starting --> running (JoinCoordinator, PeerWatcher) --> stopped
 *         ^                  |    ^         |
 *         '------------------'    '---------'  it was assigned more tokens
 *     its data contradicts its node file (own_files.ts)
 *
 * A node with a damaged data file rejoins as an empty node, even if it was running (../damaged_files.ts). A
 * worker (own_workers.ts) doesn't restart within its process: it ends, and its supervisor starts another one.
 *
 * It answers calls on its peer port in each state. It remembers its place only while the cluster map has it, so a node
 * that ends before that asks again.
 */
import { createHash } from "node:crypto";
import type { StoredState } from "../../../core/contracts/cluster_state.ts";
import { memoized } from "../../../core/lib/memoized.ts";
import { resolve } from "node:path";
import { OWN_VERSION } from "../../../core/contracts/cluster_version.ts";
import type { Notice } from "../../../core/reports/admin_bodies.ts";
import type { NodeEvent } from "../../../core/node/events.ts";
import { whyNotSafeToStop } from "../../../core/node/readiness.ts";
import { type ClusterMap, isMember } from "../../../core/replication/cluster/cluster_map.ts";
import { isVolatile } from "../../../core/replication/cluster/roster.ts";
import { FileDamage } from "../../../core/storage/embedded/file/damage.ts";
import { sleep, SystemClock } from "../../../core/system/clock.ts";
import { backlogPath, secretPath, workerNodeFile } from "../../../core/system/data_file_names.ts";
import { type Logger, messageOf, silentLogger, withFields } from "../../../core/system/logger.ts";
import { type Random, randomId, systemRandom } from "../../../core/system/random.ts";
import { addressOf, bind, type Connection, formatAddress, type Transport } from "../../../core/system/transport.ts";
import {
  type Answer,
  areOtherClusters,
  type Call,
  CallError,
  type JoinParts,
  type JoinRequest,
  type Member,
} from "../../../gossip/join/calls.ts";
import { JoinCoordinator } from "../../../gossip/join/coordinator.ts";
import { type Arrival, describeMissed, Joiner } from "../../../gossip/join/joiner.ts";
import { describeGain, grownPlace, memberOf } from "../../../gossip/join/places.ts";
import { ALL_DATABASES } from "../../options/databases.ts";
import type { ProgramConf } from "../../options/load.ts";
import { emptyNodeFile, type NodeFile } from "../../options/node_file.ts";
import { type Conf, options } from "../../options/schema.ts";
import { type Settings, withoutConsents } from "../../options/settings.ts";
import { isReplicaRack } from "../damaged_files.ts";
import type { Overrides, RunningNode } from "../running_node.ts";
import { startNode } from "../start_node.ts";
import {
  acceptsDatabase15,
  foundingOptions,
  inherit,
  inheritChanges,
  sharedOptions,
  withDatabases,
  withoutClusterOptions,
} from "./inheritance.ts";
import type { Machine } from "./machine.ts";
import { checkData, isRenamed, usableFile, withoutAddresses, withoutPlace } from "./own_files.ts";
import {
  assignedArrival,
  type Assignment,
  currentWorkers,
  describeForeign,
  placeWorkers,
  withoutWorkers,
} from "./own_workers.ts";
import type { PeerPort } from "./peer_port.ts";
import { PeerWatcher, probeAtStart } from "./peer_watcher.ts";
import { secretsOf } from "../../../core/contracts/secrets.ts";
import { withChanges } from "../../options/cluster_options.ts";

const WATCH_MS = 250;
/** How long a rack must be unbalanced before it is rebalanced: an operator may be removing several nodes. */
const GROW_MS = 10_000;
/** The calls of another cluster are reported for this long after the last one. */
const MISSED_MS = 5_000;
const ADDRESSES_MAX = 16;
const WAITING_CONNECTIONS_MAX = 256;

type State =
  | { readonly name: "arriving" | "starting" | "damaged" | "stopped" }
  | { readonly name: "running"; readonly coordinator: JoinCoordinator; readonly watcher: PeerWatcher };

type JoinOverrides = Overrides & { readonly logger: Logger };

export class JoinedNode implements RunningNode {
  #flags: Settings;
  readonly #overrides: JoinOverrides;
  readonly #machine: Machine;
  #loaded: ProgramConf;
  readonly #random: Random;
  #parts!: JoinParts & PeerPort;
  #joiner!: Joiner;
  #state: State = { name: "arriving" };
  #file: NodeFile;
  #needsIpv6 = false;
  #written = "";
  #writtenSecret: string | undefined;
  #writeError: string | undefined;
  #arrival!: Arrival;
  /** The members that had the places of this machine's other workers at its arrival. */
  #formerWorkers: readonly Member[] = [];
  #running!: RunningNode;
  /** A corrected node file, set when a start finds that the current file doesn't match the data. */
  #corrected: NodeFile | undefined;
  /** The last probe from another cluster that expects one of its members at this address. */
  #missed: { readonly by: string; readonly until: number } | undefined;
  /** The node of a founder, from the check of its data until it serves. */
  #founding: RunningNode["node"] | undefined;
  #inspection: Promise<{ readonly hasKeys: boolean } | undefined> | undefined;
  /** Subscriptions outlast a restart within the process. */
  readonly #subscriptions = new Set<{ readonly listener: (event: NodeEvent) => void; cancel(): void }>();
  /** Settles when the node has stopped, and isn't started again. */
  finished!: Promise<void>;

  /** Returns when the node accepts clients. */
  static async start(flags: Settings, overrides: JoinOverrides, machine: Machine): Promise<JoinedNode> {
    let loaded = await machine.loadConf(flags);
    if (isRenamed(loaded.remembered, loaded.conf)) {
      loaded = await machine.loadConf(flags, withoutAddresses(loaded.remembered, loaded.conf));
    }
    if (loaded.conf.secret === undefined && loaded.remembered.place !== undefined) {
      throw new Error("secret: missing; expected the one with which this node has joined its cluster");
    }
    const node = new JoinedNode(flags, overrides, machine, loaded);
    const secret = loaded.conf.secret ?? machine.createSecret();
    await node.#join(secret);
    node.finished = node.#run(secret).catch((error) => {
      if (node.#state.name !== "stopped") throw error;
    });
    return node;
  }

  private constructor(flags: Settings, overrides: JoinOverrides, machine: Machine, loaded: ProgramConf) {
    this.#flags = flags;
    this.#overrides = overrides;
    this.#machine = machine;
    this.#loaded = loaded;
    this.#random = overrides.random ?? systemRandom();
    const { remembered, conf, variables } = loaded;
    const given = { flags: lastingFlags(remembered.flags), variables: lastingFlags(variables) };
    this.#file = { ...usableFile(remembered, conf), ...given };
  }

  get node(): RunningNode["node"] {
    return this.#running.node;
  }
  get addresses(): RunningNode["addresses"] {
    return this.#running.addresses;
  }
  get conf(): Conf {
    return this.#running.conf;
  }
  get copies(): number {
    return withChanges(this.conf, this.#file.settings).copies;
  }
  get keyCount(): number | undefined {
    return this.node.dataStore.keyCount?.();
  }
  get joined() {
    const { host } = this.#loaded.conf;
    const { how, predecessor, members, place } = this.#arrival;
    const { workers = [{ ...host!, ...place }] } = this.#file;
    return {
      conf: this.#running.conf,
      hasFounded: how === "founded",
      gain: how === "admitted" && predecessor === undefined ? describeGain(members, ...workers) : undefined,
      secretFile: this.#secretFile,
      readConf: () => this.#readConf(),
    };
  }
  /** Where the operator finds a generated secret. Undefined if the operator has given the node one. */
  get #secretFile(): string | undefined {
    const { nodeFile, chosen, conf: { host } } = this.#loaded;
    if (chosen.has("secret") || !("secret" in this.#file.inherited)) return undefined;
    if (this.#machine.worker?.assignment !== undefined) return undefined;
    return nodeFile === undefined ? `dynomite-${host!.port}.secret` : secretPath(nodeFile);
  }
  /** What another worker needs from the first one. */
  get assignment(): Assignment {
    return this.#assignmentOf(this.node, this.conf, this.#file);
  }
  #assignmentOf(
    { map: { map, cluster }, states: { own: state } }: RunningNode["node"],
    conf: Conf,
    file: NodeFile,
  ): Assignment {
    return {
      file,
      nodeFile: this.#loaded.nodeFile!,
      cluster: cluster || this.#arrival.cluster,
      options: sharedOptions(conf, file),
      holders: [...this.#formerWorkers, ...map?.members.map(memberOf) ?? []],
      isLeaving: state === "LEAVING",
    };
  }
  /** For a worker that has finished: true if it has stopped only to be started again. */
  get needsRestart(): boolean {
    return this.#state.name === "damaged" || this.#state.name === "starting";
  }
  readonly reload: RunningNode["reload"] = (conf) => this.#running.reload(conf);
  readonly reloadCertificates = (): Promise<void> => this.#running.reloadCertificates();
  readonly whyStopped = (): string | undefined => this.#running.whyStopped();
  async stop(): Promise<void> {
    this.#state = { name: "stopped" };
    await this.#running.stop();
    await this.finished.catch(() => {});
  }
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
  async leave(): Promise<void> {
    await this.#running.leave();
    if (this.#state.name === "running") this.#tryToWrite(this.#currentFile(this.#state.coordinator));
    await this.stop();
  }
  readonly setState: RunningNode["setState"] = (state) => this.#running.setState(state);
  subscribe(listener: (event: NodeEvent) => void): () => void {
    const subscription = { listener, cancel: this.#running.subscribe(listener) };
    this.#subscriptions.add(subscription);
    return () => void (this.#subscriptions.delete(subscription) && subscription.cancel());
  }

  // ---- The stats port
  /** Asks the join coordinator to replace `node` with the next new node. Returns the reason if it refuses. */
  readonly replace = async (node: string, losesKeys: boolean): Promise<string | undefined> => {
    if (this.#state.name !== "running") return "this node is starting or stopping";
    const { self, call } = this.#parts;
    const answer = await call(this.#state.coordinator.address, { type: "replace", ...self, node, losesKeys });
    return answer instanceof CallError ? answer.message : answer.obstacle;
  };
  readonly notices = (): readonly Notice[] => {
    if (this.#state.name !== "running") return [];
    const { by, until = -Infinity } = this.#missed ?? {};
    const missed = this.#parts.clock.now() < until
      ? [{ about: "members", name: by!, state: "foreign", problem: true, text: describeMissed(by!) }]
      : [];
    return [...missed, ...this.#state.watcher.notices, ...this.#state.coordinator.notices];
  };

  // ---- Calls
  async #answer(call: Call): Promise<Answer> {
    const state = this.#state;
    if (call.type === "stall") {
      return {
        ...this.#parts.self,
        client: state.name === "running" ? this.node.stallGuard?.receive(call) : undefined,
      };
    }
    if (state.name !== "running" || !this.node.map.isOpen) {
      const answer = this.#joiner.answer(call);
      this.#checkFounding();
      return answer;
    }
    if (call.type === "search" && areOtherClusters(call.clusterId, this.node.map.cluster)) {
      void this.#onMissed(call.address, true);
    }
    return await state.coordinator.answer(call);
  }
  /**
   * Handles a probe from a cluster that expects a member at this address. If this node is alone, it has probably lost
   * its disk, and stops. An unauthenticated caller can't stop a node that has keys.
   */
  async #onMissed(by: string, hasSecret: boolean): Promise<void> {
    const state = this.#state;
    if (state.name !== "running") {
      this.#joiner.onMissed(by);
      return this.#checkFounding();
    }
    if (this.#loaded.conf.newCluster || this.#file.members.length > 0) return;
    const { clock, logger } = this.#parts;
    // These probes are unauthenticated, so concurrent ones share a single datastore query.
    this.#inspection ??= this.node.dataStore.logDatastore!.inspect(0).finally(() => this.#inspection = undefined);
    const { workers } = this.node;
    const isEmpty = (await this.#inspection)?.hasKeys === false &&
      (workers?.others ?? []).every(({ report }) => report?.keys === 0);
    if (this.#state !== state) return;
    if (hasSecret || isEmpty) {
      this.#state = { name: "stopped" };
      // The reports of other workers may be outdated, so their machine keeps its files.
      if (isEmpty && workers === undefined) this.#tryToWrite({ ...emptyNodeFile, flags: this.#file.flags });
      return this.node.map.stop(describeMissed(by));
    }
    if (clock.now() >= (this.#missed?.until ?? -Infinity)) logger.error("{reason}", { reason: describeMissed(by) });
    this.#missed = { by, until: clock.now() + MISSED_MS };
  }
  /** A probe prevents the founding until the node serves, even if it has keys. */
  #checkFounding(): void {
    const { expectedBy } = this.#joiner;
    if (expectedBy !== undefined) this.#founding?.map.stop(describeMissed(expectedBy));
  }

  // ---- Starting
  async #join(secret: string): Promise<void> {
    const { conf } = this.#loaded;
    this.#needsIpv6 = await this.#machine.needsIpv6(conf.host!.host);
    const port = await this.#machine.openPeerPort(secretsOf(secret, this.#file.credentials), {
      answer: (call) => this.#answer(call),
      onMissed: (host) => void this.#onMissed(host, false),
    });
    this.#parts = {
      ...port,
      self: { id: randomId(this.#random), address: formatAddress(conf.host!) },
      listed: conf.join?.map(formatAddress) ?? [],
      clock: this.#overrides.clock ?? new SystemClock(),
      logger: withFields(this.#overrides.logger, { category: "seeds" }),
    };
    await this.#enter(secret);
  }
  async #enter(secret: string): Promise<void> {
    for (let isDamaged = false; this.#state.name !== "stopped";) {
      const hasLostData = this.#corrected !== undefined && this.#corrected.place === undefined;
      [this.#file, this.#corrected] = [this.#corrected ?? this.#file, undefined];
      const { progress, worker } = this.#machine;
      const expects = this.#file.place !== undefined && worker?.assignment === undefined;
      using _probes = probeAtStart(expects ? this.#file.members : [], this.#file.cluster, this.#parts);
      await progress?.open(this.#confOf(this.#loaded));
      await using _statsPort = progress && { [Symbol.asyncDispose]: () => progress.close() };
      await this.#arrive(secret);
      progress?.onWaiting(undefined);
      // The cluster is about to revoke the old member id, so the node must not claim it again after a crash.
      if (hasLostData) this.#tryToWrite(this.#file);
      try {
        return await this.#start();
      } catch (error) {
        const damage = FileDamage.causing(error);
        if (damage !== undefined && !isDamaged && this.#hasReplicas) {
          this.#parts.logger.error(
            "{damage}; joining again for a full resync. If no other replica is intact, restart with --lose-keys",
            { damage: damage.message },
          );
          [isDamaged, this.#corrected] = [true, withoutPlace(this.#file)];
        } else if (this.#corrected === undefined) throw error;
      }
    }
  }
  /** The node has been a member, and other racks have its keys. */
  get #hasReplicas(): boolean {
    return this.#file.members.some((other) => isReplicaRack(this.#arrival.place, other));
  }

  async #arrive(secret: string): Promise<void> {
    const { conf, chosen, remembered } = this.#loaded;
    const { number = 1, assignment } = this.#machine.worker ?? {};
    this.#state = { name: "arriving" };
    this.#joiner = new Joiner(this.#file, {
      request: joinRequestOf(this.#loaded),
      isCancelled: () => this.#state.name === "stopped",
      ignoresSearches: conf.newCluster === true || number > 1,
      assigned: assignment && assignedArrival(assignment, number),
      onBlocked: (blocked) => this.#machine.progress?.onWaiting(blocked),
      onMembers: (members) =>
        void (conf.spare && !remembered.place && this.#tryToWrite({ ...this.#file, members: [...members] })),
    }, this.#parts);
    await using _port = await takeCalls(this.#parts.links(silentLogger), this.#confOf(this.#loaded), this.#parts.clock);
    const { place, options: shared = {}, how, predecessor = [] } = this.#arrival = await this.#joiner.arrive();
    for (const key of ["datacenter", "rack"] as const) {
      if (!chosen.has(key) || conf[key] === place[key]) continue;
      throw new Error(`${key}: expected ${place[key]}, where this node is, got ${conf[key]}; remove it to move it`);
    }
    // Other clusters must admit nodes in front of a Redis server, whose 16 databases include the reserved one.
    const getsDatabase15 = this.#arrival.hasDatabase15 && conf.standalonePort && !chosen.has("databases");
    const inherited = {
      ...getsDatabase15 && withDatabases({}, true),
      ...how === "founded" && remembered.place === undefined && foundingOptions(this.#loaded),
      ...how === "admitted" ? withoutClusterOptions(this.#file.inherited) : this.#file.inherited,
      ...how === "admitted" && inherit(shared, this.#loaded),
      ...conf.secret === undefined && { secret },
    };
    const latest = [this.#parts.self.address, predecessor, this.#file.addresses].flat();
    const addresses = [...new Set(latest)].slice(0, ADDRESSES_MAX);
    this.#file = { ...this.#file, inherited, addresses, ...how === "founded" && { place } };
    const stored = conf.newCluster ? undefined : this.#file.founders;
    this.#file.founders = assignment ? assignment.file.founders : how === "returned" ? stored : this.#arrival.founders;
    const workers = this.#file.workers = assignment?.file.workers ?? placeWorkers(this.#arrival, this.#file, conf);
    const members = withoutWorkers(this.#arrival.members, workers);
    this.#formerWorkers = this.#arrival.members.filter((node) => !members.includes(node));
    this.#arrival = { ...this.#arrival, members, cluster: this.#arrival.cluster ?? assignment?.cluster };
    if (how === "admitted") this.#file = { ...this.#file, ...inheritChanges(shared) };
    // Other nodes will learn the new address, so store it even if this node exits immediately.
    if (how === "returned" && isRenamed(remembered, conf)) this.#write(this.#file);
    this.#state = { name: "starting" };
  }

  async #readConf(): Promise<Conf> {
    return { ...this.#confOf(await this.#machine.loadConf(this.#flags, this.#file)), ...this.#arrival.place };
  }
  #confOf(loaded: ProgramConf): Conf {
    return this.#needsIpv6 ? withIpv6(loaded) : loaded.conf;
  }

  async #start(): Promise<void> {
    const { how, place: { datacenter }, members, cluster } = this.#arrival;
    const conf = await this.#readConf();
    const watcher = new PeerWatcher(members, this.#parts);
    const coordinator = new JoinCoordinator({
      ...this.#parts,
      datacenter,
      random: this.#random,
      hasDatabase15: conf.databases === ALL_DATABASES && "databases" in this.#file.inherited,
      readState: () => watcher.readState(),
      readOptions: () => sharedOptions(this.#running.conf, this.#file),
      clusterId: () => this.node.map.cluster || undefined,
      requiredVersion: () => this.node.logs.version.required,
      readFounders: () => this.#file.founders,
      prepareSecondDatacenter: (first) => this.node.standingRules.prepareSecondDatacenter(first),
      judge: (place, address, id) => {
        const { members } = this.node.logs;
        return members.standingOf(place, id) === "unlisted"
          ? undefined
          : { rejection: members.findRejection(place, address, id) };
      },
    });
    const isNew = how !== "returned" && this.#arrival.predecessor === undefined;
    const ofWorker = await this.#machine.worker?.prepare(conf, this.#file.workers!, isNew);
    const isFounder = how !== "admitted" && members.length === 0 && this.#machine.worker?.assignment === undefined;
    const clusterId = cluster ?? (isFounder ? randomId(this.#random) : undefined);
    const running = this.#running = await startNode(conf, {
      ...this.#overrides,
      ...ofWorker,
      backlogFolder: this.#loaded.nodeFile && backlogPath(this.#loaded.nodeFile),
      seeds: { name: "seeds", getSeeds: () => Promise.resolve(watcher.seeds) },
      settingsFile: {
        ...this.#file,
        write: (stored) => {
          this.#file = { ...this.#file, ...stored };
          this.#parts.useSecrets(secretsOf(conf.secret!, stored.credentials));
          // A start that fails leaves the file as it was.
          if (this.#state.name === "running") this.#write(this.#file);
        },
      },
      damage: {
        canResync: () => Promise.resolve(how === "admitted" && this.#hasReplicas),
        onAbandoned: () => void (this.#state.name !== "stopped" && (this.#state = { name: "damaged" })),
      },
      links: this.#parts.links,
      watchdog: this.#machine.watchdog,
      joined: {
        data: {
          cluster: clusterId,
          memberId: how === "returned" ? this.#file.memberId : undefined,
          isSuccessor: how === "admitted" && this.#arrival.predecessor !== undefined,
          isReadmitted: how === "admitted" && this.#file.place !== undefined &&
            members.some((other) => other.datacenter !== datacenter),
          founders: this.#file.founders,
          check: (map) => this.#checkData(map),
        },
        needsEmptyDatastore: how === "admitted",
        onDataAccepted: (node) => {
          if (how === "founded") this.#founding = node;
          this.#checkFounding();
          if (node.map.refusal !== undefined) throw new Error(node.map.refusal);
          this.#machine.worker?.onDataAccepted(
            this.#assignmentOf(node, conf, { ...this.#file, members: [...members] }),
          );
        },
        freeStatsPort: () => this.#machine.progress?.close(),
        replace: this.replace,
        notices: this.notices,
      },
    }).finally(() => this.#founding = undefined);
    for (const subscription of this.#subscriptions) subscription.cancel = running.subscribe(subscription.listener);
    const stopWatching = watcher.start(running.node);
    void running.finished.then(stopWatching);
    if (this.#state.name === "stopped") await running.stop();
    else if (this.#state.name !== "damaged") this.#state = { name: "running", coordinator, watcher };
    // A returning member's node file is already sufficient, so it can start even if the disk is full.
    if (how === "returned") this.#tryToWrite(this.#currentFile(coordinator));
    else this.#write(this.#currentFile(coordinator));
  }
  #checkData(map: ClusterMap | undefined): string | undefined {
    const result = checkData(map, this.#file, this.#arrival, this.#loaded.conf);
    if (result.type !== "outdated") return result.type === "refused" ? result.reason : this.#checkWorkerFiles();
    this.#corrected = result.file;
    return "it doesn't match the file *.cluster";
  }
  /** Without the first worker's files, the second one's still show that this machine is a member of a cluster. */
  #checkWorkerFiles(): string | undefined {
    const [{ nodeFile }, { how, cluster }] = [this.#loaded, this.#arrival];
    if (nodeFile === undefined || how === "returned") return undefined;
    try {
      const file = this.#machine.readNodeFile(workerNodeFile(nodeFile, 2));
      return file?.cluster === undefined || file.cluster === cluster ? undefined : describeForeign(nodeFile, 2, file);
    } catch (error) {
      return messageOf(error);
    }
  }

  // ---- Running
  async #run(secret: string): Promise<void> {
    for (await this.#watch(); this.#state.name === "damaged"; await this.#watch()) {
      this.#parts.logger.error("restarting: {reason}", { reason: this.whyStopped() ?? "the data file is damaged" });
      if (this.#machine.worker !== undefined) return;
      this.#flags = withoutConsents(this.#flags);
      this.#loaded = await this.#machine.loadConf(this.#flags, this.#file);
      await this.#enter(secret);
    }
  }
  /** Returns when the node has stopped. */
  async #watch(): Promise<void> {
    const { self, clock } = this.#parts;
    for (
      let evenAt = clock.now();
      this.#state.name === "running" && this.node.ports.serving;
      await sleep(WATCH_MS, clock)
    ) {
      const { coordinator, coordinator: { state } } = this.#state;
      this.#tryToWrite(this.#currentFile({ state }));
      if (!grownPlace(state, self.address) || whyNotSafeToStop(this.node)) evenAt = clock.now();
      if (clock.now() - evenAt < GROW_MS) continue;
      await this.#grow(coordinator);
      evenAt = clock.now();
    }
    await this.#running.finished;
  }

  /** Requests additional tokens and restarts with them, because a node announces its tokens only at startup. */
  async #grow(coordinator: JoinCoordinator): Promise<void> {
    const { self, call, logger } = this.#parts;
    const answer = await call(coordinator.address, { type: "grow", ...self });
    if (answer instanceof CallError || answer.place === undefined || this.#state.name !== "running") return;
    logger.notice("this node owns too few keys; restarting it with additional tokens");
    this.#state = { name: "starting" };
    this.#arrival = { how: "returned", place: answer.place, cluster: this.#file.cluster, members: this.#file.members };
    this.#write(this.#currentFile(coordinator));
    await this.#running.stop();
    if (this.#machine.worker !== undefined) return;
    await this.#start().catch((error) => {
      if (FileDamage.causing(error) === undefined || this.#state.name === "stopped") throw error;
      this.#state = { name: "damaged" };
    });
  }

  // ---- The node file
  #currentFile(coordinator: Pick<JoinCoordinator, "state">): NodeFile {
    const { map: { map, cluster, memberId, isLocked }, states: { own: state }, logs: { formation } } = this.node;
    if (isLocked) return this.#file;
    const ring = coordinator.state.members;
    const workers = this.#file.workers && currentWorkers(ring, this.#file.workers);
    const members = withoutWorkers(ring, workers).filter((member) => addressOf(member) !== this.#parts.self.address);
    const isInMap = map !== undefined && isMember(map);
    const place = isInMap ? this.#arrival.place : state === "LEAVING" ? undefined : this.#file.place;
    const lastingId = memberId && !isVolatile(memberId) ? memberId : undefined;
    const ids = map && { cluster: place && (cluster || undefined), memberId: place && lastingId };
    const founders = formation.founders.length > 0 ? this.#file.founders : undefined;
    return { ...this.#file, place, members, workers, founders, ...ids };
  }
  /** Throws if the file can't be written. */
  #write(file: NodeFile): void {
    const [{ nodeFile }, { state, ...rest }] = [this.#loaded, this.#file = file];
    const text = JSON.stringify(rest) + (state === undefined ? "" : digestOfState(state));
    if (nodeFile !== undefined && text !== this.#written) this.#machine.writeNodeFile(nodeFile, file);
    this.#written = text;
    this.#writeSecret();
  }
  #writeSecret(): void {
    const [path, { inherited, credentials }] = [this.#secretFile, this.#file];
    if (path === undefined) return;
    const secret = secretsOf(inherited.secret!, credentials)[0]!;
    if (secret !== this.#writtenSecret) this.#machine.writeSecret(path, secret);
    this.#writtenSecret = secret;
  }
  #tryToWrite(file: NodeFile): void {
    try {
      this.#write(file);
    } catch (error) {
      const reason = messageOf(error);
      if (reason !== this.#writeError) this.#parts.logger.warn("{reason}; retrying", { reason });
      this.#writeError = reason;
    }
  }
}

/** The state can have megabytes, and changes much less often than the file is checked. */
const digestOfState = memoized((state: StoredState) => createHash("sha1").update(JSON.stringify(state)).digest("hex"));

/** Makes the ports that listen on all interfaces by default accept IPv6 too. */
function withIpv6({ conf, chosen }: ProgramConf): Conf {
  const opened = (["listen", "dynListen", "statsListen"] as const).flatMap((field) => {
    const address = conf[field];
    const isDefault = address?.kind === "tcp" && address.host === "0.0.0.0" && !chosen.has(options[field].key);
    return isDefault ? [[field, { ...address, host: "::" }]] : [];
  });
  return { ...conf, ...Object.fromEntries(opened) };
}

function joinRequestOf(loaded: ProgramConf): Partial<JoinRequest> {
  const { conf, chosen } = loaded;
  const keys = (["datacenter", "rack", "copies"] as const).filter((key) => chosen.has(key));
  return {
    ...Object.fromEntries(keys.map((key) => [key, conf[key]])),
    ...conf.spare && { replaceAfterMs: conf.replaceAfterMs },
    ...conf.workers > 1 && { workers: conf.workers },
    acceptsDatabase15: acceptsDatabase15(loaded),
    version: OWN_VERSION,
  };
}

/** The flags to store in the node file. Paths become absolute, because the next start may be in another folder. */
function lastingFlags(flags: Settings): Settings {
  const lasting = Object.entries(withoutConsents(flags)).filter(([key]) => key !== "data");
  return Object.fromEntries(lasting.map(([key, text]) => [key, key.endsWith("file") ? resolve(text) : text]));
}

/** Holds the peer port until the node takes it. The network answers the calls; links of other nodes are closed. */
async function takeCalls(network: Transport, { dynListen }: Conf, clock: JoinParts["clock"]): Promise<AsyncDisposable> {
  const listener = await bind(network, "dyn_listen", dynListen!);
  const open = new Set<Connection>();
  let isClosed = false;
  const accepting = (async () => {
    while (!isClosed) {
      const connection = await listener.accept().catch(() => isClosed ? undefined : sleep(WATCH_MS, clock));
      if (!connection) continue;
      if (open.add(connection).size > WAITING_CONNECTIONS_MAX) open.values().next().value!.close();
      void connection.read(new Uint8Array(1)).catch(() => {}).then(() => open.delete(connection) && connection.close());
    }
  })();
  return {
    async [Symbol.asyncDispose]() {
      isClosed = true;
      listener.close();
      // The port is free when its last `accept` has ended.
      await accepting;
      for (const connection of open) connection.close();
    },
  };
}
