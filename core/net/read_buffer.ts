/**
 * Bytes that arrived on one connection and aren't parsed yet: `bytes[start, end)`.
 *
 *     |  parsed  |  start ... end  |  room for the next read  |
 *
 * A pending read pins its buffer, and most connections are idle: they wait with a small buffer. When a read fills it,
 * or a frame doesn't fit, a buffer of `usualBytes` is taken from the pool until all is parsed. A larger one is taken
 * only for a larger frame, and charged to the budget. Little is read beyond such a frame, so that its memory is free as
 * soon as the frame is parsed. Other connections may send a frame of megabytes straight from this memory.
 */
import { assert } from "../lib/assert.ts";
import { LARGE_BYTES, loansOf, shareLarge } from "../lib/large_buffers.ts";
import type { Connection } from "../system/transport.ts";
import type { Budget } from "./budget.ts";
import { pooledSize } from "./buffer_pool.ts";

/** Once this many bytes of a frame have arrived, the buffer grows to the frame's announced size in one step. */
const PROVEN_BYTES = 4 * 1024 * 1024;
/**
 * Below `PROVEN_BYTES`, a buffer is at most this many times larger than what has arrived, of this frame or of the last
 * large one.
 */
const GROWTH = 4;
/**
 * The initial size for connections that keep their usual buffer once needed: most links of a large cluster are idle.
 */
const FIRST_BYTES = 4 * 1024;
/** A large frame is read in steps of this size. */
const LARGE_READ_BYTES = 2 ** 20;

export class ReadBuffer {
  bytes: Uint8Array<ArrayBuffer>;
  start = 0;
  end = 0;
  /** True while `makeRoom` waits for memory. */
  waiting = false;
  /** Bytes of memory charged to the budget. */
  chargedBytes = 0;
  #small: Uint8Array<ArrayBuffer>;
  readonly #keepsUsual: boolean;
  readonly #usualBytes: number;
  /** Maximum size of one read. It doesn't limit the rest of a frame. */
  #readBytesMax: number;
  readonly #budget: Budget;
  readonly #trustsLengths: boolean;
  #frameBytes = 0;
  /** Size of the buffer that the last large frame has filled, up to `PROVEN_BYTES`. */
  #lastLargeBytes = 0;
  /** The last read filled the buffer: more has probably arrived. */
  #filled = false;
  #closed = false;

  /**
   * `trustsLengths`: a frame gets room by its announced length, without copies while it grows. For this node's own
   * datastore and peers; a client could announce a length just to occupy memory.
   */
  constructor(smallBytes: number, usualBytes: number, budget: Budget, trustsLengths = false) {
    this.#trustsLengths = trustsLengths;
    this.#usualBytes = this.#readBytesMax = usualBytes;
    this.#budget = budget;
    this.#keepsUsual = smallBytes === usualBytes;
    this.bytes = this.#small = new Uint8Array(this.#keepsUsual ? Math.min(smallBytes, FIRST_BYTES) : smallBytes);
  }

  /**
   * Makes room and reads once. `frameBytes` is the minimum size of the frame at `start`, 0 if unknown. Returns how many
   * bytes arrived, or null at the end of the stream. Throws if it is closed.
   */
  async fill(connection: Connection, frameBytes: number): Promise<number | null> {
    const memory = this.makeRoom(frameBytes);
    if (memory !== undefined) await memory;
    return this.commit(await connection.read(this.room));
  }

  /**
   * `fill` in three steps, for callers that avoid a promise. Returns undefined unless it waits for memory. `isUrgent`: it
   * may exceed the budget.
   */
  makeRoom(frameBytes: number, isUrgent = false): Promise<void> | undefined {
    if (this.#closed) throw new Error("the read buffer is closed");
    this.shrink();
    this.#frameBytes = frameBytes;
    if (this.end === 0) {
      if (this.#filled && this.bytes === this.#small) this.#resize(this.#usualBytes);
    } else if (this.end === this.bytes.length || this.start + frameBytes > this.bytes.length) {
      this.#compact();
      if (this.end === this.bytes.length || (frameBytes > this.bytes.length && this.#trusts(frameBytes))) {
        return this.#grow(frameBytes, isUrgent);
      }
    }
    return undefined;
  }

  #trusts(frameBytes: number): boolean {
    return this.#trustsLengths || frameBytes <= GROWTH * this.#lastLargeBytes;
  }

  limitReads(bytes: number): void {
    this.#readBytesMax = Math.min(bytes, this.#usualBytes);
  }
  get room(): Uint8Array {
    const frameEnd = this.start + this.#frameBytes;
    const stepEnd = this.#frameBytes < LARGE_BYTES ? frameEnd : Math.min(frameEnd, this.end + LARGE_READ_BYTES);
    const endMax = Math.max(stepEnd, this.end + this.#readBytesMax);
    const length = Math.min(this.bytes.length, endMax) - this.end;
    return length === this.bytes.length ? this.bytes : this.bytes.subarray(this.end, this.end + length);
  }

  /** `count` is what the read returned. */
  commit(count: number | null): number | null {
    if (count === null || this.#closed) return null;
    this.end += count;
    assert(this.end <= this.bytes.length, "a read fits its buffer");
    this.#filled = this.end === this.bytes.length;
    return count;
  }

  /** Releases the memory of parsed frames. To be called before waiting for anything but the socket. */
  shrink(): void {
    if (this.start === this.end) {
      this.start = 0;
      this.end = 0;
      if (!this.#filled && this.bytes !== this.#small) return this.#resize(this.#small.length);
    } else if (this.start === 0) {
      return; // The frame that needed the room is still incomplete.
    }
    if (this.bytes.length > this.#usualBytes && this.end - this.start <= this.#usualBytes) {
      this.#resize(this.#usualBytes);
    }
  }

  /** Frees the memory. A pending read may still write to the last buffer, so that one isn't returned to the pool. */
  close(): void {
    this.#closed = true;
    this.#releaseCharge();
    this.#budget.finish(this);
    this.bytes = new Uint8Array(0);
    this.start = 0;
    this.end = 0;
  }

  #releaseCharge(): void {
    const charged = this.chargedBytes;
    this.chargedBytes = 0;
    this.#budget.release(charged);
  }

  #compact(): void {
    if (this.start === 0) return;
    if (this.bytes.length > LARGE_BYTES && loansOf(this.bytes)?.count) return this.#resize(this.bytes.length);
    this.bytes.copyWithin(0, this.start, this.end);
    this.end -= this.start;
    this.start = 0;
  }

  async #grow(frameBytes: number, isUrgent: boolean): Promise<void> {
    const size = this.bytes.length;
    const doubled = size * 2;
    // For an untrusted sender, the buffer grows with the bytes that have arrived, not with the announced length.
    const sizeMax = this.#trusts(frameBytes) || size >= PROVEN_BYTES ? frameBytes : size * GROWTH;
    const wanted = frameBytes > doubled ? Math.min(frameBytes, sizeMax) : Math.max(doubled, frameBytes);
    if (wanted <= this.#usualBytes) return this.#resize(this.#usualBytes);
    const charge = pooledSize(wanted) - this.chargedBytes;
    if (isUrgent) this.#budget.charge(charge);
    const acquired = isUrgent || this.#budget.acquire(this, charge);
    if (acquired !== true) {
      this.waiting = true;
      const granted = await acquired;
      this.waiting = false;
      if (granted && this.#closed) this.#budget.release(charge);
      if (this.#closed) throw new Error("closed while waiting for memory");
    }
    this.chargedBytes += charge;
    this.#resize(wanted);
  }

  /** Moves the unparsed bytes to a buffer of another size. A large one is charged already. */
  #resize(size: number): void {
    const { memory } = this.#budget;
    const small = this.#small;
    if (this.#keepsUsual && size === this.#usualBytes && size > small.length) this.#small = new Uint8Array(size);
    const next = size === this.#small.length ? this.#small : memory.acquire(size, true);
    if (size > LARGE_BYTES) shareLarge(next);
    next.set(this.bytes.subarray(this.start, this.end));
    this.end -= this.start;
    this.start = 0;
    const previous = this.bytes;
    this.bytes = next;
    if (size <= this.#usualBytes && this.chargedBytes > 0) {
      this.#lastLargeBytes = Math.min(previous.length, PROVEN_BYTES);
      this.#releaseCharge();
      this.#budget.finish(this);
    }
    if (previous !== small) memory.release(previous);
  }
}
