/**
 * The allocator of buffers for large values. Copying 60 MB takes about 4 ms if the target has been used before, and 30
 * to 250 ms if it hasn't: the system maps each page at its first use. A command can't be interrupted, so it should get
 * memory that is mapped already:
 *
 *     Reservation.touch (in steps) --+
 *                                    +--> stock --> allocateLarge
 *     recycleLarge ------------------+
 *
 * The stock only affects speed. Like any allocator's, it belongs to the process. It refers to its buffers weakly, so the
 * garbage collector frees those that no reservation holds.
 *
 * The size of a reply isn't known in advance, so its buffer is shared with the socket instead of being copied.
 */
import { assert } from "./assert.ts";

/** A value, request or buffer of this size is large. Mapping a smaller one takes at most a few milliseconds. */
export const LARGE_BYTES = 4 * 2 ** 20;
/** How much of a large value is received or prepared in one step. */
export const STEP_BYTES = 2 ** 18;
/** A replica copies a value into its datastore, the batch of its data file, and its log. */
export const STORED_COPIES = 3;
/** A new buffer is larger by this share, so that it isn't copied for what follows the value. Unused pages are free. */
const SPARE_SHARE = 1 / 16;
/** A buffer of the stock is used only if at most this share is left over. */
const WASTE_SHARE = 1 / 8;
const PAGE_BYTES = 4096;
const STOCK_MAX = 64;

/** The bytes `[start, end)` of an argument of `length` bytes. `command` is the name of a command that runs a script. */
export interface ArgumentPart {
  readonly command: string;
  readonly length: number;
  readonly start: number;
  readonly end: number;
}

type Memory = Uint8Array<ArrayBuffer>;
interface Stocked {
  readonly memory: WeakRef<Memory>;
  /** True while a reservation counts on it. */
  isReserved: boolean;
}

const stock: Stocked[] = [];
const shared = new WeakMap<Uint8Array, { count: number }>();

/** Returns a mapped buffer of at least `size` bytes with arbitrary content, if the stock has one. */
export function takeLarge(size: number, mayBeReserved = true): Memory | undefined {
  for (let i = stock.length - 1; i >= 0; i--) {
    const memory = stock[i]!.memory.deref();
    const fits = memory !== undefined && memory.length >= size && memory.length <= size * (1 + WASTE_SHARE) &&
      (mayBeReserved || !stock[i]!.isReserved) && !shared.get(memory)?.count;
    if (fits || memory === undefined) stock.splice(i, 1);
    if (!fits) continue;
    shared.delete(memory);
    return memory;
  }
  return undefined;
}
/**
 * Returns a buffer of at least `size` bytes with arbitrary content. One that is filled in steps can be mapped meanwhile,
 * so it isn't taken from a reservation.
 */
export function allocateLarge(size: number, isFilledInSteps = false): Memory {
  return takeLarge(size, !isFilledInSteps) ?? create(size);
}
/** Lets others borrow from a buffer. Until it is recycled, its owner mustn't change what it has passed to them. */
export function shareLarge(memory: Memory): void {
  if (!shared.has(memory)) shared.set(memory, { count: 0 });
}
/** Returns the `Loans` (bytes.ts) of a buffer; undefined unless it is shared. */
export function loansOf(memory: Uint8Array): { count: number } | undefined {
  return shared.get(memory);
}
/**
 * Returns a part of a shared buffer, whose content never changes: its loan doesn't end, so the buffer is collected
 * instead of being reused. The part is shared, too. Returns undefined unless the buffer is shared.
 */
export function keepLarge(memory: Uint8Array, start: number, end: number): Uint8Array | undefined {
  const loans = shared.get(memory);
  if (loans === undefined) return undefined;
  loans.count++;
  const part = memory.subarray(start, end);
  shared.set(part, loans);
  return part;
}
/** Offers a buffer for reuse, once its loans have ended. Nothing else may use it afterwards. */
export function recycleLarge(memory: Memory): void {
  assert(stock.every((other) => other.memory.deref() !== memory), "a buffer is recycled once");
  add(memory, false);
}

function create(size: number): Memory {
  return new Uint8Array(Math.ceil(size * (1 + SPARE_SHARE)));
}
function add(memory: Memory, isReserved: boolean): Stocked {
  const stocked = { memory: new WeakRef(memory), isReserved };
  if (stock.push(stocked) > STOCK_MAX) stock.shift();
  return stocked;
}

/** Makes the system map the pages of `memory[start, end)`, whose content is lost. */
export function mapPages(memory: Uint8Array, start: number, end: number): void {
  for (let offset = start; offset < end; offset += PAGE_BYTES) memory[offset] = 0;
}

/** Maps the buffers for the copies of one value in steps, and puts them in the stock. */
export class Reservation {
  readonly size: number;
  readonly #count: number;
  readonly #buffers: Memory[] = [];
  #stocked: Stocked[] = [];
  /** The mapped bytes of all buffers together. */
  #touched = 0;

  constructor(size: number, count: number) {
    this.size = size;
    this.#count = count;
    // The copies have a few more bytes than the value.
    for (let buffer; this.#buffers.length < count && (buffer = takeLarge(size + PAGE_BYTES, false));) {
      this.#buffers.push(buffer);
    }
  }

  /**
   * Maps the share of the memory that `end` is of `size`. At `size`, the buffers enter the stock. They are allocated
   * one after the other, because V8 stops for a full garbage collection if hundreds of megabytes are added at once.
   */
  touch(end: number): void {
    const { size } = this;
    const total = Math.min(end, size) * this.#count;
    while (this.#touched < total) {
      const index = Math.floor(this.#touched / size);
      const buffer = this.#buffers[index] ??= create(size);
      const last = Math.min(size, total - index * size);
      mapPages(buffer, this.#touched % size, last);
      this.#touched = index * size + last;
      if (this.#touched === size * this.#count) this.#stocked = this.#buffers.map((buffer) => add(buffer, true));
    }
  }
  /** Leaves the buffers to other reservations. They aren't freed while this object is referenced. */
  release(): void {
    for (const stocked of this.#stocked) stocked.isReserved = false;
  }
}
