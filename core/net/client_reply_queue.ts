/**
 * The replies of one client. Records each request: its latency in the statistics of its command, slow ones in the slow
 * log, and a sample of the keys.
 *
 *     push(): remember command and arguments ...> emit(): is the reply an error? -> leave(): latency, slow?
 *
 * Requests that peers relay are recorded where their client is connected.
 */
import { NO_BYTES } from "../lib/bytes.ts";
import type { Protocol } from "../frontend/protocol.ts";
import { type Reply, ReplyKind } from "../pipeline/reply.ts";
import { type Output, ReplyQueue, type ReplyQueueOwner, type ReplyQueueParts } from "../frontend/reply_queue.ts";
import { type Request, type RequestText, Routing, textBytesMax, writeText } from "../pipeline/request.ts";
import type { RingBuffer } from "../lib/ring_buffer.ts";
import type { Session } from "../pipeline/session.ts";
import type { CommandStats } from "../stats/command_stats.ts";
import type { HotKeys } from "../stats/hot_keys.ts";
import type { SlowLog } from "../stats/slow_log.ts";
import type { RequestTrace } from "../contracts/tracer.ts";

/** Shared by all clients of a node. */
export interface RequestStats {
  readonly protocol: Protocol;
  readonly commandStats: CommandStats;
  readonly slowLog: SlowLog;
  readonly hotKeys: HotKeys;
}

export interface ClientQueueOwner extends ReplyQueueOwner {
  /** `host:port` of the client. */
  readonly remote: string;
  /** Returns an error reply as the client should see it (`UserCodec.explainError`). */
  explain?(error: Reply): Reply;
}

/** Set in the row of a request that counts as rejected, not as a failed call, if its reply is an error. */
const REJECTABLE = 0x8000;
/** The request names no command, or is counted later. */
const NO_ROW = 0x7fff;

export class ClientReplyQueue extends ReplyQueue {
  readonly #requestStats: RequestStats;
  readonly #request: Request;
  readonly #session: Session;
  readonly #client: ClientQueueOwner;
  readonly #pending: PendingRequests;
  /** Name of the error in the last reply, if it was one. */
  #error: string | undefined;
  /** Traced requests, oldest first, with the number of requests before each. */
  readonly #traces: { readonly trace: Pick<RequestTrace, "end">; ahead: number }[] = [];
  /** `#traces.length`, which is slower to read. */
  #traceCount = 0;

  /** `request` is the parser's reused object, which holds each request while it is being submitted. */
  constructor(
    requestStats: RequestStats,
    request: Request,
    session: Session,
    out: Output,
    owner: ClientQueueOwner,
    parts: ReplyQueueParts,
  ) {
    super(out, owner, parts);
    this.#requestStats = requestStats;
    this.#request = request;
    this.#session = session;
    this.#client = owner;
    this.#pending = new PendingRequests(this.ring, requestStats.slowLog);
  }

  override push(quiet?: number, text: Request = this.#request): number {
    const request = this.#request;
    const { command } = request;
    const isLocal = command.routing === Routing.Local || command.routing === Routing.Refused;
    return this.#track(super.push(quiet), isLocal ? this.#rowOf(request) : command.id, text);
  }
  override pushQueued(): number {
    return this.#track(super.pushQueued(), NO_ROW | REJECTABLE, undefined);
  }
  /** `text` is undefined for a request that is never logged. */
  #track(number: number, row: number, text: Request | undefined): number {
    this.#pending.set(number, row, text);
    const { hotKeys } = this.#requestStats;
    if (--hotKeys.countdown === 0) hotKeys.sample(this.#request);
    return number;
  }

  override pushBarrier(): number {
    const number = super.pushBarrier();
    this.#pending.skip(number);
    return number;
  }

  protected override emit(reply: Reply): void {
    if (reply.kind === ReplyKind.Error) reply = this.#client.explain?.(reply) ?? reply;
    const { bytes, start, end, kind } = reply;
    if (kind === ReplyKind.Error) this.#error = this.#requestStats.protocol.errorName(bytes, start, end);
    this.out.copy(bytes, start, end);
  }

  override answered(from: number, durationUs: number): void {
    super.answered(from, durationUs);
    const { out } = this;
    const request = this.#request;
    const { protocol, slowLog } = this.#requestStats;
    // A large reply became a chunk and isn't in `out.bytes`. Errors are short.
    if (out.length > from && protocol.isError(out.bytes, from, out.length)) {
      this.#error = protocol.errorName(out.bytes, from, out.length);
    }
    const wasCalled = this.#record(this.#rowOf(request), durationUs);
    if (!wasCalled || durationUs < slowLog.thresholdUs) return;
    this.slowCount++;
    slowLog.add(durationUs, request.command.id, textOf(request), this.#client.remote, this.#session.name ?? "");
  }

  override replyAtOnce(reply: Reply): void {
    super.replyAtOnce(reply);
    const request = this.#request;
    const { slowLog, hotKeys } = this.#requestStats;
    const durationUs = this.tickUs;
    if (--hotKeys.countdown === 0) hotKeys.sample(request);
    const wasCalled = this.#record(request.command.id, durationUs);
    if (wasCalled && durationUs >= slowLog.thresholdUs) this.#log(request.command.id, textOf(request), durationUs);
  }

  override watch(trace: Pick<RequestTrace, "end">): void {
    this.#traceCount = this.#traces.push({ trace, ahead: this.count - this.unrequested });
  }

  protected override leave(durationUs: number): void {
    super.leave(durationUs);
    const pending = this.#pending;
    const { row } = pending;
    if (this.#record(row, durationUs) && durationUs >= this.#requestStats.slowLog.thresholdUs) {
      this.#log(row & ~REJECTABLE, pending, durationUs);
    }
    pending.shift();
  }

  protected override grow(capacity: number): void {
    super.grow(capacity);
    this.#pending.grow(capacity);
  }

  override close(): void {
    super.close();
    this.#pending.close();
  }

  /** Returns false if the request was rejected: then it did nothing that can be slow. */
  #record(row: number, durationUs: number): boolean {
    const { commandStats, protocol } = this.#requestStats;
    const error = this.#error;
    if (this.#traceCount > 0) this.#endTrace(error);
    if (error === undefined && row < REJECTABLE) {
      const latencyUs = commandStats.latencyUs[row];
      if (latencyUs === undefined) commandStats.call(row, durationUs);
      else latencyUs.record(durationUs);
      return true;
    }
    this.#error = undefined;
    const command = row & ~REJECTABLE;
    if (error !== undefined) {
      commandStats.error(error);
      this.errorCount++;
    }
    if (command === NO_ROW) return false;
    if (error !== undefined && (row >= REJECTABLE || error === protocol.users?.unauthenticatedError)) {
      commandStats.reject(command);
      return false;
    }
    commandStats.call(command, durationUs);
    if (error !== undefined) commandStats.fail(command);
    return true;
  }

  #endTrace(error: string | undefined): void {
    for (const traced of this.#traces) traced.ahead--;
    while (this.#traceCount > 0 && this.#traces[0]!.ahead < 0) {
      this.#traceCount--;
      this.#traces.shift()!.trace.end(this.closed ? "the client disconnected" : error);
    }
  }

  #log(row: number, text: RequestText, durationUs: number): void {
    this.slowCount++;
    this.#requestStats.slowLog.addReply(durationUs, row, text, this.#client.remote, this.#session.name ?? "");
  }

  /** The row of a request that this node answers itself. An invalid one has the row of the command it names. */
  #rowOf(request: Request): number {
    const { command } = request;
    if (command.isPlaceholder) return (this.#requestStats.protocol.commandNamedBy(request)?.id ?? NO_ROW) | REJECTABLE;
    return command.routing === Routing.Refused ? command.id | REJECTABLE : command.id;
  }
}

function textOf(request: Request): RequestText {
  const bytes = new Uint8Array(textBytesMax(request));
  return { bytes, start: 0, end: writeText(request, bytes, new DataView(bytes.buffer), 0), argCount: request.argCount };
}

const TEXT_BYTES_MIN = 256;
/** The maximum size of one client's request texts: about 300 short requests. */
const TEXT_BYTES_MAX = 16 * 1024;
/** A larger buffer is freed when it holds no text. */
const TEXT_BYTES_IDLE = 4 * 1024;
const NO_TEXT = -1;
const NO_VIEW = new DataView(NO_BYTES.buffer);

/** An entry is four numbers in a row, to touch one cache line. `START` is NO_TEXT if there is no text. */
const ROW = 0;
const START = 1;
const END = 2;
const ARG_COUNT = 3;
const WIDTH = 4;

/**
 * What is remembered of each request of a client until its reply is sent: the command, and the arguments in case the
 * request turns out to be slow.
 *
 *     texts    [ free | oldest ... newest | free ]     a ring of bytes; no text is split at its end
 *
 * Memory for texts is limited for one client and for all clients together. Beyond the limit only the command is
 * remembered.
 */
export class PendingRequests implements RequestText {
  /** The ring buffer of the reply queue. Entries that belong to no request are skipped. */
  readonly #ring: RingBuffer;
  readonly #slowLog: SlowLog;
  #entries: Int32Array;
  #text: Uint8Array = NO_BYTES;
  #view: DataView = NO_VIEW;
  /** Where the oldest text starts and where the newest ends. */
  #textStart = 0;
  #textEnd = 0;
  #textCount = 0;

  constructor(ring: RingBuffer, slowLog: SlowLog) {
    this.#ring = ring;
    this.#slowLog = slowLog;
    this.#entries = new Int32Array(ring.capacity * WIDTH);
  }

  /** Row of the oldest request in the command table. */
  get row(): number {
    return this.#entries[this.#ring.headIndex * WIDTH + ROW]!;
  }
  /** The text of the oldest request. */
  get bytes(): Uint8Array {
    return this.#text;
  }
  get start(): number {
    return this.#entries[this.#ring.headIndex * WIDTH + START]!;
  }
  get end(): number {
    return this.#entries[this.#ring.headIndex * WIDTH + END]!;
  }
  get argCount(): number {
    return this.#entries[this.#ring.headIndex * WIDTH + ARG_COUNT]!;
  }

  /** The newest entry belongs to no request. */
  skip(number: number): void {
    this.#entries[(number & this.#ring.mask) * WIDTH + START] = NO_TEXT;
  }
  /** Sets the entry of the newest request. */
  set(number: number, row: number, request: Request | undefined): void {
    const at = (number & this.#ring.mask) * WIDTH;
    const entries = this.#entries;
    entries[at + ROW] = row;
    // `#growText` skips this entry.
    entries[at + START] = NO_TEXT;
    if (request === undefined || this.#slowLog.thresholdUs === Infinity) return;
    const start = this.#allocate(textBytesMax(request));
    if (start === NO_TEXT) return;
    entries[at + START] = start;
    entries[at + ARG_COUNT] = request.argCount;
    entries[at + END] = this.#textEnd = writeText(request, this.#text, this.#view, start);
    this.#textCount++;
  }

  /** Frees the text of the oldest request, which is about to leave the ring. */
  shift(): void {
    const at = this.#ring.headIndex * WIDTH;
    if (this.#entries[at + START] === NO_TEXT) return;
    if (--this.#textCount > 0) {
      this.#textStart = this.#entries[at + END]!;
      return;
    }
    this.#textStart = this.#textEnd = 0;
    if (this.#text.length > TEXT_BYTES_IDLE) this.#setText(NO_BYTES);
  }

  /** Frees the memory of the texts. The ring buffer must be empty. */
  close(): void {
    this.#setText(NO_BYTES);
  }

  grow(capacity: number): void {
    this.#entries = this.#ring.moved(this.#entries, new Int32Array(capacity * WIDTH), WIDTH);
  }

  /** Returns the offset of a free region of `bytes` bytes, or NO_TEXT. */
  #allocate(bytes: number): number {
    const { length } = this.#text;
    if (this.#textCount === 0 || this.#textEnd > this.#textStart) {
      if (this.#textEnd + bytes <= length) return this.#textEnd;
      if (this.#textCount > 0 && bytes <= this.#textStart) return 0;
    } else if (this.#textEnd + bytes <= this.#textStart) return this.#textEnd;
    return this.#growText(bytes) ? this.#textEnd : NO_TEXT;
  }

  /** Makes room for `bytes` after the newest text. Returns false if that exceeds a limit. */
  #growText(bytes: number): boolean {
    const slowLog = this.#slowLog;
    const before = this.#text;
    let size = Math.max(TEXT_BYTES_MIN, before.length);
    const usedBytes = this.#usedBytes();
    while (size < usedBytes + bytes) size *= 2;
    if (size === before.length) size *= 2;
    if (size > TEXT_BYTES_MAX || slowLog.textBytes - before.length + size > slowLog.textBytesMax) return false;
    const grown = new Uint8Array(size);
    const entries = this.#entries;
    let end = 0;
    for (let i = 0; i < this.#ring.count; i++) {
      const at = this.#ring.indexAt(i) * WIDTH;
      if (entries[at + START] === NO_TEXT) continue;
      grown.set(before.subarray(entries[at + START]!, entries[at + END]!), end);
      const length = entries[at + END]! - entries[at + START]!;
      entries[at + START] = end;
      entries[at + END] = end += length;
    }
    this.#setText(grown);
    this.#textStart = 0;
    this.#textEnd = end;
    return true;
  }

  /** Bytes from the start of the oldest text to the end of the newest. */
  #usedBytes(): number {
    if (this.#textCount === 0) return 0;
    const bytes = this.#textEnd - this.#textStart;
    return bytes > 0 ? bytes : bytes + this.#text.length;
  }

  #setText(text: Uint8Array): void {
    this.#slowLog.textBytes += text.length - this.#text.length;
    this.#text = text;
    this.#view = text === NO_BYTES ? NO_VIEW : new DataView(text.buffer);
  }
}
