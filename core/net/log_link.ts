/**
 * Carries this node's replication messages to one peer (core/replication). It has a connection of its own, because
 * replicas count a silent node as down: the messages must not wait behind clients' requests. The other node's messages
 * arrive over its own link (inbound_role.ts).
 *
 *     Connecting -> Open -> Connecting ...          -> Closed
 *
 * Messages keep their order. When a connection ends, messages in flight are lost, and both sides learn that: this side
 * from `onOpen`, the other one from the handshake with which each connection begins.
 */
import { assert } from "../lib/assert.ts";
import type { ByteWriter } from "../lib/bytes.ts";
import { type Logger, messageOf } from "../system/logger.ts";
import type { PeerCodec } from "../contracts/peer_codec.ts";
import { type Address, type Connection, formatAddress } from "../system/transport.ts";
import { LogPayloads } from "./log_payloads.ts";
import { BackOff } from "./upstream_connection.ts";
import type { UpstreamParts } from "./upstream_options.ts";
import { WriteBuffer, type WriteOwner } from "./write_buffer.ts";

/** The bounds of the time to connect, which is otherwise `primary_timeout`. */
const CONNECT_MS_MIN = 1_000;
const CONNECT_MS_MAX = 5_000;
const RETRY_MS_MIN = 20;
const RETRY_MS_MAX = 500;
/**
 * A connection that has accepted no bytes for this many `primary_timeout`s is replaced, even if no heartbeats are
 * running. The amount of unsent data is no criterion: a single value can be larger than everything else together, and
 * the replication logs bound the rest (log_sizes.ts).
 */
const STUCK_TIMEOUTS = 5;
const FREE_BYTES = 1024 * 1024;

/** The callbacks of a `LogLink`. None of them may throw. */
export interface LogLinkOwner {
  /** Writes the first payload of each connection, which identifies this node. */
  sendHandshake(out: ByteWriter): void;
  /** Called for each new connection, when only the handshake has been written. */
  onOpen(): void;
  /** The other node can't be reached: it refuses connections, or doesn't answer. */
  onRefused(): void;
  /** True while the other node reads nothing because of a slow command that it has announced. */
  isPaused?(): boolean;
  /** True if messages to the other node are worth compressing, and it can read them. */
  compresses?(): boolean;
}

const State = { Idle: 0, Connecting: 1, Open: 2, Closed: 3 } as const;
type State = typeof State[keyof typeof State];

export class LogLink implements WriteOwner {
  readonly address: Address;
  /** Messages for the next `flush`. To be written only while the link is open. */
  readonly payload: LogPayloads;
  readonly #parts: UpstreamParts;
  readonly #owner: LogLinkOwner;
  readonly #logger: Logger;
  readonly #backOff: BackOff;
  readonly #timeoutMs: number;
  #state: State = State.Idle;
  #connection: Connection | undefined;
  #out: WriteBuffer | undefined;
  #endPause: (() => void) | undefined;
  #finished: Promise<void> | undefined;
  /** When the current connection was opened, in monotonic ms. */
  openedAt = -Infinity;
  sentBytes = 0;
  /** The time of the last flush that found that the connection had accepted bytes, or had nothing to send. */
  #movedAt = -Infinity;
  #notedBytes = 0;

  constructor(address: Address, codec: PeerCodec, parts: UpstreamParts, owner: LogLinkOwner, primaryTimeoutMs = 0) {
    this.#timeoutMs = Math.max(primaryTimeoutMs, CONNECT_MS_MIN);
    this.address = address;
    this.payload = new LogPayloads(codec, parts.backpressure.requests.memory);
    this.#parts = parts;
    this.#owner = owner;
    this.#logger = parts.logger;
    this.#backOff = new BackOff(RETRY_MS_MIN, RETRY_MS_MAX, parts.random);
  }

  get isOpen(): boolean {
    return this.#state === State.Open;
  }
  get unsentBytes(): number {
    return this.payload.byteCount + (this.#out?.pendingBytes ?? 0);
  }

  /** Connects, and reconnects until `close`. */
  start(): void {
    if (this.#state !== State.Idle) return;
    this.#state = State.Connecting;
    this.#finished = this.#run();
  }
  reconnectNow(): void {
    if (this.isOpen) return;
    this.#backOff.reset();
    this.#endPause?.();
  }
  async close(): Promise<void> {
    this.#state = State.Closed;
    this.#connection?.close();
    this.#endPause?.();
    await this.#finished;
  }
  /** Replaces the connection. What wasn't sent is lost. */
  reset(reason: string): void {
    if (this.#state !== State.Open) return;
    this.#state = State.Connecting;
    this.payload.clear();
    this.#logger.info("replication link to {peer} reset: {reason}", { peer: formatAddress(this.address), reason });
    this.#connection!.close();
  }

  endMessage(): void {
    this.payload.endMessage();
  }
  /** To be called at the end of each tick in which something was sent. */
  flush(): void {
    if (this.#state !== State.Open) return;
    const out = this.#out!;
    const { now } = this.#parts.tick;
    if (out.pendingBytes === 0 || this.sentBytes !== this.#notedBytes || this.#owner.isPaused?.()) {
      this.#movedAt = now;
      this.#notedBytes = this.sentBytes;
    } else if (now - this.#movedAt > STUCK_TIMEOUTS * this.#timeoutMs) {
      return this.reset(`it accepted none of ${out.pendingBytes} bytes for ${Math.round(now - this.#movedAt)} ms`);
    }
    if (this.#owner.compresses?.()) this.payload.startCompressing();
    this.payload.moveTo(out);
    out.flush();
  }

  async #run(): Promise<void> {
    while (this.#state !== State.Closed) {
      try {
        this.#connection = await this.#parts.transport.connect(this.address, Math.min(this.#timeoutMs, CONNECT_MS_MAX));
      } catch (error) {
        if (this.#isClosed) return;
        this.#logger.debug("no replication link to {peer}: {reason}", {
          peer: formatAddress(this.address),
          reason: messageOf(error),
        });
        this.#owner.onRefused();
        await this.#pause(this.#backOff.next());
        continue;
      }
      if (!this.#isClosed) await this.#serve(this.#connection);
      this.#connection.close();
    }
  }
  get #isClosed(): boolean {
    return this.#state === State.Closed;
  }

  /** Returns when the connection has ended. A killed process then refuses the next one at once. */
  async #serve(connection: Connection): Promise<void> {
    const { tick, backpressure, clock } = this.#parts;
    const out = this.#out = new WriteBuffer(connection, tick, backpressure.requests, this, FREE_BYTES);
    this.payload.clear();
    tick.begin();
    this.#state = State.Open;
    this.openedAt = this.#movedAt = clock.now();
    this.#owner.sendHandshake(this.payload);
    this.payload.moveTo(out);
    this.#owner.onOpen();
    out.scheduleFlush();
    const ignored = new Uint8Array(64);
    try {
      // The other side sends nothing.
      while (await connection.read(ignored) !== null);
    } catch {
      // A read error also means that the connection has ended.
    }
    out.close();
    this.#out = undefined;
    this.payload.endConnection();
    if (!this.#isClosed) this.#state = State.Connecting;
    // A connection that is accepted and closed at once must not be retried in a loop.
    if (clock.now() - this.openedAt > RETRY_MS_MAX) this.#backOff.reset();
    else await this.#pause(this.#backOff.next());
  }

  async #pause(ms: number): Promise<void> {
    if (this.#isClosed) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#parts.clock.after(ms, resolve);
      this.#endPause = () => {
        cancel();
        resolve();
      };
    });
    this.#endPause = undefined;
  }

  onSent(count: number): void {
    this.sentBytes += count;
  }
  onDrained(): void {}
  onWriteError(): void {
    assert(this.#connection !== undefined, "only a connection fails to write");
    this.#connection.close();
  }
}
