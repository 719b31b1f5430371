/**
 * Runs the replication logs of a node: starts them, gives them clients' requests, and drives them with one timer and
 * one flush per tick. The other jobs have their parts in running/.
 */
import { inheritanceOf } from "../cluster/epochs.ts";
import { assert, halt } from "../../lib/assert.ts";
import { LARGE_BYTES } from "../../lib/large_buffers.ts";
import type { Flushable } from "../../system/clock.ts";
import type { Consistency } from "../../pipeline/consistency.ts";
import type { ClientCommand } from "../../effects/effect.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import type { ReplySink } from "../../pipeline/reply.ts";
import { LogCoordinator } from "../requests/log_coordinator.ts";
import { Backlogs } from "./backlogs.ts";
import { BacklogFiles } from "../log/backlog_files.ts";
import { BacklogFolder } from "../log/backlog_folder.ts";
import { LogMemory } from "../log/log_memory.ts";
import { type InitialKeys, type LogReplicaSet, membersOf } from "../cluster/log_types.ts";
import { LogReplica } from "../replica/log_replica.ts";
import type { LogRequestSink } from "../requests/pending_request.ts";
import { EndingLogs } from "./ending_logs.ts";
import { Heartbeats } from "./heartbeats.ts";
import { LogHost } from "./log_host.ts";
import { LogTable } from "./log_table.ts";
import type { RunningLogsOptions } from "./options.ts";
import { PeerInput } from "./peer_input.ts";

/**
 * How long a large entry may take to reach other datacenters before it is dropped from memory, in `primaryTimeout`s.
 */
const LARGE_TIMEOUTS = 30;

export class RunningLogs implements Flushable {
  readonly table: LogTable;
  readonly node: LogHost;
  readonly heartbeats: Heartbeats;
  readonly input: PeerInput;
  readonly ending: EndingLogs;
  readonly backlogFolder: BacklogFolder | undefined;
  readonly backlogs: Backlogs;
  isStopped = false;

  readonly #options: RunningLogsOptions;
  readonly #memory: LogMemory;
  #replicaSets: readonly LogReplicaSet[] = [];
  #datastoreRestarts: number;
  /** The cancel functions of the pending `after` tasks. */
  readonly #delayed = new Set<() => void>();
  #stopTimer: (() => void) | undefined;
  /** Logs that have something to do at the end of the tick. */
  #scheduled: Flushable[] = [];
  /** `now` has already been refreshed in this tick. */
  #isAwake = false;
  /** The size of the logs after the last trim. */
  #trimmedBytes = 0;
  /** The size of the last large entry, until when it may exceed the logs' memory. */
  #large = { bytes: 0, until: 0 };

  constructor(options: RunningLogsOptions) {
    const { sizes, datastore } = options;
    this.#options = options;
    const table = this.table = new LogTable(datastore.memory);
    const node = this.node = new LogHost(options, table, { after: this.#after, schedule: this.#schedule });
    this.heartbeats = new Heartbeats(options, node, table, this);
    this.input = new PeerInput(node, table, this.heartbeats, this);
    this.ending = new EndingLogs(node, table, this);
    this.#memory = new LogMemory(sizes.log, sizes.keyNames, options.archive);
    const folder = this.backlogFolder = options.backlog && new BacklogFolder(options.backlog);
    const mayCompact = () => options.mayCompact?.() !== false;
    this.backlogs = new Backlogs({
      node,
      folder,
      archive: options.archive,
      replicas: () => table.replicas,
      mayCompact,
    });
    this.#datastoreRestarts = datastore.restarts;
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
    this.node.self = self;
    this.node.peers = peers;
    for (const peer of peers) this.node.health.contacts.heard(peer, this.node.now);
    this.use(replicaSets, keys);
    this.#scheduleTimer(this.node.random.next() * this.node.timings.heartbeatInterval);
  }
  /** Starts the logs of these shards, unless they are already running. */
  use(replicaSets: readonly LogReplicaSet[], keys: ReadonlyMap<number, InitialKeys | undefined>): void {
    const { node, table, node: { self } } = this;
    this.wake();
    this.#replicaSets = replicaSets;
    node.health.useMembers(replicaSets.flatMap(membersOf));
    this.#findNeighbors();
    for (const replicaSet of replicaSets) {
      if (table.coordinatorOf(replicaSet.id) !== undefined) continue;
      const coordinator = new LogCoordinator(node, replicaSet);
      table.add(coordinator);
      if (!membersOf(replicaSet).includes(self)) continue;
      const datastore = this.#options.datastoreOf(replicaSet);
      const replica = new LogReplica(
        node,
        replicaSet,
        datastore,
        this.#memory,
        coordinator,
        this.#options.halt ?? halt,
        this.backlogFolder && replicaSet.remote.length > 0
          ? new BacklogFiles(this.backlogFolder, replicaSet.id)
          : undefined,
      );
      coordinator.replica = replica;
      table.addReplica(replica);
      replica.messages = replica.log.observer = this.#options.sourceOf?.(replica);
      if (node.isDatastoreDown) replica.datastoreDown();
      const initial = keys.get(replicaSet.id);
      if (initial === undefined) continue;
      const { remote, names = [] } = replicaSet;
      replica.log.begin(initial, initial.isMarked && remote.length > 0 ? names.map((_, i) => inheritanceOf(i)) : []);
      replica.datacenters.onFollowed();
      // Clients are waiting for the first primary.
      if (initial.type === "shared" && replicaSet.replicas[0] === self) this.#after(0, () => replica.election.start());
    }
    this.backlogFolder?.keepOnly(table.replicas.map(({ replicaSet }) => replicaSet.id));
    this.#addRemote();
  }
  #findNeighbors(): void {
    const { node, node: { self } } = this;
    const own = this.#replicaSets.filter(({ replicas }) => replicas.includes(self));
    node.remotePeers = [...new Set([...own.flatMap(({ remote }) => remote.map(({ peer }) => peer)), ...node.guests])];
    for (const peer of node.remotePeers) node.health.contacts.add(peer, node.now);
    const members = this.#replicaSets.map(membersOf).filter((members) => members.includes(self));
    node.pace.neighbors = new Set([...members.flat(), ...node.remotePeers]);
    node.pace.remote = new Set(node.remotePeers);
    for (const peer of node.pace.neighbors) node.pace.watch(peer, node.now);
  }
  /** Exchanges requests with these nodes of other datacenters, for the keys that have a home. */
  useGuests(guests: readonly number[]): void {
    const { node, node: { guests: known } } = this;
    if (guests.join() === known.join()) return;
    this.wake();
    node.guests = guests;
    // They have had no reason to send heartbeats so far.
    for (const peer of guests) if (!node.remotePeers.includes(peer)) node.health.contacts.heard(peer, node.now);
    this.#findNeighbors();
    this.#addRemote();
    for (const peer of guests) if (!known.includes(peer)) this.input.begun(peer);
  }
  #addRemote(): void {
    const { node, table } = this;
    for (const { id, remote, names } of node.guests.length === 0 ? [] : this.#replicaSets) {
      if (table.remoteOf(id).length > 0) continue;
      const coordinators = [...Map.groupBy(remote, ({ datacenter }) => datacenter)].map(([datacenter, replicas]) => {
        const replicaSet = { id, datacenter, replicas: replicas.map(({ peer }) => peer), remote: [] };
        const coordinator = new LogCoordinator(node, replicaSet, names![datacenter]);
        coordinator.isFrozen = table.coordinatorOf(id)!.isFrozen;
        return coordinator;
      });
      table.addRemote(id, coordinators);
    }
  }
  /** To be called when other nodes have joined the datacenter, or left it. */
  usePeers(peers: readonly number[]): void {
    this.node.peers = peers;
    for (const peer of peers) this.node.health.contacts.add(peer, this.node.now);
  }
  /** Stops all logs, and fails their requests. Later messages are ignored. */
  stop(): void {
    this.isStopped = true;
    this.#stopTimer?.();
    for (const coordinator of this.table.withRemote()) coordinator.stop();
    for (const cancel of this.#delayed) cancel();
    for (const { log, primary } of this.table.replicas) {
      primary.followers.closeResyncs();
      log.close();
    }
  }

  /** Runs a client's command on the shard of its keys, here or at their `home`. Returns its id, for `cancel`. */
  submit(
    replicaSet: number,
    command: ClientCommand,
    level: Consistency,
    sink: LogRequestSink,
    home?: string,
  ): RequestId {
    this.wake();
    const coordinator = this.table.coordinatorOf(replicaSet, home);
    assert(coordinator !== undefined, "a request goes to a shard that has a log");
    return coordinator.submit(command, level, sink);
  }
  /** Runs a borrowed command at the primary, in a batch. `sink` receives the outcome together with `target`. */
  submitBatched(
    replicaSet: number,
    command: ClientCommand,
    level: Consistency,
    sink: ReplySink,
    target: number,
    home?: string,
  ): void {
    if (!this.#isAwake) this.#wakeForTick();
    this.table.coordinatorOf(replicaSet, home)!.batched.add(command, level, sink, target);
  }
  /** See `Primary.beginLeasedRead`. */
  beginLeasedRead(replicaSet: number): boolean {
    const coordinator = this.table.coordinatorOf(replicaSet);
    if (coordinator?.replica?.isPrimary !== true || coordinator.isFrozen || !this.node.usesLeases) return false;
    if (!this.#isAwake) this.#wakeForTick();
    return coordinator.replica.primary.beginLeasedRead();
  }
  #wakeForTick(): void {
    if (this.#scheduled.length === 0) this.#options.tick.schedule(this);
    this.#isAwake = true;
    this.wake();
  }
  /** Unblocks a blocked command (`CommandKind.Block`). Its sink still receives a reply. */
  cancel(replicaSet: number, id: RequestId): void {
    this.wake();
    this.table.coordinatorOf(replicaSet)?.cancel(id);
    for (const coordinator of this.table.remoteOf(replicaSet)) coordinator.cancel(id);
  }

  // ---- Time
  /**
   * Refreshes the time and the datastore's state. Every event calls it first, including asynchronous datastore replies.
   * It also detects a long pause of this process, after which silent peers aren't necessarily down, and another replica
   * may have become the primary.
   */
  wake(): void {
    const now = this.#options.clock.now();
    const pause = now - this.node.now;
    const wasPaused = pause > this.node.timings.primaryTimeout / 2;
    this.node.now = now;
    this.node.timestamps.refresh();
    // Even after a short pause, the datastore's replies may be waiting unread.
    if (pause > 2 * this.node.timings.heartbeatInterval) {
      for (const { datastore } of this.table.replicas) datastore.paused();
    }
    if (wasPaused) {
      this.node.health.contacts.paused(now);
      for (const replica of this.table.replicas) replica.paused();
      for (const { primary } of this.table.replicas) primary.transactions.prolong();
    }
    this.#checkDatastore();
  }
  /** To be called when the datastore has finished an fsync. */
  synced(): void {
    if (this.isStopped) return;
    this.wake();
    for (const replica of this.table.replicas) replica.synced();
  }
  readonly #after = (ms: number, task: () => void): void => {
    if (this.isStopped) return;
    const cancel = this.#options.clock.after(ms, () => {
      this.#delayed.delete(cancel);
      this.wake();
      task();
    });
    this.#delayed.add(cancel);
  };
  #scheduleTimer(ms: number): void {
    const now = this.#options.clock.now();
    const busyMs = this.node.health.contacts.expectTick(now, ms);
    if (busyMs > 0) { for (const { datastore } of this.table.replicas) datastore.paused(busyMs); }
    this.#stopTimer = this.#options.clock.after(ms, () => {
      this.#scheduleTimer(this.node.timings.heartbeatInterval);
      this.wake();
      this.#tick(Math.max(0, this.node.now - now - ms));
    });
  }
  #tick(lateMs: number): void {
    const { patience = 0 } = this.#options.datastore;
    const { timings, transfers } = this.node;
    if (this.table.datastoreSilence > Math.max(timings.primaryTimeout / 2, patience)) this.#setDatastoreDown(true);
    this.heartbeats.tick(lateMs);
    transfers.tick([...this.node.peers, ...this.node.guests], this.node.now, timings.heartbeatInterval);
    const isDown = (peer: number) => this.node.isDown(peer);
    for (const coordinator of this.table.withRemote()) if (!coordinator.isFrozen) coordinator.resend(isDown);
    for (const replica of this.table.replicas) if (!replica.coordinator.isFrozen) replica.tick();
    this.node.accepted = this.backlogs.tick();
    for (const { room } of this.table.replicas) room.updateAccepted();
    // A guest's primary would evict the keys of another datacenter.
    this.node.datastoreMemory?.postponeEvictions(this.node.eviction?.isGuest === true);
    if (this.node.datastoreMemory?.relieve()) this.#options.tick.schedule(this);
    this.table.keeper?.tick();
    this.#trimLogs();
  }

  readonly #schedule = (item: Flushable): void => {
    if (this.#scheduled.length === 0 && !this.#isAwake) this.#options.tick.schedule(this);
    this.#scheduled.push(item);
  };
  flush(): void {
    if (this.isStopped) return;
    this.#isAwake = false;
    this.wake();
    this.table.keeper?.flush();
    const items = this.#scheduled;
    this.#scheduled = [];
    for (const item of items) item.flush();
    this.#trimLogs();
  }
  #trimLogs(): void {
    const { now, remotePeers, timings } = this.node;
    const memory = this.#memory;
    const addedBytes = memory.bytes - this.#trimmedBytes;
    // Until other datacenters have a large entry, dropping it would write it to the backlog, and read it again.
    if (addedBytes >= LARGE_BYTES && remotePeers.length > 0) {
      this.#large = { bytes: addedBytes, until: now + LARGE_TIMEOUTS * timings.primaryTimeout };
    }
    const extraBytes = now < this.#large.until ? this.#large.bytes : 0;
    if (memory.isFull) memory.trim(this.table.replicas.map(({ log }) => log), extraBytes);
    this.#trimmedBytes = memory.bytes;
  }

  // ---- The datastore
  #checkDatastore(): void {
    const { isServing, restarts } = this.#options.datastore;
    if (restarts !== this.#datastoreRestarts) {
      this.#datastoreRestarts = restarts;
      this.#setDatastoreDown(true);
      for (const replica of this.table.replicas) replica.datastoreRestarted();
    }
    if (!isServing) this.#setDatastoreDown(true);
    // A datastore that was silent is up again once it has answered all pending calls.
    else if (this.node.isDatastoreDown) {
      this.#setDatastoreDown(this.table.replicas.some(({ datastore }) => datastore.isBusy));
    }
  }
  #setDatastoreDown(isDown: boolean): void {
    if (isDown === this.node.isDatastoreDown) return;
    this.node.isDatastoreDown = isDown;
    for (const replica of this.table.replicas) {
      if (isDown) replica.datastoreDown();
      else replica.datastoreUp();
    }
    this.heartbeats.sendAll(true);
  }
}
