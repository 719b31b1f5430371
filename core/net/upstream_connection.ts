/**
 * One link to a datastore or peer: opens a session (upstream_session.ts), and another one when it ends.
 *
 *     Idle -> Opening -> Running -> Closed
 *
 *     Idle        not started; the first request starts it, if requests may wait
 *     Opening     the first connection attempt; requests wait for its outcome
 *     Running     has a session, or pauses before the next attempt; without a session requests fail at once
 *     Closed      by this node, or because the datastore doesn't support the reply format
 */
import { ByteWriter } from "../lib/bytes.ts";
import { messageOf } from "../system/logger.ts";
import type { Random } from "../system/random.ts";
import { SendFlags } from "../contracts/replica.ts";
import type { ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { QueueGauges } from "../stats/upstream_stats.ts";
import { type Connection, formatAddress, isRefusal } from "../system/transport.ts";
import { InFlightQueue, writeRequest } from "./in_flight_queue.ts";
import { RateLimiter } from "./rate_limiter.ts";
import { TransactionReplies } from "./transaction_replies.ts";
import type { Link, SessionEnd, UpstreamObserver, UpstreamOptions, UpstreamParts } from "./upstream_options.ts";
import { UpstreamSession } from "./upstream_session.ts";

export const CONNECT_TIMEOUT_MS = 5_000;
const RETRY_MS_MIN = 50;

const State = { Idle: 0, Opening: 1, Running: 2, Closed: 3 } as const;
type State = typeof State[keyof typeof State];

export class UpstreamConnection implements Link {
  readonly replyFormat: number;
  readonly database: number;
  /** The current connection. */
  session: UpstreamSession | undefined;
  readonly #options: UpstreamOptions;
  readonly #parts: UpstreamParts;
  readonly #observer: UpstreamObserver;
  /** Outlives the sessions: request numbers aren't used again, so a late reply can't match a newer request. */
  readonly #queue: InFlightQueue;
  readonly #limiter: RateLimiter | undefined;
  readonly #backOff: BackOff;
  #state: State = State.Idle;
  /** True if the datastore doesn't have the link's database. The link isn't reopened. */
  isMissing = false;
  /** Requests that wait for the first connection attempt. */
  #early = new ByteWriter();
  /** Ends the pause before the next attempt. */
  #retryNow: (() => void) | undefined;
  #finished: Promise<void> | undefined;

  constructor(options: UpstreamOptions, parts: UpstreamParts, observer: UpstreamObserver) {
    const { replyFormat, database, pendingMax, framing, ratePerSecond, retryMsMax } = options;
    this.replyFormat = replyFormat;
    this.database = database;
    this.#options = options;
    this.#parts = parts;
    this.#observer = observer;
    this.#queue = new InFlightQueue(pendingMax, framing.numbered);
    if (ratePerSecond > 0) this.#limiter = new RateLimiter(ratePerSecond, parts.backpressure.requests);
    this.#backOff = new BackOff(RETRY_MS_MIN, retryMsMax, parts.random);
  }

  get #isClosed(): boolean {
    return this.#state === State.Closed;
  }
  get up(): boolean {
    return this.session !== undefined && this.session.up;
  }
  /** True if the link is up, or queues requests until it is. */
  get usable(): boolean {
    return this.up || (this.#options.queuesUntilConnected && this.#state <= State.Opening);
  }
  /** Requests without a reply, timed out ones included. */
  get pendingRequests(): number {
    return this.#queue.count;
  }
  get pendingBytes(): number {
    return this.session?.pendingBytes ?? 0;
  }
  queues(): QueueGauges {
    return this.#queue.queues();
  }
  /** Bytes of memory charged to a budget. */
  get chargedBytes(): number {
    return (this.session?.chargedBytes ?? 0) + this.#early.length;
  }
  /** When the last byte arrived; -Infinity while the link is down. */
  get lastByteAt(): number {
    return this.up ? this.session!.lastByteAt : -Infinity;
  }

  /** Connects, and reconnects until `close`. Settles after the first attempt, even if it failed. */
  start(): Promise<void> {
    if (this.#state !== State.Idle) return Promise.resolve();
    this.#state = State.Opening;
    return new Promise((resolve) => this.#finished = this.#run(resolve));
  }

  /** Ends the pause before the next attempt. */
  reconnectNow(): void {
    if (this.up) return;
    this.#backOff.reset();
    this.#retryNow?.();
  }

  /** Ends the session, which fails its requests, and reconnects. */
  reset(): void {
    if (this.up) this.session!.end("reset", "reset by an operator");
    this.reconnectNow();
  }

  /** Ends the link for good and fails its requests. */
  async close(): Promise<void> {
    this.#state = State.Closed;
    this.session?.end("closed", "closed by this node");
    this.#retryNow?.();
    await this.#finished;
  }

  /** Copies the request. Calls `sink` exactly once; at once if it can't be sent. `flags` are `SendFlags`. */
  send(request: Request, sink: ReplySink, target: number, flags: number = SendFlags.None): void {
    const session = this.session;
    if (session !== undefined && session.up) session.send(request, sink, target, flags);
    else this.#sendEarly(request, sink, target, flags);
  }
  #sendEarly(request: Request, sink: ReplySink, target: number, flags: number): void {
    const { framing, settings: { failures }, stats } = this.#options;
    if (!this.usable) return sink.onFailure(target, failures.notConnected);
    if (this.#queue.full) return sink.onFailure(target, failures.overloaded);
    this.start();
    const early = this.#early;
    const before = early.length;
    const replyCount = writeRequest(framing, this.#queue.nextId, request, flags, early);
    this.#parts.backpressure.requests.charge(early.length - before);
    const { now } = this.#parts.tick;
    const replies = replyCount === 1 ? sink : new TransactionReplies(framing.transactions!, request, sink, replyCount);
    this.#queue.push(request, replies, target, now, early.length, replyCount);
    stats.countRequest(request);
  }

  /** Writes a notice. Returns false if the link can't send it soon. */
  sendNotice(write: (out: ByteWriter) => void): boolean {
    return this.up && this.session!.sendNotice(write);
  }
  probe(now: number): void {
    if (this.up) this.session!.probe(now);
  }

  /** To be called a few times per timeout. See `UpstreamSession.sweep`. */
  sweep(now: number, isExcused?: boolean, patienceMs?: number): void {
    if (this.up) return this.session!.sweep(now, isExcused, patienceMs);
    const { settings: { timeoutMs, failures }, slowMsMax = Infinity } = this.#options;
    if (timeoutMs === 0 || this.#queue.count === 0) return;
    this.#queue.notifySlow(now - Math.min(timeoutMs / 2, slowMsMax));
    const expired = this.#queue.expire(now - timeoutMs, failures.timeout);
    if (expired > 0) this.#observer.onTimeouts(expired, true);
  }

  async #run(onAttempted: () => void): Promise<void> {
    while (!this.#isClosed) {
      const end = await this.#connect(onAttempted);
      this.session = undefined;
      if (!this.#isClosed) {
        this.#state = end.kind === "unsupported" || end.kind === "missing" ? State.Closed : State.Running;
        this.isMissing = end.kind === "missing";
        this.#observer.onDown(this, end);
      }
      this.#failRequests(end);
      onAttempted();
      if (this.#state === State.Running) await this.#pause(this.#backOff.next());
    }
  }

  /** Opens a session and serves it to its end. */
  async #connect(onAttempted: () => void): Promise<SessionEnd> {
    const { address } = this.#options;
    const { transport } = this.#parts;
    let connection: Connection;
    try {
      connection = await transport.connect(address, CONNECT_TIMEOUT_MS);
    } catch (error) {
      return {
        kind: "error",
        reason: `connect ${formatAddress(address)}: ${messageOf(error)}`,
        isRefused: isRefusal(error),
      };
    }
    const session = this.session = new UpstreamSession(
      connection,
      this.#queue,
      this.#limiter,
      this.#options,
      this.#parts,
      this.#observer,
    );
    if (this.#isClosed) session.end("closed", "closed by this node");
    // `close` may have ended the session in the meantime.
    else if (await session.sendHandshake() && session.up) {
      this.#state = State.Running;
      if (this.#early.length > 0) session.sendQueued(this.#early);
      this.#clearEarly();
      this.#backOff.reset();
      this.#observer.onUp(this);
      onAttempted();
    }
    return await session.run();
  }

  #failRequests({ kind }: SessionEnd): void {
    const { failures } = this.#options.settings;
    const wereSent = this.#early.length === 0;
    this.#clearEarly();
    const unsent = kind === "missing" ? failures.noDatabase : failures.notConnected;
    const failed = this.#queue.failAll(wereSent ? failures.disconnected : unsent);
    if (wereSent && failed > 0) this.#observer.onDropped(failed);
  }
  #clearEarly(): void {
    this.#parts.backpressure.requests.release(this.#early.length);
    this.#early = new ByteWriter();
  }

  async #pause(ms: number): Promise<void> {
    await new Promise<void>((resolve) => {
      const cancel = this.#parts.clock.after(ms, resolve);
      this.#retryNow = () => {
        cancel();
        resolve();
      };
    });
    this.#retryNow = undefined;
  }
}

/**
 * Pauses between connection attempts: they double from `minMs` to `maxMs`, and each is cut by up to a half at random,
 * so that many nodes that lost the same server don't return in step ("equal jitter",
 * https://aws.amazon.com/blogs/architecture/exponential-backoff-and-jitter/).
 */
export class BackOff {
  #failures = 0;
  readonly #minMs: number;
  readonly #maxMs: number;
  readonly #random: Random;

  constructor(minMs: number, maxMs: number, random: Random) {
    this.#minMs = minMs;
    this.#maxMs = Math.max(minMs, maxMs);
    this.#random = random;
  }

  /** Milliseconds to wait after another failure. */
  next(): number {
    const ms = Math.min(this.#maxMs, this.#minMs * 2 ** Math.min(this.#failures++, 30));
    return ms / 2 + this.#random.next() * ms / 2;
  }
  /** The next pause is the shortest again. */
  reset(): void {
    this.#failures = 0;
  }
}
