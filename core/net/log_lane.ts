/** The sending end of one connection of a `LogLink`, and of those that replace it. */
import type { PeerCodec } from "../contracts/peer_codec.ts";
import type { Connection } from "../system/transport.ts";
import { LogPayloads } from "./log_payloads.ts";
import type { UpstreamParts } from "./upstream_options.ts";
import { WriteBuffer, type WriteOwner } from "./write_buffer.ts";

const FREE_BYTES = 1024 * 1024;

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
