/**
 * One connection to a datastore or peer, from its first byte to its end. Requests and replies are pipelined:
 *
 *     send() -> WriteBuffer -> socket -> datastore or peer -> socket -> ReadBuffer -> InFlightQueue -> sink
 *
 * Everything written in one tick is sent in one write. To a datastore on this machine, small requests also wait while a
 * reply is due: the datastore runs them one by one anyway, and fewer writes cost less. Over a network that would add a
 * round trip.
 *
 *     Handshake -> Open <-> Paused -> Ended
 */
import { type ByteWriter, decode } from "../lib/bytes.ts";
import { messageOf } from "../system/logger.ts";
import type { Outage } from "../contracts/outage.ts";
import { INCOMPLETE, INVALID } from "../frontend/protocol.ts";
import { type Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import { Access, type Request } from "../pipeline/request.ts";
import type { Connection } from "../system/transport.ts";
import { Throttled } from "./backpressure.ts";
import { BlockedAtPeer, FIRST_BLOCKED_ID } from "./blocked_at_peer.ts";
import { EntryKind, type InFlightQueue, writeRequest } from "./in_flight_queue.ts";
import { CONGESTED_BYTES_LOW_MEMORY, LinkOutput } from "./link_output.ts";
import { Liveness } from "./liveness.ts";
import type { RateLimiter } from "./rate_limiter.ts";
import { PooledWriter } from "./pooled_writer.ts";
import { LargeFrames } from "./large_frames.ts";
import { LARGE_BYTES } from "../lib/large_buffers.ts";
import { ReadBuffer } from "./read_buffer.ts";
import type { RequestBatch } from "./request_batch.ts";
import { TransactionReplies } from "./transaction_replies.ts";
import type { LinkFraming, SessionEnd, UpstreamObserver, UpstreamOptions, UpstreamParts } from "./upstream_options.ts";
import { WriteBuffer, type WriteOwner } from "./write_buffer.ts";

/** Links are few and replies arrive in bulk: always read with a large buffer. */
const READ_BYTES = 256 * 1024;
/** A write buffer up to this size isn't charged to the budget. */
const FREE_BYTES = 1024 * 1024;
/** Coalesced requests are sent once they reach this size, without waiting for the pending reply. */
const COALESCED_BYTES_MAX = 1024;
/** Unsent bytes above which no notice is sent: it would arrive late. */
const NOTICE_BACKLOG_MAX = 1024 * 1024;
/** Default of `UpstreamOptions.probeAfterMs`. */
const PROBE_AFTER_MS = 15_000;
/** A silent link ends when a reply has been due for this many timeouts. */
const DEAD_AFTER_TIMEOUTS = 3;
const DEAD_AFTER_MS_MIN = 3_000;
const HANDSHAKE_TIMEOUT_MS = 5_000;

const State = {
  Handshake: 0,
  Open: 1,
  /** A large reply waits for memory. */
  Paused: 2,
  Ended: 3,
} as const;
type State = typeof State[keyof typeof State];

export class UpstreamSession implements WriteOwner {
  readonly #options: UpstreamOptions;
  readonly #parts: UpstreamParts;
  readonly #observer: UpstreamObserver;
  readonly #connection: Connection;
  readonly #queue: InFlightQueue;
  readonly #limiter: RateLimiter | undefined;
  readonly #out: WriteBuffer;
  readonly #in: ReadBuffer;
  #large: LargeFrames | undefined;
  readonly #output: LinkOutput;
  readonly #liveness: Liveness;
  /** The requests that wait for a key at a peer. */
  readonly blocked: BlockedAtPeer;
  #state: State = State.Handshake;
  #end: SessionEnd | undefined;
  /** The first error among the replies to a probe. */
  #probeOutage: Outage | undefined;

  /** `queue` holds no sent requests. `limiter` is undefined where the rate isn't limited. */
  constructor(
    connection: Connection,
    queue: InFlightQueue,
    limiter: RateLimiter | undefined,
    options: UpstreamOptions,
    parts: UpstreamParts,
    observer: UpstreamObserver,
  ) {
    this.#connection = connection;
    this.#queue = queue;
    this.#limiter = limiter;
    this.#options = options;
    this.#parts = parts;
    this.#observer = observer;
    const { tick, backpressure, clock } = parts;
    this.#out = new WriteBuffer(connection, tick, backpressure.requests, this, FREE_BYTES);
    this.#in = new ReadBuffer(options.readBytes ?? READ_BYTES, READ_BYTES, backpressure.replies, true);
    this.#output = new LinkOutput(options.throttles, queue, backpressure);
    this.#liveness = new Liveness(clock.now());
    options.framing.parser.reset();
    this.blocked = new BlockedAtPeer(options, this.#out, this);
  }

  /** True while the session accepts requests. */
  get up(): boolean {
    return this.#state === State.Open || this.#state === State.Paused;
  }
  get lastByteAt(): number {
    return this.#liveness.lastByteAt;
  }
  get pendingBytes(): number {
    return this.#out.pendingBytes + (this.#limiter?.delayed.length ?? 0);
  }
  get chargedBytes(): number {
    return this.#out.chargedBytes + this.#in.chargedBytes + (this.#limiter?.delayed.length ?? 0);
  }

  /** Sends the handshake, waits for its replies, and opens the session. Returns false if the session ended instead. */
  async sendHandshake(): Promise<boolean> {
    const { handshake } = this.#options.framing;
    if (handshake !== undefined) {
      this.#out.copy(handshake.bytes);
      this.#out.scheduleFlush();
      const cancelTimeout = this.#parts.clock.after(HANDSHAKE_TIMEOUT_MS, () => {
        this.end("timeout", `no reply to the handshake within ${HANDSHAKE_TIMEOUT_MS} ms`);
      });
      try {
        for (let left = handshake.replies; left > 0 && this.#state !== State.Ended;) {
          if (await this.#in.fill(this.#connection, 0) === null) this.end("eof", "closed by the other side");
          left -= readHandshake(this.#options.framing, this.#in, this.#observer, this);
        }
      } catch (error) {
        this.end("error", messageOf(error));
      } finally {
        cancelTimeout();
      }
      if (this.#state === State.Ended) return false;
      this.#observer.onAlive();
    }
    this.#state = State.Open;
    return true;
  }

  /** Sends requests that waited for the session to open. They are in the queue already. */
  sendQueued(requests: ByteWriter): void {
    const out = this.#out;
    this.#queue.shiftEnds(out.sentBytes + out.pendingBytes);
    out.copy(requests.bytes, 0, requests.length);
    out.scheduleFlush();
  }

  /** Copies the request. Calls `sink` exactly once; at once if it can't be sent. `flags` are `SendFlags`. */
  send(request: Request, sink: ReplySink, target: number, flags: number): void {
    const { framing, coalesces, settings, stats } = this.#options;
    const { now } = this.#parts.tick;
    const out = this.#out;
    const queue = this.#queue;
    const limiter = this.#limiter;
    const liveness = this.#liveness;
    if (queue.full || (!this.#output.isFlowing && this.#output.isFull(this.pendingBytes))) {
      return sink.onFailure(target, settings.failures.overloaded);
    }

    const isDelayed = limiter !== undefined && !limiter.take();
    const replyCount = writeRequest(framing, queue.nextId, request, flags, isDelayed ? limiter.delayed : out);
    const { pendingBytes } = this;
    const replies = replyCount === 1 ? sink : new TransactionReplies(framing.transactions!, request, sink, replyCount);
    queue.push(request, replies, target, now, out.sentBytes + pendingBytes, replyCount);
    // `stats.countRequest`, without the call: this runs for every request.
    const length = request.end - request.start;
    if (request.command.access === Access.Write) {
      stats.write_requests++;
      stats.write_request_bytes += length;
    } else {
      stats.read_requests++;
      stats.read_request_bytes += length;
    }
    if (stats.byCommand !== undefined) stats.byCommand[request.command.id]!++;
    if (isDelayed) limiter.delay();
    else if (!coalesces || pendingBytes >= COALESCED_BYTES_MAX || !queue.expectsReplySoon(now)) out.scheduleFlush();
    if (liveness.requestAt <= liveness.lastByteAt) liveness.requestAt = now;
    if (pendingBytes > CONGESTED_BYTES_LOW_MEMORY || queue.count > queue.busyAbove) this.#output.onBusy(pendingBytes);
  }

  /** A request is sent, and its reply isn't slow yet. */
  get expectsReplySoon(): boolean {
    return this.#queue.expectsReplySoon(this.#parts.tick.now);
  }
  /** Copies and sends the requests, regardless of how many are already in flight. */
  sendBatch(batch: RequestBatch): void {
    const { now } = this.#parts.tick;
    const out = this.#out;
    const { bytes, length } = batch.out;
    if (length < PooledWriter.LARGE_BYTES) out.copy(bytes, 0, length);
    else out.adopt(batch.out.detach(), length);
    this.#queue.pushBatch(batch, now, out.sentBytes + out.pendingBytes);
    if (this.#liveness.requestAt <= this.#liveness.lastByteAt) this.#liveness.requestAt = now;
    out.scheduleFlush();
  }

  /** Writes a notice. Returns false if the link can't send it soon. */
  sendNotice(write: (out: ByteWriter) => void): boolean {
    if (this.#output.isStalled || this.pendingBytes > NOTICE_BACKLOG_MAX) return false;
    write(this.#out);
    this.#out.scheduleFlush();
    return true;
  }

  /** Sends a request that changes nothing; its reply shows that the other side is alive. */
  probe(now: number): void {
    if (this.#queue.full) return;
    const out = this.#out;
    const count = this.#options.framing.writeProbe(this.#queue.nextId, out);
    for (let i = 1; i <= count; i++) this.#queue.pushProbe(i === count, now, out.sentBytes + out.pendingBytes);
    if (!this.#liveness.replyDue) this.#liveness.requestAt = now;
    this.#liveness.probedAt = now;
    out.scheduleFlush();
  }

  onSent(): void {
    const { tick } = this.#parts;
    tick.refresh();
    this.#queue.markSent(this.#out.sentBytes, tick.now, this.#options.hop);
  }
  onDrained(): void {
    if (!this.#output.isFlowing) this.#output.onDrained();
  }
  onWriteError(error: unknown): void {
    this.end("error", messageOf(error));
  }

  /** Hands every reply to its sink, until the session ends. Returns why it ended. */
  async run(): Promise<SessionEnd> {
    const { tick } = this.#parts;
    const { parser } = this.#options.framing;
    const input = this.#in;
    try {
      while (this.#state !== State.Ended) {
        input.shrink();
        if (this.#needsMemory && this.#mustPause) await this.#pause();
        const growth = input.makeRoom(parser.needed);
        if (growth !== undefined) await growth;
        if (input.commit(await this.#connection.read(input.room)) === null) {
          this.end("eof", "closed by the other side");
          break;
        }
        tick.begin();
        this.#liveness.lastByteAt = tick.now;
        this.#observer.onAlive();
        this.#deliver(tick.now);
        if (parser.needed >= LARGE_BYTES) await (this.#large ??= new LargeFrames(this.#parts.clock)).endRead();
      }
    } catch (error) {
      this.end("error", messageOf(error));
    }
    return this.#end!;
  }

  /** The next reply is larger than the read buffer, and has no memory allocated yet. */
  get #needsMemory(): boolean {
    const { start, end, chargedBytes } = this.#in;
    return chargedBytes === 0 && Math.max(this.#options.framing.parser.needed, end - start + 1) > READ_BYTES;
  }
  /**
   * Large replies wait in this socket while memory is short. Small ones don't: other clients may be waiting for later
   * replies.
   */
  get #mustPause(): boolean {
    const { backpressure } = this.#parts;
    // A datastore also replies to other nodes.
    const isShort = this.#options.throttles === Throttled.All
      ? backpressure.hasManyReplies
      : backpressure.replies.exceeded;
    return isShort && this.#state !== State.Ended;
  }
  async #pause(): Promise<void> {
    this.#state = State.Paused;
    while (this.#mustPause) await this.#parts.backpressure.waitForReplies();
    if (this.#state === State.Paused) this.#state = State.Open;
  }

  #pass(reply: Reply, sink: ReplySink, target: number): boolean {
    try {
      return sink.onReply(target, reply);
    } catch (error) {
      this.#options.onSinkError?.(error);
      throw error;
    }
  }
  #deliver(now: number): void {
    const { framing, coalesces, stats, hop } = this.#options;
    const { parser, numbered } = framing;
    const queue = this.#queue;
    const input = this.#in;
    // Requests that were sent together mostly get their replies together: one latency record for all of them.
    let sentAt = 0;
    let together = 0;
    const countBefore = stats.read_responses + stats.write_responses;
    const bytesBefore = stats.read_response_bytes + stats.write_response_bytes;
    while (input.start < input.end) {
      const next = parser.parse(input.bytes, input.start, input.end);
      if (next === INCOMPLETE) break;
      if (next === INVALID) throw new Error(`malformed reply: ${parser.problem}`);
      const { reply } = parser;
      const length = next - input.start;
      input.start = next;
      if (reply.kind === ReplyKind.Push) {
        framing.onPush?.();
        this.#options.onPush?.(reply);
        continue;
      }
      const outage = reply.kind === ReplyKind.Error ? framing.readOutage(reply) : undefined;
      if (numbered && framing.replyId >= FIRST_BLOCKED_ID) {
        this.blocked.deliver(framing.replyId, reply, outage?.failure);
        continue;
      }
      if (numbered) {
        if (framing.replyId > queue.headId) stats.mismatched_responses++;
      } else if (queue.count === 0) throw new Error("unexpected reply: no request is in flight");
      const sink = numbered ? queue.take(framing.replyId) : queue.takeHead();
      if (queue.takenKind >= EntryKind.Read) {
        if (queue.takenSentAt !== sentAt) {
          if (together > 0) hop.latencyUs.record((now - sentAt) * 1000, together);
          sentAt = queue.takenSentAt;
          together = 0;
        }
        together++;
        if (queue.takenKind === EntryKind.Write) {
          stats.write_responses++;
          stats.write_response_bytes += length;
        } else {
          stats.read_responses++;
          stats.read_response_bytes += length;
        }
        if (outage !== undefined) this.#observer.onOutage(outage);
      } else if (queue.takenKind !== EntryKind.Gone) {
        this.#probeOutage ??= outage;
        if (queue.takenKind === EntryKind.LastProbe) {
          this.#observer.onProbeReply(this.#probeOutage);
          this.#probeOutage = undefined;
        }
      }
      if (sink === null) continue;
      const target = queue.takenTarget;
      // A transaction ends with a reply of its own, which names the error.
      if (outage !== undefined && !(sink instanceof TransactionReplies)) sink.onFailure(target, outage.failure);
      else if (this.#pass(reply, sink, target)) {
        stats.used_responses++;
        stats.used_response_bytes += length;
      }
    }
    const count = stats.read_responses + stats.write_responses - countBefore;
    if (count > 0) queue.onReplies(count, stats.read_response_bytes + stats.write_response_bytes - bytesBefore);
    if (together > 0) {
      hop.latencyUs.record((now - sentAt) * 1000, together);
      this.#liveness.lastReplyAt = now;
    }
    if (coalesces && queue.sentCount === 0 && queue.count > 0) this.#out.scheduleFlush();
  }

  /**
   * Fails late requests, probes an idle link, ends a dead one. To be called a few times per timeout while up.
   * `isExcused`: the silence so far says nothing about the other side. No read is hedged before `patienceMs`.
   */
  sweep(now: number, isExcused = false, patienceMs = 0): void {
    const { settings: { timeoutMs, failures }, slowMsMax = Infinity, probeAfterMs = PROBE_AFTER_MS } = this.#options;
    const slowMs = Math.min(timeoutMs / 2, Math.max(slowMsMax, patienceMs));
    const queue = this.#queue;
    const input = this.#in;
    const out = this.#out;
    const liveness = this.#liveness;
    if (this.#limiter?.release(now, out)) out.scheduleFlush();
    if (isExcused || this.#state === State.Paused || input.waiting) return liveness.onPaused(now);

    // A replica that still replies is busy, not down. Hedging its requests would only spread the load.
    if (timeoutMs > 0 && liveness.hasNotReplied(slowMs, now)) queue.notifySlow(now - slowMs);
    if (timeoutMs > 0 && liveness.hasBeenReading(timeoutMs, now)) {
      const expired = queue.expire(now - timeoutMs, failures.timeout);
      if (expired > 0) this.#observer.onTimeouts(expired, now - liveness.lastByteAt >= timeoutMs);
    }

    liveness.onSweep(out.sentBytes, out.pendingBytes, now);
    this.#output.onBlocked(liveness.stalledMs(now));

    if (queue.count === 0 && !liveness.replyDue) {
      if (liveness.idleMs(now) > probeAfterMs) this.probe(now);
      return;
    }
    const silentMs = liveness.silentMs(now);
    if (timeoutMs > 0 && silentMs > timeoutMs) this.#observer.onSilence();
    const silentMsMax = Math.max(DEAD_AFTER_MS_MIN, DEAD_AFTER_TIMEOUTS * (timeoutMs || PROBE_AFTER_MS));
    // Without a timeout a request may take any time. Only an unanswered probe or half a reply proves a dead link.
    const isProof = timeoutMs > 0 || queue.headAbandoned || input.start < input.end;
    if (isProof && silentMs > silentMsMax) {
      this.end("timeout", `no byte for ${Math.round(silentMs)} ms while a reply was due`);
    }
  }

  /** Closes the connection and frees its memory. The first call sets the reason. Requests stay in the queue. */
  end(kind: SessionEnd["kind"], reason: string): void {
    if (this.#state === State.Ended) return;
    this.#state = State.Ended;
    this.#end = { kind, reason };
    this.#connection.close();
    this.#in.close();
    this.#out.close();
    this.#limiter?.clear();
    this.blocked.failAll();
    this.onDrained();
    // `#pause` may wait for memory.
    this.#parts.backpressure.wakeWaiters();
  }
}

/**
 * Reads the replies to the handshake of a link that have arrived, and returns how many. An error ends the session, if
 * the handshake must succeed; else it shows that the other side can't serve.
 */
function readHandshake(
  framing: LinkFraming,
  input: ReadBuffer,
  observer: Pick<UpstreamObserver, "onProbeReply">,
  session: { end(kind: SessionEnd["kind"], reason: string): void },
): number {
  const { parser, handshake } = framing;
  const { mustSucceed, isUnsupported, isMissing } = handshake!;
  let count = 0;
  while (input.start < input.end) {
    const next = parser.parse(input.bytes, input.start, input.end);
    if (next === INCOMPLETE) break;
    if (next === INVALID) throw new Error(`malformed reply to the handshake: ${parser.problem}`);
    const { reply } = parser;
    input.start = next;
    if (reply.kind === ReplyKind.Push) {
      framing.onPush?.();
      continue;
    }
    count++;
    const isError = reply.kind === ReplyKind.Error;
    if (!mustSucceed) observer.onProbeReply(isError ? framing.readOutage(reply) : undefined);
    else if (isError) {
      const text = decode(reply.bytes, reply.start, reply.end).trim();
      const lacksDatabase = framing.database !== undefined && framing.database > 0 && isMissing?.(reply);
      const kind = isUnsupported?.(reply) ? "unsupported" : lacksDatabase ? "missing" : "error";
      session.end(kind, `handshake refused: ${text}`);
    }
  }
  return count;
}
