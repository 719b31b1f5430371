/**
 * The entries of a stream, as a sequence in the order of their ids: blocks (stream_block.ts) under an index
 * (stream_index.ts). Where the blocks end depends on the stream's history, so no reply may depend on it.
 */
import { ByteWriter } from "../../../lib/bytes.ts";
import type { Arena } from "../memory/arena.ts";
import { compareIds, copyId } from "./id_order.ts";
import { StreamBlock } from "./stream_block.ts";
import { StreamIndex } from "./stream_index.ts";

/** The word of a stream with its index. */
export const ENTRIES = 1;
/** A block below these sizes is rewritten to take an entry at its start. */
const SMALL_ENTRIES = 24;
const SMALL_BYTES = 3000;

/** An entry that is being read. It is valid until another is. */
export type EntryReader = Pick<StreamBlock, "id" | "fieldCount" | "nextField" | "copyFields">;

/** One instance serves all streams: `open` selects one. */
export class StreamEntries {
  /** Set by `countBelow`: an entry has that id. */
  isFound = false;
  readonly #arena: Arena;
  readonly #index: StreamIndex;
  readonly #block: StreamBlock;
  #stream = 0;
  /** The indexes of the entries in the block that `at` has opened: `[#from, #to)`. */
  #from = 0;
  #to = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
    this.#index = new StreamIndex(arena);
    this.#block = new StreamBlock(arena);
  }

  create(stream: number): void {
    this.#arena.set(stream, ENTRIES, this.#index.create());
  }
  open(stream: number): this {
    this.#stream = stream;
    this.#index.open(this.#arena.get(stream, ENTRIES));
    this.#to = 0;
    return this;
  }

  get length(): number {
    return this.#index.length;
  }
  /** Reads an entry that exists. Its neighbors then need no search. */
  at(index: number): EntryReader {
    if (index < this.#from || index >= this.#to) {
      const count = this.#openBlock(this.#index.locate(index));
      this.#from = index - this.#index.offset;
      this.#to = this.#from + count;
    }
    this.#block.read(index - this.#from);
    return this.#block;
  }
  /** The id of the last entry, which exists. It is borrowed. */
  lastId(): Int32Array {
    this.#openBlock(this.#index.locate(this.length - 1));
    this.#block.readLastId();
    return this.#block.id;
  }
  /** The number of entries with a lower id. */
  countBelow(id: Int32Array): number {
    const slot = this.#index.find(id);
    const count = this.#openBlock(slot);
    const position = count === 0 ? 0 : this.#block.countBelow(id, count);
    this.isFound = position < count && compareIds(this.#block.id, 0, id, 0) === 0;
    return this.#index.countBefore(slot) + position;
  }
  /** Estimates the memory from the blocks of `samples` evenly spaced entries; 0 for all blocks. */
  estimateBytes(samples: number): number {
    const index = this.#index;
    const { slots, length } = index;
    let bytes = this.#arena.sizeOf(index.handle);
    const isExact = samples === 0 || samples >= slots;
    for (let i = 0; length > 0 && i < (isExact ? slots : samples); i++) {
      const slot = isExact ? i : index.locate(Math.floor((i + 0.5) * length / samples));
      const block = index.blockOf(slot);
      if (block !== 0) bytes += this.#arena.sizeOf(block) * (isExact ? 1 : length / samples / index.countOf(slot));
    }
    return Math.round(bytes);
  }

  /** Inserts an entry with a new id, and the fields `bytes[start, end)`. */
  insert(id: Int32Array, bytes: Uint8Array, start: number, end: number): void {
    const index = this.#index;
    const block = this.#block;
    let slot = index.find(id);
    const count = this.#openBlock(slot);
    if (count > 0) {
      const position = block.countBelow(id, count);
      if (position < count) return this.#insertBefore(slot, position, id, bytes.subarray(start, end));
      const isAppended = block.append(count, id, bytes, start, end);
      index.setBlock(slot, block.handle);
      if (isAppended) return index.addCount(slot, 1);
    }
    // Otherwise, entries that are put back in descending order would each get a block.
    if (this.#isSmall(slot + 1, end - start)) return this.#insertBefore(slot + 1, 0, id, bytes.subarray(start, end));
    if (count > 0 || slot < 0) {
      index.insert(++slot);
      this.#arena.set(this.#stream, ENTRIES, index.handle);
    }
    this.#createBlock(slot, id, bytes, start, end);
  }
  #isSmall(slot: number, addedBytes: number): boolean {
    const block = slot < this.#index.slots ? this.#index.blockOf(slot) : 0;
    return block !== 0 && this.#index.countOf(slot) < SMALL_ENTRIES &&
      this.#arena.sizeOf(block) + addedBytes < SMALL_BYTES;
  }
  #createBlock(slot: number, id: Int32Array, bytes: Uint8Array, start: number, end: number): void {
    const index = this.#index;
    const block = this.#block;
    index.setBase(slot, id);
    copyId(id, 0, block.base, 0);
    block.create(bytes, start, end);
    index.setBlock(slot, block.handle);
    index.addCount(slot, 1);
  }
  /** Only undoing a removal inserts before other entries. Those of the same block are taken out, and appended again. */
  #insertBefore(slot: number, position: number, id: Int32Array, fields: Uint8Array): void {
    const block = this.#block;
    const out = new ByteWriter();
    const later = Array.from({ length: this.#openBlock(slot) - position }, (_, i) => {
      const start = out.length;
      block.read(position + i);
      block.copyFields(out);
      return { id: block.id.slice(), start, end: out.length };
    });
    this.#removeFrom(slot, position, later.length);
    if (position === 0) this.#createBlock(slot, id, fields, 0, fields.length);
    else this.insert(id, fields, 0, fields.length);
    for (const { id, start, end } of later) this.insert(id, out.bytes, start, end);
  }

  /** Removes `count` entries from the index `first` on. */
  remove(first: number, count: number): void {
    const index = this.#index;
    while (count > 0) {
      const slot = index.locate(first);
      const removed = Math.min(count, index.countOf(slot) - index.offset);
      this.#removeFrom(slot, index.offset, removed);
      count -= removed;
    }
    index.tidy();
    this.#arena.set(this.#stream, ENTRIES, index.handle);
  }
  #removeFrom(slot: number, position: number, count: number): void {
    const isAll = this.#openBlock(slot) === count;
    if (isAll) this.#arena.free(this.#block.handle);
    else this.#block.remove(position, count);
    this.#index.setBlock(slot, isAll ? 0 : this.#block.handle);
    this.#index.addCount(slot, -count);
  }

  /** Replaces the index and the blocks by copies, for a stream that is a copy itself. */
  unshare(): void {
    const index = this.#index.open(this.#arena.duplicate(this.#index.handle));
    this.#arena.set(this.#stream, ENTRIES, index.handle);
    for (let slot = 0; slot < index.slots; slot++) {
      if (index.blockOf(slot) !== 0) index.setBlock(slot, this.#arena.duplicate(index.blockOf(slot)));
    }
  }
  /** Like `ValueType.relocate`, with a slot as the cursor. */
  relocate(slot: number, count: number): number {
    const index = this.#index.open(this.#arena.relocateAt(this.#stream, ENTRIES));
    for (; slot < index.slots && count > 0; slot++, count--) {
      index.setBlock(slot, this.#arena.relocate(index.blockOf(slot)));
    }
    return slot < index.slots ? slot : 0;
  }

  /** Returns the number of entries in the slot. If it is vacant or -1, no block is open. */
  #openBlock(slot: number): number {
    this.#to = 0;
    const block = slot < 0 ? 0 : this.#index.blockOf(slot);
    if (block === 0) return 0;
    this.#block.open(block);
    this.#index.readBase(slot, this.#block.base);
    return this.#index.countOf(slot);
  }
}
