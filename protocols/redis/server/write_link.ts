/**
 * The connection over which all replicas of this node use their Redis server. There is only one, so the order of the
 * server's replies is the order of the replication logs, and a script's messages arrive at the script's position.
 *
 *     Down -> Opening -> Open -> Down ...
 *
 *     Opening   the journal asks the server what it has stored
 *     Open      takes the commands of replicas
 *
 * The commands of a tick are sent at its end, preceded by a journal record that lists the keys they may change.
 */
import { CopyCalls } from "../../../core/storage/server_work.ts";
import type { Handshake, Protocol, TransactionCodec } from "../../../core/frontend/protocol.ts";
import { assert, halt } from "../../../core/lib/assert.ts";
import type { ByteWriter } from "../../../core/lib/bytes.ts";
import { Deque } from "../../../core/lib/deque.ts";
import { Throttled } from "../../../core/net/backpressure.ts";
import { writeRequest } from "../../../core/net/in_flight_queue.ts";
import { RequestBatch } from "../../../core/net/request_batch.ts";
import { TransactionReplies } from "../../../core/net/transaction_replies.ts";
import { UpstreamConnection } from "../../../core/net/upstream_connection.ts";
import {
  DATASTORE_IDLE_MS,
  type Link,
  linkFailures,
  type LinkFraming,
  type SessionEnd,
  type UpstreamObserver,
  type UpstreamOptions,
  type UpstreamParts,
} from "../../../core/net/upstream_options.ts";
import type { UpstreamSession } from "../../../core/net/upstream_session.ts";
import { noSink, Reply, ReplyKind, type ReplySink } from "../../../core/pipeline/reply.ts";
import { Access, type Request } from "../../../core/pipeline/request.ts";
import type { HopStats } from "../../../core/stats/hop_stats.ts";
import type { DatastoreStats } from "../../../core/stats/upstream_stats.ts";
import type { Flushable } from "../../../core/system/clock.ts";
import { formatAddress } from "../../../core/system/transport.ts";
import { EventReplyParser } from "../protocol/event_parser.ts";
import { ReplyFormat } from "../wire/encode.ts";
import { copyReply, sinkOf } from "./datastore_calls.ts";
import { asTransaction, isOutOfMemory, queueProbe, stepsOf } from "./full_server.ts";

export interface WriteLinkOptions extends Pick<UpstreamOptions, "address" | "retryMsMax"> {
  readonly protocol: Protocol;
  readonly replyBytesMax: number;
  readonly handshake: Handshake;
  readonly transactions: TransactionCodec;
  readonly stats: DatastoreStats;
  readonly hop: HopStats;
}

/** The callbacks of a `WriteLink`. None of them may throw. */
export interface WriteLinkOwner {
  /** Initializes a new connection. Replicas may use it once the promise resolves; a rejection closes it. */
  onOpening(): Promise<void>;
  onOpen(): void;
  /** The connection has ended, or couldn't be opened. Afterwards, all unanswered commands fail. */
  onDown(end: SessionEnd): void;
  /** Replies or messages follow. */
  onReplies(): void;
  /** A message that the server sends without a request, borrowed. */
  onMessage(message: Reply): void;
  /**
   * The commands of a tick are about to be sent. Writes those that must reach the server before them, and returns the
   * number of their replies, which go to `recordSink`.
   */
  writeRecord(out: ByteWriter): number;
  readonly recordSink: ReplySink;
}

const SWEEP_MS = 1_000;
/** Commands that are delayed for batching are sent once they reach this size. */
const DELAYED_BYTES_MAX = 16 * 1024;

const State = { Down: 0, Opening: 1, Open: 2 } as const;
type State = typeof State[keyof typeof State];

export class WriteLink implements UpstreamObserver, Flushable {
  readonly #parts: UpstreamParts;
  readonly #owner: WriteLinkOwner;
  readonly #connection: UpstreamConnection;
  readonly #framing: LinkFraming;
  readonly #transactions: TransactionCodec;
  readonly #stats: DatastoreStats;
  #batch: RequestBatch;
  /** The batches to send before `#batch`, each of which ends with a SELECT (full_server.ts). */
  readonly #steps = new Deque<RequestBatch>();
  /** The database of the connection. */
  #selected: "own" | "other" | "unknown" = "own";
  /** Whether the server queues commands after MULTI. */
  #queues: "yes" | "no" | "asked" = "yes";
  readonly #record: RequestBatch;
  #state: State = State.Down;
  #session: UpstreamSession | undefined;
  #isScheduled = false;
  /** Commands wait for replies to earlier ones. */
  #isDelayed = false;
  #stopSweep: (() => void) | undefined;
  /** See `ServerWork`. */
  slowCalls = 0;
  linearCalls = 0;
  readonly copyCalls: CopyCalls;
  /** Settles when the server has reported the keys of the last watched script (script_calls.ts). */
  watchedScript: Promise<void> | undefined;

  constructor(options: WriteLinkOptions, parts: UpstreamParts, owner: WriteLinkOwner) {
    const { protocol, handshake, transactions, replyBytesMax, address, retryMsMax, stats, hop } = options;
    this.#parts = parts;
    this.#owner = owner;
    this.#transactions = transactions;
    this.#stats = stats;
    this.copyCalls = new CopyCalls(parts.clock);
    this.#batch = new RequestBatch(parts.backpressure.requests.memory);
    this.#record = new RequestBatch(parts.backpressure.requests.memory);
    const framing: LinkFraming = this.#framing = {
      parser: new EventReplyParser(replyBytesMax, (message) => owner.onMessage(message)),
      numbered: false,
      replyId: 0,
      // An error is an answer: the replicas must know which command got it.
      readOutage: () => undefined,
      handshake,
      transactions,
      database: 0,
      writeProbe(_id, out) {
        out.copy(protocol.peers.probe);
        return 1;
      },
    };
    this.#connection = new UpstreamConnection(
      {
        address,
        replyFormat: ReplyFormat.Resp3,
        database: 0,
        framing,
        // No timeout: replicas detect a silent server themselves, and must know if it runs a command late.
        settings: { timeoutMs: 0, failures: linkFailures("Storage", formatAddress(address), 0) },
        throttles: Throttled.All,
        queuesUntilConnected: false,
        coalesces: false,
        probeAfterMs: DATASTORE_IDLE_MS,
        retryMsMax,
        pendingMax: Infinity,
        ratePerSecond: 0,
        onSinkError: halt,
        onPush: (push) => this.#owner.onMessage(push),
        stats,
        hop,
      },
      parts,
      this,
    );
  }

  get isStarted(): boolean {
    return this.#stopSweep !== undefined;
  }
  /** True while the link accepts commands from replicas. */
  get isOpen(): boolean {
    return this.#state === State.Open;
  }

  /** Settles after the first attempt to connect, even if it failed. Later calls do nothing. */
  async start(): Promise<void> {
    this.#stopSweep ??= this.#parts.clock.every(SWEEP_MS, () => {
      this.#connection.sweep(this.#parts.clock.now());
      if (this.#queues === "no") this.checkMemory();
    });
    await this.#connection.start();
  }
  async close(): Promise<void> {
    this.#stopSweep?.();
    this.#end();
    await this.#connection.close();
  }
  /** Ends the connection, which fails everything without a reply, and opens another one. */
  reset(): void {
    this.#connection.reset();
  }

  /** Like `reset`, for a fault of the server, which is logged. */
  abort(reason: string): void {
    this.#session?.end("error", reason);
  }

  /** Copies the request, a transaction or a single command. `sink` gets one reply or failure. */
  send(request: Request, sink: ReplySink, target: number): void {
    const start = this.out.length;
    const replyCount = writeRequest(this.#framing, 0, request, 0, this.out);
    const replies = replyCount === 1 ? sink : new TransactionReplies(this.#transactions, request, sink, replyCount);
    const { access, byPrimary } = request.command;
    // Outside of a transaction, a command could block.
    if (replyCount === 1 || byPrimary !== undefined) this.sent(access === Access.Write, replies, target, replyCount);
    else this.sentFrom(start, access === Access.Write, replies, target, replyCount);
    this.#stats.countRequest(request);
  }
  /** The buffer for commands that are written without a request. `sent` must follow. */
  get out(): ByteWriter {
    return this.#batch.out;
  }
  /** `sink` gets `replyCount` replies or failures, each with `target`. */
  sent(isWrite: boolean, sink: ReplySink, target: number, replyCount = 1): void {
    assert(this.#state !== State.Down, "commands are written while there is a connection");
    this.#batch.add(isWrite, sink, target, replyCount);
    this.scheduleFlush();
  }
  /** Like `sent`, for what `out` has from `start` on, which may be a single command for another database. */
  sentFrom(start: number, isWrite: boolean, sink: ReplySink, target: number, replyCount: number): void {
    const { out } = this;
    const steps = this.#queues === "yes" ? undefined : stepsOf(out.bytes.subarray(start, out.length), replyCount);
    if (steps === undefined) return this.sent(isWrite, sink, target, replyCount);
    out.length = start;
    this.#endStep(steps[0], "other");
    this.sent(isWrite, asTransaction(sink, target), 0);
    this.#endStep(steps[1], "own");
  }
  #endStep(bytes: Uint8Array, selected: "own" | "other"): void {
    const onReply = ({ kind }: Reply) => {
      if (kind === ReplyKind.Error) return this.abort("it has refused SELECT");
      this.#selected = selected;
      this.scheduleFlush();
    };
    this.sendCommand(bytes, sinkOf(onReply, () => {}));
    this.#steps.push(this.#batch);
    this.#batch = new RequestBatch(this.#parts.backpressure.requests.memory);
  }
  /** Checks whether the server still queues commands after MULTI. Call it if the server may be out of memory. */
  checkMemory(): void {
    if (this.#queues === "asked" || this.#state === State.Down) return;
    this.#queues = "asked";
    const sink = sinkOf((reply) => this.#queues = isOutOfMemory(reply) ? "no" : "yes", () => this.#queues = "no");
    queueProbe.forEach((command, i) => this.sendCommand(command, i === 1 ? sink : noSink));
  }
  scheduleFlush(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#parts.tick.schedule(this);
  }
  /** Sends a request of the node itself. Returns its reply, copied. Rejects if the connection ends. */
  run(request: Request): Promise<Reply> {
    return this.#await((sink) => this.send(request, sink, 0));
  }
  /** Like `run`, for the bytes of a single command. */
  ask(command: Uint8Array): Promise<Reply> {
    return this.#await((sink) => this.sendCommand(command, sink));
  }
  sendCommand(command: Uint8Array, sink: ReplySink): void {
    this.out.copy(command);
    this.sent(false, sink, 0);
  }
  #await(send: (sink: ReplySink) => void): Promise<Reply> {
    if (this.#state === State.Down) return Promise.reject(new Error("the connection has ended"));
    return new Promise((resolve, reject) =>
      send(sinkOf((reply) => resolve(copyReply(reply)), ({ text }) => reject(new Error(text))))
    );
  }

  flush(): void {
    this.#isScheduled = false;
    const session = this.#session;
    if (session === undefined || this.#selected === "unknown") return;
    // The server runs commands one by one anyway: small ones wait for its replies, and are sent together.
    this.#isDelayed = session.expectsReplySoon && this.#batch.out.length < DELAYED_BYTES_MAX;
    if (this.#isDelayed) return;
    if (this.#state === State.Open && this.#selected === "own") {
      const replyCount = this.#owner.writeRecord(this.#record.out);
      if (replyCount > 0) {
        this.#record.add(true, this.#owner.recordSink, 0, replyCount);
        session.sendBatch(this.#record);
        this.#record.clear();
      }
    }
    if (this.#steps.length > 0) this.#selected = "unknown";
    const batch = this.#steps.shift() ?? this.#batch;
    if (batch.count === 0) return;
    session.sendBatch(batch);
    batch.clear();
  }

  // ---- Events of the connection
  onUp(): void {
    const session = this.#session = this.#connection.session!;
    this.#state = State.Opening;
    this.#owner.onOpening().then(() => {
      if (this.#session !== session) return;
      this.#state = State.Open;
      this.#owner.onOpen();
    }, (error: Error) => session.end("error", error.message));
  }
  onAlive(): void {
    if (this.#state === State.Down) return;
    this.#owner.onReplies();
    if (this.#isDelayed) this.scheduleFlush();
  }
  onDown(_link: Link, end: SessionEnd): void {
    this.#end();
    this.#owner.onDown(end);
  }
  #end(): void {
    this.#state = State.Down;
    // Unsent commands fail after those in flight. A closing session may still write them.
    const isSafe = this.#selected === "own" && this.#steps.length === 0;
    for (this.#steps.push(this.#batch); this.#steps.length > 0;) {
      const batch = this.#steps.shift()!;
      if (!isSafe) batch.out.clear();
      this.#session?.sendBatch(batch);
    }
    this.#selected = "own";
    this.#session = undefined;
    this.#batch.clear();
  }
  onOutage(): void {}
  onProbeReply(): void {}
  onSilence(): void {}
  onTimeouts(): void {}
  onDropped(): void {}
}
