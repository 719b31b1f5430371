/**
 * Arrays: values at 64-bit indexes, with gaps of any size between them.
 *
 *     array     index of the elements, by their position | the position at which ARINSERT continues
 *     element   position | length of the value | value
 */
import type { Keyspace } from "../keyspace.ts";
import type { Arena } from "../memory/arena.ts";
import { OrderIndex, type Target } from "../memory/order_index.ts";
import type { ValueType } from "../memory/value_type.ts";

/** No element has this position, or a higher one. */
export const POSITION_END = 2n ** 64n - 1n;

/** A position has two words, the higher one first. */
const ArrayWord = { Index: 0, Next: 1 } as const;
const ARRAY_BYTES = 12;
const Element = { Position: 0, Length: 2 } as const;
const VALUE_AT = 12;

const converted = new DataView(new ArrayBuffer(8));

/** `id` is the key's id. A caller that adds or removes elements has to update the key's count. */
export class Arrays implements ValueType, Target {
  readonly #arena: Arena;
  readonly #keyspace: Keyspace;
  readonly #order: OrderIndex;
  /** The position that is searched. */
  #high = 0;
  #low = 0;

  constructor(arena: Arena, keyspace: Keyspace) {
    this.#arena = arena;
    this.#keyspace = keyspace;
    this.#order = new OrderIndex(arena);
  }

  /** The position of the next insertion; `POSITION_END` if none is left. */
  next(id: number): bigint {
    return this.#read(this.#keyspace.valueOf(id), ArrayWord.Next);
  }
  setNext(id: number, position: bigint): void {
    if (this.#keyspace.undo.covers(id)) this.#saveNext(id, this.next(id));
    this.#write(this.#keyspace.valueOf(id), ArrayWord.Next, position);
    this.#keyspace.changes.nextPosition(id, position);
  }
  /** The position after the last element. */
  length(id: number): bigint {
    const index = this.#index(id);
    this.#order.seekRank(index, this.#order.length(index));
    const last = this.#order.previous();
    return last === 0 ? 0n : this.positionOf(last) + 1n;
  }

  /** Returns the value, borrowed until the next change; undefined for a gap. */
  get(id: number, position: bigint): Uint8Array | undefined {
    const element = this.#find(this.#index(id), position);
    return element === 0 ? undefined : this.bytesAt(element);
  }
  /** Returns true if the element is new. */
  set(id: number, position: bigint, value: Uint8Array): boolean {
    if (this.#keyspace.undo.covers(id)) this.#saveRange(id, position, position);
    const index = this.#index(id);
    const old = this.#find(index, position);
    const element = this.#createElement(position, value);
    if (old === 0) this.#order.insert(element);
    else {
      this.#order.replace(element);
      this.#arena.free(old);
    }
    this.#keyspace.changes.position(id, position, value);
    return old === 0;
  }
  /** Removes the elements from `first` to `last`. Returns their number. */
  remove(id: number, first: bigint, last: bigint): number {
    if (this.#keyspace.undo.covers(id)) this.#saveRange(id, first, last);
    const index = this.#index(id);
    this.#seek(index, last + 1n);
    const end = this.#order.rank;
    this.#seek(index, first);
    const start = this.#order.rank;
    if (end === start) return 0;
    this.#keyspace.changes.removePositions(id, first, last);
    this.#order.freeRecords(index, start, end - start);
    return end - start;
  }

  /** The elements from `from` to `to`, in either direction. No other method may search meanwhile. */
  *range(id: number, from: bigint, to: bigint): Generator<number> {
    const order = this.#order;
    const direction = from <= to ? 1 : -1;
    this.#seek(this.#index(id), direction > 0 ? from : from + 1n);
    this.#setTarget(to);
    for (;;) {
      const element = direction > 0 ? order.next() : order.previous();
      if (element === 0 || this.compare(element) * direction > 0) return;
      yield element;
    }
  }
  positionOf(element: number): bigint {
    return this.#read(element, Element.Position);
  }
  /** Borrowed until the next change. */
  bytesAt(element: number): Uint8Array {
    const start = this.#arena.startOf(element) + VALUE_AT;
    return this.#arena.bytesOf(element).subarray(start, start + this.#arena.get(element, Element.Length));
  }

  /** Number of the chunks in which the order is stored. */
  chunks(id: number): number {
    return this.#order.chunks(this.#index(id));
  }
  /** Estimates the memory of all elements from the first `samples` (0 for all). */
  bytesOf(id: number, samples: number): number {
    return this.#order.estimateBytes(this.#index(id), samples);
  }

  compare(element: number): number {
    const words = this.#arena.wordsOf(element);
    const first = this.#arena.firstWordOf(element);
    return (words[first]! >>> 0) - this.#high || (words[first + 1]! >>> 0) - this.#low;
  }

  // ---- ValueType
  create(): number {
    const array = this.#arena.allocate(ARRAY_BYTES);
    this.#arena.set(array, ArrayWord.Index, this.#order.create());
    this.#write(array, ArrayWord.Next, 0n);
    return array;
  }
  record(id: number): void {
    const { changes } = this.#keyspace;
    for (const element of this.range(id, 0n, POSITION_END)) {
      changes.position(id, this.positionOf(element), this.bytesAt(element));
    }
    changes.nextPosition(id, this.next(id));
  }
  copy(value: number): number {
    const order = this.#order;
    const index = this.#arena.get(value, ArrayWord.Index);
    order.seekRank(index, 0);
    const elements = Array.from({ length: order.length(index) }, () => order.next());
    const copy = this.create();
    this.#write(copy, ArrayWord.Next, this.#read(value, ArrayWord.Next));
    order.seekRank(this.#arena.get(copy, ArrayWord.Index), 0);
    for (const element of elements) order.insert(this.#createElement(this.positionOf(element), this.bytesAt(element)));
    return copy;
  }
  relocate(id: number, cursor: number, count: number): number {
    const index = this.#arena.relocateAt(this.#keyspace.records.relocateValue(id), ArrayWord.Index);
    return this.#order.relocate(index, cursor, count, (element) => this.#arena.relocate(element));
  }
  free(value: number, _cursor = 0, count = Infinity): number {
    const order = this.#order;
    const index = this.#arena.get(value, ArrayWord.Index);
    this.#order.freeRecords(index, 0, Math.min(count, order.length(index)));
    if (order.length(index) > 0) return order.length(index);
    order.free(index);
    this.#arena.free(value);
    return 0;
  }

  #index(id: number): number {
    return this.#arena.get(this.#keyspace.valueOf(id), ArrayWord.Index);
  }
  #createElement(position: bigint, value: Uint8Array): number {
    const element = this.#arena.allocate(VALUE_AT + value.length);
    this.#write(element, Element.Position, position);
    this.#arena.set(element, Element.Length, value.length);
    this.#arena.write(element, VALUE_AT, value, 0, value.length);
    return element;
  }

  /** Goes to the position, and returns its element; 0 for a gap. */
  #find(index: number, position: bigint): number {
    this.#setTarget(position);
    return this.#order.find(index, this);
  }
  #seek(index: number, position: bigint): void {
    this.#setTarget(position);
    this.#order.seek(index, this);
  }
  #setTarget(position: bigint): void {
    converted.setBigUint64(0, position);
    this.#high = converted.getUint32(0);
    this.#low = converted.getUint32(4);
  }
  #read(block: number, word: number): bigint {
    converted.setInt32(0, this.#arena.get(block, word));
    converted.setInt32(4, this.#arena.get(block, word + 1));
    return converted.getBigUint64(0);
  }
  #write(block: number, word: number, position: bigint): void {
    converted.setBigUint64(0, position);
    this.#arena.set(block, word, converted.getInt32(0));
    this.#arena.set(block, word + 1, converted.getInt32(4));
  }

  // ---- Steps for the undo log
  #saveNext(id: number, position: bigint): void {
    this.#keyspace.undo.add(id, () => this.setNext(id, position));
  }
  #saveRange(id: number, first: bigint, last: bigint): void {
    const { undo, undo: { offset } } = this.#keyspace;
    const positions: bigint[] = [];
    for (const element of this.range(id, first, last)) {
      positions.push(this.positionOf(element));
      undo.save(this.bytesAt(element));
    }
    undo.add(id, () => {
      const next = undo.reader(offset);
      this.remove(id, first, last);
      for (const position of positions) this.set(id, position, next());
    });
  }
}
