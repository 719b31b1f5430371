/**
 * Bytes on their way out of one connection. Everything written during a tick is sent in one write. While that write is
 * pending, the bytes of the next ticks collect in a second buffer.
 *
 *     copy() byte() ...  -->  [ large chunks | buffer ]  --flush-->  write  -->  socket
 *
 * A large run of bytes becomes a chunk of its own, so that the buffer doesn't grow by copying. Only one write is
 * pending at a time. Buffers above a few kilobytes are taken from the pool and returned when they are sent.
 */
import { assert } from "../lib/assert.ts";
import { ByteWriter, type Loans, NO_BYTES } from "../lib/bytes.ts";
import { LARGE_BYTES, loansOf } from "../lib/large_buffers.ts";
import type { Flushable, Tick } from "../system/clock.ts";
import type { Connection } from "../system/transport.ts";
import type { Budget } from "./budget.ts";

/** A run of at least this many bytes becomes a chunk. */
const CHUNK_BYTES_MIN = 64 * 1024;
/** Size of the first buffer, which the connection keeps while it is idle, and of the next one. */
const IDLE_BYTES = 4 * 1024;
const SECOND_BYTES = 16 * 1024;

/** Receives the events of a `WriteBuffer`. No call may throw. */
export interface WriteOwner {
  /** The socket accepted `count` more bytes. */
  onSent(count: number): void;
  /** No bytes are left. */
  onDrained(): void;
  /** Called once; the buffer has closed itself. */
  onWriteError(error: unknown): void;
  /** While this is true, the bytes of a failed write are dropped, and the buffer stays open. */
  readonly ignoresWriteErrors?: boolean;
}

interface Chunk {
  readonly memory: Uint8Array<ArrayBuffer>;
  readonly length: number;
  /** Undefined if the memory is from the pool. */
  readonly loans: Loans | undefined;
}

export class WriteBuffer extends ByteWriter implements Flushable {
  /** Bytes sent since the start. */
  sentBytes = 0;
  /** Bytes of memory charged to the budget. */
  chargedBytes = 0;
  readonly #connection: Connection;
  readonly #tick: Tick;
  readonly #budget: Budget;
  readonly #owner: WriteOwner;
  readonly #freeBytes: number;
  readonly #idleBytes: number;
  #chunks: Chunk[] = [];
  #chunkBytes = 0;
  /** The second small buffer, used while the first is written. */
  #spare = NO_BYTES;
  #view: Uint8Array = NO_BYTES;
  /** The buffer that `#view` is a part of. Reading it from the view would be a call into the runtime. */
  #viewed: Uint8Array = NO_BYTES;
  /** The pending write: its memory, the offset and length of what isn't sent yet, and its chunk if it has one. */
  #pending: Uint8Array<ArrayBuffer> = NO_BYTES;
  #pendingOffset = 0;
  #pendingLength = 0;
  #pendingChunk: Chunk | undefined;
  #isScheduled = false;
  #isDelayed = false;
  #isWriting = false;
  #closed = false;

  /** Chunks, and buffers larger than `freeBytes`, are charged to the budget. */
  constructor(connection: Connection, tick: Tick, budget: Budget, owner: WriteOwner, freeBytes: number) {
    super();
    this.#freeBytes = freeBytes;
    this.#idleBytes = Math.min(IDLE_BYTES, freeBytes);
    this.#connection = connection;
    this.#tick = tick;
    this.#budget = budget;
    this.#owner = owner;
  }

  /** Bytes that the socket hasn't accepted yet. */
  get pendingBytes(): number {
    return this.#chunkBytes + this.length + this.#pendingLength;
  }

  /** Like `pendingBytes`, without the large run that is being sent. */
  get waitingBytes(): number {
    return this.#chunkBytes + this.length + (this.#pendingChunk === undefined ? this.#pendingLength : 0);
  }

  override copy(source: Uint8Array, start = 0, end: number = source.length): void {
    if (this.#closed) return;
    if (end - start < CHUNK_BYTES_MIN) return super.copy(source, start, end);
    const length = end - start;
    const loans = length < LARGE_BYTES ? undefined : loansOf(source);
    if (loans !== undefined) {
      loans.count++;
      return this.borrow(source.subarray(start, end), loans);
    }
    const memory = this.#budget.memory.acquire(length);
    memory.set(source.subarray(start, end));
    this.#seal();
    this.#addChunk({ memory, length, loans: undefined });
  }
  /** Sends `memory[0, length)` without a copy. The memory is from the pool, and is released to it. */
  adopt(memory: Uint8Array<ArrayBuffer>, length: number): void {
    if (this.#closed) return;
    this.#seal();
    this.#addChunk({ memory, length, loans: undefined });
  }
  /**
   * Sends the bytes without a copy, and then ends one of their loans. The loan never ends if the buffer is closed
   * first.
   */
  borrow(bytes: Uint8Array, loans: Loans): void {
    if (this.#closed) return;
    this.#seal();
    this.#addChunk({ memory: bytes as Uint8Array<ArrayBuffer>, length: bytes.length, loans });
  }

  override reserve(count: number): void {
    if (this.#closed) {
      this.length = 0;
      return super.reserve(count);
    }
    const needed = this.length + count;
    const before = this.bytes;
    if (needed <= before.length) return;
    const { memory } = this.#budget;
    const sizeMin = before.length === 0 ? IDLE_BYTES : SECOND_BYTES;
    const grown = memory.acquire(Math.max(needed, before.length * 2, Math.min(sizeMin, this.#freeBytes)));
    grown.set(before.subarray(0, this.length));
    this.bytes = grown;
    this.#charge(this.#chargeOf(grown) - this.#chargeOf(before));
    if (before.length === 0) return;
    if (before.length <= this.#idleBytes && this.#spare.length === 0) this.#spare = before;
    else memory.release(before);
  }

  /** Sends what is written by the end of this tick. To be called after writing. */
  scheduleFlush(): void {
    this.#isDelayed = false;
    if (this.#isScheduled || this.#closed) return;
    this.#isScheduled = true;
    if (!this.#isWriting) this.#tick.schedule(this);
  }

  /** Sends what is written so far only after the next `scheduleFlush`, which must follow. */
  delayFlush(): void {
    this.#isDelayed = true;
  }

  flush(): void {
    if (this.#isWriting || this.#closed) return;
    if (this.#isDelayed) {
      this.#isScheduled = false;
      return;
    }
    this.#isWriting = true;
    this.#writeNext();
  }

  /** Drops all bytes. A pending write may still read its buffer, so that one isn't returned to the pool. */
  close(): void {
    this.#closed = true;
    this.#chunks = [];
    this.#chunkBytes = 0;
    this.#pendingLength = 0;
    this.length = 0;
    this.bytes = NO_BYTES;
    this.#spare = NO_BYTES;
    this.#pending = NO_BYTES;
    this.#pendingChunk = undefined;
    this.#view = this.#viewed = NO_BYTES;
    this.#charge(-this.chargedBytes);
  }

  /** Writes the oldest chunk, or the buffer if there is none. */
  #writeNext(): void {
    this.#isScheduled = false;
    const chunk = this.#chunks.shift();
    if (chunk !== undefined) {
      this.#chunkBytes -= chunk.length;
      return this.#write(chunk.memory, chunk.length, chunk);
    }
    const { bytes, length } = this;
    if (length > 0) {
      this.bytes = this.#spare;
      this.#spare = NO_BYTES;
      this.length = 0;
      return this.#write(bytes, length, undefined);
    }
    this.#isWriting = false;
    this.#owner.onDrained();
  }

  #write(memory: Uint8Array<ArrayBuffer>, length: number, chunk: Chunk | undefined): void {
    this.#pending = memory;
    this.#pendingOffset = 0;
    this.#pendingLength = length;
    this.#pendingChunk = chunk;
    this.#connection.write(this.#viewOf(memory, length)).then(this.#onWritten, this.#onError);
  }

  /** The callbacks of a write are created once, not per write. */
  readonly #onWritten = (count: number): void => {
    if (this.#closed) return;
    this.#pendingLength -= count;
    assert(this.#pendingLength >= 0, "a socket accepts no more than is written");
    this.sentBytes += count;
    this.#owner.onSent(count);
    // The owner may have closed the buffer.
    if (this.#closed) return;
    const memory = this.#pending;
    if (this.#pendingLength > 0) {
      const offset = this.#pendingOffset += count;
      const rest = memory.subarray(offset, offset + this.#pendingLength);
      this.#connection.write(rest).then(this.#onWritten, this.#onError);
      return;
    }
    const chunk = this.#pendingChunk;
    this.#pending = NO_BYTES;
    this.#pendingChunk = undefined;
    this.#charge(-(chunk === undefined ? this.#chargeOf(memory) : memory.length));
    if (chunk === undefined && memory.length <= this.#idleBytes) this.#reuse(memory);
    else if (chunk?.loans !== undefined) chunk.loans.count--;
    else {
      this.#view = this.#viewed = NO_BYTES;
      this.#budget.memory.release(memory);
    }
    this.#writeNext();
  };

  readonly #onError = (error: unknown): void => {
    if (this.#owner.ignoresWriteErrors) {
      this.#pendingLength = 0;
      return this.#onWritten(0);
    }
    this.#isWriting = false;
    if (this.#closed) return;
    this.close();
    this.#owner.onWriteError(error);
  };

  /** If nothing was written meanwhile, the sent buffer is the next one again: a quiet connection has only one. */
  #reuse(buffer: Uint8Array<ArrayBuffer>): void {
    if (this.length > 0 || this.bytes.length > this.#idleBytes) {
      this.#spare = buffer;
      return;
    }
    this.#spare = this.bytes;
    this.bytes = buffer;
  }

  /**
   * Returns a view of `bytes[0, length)`. Consecutive replies often have the same length, so the last view is reused.
   */
  #viewOf(bytes: Uint8Array, length: number): Uint8Array {
    if (length === bytes.length) return bytes;
    if (this.#view.length !== length || this.#viewed !== bytes) {
      this.#view = bytes.subarray(0, length);
      this.#viewed = bytes;
    }
    return this.#view;
  }

  /** Turns the buffer into a chunk, so that a large run can follow it. */
  #seal(): void {
    if (this.length === 0) return;
    const { bytes, length } = this;
    this.bytes = NO_BYTES;
    this.#view = this.#viewed = NO_BYTES;
    this.length = 0;
    this.#addChunk({ memory: bytes, length, loans: undefined }, this.#chargeOf(bytes));
  }

  #addChunk(chunk: Chunk, alreadyCharged = 0): void {
    this.#chunks.push(chunk);
    this.#chunkBytes += chunk.length;
    this.#charge(chunk.memory.length - alreadyCharged);
  }

  #chargeOf(buffer: Uint8Array): number {
    return buffer.length > this.#freeBytes ? buffer.length : 0;
  }
  /** Charges `bytes` to the budget; a negative number releases them. */
  #charge(bytes: number): void {
    if (bytes === 0) return;
    this.chargedBytes += bytes;
    if (bytes > 0) this.#budget.charge(bytes);
    else this.#budget.release(-bytes);
  }
}
