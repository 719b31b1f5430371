/**
 * A replica's link to its datastore. The datastore answers calls in order, either synchronously (the embedded engine)
 * or later (a server). It can fail while its node keeps running.
 *
 * Some tasks must see everything that the datastore has done. They act as barriers: they are deferred until all earlier
 * calls are answered, and later tasks are deferred after them. With a synchronous datastore, nothing is ever deferred.
 *
 * An *effect* is a write in the deterministic form in which it is logged: a successful `SET k v NX` becomes `SET k v`.
 */
import { assert, InvariantError } from "../../../lib/assert.ts";
import { Deque } from "../../../lib/deque.ts";
import type { ClientCommand, Effect, KeyName } from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import type {
  ApplyTask,
  CopyTask,
  ExecuteTask,
  LargeValues,
  ReplicaDatastore,
  WatchFilter,
} from "../../../effects/replica_datastore.ts";
import type { Reply } from "../../../pipeline/reply.ts";

/** A pending call to the datastore. Each subclass overrides the callback for the answer that it expects. */
export abstract class DatastoreCall {
  sentAt = 0;
  /** True if the call has already been failed because the datastore was unresponsive. An answer may still arrive. */
  isLate = false;
  declare readonly events?: ApplyTask["events"];
  abstract failed(): void;
  executed(_reply: Reply | undefined, _effects: EffectList): void {
    throw new InvariantError("the datastore answers the call that it got");
  }
  applied(_isRefused: boolean): void {
    throw new InvariantError("the datastore answers the call that it got");
  }
  copied(_values: readonly Effect[], _cursor: string | undefined): void {
    throw new InvariantError("the datastore answers the call that it got");
  }
}

/**
 * A call that applies effects. It needs no failure handling: if the datastore fails, the whole replica counts as down,
 * and catches up when the datastore is back.
 */
export class Applying extends DatastoreCall {
  constructor(override readonly applied: (isRefused: boolean) => void, override readonly events?: ApplyTask["events"]) {
    super();
  }
  failed(): void {}
}
/** Reads the values of keys. If the datastore fails, another primary reads them. */
export class Copying extends DatastoreCall {
  constructor(
    override readonly copied: (values: readonly Effect[], cursor: string | undefined) => void,
    readonly defers?: CopyTask["defers"],
  ) {
    super();
  }
  failed(): void {}
}

interface DeferredTask {
  readonly run: () => void;
  readonly failed: () => void;
  /** True for a barrier, which waits until the datastore has answered all earlier calls. */
  readonly needsAnswers: boolean;
  /** Lets a barrier run early: returns true if it needn't wait for the `calls` calls that are still in flight. */
  readonly passes?: ((calls: number) => boolean) | undefined;
}

/** After `hurry`, no tasks are held for this long, because this node has clients of its own. */
const HURRIED_MS = 100;

const ignore = () => {};

export class DatastoreLink implements ExecuteTask, ApplyTask, CopyTask {
  isDown = false;
  readonly #datastore: ReplicaDatastore;
  readonly #now: () => number;
  readonly #inFlight = new Deque<DatastoreCall>();
  readonly #deferred = new Deque<DeferredTask>();
  /** The total number of tasks that have ever been deferred. */
  deferredCount = 0;
  #fastestMs = Infinity;
  /** The number of deferred tasks that are barriers. */
  #barriers = 0;
  /** Later tasks wait for the answer to this call. */
  #exclusive: DatastoreCall | undefined;
  #isRunningDeferred = false;
  /** Tasks are deferred until `release`, although the datastore could take them. */
  #isHeld = false;
  #hurriedAt = -Infinity;
  /** When the datastore answered last, or this process resumed after a pause. */
  #heardAt = -Infinity;

  constructor(datastore: ReplicaDatastore, now: () => number) {
    this.#datastore = datastore;
    this.#now = now;
  }

  /** True if the datastore deletes expired keys on its own, as a server does. */
  get deletesExpired(): boolean {
    return this.#datastore.deletesExpired === true;
  }
  expiredPart(removal: Effect, wallMs: number): readonly Effect[] | undefined {
    return this.#datastore.expiredPart?.(removal, wallMs);
  }
  refusalOf(write: ClientCommand): Uint8Array | undefined {
    return this.#datastore.refusalOf?.(write);
  }
  get largeValues(): LargeValues | undefined {
    return this.#datastore.largeValues;
  }
  get isCache(): boolean {
    return this.#datastore.isCache === true;
  }
  get canRefuse(): boolean {
    return this.#datastore.canRefuse === true;
  }
  get canReadAt(): boolean {
    return this.#datastore.readAt !== undefined;
  }
  readAt(command: ClientCommand, wallMs: number): Reply | undefined {
    return this.isDown || this.isBusy || this.isDeferring ? undefined : this.#datastore.readAt?.(command, wallMs);
  }
  get canLookUp(): boolean {
    return this.#datastore.has !== undefined;
  }
  /** Only if `canLookUp`. */
  has(key: KeyName): boolean {
    return this.#datastore.has!(key);
  }
  takeWrongKeys(ageMs: number): readonly KeyName[] {
    return this.#datastore.takeWrongKeys?.(ageMs) ?? [];
  }
  scheduledEffects(): readonly Effect[] {
    return this.#datastore.scheduledEffects?.() ?? [];
  }
  set followerRoom(bytes: number) {
    if (this.#datastore.disk !== undefined) this.#datastore.followerRoom = bytes;
  }
  set watched(filter: WatchFilter) {
    this.#datastore.watched = filter;
  }
  follow(): void {
    this.#datastore.follow?.();
  }
  /** Number of keys of the shard; undefined if the datastore doesn't know it. */
  get keyCount(): number | undefined {
    return this.#datastore.keyCount;
  }
  /** True while the datastore still has commands whose clients were told to retry. */
  get isLate(): boolean {
    return this.#inFlight.at(0)?.isLate === true;
  }
  /** True while calls are in flight. */
  get isBusy(): boolean {
    return this.#inFlight.length > 0;
  }
  /**
   * How long the datastore has answered nothing while calls were in flight, in ms. The age of a call would be
   * misleading, because calls wait long under load.
   */
  get silence(): number {
    const oldest = this.#inFlight.at(0);
    return oldest === undefined ? 0 : this.#now() - Math.max(oldest.sentAt, this.#heardAt);
  }
  /** The age of the oldest call that is in flight; 0 if there is none. */
  get backlogMs(): number {
    const oldest = this.#inFlight.at(0);
    return oldest === undefined ? 0 : this.#now() - oldest.sentAt;
  }
  /** Returns the time of the fastest answer since the last call; Infinity if there was none. */
  takeFastestMs(): number {
    // Calls to a datastore in this process wait only while the node is busy.
    const ms = this.#datastore.isInProcess ? 0 : this.#fastestMs;
    this.#fastestMs = Infinity;
    return ms;
  }
  /** Discounts `ms` of silence, during which this process was paused or too busy to read answers. */
  paused(ms = Infinity): void {
    this.#heardAt = this.#now() - Math.max(0, this.silence - ms);
  }
  /** True if `inOrder` would defer a task. */
  get isDeferring(): boolean {
    return this.#isHeld || this.#exclusive !== undefined || (this.#deferred.length > 0 && !this.#isRunningDeferred);
  }

  /** True if a read may overtake the deferred tasks. It can then see data that isn't in the log yet. */
  get takesReads(): boolean {
    return !this.isDown && this.#barriers === 0;
  }

  /** Defers tasks, so that they can be combined. If it returns true, `release` must follow soon. */
  hold(): boolean {
    if (this.#isHeld || this.#deferred.length > 0 || this.#now() - this.#hurriedAt < HURRIED_MS) return false;
    return this.#isHeld = true;
  }
  release(): void {
    if (!this.#isHeld) return;
    this.#isHeld = false;
    this.#runDeferred();
  }
  /** To be called when something waits for the deferred tasks. */
  hurry(): void {
    this.#hurriedAt = this.#now();
    this.release();
  }

  /** Like `whenAnswered`, but later tasks also wait until the returned function is called. */
  suspend(run: () => void, failed: () => void): () => void {
    let blocker: DatastoreCall | undefined = new Applying(ignore);
    this.whenAnswered(() => {
      if (blocker === undefined) return failed();
      this.#exclusive = blocker;
      run();
    }, failed);
    return () => {
      if (this.#exclusive === blocker) this.#exclusive = undefined;
      blocker = undefined;
      this.#runDeferred();
    };
  }

  /** Calls `run` after all deferred tasks. Calls `failed` instead if the datastore is down, or goes down first. */
  inOrder(run: () => void, failed: () => void = ignore): void {
    this.#runOrDefer({ run, failed, needsAnswers: false });
  }
  /**
   * Like `inOrder`, but also waits until the datastore has answered all earlier calls, or until `passes` returns true.
   */
  whenAnswered(run: () => void, failed: () => void = ignore, passes?: DeferredTask["passes"]): void {
    this.release();
    this.#runOrDefer({ run, failed, needsAnswers: true, passes });
  }
  #mustWait({ needsAnswers, passes }: DeferredTask): boolean {
    return needsAnswers && this.#inFlight.length > 0 && passes?.(this.#inFlight.length) !== true;
  }
  #runOrDefer(task: DeferredTask): void {
    if (this.isDown) return task.failed();
    if (!this.isDeferring && !this.#mustWait(task)) return task.run();
    this.deferredCount++;
    if (task.needsAnswers) this.#barriers++;
    this.#deferred.push(task);
  }
  #runDeferred(): void {
    if (this.#isRunningDeferred) return;
    this.#isRunningDeferred = true;
    while (this.#deferred.length > 0 && this.#exclusive === undefined && !this.#isHeld) {
      if (this.#mustWait(this.#deferred.at(0)!)) break;
      const task = this.#deferred.shift()!;
      if (task.needsAnswers) this.#barriers--;
      task.run();
    }
    this.#isRunningDeferred = false;
  }

  // ---- Calls. To be made by tasks, or when `isDeferring` is false.
  execute(command: ClientCommand, call: DatastoreCall): void {
    this.#sent(call);
    this.#datastore.execute(command, this);
  }
  /** If `isExclusive`, later tasks are deferred until the answer. */
  read(command: ClientCommand, call: DatastoreCall, isExclusive = false): void {
    if (isExclusive) this.#exclusive = call;
    this.#sent(call);
    this.#datastore.read(command, this);
  }
  /**
   * Applies effects, and defers later tasks until the answer. `room` is the free disk space of the followers that a
   * quorum needs, in bytes.
   */
  apply(effects: EffectList, call: DatastoreCall, room = Infinity): void {
    this.followerRoom = room;
    this.#exclusive = call;
    this.#sent(call);
    this.#datastore.apply(effects, this);
  }
  get events(): ApplyTask["events"] {
    return this.#exclusive?.events;
  }
  clear(call: DatastoreCall, isOutdated = false): void {
    this.#exclusive = call;
    this.#sent(call);
    this.#datastore.clear(this, isOutdated);
  }
  copyKeys(keys: readonly KeyName[], call: DatastoreCall): void {
    this.#sent(call);
    this.#datastore.copyKeys(keys, this);
  }
  copyNext(cursor: string | undefined, count: number, call: DatastoreCall): void {
    this.#sent(call);
    this.#datastore.copyNext(cursor, count, this);
  }
  #sent(call: DatastoreCall): void {
    call.sentAt = this.#now();
    this.#inFlight.push(call);
  }

  // ---- Answers
  executed(reply: Reply | undefined, effects: EffectList): void {
    this.#answered().executed(reply, effects);
    if (this.#deferred.length > 0) this.#runDeferred();
  }
  applied(isRefused: boolean): void {
    this.#answered().applied(isRefused);
    if (this.#deferred.length > 0) this.#runDeferred();
  }
  copied(values: readonly Effect[], cursor: string | undefined): void {
    this.#answered().copied(values, cursor);
    if (this.#deferred.length > 0) this.#runDeferred();
  }
  defers(key: KeyName): boolean {
    const call = this.#inFlight.at(0);
    return call instanceof Copying && call.defers?.(key) === true;
  }
  failed(): void {
    const call = this.#answered();
    if (!call.isLate) call.failed();
    if (this.#deferred.length > 0) this.#runDeferred();
  }
  #answered(): DatastoreCall {
    const call = this.#inFlight.shift();
    assert(call !== undefined, "the datastore answers each call once");
    if (this.#exclusive === call) this.#exclusive = undefined;
    this.#heardAt = this.#now();
    if (this.#fastestMs > 0) this.#fastestMs = Math.min(this.#fastestMs, this.#heardAt - call.sentAt);
    return call;
  }

  /**
   * Going down fails all calls and deferred tasks. Calls in flight are marked as late, because the datastore may still
   * execute them.
   */
  setDown(isDown: boolean): void {
    if (isDown === this.isDown) return;
    this.isDown = isDown;
    if (!isDown) return;
    for (let i = 0; i < this.#inFlight.length; i++) {
      const call = this.#inFlight.at(i)!;
      if (call.isLate) continue;
      call.isLate = true;
      call.failed();
    }
    this.#barriers = 0;
    for (let task = this.#deferred.shift(); task !== undefined; task = this.#deferred.shift()) task.failed();
  }
}
