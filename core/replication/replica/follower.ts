/**
 * A follower: hears the primary, applies its entries in order, and acknowledges them once per tick.
 *
 * It acknowledges entries when it has passed them to its datastore. Until the datastore has answered they aren't in the
 * log, but they will be: elections wait for them, and a replica whose datastore fails can't vote.
 */
import { ByteWriter } from "../../lib/bytes.ts";
import { EffectList } from "../../effects/effect_list.ts";
import { addOperations, endOfEntry, epochOf, positionOf, storeEntries } from "../../effects/entry_codec.ts";
import { DatastoreCall } from "./datastore_link.ts";
import type { SharedReplica } from "./shared.ts";
import { RoleKind } from "./role.ts";
import type { Message } from "../messages/messages.ts";

interface FollowingReplica extends SharedReplica {
  readonly catchUp: { onAppended(): void };
}

type Append = Message & { type: "append" };

/** Entries that are applied at once: above this, further ones wait for the next time. */
const BYTES_MAX = 1024 * 1024;
/** As many as `LogSizes.inFlight` can fill. */
const BUFFERS_MAX = 16;
/** Most wrong keys expire on the primary soon, too, ms. */
const REPLACE_AFTER = 1000;

export class Follower {
  readonly #replica: FollowingReplica;
  /** After a loss of memory: the peers that reported which epoch they promised, and whether each of them can vote. */
  readonly #promiseReports = new Map<number, boolean>();
  #ackIsDue = false;
  /** The primary doesn't know everything that this replica has, and doesn't wait for it. */
  #hasNews = false;
  /** The end of the entries that the datastore is applying, if they are acknowledged. */
  #sentEnd = 0;
  /** Entries up to this position are logged, but not applied: copied keys include what they did. */
  #applyAfter = 0;
  /** The end of the primary's log when this replica joined it. What it had acknowledged and then lost is before. */
  #primaryEnd = 0;
  /** The last one that had to wait for the datastore. */
  #waiting: WaitingAppend | undefined;
  /** The operations of the entries that the datastore gets. */
  readonly #operations = new EffectList();
  /**
   * Idle buffers for entries that the datastore works on, or that wait for it. New ones in each tick would cost much.
   */
  readonly #buffers: ByteWriter[] = [];

  constructor(replica: FollowingReplica) {
    this.#replica = replica;
  }

  /** After a loss of memory: this replica may have made a promise that it forgot. Others that were asked know of it. */
  notePromise(from: number, { promised, canVote }: Message & { type: "status" }): void {
    const replica = this.#replica;
    if (replica.log.knowsPromises || !replica.peers.includes(from)) return;
    replica.promise(promised);
    this.#promiseReports.set(from, canVote);
  }

  onAppend(from: number, message: Append): void {
    const { datastore } = this.#replica;
    const isAccepted = this.#follows(from, message.epoch);
    // It may follow a `catchup` that the datastore is still applying.
    if (datastore.isHolding) this.#wait(from, message, isAccepted);
    else if (isAccepted) this.#append(from, message, isAccepted);
    // The refusal tells an old primary that it was replaced, also if it can't reach the new one.
    else if (this.#isOutdated(message.epoch)) this.#refuse(from, message.epoch);
  }
  #refuse(primary: number, epoch: number): void {
    this.#replica.send(primary, { type: "refused", epoch, promised: this.#replica.log.promised, primary: undefined });
  }
  /**
   * Appends that arrive while the datastore is applying entries become one, unless something else waits between them.
   */
  #wait(from: number, message: Append, isAccepted: boolean): void {
    const { datastore } = this.#replica;
    const last = this.#waiting;
    if (last !== undefined && last.number === datastore.heldCount && last.add(from, message, isAccepted)) return;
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
    waiting.number = datastore.heldCount;
  }
  /** Nothing reads the buffer any more. */
  release(buffer: ByteWriter): void {
    buffer.reset();
    if (this.#buffers.length < BUFFERS_MAX) this.#buffers.push(buffer);
  }
  /** `buffer` has the entries, unless they are borrowed. */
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
   * `isAccepted`: it arrived from this replica's primary. Clients may have the reply, so it counts in an election.
   * Returns undefined if there is nothing to apply.
   */
  #apply(from: number, message: Append, isAccepted: boolean): Applying | undefined {
    const replica = this.#replica;
    const { log, datastore } = replica;
    const { epoch, after, entries } = message;
    const isFollower = this.#follows(from, epoch);
    // In the meantime its log may have been continued by another primary.
    if (!isFollower && !(isAccepted && log.epoch.epoch === epoch)) return undefined;
    if (this.#isOutdated(epoch)) return void this.#refuse(from, epoch);
    // The primary no longer has the entries that this replica lacks. It joins again at the next heartbeat.
    if (after !== log.end) return void (isFollower && replica.leaveEpoch());
    if (entries.count === 0) return void (isFollower && this.#accept(message));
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
  /** A server may get only the beginning of it if this node is killed, so it counts in elections when it is done. */
  #isLarge({ entries: { start, end } }: Append): boolean {
    const { node, datastore } = this.#replica;
    return end - start >= node.sizes.value && datastore.deletesExpired;
  }
  /** The end of the entries that count as votes of this replica. */
  get end(): number {
    return Math.max(this.#replica.log.end, this.#sentEnd);
  }
  /** After a promise it accepts nothing of an older full epoch, which would then seem to be acknowledged. */
  #isOutdated(epoch: number): boolean {
    const { log } = this.#replica;
    return epoch < log.promised && !log.epoch.isDegraded;
  }
  #follows(primary: number, epoch: number): boolean {
    const { known, role } = this.#replica;
    return known.peer === primary && role.is(RoleKind.Follower, epoch);
  }
  /**
   * The datastore has run the entries. They are logged even if this replica is no longer a follower: its data has them.
   */
  applied(from: number, append: Append, isRefused: boolean, isAcknowledged: boolean): void {
    const { entries, after, epoch } = append;
    const replica = this.#replica;
    const { log, node } = replica;
    this.#sentEnd = 0;
    // The log ends before entries that the datastore had no room for. The replica joins again at the next heartbeat.
    if (isRefused) {
      replica.noteFull();
      // It lacks an entry that may be committed.
      if (isAcknowledged) {
        log.update({ canVote: false, candidateFor: -1 });
        replica.votesChanged();
      }
      log.forgetSent();
      return replica.leaveEpoch();
    }
    if (after !== log.end) return;
    log.appendRange(entries);
    if (this.#isLarge(append)) log.confirmApplied();
    replica.catchUp.onAppended();
    node.timestamps.observe(log.newestTimestamp);
    // Reads may have waited for these entries.
    if (isAcknowledged) replica.scheduleFlush();
    else if (this.#follows(from, epoch)) this.#accept(append);
  }
  /** The datastore is down, and with it this replica's vote. */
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
  #accept({ round, isAwaited }: Append): void {
    this.#replica.round = round;
    if (isAwaited) this.#ackIsDue = true;
    else this.#hasNews = true;
    // Reads and replies may have waited for these entries, too.
    this.#replica.scheduleFlush();
  }

  /** Called when this replica has joined a primary. */
  joined(applyAfter: number, primaryEnd: number): void {
    this.#primaryEnd = primaryEnd;
    this.#applyAfter = applyAfter;
    this.acknowledge();
  }

  /** Called every heartbeat interval, while it follows a primary. */
  tick(): void {
    const replica = this.#replica;
    const { log, datastore, coordinator, known, node: { counters } } = replica;
    if (this.#hasNews || !log.canVote) this.acknowledge();
    const wrong = log.isCopying ? [] : datastore.takeWrongKeys(REPLACE_AFTER);
    if (wrong.length === 0) return;
    // It gets their values when it joins.
    counters.repliesDiffered += wrong.length;
    log.addUncertainKeys(wrong);
    replica.leaveEpoch();
    coordinator.statuses.consider(known.peer!);
  }
  /** At the end of the tick, for everything that arrived in it. */
  acknowledge(): void {
    this.#ackIsDue = true;
    this.#replica.scheduleFlush();
  }
  flush(): void {
    const replica = this.#replica;
    const { log, role: { joinedEpoch }, known, round } = replica;
    if (!this.#ackIsDue) return;
    this.#ackIsDue = this.#hasNews = false;
    if (joinedEpoch < 0 || known.peer === undefined) return;
    // It may have promised a higher epoch since the entries arrived.
    if (this.#isOutdated(joinedEpoch)) return;
    const isComplete = !log.isCopying && !log.epoch.isDegraded && joinedEpoch >= log.promised &&
      log.end >= this.#primaryEnd;
    if (!log.canVote && isComplete && (log.knowsPromises || this.#knowsPromises)) {
      log.update({ canVote: true, knowsPromises: true });
      replica.votesChanged();
    }
    const { remembersRequests } = replica;
    const position = { epoch: joinedEpoch, end: this.end, round };
    replica.send(known.peer, { type: "ack", ...position, canVote: log.canVote, remembersRequests });
  }
  /** Every majority that this replica can have been part of includes a peer that reported; or all peers reported. */
  get #knowsPromises(): boolean {
    const { replicaSet: { replicas }, majority, peers, isLearner } = this.#replica;
    // A learner makes no promises.
    if (isLearner) return true;
    const voters = [...this.#promiseReports.values()].filter((canVote) => canVote).length;
    return voters > replicas.length - majority || this.#promiseReports.size === peers.length;
  }
}

/** One or several `append` messages of the same primary. */
class WaitingAppend {
  /** See `DatastoreLink.heldCount`. */
  number = 0;
  readonly #first: Append;
  #count = 0;
  #round = 0;
  #isAwaited = false;

  constructor(readonly from: number, first: Append, readonly isAccepted: boolean, readonly buffer: ByteWriter) {
    this.#first = first;
    this.#add(first);
  }

  /** Returns false if it doesn't follow the others. */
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
  /** Before the datastore has answered. */
  isAcknowledged = false;
  /** Has the entries. */
  buffer: ByteWriter | undefined;

  constructor(readonly follower: Follower, readonly from: number, public message: Append) {
    super();
  }
  override applied(isRefused: boolean): void {
    this.isDone = true;
    this.follower.applied(this.from, this.message, isRefused, this.isAcknowledged);
    this.#release();
  }
  /** The replica is down, and then joins again. */
  failed(): void {
    this.isDone = true;
    this.follower.failed();
    // The datastore may still answer it.
    if (!this.isLate) this.#release();
  }
  #release(): void {
    if (this.buffer !== undefined) this.follower.release(this.buffer);
    this.buffer = undefined;
  }
}
