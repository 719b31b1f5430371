/**
 * Finds the block (stream_block.ts) with an entry of a stream, by the entry's id or by its index, in logarithmic time.
 *
 *     index    number of slots | of vacant slots | of entries | slots
 *     slot     base id | block | number of its entries | partial sum of those numbers
 *
 * The partial sums are a binary indexed tree (Fenwick, 1994). A slot that loses its block stays vacant until half of
 * them are, so that trimming moves nothing. One instance serves all indexes: `open` selects one.
 *
 * Invariant: the ids in a block are at least its base id, and below the base id of the next slot.
 */
import type { Arena } from "../memory/arena.ts";
import { compareIds, copyId, ID_WORDS } from "./id_order.ts";

const Index = { Slots: 0, Vacant: 1, Length: 2, FirstSlot: 3 } as const;
const Slot = { Block: ID_WORDS, Count: ID_WORDS + 1, Sum: ID_WORDS + 2 } as const;
const SLOT_WORDS = ID_WORDS + 3;

function bytesFor(slots: number): number {
  return 4 * (Index.FirstSlot + SLOT_WORDS * slots);
}

export class StreamIndex {
  /** The open index. `insert` and `tidy` can change it. */
  handle = 0;
  /** Set by `locate`: the number of entries that precede the wanted one in its block. */
  offset = 0;
  readonly #arena: Arena;
  #words: Int32Array = new Int32Array(0);
  #first = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  create(): number {
    this.open(this.#arena.allocate(bytesFor(1)));
    this.#words.fill(0, this.#first, this.#at(0));
    return this.handle;
  }
  open(handle: number): this {
    this.handle = handle;
    this.#words = this.#arena.wordsOf(handle);
    this.#first = this.#arena.firstWordOf(handle);
    return this;
  }

  get slots(): number {
    return this.#words[this.#first + Index.Slots]!;
  }
  /** The number of entries. */
  get length(): number {
    return this.#words[this.#first + Index.Length]!;
  }
  /** 0 if the slot is vacant. */
  blockOf(slot: number): number {
    return this.#words[this.#at(slot) + Slot.Block]!;
  }
  setBlock(slot: number, block: number): void {
    this.#words[this.#first + Index.Vacant]! += Number(block === 0) - Number(this.blockOf(slot) === 0);
    this.#words[this.#at(slot) + Slot.Block] = block;
  }
  countOf(slot: number): number {
    return this.#words[this.#at(slot) + Slot.Count]!;
  }
  addCount(slot: number, count: number): void {
    const words = this.#words;
    words[this.#first + Index.Length]! += count;
    words[this.#at(slot) + Slot.Count]! += count;
    for (const { slots } = this; slot < slots; slot |= slot + 1) words[this.#at(slot) + Slot.Sum]! += count;
  }
  readBase(slot: number, id: Int32Array): void {
    copyId(this.#words, this.#at(slot), id, 0);
  }
  setBase(slot: number, id: Int32Array): void {
    copyId(id, 0, this.#words, this.#at(slot));
  }

  /** The last slot whose base id isn't above `id`; -1 if there is none. */
  find(id: Int32Array): number {
    let low = 0;
    let high = this.slots;
    // Most ids are near the end.
    for (let middle = high - 1; low < high; middle = (low + high) >>> 1) {
      if (compareIds(this.#words, this.#at(middle), id, 0) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
  /** The slot of the entry with this index, which exists. */
  locate(index: number): number {
    const { slots } = this;
    let slot = 0;
    for (let step = 1 << 31 - Math.clz32(slots); step > 0; step >>= 1) {
      if (slot + step > slots) continue;
      const sum = this.#words[this.#at(slot + step - 1) + Slot.Sum]!;
      if (sum > index) continue;
      slot += step;
      index -= sum;
    }
    this.offset = index;
    return slot;
  }
  /** The number of entries in the slots before this one. */
  countBefore(slot: number): number {
    let count = 0;
    for (; slot > 0; slot &= slot - 1) count += this.#words[this.#at(slot - 1) + Slot.Sum]!;
    return count;
  }

  /** Inserts a vacant slot, which needs a base id next. That takes time for each later slot. */
  insert(slot: number): void {
    const { slots } = this;
    if (bytesFor(slots + 1) > this.#arena.sizeOf(this.handle)) this.#resize(2 * slots);
    const words = this.#words;
    words.copyWithin(this.#at(slot + 1), this.#at(slot), this.#at(slots));
    words.fill(0, this.#at(slot), this.#at(slot + 1));
    words[this.#first + Index.Slots]!++;
    words[this.#first + Index.Vacant]!++;
    this.#sumFrom(slot);
  }
  /** Removes the vacant slots if there are many, which renumbers the others. */
  tidy(): void {
    const words = this.#words;
    const { slots } = this;
    if (2 * words[this.#first + Index.Vacant]! <= slots) return;
    let kept = 0;
    for (let slot = 0; slot < slots; slot++) {
      if (this.blockOf(slot) !== 0) words.copyWithin(this.#at(kept++), this.#at(slot), this.#at(slot + 1));
    }
    words[this.#first + Index.Slots] = kept;
    words[this.#first + Index.Vacant] = 0;
    this.#sumFrom(0);
    this.#resize(2 * kept + 1);
  }

  #at(slot: number): number {
    return this.#first + Index.FirstSlot + SLOT_WORDS * slot;
  }
  #resize(slots: number): void {
    this.open(this.#arena.resize(this.handle, bytesFor(slots)));
  }
  #sumFrom(slot: number): void {
    const words = this.#words;
    for (const { slots } = this; slot < slots; slot++) {
      let sum = this.countOf(slot);
      for (let bit = 1; (slot & bit) !== 0; bit <<= 1) sum += words[this.#at(slot - bit) + Slot.Sum]!;
      words[this.#at(slot) + Slot.Sum] = sum;
    }
  }
}
