/**
 * A simulated network. A connection is a pair of bounded pipes. Like a real network, and unlike a simple fake:
 *
 * - reads and writes are partial, with random sizes
 * - a write to a full pipe waits for the reader
 * - connections can be refused, time out, break, or carry no data
 * - packets between machines can be dropped or delayed (sim_packets.ts)
 * - a blocked process gets no data until it runs again (sim_process.ts)
 *
 * It also detects callers that change a buffer while a read or write still uses it.
 *
 *     const network = new MemoryNetwork({ random: new SeededRandom(7) });
 *     const listener = network.listen({ kind: "tcp", host: "127.0.0.1", port: 0 });
 *     const near = await network.connect(listener.address, 1000);
 *     const far = await listener.accept();
 */
import { Buffer } from "node:buffer";
import { ByteWriter, copyBytes, equalBytes } from "../../core/lib/bytes.ts";
import { type Clock, sleep } from "../../core/system/clock.ts";
import type { Random } from "../../core/system/random.ts";
import {
  type Address,
  type Connection,
  formatAddress,
  isLocal,
  type Listener,
  type Transport,
} from "../../core/system/transport.ts";
import { PacketFaults, PacketStream, type Path, reverse } from "./sim_packets.ts";
import type { SimProcess } from "./sim_process.ts";

export interface MemoryNetworkOptions {
  /** Makes reads and writes partial. Without it, they are complete whenever possible. */
  readonly random?: Random;
  /** Whether a new connection to this address has partial reads and writes. Default: all have. */
  readonly splits?: ((address: Address) => boolean) | undefined;
  /** Size of a pipe. */
  readonly capacityBytes?: number;
  /** Needed for connect timeouts and delays. */
  readonly clock?: Clock;
  /** Time until written bytes can be read, except on the loopback interface. */
  readonly delayMs?: number;
  /** Maximum of the random delay that is added. Bytes keep their order. */
  readonly jitterMs?: number;
}

/** The process that opens a connection, and its machine. */
export interface Opener {
  readonly name: string;
  readonly process: SimProcess;
}

export class MemoryNetwork implements Transport {
  /** All connections so far. `near` is the end that connected, `far` the end that accepted. */
  readonly links: { readonly near: MemoryConnection; readonly far: MemoryConnection }[] = [];
  /** Calls of `connect` so far. */
  connects = 0;
  readonly packets = new PacketFaults();
  /** The delay of new connections between two machines, where it isn't `delayMs`. */
  delayBetween: ((from: string, to: string) => number | undefined) | undefined;
  readonly #options: MemoryNetworkOptions;
  readonly #listeners = new Map<string, MemoryListener>();
  readonly #refused = new Map<string, string>();
  readonly #unreachable = new Set<string>();
  #nextPort = 49152;

  constructor(options: MemoryNetworkOptions = {}) {
    this.#options = options;
  }

  listen(address: Address): MemoryListener {
    const bound = address.kind === "tcp" && address.port === 0 ? { ...address, port: this.#nextPort++ } : address;
    const name = formatAddress(bound);
    if (this.#listeners.has(name)) throw new Error(`address already in use: ${name}`);
    const listener = new MemoryListener(bound, () => this.#listeners.delete(name));
    this.#listeners.set(name, listener);
    return listener;
  }

  async connect(address: Address, timeoutMs: number, opener?: Opener): Promise<MemoryConnection> {
    const name = formatAddress(address);
    const path = pathOf(opener, address, this.connects++);
    const delayMs = (path && this.delayBetween?.(path.from, path.to)) ?? this.#options.delayMs;
    await (path === undefined || this.packets.isEmpty ? undefined : this.#handshake(path, timeoutMs, opener!.process));
    if (this.#unreachable.has(name)) await this.#timeOut(timeoutMs);
    const refusal = this.#refused.get(name);
    if (refusal !== undefined) throw new Error(refusal);
    const listener = this.#listeners.get(name);
    if (listener === undefined) throw new Deno.errors.ConnectionRefused(`connection refused: ${name}`);
    const from = address.kind === "tcp" ? `${address.host}:${this.#nextPort++}` : address.path;
    const options = isLocal(address) ? { ...this.#options, delayMs: 0, jitterMs: 0 } : { ...this.#options, delayMs };
    const splits = options.splits?.(address) ?? true;
    const outbound = new Pipe(options, splits, this.packets, path);
    const inbound = new Pipe(options, splits, this.packets, path && reverse(path));
    [outbound.opposite, inbound.opposite] = [inbound, outbound];
    const near = new MemoryConnection(inbound, outbound, from, name);
    const far = new MemoryConnection(outbound, inbound, name, from);
    [near.other, far.other] = [far, near];
    this.links.push({ near, far });
    listener.enqueue(far);
    return near;
  }

  /** Makes `connect` to this address fail with `problem`. */
  refuse(address: Address, problem = "connection refused"): void {
    this.#refused.set(formatAddress(address), problem);
  }
  /** Makes `connect` to this address time out. */
  unreachable(address: Address): void {
    this.#unreachable.add(formatAddress(address));
  }
  /** Ends `refuse` and `unreachable`. */
  restore(address: Address): void {
    this.#refused.delete(formatAddress(address));
    this.#unreachable.delete(formatAddress(address));
  }

  async #handshake(path: Path, timeoutMs: number, clock: Clock): Promise<void> {
    const roundTripMs = this.packets.delayOf(path, 0) + this.packets.delayOf(reverse(path), 0);
    await (roundTripMs < timeoutMs ? sleep(roundTripMs, clock) : this.#timeOut(timeoutMs, clock));
  }
  #timeOut(timeoutMs: number, clock = this.#options.clock): Promise<never> {
    return new Promise((_, reject) => {
      clock?.after(timeoutMs, () => reject(new Error(`no answer within ${timeoutMs} ms`)));
    });
  }
}

/** Undefined unless the connection is between two machines. */
function pathOf(opener: Opener | undefined, address: Address, connection: number): Path | undefined {
  if (opener === undefined || address.kind !== "tcp" || isLocal(address) || address.host === opener.name) return;
  return { from: opener.name, to: address.host, opener: opener.name, connection };
}

export class MemoryListener implements Listener {
  readonly #backlog: MemoryConnection[] = [];
  readonly #release: () => void;
  #accepting: PromiseWithResolvers<Connection> | undefined;
  #problems: Error[] = [];
  #closed = false;

  constructor(readonly address: Address, release: () => void) {
    this.#release = release;
  }

  accept(): Promise<Connection> {
    if (this.#closed) return Promise.reject(new Error("the listener is closed"));
    if (this.#accepting !== undefined) return Promise.reject(new Error("accept() is already pending"));
    const problem = this.#problems.shift();
    if (problem !== undefined) return Promise.reject(problem);
    const connection = this.#backlog.shift();
    if (connection !== undefined) return Promise.resolve(connection);
    this.#accepting = Promise.withResolvers();
    return this.#accepting.promise;
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#release();
    for (const connection of this.#backlog) connection.abort("connection reset");
    this.#accepting?.reject(new Error("the listener is closed"));
    this.#accepting = undefined;
  }

  /** Makes the pending `accept`, or the next one, fail with `problem`. */
  fail(problem: string | Error): void {
    const error = typeof problem === "string" ? new Error(problem) : problem;
    const accepting = this.#accepting;
    if (accepting === undefined) return void this.#problems.push(error);
    this.#accepting = undefined;
    accepting.reject(error);
  }

  enqueue(connection: MemoryConnection): void {
    const accepting = this.#accepting;
    if (accepting === undefined) return void this.#backlog.push(connection);
    this.#accepting = undefined;
    accepting.resolve(connection);
  }
}

export class MemoryConnection implements Connection {
  /** Number of calls of `read` and `write`. */
  reads = 0;
  writes = 0;
  closed = false;
  other!: MemoryConnection;
  #pauses = 0;
  readonly #in: Pipe;
  readonly #out: Pipe;

  constructor(input: Pipe, output: Pipe, readonly local: string, readonly remote: string) {
    this.#in = input;
    this.#out = output;
  }

  /** Bytes that this end has written and the other hasn't read yet. */
  get unreadBytes(): number {
    return this.#out.length;
  }
  /** True while a read is pending. */
  get reading(): boolean {
    return this.#in.reading;
  }
  /** True while a write is pending. */
  get writing(): boolean {
    return this.#out.writing;
  }

  /** While this process is blocked, the reads and writes of this end wait. */
  setOwner(process: SimProcess): void {
    this.#in.reader = this.#out.writer = process;
  }

  read(into: Uint8Array): Promise<number | null> {
    this.reads++;
    return this.#in.read(into);
  }
  write(bytes: Uint8Array): Promise<number> {
    this.writes++;
    return this.#out.write(bytes);
  }
  closeWrite(): Promise<void> {
    this.#out.end();
    return Promise.resolve();
  }
  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.#in.closeReader();
    this.#out.closeWriter();
  }

  /** Breaks the connection: pending and later reads and writes of both ends fail, and unread bytes are lost. */
  break(problem = "connection reset"): void {
    this.#in.break(problem);
    this.#out.break(problem);
  }
  /** The process of this end is gone. The other end learns that at once, unless it depends on packets. */
  abort(problem: string): void {
    if (this.#out.hasPackets) this.close();
    else this.break(problem);
  }
  /** Stops the delivery of this end's data. Each call needs a call of `resume`. */
  pause(): void {
    this.#pauses++;
    this.#out.paused = true;
  }
  resume(): void {
    if (this.#pauses === 0 || --this.#pauses > 0) return;
    this.#out.paused = false;
    this.#out.pump();
  }
}

/** How much of a read buffer is checked for changes. */
const CHECKED_BYTES = 64;

interface PendingRead {
  readonly into: Uint8Array;
  readonly settle: PromiseWithResolvers<number | null>;
}
interface PendingWrite {
  readonly bytes: Uint8Array;
  readonly settle: PromiseWithResolvers<number>;
  /** The pipe was full. */
  hasWaited: boolean;
}

function beginsWith(buffer: Uint8Array, { bytes, length }: ByteWriter): boolean {
  if (length < 512) return equalBytes(buffer, 0, length, bytes, 0, length);
  // A long write to a full connection is checked again for each small part.
  return Buffer.compare(buffer.subarray(0, length), bytes.subarray(0, length)) === 0;
}

/** One direction of a connection. */
class Pipe {
  paused = false;
  opposite!: Pipe;
  reader: SimProcess | undefined;
  writer: SimProcess | undefined;
  readonly #faults: PacketFaults;
  readonly #path: Path | undefined;
  #stream: PacketStream | undefined;
  readonly #options: MemoryNetworkOptions;
  readonly #capacity: number;
  /** Unread from `#start` on. No `ByteQueue`: request_path_test.ts would count its file. */
  readonly #bytes = new ByteWriter();
  #start = 0;
  /** What the buffers of the pending read and write had when they began. */
  readonly #beforeRead = new ByteWriter();
  readonly #beforeWrite = new ByteWriter();
  /** How many of `#bytes` can be read; the others are delayed. */
  #arrived = 0;
  #read: PendingRead | undefined;
  #write: PendingWrite | undefined;
  #ended = false;
  #endArrived = false;
  #readerProblem = "";
  #writerProblem = "";
  #pumping = false;

  constructor(options: MemoryNetworkOptions, readonly splits: boolean, faults: PacketFaults, path: Path | undefined) {
    this.#faults = faults;
    this.#path = path;
    this.#options = options;
    this.#capacity = options.capacityBytes ?? 64 * 1024;
  }

  /** True if the ends learn about each other only from packets. */
  get hasPackets(): boolean {
    return this.#path !== undefined && !this.#faults.isEmpty;
  }
  get length(): number {
    return this.#length;
  }
  get reading(): boolean {
    return this.#read !== undefined;
  }
  get writing(): boolean {
    return this.#write !== undefined;
  }

  read(into: Uint8Array): Promise<number | null> {
    if (into.length === 0) throw new Error("read() got an empty buffer");
    if (this.#read !== undefined) throw new Error("read() is already pending");
    this.#beforeRead.clear();
    this.#beforeRead.copy(into, 0, Math.min(into.length, CHECKED_BYTES));
    this.#read = { into, settle: Promise.withResolvers() };
    const { promise } = this.#read.settle;
    this.#pumpSoon();
    return promise;
  }

  write(bytes: Uint8Array): Promise<number> {
    if (bytes.length === 0) throw new Error("write() got no bytes");
    if (this.#write !== undefined) throw new Error("write() is already pending");
    this.#beforeWrite.reset();
    this.#beforeWrite.copy(bytes, 0, Math.min(bytes.length, this.#capacity));
    this.#write = { bytes, settle: Promise.withResolvers(), hasWaited: false };
    const { promise } = this.#write.settle;
    this.#pumpSoon();
    return promise;
  }

  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#send(0);
  }

  /** The writer closed the connection. Its data still arrives, then the end of the stream. */
  closeWriter(): void {
    this.#writerProblem ||= "the connection is closed";
    this.#failWrite();
    this.end();
  }
  /** The reader closed the connection. */
  closeReader(): void {
    this.#readerProblem ||= "the connection is closed";
    if (this.hasPackets) return this.#failRead();
    this.#writerProblem ||= "broken pipe";
    this.#remove(this.#length);
    this.#failRead();
    this.#failWrite();
  }
  break(problem: string): void {
    this.#readerProblem ||= problem;
    this.#writerProblem ||= problem;
    this.#remove(this.#length);
    this.#failRead();
    this.#failWrite();
  }

  /** Settles the pending read and write if possible. */
  readonly pump = (): void => {
    this.#pumping = false;
    if (this.#readerProblem !== "") this.#failRead();
    if (this.#writerProblem !== "") this.#failWrite();
    this.#settleWrite();
    this.#settleRead();
    this.#settleWrite();
  };

  #pumpSoon(): void {
    if (this.#pumping) return;
    this.#pumping = true;
    Promise.resolve().then(this.pump);
  }
  /** True if the process is blocked. The pipe is then pumped when it runs again. */
  #waitsFor(process: SimProcess | undefined): boolean {
    if (process?.isBlocked !== true) return false;
    process.deliver(this.pump);
    return true;
  }

  get #length(): number {
    return this.#bytes.length - this.#start;
  }
  #remove(count: number): void {
    this.#start += count;
    if (this.#start < this.#length) return;
    this.#bytes.bytes.copyWithin(0, this.#start, this.#bytes.length);
    this.#bytes.length -= this.#start;
    this.#start = 0;
  }

  #settleWrite(): void {
    const write = this.#write;
    const room = this.#capacity - this.#length;
    if (write === undefined || this.#writerProblem !== "") return;
    // As in TCP, a writer waits for more room while bytes are on their way. Otherwise its parts would get ever smaller.
    if (room <= 0 || (room < Math.min(write.bytes.length, this.#capacity / 4) && this.#arrived < this.#length)) {
      write.hasWaited = true;
      return;
    }
    if (write.hasWaited && this.#waitsFor(this.writer)) return;
    this.#write = undefined;
    if (!beginsWith(write.bytes, this.#beforeWrite)) {
      return write.settle.reject(new Error("the bytes of a pending write() were changed"));
    }
    const count = this.#partialSize(Math.min(room, write.bytes.length));
    this.#bytes.copy(write.bytes, 0, count);
    this.#send(count);
    write.settle.resolve(count);
  }

  #settleRead(): void {
    const read = this.#read;
    if (read === undefined || this.paused || this.#waitsFor(this.reader)) return;
    const available = Math.min(this.#arrived, this.#length);
    if (available === 0) {
      if (!this.#endArrived || this.#length > 0) return;
      this.#read = undefined;
      return read.settle.resolve(null);
    }
    this.#read = undefined;
    if (!beginsWith(read.into, this.#beforeRead)) {
      return read.settle.reject(new Error("the buffer of a pending read() was changed"));
    }
    const count = this.#partialSize(Math.min(available, read.into.length));
    copyBytes(this.#bytes.bytes, this.#start, this.#start + count, read.into, 0);
    this.#remove(count);
    this.#arrived -= count;
    this.reader?.onRead(count);
    read.settle.resolve(count);
  }

  /** `count` is 0 for the end of the stream. */
  #send(count: number): void {
    const { clock, random, delayMs = 0, jitterMs = 0 } = this.#options;
    if (clock === undefined) return this.#arriveNow(count);
    const ms = delayMs + (jitterMs === 0 || random === undefined ? 0 : random.below(jitterMs + 1));
    const blockedMs = this.writer?.blockedMs ?? 0;
    if (this.hasPackets) {
      this.#stream ??= new PacketStream(this.#faults, this.#path!, clock, (count) => this.#receivePacket(count));
      this.#stream.send({ bytes: count, writtenAt: clock.now() + blockedMs, delayMs: ms });
    } else if (delayMs + jitterMs + blockedMs === 0) this.#arriveNow(count);
    else clock.after(blockedMs + ms, () => this.#arrive(count));
  }
  #arriveNow(count: number): void {
    this.#count(count);
    this.#pumpSoon();
  }
  #arrive(count: number): void {
    this.#count(count);
    this.pump();
  }
  #count(arrived: number): void {
    this.#arrived += arrived;
    this.#endArrived ||= arrived === 0;
  }
  #receivePacket(count: number): void {
    if (this.#readerProblem === "") return this.#arrive(count);
    this.#stream!.refuse(() => {
      this.#writerProblem ||= "connection reset";
      this.opposite.#readerProblem ||= "connection reset";
      this.#failWrite();
      this.opposite.#failRead();
    });
  }

  /** A random size from 1 to `max`. Often very small, because small reads find the most errors. */
  #partialSize(max: number): number {
    const { random } = this.#options;
    if (random === undefined || !this.splits) return max;
    const choice = random.below(4);
    if (choice === 0) return max;
    return 1 + random.below(choice === 1 ? Math.min(max, 3) : max);
  }

  #failRead(): void {
    if (this.#read === undefined || this.#waitsFor(this.reader)) return;
    this.#read.settle.reject(new Error(this.#readerProblem));
    this.#read = undefined;
  }
  #failWrite(): void {
    if (this.#write === undefined || this.#waitsFor(this.writer)) return;
    this.#write.settle.reject(new Error(this.#writerProblem));
    this.#write = undefined;
  }
}
