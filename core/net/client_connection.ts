/**
 * One connection to this node, from a client or from a peer (inbound_role.ts): reads requests, submits them, and sends
 * the replies in order.
 *
 *     socket -> ReadBuffer -> RequestParser -> RequestSink ...> ReplyQueue -> WriteBuffer -> socket
 *
 * While too many requests have no reply, or too many replies are unread, the connection stops reading
 * (backpressure.ts).
 */
import { InvariantError } from "../lib/assert.ts";
import { LARGE_BYTES } from "../lib/large_buffers.ts";
import type { NodeView } from "../frontend/node_view.ts";
import type { Clock } from "../system/clock.ts";
import { CHECK_UNITS } from "../system/time_budget.ts";
import type { Severity } from "../system/logger.ts";
import { After, INCOMPLETE, INVALID, type RequestParser } from "../frontend/protocol.ts";
import { Consistency } from "../pipeline/consistency.ts";
import type { Failure, Reply } from "../pipeline/reply.ts";
import type { ReplyQueue } from "../frontend/reply_queue.ts";
import { Access, type Request } from "../pipeline/request.ts";
import type { Client, Permit } from "../frontend/request_sink.ts";
import type { Session } from "../pipeline/session.ts";
import type { Usage } from "../stats/client_usage.ts";
import type { Stats } from "../stats/stats.ts";
import { noQueues, type QueueGauges } from "../stats/upstream_stats.ts";
import type { Connection } from "../system/transport.ts";
import type { WatchedKeys } from "../frontend/watched_keys.ts";
import type { BusyLink } from "./backpressure.ts";
import { type Budget, CONNECTION_BYTES_MIN } from "./budget.ts";
import type { ClientQueueOwner } from "./client_reply_queue.ts";
import type { Evictable } from "./eviction.ts";
import type { ClientParts, InboundRole } from "./inbound_role.ts";
import { isLargeWrite, LargeFrames } from "./large_frames.ts";
import { OutputMeter } from "./output_meter.ts";
import { ReadAhead } from "./read_ahead.ts";
import { ReadBuffer } from "./read_buffer.ts";
import { WriteBuffer, type WriteOwner } from "./write_buffer.ts";

/** Read buffer of an idle connection, and of one with traffic. */
const READ_BYTES_IDLE = 4 * 1024;
const READ_BYTES = 64 * 1024;
/** A write buffer up to this size isn't charged to the budget. */
const FREE_BYTES = 4 * 1024;
/** A new client's reads wait at this many requests in flight, until its first reply shows how large replies are. */
const NEW_PENDING_MAX = 2;
/** What a request spends of the time budget. A datastore may add its own estimate. */
const BRIEF_UNITS = CHECK_UNITS / 128;
const OTHER_UNITS = CHECK_UNITS / 8;

const State = {
  Open: 0,
  /** Accepts no more requests, and closes when all replies are sent. */
  Ending: 1,
  /** Like Ending, during shutdown: closes even if a read is pending. */
  Draining: 2,
  Closed: 3,
} as const;
type State = typeof State[keyof typeof State];

/** Why a connection has stopped submitting requests. */
const Stop = { Done: 0, Blocked: 1, NoTime: 2, Large: 3 } as const;
type Stop = typeof Stop[keyof typeof Stop];

export class ClientConnection implements Client, Evictable, WriteOwner, ClientQueueOwner {
  readonly id: number;
  readonly remote: string;
  readonly local: string;
  readonly session: Session;
  readonly replies: ReplyQueue;
  readonly output: OutputMeter;
  readonly connectedAt: number;
  lastRequestAt: number;
  watchedKeys: WatchedKeys | undefined;
  counted: Readonly<Usage> | undefined;
  onClose: (() => void) | undefined;
  readonly #connection: Connection;
  readonly #pendingMax: number;
  /** The `Request.affinity` of its requests. */
  readonly affinity: number;
  readonly #parts: ClientParts;
  readonly #role: InboundRole;
  readonly #requestBudget: Budget;
  readonly #replyBudget: Budget;
  readonly #parser: RequestParser;
  readonly #in: ReadBuffer;
  readonly #out: WriteBuffer;
  readonly #postponed = new PostponedRequest();
  readonly #onAdmitted = () => this.#wake();
  #state: State = State.Open;
  #requestCount = 0;
  #readBytes = 0;
  #lastReadBytes = 0;
  /** No request was submitted since the last read. */
  #isNewRead = false;
  /** When the requests of the last read began to wait for their replies; -Infinity if they didn't. */
  #waitedAt = -Infinity;
  #queuedBytes = 0;
  /** Waits for the client to send, or for memory to read it. */
  #isReading = false;
  /** True if the end of the connection has already been counted as an error. */
  #hasFailed = false;
  /** The client's protocol error; sent after its last reply. */
  #problem = "";
  /** `Request.linkDatabase`; undefined until the first request for the datastore. */
  #linkDatabase: number | undefined;
  /** The next request is submitted when all earlier ones have their replies. */
  #waitsForReplies = false;
  /** The next request could overtake an earlier one (`RequestSink.mustWait`). */
  #waitsForOrder = false;
  /** The link that received the last request, if it was overloaded. */
  #busyLink: BusyLink | undefined;
  #resume: (() => void) | undefined;
  #ahead: ReadAhead | undefined;
  #large: LargeFrames | undefined;

  constructor(id: number, connection: Connection, pendingMax: number, parts: ClientParts, affinity: number = id) {
    this.id = id;
    this.affinity = affinity;
    this.#connection = connection;
    this.#pendingMax = pendingMax;
    this.#parts = parts;
    this.remote = connection.remote;
    this.local = connection.local;
    const role = this.#role = parts.createRole(connection);
    this.session = role.session;
    this.#parser = role.parser;
    if (role.kind === "client") role.parser.request.sender = this.remote;
    const { backpressure, tick } = parts;
    this.#requestBudget = role.kind === "peer" ? backpressure.peerRequests : backpressure.requests;
    this.#replyBudget = role.kind === "peer" ? backpressure.peerReplies : backpressure.replies;
    // Peers are few, and the messages of one tick would often need a second read.
    this.#in = new ReadBuffer(role.kind === "peer" ? READ_BYTES : READ_BYTES_IDLE, READ_BYTES, this.#requestBudget);
    this.#out = new WriteBuffer(connection, tick, this.#replyBudget, this, FREE_BYTES);
    this.output = new OutputMeter(this.#out);
    this.replies = role.createReplies(this.#out, this, parts.replies);
    this.connectedAt = this.lastRequestAt = tick.now;
  }

  get kind(): "client" | "peer" {
    return this.#role.kind;
  }
  get stats(): Stats {
    return this.#parts.stats;
  }
  get isClosed(): boolean {
    return this.#state === State.Closed;
  }
  get isIdentified(): boolean {
    return this.#role.isIdentified;
  }
  get lastCommand(): string {
    return this.#parser.request.command.name;
  }
  get pendingRequests(): number {
    return this.replies.count;
  }
  get isRequestAlone(): boolean {
    const { start, end } = this.#parser.request;
    return end - start === this.#lastReadBytes && this.#in.start === this.#in.end && this.replies.count === 0;
  }
  /** The size of the buffer for requests. */
  get inputBytes(): number {
    return this.#in.bytes.length;
  }
  get outputBytes(): number {
    return this.#out.pendingBytes + this.earlyBytes;
  }
  get earlyBytes(): number {
    return this.replies.earlyBytes + this.replies.messageBytes;
  }
  /** Bytes of memory charged to a budget. */
  get chargedBytes(): number {
    return this.#in.chargedBytes + this.#out.chargedBytes + this.#queuedBytes;
  }
  blockedBytes(budget: Budget): number {
    if (budget === this.#replyBudget) return this.#out.chargedBytes;
    if (budget !== this.#requestBudget) return 0;
    return this.#queuedBytes + (this.#isReading && !this.#in.waiting ? this.#in.chargedBytes : 0);
  }
  get queuedBytes(): number {
    return this.#queuedBytes;
  }
  set queuedBytes(bytes: number) {
    const added = bytes - this.#queuedBytes;
    this.#queuedBytes = bytes;
    if (added > 0) this.#requestBudget.charge(added);
    else if (added < 0) this.#requestBudget.release(-added);
  }
  get receivedBytes(): number {
    return this.#readBytes;
  }
  get transferredBytes(): number {
    return this.#readBytes + this.#out.sentBytes;
  }
  get usage(): Usage {
    return {
      requests: this.#requestCount,
      received_bytes: this.#readBytes,
      sent_bytes: this.#out.sentBytes,
      errors: this.replies.errorCount,
      slow_requests: this.replies.slowCount,
    };
  }
  /** Requests of a peer that wait on this node. */
  queues(): QueueGauges {
    const { bytes, start, end } = this.#in;
    return this.#role.queues?.(bytes, start, end) ?? noQueues();
  }

  /** Serves the connection until one side closes it. Never throws. */
  async run(): Promise<void> {
    const { tick, stats, coalescer, replies: { measures } } = this.#parts;
    const isPeer = this.kind === "peer";
    const input = this.#in;
    try {
      while (this.#state === State.Open) {
        this.#isReading = true;
        this.#parser.shrink?.();
        const { needed } = this.#parser;
        const memory = input.makeRoom(needed, this.#role.isUrgent);
        if (memory !== undefined) await memory;
        const count = input.commit(await (this.#ahead ?? this.#connection).read(input.room));
        this.#isReading = false;
        if (count === null) break;
        this.#readBytes += count;
        this.#lastReadBytes = count;
        this.#isNewRead = true;
        tick.begin();
        if (!isPeer) tick.budget.countRead();
        stats.bytes_in += count;
        stats.socket_reads++;
        this.lastRequestAt = tick.now;
        if (needed >= LARGE_BYTES) this.#expectFrame(needed, count);
        const wasIdle = this.replies.count === 0;
        // A large read is worth a tick of its own.
        const batch = wasIdle && input.end < READ_BYTES_IDLE ? coalescer?.join(this.#waitedAt) : undefined;
        if (batch !== undefined) {
          await batch;
          tick.begin();
        }
        for (let stop = this.#submitRequests(); stop !== Stop.Done; stop = this.#submitRequests()) {
          if (stop === Stop.Blocked) await this.#waitToSubmit();
          else if (stop === Stop.Large) await this.#prepareLarge();
          else if (await this.#submitInTurn()) break;
          tick.begin();
        }
        const beginsToWait = wasIdle && this.replies.count > 0 && !this.replies.isBlocked;
        if (beginsToWait) coalescer?.count(this.#waitedAt);
        this.#waitedAt = beginsToWait ? tick.now : -Infinity;
        if (beginsToWait && this.#joinsReplies) this.#out.delayFlush();
        if (input.start < input.end) this.#role.receivePart?.();
        measures.outQueue.record(this.replies.count);
        if (needed >= LARGE_BYTES) await this.#largeFrames.endRead();
        const pause = this.#role.pause?.();
        if (pause === undefined) continue;
        await pause;
        input.limitReads(this.#role.readBytesMax?.() ?? Infinity);
      }
      await this.#sendRest();
      if (!this.#hasFailed) stats.client_eof++;
    } catch (error) {
      if (error instanceof InvariantError) {
        // Only the connection ends: neither a client nor a peer must be able to stop the node.
        this.#parts.node.logger.error("internal error, closing a {kind} connection: {reason}", {
          kind: this.kind,
          reason: error.stack ?? error.message,
        });
      }
      if (this.#state !== State.Closed) stats.client_err++;
    }
    this.close();
  }

  get #largeFrames(): LargeFrames {
    return this.#large ??= new LargeFrames(this.#parts.node.clock);
  }
  /** `count` more bytes of a large frame have arrived. */
  #expectFrame(frameBytes: number, count: number): void {
    // A stranger could make this node map a multiple of the memory that the budget grants it.
    if (this.kind === "client" || !this.#role.isIdentified) return;
    const { bytes, start, end } = this.#in;
    if (this.#role.hasLargeReply?.(bytes, start, end) === true) return;
    this.#largeFrames.map(frameBytes, end - start);
    this.#parts.expectWrite?.(count);
  }
  /** The postponed request stays in the read buffer meanwhile. */
  async #prepareLarge(): Promise<void> {
    const { request } = this.#parser;
    request.database = this.session.database;
    const release = await this.#parts.prepareLarge!(request, this.session);
    this.#releaseLarge();
    this.#largeFrames.add(release);
    this.#postponed.isPrepared = true;
  }
  /** The values of a transaction are needed until EXEC, and those of a postponed request until it is submitted. */
  #releaseLarge(): void {
    if (this.replies.count === 0 && !this.session.localOnly && !this.#postponed.isPrepared) this.#large?.release();
  }

  /** The first replies of a pipeline wait for the next one, which comes from another worker: that saves a write. */
  get #joinsReplies(): boolean {
    return this.kind === "client" && this.#parts.node.workers !== undefined;
  }

  /** Accepts no more requests, sends the replies that are due, and closes. */
  drain(): void {
    if (this.replies.isBlocked) return this.close();
    if (this.#state !== State.Closed) this.#state = State.Draining;
    this.#wake();
    this.#closeIfDrained();
  }
  #closeIfDrained(): void {
    if (this.#state === State.Draining && this.replies.count === 0 && this.#out.pendingBytes === 0) this.close();
  }

  end(after: After): void {
    // A peer relays the commands of its clients. One of them may have sent QUIT; the peer stays.
    if (after === After.Continue || this.kind === "peer") return;
    if (this.#state === State.Open) this.#state = State.Ending;
    if (after === After.Drop) this.close();
  }

  unwatch(): void {
    this.watchedKeys?.end();
    this.watchedKeys = undefined;
  }

  close(): void {
    if (this.#state === State.Closed) return;
    this.#state = State.Closed;
    this.onClose?.();
    this.unwatch();
    this.queuedBytes = 0;
    this.#parts.stats.client_dropped_requests += this.replies.count;
    if (this.kind === "client") this.#parts.node.clients.usage?.count(this);
    this.#connection.close();
    this.replies.close();
    this.#in.close();
    this.#out.close();
    this.#large?.close();
    this.#role.close?.();
    this.#parts.node.pubsub.forget(this, this.#parts.node.clock);
    this.#parts.node.gate.forget(this);
    this.#wake();
    this.#parts.backpressure.wakeWaiters();
  }

  /** True while the connection only waits for the next request. */
  get isIdle(): boolean {
    return this.#isReading && this.replies.count === 0;
  }
  get sendsProbes(): boolean {
    return this.#role.sendsProbes;
  }

  /** Sends a message, `message[0, length)`, to a subscriber, after the replies to its earlier requests. */
  push(message: Uint8Array, length: number): void {
    if (this.#state !== State.Open) return;
    const { node, tick } = this.#parts;
    if (this.replies.pushMessage(message, length)) limitOutput(this, node, tick.now);
    else this.evict("there was no memory for a message that had to wait for replies");
  }

  countEviction(): void {
    this.#parts.stats.client_evicted++;
  }
  evict(reason: string, severity: Severity = "warn"): void {
    logClosed(this, this.#parts.node, reason, severity);
    this.#hasFailed = true;
    this.#parts.stats.client_err++;
    this.close();
  }

  explain(error: Reply): Reply {
    const { protocol, node } = this.#parts;
    error = protocol.spanning?.explainError(error) ?? error;
    return protocol.users?.explainError(error, this, node) ?? error;
  }

  onSpace(): void {
    this.#wake();
  }
  onSent(count: number): void {
    this.#parts.stats.bytes_out += count;
    this.#parts.stats.socket_writes++;
    this.#wake();
  }
  onDrained(): void {
    if (this.#large !== undefined) this.#releaseLarge();
    this.#closeIfDrained();
  }
  /** As in Redis, the requests that have been read are executed even if their client has left. */
  get ignoresWriteErrors(): boolean {
    return this.kind === "client" && this.#state === State.Open && !this.#isReading && this.#in.start < this.#in.end;
  }
  onWriteError(): void {
    if (this.#state !== State.Closed) this.#parts.stats.client_err++;
    this.#hasFailed = true;
    this.close();
  }

  /** Submits requests when the time budget allows it. Returns true if none is left. */
  #submitInTurn(): Promise<boolean> {
    return new Promise((resolve) =>
      this.#parts.tick.budget.whenAvailable(() => resolve(Promise.try(() => this.#submitRequests() === Stop.Done)))
    );
  }

  /** Submits the complete requests in the read buffer, until one has to wait. */
  #submitRequests(): Stop {
    const input = this.#in;
    const parser = this.#parser;
    const { request } = parser;
    const { sink, stats, replies: { measures }, backpressure, node, tick: { budget } } = this.#parts;
    const { gate, options, levels } = node;
    const { session, replies } = this;
    const postponed = this.#postponed;
    const isPeer = this.kind === "peer";
    // All connections share the memory for early replies.
    const isShort = this.earlyBytes > CONNECTION_BYTES_MIN && backpressure.deferredReplies.scarce;
    const unreadBytesMax = isShort ? -1 : this.#replyBudget.connectionBytesMax - this.earlyBytes;
    const isLarge = input.chargedBytes > 0;
    const isNew = !isPeer && !replies.hasReplied;
    backpressure.busyLink = undefined;
    while (input.start < input.end && this.#state === State.Open) {
      if (replies.count >= this.#pendingMax || this.#out.pendingBytes > unreadBytesMax) return Stop.Blocked;
      if (this.#waitsForReplies || (this.#busyLink !== undefined && this.#isThrottled())) return Stop.Blocked;
      if (isLarge && this.#waitsForMemory) return Stop.Blocked;
      if (!isPeer && budget.isSpent) return Stop.NoTime;
      const wasPostponed = postponed.frameBytes > 0;
      const next = wasPostponed ? postponed.end(request, input) : parser.parse(input.bytes, input.start, input.end);
      if (next === INCOMPLETE) return Stop.Done;
      if (next === INVALID) {
        this.#refuse(parser.problem);
        return Stop.Done;
      }
      if (request.argCount === 0) {
        input.start = next;
        this.#role.receiveNotice?.();
        continue;
      }
      // Notices, such as heartbeats, never wait.
      if (isPeer && budget.isSpent) {
        postponed.begin(request, input, next);
        return Stop.NoTime;
      }
      if (!isPeer && !wasPostponed) session.admit?.(request, options.databases);
      // Watched keys and SCRIPT KILL have links of their own, so only replies show that earlier requests are done.
      const hasOwnLink = this.watchedKeys !== undefined || request.command.byPrimary === "watch" ||
        (!isPeer && request.command.interrupts === true);
      const awaits = !isPeer &&
        ((session.readConsistency ?? levels.read) === Consistency.EachSafeQuorum ||
          request.command.changesState === true || sink.homes !== undefined) &&
        this.#awaitsCluster(request, next < input.end);
      this.#waitsForOrder = false;
      if (awaits === true || (replies.count > 0 && hasOwnLink)) this.#waitsForReplies = true;
      else if (replies.count > 0 && !isPeer && sink.mustWait(request, this)) this.#waitsForOrder = true;
      else if (
        (request.command.scripts ?? request.command.publishesTo) !== undefined && !isPeer &&
        sink.awaitsPeers?.(request, this)
      ) {
        this.#waitsForReplies = true;
      }
      const isEarly = isNew && replies.count >= NEW_PENDING_MAX && request.command.access !== Access.Write;
      if (
        isEarly || this.#waitsForReplies || this.#waitsForOrder ||
        (gate.isActive && !isPeer && !gate.admits(request, this, this.#onAdmitted))
      ) {
        postponed.begin(request, input, next);
        return Stop.Blocked;
      }
      if (isLarge && this.#needsPreparing(request)) {
        postponed.begin(request, input, next);
        return Stop.Large;
      }
      if (this.#isNewRead) {
        this.#isNewRead = false;
        if (next < input.end) this.#parts.dataStore?.lookAhead?.(input.bytes, input.start, input.end, session.database);
      }
      input.start = next;
      stats.client_requests++;
      this.#requestCount++;
      if (request.command.access === Access.Read) stats.client_read_requests++;
      else if (request.command.access === Access.Write) {
        stats.client_write_requests++;
        measures.writeBytes.record(request.end - request.start);
      }
      request.replyFormat = session.replyFormat;
      request.affinity = this.affinity;
      if (!isPeer) this.#setDatabase(request);
      replies.order.isFollowed = next < input.end;
      budget.spend(request.command.isBrief === true ? BRIEF_UNITS : OTHER_UNITS);
      if (typeof awaits === "boolean") sink.submit(request, this);
      else if ("submit" in awaits) awaits.submit(request);
      else sink.fail!(request, this, awaits);
      if (backpressure.busyLink !== undefined) this.#busyLink = backpressure.busyLink;
      if (replies.count === 0) continue;
      const hasChanged = session.replyFormat !== request.replyFormat ||
        (!isPeer && session.database !== request.database);
      if (hasOwnLink || replies.isBlocked || hasChanged) this.#waitsForReplies = true;
    }
    return Stop.Done;
  }

  /** A ring change may replace the logs of a request that it holds. */
  #awaitsCluster(request: Request, isFollowed: boolean): boolean | Failure | Permit {
    const { sink, node: { gate, levels } } = this.#parts;
    if (gate.isHolding(request, this)) return false;
    const readsAll = (this.session.readConsistency ?? levels.read) === Consistency.EachSafeQuorum;
    return sink.awaitsHomes?.(request, this, isFollowed) ||
      (readsAll && sink.awaitsDatacenters?.(request, this, isFollowed)) ||
      (request.command.changesState && sink.awaitsTurn?.(request, this)) || false;
  }

  #needsPreparing(request: Request): boolean {
    const { isPrepared } = this.#postponed;
    this.#postponed.isPrepared = false;
    return !isPrepared && this.#parts.prepareLarge !== undefined && this.session.authenticated && isLargeWrite(request);
  }

  /** Sets the database of a client's request. Requests of peers name their databases. */
  #setDatabase(request: Request): void {
    request.database = this.session.database;
    if (request.command.access !== Access.None) this.#linkDatabase ??= request.database;
    request.linkDatabase = this.#linkDatabase ?? 0;
  }

  #isThrottled(): boolean {
    const { count } = this.replies;
    const isThrottled = count > 0 && !this.#role.isUrgent && this.#busyLink!.throttles(this.kind, count);
    if (!isThrottled) this.#busyLink = undefined;
    return isThrottled;
  }
  /** True if a large request must wait for a congested link: until it is sent, it needs twice its size in memory. */
  get #waitsForMemory(): boolean {
    return this.#in.chargedBytes > 0 && !this.#role.isUrgent && this.#parts.backpressure.isCongested(this.kind);
  }

  /** Settles when `#submitRequests` may continue. */
  async #waitToSubmit(): Promise<void> {
    const { replies } = this;
    const waitsForOrder = this.#waitsForOrder;
    this.#waitsForOrder = false;
    const { chargedBytes } = this.#in;
    this.#in.shrink();
    // The remaining requests may be small enough to submit.
    if (this.#in.chargedBytes < chargedBytes) return;
    const { backpressure } = this.#parts;
    if (this.#waitsForMemory) {
      return await backpressure.wait();
    }
    if (this.#waitsForReplies) {
      if (replies.count === 0) return void (this.#waitsForReplies = false);
      replies.wantSpace(0);
    } else if (waitsForOrder) replies.wantProgress();
    else replies.wantSpace(replies.count >> 1);
    if (replies.isBlocked || this.#parts.node.gate.isWaiting(this)) {
      (this.#ahead ??= new ReadAhead(this.#connection, () => this.close())).start();
    }
    await this.#sleep();
  }

  /** After a protocol error nothing more can be parsed. */
  #refuse(problem: string): void {
    this.#parts.stats.client_protocol_errors++;
    if (this.kind === "peer") logClosed(this, this.#parts.node, `protocol error: ${problem}`);
    else this.#problem = problem;
    this.#state = State.Ending;
  }

  /** Waits until all replies are sent. */
  async #sendRest(): Promise<void> {
    // A blocked client that has closed its side gets nothing, as with Redis.
    if (this.replies.isBlocked) this.close();
    while (this.#state !== State.Closed && this.replies.count > 0) {
      this.replies.wantSpace(0);
      await this.#sleep();
    }
    const hasProblem = this.#problem !== "" && this.#state !== State.Closed;
    if (hasProblem) {
      this.#parts.protocol.writeProblem(this.#problem, this.#out);
      this.#out.scheduleFlush();
    }
    while (this.#state !== State.Closed && this.#out.pendingBytes > 0) await this.#sleep();
    if (!hasProblem || this.#state !== State.Ending) return;
    this.#in.close();
    await linger(this.#connection, this.#parts.node.clock, () => this.close());
  }

  #sleep(): Promise<void> {
    return new Promise((resolve) => this.#resume = resolve);
  }
  #wake(): void {
    const resume = this.#resume;
    this.#resume = undefined;
    resume?.();
  }
}

/** Closes a client that doesn't keep up with its replies or messages. */
export function limitOutput(client: ClientConnection, node: NodeView, now: number): void {
  const { normal, pubsub } = node.clients.outputLimits;
  const limit = node.pubsub.isSubscriber(client) ? pubsub : normal;
  const bytes = client.output.waitingBytes + client.replies.messageBytes;
  if (!client.output.exceeds(limit, bytes, now)) return;
  client.stats.client_output_limit_closed++;
  client.evict(`it had ${bytes} unread bytes (client_output_buffer_limit)`);
}

export function logClosed(
  { kind, remote }: ClientConnection,
  { logger }: NodeView,
  reason: string,
  severity: Severity = "warn",
): void {
  logger[severity](`${kind} {${kind}} closed: {reason}`, { category: `${kind}s`, [kind]: remote, reason });
}

/** How long input is discarded. */
const LINGER_MS = 5000;
const LINGER_BYTES = 16 * 1024;

/**
 * Ends a connection after a protocol error, and discards what the client still sends. Closing a socket with unread
 * bytes resets the connection, and the client could lose the error that explains it. Calls `close` if that takes too
 * long.
 */
async function linger(connection: Connection, clock: Clock, close: () => void): Promise<void> {
  const discarded = new Uint8Array(LINGER_BYTES);
  const cancel = clock.after(LINGER_MS, close);
  try {
    await connection.closeWrite();
    while (await connection.read(discarded) !== null);
  } finally {
    cancel();
  }
}

/**
 * The request of a connection that was parsed and has to wait. It is parsed and admitted only once, because that
 * uses up a `CLIENT REPLY SKIP`. The read buffer may move meanwhile, and with it the bytes of the request.
 */
class PostponedRequest {
  /** Length of its frame; 0 if no request waits. */
  frameBytes = 0;
  /** True if it is large, and the replicas are ready for it. */
  isPrepared = false;
  /** Where the request starts in its frame; -1 if its bytes aren't in the read buffer. */
  #offset = 0;

  /** The request was parsed from the frame at `input.start`, which ends at `next`. */
  begin(request: Request, { bytes, start }: ReadBuffer, next: number): void {
    this.frameBytes = next - start;
    this.#offset = request.bytes === bytes ? request.start - start : -1;
  }

  /** Returns the end of the frame. */
  end(request: Request, { bytes, start }: ReadBuffer): number {
    const next = start + this.frameBytes;
    this.frameBytes = 0;
    if (this.#offset < 0) return next;
    request.end += start + this.#offset - request.start;
    request.start = start + this.#offset;
    request.bytes = bytes;
    return next;
  }
}
