/**
 * This node's replica of one shard. It connects the parts that implement the shard's replication log:
 *
 *     client -> LogCoordinator -> primary.ts: run the command, log its effects, reply when the level is met
 *                                       |  append                          ^  ack
 *                                       v                                  |
 *                                     follower.ts: apply entries in order, acknowledge
 *
 *     role.ts               the replica's role: alone, joining, a follower or the primary
 *     election.ts           a replica without a primary asks the others for a higher epoch
 *     witnesses.ts          the peers notice when this replica has gone back in time
 *     catch_up.ts           a replica joins a new primary: it sends its divergent entries, and receives what it missed
 *     datastore_link.ts     the datastore, which may answer later
 *     guarded_link.ts       what follows an exception while the data is ahead of the log
 *     disk_room.ts          which writes the disks of a majority have room for
 *     eviction/             evicts keys, or refuses writes, for the replica with the least memory
 *     log/stored_log.ts     the log, and the persistent election state
 *     log/merge.ts          merges divergent entries into the primary's log
 *     datacenters/          the primary pulls the entries of other datacenters, and sends them its own
 *
 * None of these parts uses a socket, a clock or a promise: running_logs.ts calls them with messages and time.
 */
import type { KeyName } from "../../effects/effect.ts";
import type { ReplicaDatastore } from "../../effects/replica_datastore.ts";
import { assert } from "../../lib/assert.ts";
import { majority } from "../../pipeline/consistency.ts";
import { type LogReplicaSet, membersOf } from "../cluster/log_types.ts";
import type { BacklogFiles } from "../log/backlog_files.ts";
import type { LogMemory } from "../log/log_memory.ts";
import { StoredLog } from "../log/stored_log.ts";
import type { Message } from "../messages/messages.ts";
import { GuardedLink } from "./base/guarded_link.ts";
import type { KnownPrimary } from "./base/known_primary.ts";
import { LeasePromise } from "./base/lease_promise.ts";
import { LocalReads } from "./base/local_reads.ts";
import type { LogNode } from "./base/log_node.ts";
import { RequestSources } from "./base/request_sources.ts";
import { Role, RoleKind } from "./base/role.ts";
import type { ReplicaCoordinator, ReplicaMessages, SharedReplica } from "./base/shared.ts";
import { Datacenters } from "./datacenters/datacenters.ts";
import { ShardMemory } from "./eviction/shard_memory.ts";
import { CatchUp } from "./follower/catch_up.ts";
import { Election } from "./follower/election.ts";
import { Follower } from "./follower/follower.ts";
import { Witnesses } from "./follower/witnesses.ts";
import { DiskRoom } from "./primary/disk_room.ts";
import { Primary } from "./primary/primary.ts";
import { forGuest, GuestValues } from "./residency/guests.ts";

/** A datastore that was full counts as full for this long, in units of `primaryTimeout`. */
const FULL_TIMEOUTS = 5;

export class LogReplica implements SharedReplica {
  readonly node: LogNode;
  readonly replicaSet: LogReplicaSet;
  readonly peers: readonly number[];
  readonly majority: number;
  readonly isLearner: boolean;
  readonly log: StoredLog;
  readonly datastore: GuardedLink;
  readonly room: DiskRoom;
  /** Undefined in front of a server. */
  readonly memory: ShardMemory | undefined;
  readonly known: KnownPrimary;
  readonly coordinator: ReplicaCoordinator;

  readonly primary: Primary = new Primary(this);
  readonly follower: Follower = new Follower(this);
  readonly election: Election = new Election(this);
  readonly catchUp: CatchUp = new CatchUp(this);
  readonly leasePromise: LeasePromise = new LeasePromise(this);
  readonly reads: LocalReads = new LocalReads(this);
  readonly witnesses: Witnesses;
  readonly datacenters: Datacenters;

  readonly role: Role = new Role();
  readonly sources: RequestSources;
  messages: ReplicaMessages | undefined;
  round = 0;
  /** When its datastore last refused a write because its memory or disk is full. */
  #refusedAt = -Infinity;
  /** The value of `isUnfit` that was last sent to a peer. */
  #wasReportedUnfit = false;
  /** Peers that don't know the current status. */
  #statusIsDueTo: readonly number[] = [];
  #flushIsDue = false;
  /** The log's `durableEnd` at the last call of `synced`. */
  #durableEnd = 0;
  /**
   * True after a restart, which can lose the server's last notifications of expired keys. Catching up with a primary
   * repairs that.
   */
  #mayLackEvents: boolean;
  readonly #guestValues = new GuestValues(this);

  constructor(
    node: LogNode,
    replicaSet: LogReplicaSet,
    datastore: ReplicaDatastore,
    memory: LogMemory,
    coordinator: ReplicaCoordinator,
    halt: (error: unknown) => void,
    files?: BacklogFiles,
  ) {
    this.node = node;
    this.replicaSet = replicaSet;
    this.peers = replicaSet.replicas.filter((peer) => peer !== node.self);
    this.majority = majority(replicaSet.replicas.length);
    this.isLearner = replicaSet.learners?.includes(node.self) === true;
    this.log = new StoredLog(datastore, memory, files);
    this.log.needsNames = (position) => this.#mayBeLacked(position);
    this.datastore = new GuardedLink(datastore, () => node.now, { damaged: (keys) => this.#damaged(keys), halt });
    this.room = new DiskRoom(this, datastore.disk);
    const { datastoreMemory } = node;
    this.memory = datastore.memory && datastoreMemory && new ShardMemory(this, datastore.memory, datastoreMemory);
    this.coordinator = coordinator;
    this.sources = new RequestSources(replicaSet.replicas, node.sizes.moves);
    this.known = coordinator.known;
    this.witnesses = new Witnesses(this);
    this.datacenters = new Datacenters(this);
    this.#mayLackEvents = this.#hasServerData;
    node.timestamps.observe(this.log.baseAtEnd.timestamp);
  }

  get #hasServerData(): boolean {
    return this.datastore.deletesExpired && this.log.end + this.log.uncertainKeys.length > 0;
  }
  get isPrimary(): boolean {
    return this.role.kind === RoleKind.Primary;
  }
  get remembersRequests(): boolean {
    return this.remembersSince(Infinity);
  }
  /**
   * True if the log reaches back far enough to deduplicate a request that was first sent at `wall`. The request is
   * assumed to be at least one request timeout old, and another timeout is allowed for clock skew.
   */
  remembersSince(wall: number): boolean {
    const { log, node: { timestamps, timings: { requestTimeout } } } = this;
    const forgotten = Math.max(log.forgottenRequests, log.lostRequestsAt);
    const age = Math.max(requestTimeout, timestamps.wall - wall);
    return forgotten === 0 || timestamps.ageOf(forgotten) >= age + requestTimeout;
  }

  /**
   * True if a replica may later need a partial resync for the entries up to this position, so that the names of their
   * keys must be kept when the entries are dropped. A follower doesn't know the progress of the others, and assumes
   * that they have the entries while they are up and can vote. If that is wrong, the cost is a full resync.
   */
  #mayBeLacked(position: number): boolean {
    const { log, node, peers, datastore, coordinator: { statuses }, replicaSet: { remote, learners = [] } } = this;
    // A server can restart with an old snapshot.
    if (datastore.deletesExpired || remote.length > 0 || learners.length > 0) return true;
    // Replicas that merge their keys join later.
    if (peers.length === 0 || log.initialKeys !== undefined) return true;
    if (this.isPrimary) return this.primary.followers.countCopies(position) < peers.length;
    return peers.some((peer) => node.isDown(peer) || !statuses.canVote(peer));
  }

  send(peer: number, message: Message): void {
    this.node.send(peer, this.replicaSet, message);
  }

  scheduleFlush(): void {
    if (this.#flushIsDue) return;
    this.#flushIsDue = true;
    this.node.schedule(this);
  }
  /** Called at the end of each tick in which something happened. */
  flush(): void {
    if (this.isPrimary) this.memory?.evictor.flush();
    if (this.isPrimary && this.replicaSet.guests !== undefined) this.#guestValues.flush();
    this.room.update();
    this.#flushIsDue = false;
    this.reads.retry();
    this.coordinator.vote.retry();
    if (this.#statusIsDueTo.length > 0) {
      for (const peer of this.#statusIsDueTo) this.sendStatus(peer);
      this.#statusIsDueTo = [];
    }
    if (this.isPrimary) {
      this.primary.flush();
      if (this.replicaSet.remote.length > 0) this.datacenters.flush();
    } else this.follower.flush();
  }
  /** Called when the datastore may have finished an fsync. */
  synced(): void {
    const { durableEnd, awaitsSyncs } = this.log;
    if (!this.isPrimary && this.follower.isAckDue) this.scheduleFlush();
    if (durableEnd === this.#durableEnd || !awaitsSyncs) return;
    this.#durableEnd = durableEnd;
    if (this.isPrimary) this.primary.onProgress();
    this.scheduleFlush();
  }
  primaryChanged(): void {
    const remote = new Set([...this.replicaSet.remote.map(({ peer }) => peer), ...this.node.guests]);
    this.#statusIsDueTo = [...this.node.peers, ...remote];
    this.datacenters.primaryChanged();
    this.scheduleFlush();
  }
  /** Schedules a status message to the other replicas. Nodes without a replica don't need it. */
  votesChanged(): void {
    if (this.role.kind === RoleKind.Follower) this.datacenters.onFollowed();
    if (this.#statusIsDueTo.length === 0) this.#statusIsDueTo = this.peers;
    this.scheduleFlush();
  }
  sendStatus(peer: number): void {
    const { promised, hasKeptVote, isConsistent, epochs, epoch: { epoch, isDegraded } } = this.log;
    // A replica that has kept its vote across a restart still reports that it has none while it joins. Primaries of all
    // versions take that as the sign of a restart, and send the keys that this replica's server may have expired too
    // early.
    const canVote = this.log.canVote && !(hasKeptVote && this.role.kind === RoleKind.Joining);
    const primary = this.isPrimary ? { epoch, isDegraded, isConsistent, epochs } : undefined;
    const isUnfit = this.#wasReportedUnfit = this.isUnfit;
    const memory = this.memory?.status;
    const backlog = this.node.accepted > 0 && { accepted: this.node.accepted };
    const [room, counts] = [this.room.reported, this.witnesses.reported];
    this.send(peer, { type: "status", promised, canVote, primary, isUnfit, room, memory, counts, ...backlog });
  }

  noteFull(): void {
    this.#refusedAt = this.node.now;
    if (!this.#wasReportedUnfit) this.votesChanged();
  }
  get isUnfit(): boolean {
    return this.node.health.isUnhealthy || this.room.isFull || this.election.wasStuck || this.log.lacksBacklog ||
      this.node.now - this.#refusedAt < FULL_TIMEOUTS * this.node.timings.primaryTimeout;
  }
  leaveEpoch(): void {
    if (this.isPrimary) {
      this.primary.stepDown();
      this.known.peer = undefined;
    }
    this.role.becomeAlone();
    this.catchUp.cancel();
  }
  promise(epoch: number, candidateFor: number = this.log.candidateFor): void {
    if (epoch <= this.log.promised && candidateFor === this.log.candidateFor) return;
    this.log.update({ promised: Math.max(epoch, this.log.promised), candidateFor });
    this.votesChanged();
  }

  /** Called every heartbeat interval. */
  tick(): void {
    this.room.update();
    if (this.#wasReportedUnfit !== this.isUnfit) this.votesChanged();
    this.reads.retry();
    this.coordinator.vote.retry();
    if (this.node.isDatastoreDown) {
      // The backlog may be what fills its disk. The primary has one too, and sends it once there is room.
      if (!this.isPrimary && this.known.live !== undefined && this.log.isOverrun) this.log.loseBacklog();
      return;
    }
    this.log.releaseShared();
    this.witnesses.tick();
    this.datacenters.watch();
    if (this.#mayLackEvents && (this.isPrimary || this.role.kind === RoleKind.Follower)) {
      this.#mayLackEvents = false;
      if (this.isPrimary) this.node.onMayDiffer("this node or its datastore has restarted without another primary");
    }
    if (this.isPrimary) {
      assert(this.known.peer === this.node.self, "a primary knows of no other one");
      this.primary.tick();
      for (const peer of this.primary.blocked.nodes) if (this.node.isDown(peer)) this.primary.lost(peer);
      this.primary.sendReadyReplies();
      if (this.primary.isStuck) return this.election.abstain();
      if (this.primary.mustResign) return this.election.resign();
      if (this.primary.updatePreferredPrimary() || this.primary.needsElection) this.election.start();
      this.datacenters.tick();
    } else if (this.known.live === undefined) {
      if (this.peers.length === 0 || this.node.random.next() < 0.2) this.election.start();
    } else if (!this.election.deposes(this.known.live) && this.role.kind === RoleKind.Follower) this.follower.tick();
  }

  opened(peer: number): void {
    this.sendStatus(peer);
    this.primary.lost(peer);
    if (!membersOf(this.replicaSet).includes(peer)) return;
    this.primary.followers.remove(peer);
    if (this.known.peer === peer && !this.isPrimary) this.leaveEpoch();
  }
  /** Called when a peer or its datastore has gone down. */
  lost(peer: number): void {
    this.primary.lost(peer);
    this.primary.followers.remove(peer);
    this.election.finishEarly();
    this.primary.sendReadyReplies();
  }
  /** Called after a pause of this process, during which another replica may have become the primary. */
  paused(): void {
    this.datastore.paused();
    if (this.isPrimary) this.primary.confirm();
    this.election.abandon();
  }

  datastoreDown(): void {
    this.leaveEpoch();
    this.datastore.setDown(true);
  }
  /** Shuts the replica down when its log is no longer used. Timers that fire afterwards have no effect. */
  end(): void {
    this.messages?.ended(this.coordinator.isFrozen && !this.isLearner);
    this.election.abandon();
    this.datastoreDown();
    this.log.release();
  }
  datastoreUp(): void {
    this.datastore.setDown(false);
  }
  get isDamaged(): boolean {
    return this.datastore.isDamaged;
  }
  /** A primary steps down, because only another replica has the right values. */
  #damaged(keys: readonly KeyName[]): void {
    this.election.abandon();
    this.leaveEpoch();
    this.log.addDamagedKeys(keys);
    // As after a restart, the data is no longer what this replica has joined with.
    this.catchUp.datastoreRestarted();
    this.votesChanged();
  }
  /** Called when the datastore has restarted, and may have lost writes. */
  datastoreRestarted(): void {
    this.log.recover();
    this.#mayLackEvents = this.#hasServerData;
    this.catchUp.datastoreRestarted();
    this.votesChanged();
  }

  /**
   * Dispatches the messages for replication, elections and catch-up. Client requests go to `LogCoordinator` instead.
   */
  receive(from: number, message: Message): void {
    switch (message.type) {
      case "append":
        return this.follower.onAppend(from, this.isLearner ? forGuest(this, message) : message);
      case "rejoin":
        return this.follower.onRejoin(from, message.epoch);
      case "shared":
        return this.follower.onShared(from, message);
      case "ack":
        return this.primary.onAck(from, message);
      case "lease":
        return this.leasePromise.onLease(from, message);
      case "leased":
        return this.primary.replies.lease.onLeased(from, message);
      case "prepare":
        return this.election.onPrepare(from, message);
      case "promise":
        return this.election.onPromise(from, message);
      case "refused":
        return this.election.onRefused(from, message);
      case "elected":
        return this.election.onElected(message);
      case "join":
        this.catchUp.checkJoin(message);
        return this.datastore.whenAnswered(() => this.catchUp.onJoin(from, message));
      case "catchup":
        this.catchUp.checkCatchup(from, message);
        return this.datastore.whenAnswered(() => this.catchUp.onCatchup(from, forGuest(this, message)));
      case "evict":
        return this.memory?.evictor.request(from, message);
      case "sample":
        return this.memory?.onSample(message);
      case "offer":
        return this.catchUp.onOffer(from, message);
      case "wanted":
        return this.primary.followers.onWanted(from, message.number, message.indexes);
      case "copy":
        return this.datastore.inOrder(() => this.catchUp.onCopy(from, forGuest(this, message)));
    }
  }
}
