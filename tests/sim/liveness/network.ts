/**
 * TCP between machines, with rules that drop or delay packets, and with limited bandwidth. Unlike in `MemoryNetwork`,
 * one end learns about the other only from packets, so a fault can hide a close or a refusal. Rules are permanent:
 * retransmissions would be dropped, too, so a stream stalls for good at its first dropped packet.
 */
import { Deque } from "../../../core/lib/deque.ts";
import type { Clock } from "../../../core/system/clock.ts";
import { addressOf, type Connection, type Listener } from "../../../core/system/transport.ts";
import type { EventLoop } from "./event_loop.ts";

/** What the kernels of both ends buffer of one stream. */
const BUFFER_BYTES = 64 * 1024;
/** What a stream sends without getting an acknowledgement. */
const WINDOW_BYTES = 14_000;
export const PACKET_BYTES = 1_400;

/** A process on a machine. */
export interface Endpoint {
  readonly host: string;
  readonly loop: EventLoop;
}
/** One direction of a connection. */
export interface Path {
  readonly from: string;
  readonly to: string;
  /** The host that has opened the connection. */
  readonly opener: string;
  /** Connections are numbered in the order of their opening. */
  readonly connection: number;
}
/** Returns the ms by which a write is delayed; Infinity drops it. `bytes` is 0 for SYN, ACK, FIN and RST. */
export type Rule = (path: Path, bytes: number) => number;

interface Bottleneck {
  readonly bytesPerMs: number;
  freeAt: number;
}

export class Network {
  /** They don't apply within a machine. */
  readonly rules: Rule[] = [];
  /** The number of connection attempts so far. */
  connections = 0;
  readonly #ports = new Map<string, Port>();
  readonly #sockets = new Set<Socket>();
  readonly #inbound = new Map<string, Bottleneck>();
  readonly #outbound = new Map<string, Bottleneck>();

  constructor(readonly clock: Clock) {}

  /** The connections of `host` share this rate in each direction. */
  limit(host: string, bytesPerSecond: number): void {
    for (const side of [this.#inbound, this.#outbound]) {
      side.set(host, { bytesPerMs: bytesPerSecond / 1000, freeAt: 0 });
    }
  }
  bottleneckOf({ from, to }: Path): Bottleneck | undefined {
    return from === to ? undefined : this.#outbound.get(from) ?? this.#inbound.get(to);
  }
  delayOf(path: Path, bytes: number): number {
    let ms = 0;
    if (path.from !== path.to) { for (const rule of this.rules) ms += rule(path, bytes); }
    return ms;
  }

  listen(owner: Endpoint, port: number): Listener {
    const address = { kind: "tcp", host: owner.host, port } as const;
    const name = addressOf(address);
    if (this.#ports.has(name)) throw new Error(`address already in use: ${name}`);
    const listener = new Port(address, owner, () => this.#ports.delete(name));
    this.#ports.set(name, listener);
    return { address, accept: () => listener.accept(), close: () => listener.close() };
  }
  connect(opener: Endpoint, host: string, port: number, timeoutMs: number): Promise<Connection> {
    const { promise, resolve, reject } = Promise.withResolvers<Connection>();
    const { loop, host: from } = opener;
    const path = { from, to: host, opener: from, connection: this.connections++ };
    const roundTripMs = this.delayOf(path, 0) + this.delayOf(reverse(path), 0);
    if (roundTripMs >= timeoutMs) {
      loop.after(timeoutMs, () => reject(new Error(`no answer within ${timeoutMs} ms`)));
      return promise;
    }
    loop.after(roundTripMs, () => {
      const [local, remote] = [`${from}:${32768 + path.connection % 32768}`, addressOf({ host: path.to, port })];
      const listener = this.#ports.get(remote);
      if (listener === undefined) return reject(new Deno.errors.ConnectionRefused(`connection refused: ${remote}`));
      const near = new Socket(this, opener, path, local, remote);
      const far = new Socket(this, listener.owner, reverse(path), remote, local);
      [near.other, far.other] = [far, near];
      this.#sockets.add(near).add(far);
      listener.enqueue(far);
      resolve(near);
    });
    return promise;
  }
  /** Closes the ports and connections of a process, as the kernel does at its end. */
  release(owner: Endpoint): void {
    for (const one of [...this.#ports.values(), ...this.#sockets]) if (one.owner === owner) one.close();
  }
}

function reverse(path: Path): Path {
  return { ...path, from: path.to, to: path.from };
}

class Port implements Listener {
  readonly #backlog: Socket[] = [];
  #accepting: PromiseWithResolvers<Connection> | undefined;
  #isClosed = false;

  constructor(readonly address: Listener["address"], readonly owner: Endpoint, readonly onClose: () => void) {}

  accept(): Promise<Connection> {
    const { promise } = this.#accepting = Promise.withResolvers();
    this.#settle();
    return promise;
  }
  enqueue(socket: Socket): void {
    this.#backlog.push(socket);
    this.#settle();
  }
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.onClose();
    for (const socket of this.#backlog) socket.close();
    this.#settle();
  }
  #settle(): void {
    this.owner.loop.deliver(() => {
      if (this.#isClosed) this.#accepting?.reject(new Error("the listener is closed"));
      else if (this.#backlog.length > 0) this.#accepting?.resolve(this.#backlog.shift()!);
      else return;
      this.#accepting = undefined;
    });
  }
}

interface Segment {
  /** Empty at the end of the stream. */
  bytes: Uint8Array;
  readonly writtenAt: number;
}
interface Operation<T> {
  readonly bytes: Uint8Array;
  resolve(result: T): void;
  reject(error: Error): void;
}

class Socket implements Connection {
  other!: Socket;
  readonly #unsent = new Deque<Segment>();
  readonly #inFlight = new Deque<Segment>();
  readonly #received = new Deque<Segment>();
  /** "waiting": for its turn at a bottleneck. */
  #sender: "ready" | "waiting" | "stalled" = "ready";
  /** What this end has written, and the other hasn't read. */
  #bufferedBytes = 0;
  #unacknowledgedBytes = 0;
  #lastArrivesAt = 0;
  #read: Operation<number | null> | undefined;
  #write: Operation<number> | undefined;
  #problem: string | undefined;

  constructor(
    readonly network: Network,
    readonly owner: Endpoint,
    readonly path: Path,
    readonly local: string,
    readonly remote: string,
  ) {}

  read(bytes: Uint8Array): Promise<number | null> {
    return new Promise((resolve, reject) => {
      this.#read = { bytes, resolve, reject };
      if (this.#received.length > 0 || this.#problem !== undefined) this.owner.loop.deliver(this.#settle);
    });
  }
  write(bytes: Uint8Array): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#write = { bytes, resolve, reject };
      this.#settleWrite();
    });
  }
  closeWrite(): Promise<void> {
    this.#send(new Uint8Array(0));
    return Promise.resolve();
  }
  close(): void {
    if (this.#problem !== undefined) return;
    void this.closeWrite();
    this.#fail("the connection is closed");
  }

  #fail(problem: string): void {
    this.#problem ??= problem;
    this.owner.loop.deliver(this.#settle);
  }
  readonly #settle = () => {
    this.#settleWrite();
    this.#settleRead();
  };
  #settleWrite(): void {
    const write = this.#write;
    if (write === undefined) return;
    const count = Math.min(write.bytes.length, BUFFER_BYTES - this.#bufferedBytes);
    if (this.#problem === undefined && count < Math.min(write.bytes.length, BUFFER_BYTES / 4)) return;
    this.#write = undefined;
    if (this.#problem !== undefined) return write.reject(new Error(this.#problem));
    this.#bufferedBytes += count;
    this.#send(write.bytes.slice(0, count));
    write.resolve(count);
  }
  #settleRead(): void {
    const [read, received, { other }] = [this.#read, this.#received, this];
    if (read === undefined || (received.length === 0 && this.#problem === undefined)) return;
    this.#read = undefined;
    if (this.#problem !== undefined) return read.reject(new Error(this.#problem));
    let count = 0;
    while (count < read.bytes.length && received.at(0)?.bytes.length) {
      const { bytes } = take(received, read.bytes.length - count);
      read.bytes.set(bytes, count);
      count += bytes.length;
    }
    read.resolve(count || null);
    other.#bufferedBytes -= count;
    if (other.#write !== undefined) other.owner.loop.deliver(other.#settle);
  }

  #send(bytes: Uint8Array): void {
    this.#unsent.push({ bytes, writtenAt: this.owner.loop.now() });
    this.#transmit();
  }
  #transmit(): void {
    const { network, path } = this;
    const now = network.clock.now();
    while (this.#sender === "ready" && this.#unsent.length > 0) {
      const bottleneck = network.bottleneckOf(path);
      const segment = take(this.#unsent, bottleneck === undefined ? Infinity : PACKET_BYTES);
      const { length } = segment.bytes;
      const delayMs = network.delayOf(path, length);
      if (network.delayOf(this.other.path, 0) === Infinity) this.#unacknowledgedBytes += length;
      if (delayMs === Infinity || this.#unacknowledgedBytes > WINDOW_BYTES) {
        this.#sender = "stalled";
        return;
      }
      let leavesAt = Math.max(now, segment.writtenAt);
      if (bottleneck !== undefined) {
        leavesAt = bottleneck.freeAt = Math.max(leavesAt, bottleneck.freeAt) + length / bottleneck.bytesPerMs;
        this.#sender = "waiting";
        network.clock.after(leavesAt - now, () => {
          this.#sender = "ready";
          this.#transmit();
        });
      }
      this.#inFlight.push(segment);
      this.#lastArrivesAt = Math.max(this.#lastArrivesAt, leavesAt + delayMs);
      network.clock.after(this.#lastArrivesAt - now, this.#arrive);
    }
  }
  readonly #arrive = () => {
    const { other, network } = this;
    const segment = this.#inFlight.shift()!;
    if (other.#problem === undefined) {
      other.#received.push(segment);
      return other.owner.loop.deliver(other.#settle);
    }
    const delayMs = network.delayOf(other.path, 0);
    if (delayMs === Infinity) return;
    network.clock.after(delayMs, () => {
      this.#unsent.clear();
      this.#fail("connection reset");
    });
  };
}

/** Removes the first segment, or as much of it as `bytesMax` allows. */
function take(segments: Deque<Segment>, bytesMax: number): Segment {
  const first = segments.at(0)!;
  const { bytes, writtenAt } = first;
  if (bytes.length <= bytesMax) return segments.shift()!;
  first.bytes = bytes.subarray(bytesMax);
  return { bytes: bytes.subarray(0, bytesMax), writtenAt };
}
