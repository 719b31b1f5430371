/**
 * A pack has all entries of a small collection in one block, like a listpack of Redis:
 *
 *     head | words of the owner | name, value | name, value | ...
 *
 * Names and values are packed elements (packed.ts); the entries of a set have only names. An entry is addressed by its
 * offset in the block. The head is negative, unlike the first word of any other form of a collection.
 */
import { assert } from "../../../lib/assert.ts";
import type { Arena } from "./arena.ts";
import { type Packer, skipPacked } from "./packed.ts";

/** The head has the end offset in its low bits, then the number of entries, a flag of the owner, and the sign. */
const END_BITS = 16;
const END_MASK = (1 << END_BITS) - 1;
const SIZE_MASK = 0x3ff;
const FLAG = 1 << 30;
const SIGN = 1 << 31;
export const PACK_BYTES_MAX = 32 * 1024;

/** One object serves all packs of a type. */
export class Packs {
  /** The offset of the first entry. */
  readonly start: number;
  readonly #arena: Arena;
  readonly #hasValues: boolean;

  constructor(arena: Arena, { hasValues, ownerWords = 0 }: { hasValues: boolean; ownerWords?: number }) {
    this.#arena = arena;
    this.#hasValues = hasValues;
    this.start = 4 + 4 * ownerWords;
  }

  create(): number {
    const pack = this.#arena.allocate(this.start);
    this.#arena.set(pack, 0, SIGN | this.start);
    return pack;
  }
  /** The whole pack, borrowed. */
  contentOf(pack: number): Uint8Array {
    const base = this.#arena.startOf(pack);
    return this.#arena.bytesOf(pack).subarray(base, base + this.end(pack));
  }
  /** Returns a new pack with the result of `contentOf`. */
  from(content: Uint8Array): number {
    const pack = this.#arena.allocate(content.length);
    this.#arena.write(pack, 0, content, 0, content.length);
    return pack;
  }

  size(pack: number): number {
    return this.#arena.get(pack, 0) >> END_BITS & SIZE_MASK;
  }
  /** The offset after the last entry. */
  end(pack: number): number {
    return this.#arena.get(pack, 0) & END_MASK;
  }
  hasFlag(pack: number): boolean {
    return (this.#arena.get(pack, 0) & FLAG) !== 0;
  }
  setFlag(pack: number): void {
    this.#arena.set(pack, 0, this.#arena.get(pack, 0) | FLAG);
  }

  /** Returns the entry with this name; 0 if there is none. */
  find(pack: number, name: Packer): number {
    const bytes = this.#arena.bytesOf(pack);
    const base = this.#arena.startOf(pack);
    const offset = name.indexIn(bytes, base + this.start, base + this.end(pack), this.#hasValues);
    return offset < 0 ? 0 : offset - base;
  }
  /** The offset after the `count` entries from `entry` on. */
  skip(pack: number, entry: number, count = 1): number {
    const bytes = this.#arena.bytesOf(pack);
    const base = this.#arena.startOf(pack);
    let offset = base + entry;
    for (let left = this.#hasValues ? 2 * count : count; left > 0; left--) offset = skipPacked(bytes, offset);
    return offset - base;
  }
  /** The offset of an entry's value in `Arena.bytesOf(pack)`. */
  valueAt(pack: number, entry: number): number {
    return skipPacked(this.#arena.bytesOf(pack), this.#arena.startOf(pack) + entry);
  }

  // ---- Changes return the new handle of the pack. The packers must not borrow from it.
  insert(pack: number, entry: number, name: Packer, value?: Packer): number {
    pack = this.#splice(pack, entry, entry, name.size + (value?.size ?? 0), 1);
    const bytes = this.#arena.bytesOf(pack);
    const offset = name.write(bytes, this.#arena.startOf(pack) + entry);
    value?.write(bytes, offset);
    return pack;
  }
  setValue(pack: number, entry: number, value: Packer): number {
    const arena = this.#arena;
    const offset = this.valueAt(pack, entry);
    const size = skipPacked(arena.bytesOf(pack), offset) - offset;
    const from = offset - arena.startOf(pack);
    if (size !== value.size) pack = this.#splice(pack, from, from + size, value.size, 0);
    value.write(arena.bytesOf(pack), arena.startOf(pack) + from);
    return pack;
  }
  remove(pack: number, entry: number, count = 1): number {
    return this.#splice(pack, entry, this.skip(pack, entry, count), 0, -count);
  }
  /** Moves the last entry before `entry`. The pack keeps its handle. */
  moveLast(pack: number, entry: number): void {
    const content = this.contentOf(pack);
    const last = content.slice(this.skip(pack, this.start, this.size(pack) - 1));
    content.copyWithin(entry + last.length, entry).set(last, entry);
  }

  /** Replaces the bytes `[from, to)` by room for `length` others. */
  #splice(pack: number, from: number, to: number, length: number, addedEntries: number): number {
    const arena = this.#arena;
    const end = this.end(pack);
    const newEnd = end + length - (to - from);
    assert(to <= end && newEnd <= PACK_BYTES_MAX, "a change stays within its pack");
    const capacity = arena.sizeOf(pack);
    if (newEnd > capacity) pack = arena.resize(pack, newEnd);
    const base = arena.startOf(pack);
    if (to < end) arena.bytesOf(pack).copyWithin(base + from + length, base + to, base + end);
    arena.set(pack, 0, arena.get(pack, 0) + (addedEntries << END_BITS) + newEnd - end);
    // Some spare room stays, so that adding and removing an entry in turn doesn't move the pack.
    return newEnd < capacity - (capacity >> 2) ? arena.resize(pack, newEnd) : pack;
  }
}
