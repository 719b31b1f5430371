/**
 * The elements of a list: a ring of chunks. A chunk has elements in their order, and free space on both sides, so that
 * both ends can grow:
 *
 *     previous | next | count | start | end |  free  | element | element | element |  free  |
 *                                                    ^ start                       ^ end
 *
 * Elements can be read in both directions. A chunk grows up to `CHUNK_BYTES`, then the list gets
 * another one. A larger element has a chunk of its own.
 *
 * One object serves all lists: it works on the one that begins with `first`. Its cursor is a position between elements:
 *
 *     list.first = keyspace.value(id);
 *     list.seek(2, size);      // between the second and the third element
 *     list.next();             // list.read() now returns the third one
 */
import { readLength, writeLength } from "../../../lib/binary_codec.ts";
import type { ValueWriter } from "../../../pipeline/reply_writer.ts";
import type { Arena } from "../memory/arena.ts";
import { LONG_HEAD_BYTES, LONG_TAG, Packer, skipPacked, Unpacker } from "../memory/packed.ts";

/**
 * What an element takes in a chunk if its packed form (packed.ts) has this size. That form is followed by its length,
 * if it has one, and its tag, so that a list can be read backwards. A single byte needs neither.
 */
function sizeOf(packedSize: number): number {
  if (packedSize === 1) return 1;
  return packedSize + (packedSize > LONG_TAG ? LONG_HEAD_BYTES : 1);
}
function writeElement(bytes: Uint8Array, offset: number, element: Packer): void {
  const end = element.write(bytes, offset);
  if (element.tag === LONG_TAG) writeLength(element.size, bytes, end);
  bytes[offset + sizeOf(element.size) - 1] = element.tag;
}
/** The size of the element that begins at `offset`. */
function sizeAt(bytes: Uint8Array, offset: number): number {
  return sizeOf(skipPacked(bytes, offset) - offset);
}
/** The size of the element that ends at `offset`. */
function sizeBefore(bytes: Uint8Array, offset: number): number {
  const isLong = bytes[offset - 1] === LONG_TAG;
  return isLong ? sizeOf(readLength(bytes, offset - LONG_HEAD_BYTES)) : sizeAt(bytes, offset - 1);
}

export const End = { Left: 0, Right: 1 } as const;
export type End = typeof End[keyof typeof End];

/** The words at the beginning of a chunk. `Start` and `End` are bytes from the beginning of the chunk. */
const Field = { Previous: 0, Next: 1, Count: 2, Start: 3, End: 4 } as const;
const HEADER_BYTES = 20;
/** Larger chunks make insertions slower, smaller ones make LINDEX slower. */
const CHUNK_BYTES = 4096;
/** Neighbours that have no more bytes than this together are joined after a removal. */
const JOINED_BYTES_MAX = CHUNK_BYTES / 4;
/** A chunk shrinks when it is larger than its content by this factor. */
const SPARSE = 4;

export class PackedList {
  /** The first chunk; 0 if the list is empty. */
  first = 0;

  readonly #arena: Arena;
  readonly #packer = new Packer();
  readonly #element = new Unpacker();
  /** The cursor, and the offset in its chunk of the element that it has passed last. */
  #chunk = 0;
  #offset = 0;
  #passed = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  /** Adds the element `bytes[from, to)` at one end. */
  push(end: End, bytes: Uint8Array, from = 0, to: number = bytes.length): void {
    const element = this.#packer.set(bytes, from, to);
    if (this.first === 0) this.#create(sizeOf(element.size), end);
    this.#add(end === End.Left ? this.first : this.#arena.get(this.first, Field.Previous), end, element);
  }

  /** Removes `count` elements at one end. The list must have that many. */
  drop(count: number, end: End): void {
    const arena = this.#arena;
    while (count > 0) {
      const chunk = this.#chunk = end === End.Left ? this.first : arena.get(this.first, Field.Previous);
      const length = arena.get(chunk, Field.Count);
      if (count < length) {
        const field = end === End.Left ? Field.Start : Field.End;
        this.#offset = arena.get(chunk, field);
        for (let i = 0; i < count; i++) end === End.Left ? this.next() : this.previous();
        arena.set(chunk, field, this.#offset);
        arena.set(chunk, Field.Count, length - count);
        return this.#shrink(chunk);
      }
      this.#release(chunk);
      count -= length;
    }
  }

  /** Moves the cursor before the element at `index`; to the end if that is `size`, the length of the list. */
  seek(index: number, size: number): void {
    const arena = this.#arena;
    let chunk = this.first;
    if (index <= size >> 1) {
      for (let count; index > (count = arena.get(chunk, Field.Count)); index -= count) {
        chunk = arena.get(chunk, Field.Next);
      }
    } else {
      // Counted from the end of the list.
      index = size - index;
      chunk = arena.get(chunk, Field.Previous);
      for (let count; index > (count = arena.get(chunk, Field.Count)); index -= count) {
        chunk = arena.get(chunk, Field.Previous);
      }
      index = arena.get(chunk, Field.Count) - index;
    }
    this.#chunk = chunk;
    const count = arena.get(chunk, Field.Count);
    const isNearStart = index <= count >> 1;
    this.#offset = arena.get(chunk, isNearStart ? Field.Start : Field.End);
    if (isNearStart) { for (; index > 0; index--) this.next(); }
    else for (; index < count; index++) this.previous();
  }

  /** Moves the cursor over the next element. At the end of the list it continues with the first one. */
  next(): void {
    const arena = this.#arena;
    if (this.#offset === arena.get(this.#chunk, Field.End)) {
      this.#chunk = arena.get(this.#chunk, Field.Next);
      this.#offset = arena.get(this.#chunk, Field.Start);
    }
    this.#passed = this.#offset;
    this.#offset += sizeAt(arena.bytesOf(this.#chunk), arena.startOf(this.#chunk) + this.#offset);
  }

  /** Returns the element that the cursor has passed last. It is borrowed until the next call, or until data changes. */
  read(): Unpacker {
    this.#element.read(this.#arena.bytesOf(this.#chunk), this.#arena.startOf(this.#chunk) + this.#passed);
    return this.#element;
  }

  /** Writes the next `count` elements, and moves the cursor over them. */
  write(count: number, out: Pick<ValueWriter, "bulk">): void {
    const element = this.#element;
    const arena = this.#arena;
    while (count > 0) {
      if (this.#offset === arena.get(this.#chunk, Field.End)) {
        this.#chunk = arena.get(this.#chunk, Field.Next);
        this.#offset = arena.get(this.#chunk, Field.Start);
      }
      const bytes = arena.bytesOf(this.#chunk);
      const base = arena.startOf(this.#chunk);
      const end = base + arena.get(this.#chunk, Field.End);
      let offset = base + this.#offset;
      for (; offset < end && count > 0; count--) {
        offset += sizeOf(element.read(bytes, offset) - offset);
        out.bulk(element.bytes, element.start, element.end);
      }
      this.#offset = offset - base;
    }
  }

  /** Moves the cursor back over the previous element. At the start of the list it continues with the last one. */
  previous(): void {
    const arena = this.#arena;
    if (this.#offset === arena.get(this.#chunk, Field.Start)) {
      this.#chunk = arena.get(this.#chunk, Field.Previous);
      this.#offset = arena.get(this.#chunk, Field.End);
    }
    this.#offset -= sizeBefore(arena.bytesOf(this.#chunk), arena.startOf(this.#chunk) + this.#offset);
    this.#passed = this.#offset;
  }

  /**
   * Moves the cursor away from `end`, over the first of the next `count` elements that equals `value`. Returns the
   * number of elements before that one; `count` if there is none.
   */
  search(value: Uint8Array, count: number, end: End): number {
    const arena = this.#arena;
    const wanted = this.#packer.set(value);
    for (let passed = 0; passed < count; passed++) {
      if (end === End.Left) this.next();
      else this.previous();
      const bytes = arena.bytesOf(this.#chunk);
      const base = arena.startOf(this.#chunk);
      if (wanted.isAt(bytes, base + this.#passed)) return passed;
      // Skip the elements of this chunk that don't match.
      const limit = base + arena.get(this.#chunk, end === End.Left ? Field.End : Field.Start);
      let offset = base + this.#offset;
      for (; offset !== limit && passed + 1 < count; passed++) {
        const next = end === End.Left ? offset + sizeAt(bytes, offset) : offset - sizeBefore(bytes, offset);
        if (wanted.isAt(bytes, Math.min(offset, next))) break;
        offset = next;
      }
      this.#offset = offset - base;
    }
    return count;
  }

  /** Removes the element that the cursor has passed last. The cursor is then between its neighbours. */
  remove(): void {
    this.#cut();
    const arena = this.#arena;
    const chunk = this.#chunk;
    if (arena.get(chunk, Field.Count) === 0) {
      this.#chunk = arena.get(chunk, Field.Next);
      this.#offset = arena.get(this.#chunk, Field.Start);
      this.#release(chunk);
      return;
    }
    const size = this.#sizeOf(chunk) + this.#sizeOf(arena.get(chunk, Field.Previous));
    if (chunk !== this.first && size <= JOINED_BYTES_MAX) this.#joinWithPrevious();
    else this.#shrink(chunk);
  }

  /** Replaces the element that the cursor has passed last. */
  replace(value: Uint8Array): void {
    const arena = this.#arena;
    const element = this.#packer.set(value);
    const [bytes, offset] = [arena.bytesOf(this.#chunk), arena.startOf(this.#chunk) + this.#passed];
    if (sizeAt(bytes, offset) === sizeOf(element.size)) return writeElement(bytes, offset, element);
    this.#cut();
    if (arena.get(this.#chunk, Field.Count) === 0) {
      // It was the only element of its chunk, which may have been large.
      this.#resize(this.#chunk, HEADER_BYTES + sizeOf(element.size));
      arena.set(this.#chunk, Field.Start, HEADER_BYTES);
      arena.set(this.#chunk, Field.End, HEADER_BYTES);
      this.#offset = HEADER_BYTES;
    }
    this.insert(value);
  }

  /** Inserts an element at the cursor, which is then undefined. */
  insert(value: Uint8Array): void {
    const arena = this.#arena;
    const element = this.#packer.set(value);
    const size = sizeOf(element.size);
    const behind = arena.get(this.#chunk, Field.End) - this.#offset;
    if (this.#offset === arena.get(this.#chunk, Field.Start)) return this.#add(this.#chunk, End.Left, element);
    if (HEADER_BYTES + this.#sizeOf(this.#chunk) + size > CHUNK_BYTES && behind > 0) this.#split();
    else if (behind > 0) {
      const chunk = this.#reserve(this.#chunk, size, End.Right);
      const bytes = arena.bytesOf(chunk);
      const offset = arena.startOf(chunk) + this.#offset;
      bytes.copyWithin(offset + size, offset, offset + behind);
      writeElement(bytes, offset, element);
      arena.set(chunk, Field.End, arena.get(chunk, Field.End) + size);
      arena.set(chunk, Field.Count, arena.get(chunk, Field.Count) + 1);
      return;
    }
    this.#add(this.#chunk, End.Right, element);
  }

  /** Copies the list and returns the first chunk of the copy. */
  copy(): number {
    const arena = this.#arena;
    let first = 0;
    let last = 0;
    let chunk = this.first;
    do {
      const copied = arena.duplicate(chunk);
      if (first === 0) first = last = copied;
      this.#link(last, copied);
      this.#link(copied, first);
      last = copied;
      chunk = arena.get(chunk, Field.Next);
    } while (chunk !== this.first);
    return first;
  }

  /** Frees up to `count` chunks, the first one last. */
  clear(count = Infinity): void {
    while (this.first !== 0 && count-- > 0) this.#release(this.#arena.get(this.first, Field.Previous));
  }

  /** Relocates `count` chunks from the index `cursor` on. Returns the next index; 0 at the end. */
  relocate(cursor: number, count: number): number {
    const arena = this.#arena;
    // The walk to the cursor takes time too, so later steps are larger.
    const end = cursor + Math.max(count, Math.floor(cursor / 64));
    for (let index = 0, chunk = this.first; chunk !== 0; index++) {
      if (index === end) return end;
      if (index >= cursor && arena.mustMove(chunk)) chunk = this.#relink(chunk, arena.relocate(chunk));
      chunk = arena.get(chunk, Field.Next);
      if (chunk === this.first) break;
    }
    return 0;
  }

  /** Estimates the memory of a list of `size` elements from its first `samples` chunks (0 for all). */
  estimateBytes(size: number, samples: number): number {
    const arena = this.#arena;
    let bytes = 0;
    let count = 0;
    let chunk = this.first;
    do {
      bytes += arena.sizeOf(chunk);
      count += arena.get(chunk, Field.Count);
      chunk = arena.get(chunk, Field.Next);
    } while (chunk !== this.first && --samples !== 0);
    return Math.round(bytes * size / count);
  }

  /** Adds an element at one end of a chunk, or in a new one beside it. */
  #add(chunk: number, side: End, element: Packer): void {
    const arena = this.#arena;
    const size = sizeOf(element.size);
    chunk = this.#reserve(chunk, size, side);
    arena.set(chunk, Field.Count, arena.get(chunk, Field.Count) + 1);
    let offset = arena.get(chunk, side === End.Left ? Field.Start : Field.End);
    if (side === End.Left) arena.set(chunk, Field.Start, offset -= size);
    else arena.set(chunk, Field.End, offset + size);
    writeElement(arena.bytesOf(chunk), arena.startOf(chunk) + offset, element);
  }

  /** Removes the element that the cursor has passed last, but keeps a chunk that has no other. */
  #cut(): void {
    const arena = this.#arena;
    const chunk = this.#chunk;
    const bytes = arena.bytesOf(chunk);
    const from = arena.startOf(chunk) + this.#passed;
    const size = sizeAt(bytes, from);
    const end = arena.get(chunk, Field.End);
    this.#offset = this.#passed;
    bytes.copyWithin(from, from + size, arena.startOf(chunk) + end);
    arena.set(chunk, Field.End, end - size);
    arena.set(chunk, Field.Count, arena.get(chunk, Field.Count) - 1);
  }

  /** Moves the elements after the cursor to a chunk of their own. */
  #split(): void {
    const arena = this.#arena;
    const chunk = this.#chunk;
    const offset = this.#offset;
    const end = arena.get(chunk, Field.End);
    let moved = 0;
    for (; this.#offset < end; moved++) this.next();
    this.#offset = offset;
    const added = this.#create(end - offset, End.Right, chunk);
    const start = arena.startOf(chunk);
    arena.write(added, HEADER_BYTES, arena.bytesOf(chunk), start + offset, start + end);
    arena.set(added, Field.End, HEADER_BYTES + end - offset);
    arena.set(added, Field.Count, moved);
    arena.set(chunk, Field.End, offset);
    arena.set(chunk, Field.Count, arena.get(chunk, Field.Count) - moved);
  }

  /** Moves the elements of the cursor's chunk to the previous one. */
  #joinWithPrevious(): void {
    const arena = this.#arena;
    const chunk = this.#chunk;
    const size = this.#sizeOf(chunk);
    const from = arena.get(chunk, Field.Start);
    const joined = this.#reserve(arena.get(chunk, Field.Previous), size, End.Right);
    const end = arena.get(joined, Field.End);
    const start = arena.startOf(chunk) + from;
    arena.write(joined, end, arena.bytesOf(chunk), start, start + size);
    arena.set(joined, Field.End, end + size);
    arena.set(joined, Field.Count, arena.get(joined, Field.Count) + arena.get(chunk, Field.Count));
    this.#chunk = joined;
    this.#offset += end - from;
    this.#release(chunk);
  }

  /**
   * Makes room for `size` bytes at one end of a chunk. Returns the chunk with the room: the same one, which may have
   * moved, or a new neighbour.
   */
  #reserve(chunk: number, size: number, side: End): number {
    const arena = this.#arena;
    const start = arena.get(chunk, Field.Start);
    const end = arena.get(chunk, Field.End);
    let capacity = arena.sizeOf(chunk);
    if (size <= (side === End.Left ? start - HEADER_BYTES : capacity - end)) return chunk;
    const needed = HEADER_BYTES + end - start + size;
    if (needed > capacity) {
      if (needed > CHUNK_BYTES) return this.#create(size, side, chunk);
      // Most lists are short, so spare room in their only chunk would add up.
      const wanted = arena.get(chunk, Field.Next) === chunk ? needed : Math.max(needed, 2 * capacity);
      chunk = this.#resize(chunk, Math.min(CHUNK_BYTES, wanted));
      capacity = arena.sizeOf(chunk);
    }
    // All free space goes to the end that needs it.
    this.#shift(chunk, side === End.Left ? capacity - (end - start) : HEADER_BYTES);
    return chunk;
  }

  /** Releases memory if a chunk has become mostly empty: many lists are queues that are long for a short time. */
  #shrink(chunk: number): void {
    const size = HEADER_BYTES + this.#sizeOf(chunk);
    if (SPARSE * size > this.#arena.sizeOf(chunk)) return;
    this.#shift(chunk, HEADER_BYTES);
    this.#resize(chunk, 2 * size);
  }

  /** Moves the elements of a chunk so that they begin at `offset`. */
  #shift(chunk: number, offset: number): void {
    const arena = this.#arena;
    const start = arena.get(chunk, Field.Start);
    const end = arena.get(chunk, Field.End);
    const base = arena.startOf(chunk);
    arena.bytesOf(chunk).copyWithin(base + offset, base + start, base + end);
    arena.set(chunk, Field.Start, offset);
    arena.set(chunk, Field.End, offset + end - start);
    if (chunk === this.#chunk) this.#offset += offset - start;
  }

  /** Returns the new handle of the chunk. */
  #resize(chunk: number, size: number): number {
    return this.#relink(chunk, this.#arena.resize(chunk, size));
  }
  #relink(chunk: number, moved: number): number {
    const arena = this.#arena;
    const isAlone = arena.get(moved, Field.Next) === chunk;
    this.#link(isAlone ? moved : arena.get(moved, Field.Previous), moved);
    this.#link(moved, isAlone ? moved : arena.get(moved, Field.Next));
    if (this.first === chunk) this.first = moved;
    if (this.#chunk === chunk) this.#chunk = moved;
    return moved;
  }

  /** Adds an empty chunk with room for `size` bytes beside `neighbour`; 0: the list is empty. */
  #create(size: number, side: End, neighbour = 0): number {
    const arena = this.#arena;
    const chunk = arena.allocate(HEADER_BYTES + size);
    arena.set(chunk, Field.Count, 0);
    const start = side === End.Left ? arena.sizeOf(chunk) : HEADER_BYTES;
    arena.set(chunk, Field.Start, start);
    arena.set(chunk, Field.End, start);
    if (neighbour === 0) this.#link(chunk, chunk);
    else if (side === End.Left) {
      this.#link(arena.get(neighbour, Field.Previous), chunk);
      this.#link(chunk, neighbour);
    } else {
      this.#link(chunk, arena.get(neighbour, Field.Next));
      this.#link(neighbour, chunk);
    }
    if (neighbour === 0 || (side === End.Left && neighbour === this.first)) this.first = chunk;
    return chunk;
  }

  #release(chunk: number): void {
    const arena = this.#arena;
    const next = arena.get(chunk, Field.Next);
    this.#link(arena.get(chunk, Field.Previous), next);
    if (this.first === chunk) this.first = next === chunk ? 0 : next;
    arena.free(chunk);
  }

  #link(chunk: number, next: number): void {
    this.#arena.set(chunk, Field.Next, next);
    this.#arena.set(next, Field.Previous, chunk);
  }

  /** Bytes of the elements of a chunk. */
  #sizeOf(chunk: number): number {
    return this.#arena.get(chunk, Field.End) - this.#arena.get(chunk, Field.Start);
  }
}
