/**
 * A primary's side of the two-phase commit for cross-shard transactions (docs/internals/transactions.md). It locks
 * keys, queues the requests that need them, and turns each step into a command for the datastore. A *part* is a
 * transaction's state in this shard. Once prepared or committed, it has a replicated *record* in the datastore.
 *
 * Invariants:
 *
 * - A part's state changes only when the datastore has answered all earlier commands, or on the answer to its step.
 * - A key is locked from before the transaction reads it until its commands have run, even across a failover.
 * - A key that the transaction has read doesn't expire before its commands have run (expiry_times.ts).
 * - A timeout releases only locks that have no record. The transaction then can't commit, and is retried.
 */
import { assert } from "../../../lib/assert.ts";
import {
  type ClientCommand,
  CommandKind,
  type Effect,
  type KeyName,
  NO_CLIENT,
  type Step,
  StepKind,
} from "../../../effects/effect.ts";
import { EffectList } from "../../../effects/effect_list.ts";
import { extraMsOf, isBegunIn, LOCKS_DATABASE, recordsOf, tagIn } from "../../../effects/locks.ts";
import { Consistency } from "../../../pipeline/consistency.ts";
import { Reply, ReplyKind } from "../../../pipeline/reply.ts";
import { nameOf, textOf } from "../../log/entry_log.ts";
import { TIMESTAMPS_PER_MS, wallTimeOf } from "../../log/hybrid_clock.ts";
import { WatchIndex } from "../../log/watch_index.ts";
import { Applying } from "../base/datastore_link.ts";
import type { LockHost } from "../base/log_node.ts";
import type { LogRequest, Outcome } from "../../messages/messages.ts";
import { Reading } from "../base/local_reads.ts";
import type { SharedReplica } from "../base/shared.ts";
import { BatchedRequest, keepRequest } from "../../messages/batched_request.ts";
import { ALL, KeyLocks, type Names, type Waiter } from "./key_locks.ts";
import { Part, type PartState, readRecord } from "./part.ts";
import { findUndisturbed } from "./expiry_times.ts";
import { FinishReplies } from "./finish_replies.ts";
import { recover, type RunStep } from "./recovery.ts";
import { writeOfStep } from "./step_writes.ts";
import { nextStamp } from "./stamps.ts";
import { Answer, BLIND, replyOf, withStamp } from "./steps.ts";
import { isFlush } from "../../log/merge.ts";

/** What a participant needs of its `Primary`. */
export interface StepRunner {
  /** False if a request of this level would be refused now. */
  serves(level: Consistency): boolean;
  /** Resumes a request that was waiting for locks. */
  admitted(from: number, request: LogRequest): void;
  /** Executes the result of `Participant.commandFor` in the datastore. */
  run(from: number, request: LogRequest): void;
  /**
   * Replies without involving the datastore. With `isLogged`, the reply is logged, so that no entry of a former primary
   * can contradict it.
   */
  reply(from: number, request: LogRequest, reply: Uint8Array, isLogged: boolean): void;
  /** Replies with a position of the log, and logs nothing. */
  replyAt(from: number, request: LogRequest, position: number, reply: Uint8Array): void;
  failed(from: number, request: LogRequest, outcome?: Outcome): void;
  /** Tells the coordinator that the request is waiting for a lock. */
  queued(from: number, request: LogRequest): void;
  /** Logs what was applied for this datacenter only. */
  logOperations(operations: readonly Effect[]): void;
  /** Called when keys have been unlocked. Undefined means all keys. */
  released(names: ReadonlySet<string> | undefined): void;
}

interface WaitingRequest extends Waiter {
  readonly request: LogRequest;
  /** True once the coordinator has been told that the request is waiting. */
  isReported?: boolean;
}

/** A coordinator may take this long for its next step, in units of `primaryTimeout`. */
const STEP_TIMEOUTS = 2;
/**
 * The time allowed for the next step while the coordinator counts as down. It may still be running, if only its
 * datastore has failed.
 */
const DOWN_TIMEOUTS = 0.1;
/**
 * Requests for a key that has been locked for this many `primaryTimeout`s fail, so that the requests queued after them
 * can run.
 */
const STUCK_TIMEOUTS = 4;
/** Interval between attempts to recover an abandoned transaction, in units of `primaryTimeout`. */
const RECOVERY_TIMEOUTS = 0.25;
/** How long keys stay reserved for a woken client, which may never come back, in units of `primaryTimeout`. */
const RESERVED_TIMEOUTS = 0.05;
const WITHOUT_KEYS: ReadonlySet<CommandKind> = new Set([
  CommandKind.Cancel,
  CommandKind.CountCopies,
  CommandKind.HandOver,
  CommandKind.Fence,
  CommandKind.Discard,
  CommandKind.ListMoving,
  CommandKind.FetchMoving,
  CommandKind.Purge,
]);
const REFUSED: Outcome = { type: "refused" };
const UNKNOWN: Outcome = { type: "unknown" };
const LOCKED: Outcome = { type: "locked" };

export class Participant {
  readonly watches: WatchIndex;
  /** False if no request has to wait. */
  isActive = false;
  readonly #replica: SharedReplica;
  readonly #primary: StepRunner;
  /**
   * A new primary must read the records before it serves. `unread` means that the read hasn't started, or has failed.
   */
  #phase: "unread" | "loading" | "serving" = "unread";
  #loadingIn = -1;
  /** What was last done with the records of each tag, and with those without one. */
  readonly #loaded = new Map<string | undefined, "runs" | "keeps" | "drops">();
  readonly #parts = new Map<string, Part>();
  #locks = new KeyLocks<Part, WaitingRequest>();
  #finished = new FinishReplies();
  /** True if waiting requests may have become runnable. */
  #isDue = false;
  readonly #effects = new EffectList();

  constructor(replica: SharedReplica, primary: StepRunner) {
    this.#replica = replica;
    this.watches = new WatchIndex(replica, this.#isIgnored.bind(this));
    this.#primary = primary;
  }

  get #host(): LockHost {
    return this.#replica.node.locks!;
  }
  #recordsOf(tag: string | undefined): KeyName {
    return recordsOf(this.#replica.replicaSet.id, tag);
  }
  get #wall(): number {
    return wallTimeOf(this.#replica.node.timestamps.wall * TIMESTAMPS_PER_MS);
  }
  get count(): number {
    return this.#parts.size;
  }
  /** The parts that still hold locks although they should have ended. */
  get oldParts(): Part[] {
    return [...this.#parts.values()].filter((part) => part.names.size > 0 && this.#isOlder(part, STEP_TIMEOUTS));
  }
  get lockedNames(): Iterable<string> {
    return this.#parts.values().flatMap(({ names }) => names);
  }
  get tags(): Iterable<string> {
    return this.#parts.keys().flatMap((transaction) => [tagIn(transaction) ?? []].flat());
  }
  /** True if no transaction depends on this log. */
  get isIdle(): boolean {
    return this.#phase === "serving" && this.#parts.size === 0;
  }

  /**
   * Called when the replica has won an election, and when the rules for homes have changed. It serves nothing until it
   * has loaded the records that are new to it.
   */
  begin(): void {
    const { node, datastore, log } = this.#replica;
    if (node.locks?.canLock(node.self) !== true) return void (this.#phase = "serving");
    if (this.#phase === "loading" && this.#loadingIn === log.epoch.epoch) return;
    const wanted = new Map([[undefined, "runs"] as const, ...node.homes?.failover?.records ?? []]);
    for (const [tag] of this.#loaded) if (!wanted.has(tag)) wanted.set(tag, "keeps");
    const [tag, use] = wanted.entries().find(([tag, use]) => use !== (this.#loaded.get(tag) ?? "keeps")) ?? [];
    this.#phase = use === undefined ? "serving" : "loading";
    if (use === undefined) return this.#changed();
    const epoch = this.#loadingIn = log.epoch.epoch;
    this.isActive = true;
    const end = (isDone: boolean) => {
      this.#phase = "unread";
      if (!isDone) return this.#changed();
      this.#loaded.set(tag, use);
      this.begin();
    };
    const isCurrent = () => this.#replica.isPrimary && log.epoch.epoch === epoch;
    const load = (reply?: Uint8Array) => {
      if (!isCurrent()) return;
      const records = reply && this.#host.codec.readRecords(reply);
      if (records === undefined) return end(false);
      for (const part of [...this.#parts.values()]) if (tagIn(part.transaction) === tag) this.#remove(part);
      if (use === "drops" && records.size > 0) return this.#dropRecords(tag!, (isDone) => isCurrent() && end(isDone));
      for (const [transaction, bytes] of use === "runs" ? records : []) {
        const record = readRecord(bytes);
        this.#lock(this.#add(transaction, record), record.type === "prepared" ? record.names : []);
      }
      end(true);
    };
    const read = () =>
      datastore.read(
        this.#host.codec.recordsQuery(this.#recordsOf(tag)),
        new Reading({ replied: load, failed: () => load() }),
      );
    if (tag === undefined) datastore.inOrder(read, () => load());
    else datastore.whenAnswered(read, () => load());
  }
  /** A stale datacenter's records may be of transactions that never counted, or have ended. */
  #dropRecords(tag: string, done: (isDone: boolean) => void): void {
    const { datastore, node } = this.#replica;
    const deletion = node.keys.deletionOf!(this.#recordsOf(tag));
    const applied = (isRefused: boolean) => {
      if (!isRefused) this.#primary.logOperations([deletion]);
      done(!isRefused);
    };
    const apply = () => this.#replica.isPrimary && datastore.apply(EffectList.of([deletion]), new Applying(applied));
    datastore.whenAnswered(apply, () => done(false));
  }
  /** Called when the replica steps down. */
  end(): void {
    const waiting = this.#locks.takeWaiting();
    this.#phase = "unread";
    this.#loaded.clear();
    this.#parts.clear();
    this.watches.clear();
    this.#locks = new KeyLocks();
    this.#finished = new FinishReplies();
    this.isActive = this.#isDue = false;
    for (const { from, request } of waiting) this.#primary.failed(from, request, REFUSED);
  }

  // ---- Parts
  #add(transaction: string, state: PartState): Part {
    assert(state.type !== "locked" || !this.#parts.has(transaction), "new locks never replace a transaction's part");
    const part = new Part(transaction, state, this.#replica.node.now, this.#wall);
    this.#parts.set(transaction, part);
    this.isActive = true;
    return part;
  }
  #lock(part: Part, names: readonly string[]): void {
    assert(part.state.type !== "committed" || names.length === 0, "a committed part takes no locks");
    this.#locks.lock(names, part);
    for (const name of names) part.names.add(name);
  }
  #unlock(part: Part): void {
    const { names } = part;
    this.#locks.release(names, part);
    this.#primary.released(names.has(ALL) ? undefined : names);
    names.clear();
    this.#changed();
  }
  #remove(part: Part): void {
    assert(this.#parts.get(part.transaction) === part, "a part is removed once");
    this.#parts.delete(part.transaction);
    this.#unlock(part);
    assert(this.#parts.size > 0 || this.#locks.lockCount === 0, "no lock outlives its transaction");
  }
  #changed(): void {
    this.#isDue = this.#locks.waiting.length > 0;
    this.#updateActive();
    this.#replica.scheduleFlush();
  }
  #updateActive(): void {
    const { waiting, reserved } = this.#locks;
    this.isActive = waiting.length > 0 || reserved.size > 0 || !this.isIdle;
  }
  #unreserve(transactions: Iterable<string>): void {
    for (const transaction of transactions) if (this.#locks.reserved.delete(transaction)) this.#changed();
  }

  // ---- Requests that wait
  /**
   * Returns true if the request, which is borrowed, was queued or has failed. Otherwise it has any locks that it
   * asked for, unless the primary has to refuse it.
   */
  holds(from: number, request: LogRequest): boolean {
    const takesLocks = this.#takesLocks(request.command);
    const { step } = request.command;
    if (step !== undefined && this.#joinsRead(from, request)) return true;
    // The step will be refused, and its locks would only delay the next transaction, which has locks elsewhere.
    if (takesLocks && !this.#primary.serves(request.level)) return false;
    if (this.#phase === "serving" && step?.kind === StepKind.TryLock) this.#tryLock(from, step);
    // Steps that acquire no new locks never wait.
    if (this.#phase === "serving" && !takesLocks && step !== undefined && step.kind !== StepKind.Wake) return false;
    return this.#holds({
      from,
      client: request.command.client,
      request,
      takesLocks,
      transaction: step?.transaction,
      names: this.#namesOf(request.command),
    });
  }
  /** A retry of a slow read gets the reply of that read, because the keys have been locked since it began. */
  #joinsRead(from: number, request: LogRequest): boolean {
    const part = this.#parts.get(request.command.step!.transaction);
    if (part?.reader === undefined || textOf(part.reader.request.id) !== textOf(request.id)) return false;
    if (request.attempt > part.reader.request.attempt) part.reader = { from, request };
    return true;
  }
  #holds(waiter: WaitingRequest): boolean {
    const { from, request, names, takesLocks, transaction } = waiter;
    if (this.#phase !== "serving" || this.#locks.mustWait(waiter)) {
      if (names === undefined && this.#undoesTry(from, request)) return true;
      if (this.#isStuck(names)) this.#primary.failed(from, request, LOCKED);
      else this.#locks.add({ ...waiter, request: keepRequest(request) });
      if (takesLocks) this.#unreserve(this.#locks.reserved.keys());
      return true;
    }
    if (takesLocks) {
      this.#lock(this.#add(transaction!, { type: "locked", from, ticket: undefined }), names!);
      this.#unreserve([transaction!]);
    }
    return false;
  }
  #tryLock(from: number, { transaction, ticket, keys }: Step): void {
    const part = this.#parts.get(transaction);
    if (part !== undefined) part.since = this.#replica.node.now;
    const names = namesOf(keys);
    const isOpen = part === undefined ? ticket === undefined : part.state.type === "locked";
    if (!isOpen || this.#locks.findHolder(names, part) !== undefined) return;
    this.#lock(part ?? this.#add(transaction, { type: "locked", from, ticket: undefined }), names);
  }
  #takesLocks({ step }: ClientCommand): boolean {
    return step !== undefined && step.kind !== StepKind.TryLock && step.keys.length > 0 &&
      !this.#parts.has(step.transaction);
  }
  #namesOf(command: ClientCommand): Names {
    const { kind, step, awaited, watched } = command;
    if (WITHOUT_KEYS.has(kind)) return [];
    const namesAwaited = kind === CommandKind.Watch || kind === CommandKind.Repair || step?.kind === StepKind.Wake;
    if (namesAwaited) return namesOf(awaited);
    const keys = step?.keys ?? this.#host.codec.keysOf(command);
    return keys && namesOf(step === undefined && watched !== undefined ? [...keys, ...watched.keys] : keys);
  }
  #isStuck(names: Names): boolean {
    const holder = this.#locks.findHolder(names);
    return holder !== undefined && this.#isOlder(holder, STUCK_TIMEOUTS);
  }
  /**
   * A script's try waits for all locks, although it rarely needs their keys. If they won't be released soon, the try is
   * answered as undone, and its coordinator locks only the keys that the script uses. Returns false if it wasn't.
   */
  #undoesTry(from: number, request: LogRequest): boolean {
    const state = this.#locks.findHolder(undefined)?.state;
    const awaitsOutage = state?.type === "prepared" && this.#host.lacksMajority(this.#host.logOf(state.decider));
    const undone = awaitsOutage || this.#isStuck(undefined) ? this.#host.codec.undoneTry(request.command) : undefined;
    if (undone === undefined) return false;
    // It runs under the request's id, so a retry still gets the reply of an attempt that has run.
    const kept = keepRequest(request);
    this.#primary.admitted(from, { ...kept, command: { ...undone, client: kept.command.client } });
    return true;
  }
  #isOlder({ since }: Pick<Part, "since">, timeouts: number): boolean {
    const { now, timings } = this.#replica.node;
    return now - since > timeouts * timings.primaryTimeout;
  }
  /** True if a key of the command is locked. */
  locks(command: ClientCommand): boolean {
    return this.#parts.size > 0 && this.#locks.findHolder(this.#namesOf(command)) !== undefined;
  }

  /** To be called at the end of each tick: runs the requests whose keys are free. */
  flush(): void {
    if (!this.#isDue) return;
    this.#isDue = false;
    for (const waiter of this.#locks.takeWaiting()) {
      const { from, request } = waiter;
      if (!this.#replica.isPrimary) this.#primary.failed(from, request, REFUSED);
      else if (!(request.command.step === undefined ? this.#holds(waiter) : this.holds(from, request))) {
        this.#primary.admitted(from, request);
      }
    }
    this.#updateActive();
  }
  /** The nodes whose requests wait for keys. */
  get waitingNodes(): readonly number[] {
    return this.#phase === "serving" ? this.#locks.waiting.map(({ from }) => from) : [];
  }
  /**
   * Drops the waiting requests and unrecorded locks of a peer that is down or has reconnected. After a reconnection,
   * the peer resends its requests.
   */
  lost(peer: number): void {
    if (!this.isActive) return;
    const waiting = this.#locks.takeWaiting();
    for (const waiter of waiting) if (waiter.from !== peer) this.#locks.add(waiter);
    this.#changed();
    for (const { from, request } of waiting) if (from === peer) this.#primary.failed(from, request, REFUSED);
    this.#dropLocked(({ state }) => state.type === "locked" && state.from === peer);
  }
  #dropLocked(isDropped: (part: Part) => boolean): void {
    const find = () => [...this.#parts.values()].filter((part) => part.state.type === "locked" && isDropped(part));
    if (find().length > 0) this.#replica.datastore.whenAnswered(() => find().forEach((part) => this.#remove(part)));
  }

  /** Restarts the timeouts of the unrecorded locks, because a pause may have delayed their next steps. */
  prolong(): void {
    for (const part of this.#parts.values()) {
      if (part.state.type === "locked" && !this.#replica.node.isDown(part.state.from)) {
        part.since = this.#replica.node.now;
      }
    }
  }

  /** Called every heartbeat interval. */
  tick(): void {
    if (!this.isActive) return;
    if (this.#phase === "unread") this.begin();
    // The paused peer may be a coordinator, or a primary that one waits for.
    const { node } = this.#replica;
    if (node.peers.some((peer) => node.isPaused(peer))) this.prolong();
    for (const part of this.#parts.values()) {
      // The next step, or a renewal, may be queued behind a large message.
      if (part.state.type === "locked" && node.transfers.has(part.state.from)) part.since = node.now;
    }
    this.#dropLocked((part) => this.#isOlder(part, STEP_TIMEOUTS));
    for (const part of [...this.#parts.values()]) if (this.#isAbandoned(part)) this.#recover(part);
    if (this.#phase === "serving") this.#reportWaiting();
    const { reserved } = this.#locks;
    for (const [transaction, keys] of reserved) {
      if (this.#isOlder(keys, RESERVED_TIMEOUTS)) reserved.delete(transaction);
    }
    this.#changed();
  }
  /**
   * Tells coordinators which unbatched requests are waiting for locks. After a retry, a coordinator sends nothing else
   * until it hears about that request.
   */
  #reportWaiting(): void {
    for (const waiter of this.#locks.waiting) {
      const { from, request, client = NO_CLIENT, isReported } = waiter;
      if (isReported || client === NO_CLIENT || request instanceof BatchedRequest) continue;
      waiter.isReported = true;
      this.#primary.queued(from, request);
    }
  }
  #isAbandoned(part: Part): boolean {
    const { node, replicaSet } = this.#replica;
    const { state, transaction } = part;
    // Its coordinator sends its steps to a former home.
    if (tagIn(transaction) !== undefined && !isBegunIn(transaction, replicaSet.datacenter)) return true;
    const isCoordinatorDown = state.type === "prepared" && state.coordinator !== undefined &&
      node.peers.some((peer) => node.isDown(peer) && this.#host.nameOf(peer) === state.coordinator);
    return this.#isOlder(part, isCoordinatorDown ? DOWN_TIMEOUTS : STEP_TIMEOUTS);
  }
  /**
   * Ends the transactions by what the surviving replicas know, because an operator has given up a majority. Returns true
   * once none is left. Those with a tag are left to the successor of this datacenter.
   */
  endByForce(): boolean {
    const recorded = [...this.#parts.values()]
      .filter(({ state, transaction }) => state.type !== "locked" && tagIn(transaction) === undefined);
    for (const part of recorded) this.#recover(part, true);
    return this.#phase === "serving" && recorded.length === 0;
  }
  #recover(part: Part, isForced = false): void {
    const { node, replicaSet } = this.#replica;
    const { state, transaction, askedAt } = part;
    const pauseMs = isForced ? 0 : RECOVERY_TIMEOUTS * node.timings.primaryTimeout;
    if (state.type === "locked" || node.now - askedAt < pauseMs) return;
    const { codec, logOf, submit, lacksMajority, hasPrimary } = this.#host;
    const runAt = (log: number): RunStep => (command, level) => {
      const isGivenUp = isForced && lacksMajority(log);
      if (isGivenUp && !hasPrimary(log)) return Promise.resolve(replyOf(Answer.Absent));
      return new Promise((replied) =>
        submit(log, command, isGivenUp ? Consistency.One : level, { replied, failed: () => replied(undefined) })
      );
    };
    part.askedAt = Infinity;
    recover(transaction, state, {
      codec,
      isForced,
      own: runAt(replicaSet.id),
      rangeOf: (token) => runAt(logOf(token)),
      isError: (reply) => node.protocol.isError(reply, 0, reply.length),
    }).then(() => part.askedAt = node.now);
  }

  // ---- Steps
  /** Handles a step. The datastore must have answered all earlier commands, and the request must not be in the log. */
  step(from: number, request: LogRequest): void {
    const { kind, transaction, at } = request.command.step!;
    // The rules for homes have changed while it waited for the datastore.
    if (this.#phase !== "serving") return this.#primary.failed(from, request, REFUSED);
    const part = this.#parts.get(transaction);
    const state = part?.state.type;
    // The coordinator's clock can only choose a moment at which the keys were locked.
    if (part !== undefined && at !== undefined) part.at ??= Math.max(part.lockedAt, Math.min(at, this.#wall));
    // A renewal may have waited for the datastore, and the coordinator sends no other meanwhile.
    if (kind === StepKind.TryLock && part !== undefined) part.since = this.#replica.node.now;
    const reply = (answer: Answer, isLogged = false) => this.#primary.reply(from, request, replyOf(answer), isLogged);
    if (kind === StepKind.Finish) {
      if (state === "prepared") return this.#primary.run(from, request);
      return this.#primary.reply(from, request, this.#finished.get(transaction) ?? replyOf(Answer.Absent), false);
    }
    if (kind === StepKind.Abort || kind === StepKind.Ask) {
      if (state === "locked") this.#remove(part!);
      if (state === undefined || state === "locked") return reply(Answer.Absent, kind === StepKind.Ask);
      if (kind === StepKind.Abort) return this.#primary.run(from, request);
      if (part!.state.type !== "committed") return reply(Answer.Prepared, true);
      return this.#primary.reply(from, request, withStamp(replyOf(Answer.Committed), part!.state.timestamp), true);
    }
    if (kind === StepKind.Commit && request.isRetry && state !== "locked" && this.#mayHaveCommitted(part, request)) {
      return this.#primary.failed(from, request, UNKNOWN);
    }
    const refusal = this.#confirmLocks(part, request.command);
    if (refusal === undefined && this.#readsTimes(part!, from, request)) return;
    if (request.command.kind === CommandKind.Lock) return this.#replyToLock(from, request, refusal);
    if (refusal !== undefined) return reply(refusal);
    const hasCommands = request.command.end > request.command.start;
    // After the commit, it is too late for an error.
    const isPrepared = hasCommands && kind === StepKind.Prepare;
    const error = part!.timesError ?? (isPrepared ? this.#replica.datastore.refusalOf(request.command) : undefined);
    if (hasCommands && error === undefined) return this.#primary.run(from, request);
    this.#remove(part!);
    if (hasCommands) return this.#primary.reply(from, request, error!, false);
    // The transaction writes nothing in this shard. It only needs confirmation that the keys which it has read here
    // have neither changed nor expired.
    reply(part!.isSmall && part!.times.first <= (part!.at ?? this.#wall) ? Answer.Absent : Answer.Done);
  }
  /**
   * True if the first attempt of a `Commit` may take effect although it isn't in the log, so that the coordinator must
   * not restart the transaction. A server outlives its node's log, and a former primary's `dc_one` entries are merged.
   */
  #mayHaveCommitted(part: Part | undefined, { level }: LogRequest): boolean {
    return part !== undefined || level === Consistency.One || this.#replica.datastore.deletesExpired;
  }
  /**
   * Reads any expiry times that the step still needs. Returns true if it had to: the step is then handled again once
   * they have arrived.
   */
  #readsTimes(part: Part, from: number, request: LogRequest): boolean {
    if (part.transaction.startsWith(BLIND)) return false;
    const { command, command: { step, watched, deadline } } = request;
    const { codec } = this.#host;
    part.isWatching ||= deadline !== undefined;
    const named = step!.kind === StepKind.Commit ? [] : codec.namedKeysOf(command, !part.needsAllKeys);
    const locked = step!.kind !== StepKind.Commit && part.isSmall ? step!.keys : [];
    const keys = part.times.findUnread(named.concat(locked, deadline === undefined ? [] : watched!.keys));
    if (keys.length === 0) return false;
    const failed = () => this.#primary.failed(from, request, REFUSED);
    const replied = (reply: Uint8Array) => {
      if (this.#parts.get(part.transaction) !== part) return failed();
      // A watched key has expired. The coordinator will release the locks.
      if (codec.isLate(Reply.of(reply))) {
        return this.#primary.replyAt(from, request, this.#replica.log.end, replyOf(Answer.Changed));
      }
      if (codec.isTemporary(reply)) part.timesError = reply;
      part.times.add(keys, codec.readExpiryTimes(reply));
      this.#primary.admitted(from, request);
    };
    this.#replica.datastore.read(
      { ...codec.expiryQuery(keys), deadline, at: part.at },
      new Reading({ replied, failed }),
    );
    return true;
  }
  /**
   * Returns undefined if the transaction has held its locks without interruption, and no watched key has changed.
   * Otherwise returns the refusal.
   */
  #confirmLocks(part: Part | undefined, command: ClientCommand): Answer | undefined {
    const { ticket, kind, keys } = command.step!;
    const { log, node } = this.#replica;
    if (part?.state.type !== "locked") return Answer.Absent;
    if (kind === StepKind.TryLock && !namesOf(keys).every((name) => part.names.has(name))) return Answer.Absent;
    const { epoch } = log.epoch;
    if (ticket !== undefined && (ticket.epoch !== epoch || ticket.position !== part.state.ticket)) return Answer.Absent;
    if (this.hasWatchedChanged(command)) {
      this.#remove(part);
      return Answer.Changed;
    }
    part.state = { ...part.state, ticket: part.state.ticket ?? log.end };
    part.since = node.now;
    return undefined;
  }
  /** True if a key may have changed since it was watched. After a change of epoch, all keys count as changed. */
  hasWatchedChanged({ watched, awaited }: ClientCommand): boolean {
    if (watched === undefined) return false;
    const { log, replicaSet: { id }, node: { locks } } = this.#replica;
    const missing = new Set(awaited.map(({ database, key }) => nameOf(database, key)));
    return (watched.byLog ?? [{ ...watched, log: id }]).some((watch) => {
      const groups = Map.groupBy(watch.keys, ({ database, key }) => missing.has(nameOf(database, key)));
      const { epoch, position } = watch.since;
      if (watch.log === id && epoch !== log.epoch.epoch) return true;
      return [...groups].some(([wereMissing, keys]) =>
        watch.log === id
          ? this.watches.hasChanged(keys, position, wereMissing)
          : locks!.hasChanged({ ...watch, keys }, id, this.watches.ignoredFor(keys, wereMissing))
      );
    });
  }
  /** If a key didn't exist, neither a flush nor the late removal of an expired key changes it. */
  #isIgnored(effect: Effect, wasMissing: boolean): boolean {
    const codec = this.#replica.node.locks?.codec;
    if (codec === undefined) return false;
    return codec.isUnwatched(effect, wasMissing) || (wasMissing && (isFlush(effect) || codec.isDeletion(effect)));
  }
  /**
   * Executes the read of a `Lock` step, and replies. The reply's log position is the ticket, which later steps must
   * present.
   */
  #replyToLock(from: number, request: LogRequest, refusal: Answer | undefined): void {
    const { datastore, log, node } = this.#replica;
    const { command } = request;
    if (refusal !== undefined) return this.#primary.replyAt(from, request, log.end, replyOf(refusal));
    const part = this.#parts.get(command.step!.transaction)!;
    const { state } = part;
    assert(state.type === "locked" && state.ticket !== undefined, "confirmed locks have a ticket");
    const { epoch } = log.epoch;
    part.reader = { from, request };
    const replied = (reply?: Uint8Array) => {
      if (part.reader !== undefined && textOf(part.reader.request.id) === textOf(request.id)) {
        ({ from, request } = part.reader);
        part.reader = undefined;
      }
      if (reply === undefined || !this.#replica.isPrimary || log.epoch.epoch !== epoch) {
        return this.#primary.failed(from, request);
      }
      part.since = node.now;
      const fits = reply.length <= node.sizes.step;
      this.#primary.replyAt(from, request, state.ticket!, fits ? reply : replyOf(Answer.TooLarge));
    };
    if (command.end === command.start) return replied(replyOf(Answer.Done));
    datastore.read({ ...asRead(command), at: part.at }, new Reading({ replied, failed: () => replied() }));
  }

  /** Returns the command that the datastore executes for a step. */
  commandFor(command: ClientCommand): ClientCommand {
    const { kind, transaction } = command.step!;
    if (command.kind === CommandKind.BlockAgain && transaction !== "") {
      this.#locks.reserved.set(transaction, { names: namesOf(command.awaited), since: this.#replica.node.now });
      this.isActive = true;
    }
    if (kind === StepKind.Wake) return asRead(command);
    const { node: { timestamps }, replicaSet: { datacenter } } = this.#replica;
    const stamp = () => this.#isStamping ? nextStamp(timestamps, command.step!.timestamp ?? 0, datacenter) : undefined;
    return writeOfStep(
      command,
      this.#parts.get(transaction)!,
      this.#recordsOf(tagIn(transaction)),
      this.#host,
      this.#wall,
      stamp,
    );
  }
  /** True if the order of transactions can be decided by their timestamps, as it is for merged keys. */
  get #isStamping(): boolean {
    const { node, replicaSet: { remote } } = this.#replica;
    return remote.length > 0 && node.homes?.mergesKeys !== false && node.mayBackdate;
  }
  /** To be called before `executed`. Returns the timestamp for a step's entry and reply, if its transaction has one. */
  timestampOf({ command }: LogRequest, reply: Reply): number | undefined {
    const { kind, transaction, timestamp } = command.step!;
    const next = this.#parts.get(transaction)?.next;
    if (reply.kind === ReplyKind.Error || this.#host.codec.isLate(reply)) return undefined;
    if (kind === StepKind.Finish) return timestamp;
    if (kind === StepKind.Commit) return next?.type === "committed" ? next.timestamp : undefined;
    if (kind !== StepKind.Prepare || !this.#isStamping) return undefined;
    const { timestamps } = this.#replica.node;
    timestamps.refresh();
    return timestamps.next();
  }

  /**
   * True if the datastore didn't execute a step, because it was late or out of space, but will when the step is resent.
   * That concerns the end of a transaction, and the records of a deletion, which must be able to free a full datastore.
   */
  mustRepeat({ command }: LogRequest, reply: Reply): boolean {
    const { kind, transaction } = command.step!;
    const { codec } = this.#host;
    const endsPart = kind === StepKind.Finish || kind === StepKind.Abort;
    const part = this.#parts.get(transaction);
    if (endsPart && codec.isLate(reply)) {
      if (part !== undefined) part.marginMs *= 4;
      return true;
    }
    if (part?.lacksRoom !== false || reply.kind !== ReplyKind.Error) return false;
    return part.lacksRoom = codec.isTemporary(reply.copyBytes()) && (endsPart || !codec.mayAddData(command));
  }
  /**
   * To be called before `executed`. Returns the keys whose expiry times the step has suspended or restored only for this
   * datacenter (expiry_times.ts). `copiedAt` is the end of the log when a resync last read values for another one.
   */
  localTimesOf({ command }: LogRequest, copiedAt: number): ReadonlySet<string> | undefined {
    const { log, replicaSet } = this.#replica;
    const part = this.#parts.get(command.step!.transaction);
    // A successor must find the keys as the record describes them.
    if (part === undefined || replicaSet.remote.length === 0 || tagIn(part.transaction) !== undefined) return undefined;
    const { state, next, preparedAt } = part;
    const record = state.type === "locked" ? next : state;
    if (record?.type !== "prepared" || !record.times?.length) return undefined;
    if (state.type === "locked") return new Set(namesOf(record.times));
    const mayBeCopied = preparedAt === undefined || copiedAt >= preparedAt;
    return mayBeCopied || part.extendedMs > 0 ? undefined : findUndisturbed(record.times, log, preparedAt);
  }
  /** Called when the datastore has executed a step. Returns the reply, or undefined if the request blocks. */
  executed({ command }: LogRequest, reply: Reply): Reply | undefined {
    const { kind, transaction } = command.step!;
    const { codec } = this.#host;
    if (kind === StepKind.Wake) {
      return codec.hasElements(reply.copyBytes()) ? reply : void this.#unreserve([transaction]);
    }
    const isLate = codec.isLate(reply);
    // The part is missing if the replica has stepped down meanwhile.
    const part = this.#parts.get(transaction);
    if (part !== undefined && !isLate && reply.kind !== ReplyKind.Error) {
      const extraMs = extraMsOf(
        part.state.type === "prepared" ? part.state.commands.length : command.end - command.start,
      );
      if (extraMs > 0) this.#awaitFollowers(extraMs);
      if (kind === StepKind.Finish && (part.askedAt > -Infinity || extraMs > 0)) {
        this.#finished.add(transaction, reply.copyBytes());
      }
      this.#advance(part);
    } else if (part?.state.type === "locked") this.#remove(part);
    return isLate ? Reply.of(replyOf(Answer.Absent)) : reply;
  }
  /** A follower is silent while it applies a large step, which mustn't cost this primary its majority. */
  #awaitFollowers(ms: number): void {
    const { node, peers } = this.#replica;
    for (const peer of peers) node.expectSilence(peer, ms);
  }
  #advance(part: Part): void {
    const { node } = this.#replica;
    assert(part.next === undefined || part.state.type === "locked", "only a locked part is prepared or committed");
    if (part.next === undefined && part.extendedMs === 0) return this.#remove(part);
    if (part.next?.type === "prepared") part.preparedAt = this.#replica.log.end + 1;
    part.state = part.next ?? { type: "locked", from: node.self, ticket: undefined };
    part.since = node.now;
    if (part.state.type === "committed") this.#unlock(part);
    // Keys that were due to expire during the transaction were kept alive for its commands (expiry_times.ts). Keep them
    // locked until they have expired, so that no other request sees them.
    else if (part.state.type === "locked") node.after(part.extendedMs, () => this.#dropLocked((one) => one === part));
  }
  /**
   * Returns the effects (the commands to log) of a step, with the changes to transaction records marked as `Exact`.
   * This log's followers apply such effects, but they aren't merged after a split brain, and only those with a tag go to
   * other datacenters. The returned list is valid until the next call.
   */
  withExactRecords(effects: EffectList): EffectList {
    const result = this.#effects;
    result.clear();
    for (effects.rewind(); effects.next();) if (effects.database !== LOCKS_DATABASE) result.addFrom(effects);
    for (effects.rewind(); effects.next();) if (effects.database === LOCKS_DATABASE) result.addExactFrom(effects);
    return result;
  }
}

function namesOf(keys: readonly KeyName[]): string[] {
  return keys.map(({ database, key }) => nameOf(database, key));
}
function asRead(command: ClientCommand): ClientCommand {
  return { ...command, kind: CommandKind.Read, step: undefined, deadline: undefined };
}
