/**
 * Carries this node's replication messages to one peer (core/replication). It has a connection of its own, because
 * replicas count a silent node as down: the messages must not wait behind clients' requests. The other node's messages
 * arrive over its own link (inbound_role.ts).
 *
 *     Connecting -> Open -> Connecting ...          -> Closed
 *
 * Messages keep their order. When a connection ends, messages in flight are lost, and both sides learn that: this side
 * from `onOpen`, the other one from the handshake with which each connection begins.
 *
 * A link to another datacenter has a second connection for bulk traffic, so that TCP shares the bandwidth between the
 * two, and a request never waits behind a backlog. They begin and end together.
 */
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
  sendHandshake(out: ByteWriter, bulk?: ByteWriter): void;
  /** Called for each new connection, when only the handshake has been written. */
  onOpen(): void;
  /** The other node can't be reached: it refuses connections, or doesn't answer. */
  onRefused(): void;
  /** True while the other node reads nothing because of a slow command that it has announced. */
  isPaused?(): boolean;
  /** True if messages to the other node are worth compressing, and it can read them. */
  compresses?(): boolean;
  /** True if the next connection should have a second one for bulk traffic. */
  separatesBulk?(): boolean;
}

const State = { Idle: 0, Connecting: 1, Open: 2, Closed: 3 } as const;
type State = typeof State[keyof typeof State];

export class LogLink {
  readonly address: Address;
  /** Messages for the next `flush`. To be written only while the link is open. */
  readonly payload: LogPayloads;
  readonly #parts: UpstreamParts;
  readonly #owner: LogLinkOwner;
  readonly #logger: Logger;
  readonly #backOff: BackOff;
  readonly #timeoutMs: number;
  #state: State = State.Idle;
  readonly #main: LogLane;
  readonly #bulk: LogLane;
  /** The lanes of the current or last connection. */
  #lanes: readonly LogLane[];
  #endPause: (() => void) | undefined;
  #finished: Promise<void> | undefined;
  /** When the current connection was opened, in monotonic ms. */
  openedAt = -Infinity;

  constructor(address: Address, codec: PeerCodec, parts: UpstreamParts, owner: LogLinkOwner, primaryTimeoutMs = 0) {
    this.#timeoutMs = Math.max(primaryTimeoutMs, CONNECT_MS_MIN);
    this.address = address;
    this.#lanes = [this.#main = new LogLane(codec, parts)];
    this.#bulk = new LogLane(codec, parts);
    this.payload = this.#main.payload;
    this.#parts = parts;
    this.#owner = owner;
    this.#logger = parts.logger;
    this.#backOff = new BackOff(RETRY_MS_MIN, RETRY_MS_MAX, parts.random);
  }

  get isOpen(): boolean {
    return this.#state === State.Open;
  }
  get unsentBytes(): number {
    return this.#main.unsentBytes;
  }
  get sentBytes(): number {
    return this.#main.sentBytes;
  }
  get bulk(): LogLane | undefined {
    return this.#lanes[1];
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
    for (const lane of this.#lanes) lane.close();
    this.#endPause?.();
    await this.#finished;
  }
  /** Replaces the connection. What wasn't sent is lost. */
  reset(reason: string): void {
    if (this.#state !== State.Open) return;
    this.#state = State.Connecting;
    this.#logger.info("replication link to {peer} reset: {reason}", { peer: formatAddress(this.address), reason });
    for (const lane of this.#lanes) lane.close();
  }

  endMessage(): void {
    this.payload.endMessage();
  }
  /** To be called at the end of each tick in which something was sent. */
  flush(): void {
    if (this.#state !== State.Open) return;
    const isPaused = this.#owner.isPaused?.() === true;
    for (const lane of this.#lanes) {
      const stuckMs = lane.stuckMs(isPaused);
      if (stuckMs > STUCK_TIMEOUTS * this.#timeoutMs) {
        return this.reset(`it accepted none of ${lane.unsentBytes} bytes for ${Math.round(stuckMs)} ms`);
      }
      if (this.#owner.compresses?.()) lane.payload.startCompressing();
      lane.flush();
    }
  }

  async #run(): Promise<void> {
    while (this.#state !== State.Closed) {
      const lanes = this.#wantedLanes;
      const timeoutMs = Math.min(this.#timeoutMs, CONNECT_MS_MAX);
      const results = await Promise.allSettled(lanes.map(() => this.#parts.transport.connect(this.address, timeoutMs)));
      const connections = results.flatMap((result) => result.status === "fulfilled" ? [result.value] : []);
      const failure = results.find((result) => result.status === "rejected");
      if (failure === undefined && !this.#isClosed && lanes.length === this.#wantedLanes.length) {
        await this.#serve(lanes, connections);
        continue;
      }
      for (const connection of connections) connection.close();
      if (this.#isClosed || failure === undefined) continue;
      this.#logger.debug("no replication link to {peer}: {reason}", {
        peer: formatAddress(this.address),
        reason: messageOf(failure.reason),
      });
      if (connections.length === 0) this.#owner.onRefused();
      await this.#pause(this.#backOff.next());
    }
  }
  get #wantedLanes(): readonly LogLane[] {
    return this.#owner.separatesBulk?.() ? [this.#main, this.#bulk] : [this.#main];
  }
  get #isClosed(): boolean {
    return this.#state === State.Closed;
  }

  /** Returns when a connection has ended. A killed process then refuses the next one at once. */
  async #serve(lanes: readonly LogLane[], connections: readonly Connection[]): Promise<void> {
    const { tick, clock } = this.#parts;
    this.#lanes = lanes;
    tick.begin();
    const ends = lanes.map((lane, i) => lane.open(connections[i]!));
    this.#state = State.Open;
    this.openedAt = clock.now();
    this.#owner.sendHandshake(this.payload, this.bulk?.payload);
    for (const lane of lanes) lane.sendHandshake();
    this.#owner.onOpen();
    await Promise.race(ends);
    for (const lane of lanes) lane.end();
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
}

/** The sending end of one connection of a `LogLink`, and of those that replace it. */
export class LogLane implements WriteOwner {
  /** Messages for the next `flush`. To be written only between `open` and `end`. */
  readonly payload: LogPayloads;
  sentBytes = 0;
  readonly #parts: UpstreamParts;
  #connection: Connection | undefined;
  #out: WriteBuffer | undefined;
  /** The last time that the connection was found to have accepted bytes, or to have nothing to send. */
  #movedAt = -Infinity;
  #notedBytes = 0;

  constructor(codec: PeerCodec, parts: UpstreamParts) {
    this.payload = new LogPayloads(codec, parts.backpressure.requests.memory);
    this.#parts = parts;
  }

  get unsentBytes(): number {
    return this.payload.byteCount + (this.#out?.pendingBytes ?? 0);
  }
  /** Resolves when the connection has ended. */
  async open(connection: Connection): Promise<void> {
    const { tick, backpressure, clock } = this.#parts;
    this.#connection = connection;
    this.#out = new WriteBuffer(connection, tick, backpressure.requests, this, FREE_BYTES);
    this.#movedAt = clock.now();
    this.payload.clear();
    const ignored = new Uint8Array(64);
    try {
      // The other side sends nothing.
      while (await connection.read(ignored) !== null);
    } catch {
      // A read error also means that the connection has ended.
    }
  }
  /** Sends what was written as a payload of its own. */
  sendHandshake(): void {
    this.payload.moveTo(this.#out!);
    this.#out!.scheduleFlush();
  }
  endMessage(): void {
    this.payload.endMessage();
  }
  /** For how long the connection has accepted nothing. `isExcused` begins that time anew. */
  stuckMs(isExcused: boolean): number {
    const { now } = this.#parts.tick;
    if (isExcused || this.#out!.pendingBytes === 0 || this.sentBytes !== this.#notedBytes) {
      this.#movedAt = now;
      this.#notedBytes = this.sentBytes;
    }
    return now - this.#movedAt;
  }
  flush(): void {
    this.payload.moveTo(this.#out!);
    this.#out!.flush();
  }
  /** What wasn't sent is lost. */
  close(): void {
    this.payload.clear();
    this.#connection?.close();
  }
  /** Frees what `open` has taken. */
  end(): void {
    this.#out!.close();
    this.close();
    this.payload.endConnection();
    this.#out = this.#connection = undefined;
  }

  onSent(count: number): void {
    this.sentBytes += count;
  }
  onDrained(): void {}
  onWriteError(): void {
    this.#connection?.close();
  }
}
