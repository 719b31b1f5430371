/** Lists. Their elements are stored by packed_list.ts. */
import type { ValueWriter } from "../../../pipeline/reply_writer.ts";
import type { Keyspace } from "../keyspace.ts";
import type { Arena } from "../memory/arena.ts";
import type { ValueType } from "../memory/value_type.ts";
import { End, PackedList } from "./packed_list.ts";

export { End };

/**
 * `id` is the key's id and `size` the length of the list. Indexes must be below `size`. A caller that adds or removes
 * elements has to update the key's count.
 */
export class Lists implements ValueType {
  readonly #keyspace: Keyspace;
  readonly #list: PackedList;

  constructor(arena: Arena, keyspace: Keyspace) {
    this.#keyspace = keyspace;
    this.#list = new PackedList(arena);
  }

  /** Adds the element `bytes[from, to)` at one end. */
  push(id: number, end: End, bytes: Uint8Array, from = 0, to: number = bytes.length): void {
    if (this.#keyspace.undo.covers(id)) this.#savePush(id, end);
    const list = this.#open(id);
    this.#keyspace.readers.of(id)?.onSplice(end, 0, 0, 1);
    list.push(end, bytes, from, to);
    this.#keyspace.setValue(id, list.first);
    this.#keyspace.changes.push(id, end, bytes, from, to);
  }

  /** Removes `count` elements at `end`, and writes them in this order. The list must have that many. */
  pop(id: number, count: number, end: End, out: ValueWriter): void {
    const list = this.#open(id);
    // The cursor crosses the end of the list.
    list.seek(0, count);
    for (let i = 0; i < count; i++) {
      if (end === End.Left) list.next();
      else list.previous();
      const element = list.read();
      out.bulk(element.bytes, element.start, element.end);
    }
    this.drop(id, count, end);
  }

  /** Removes and returns an element. The list must not be empty. */
  take(id: number, end: End): Uint8Array {
    const list = this.#open(id);
    list.seek(0, 1);
    if (end === End.Left) list.next();
    else list.previous();
    const value = list.read().view().slice();
    this.drop(id, 1, end);
    return value;
  }

  /** Removes `count` elements at `end`. */
  drop(id: number, count: number, end: End): void {
    this.#drop(id, count, end);
    this.#keyspace.changes.pop(id, end, count);
  }
  #drop(id: number, count: number, end: End): void {
    if (this.#keyspace.undo.covers(id)) this.#saveEnd(id, count, end);
    const list = this.#open(id);
    this.#keyspace.readers.of(id)?.onSplice(end, 0, count, 0);
    list.drop(count, end);
    this.#keyspace.setValue(id, list.first);
  }

  set(id: number, size: number, index: number, value: Uint8Array): void {
    const list = this.#open(id);
    list.seek(index, size);
    list.next();
    if (this.#keyspace.undo.covers(id)) this.#saveElement(id, size, index);
    this.#keyspace.readers.of(id)?.onSplice(End.Left, index, 1, 1);
    list.replace(value);
    this.#keyspace.setValue(id, list.first);
    this.#keyspace.changes.setElement(id, index, value);
  }

  /** Writes the elements from index `from` to `to`, inclusive. */
  write(id: number, size: number, from: number, to: number, out: Pick<ValueWriter, "bulk">): void {
    const list = this.#open(id);
    list.seek(from, size);
    list.write(to - from + 1, out);
  }

  /** Copies of all elements. */
  all(id: number, size: number): Uint8Array[] {
    const list = this.#open(id);
    list.seek(0, size);
    return Array.from({ length: size }, () => {
      list.next();
      return list.read().view().slice();
    });
  }

  /** Removes all elements except those from index `from` to `to`, inclusive. */
  trim(id: number, size: number, from: number, to: number): void {
    this.#drop(id, from, End.Left);
    this.#drop(id, size - 1 - to, End.Right);
    this.#keyspace.changes.trim(id, from, to);
  }

  /** Inserts `value` before or after the first element that equals `pivot`. Returns false if there is none. */
  insert(id: number, size: number, pivot: Uint8Array, before: boolean, value: Uint8Array): boolean {
    const list = this.#open(id);
    list.seek(0, size);
    const index = list.search(pivot, size, End.Left) + 1;
    if (index > size) return false;
    if (this.#keyspace.undo.covers(id)) this.#saveInsertion(id, before ? index - 1 : index);
    if (before) list.previous();
    this.#keyspace.readers.of(id)?.onSplice(End.Left, before ? index - 1 : index, 0, 1);
    list.insert(value);
    this.#keyspace.setValue(id, list.first);
    this.#keyspace.changes.insertElement(id, pivot, before, value);
    return true;
  }

  /** Removes up to `limit` elements that equal `value`, beginning at `end`. Returns how many were removed. */
  remove(id: number, size: number, value: Uint8Array, limit: number, end: End): number {
    const list = this.#open(id);
    list.seek(end === End.Left ? 0 : size, size);
    let removed = 0;
    const distances: number[] | undefined = this.#keyspace.undo.covers(id) ? [] : undefined;
    for (let i = 0; removed < limit && (i += list.search(value, size - i, end)) < size; i++) {
      this.#keyspace.readers.of(id)?.onSplice(end, i - removed, 1, 0);
      list.remove();
      this.#keyspace.setValue(id, list.first);
      removed++;
      distances?.push(i);
    }
    if (distances?.length) this.#saveRemoved(id, value, distances, end);
    if (removed > 0) this.#keyspace.changes.removeEqual(id, value, removed, end);
    return removed;
  }

  /**
   * Indexes of up to `limit` elements that equal `value`, beginning at `end`. Skips the first `skip` matches and
   * examines only the `within` elements nearest to `end`.
   */
  indexesOf(
    id: number,
    size: number,
    value: Uint8Array,
    search: { readonly end: End; readonly skip: number; readonly limit: number; readonly within: number },
  ): number[] {
    const { end, limit } = search;
    let { skip } = search;
    const list = this.#open(id);
    list.seek(end === End.Left ? 0 : size, size);
    const found: number[] = [];
    const within = Math.min(size, search.within);
    for (let i = 0; found.length < limit && (i += list.search(value, within - i, end)) < within; i++) {
      if (skip-- <= 0) found.push(end === End.Left ? i : size - 1 - i);
    }
    return found;
  }

  /** Estimates the memory of the value from its first `samples` chunks (0 for all). */
  bytesOf(id: number, samples: number): number {
    return this.#open(id).estimateBytes(this.#keyspace.records.sizeOf(id), samples);
  }

  record(id: number, size: number): void {
    const list = this.#open(id);
    list.seek(0, size);
    for (let i = 0; i < size; i++) {
      list.next();
      const element = list.read();
      this.#keyspace.changes.push(id, End.Right, element.bytes, element.start, element.end);
    }
  }

  create(): number {
    return 0;
  }
  copy(value: number): number {
    this.#list.first = value;
    return this.#list.copy();
  }
  free(value: number, _cursor?: number, count?: number): number {
    this.#list.first = value;
    this.#list.clear(count);
    return this.#list.first === 0 ? 0 : 1;
  }
  relocate(id: number, cursor: number, count: number): number {
    const next = this.#open(id).relocate(cursor, count);
    this.#keyspace.setValue(id, this.#list.first);
    return next;
  }

  #open(id: number): PackedList {
    this.#list.first = this.#keyspace.valueOf(id);
    return this.#list;
  }

  // ---- Steps for the undo log
  #savePush(id: number, end: End): void {
    this.#keyspace.undo.add(id, () => this.drop(id, 1, end));
  }
  #saveEnd(id: number, count: number, end: End): void {
    if (count === 0) return;
    const { undo, undo: { offset } } = this.#keyspace;
    const list = this.#open(id);
    list.seek(0, count);
    for (let i = 0; i < count; i++) {
      if (end === End.Left) list.next();
      else list.previous();
      const element = list.read();
      undo.save(element.bytes, element.start, element.end);
    }
    undo.add(id, () => this.#putBack(id, Array.from({ length: count }, undo.reader(offset)), end));
  }
  /** Saves the element at the cursor. */
  #saveElement(id: number, size: number, index: number): void {
    const { undo } = this.#keyspace;
    const saved = undo.save(this.#list.read().view());
    undo.add(id, () => this.set(id, size, index, undo.saved(saved)));
  }
  #saveInsertion(id: number, index: number): void {
    this.#keyspace.undo.add(id, () => {
      this.#putBack(id, Array.from({ length: index + 1 }, () => this.take(id, End.Left)).slice(0, -1), End.Left);
    });
  }
  /** `distances`: how far from `end` the removed elements were, in ascending order. */
  #saveRemoved(id: number, value: Uint8Array, distances: readonly number[], end: End): void {
    const { undo } = this.#keyspace;
    const saved = undo.save(value);
    undo.add(id, () => {
      const elements: Uint8Array[] = [];
      for (const distance of distances) {
        while (elements.length < distance) elements.push(this.take(id, end));
        elements.push(undo.saved(saved));
      }
      this.#putBack(id, elements, end);
    });
  }
  /** `elements` begins with the outermost one. */
  #putBack(id: number, elements: Uint8Array[], end: End): void {
    for (const element of elements.reverse()) this.push(id, end, element);
  }
}
