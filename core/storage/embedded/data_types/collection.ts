import type { ValueWriter } from "../../../pipeline/reply_writer.ts";
import type { Changes } from "../file/changes.ts";
import type { Keyspace } from "../keyspace.ts";
import type { NamedElements } from "../memory/named_elements.ts";
import type { ValueType } from "../memory/value_type.ts";

/**
 * What the keys of hashes, sets and sorted sets have in common. A subclass changes their elements, and tells the undo
 * log, the readers and the file. Its caller updates the key's count.
 *
 * An element is a number that is valid together with its key's id, until the key changes (memory/named_elements.ts).
 */
export abstract class Collection<Elements extends NamedElements = NamedElements> implements ValueType {
  constructor(readonly elements: Elements, readonly keyspace: Keyspace) {}

  /** Writes an element as a change. */
  abstract recordElement(id: number, element: number, changes: Changes): void;

  /** All elements of a key, in the order of replies. */
  elementsOf(id: number): number[] {
    return this.elements.all(this.keyspace.valueOf(id));
  }
  /** The name of an element, borrowed until the next name is read. */
  nameOf(id: number, element: number): Uint8Array {
    return this.elements.name(this.keyspace.valueOf(id), element).view();
  }
  writeName(id: number, element: number, out: Pick<ValueWriter, "bulk">): void {
    const { bytes, start, end } = this.elements.name(this.keyspace.valueOf(id), element);
    out.bulk(bytes, start, end);
  }
  /** The length of the longest string in the key. */
  longestOf(id: number): number {
    return this.elementsOf(id).reduce((max, element) => Math.max(max, this.nameOf(id, element).length), 0);
  }
  /** Estimates the memory of the value from its first `samples` elements (0 for all). */
  bytesOf(id: number, samples: number): number {
    return this.elements.bytesOf(this.keyspace.valueOf(id), samples);
  }

  /** To be called before an element is removed. */
  protected recordRemoval(id: number, element: number): void {
    const { keyspace } = this;
    // A reader may read other names.
    keyspace.readers.of(id)?.onElement(this.nameOf(id, element).slice(), true);
    const { bytes, start, end } = this.elements.name(keyspace.valueOf(id), element);
    keyspace.changes.removeElement(id, bytes, start, end);
  }

  // ---- ValueType
  create(): number {
    return this.elements.create();
  }
  copy(value: number): number {
    return this.elements.copy(value);
  }
  free(value: number, cursor?: number, count?: number): number {
    return this.elements.free(value, cursor, count);
  }
  relocate(id: number, cursor: number, count: number): number {
    return this.elements.relocate(this.keyspace.records.relocateValue(id), cursor, count);
  }
  record(id: number): void {
    const { keyspace } = this;
    this.elements.visit(keyspace.valueOf(id), (element) => this.recordElement(id, element, keyspace.changes));
  }
}
