/**
 * Wraps the local datastore to serve blocking requests such as BLPOP. They wait here instead of in the datastore, so
 * 10,000 blocked requests don't need 10,000 connections.
 *
 *     BLPOP -> the datastore runs it in a transaction, where it doesn't wait -> an element -> the client
 *                                  ^                                      '-> nothing  -> BlockedKeys
 *                                  '--- a write to the key has its reply, or a second has passed ---'
 *
 * The oldest request of a key is tried first, and the next one only after it got an element: first come, first served.
 *
 * Every other request passes through. While no request waits, that costs one comparison.
 */
import {
  type BlockedRequest,
  type BlockingCodec,
  neverBlocked,
  putBack,
  Unblock,
} from "../pipeline/blocked_request.ts";
import { ByteWriter } from "../lib/bytes.ts";
import type { Clock } from "../system/clock.ts";
import type { Logger } from "../system/logger.ts";
import { Kinds } from "../contracts/node_state.ts";
import type { Outage } from "../contracts/outage.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { DedicatedLink, Replica } from "../contracts/replica.ts";
import { Failure, FailureKind, Reply, type ReplySink } from "../pipeline/reply.ts";
import { Access, type Command, KeyList, type Request } from "../pipeline/request.ts";
import { type BlockedKey, BlockedKeys } from "./blocked_keys.ts";

/** Limits for all blocked requests together. */
const COUNT_MAX = 100_000;
const BYTES_MAX = 64 * 1024 * 1024;

/** Every key is checked once per period, in batches: another program may have written to the datastore. */
const CHECK_PERIOD_MS = 900;
const CHECKS_PER_PERIOD = 18;
/** Delay before a newly blocked request is retried: a write may have been in flight on another connection. */
const RECHECK_MS = 10;

export interface BlockingParts {
  readonly protocol: Protocol;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly rack?: string;
}

export class BlockingStore implements Replica {
  /** Runs the requests. */
  datastore: Replica;
  /** True if the datastore has missed writes, so that reads should prefer another replica. */
  isStale = false;
  readonly keys = new BlockedKeys<BlockedByKeys>();
  readonly parts: BlockingParts;
  readonly #found = new KeyList();
  /** Requests that began to wait during the last `RECHECK_MS`. */
  #recent: BlockedByKeys[] = [];
  #cancelWakeAll: (() => void) | undefined;
  #cancelRecheck: (() => void) | undefined;
  #count = 0;
  #bytes = 0;
  #stopChecks: (() => void) | undefined;
  /** Number of keys to check now, with a fraction: a single key is due once per period. */
  #due = 0;
  #unchecked: Iterator<BlockedKey<BlockedByKeys>> = this.keys.all.values();

  constructor(datastore: Replica, parts: BlockingParts) {
    this.datastore = datastore;
    this.parts = parts;
  }

  get name(): string {
    return this.datastore.name;
  }
  get rack(): string | undefined {
    return this.parts.rack;
  }
  get codec(): BlockingCodec {
    return this.parts.protocol.blocking!;
  }
  get up(): boolean {
    return this.datastore.up;
  }
  get avoid(): Kinds {
    const avoid = this.datastore.avoid ?? Kinds.None;
    return this.isStale ? (avoid | Kinds.Reads) as Kinds : avoid;
  }
  get outage(): Outage | undefined {
    return this.datastore.outage;
  }
  openLink(replyFormat: number, database: number): DedicatedLink | Failure {
    return this.datastore.openLink!(replyFormat, database);
  }

  send(request: Request, sink: ReplySink, target: number, flags?: number): void {
    if (this.#count === 0 || request.command.access !== Access.Write) {
      return this.datastore.send(request, sink, target, flags);
    }
    const written = this.#findBlocked(request);
    if (this.#found.hasScript) this.#wakeAllSoon();
    const waker = written.length === 0 ? sink : new WakingSink(this, written, request.affinity, sink);
    this.datastore.send(request, waker, target, flags);
  }
  execute(request: Request): Reply | Failure | undefined {
    if (this.#count > 0 && request.command.access === Access.Write) return undefined;
    return this.datastore.execute?.(request);
  }
  readUnlogged(request: Request): Reply | Failure | undefined {
    return this.datastore.readUnlogged?.(request);
  }
  #findBlocked(request: Request): BlockedKey<BlockedByKeys>[] {
    const keys = this.#found;
    keys.clear();
    this.parts.protocol.findKeys(request, keys);
    const found: BlockedKey<BlockedByKeys>[] = [];
    this.keys.find(request, keys, found);
    return found;
  }

  block(request: Request, sink: ReplySink, target: number): BlockedRequest {
    const { codec, parts: { clock } } = this;
    const copy = codec.copy(request);
    if (this.#count >= COUNT_MAX || this.#bytes + copy.bytes.length > BYTES_MAX) {
      sink.onFailure(target, tooMany);
      return neverBlocked;
    }
    this.#count++;
    this.#bytes += copy.bytes.length;
    this.#stopChecks ??= clock.every(CHECK_PERIOD_MS / CHECKS_PER_PERIOD, () => this.#check());
    const blocked = new BlockedByKeys(this, request.command, copy, sink, target);
    const timeoutMs = codec.timeoutMsOf(request);
    if (timeoutMs !== undefined) {
      const keys = this.#found;
      keys.clear();
      codec.findAwaitedKeys(request, keys);
      blocked.wait(request, keys, timeoutMs);
    }
    blocked.begin();
    return blocked;
  }

  /** Schedules an early retry for a request that has just blocked. */
  onBlocked(blocked: BlockedByKeys): void {
    if (this.#recent.length === 0) this.#cancelRecheck = this.parts.clock.after(RECHECK_MS, () => this.#recheck());
    this.#recent.push(blocked);
  }
  #recheck(): void {
    const recent = this.#recent;
    this.#recent = [];
    for (const blocked of recent) if (blocked.isNext) blocked.try();
  }

  /** A script can write keys that it doesn't declare. The delay limits this to one retry per ms. */
  #wakeAllSoon(): void {
    const { all } = this.keys;
    this.#cancelWakeAll ??= this.parts.clock.after(RECHECK_MS + this.#count, () => {
      this.#cancelWakeAll = undefined;
      this.wake([...all]);
    });
  }

  #check(): void {
    const { all } = this.keys;
    for (this.#due += all.size / CHECKS_PER_PERIOD; this.#due >= 1; this.#due--) {
      let next = this.#unchecked.next();
      if (next.done) next = (this.#unchecked = all.values()).next();
      if (!next.done) this.wake([next.value]);
    }
  }

  /** Retries the requests that wait for `keys`, after a possible write. `affinity` is the affinity of that write. */
  wake(keys: readonly BlockedKey<BlockedByKeys>[], affinity?: number): void {
    for (const { queue, first, requests } of keys) {
      if (!this.codec.sharesElements(queue)) first?.try(affinity);
      else for (const blocked of requests) blocked.try(affinity);
    }
  }

  /** Called when a blocked request ends. With `mayWake`, retries the other requests that wait for its keys. */
  onFinished({ copy, memoryBytes }: BlockedByKeys, mayWake: boolean): void {
    this.#count--;
    this.#bytes -= memoryBytes;
    if (this.#count > 0) {
      if (mayWake) this.wake(this.#findBlocked(copy), copy.affinity);
      return;
    }
    this.#stopChecks?.();
    this.#stopChecks = undefined;
    this.#cancelRecheck?.();
    this.#cancelWakeAll?.();
    this.#cancelWakeAll = undefined;
    this.#recent = [];
  }
}

const tooMany = new Failure(
  FailureKind.Overloaded,
  "Dynomite",
  `Too many blocked requests (limit: ${COUNT_MAX} requests, ${BYTES_MAX} bytes)`,
);

/** Passes on the reply to a write, after the requests that wait for its keys have been sent: they are first in line. */
class WakingSink implements ReplySink {
  readonly #store: BlockingStore;
  readonly #keys: readonly BlockedKey<BlockedByKeys>[];
  readonly #affinity: number;
  readonly #sink: ReplySink;

  constructor(store: BlockingStore, keys: readonly BlockedKey<BlockedByKeys>[], affinity: number, sink: ReplySink) {
    this.#store = store;
    this.#keys = keys;
    this.#affinity = affinity;
    this.#sink = sink;
  }

  onReply(target: number, reply: Reply): boolean {
    this.#store.wake(this.#keys, this.#affinity);
    return this.#sink.onReply(target, reply);
  }
  /** The write may have been executed. */
  onFailure(target: number, failure: Failure): void {
    this.#store.wake(this.#keys, this.#affinity);
    this.#sink.onFailure(target, failure);
  }
  onSlow(target: number): ReplySink | undefined {
    return this.#sink.onSlow?.(target);
  }
}

const State = {
  /** The request waits for a write to its keys. */
  Waiting: 0,
  /** The datastore is running the request. */
  Trying: 1,
  /** The datastore is running the request, and one of its keys was written in the meantime. */
  TryingAgain: 2,
  Finished: 3,
} as const;
type State = typeof State[keyof typeof State];

class BlockedByKeys implements BlockedRequest, ReplySink {
  readonly command: Command;
  /** The transaction that the datastore gets. */
  copy: Request;
  readonly memoryBytes: number;
  readonly #store: BlockingStore;
  readonly #sink: ReplySink;
  readonly #target: number;
  readonly #reply = new Reply();
  #state: State = State.Waiting;
  #keys: BlockedKey<BlockedByKeys>[] = [];
  #isRetry = false;
  /** True once the datastore has reported the last ids of the streams. The request counts as blocked from then on. */
  #hasStart = false;
  /** Set if the request was unblocked while the datastore was running it. */
  #unblocked: Unblock | undefined;
  #cancelTimeout: (() => void) | undefined;

  constructor(store: BlockingStore, command: Command, copy: Request, sink: ReplySink, target: number) {
    this.#store = store;
    this.command = command;
    this.copy = copy;
    this.memoryBytes = copy.bytes.length;
    this.#sink = sink;
    this.#target = target;
  }

  get isWaiting(): boolean {
    return this.#state !== State.Finished;
  }
  get hasWaited(): boolean {
    return this.#isRetry;
  }

  /** True if no other request has to get an element first. */
  get isNext(): boolean {
    const { codec } = this.#store;
    return this.#keys.some(({ queue, first }) => first === this || codec.sharesElements(queue));
  }

  /** Adds the request to the queues of its keys. `timeoutMs` is 0 for no limit. */
  wait(request: Request, keys: KeyList, timeoutMs: number): void {
    const { codec, parts: { clock } } = this.#store;
    const queue = codec.queueOf(request);
    for (let i = 0; i < keys.count; i++) this.#keys.push(this.#store.keys.add(this, request, keys.args[i]!, queue));
    if (timeoutMs > 0) this.#cancelTimeout = clock.after(timeoutMs, () => this.unblock(Unblock.Timeout));
  }

  /** Makes the first attempt, unless the request has to queue behind others that have already found nothing. */
  begin(): void {
    const { codec } = this.#store;
    const keys = this.#keys;
    if (keys.length === 0) return this.try();
    if (!this.isNext && !codec.registersClient(this.command) && keys.every(({ first }) => first!.#isRetry)) {
      this.#isRetry = true;
      return;
    }
    const findStart = codec.sharesElements(keys[0]!.queue) ? codec.findStart(this.copy) : undefined;
    if (findStart === undefined) this.try();
    else this.#findStart(findStart);
  }
  #findStart(request: Request): void {
    this.#state = State.Trying;
    this.#store.datastore.send(request, {
      onReply: (_, reply) => {
        const copy = this.#store.codec.setStart(this.copy, reply, this.#reply);
        if (copy === undefined) return this.#answer(this.#reply);
        this.copy = copy;
        this.#hasStart = true;
        this.#store.datastore.send(copy, this, 0);
        return true;
      },
      onFailure: (_, failure) => this.onFailure(0, failure),
    }, 0);
  }

  /** Sends the request to the datastore. If an attempt is in flight, schedules another after it. */
  try(affinity: number = this.copy.affinity): void {
    if (this.#state !== State.Waiting) {
      if (this.#state === State.Trying) this.#state = State.TryingAgain;
      return;
    }
    this.#state = State.Trying;
    this.copy.affinity = affinity;
    this.#store.datastore.send(this.copy, this, 0);
  }

  onReply(_: number, transaction: Reply): boolean {
    const { codec } = this.#store;
    const isDone = codec.readReply(this.command, transaction, this.#isRetry || this.#hasStart, this.#reply);
    if (isDone || this.#keys.length === 0) return this.#answer(this.#reply);
    if (!this.#isRetry) this.#store.onBlocked(this);
    this.#wait();
    return true;
  }

  #answer(reply: Reply): boolean {
    const { codec, parts: { logger } } = this.#store;
    const mayWake = this.#isRetry || codec.pushes(this.command);
    this.#finish();
    const isUsed = this.#unblocked !== Unblock.Disconnected && this.#sink.onReply(this.#target, reply);
    if (!isUsed) putBack(codec, this.copy, reply, this.#store, logger);
    this.#store.onFinished(this, mayWake);
    return isUsed;
  }

  onFailure(_: number, failure: Failure): void {
    if (this.#isRetry && failure.canRetry) {
      // The next check tries it again.
      this.#state = State.Trying;
      return this.#wait();
    }
    this.#finish();
    this.#sink.onFailure(this.#target, failure);
    this.#store.onFinished(this, true);
  }

  /** Resumes waiting after an attempt that found nothing. */
  #wait(): void {
    const mustTryAgain = this.#state === State.TryingAgain;
    this.#state = State.Waiting;
    this.#isRetry = true;
    if (this.#unblocked !== undefined) this.unblock(this.#unblocked);
    else if (mustTryAgain) this.try();
  }

  unblock(reason: Unblock): void {
    if (this.#state === State.Finished) return;
    if (this.#state !== State.Waiting) {
      this.#unblocked ??= reason;
      return;
    }
    this.#finish();
    if (reason !== Unblock.Disconnected) {
      const out = new ByteWriter(64);
      const kind = this.#store.codec.writeUnblocked(reason, this.copy.replyFormat, out);
      this.#sink.onReply(this.#target, this.#reply.set(out.bytes, 0, out.length, kind));
    }
    this.#store.onFinished(this, false);
  }

  #finish(): void {
    this.#state = State.Finished;
    this.#cancelTimeout?.();
    for (const key of this.#keys) this.#store.keys.remove(this, key);
  }
}
