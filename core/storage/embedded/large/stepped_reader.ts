/** Which values are read in steps, and what their readers have in common. */
import type { ValueWriter } from "../../../pipeline/reply_writer.ts";
import { End, PackedList } from "../data_types/packed_list.ts";
import type { Dataset } from "../dataset.ts";
import { KeyType } from "../schema.ts";
import type { ValueReader } from "./value_readers.ts";

// A unit is a megabyte, except in simulations.
/** A collection of this size is large. */
const LARGE_UNITS = 1;
const STEP_UNITS = 1 / 32;
/** An element takes about as long to handle as this many bytes of its content. */
const ELEMENT_BYTES = 128;
/** A collection with fewer elements is never large. */
const ELEMENTS_MIN = 8;
const SAMPLES = 3;

function weightOf({ keyspace: { records }, encodings }: Dataset, id: number): number {
  return ELEMENT_BYTES * records.sizeOf(id) + encodings.bytesOf(id, records.typeOf(id), SAMPLES);
}

/** True if the value of a key should be read in steps. */
export function isLarge(dataset: Dataset, id: number, units = LARGE_UNITS): boolean {
  const { records, types, readers } = dataset.keyspace;
  const type = records.typeOf(id);
  if (types[type] === undefined || type === KeyType.Array || records.sizeOf(id) < ELEMENTS_MIN) return false;
  return weightOf(dataset, id) > units * readers.unitBytes;
}

export abstract class SteppedReader implements ValueReader, Disposable {
  isClosed = false;
  id: number;
  protected readonly dataset: Dataset;
  /** The number of elements in a step. */
  protected readonly stepCount: number;
  /** The length of a list or stream. Unlike the key's count, it is also right in the middle of a command. */
  protected length: number;
  readonly #list: PackedList;
  /** The index at which `#list` stands; -1 if the list has changed. */
  #listIndex = -1;

  /** Throws if the value is only in the file, and can't be read. */
  constructor(dataset: Dataset, id: number) {
    const { keyspace, keyspace: { records, readers } } = dataset;
    keyspace.load(id);
    this.dataset = dataset;
    this.id = id;
    this.length = records.sizeOf(id);
    this.stepCount = Math.ceil(this.length * STEP_UNITS * readers.unitBytes / weightOf(dataset, id));
    this.#list = new PackedList(records.arena);
    readers.add(id, this);
  }

  /** Reads some elements. Returns false if none are left. Must not be called in the middle of a command. */
  abstract step(): boolean;

  onSplice(end: End, offset: number, removed: number, added: number): void {
    this.willSplice(end === End.Left ? offset : this.length - offset - removed, removed, added);
    this.length += added - removed;
    this.#listIndex = -1;
  }
  protected willSplice(_index: number, _removed: number, _added: number): void {}
  onDetached(id: number): void {
    this.id = id;
  }

  /** Writes the `count` elements of a list that follow `index`, or those that precede it in reverse order. */
  readList(index: number, count: number, towards: End, out: Pick<ValueWriter, "bulk">): void {
    if (count === 0) return;
    const list = this.#list;
    list.first = this.dataset.keyspace.valueOf(this.id);
    if (index !== this.#listIndex) list.seek(index, this.length);
    this.#listIndex = towards === End.Right ? index + count : index - count;
    if (towards === End.Right) return list.write(count, out);
    while (count-- > 0) {
      list.previous();
      const element = list.read();
      out.bulk(element.bytes, element.start, element.end);
    }
  }

  close(): void {
    this.isClosed = true;
    this.dataset.keyspace.readers.remove(this.id, this);
  }
  [Symbol.dispose](): void {
    this.close();
  }
}
