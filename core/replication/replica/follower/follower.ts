/**
 * The follower role: applies the primary's entries in order, and acknowledges them once per tick.
 *
 * A follower acknowledges entries as soon as it has passed them to its datastore. They enter the log only when the
 * datastore answers. That is safe because elections wait for the answer, and a replica whose datastore fails can't
 * vote. Where fsyncs are required, it acknowledges entries only when they are durable.
 */
import { assert } from "../../../lib/assert.ts";
import { ByteWriter } from "../../../lib/bytes.ts";
import { EffectList } from "../../../effects/effect_list.ts";
import { addOperations, endOfEntry, epochOf, positionOf, storeEntries } from "../../../effects/entry_codec.ts";
import { DatastoreCall } from "../base/datastore_link.ts";
import type { SharedReplica } from "../base/shared.ts";
import { RoleKind } from "../base/role.ts";
import type { Message } from "../../messages/messages.ts";
import type { KeyName } from "../../../effects/effect.ts";

interface FollowingReplica extends SharedReplica {
  readonly catchUp: { onAppended(): void };
}

type Append = Message & { type: "append" };

/** Waiting `append` messages are coalesced into batches of about this size. */
const BYTES_MAX = 1024 * 1024;
/** How long a follower in front of a server may collect entries before it applies them. */
const COLLECT_MS = 20;
/** Size of the buffer pool: as many buffers as `LogSizes.inFlight` can fill. */
const BUFFERS_MAX = 16;
/**
 * A Redis server can expire a key just before the entry that extends its TTL arrives. The follower then fetches the key
 * from the primary, but only after this many ms, because most such keys soon expire on the primary, too.
 */
const REPLACE_AFTER = 1000;

export class Follower {
  readonly #replica: FollowingReplica;
  /**
   * After this replica has lost its state: the peers that have reported their promised epoch, and whether each can
   * vote.
   */
  readonly #promiseReports = new Map<number, boolean>();
  #ackIsDue = false;
  /**
   * True if there are unacknowledged entries that the primary isn't waiting for. They are acknowledged at the next
   * heartbeat.
   */
  #hasUnacknowledged = false;
  /** The `end` of the last acknowledgement, and the position up to which the primary is waiting for one. */
  #acknowledgedEnd = 0;
  #awaitedEnd = 0;
  /**
   * The position of the last entry that has been acknowledged while the datastore is still applying it; 0 if there is
   * none.
   */
  #sentEnd = 0;
  /**
   * Entries up to this position are logged but not applied, because the copied values already include their effects.
   */
  #applyAfter = 0;
  /**
   * The end of the primary's log when this replica joined. Any entry that this replica had acknowledged and then lost
   * is at or before it.
   */
  #primaryEnd = 0;
  /** The last batch of `append` messages that is waiting for the datastore. */
  #waiting: WaitingAppend | undefined;
  /** Reused list of the operations that are passed to the datastore. */
  readonly #operations = new EffectList();
  /**
   * Pool of buffers for entries that are waiting or being applied. Allocating them in every tick would be expensive.
   */
  readonly #buffers: ByteWriter[] = [];

  constructor(replica: FollowingReplica) {
    this.#replica = replica;
  }

  /**
   * Adopts a peer's promised epoch. A replica that has lost its state may have forgotten a promise, which the other
   * participants of that election still know.
   */
  notePromise(from: number, { promised, canVote }: Message & { type: "status" }): void {
    const replica = this.#replica;
    if (replica.log.knowsPromises || !replica.peers.includes(from)) return;
    replica.promise(promised);
    this.#promiseReports.set(from, canVote);
  }

  onAppend(from: number, message: Append): void {
    const { datastore } = this.#replica;
    const isAccepted = this.#follows(from, message.epoch);
    if (datastore.deletesExpired) this.#collect(message, isAccepted);
    // The message may follow a `catchup` that the datastore is still applying.
    if (datastore.isDeferring) this.#wait(from, message, isAccepted);
    else if (isAccepted) this.#append(from, message, isAccepted);
    // The refusal tells an old primary that it was replaced, even if it can't reach the new one.
    else if (this.#isOutdated(message.epoch)) this.#refuse(from, message.epoch);
  }
  /** Leaves the epoch after the entries that have arrived before. The replica joins again at the next heartbeat. */
  onRejoin(from: number, epoch: number): void {
    const { datastore } = this.#replica;
    datastore.release();
    datastore.inOrder(() => {
      if (this.#isOutdated(epoch)) this.#refuse(from, epoch);
      else if (this.#follows(from, epoch)) this.#replica.leaveEpoch();
    });
  }
  onShared(from: number, { epoch, position, received = 0 }: Message & { type: "shared" }): void {
    if (!this.#follows(from, epoch)) return;
    this.#replica.log.lastShared = position;
    this.#replica.log.lastReceived = received;
  }
  /** Batches small entries that nothing is waiting for, to save round trips to the server. */
  #collect({ isAwaited, entries: { count, start, end } }: Append, isAccepted: boolean): void {
    const { datastore, node } = this.#replica;
    if (isAwaited || !isAccepted || end - start >= node.sizes.value) datastore.release();
    else if (count > 1 && datastore.hold()) node.after(COLLECT_MS, () => datastore.release());
  }
  #refuse(primary: number, epoch: number): void {
    this.#replica.send(primary, { type: "refused", epoch, promised: this.#replica.log.promised, primary: undefined });
  }
  /**
   * Defers an `append` while the datastore is busy. Consecutive messages are coalesced, unless another task was
   * deferred between them.
   */
  #wait(from: number, message: Append, isAccepted: boolean): void {
    const { datastore } = this.#replica;
    const last = this.#waiting;
    if (last !== undefined && last.number === datastore.deferredCount && last.add(from, message, isAccepted)) return;
    const buffer = this.#buffers.pop() ?? new ByteWriter();
    const waiting = this.#waiting = new WaitingAppend(from, message, isAccepted, buffer);
    const end = () => {
      if (this.#waiting === waiting) this.#waiting = undefined;
    };
    datastore.inOrder(() => {
      end();
      this.#append(from, waiting.message, isAccepted, buffer);
    }, () => {
      end();
      this.release(buffer);
    });
    waiting.number = datastore.deferredCount;
  }
  /** Returns a buffer to the pool. */
  release(buffer: ByteWriter): void {
    buffer.reset();
    if (this.#buffers.length < BUFFERS_MAX) this.#buffers.push(buffer);
  }
  /** `buffer` holds the message's entries. Without it, they are borrowed. */
  #append(from: number, message: Append, isAccepted: boolean, buffer?: ByteWriter): void {
    const applying = this.#apply(from, message, isAccepted);
    if (applying?.isDone === false) {
      if (buffer === undefined) {
        buffer = this.#buffers.pop() ?? new ByteWriter();
        applying.message = { ...message, entries: storeEntries(message.entries, buffer) };
      }
      applying.buffer = buffer;
    } else if (buffer !== undefined) this.release(buffer);
  }
  /**
   * Passes entries to the datastore. Returns undefined if there is nothing to apply. `isAccepted` is true if the sender
   * was this replica's primary when the message arrived: clients may then have their replies, so the entries must count
   * in an election.
   */
  #apply(from: number, message: Append, isAccepted: boolean): Applying | undefined {
    const replica = this.#replica;
    const { log, datastore } = replica;
    const { epoch, after, entries } = message;
    const isFollower = this.#follows(from, epoch);
    // Another primary may have continued this log while the message was waiting.
    if (!isFollower && !(isAccepted && log.epoch.epoch === epoch)) return undefined;
    if (this.#isOutdated(epoch)) return void this.#refuse(from, epoch);
    // This replica has missed entries. It joins again at the next heartbeat.
    if (after !== log.end) return void (isFollower && replica.leaveEpoch());
    if (entries.count === 0) return void (isFollower && this.#accept(message));
    assert(this.#sentEnd === 0, "a follower applies one batch at a time");
    const applying = new Applying(this, from, message);
    if (replica.replicaSet.remote.length > 0) this.#noteSent(message);
    if (!this.#isLarge(message)) log.willApply(epoch, after + entries.count);
    datastore.apply(this.#operationsOf(message), applying);
    if (!applying.isDone && isFollower && !datastore.canRefuse) {
      applying.isAcknowledged = true;
      this.#sentEnd = after + entries.count;
      this.#accept(message);
    }
    return applying;
  }
  /**
   * True if a server might receive only part of these entries when this node is killed. They count in elections only
   * once applied.
   */
  #isLarge({ entries: { start, end } }: Append): boolean {
    const { node, datastore } = this.#replica;
    return end - start >= node.sizes.value && datastore.deletesExpired;
  }
  /** The position up to which this replica counts toward a quorum. */
  get end(): number {
    const { log } = this.#replica;
    return log.awaitsSyncs ? log.durableEnd : Math.max(log.end, this.#sentEnd);
  }
  /**
   * After a promise, a replica must reject entries of an older full epoch, which could otherwise still reach a quorum.
   */
  #isOutdated(epoch: number): boolean {
    const { log } = this.#replica;
    return epoch < log.promised && !log.epoch.isDegraded;
  }
  #follows(primary: number, epoch: number): boolean {
    const { known, role } = this.#replica;
    return known.peer === primary && role.is(RoleKind.Follower, epoch);
  }
  /**
   * Called when the datastore has applied or refused entries. Applied entries are logged even if this replica is no
   * longer a follower, because its data includes them.
   */
  applied(from: number, append: Append, isRefused: boolean, isAcknowledged: boolean): void {
    const { entries, after, epoch } = append;
    const replica = this.#replica;
    const { log, node } = replica;
    this.#sentEnd = 0;
    // The log ends before entries that the datastore had no room for. The replica joins again at the next heartbeat.
    if (isRefused) {
      replica.noteFull();
      // The replica is now missing an entry that may have been committed with its vote.
      if (isAcknowledged) {
        log.update({ canVote: false, candidateFor: -1 });
        replica.votesChanged();
      }
      log.forgetSent();
      return replica.leaveEpoch();
    }
    if (after !== log.end) return;
    log.appendRange(entries);
    assert(log.end === after + entries.count, "a follower logs every entry that it acknowledges");
    if (this.#isLarge(append)) log.confirmApplied();
    replica.catchUp.onAppended();
    node.timestamps.observe(log.newestTimestamp);
    // Reads may have waited for these entries.
    if (isAcknowledged) replica.scheduleFlush();
    else if (this.#follows(from, epoch)) this.#accept(append);
  }
  /** Called when the datastore fails. The entries in flight no longer count toward a quorum. */
  failed(): void {
    this.#sentEnd = 0;
  }
  #noteSent({ epoch, entries: { bytes, start, end } }: Append): void {
    const { log } = this.#replica;
    for (let offset = start; offset < end; offset = endOfEntry(bytes, offset)) {
      if (epochOf(bytes, offset) !== epoch) log.willApply(epochOf(bytes, offset), positionOf(bytes, offset));
    }
  }
  #operationsOf({ after, entries: { bytes, start, end } }: Append): EffectList {
    const operations = this.#operations;
    operations.borrow(bytes);
    for (let offset = start; offset < end; offset = endOfEntry(bytes, offset)) {
      if (++after > this.#applyAfter) addOperations(bytes, offset, operations);
    }
    return operations;
  }
  #accept({ round, isAwaited, after, entries: { count } }: Append): void {
    this.#replica.round = round;
    this.#hasUnacknowledged = true;
    if (isAwaited) this.#awaitedEnd = after + count;
    this.#ackIsDue ||= isAwaited && (count === 0 || !this.#replica.log.awaitsSyncs);
    // Reads and replies may have waited for these entries, too.
    this.#replica.scheduleFlush();
  }

  /** Called when this replica has joined a primary. */
  joined(applyAfter: number, primaryEnd: number): void {
    this.#primaryEnd = primaryEnd;
    this.#applyAfter = applyAfter;
    this.acknowledge();
  }

  /** Called every heartbeat interval, while this replica follows a primary. */
  tick(): void {
    const replica = this.#replica;
    const { log, datastore, node: { counters } } = replica;
    if (this.#hasUnacknowledged || !log.canVote) this.acknowledge();
    const wrong = log.isCopying ? [] : datastore.takeWrongKeys(REPLACE_AFTER);
    if (wrong.length === 0) return;
    counters.repliesDiffered += wrong.length;
    this.refetch(wrong);
  }
  /** Joins the primary again, which then sends the values of these keys. */
  refetch(keys: readonly KeyName[]): void {
    const { log, coordinator, known } = this.#replica;
    log.addUncertainKeys(keys);
    this.#replica.leaveEpoch();
    coordinator.statuses.consider(known.peer!);
  }
  /** Schedules one acknowledgement, at the end of the tick, for everything that has arrived. */
  acknowledge(): void {
    this.#ackIsDue = true;
    this.#awaitedEnd = this.#replica.log.end;
    this.#replica.scheduleFlush();
  }
  /** True if an acknowledgement hasn't been sent yet, for example because it waits for an fsync. */
  get isAckDue(): boolean {
    return this.#ackIsDue;
  }
  flush(): void {
    const replica = this.#replica;
    const { log, role: { joinedEpoch }, known, round } = replica;
    const { end } = this;
    const hasProgress = end > this.#acknowledgedEnd && this.#awaitedEnd > this.#acknowledgedEnd;
    if (!this.#ackIsDue && !hasProgress) return;
    // Durable entries count only together with the state that says which epoch they are of, and that no key is missing.
    this.#ackIsDue = log.isStatePending;
    if (this.#ackIsDue) return;
    this.#hasUnacknowledged = end < log.end;
    this.#acknowledgedEnd = end;
    if (joinedEpoch < 0 || known.peer === undefined) return;
    // This replica may have promised a higher epoch since the entries arrived.
    if (this.#isOutdated(joinedEpoch)) return;
    const isComplete = !log.isCopying && !log.epoch.isDegraded && joinedEpoch >= log.promised &&
      log.end >= this.#primaryEnd;
    if (!log.canVote && isComplete && (log.knowsPromises || this.#knowsPromises)) {
      log.update({ canVote: true, knowsPromises: true });
      replica.votesChanged();
    }
    const { remembersRequests } = replica;
    const { canVote } = log;
    assert(joinedEpoch === log.epoch.epoch, "a follower acknowledges only the epoch of its log");
    assert(!canVote || log.partial === undefined, "a replica has no vote during a resync");
    replica.send(known.peer, { type: "ack", epoch: joinedEpoch, end, round, canVote, remembersRequests });
  }
  /**
   * True if this replica, after losing its state, has relearned every epoch that it may have promised. That is the case
   * once it has the promised epochs of all peers, or of at least one voter from every possible majority.
   */
  get #knowsPromises(): boolean {
    const { replicaSet: { replicas }, majority, peers, isLearner } = this.#replica;
    // A learner makes no promises.
    if (isLearner) return true;
    const voters = [...this.#promiseReports.values()].filter((canVote) => canVote).length;
    return voters > replicas.length - majority || this.#promiseReports.size === peers.length;
  }
}

/** Consecutive `append` messages from one primary, coalesced while they wait for the datastore. */
class WaitingAppend {
  /**
   * `DatastoreLink.deferredCount` when this batch was deferred. If that has changed, another task is queued after the
   * batch.
   */
  number = 0;
  readonly #first: Append;
  #count = 0;
  #round = 0;
  #isAwaited = false;

  constructor(readonly from: number, first: Append, readonly isAccepted: boolean, readonly buffer: ByteWriter) {
    this.#first = first;
    this.#add(first);
  }

  /** Adds a message. Returns false if it doesn't continue the batch, or if the batch is full. */
  add(from: number, message: Append, isAccepted: boolean): boolean {
    const { epoch, after } = this.#first;
    const isNext = message.epoch === epoch && message.after === after + this.#count;
    if (!isNext || from !== this.from || isAccepted !== this.isAccepted || this.buffer.length > BYTES_MAX) {
      return false;
    }
    this.#add(message);
    return true;
  }
  #add({ entries: { bytes, start, end, count }, round, isAwaited }: Append): void {
    this.buffer.copy(bytes, start, end);
    this.#count += count;
    this.#round = round;
    this.#isAwaited ||= isAwaited;
  }

  get message(): Append {
    const { bytes, length } = this.buffer;
    const entries = { bytes, start: 0, end: length, count: this.#count };
    return { ...this.#first, entries, round: this.#round, isAwaited: this.#isAwaited };
  }
}

class Applying extends DatastoreCall {
  isDone = false;
  /** True if the entries were acknowledged before the datastore answered. */
  isAcknowledged = false;
  /** The pooled buffer that holds the entries. */
  buffer: ByteWriter | undefined;

  constructor(readonly follower: Follower, readonly from: number, public message: Append) {
    super();
  }
  override applied(isRefused: boolean): void {
    this.isDone = true;
    this.follower.applied(this.from, this.message, isRefused, this.isAcknowledged);
    this.#release();
  }
  /** The replica is down with its datastore, and will join again later. */
  failed(): void {
    this.isDone = true;
    this.follower.failed();
    // The datastore may still answer a call that has timed out, so such a call keeps its buffer.
    if (!this.isLate) this.#release();
  }
  #release(): void {
    if (this.buffer !== undefined) this.follower.release(this.buffer);
    this.buffer = undefined;
  }
}
