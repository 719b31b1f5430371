/**
 * The running replication logs of a node. This class feeds the table of health, runs one timer for all logs, and
 * dispatches messages to them. Heartbeats are per node, so thousands of idle replica sets cost only memory.
 *
 * Terms used in this file:
 * - A `peer` is a number by which this process refers to a node. Other nodes use different numbers.
 * - A log is *frozen* while the members decide on a ring change that would end it. It accepts no requests or entries.
 */
import { assert } from "../lib/assert.ts";
import type { Clock, Flushable, Tick } from "../system/clock.ts";
import type { Consistency } from "../pipeline/consistency.ts";
import type { ClientCommand, Effect, EntryId, KeyName } from "../effects/effect.ts";
import { HybridClock } from "./log/hybrid_clock.ts";
import type { LogArchive } from "../system/log_archive.ts";
import type { RequestId } from "../effects/log_entry.ts";
import { IdMap } from "../lib/id_map.ts";
import type { Random } from "../system/random.ts";
import { runSlice, SpacedSlices, type Step } from "../system/slices.ts";
import type { DatastoreStatus, ReplicaDatastore } from "../effects/replica_datastore.ts";
import type { DatastoreMemory } from "../effects/replica_memory.ts";
import type { Replica } from "../contracts/replica.ts";
import type { Reply, ReplySink } from "../pipeline/reply.ts";
import type { RunningLogsLinks } from "./running_logs_links.ts";
import type { KeyNames } from "./log/key_names.ts";
import { LogCoordinator } from "./requests/log_coordinator.ts";
import { ClockOffsets } from "./clock_offsets.ts";
import { ResyncThrottle } from "./resync_throttle.ts";
import { LogMemory } from "./log/log_memory.ts";
import {
  createCounters,
  type InitialKeys,
  type LockHost,
  type LogCounters,
  type LogNode,
  type LogReplicaSet,
  type LogTimings,
  membersOf,
} from "./log_node.ts";
import { MemoryKeeper } from "./memory/memory_keeper.ts";
import type { LogEnd } from "./membership/announcement.ts";
import { type Ending, findLogEnd } from "./replica/log_end.ts";
import { LogReplica } from "./replica/log_replica.ts";
import { checkSizes, type LogSizes } from "./log_sizes.ts";
import type { LogRequestSink, WaitingCommand } from "./requests/pending_request.ts";
import type { Heartbeat, Message } from "./messages/messages.ts";
import { HeartbeatPace } from "./messages/heartbeat_pace.ts";
import type { Contacts } from "./health/contacts.ts";
import { HealthTable } from "./health/health_table.ts";
import { Transfers } from "./messages/large_messages.ts";
import type { ReplicaMessages } from "./replica/shared.ts";

export interface RunningLogsOptions {
  readonly clock: Pick<Clock, "now" | "wall" | "after" | "cpuMs">;
  readonly tick: Pick<Tick, "schedule">;
  readonly random: Random;
  readonly links: RunningLogsLinks;
  readonly datastore: DatastoreStatus;
  /** Called once for each replica set of which this node has a replica. */
  datastoreOf(replicaSet: LogReplicaSet): ReplicaDatastore;
  /** Called once for each replica. */
  sourceOf?(replica: LogReplica): ReplicaMessages | undefined;
  readonly timings: LogTimings;
  readonly sizes: LogSizes;
  /** Retains dropped entries for other datacenters. Without it, a lagging datacenter needs a resync. */
  readonly archive?: LogArchive | undefined;
  readonly resyncThrottle?: ResyncThrottle;
  readonly keys: KeyNames;
  readonly locks?: LockHost | undefined;
  /** True if the reply `bytes[start, end)` is an error. */
  isError(bytes: Uint8Array, start: number, end: number): boolean;
  /** True if the error means that the datastore was full, and so didn't execute the write. */
  isFull(error: Reply): boolean;
  /** Returns a form of the effect that doesn't fail when it arrives after newer changes of its keys. */
  lateForm?(effect: Effect): Effect;
  /** Returns the keys that an effect reads or changes. */
  keysOf?(effect: Effect): readonly KeyName[];
  /** Names a peer in errors. */
  describe?(peer: number): Pick<Replica, "name" | "rack">;
  /** The `ProtocolLevel` that a peer has announced. By default, all peers are assumed to run this version. */
  levelOf?(peer: number): number | undefined;
  /** A number for a peer that is the same on all nodes. By default, the peer numbers are. */
  idOf?(peer: number): number;
  /** False while the datastore is out of service on purpose, which is no fault. */
  isInService?(): boolean;
  onDiscarded?(ids: readonly EntryId[]): void;
  /** Called when replicas may differ in unknown keys, so that a full repair is needed. */
  onMayDiffer?(reason: string): void;
  /** Called when a peer's clock offset exceeds the limit (`isFar`), or has recovered. */
  onClockChange?(peer: number, offsetMs: number, isFar: boolean): void;
}

/** How long `pause` waits for its notice to be sent to the peers. */
const PAUSE_WAIT_MS = 100;
/**
 * How long peers are told to tolerate this node's silence while its datastore runs a long command, such as a script.
 * Logging the result can block this node. In units of `primaryTimeout`.
 */
const LONG_REPLY_TIMEOUTS = 7;

/** True if the log's primary was elected without a majority. */
function isDegraded({ known, replica, statuses }: LogCoordinator): boolean {
  return replica?.isPrimary ? replica.log.epoch.isDegraded : statuses.isDegraded(known.peer);
}

export class RunningLogs implements LogNode, Flushable {
  readonly timings: LogTimings;
  readonly sizes: LogSizes;
  readonly random: Random;
  readonly timestamps: HybridClock;
  readonly clocks: ClockOffsets;
  readonly resyncThrottle: ResyncThrottle;
  readonly keys: KeyNames;
  readonly locks: LockHost | undefined;
  readonly datastoreMemory: DatastoreMemory | undefined;
  readonly evictionSlices: SpacedSlices;
  readonly counters: LogCounters = createCounters();
  readonly origin: number;
  readonly batchedOrigin: number;
  requestBytes = 0;
  self = -1;
  peers: readonly number[] = [];
  now: number;
  isDatastoreDown = false;
  isChangingRing = false;

  readonly #options: RunningLogsOptions;
  readonly #memory: LogMemory;
  readonly #keeper: MemoryKeeper | undefined;
  readonly #replicaSets = new IdMap<LogCoordinator>();
  #replicas: readonly LogReplica[] = [];
  #requestCount = 0;
  #datastoreRestarts: number;
  #isStopped = false;
  /** The cancel functions of the pending `after` tasks. */
  readonly #delayed = new Set<() => void>();
  #stopTimer: (() => void) | undefined;
  /** Logs that have something to do at the end of the tick. */
  #scheduled: Flushable[] = [];
  /** `now` has already been refreshed in this tick. */
  #isAwake = false;
  /** At the last heartbeat, the datastore worked on a long command. */
  #worksLong = false;
  /** The calls of `pause` that have yet to end. One that has run may have begun the next. */
  #pauseCount = 0;
  /** True if an announced pause has taken place since the last heartbeat. */
  #hasPaused = false;

  /** Nodes of other datacenters that have replicas of the same replica sets. */
  #remotePeers: readonly number[] = [];
  readonly #contacts: Contacts;
  readonly health: HealthTable;
  readonly pace: HeartbeatPace;
  readonly #transfers: Transfers;

  constructor(options: RunningLogsOptions) {
    const { clock, random, timings, sizes, datastore } = options;
    this.#options = options;
    this.timings = timings;
    this.sizes = checkSizes(sizes);
    this.keys = options.keys;
    this.locks = options.locks;
    this.resyncThrottle = options.resyncThrottle ?? new ResyncThrottle();
    this.pace = new HeartbeatPace(timings);
    this.#transfers = new Transfers(options.links);
    this.random = random;
    this.timestamps = new HybridClock(clock);
    this.clocks = new ClockOffsets((peer, offsetMs, isFar) => {
      for (const replica of this.#replicas) replica.checkClock();
      options.onClockChange?.(peer, offsetMs, isFar);
    });
    this.#memory = new LogMemory(sizes.log, sizes.keyNames, options.archive);
    this.#datastoreRestarts = datastore.restarts;
    this.datastoreMemory = datastore.memory;
    this.#keeper = datastore.memory && new MemoryKeeper(datastore.memory);
    this.evictionSlices = new SpacedSlices(clock);
    this.now = clock.now();
    this.health = new HealthTable(this);
    this.#contacts = this.health.contacts;
    // 52 random bits: no two processes have the same.
    this.origin = random.below(2 ** 20) * 2 ** 32 + 2 * random.below(2 ** 31);
    this.batchedOrigin = this.origin + 1;
  }

  /**
   * Starts the logs and the timer. `peers` are this datacenter's other nodes; `keys` has each new log's initial keys.
   */
  start(
    self: number,
    peers: readonly number[],
    replicaSets: readonly LogReplicaSet[],
    keys: ReadonlyMap<number, InitialKeys | undefined> = new Map(),
  ): void {
    assert(this.#stopTimer === undefined, "the logs start once");
    this.self = self;
    this.peers = peers;
    for (const peer of peers) this.#contacts.heard(peer, this.now);
    this.use(replicaSets, keys);
    this.#scheduleTimer(this.random.next() * this.timings.heartbeatInterval);
  }
  /** Ends all logs except `ids`. Returns the requests that were blocked in the ended logs. */
  keep(ids: ReadonlySet<number>): WaitingCommand[] {
    const ending = [...this.#replicaSets.values()].filter(({ replicaSet }) => !ids.has(replicaSet.id));
    const waiting = ending.flatMap((coordinator) => coordinator.takeWaiting());
    for (const coordinator of ending) {
      coordinator.stop();
      coordinator.replica?.end();
      this.#replicaSets.delete(coordinator.replicaSet.id);
    }
    this.#setReplicas(this.#replicas.filter(({ replicaSet }) => ids.has(replicaSet.id)));
    return waiting;
  }
  #setReplicas(replicas: readonly LogReplica[]): void {
    this.#replicas = replicas;
    if (this.#keeper !== undefined) this.#keeper.shards = replicas.flatMap(({ memory }) => memory ?? []);
  }
  /** Starts the logs of these replica sets, unless they are already running. */
  use(replicaSets: readonly LogReplicaSet[], keys: ReadonlyMap<number, InitialKeys | undefined>): void {
    const { self } = this;
    this.wake();
    const own = replicaSets.filter(({ replicas }) => replicas.includes(self));
    this.#remotePeers = [...new Set(own.flatMap(({ remote }) => remote.map(({ peer }) => peer)))];
    for (const peer of this.#remotePeers) this.#contacts.add(peer, this.now);
    const members = replicaSets.map(membersOf).filter((members) => members.includes(self));
    this.health.useMembers(replicaSets.flatMap(membersOf), this.#remotePeers);
    this.pace.neighbors = new Set([...members.flat(), ...this.#remotePeers]);
    for (const peer of this.pace.neighbors) this.pace.watch(peer, this.now);
    for (const replicaSet of replicaSets) {
      if (this.#replicaSets.get(replicaSet.id) !== undefined) continue;
      const coordinator = new LogCoordinator(this, replicaSet);
      this.#replicaSets.set(replicaSet.id, coordinator);
      if (!membersOf(replicaSet).includes(self)) continue;
      const datastore = this.#options.datastoreOf(replicaSet);
      const replica = coordinator.replica = new LogReplica(this, replicaSet, datastore, this.#memory, coordinator);
      this.#setReplicas([...this.#replicas, replica]);
      replica.messages = replica.log.observer = this.#options.sourceOf?.(replica);
      if (this.isDatastoreDown) replica.datastoreDown();
      const initial = keys.get(replicaSet.id);
      if (initial === undefined) continue;
      replica.log.begin(initial);
      // Clients are waiting for the first primary.
      if (initial.type === "shared" && replicaSet.replicas[0] === self) this.after(0, () => replica.election.start());
    }
  }
  /** Freezes exactly these logs: they drop messages and ignore the timer. After unfreezing a log, reset all links. */
  freeze(ids: readonly number[]): void {
    for (const coordinator of this.#replicaSets.values()) {
      coordinator.isFrozen = ids.includes(coordinator.replicaSet.id);
      const log = coordinator.replica?.log;
      // The log position that is stored in a Redis server (its journal) lags behind the log in memory. Store it now,
      // because `endsAt` relies on it after a restart.
      if (coordinator.isFrozen && log?.isConsistent) log.confirmApplied();
    }
  }
  /** True if the data of this node is exactly that of the log up to this entry. */
  endsAt({ id, epoch, end }: LogEnd): boolean {
    this.wake();
    const log = this.#replicaSets.get(id)?.replica?.log;
    return log?.isConsistent === true && log.uncertainKeys.length === 0 && log.epoch.epoch === epoch && log.end === end;
  }
  #others(kept: readonly number[]): LogCoordinator[] {
    const ids = new Set(kept);
    return [...this.#replicaSets.values()].filter(({ replicaSet }) => !ids.has(replicaSet.id));
  }
  /** True if no request is in flight, apart from blocked requests and those in the logs `kept`. */
  isIdle(kept: readonly number[]): boolean {
    return this.#others(kept).every(({ isIdle }) => isIdle);
  }
  /** To be called when other nodes have joined the datacenter, or left it. */
  usePeers(peers: readonly number[]): void {
    this.peers = peers;
    for (const peer of peers) this.#contacts.add(peer, this.now);
  }
  /** The last entries of the local logs that a ring change ends; undefined until their replicas are in sync. */
  findEnds(kept: readonly number[], ending: Ending): readonly LogEnd[] | undefined {
    this.wake();
    const canTransactionsEnd = [...this.#replicaSets.values()].every((log) => {
      const { replicas } = log.replicaSet;
      return !isDegraded(log) && 2 * replicas.filter((peer) => !this.isDown(peer)).length > replicas.length;
    });
    const ends = this.#others(kept).flatMap(({ replica }) => replica ?? [])
      .filter(({ isLearner }) => ending.needs(this.self, isLearner))
      .map((replica) => findLogEnd(replica, ending, canTransactionsEnd));
    return ends.every((end) => end !== undefined) ? ends : undefined;
  }
  /** The largest difference between this node's clock and that of a node that is up, ms. */
  get clockOffsetMs(): number {
    return this.clocks.maxOffset([...this.peers, ...this.#remotePeers].filter((peer) => !this.isDown(peer)));
  }
  /** The replicas of this node. */
  get replicas(): readonly LogReplica[] {
    return this.#replicas;
  }
  get isPrimary(): boolean {
    return this.#replicas.some(({ isPrimary, log }) => isPrimary && !log.epoch.isDegraded);
  }
  /** True if all logs other than `kept` have a live primary. */
  hasPrimaries(kept: readonly number[]): boolean {
    return this.#others(kept).every(({ known }) => known.live !== undefined);
  }
  /** This node has all keys of the replica set. */
  isComplete(replicaSet: number): boolean {
    const replica = this.#replicaSets.get(replicaSet)?.replica;
    return replica !== undefined && !this.isDatastoreDown && !replica.log.isCopying &&
      (replica.isPrimary || (replica.role.joinedEpoch >= 0 && replica.log.canVote));
  }
  get areComplete(): boolean {
    return this.#replicas.every(({ replicaSet }) => this.isComplete(replicaSet.id));
  }
  /** The names of the keys that changed since the log of the replica set began; undefined if they aren't known. */
  changedKeys(replicaSet: number): ReadonlySet<string> | undefined {
    return this.#replicaSets.get(replicaSet)?.replica?.log.changedKeys(0);
  }
  /** Stops all logs, and fails their requests. Later messages are ignored. */
  stop(): void {
    this.#isStopped = true;
    this.#stopTimer?.();
    for (const coordinator of this.#replicaSets.values()) coordinator.stop();
    for (const cancel of this.#delayed) cancel();
    for (const { log, primary } of this.#replicas) {
      primary.followers.closeResyncs();
      log.close();
    }
  }

  /** Runs a client's command on the replica set of its keys. Returns its id, for `cancel`. */
  submit(replicaSet: number, command: ClientCommand, level: Consistency, sink: LogRequestSink): RequestId {
    this.wake();
    const coordinator = this.#replicaSets.get(replicaSet);
    assert(coordinator !== undefined, "a request goes to a replica set that has a log");
    return coordinator.submit(command, level, sink);
  }
  /** Runs a borrowed command at the primary, in a batch. `sink` receives the outcome together with `target`. */
  submitBatched(replicaSet: number, command: ClientCommand, level: Consistency, sink: ReplySink, target: number): void {
    if (!this.#isAwake) {
      if (this.#scheduled.length === 0) this.#options.tick.schedule(this);
      this.#isAwake = true;
      this.wake();
    }
    this.#replicaSets.get(replicaSet)!.batched.add(command, level, sink, target);
  }
  understands(peer: number, level: number): boolean {
    return this.#options.levelOf === undefined || (this.#options.levelOf(peer) ?? 0) >= level;
  }
  describe(peer: number): Pick<Replica, "name" | "rack"> {
    return this.#options.describe?.(peer) ?? { name: `node ${peer}` };
  }
  idOf(peer: number): number {
    return this.#options.idOf?.(peer) ?? peer;
  }
  leavesBehind(peer: number): boolean {
    return this.replicas.some(({ primary }) => primary.followers.isLeftBehind(peer));
  }
  isError(bytes: Uint8Array, start: number, end: number): boolean {
    return this.#options.isError(bytes, start, end);
  }
  isFull(error: Reply): boolean {
    return this.#options.isFull(error);
  }
  lateForm(effect: Effect): Effect {
    return this.#options.lateForm?.(effect) ?? effect;
  }
  keysOf(effect: Effect): readonly KeyName[] {
    return this.#options.keysOf?.(effect) ?? [];
  }
  /** Unblocks a blocked command (`CommandKind.Block`). Its sink still receives a reply. */
  cancel(replicaSet: number, id: RequestId): void {
    this.wake();
    this.#replicaSets.get(replicaSet)?.cancel(id);
  }

  /** The object that routes a replica set's requests to its primary; undefined if the set has no log. */
  coordinatorOf(replicaSet: number): LogCoordinator | undefined {
    return this.#replicaSets.get(replicaSet);
  }

  /** The peer that is the primary of a replica set; undefined if it is unknown or down. */
  primaryOf(replicaSet: number): number | undefined {
    return this.#replicaSets.get(replicaSet)?.known.live;
  }

  // ---- Time
  /**
   * Refreshes the time and the datastore's state. Every event calls it first, including asynchronous datastore replies.
   * It also detects a long pause of this process, after which silent peers aren't necessarily down, and another replica
   * may have become the primary.
   */
  wake(): void {
    const now = this.#options.clock.now();
    const pause = now - this.now;
    const wasPaused = pause > this.timings.primaryTimeout / 2;
    this.now = now;
    this.timestamps.refresh();
    // Even after a short pause, the datastore's replies may be waiting unread.
    if (pause > 2 * this.timings.heartbeatInterval) {
      for (const { datastore } of this.#replicas) datastore.paused();
    }
    if (wasPaused) {
      this.#contacts.paused(now);
      for (const replica of this.#replicas) replica.paused();
      for (const { primary } of this.#replicas) primary.transactions.prolong();
    }
    this.#checkDatastore();
  }
  measure(task: () => void): number {
    const startedAt = this.#options.clock.now();
    task();
    return this.#options.clock.now() - startedAt;
  }
  runSlice(step: Step): boolean {
    return runSlice(step, this.#options.clock);
  }
  after(ms: number, task: () => void): void {
    if (this.#isStopped) return;
    const cancel = this.#options.clock.after(ms, () => {
      this.#delayed.delete(cancel);
      this.wake();
      task();
    });
    this.#delayed.add(cancel);
  }
  #scheduleTimer(ms: number): void {
    const now = this.#options.clock.now();
    const busyMs = this.#contacts.expectTick(now, ms);
    if (busyMs > 0) { for (const { datastore } of this.#replicas) datastore.paused(busyMs); }
    this.#stopTimer = this.#options.clock.after(ms, () => {
      this.#scheduleTimer(this.timings.heartbeatInterval);
      this.wake();
      this.#tick(Math.max(0, this.now - now - ms));
    });
  }
  #tick(lateMs: number): void {
    const { patience = 0 } = this.#options.datastore;
    if (this.#datastoreSilence > Math.max(this.timings.primaryTimeout / 2, patience)) this.#setDatastoreDown(true);
    const isDown = (peer: number) => this.isDown(peer);
    this.#checkHealth(lateMs);
    this.pace.findLosses(this.peers, isDown, this.now);
    this.#sendHeartbeats(false);
    // Logging the effects of a long script can block this node too, so warn the peers in advance.
    const worksLong = patience > 0 && !this.isDatastoreDown && this.#datastoreSilence >= this.timings.heartbeatInterval;
    if (worksLong || this.#worksLong) {
      this.#tellPause(worksLong ? LONG_REPLY_TIMEOUTS * this.timings.primaryTimeout : 0);
    }
    this.#worksLong = worksLong;
    this.#transfers.tick(this.peers, this.now, this.timings.heartbeatInterval);
    for (const coordinator of this.#replicaSets.values()) if (!coordinator.isFrozen) coordinator.resend(isDown);
    for (const replica of this.#replicas) if (!replica.coordinator.isFrozen) replica.tick();
    if (this.datastoreMemory?.relieve()) this.#options.tick.schedule(this);
    this.#keeper?.tick();
    this.#trimLogs();
  }
  #checkHealth(lateMs: number): void {
    const { clock, datastore: { disk, patience = 0 }, isInService } = this.#options;
    let [datastoreMs, calls] = [patience > 0 ? 0 : Infinity, 0];
    for (const { datastore } of this.#replicas) {
      datastoreMs = Math.min(datastoreMs, datastore.takeFastestMs());
      calls += datastore.callCount;
    }
    const isDatastoreDown = this.isDatastoreDown && isInService?.() !== false;
    const sample = { cpuMs: clock.cpuMs?.() ?? 0, disk, isDatastoreDown, datastoreMs, calls };
    this.health.tick(sample, lateMs, this.#hasPaused);
    this.#hasPaused = false;
    for (const peer of this.peers) this.#checkLink(peer);
    for (const peer of this.#remotePeers) this.#checkLink(peer);
  }
  #checkLink(peer: number): void {
    const reason = this.health.takeReset(peer);
    if (reason !== undefined) this.#options.links.reset?.(peer, reason);
  }
  /** Sends the heartbeats that are due, or all of them if `isUrgent`. */
  #sendHeartbeats(isUrgent: boolean): void {
    for (const peer of this.peers) this.#sendHeartbeat(peer, isUrgent);
    for (const peer of this.#remotePeers) this.#sendHeartbeat(peer, isUrgent);
  }
  #sendHeartbeat(peer: number, isUrgent: boolean): void {
    const pace = this.pace.next(peer, this.peers.length, this.now, isUrgent);
    if (pace === undefined) return;
    const clock = this.clocks.readingFor(peer, this.timestamps.wall);
    const { isDatastoreDown } = this;
    const report = this.health.takeReportFor(peer);
    const echo = this.#contacts.echoFor(peer, this.now);
    this.#options.links.sendHeartbeat(peer, { type: "heartbeat", isDatastoreDown, clock, pace, echo, report });
  }

  schedule(item: Flushable): void {
    if (this.#scheduled.length === 0 && !this.#isAwake) this.#options.tick.schedule(this);
    this.#scheduled.push(item);
  }
  flush(): void {
    if (this.#isStopped) return;
    this.#isAwake = false;
    this.wake();
    this.#keeper?.flush();
    const items = this.#scheduled;
    this.#scheduled = [];
    for (const item of items) item.flush();
    this.#trimLogs();
  }
  #trimLogs(): void {
    if (this.#memory.isFull) this.#memory.trim(this.#replicas.map(({ log }) => log));
  }

  // ---- The datastore
  #checkDatastore(): void {
    const { isServing, restarts } = this.#options.datastore;
    if (restarts !== this.#datastoreRestarts) {
      this.#datastoreRestarts = restarts;
      this.#setDatastoreDown(true);
      for (const replica of this.#replicas) replica.datastoreRestarted();
    }
    if (!isServing) this.#setDatastoreDown(true);
    // A datastore that was silent is up again once it has answered all pending calls.
    else if (this.isDatastoreDown) this.#setDatastoreDown(this.#replicas.some(({ datastore }) => datastore.isBusy));
  }
  get #datastoreSilence(): number {
    return this.#replicas.reduce((silence, { datastore }) => Math.max(silence, datastore.silence), 0);
  }
  #setDatastoreDown(isDown: boolean): void {
    if (isDown === this.isDatastoreDown) return;
    this.isDatastoreDown = isDown;
    for (const replica of this.#replicas) {
      if (isDown) replica.datastoreDown();
      else replica.datastoreUp();
    }
    this.#sendHeartbeats(true);
  }

  // ---- Peers
  isDown(peer: number): boolean {
    return peer === this.self ? this.isDatastoreDown : this.#contacts.isDown(peer, this.now);
  }
  unsentBytes(peer: number): number {
    return this.#options.links.unsentBytes(peer);
  }
  sentBytes(peer: number): number {
    return this.#options.links.sentBytes(peer);
  }
  send(peer: number, replicaSet: LogReplicaSet, message: Message): void {
    // Sending a message means that this node depends on the peer, so both exchange heartbeats at the full rate for a
    // while. A status is the exception: it is broadcast to all nodes, and needs no answer.
    if (message.type !== "status") this.pace.watch(peer, this.now);
    this.#options.links.send(peer, replicaSet.id, message);
  }
  onDiscarded(ids: readonly EntryId[]): void {
    this.#options.onDiscarded?.(ids);
  }
  onMayDiffer(reason: string): void {
    this.#options.onMayDiffer?.(reason);
  }
  nextRequestId(): RequestId {
    return { origin: this.origin, number: this.#requestCount++ };
  }

  /**
   * Handles a new connection to or from the peer. Messages in flight on the old one, in either direction, are lost. An
   * outbound connection is no sign of life: the kernel of a frozen node accepts it, and so may another node.
   */
  opened(peer: number, isInbound = true): void {
    if (this.#isStopped) return;
    this.wake();
    this.health.opened(peer, isInbound);
    if (isInbound) this.#heard(peer);
    this.#transfers.onMessage(peer);
    this.pace.forget(peer);
    if (this.peers.includes(peer)) { for (const coordinator of this.#replicaSets.values()) coordinator.opened(peer); }
    else for (const { datacenters } of this.#replicas) datacenters.opened(peer);
  }
  /** Resends the primaries' statuses to a peer that has just started its logs, and dropped the earlier ones. */
  begun(peer: number): void {
    if (this.#isStopped || !this.peers.includes(peer)) return;
    for (const replica of this.#replicas) if (replica.isPrimary) replica.sendStatus(peer);
  }
  /** Marks a peer as down because it refuses connections. Everything that it sent has been received. */
  closed(peer: number): void {
    if (this.#isStopped) return;
    this.wake();
    this.#contacts.refused(peer, this.now);
    this.pace.forget(peer);
    this.#lost(peer);
  }
  #lost(peer: number): void {
    for (const replica of this.#replicas) replica.lost(peer);
    for (const coordinator of this.#replicaSets.values()) coordinator.resend((node) => node === peer);
  }
  #heard(peer: number): void {
    this.wake();
    if (this.#contacts.heard(peer, this.now)) this.#sendHeartbeat(peer, true);
  }
  /** Counts a chunk of a large message as a sign of life, because heartbeats are queued after that message. */
  onPart(peer: number): void {
    if (this.#isStopped) return;
    this.#heard(peer);
    this.#transfers.onPart(peer, this.now);
  }
  isTransferring(peer: number): boolean {
    return this.#transfers.has(peer);
  }
  isPaused(peer: number): boolean {
    return this.#contacts.isPaused(peer, this.now);
  }
  expectSilence(peer: number, ms: number): void {
    this.#contacts.expectSilence(peer, this.now, ms);
  }
  onHeartbeat(peer: number, heartbeat: Heartbeat): void {
    if (this.#isStopped) return;
    const { clock, pace } = heartbeat;
    this.#heard(peer);
    this.#transfers.onMessage(peer);
    if (this.pace.receive(peer, pace, this.now)) this.#sendHeartbeat(peer, true);
    if (clock !== undefined) this.clocks.receive(peer, clock, this.timestamps.wall);
    const hadDatastore = this.#contacts.hasDatastore(peer);
    this.health.onHeartbeat(peer, heartbeat);
    if (hadDatastore && heartbeat.isDatastoreDown) this.#lost(peer);
    for (const { statuses, isFrozen } of this.#replicaSets.values()) if (!isFrozen) statuses.consider(peer);
  }
  onPause(peer: number, ms: number): void {
    if (this.#isStopped) return;
    this.#heard(peer);
    this.#contacts.pauses(peer, this.now, ms);
  }
  /** Tells the other nodes that this one may be silent for `ms`, and then calls `run` as an event of its own. */
  pause(ms: number, run: () => void): void {
    const peers = [...this.peers, ...this.#remotePeers];
    this.#pauseCount++;
    this.#tellPause(ms);
    const deadline = this.now + PAUSE_WAIT_MS;
    const runWhenSent = () => {
      const isSent = peers.every((peer) => this.isDown(peer) || this.unsentBytes(peer) === 0);
      if (!isSent && this.now < deadline) return this.after(1, runWhenSent);
      const { now } = this;
      this.#hasPaused = true;
      run();
      this.wake();
      // The pause doesn't count toward the timeouts of this node's own requests and locks.
      if (this.now - now > this.timings.heartbeatInterval) {
        for (const coordinator of this.#replicaSets.values()) coordinator.onBusy();
        for (const { primary } of this.#replicas) primary.transactions.prolong();
      }
      this.#tellPause(--this.#pauseCount === 0 ? 0 : ms);
    };
    this.after(0, runWhenSent);
  }
  #tellPause(ms: number): void {
    for (const peer of [...this.peers, ...this.#remotePeers]) this.#options.links.sendPause(peer, ms);
  }
  receive(peer: number, replicaSet: number, message: Message): void {
    if (this.#isStopped) return;
    this.#heard(peer);
    this.#transfers.onMessage(peer);
    const coordinator = this.#replicaSets.get(replicaSet);
    if (coordinator === undefined || coordinator.isFrozen) return;
    if (!this.peers.includes(peer)) return coordinator.replica?.datacenters.receive(peer, message);
    switch (message.type) {
      case "request":
        return coordinator.onRequest(peer, message);
      case "retry":
        return coordinator.onRequest(peer, { ...message, type: "request" });
      case "recorded": {
        const command = { ...message.command, isRecorded: true };
        return coordinator.onRequest(peer, { ...message, type: "request", command });
      }
      case "detailed": {
        const { isRecorded, client, deadline } = message;
        const command = { ...message.command, isRecorded, client, deadline };
        return coordinator.onRequest(peer, { ...message, type: "request", command });
      }
      case "requests":
        return coordinator.onRequests(peer, message);
      case "reply":
        return coordinator.onReply(peer, message);
      case "replies":
        return coordinator.onReplies(peer, message);
      case "appendOwn":
        return coordinator.onAppendOwn(peer, message);
      case "readOwn":
        return coordinator.onReadOwn(peer, message);
      case "read":
        return coordinator.onRead(peer, message);
      case "busy":
        return coordinator.onBusy();
      case "status":
        coordinator.replica?.memory?.onStatus(peer, message.memory);
        this.#keeper?.usePeerLimits();
        return coordinator.statuses.receive(peer, message);
      default:
        coordinator.replica?.receive(peer, message);
    }
  }
}
