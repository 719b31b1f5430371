/** Hashes. Their fields and order are defined by memory/field_maps.ts. */
import type { ValueWriter } from "../../../pipeline/reply_writer.ts";
import type { Changes } from "../file/changes.ts";
import type { ExpiringFields } from "../keys/key_index.ts";
import type { Keyspace } from "../keyspace.ts";
import type { Arena } from "../memory/arena.ts";
import { FieldMaps } from "../memory/field_maps.ts";
import type { TimedNames } from "../memory/timed_names.ts";
import { Collection } from "./collection.ts";

export class Hashes extends Collection<FieldMaps> implements ExpiringFields {
  readonly #times: TimedNames;
  /** The fields of this key that expire before `#hiddenBefore` are hidden. */
  #hidingKey = 0;
  #hiddenBefore = 0;

  constructor(arena: Arena, keyspace: Keyspace) {
    super(new FieldMaps(arena), keyspace);
    this.#times = this.elements.times;
  }

  /** Returns the field `bytes[start, end)`; 0 if it doesn't exist or `id` is 0. */
  find(id: number, bytes: Uint8Array, start = 0, end: number = bytes.length): number {
    if (id === 0) return 0;
    const element = this.elements.find(this.keyspace.valueOf(id), bytes, start, end);
    return id === this.#hidingKey && element !== 0 && this.isHidden(id, element) ? 0 : element;
  }

  /** Returns a copy of a field's value; undefined if the field doesn't exist or `id` is 0. */
  get(id: number, field: Uint8Array): Uint8Array | undefined {
    const element = this.find(id, field);
    return element === 0 ? undefined : this.valueAt(id, element).slice();
  }

  /** Adds a field unless it exists. Returns true if it was added. */
  insert(id: number, field: Uint8Array, value: Uint8Array): boolean {
    return this.find(id, field) === 0 && this.set(id, field, value);
  }

  /** Sets a field, which keeps its expiry time. Returns true if it is new. */
  set(id: number, field: Uint8Array, value: Uint8Array): boolean {
    return this.setRange(id, field, 0, field.length, value, 0, value.length);
  }
  /** Like `set`, for the field `name[nameStart, nameEnd)` and the value `bytes[start, end)`. */
  setRange(
    id: number,
    name: Uint8Array,
    nameStart: number,
    nameEnd: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): boolean {
    if (this.keyspace.undo.covers(id)) this.#saveField(id, name, nameStart, nameEnd);
    this.keyspace.readers.of(id)?.onElement(name.subarray(nameStart, nameEnd));
    const before = this.keyspace.valueOf(id);
    const size = this.elements.size(before);
    const hash = this.elements.put(before, name, nameStart, nameEnd, bytes, start, end);
    this.keyspace.setValue(id, hash);
    this.keyspace.changes.field(id, name, nameStart, nameEnd, bytes, start, end);
    return this.elements.size(hash) > size;
  }

  /** Removes a field. Returns true if it existed. */
  delete(id: number, field: Uint8Array): boolean {
    const element = this.find(id, field);
    if (element === 0) return false;
    this.#remove(id, element, field);
    if (this.keyspace.records.hasExpiringFields(id)) this.#setTime(id, field, 0);
    return true;
  }
  #remove(id: number, element: number, field: Uint8Array): void {
    if (this.keyspace.undo.covers(id)) this.#saveRemoved(id, element, field);
    this.recordRemoval(id, element);
    const hasReaders = this.keyspace.readers.of(id) !== undefined;
    this.keyspace.setValue(id, this.elements.remove(this.keyspace.valueOf(id), element, hasReaders));
  }
  /** Moves the last field before the field `later`, if that is an earlier one. */
  moveLast(id: number, later: Uint8Array): void {
    const { elements, keyspace } = this;
    const hash = keyspace.valueOf(id);
    const element = elements.find(hash, later);
    if (element === 0 || elements.next(hash, element) === 0) return;
    elements.moveLast(hash, element);
    keyspace.readers.of(id)?.onMoved(later);
    keyspace.changes.fieldPlace(id, later, this.expiryOf(id, later));
  }

  // ---- Expiry times, as Unix time in ms; 0 for never
  expiryOf(id: number, field: Uint8Array): number {
    return this.#times.timeOf(this.#timesOf(id), field);
  }
  /** The field must exist. Returns false if it has this time already. */
  setExpiry(id: number, field: Uint8Array, expiresAt: number): boolean {
    if (this.expiryOf(id, field) === expiresAt) return false;
    if (this.keyspace.undo.covers(id)) this.#saveExpiry(id, field);
    this.keyspace.readers.of(id)?.onElement(field);
    this.#setTime(id, field, expiresAt);
    this.keyspace.changes.fieldExpiry(id, field, expiresAt);
    return true;
  }
  /** The times of the fields in the order of `all`; undefined if none expires. */
  expiries(id: number): number[] | undefined {
    if (this.#timesOf(id) === 0) return undefined;
    return this.elementsOf(id).map((element) => this.expiryOf(id, this.nameOf(id, element)));
  }
  nextExpiry(id: number): number {
    return this.#times.firstTime(this.#timesOf(id));
  }
  countExpired(id: number, now: number): number {
    return this.#times.countBefore(this.#timesOf(id), now);
  }
  removeExpired(id: number, now: number, limit: number): Uint8Array[] {
    const times = this.#timesOf(id);
    const before = this.nextExpiry(id);
    const fields = this.#times.before(times, now, limit);
    for (const field of fields) this.#remove(id, this.find(id, field), field);
    this.#setTimes(id, this.#times.removeFirst(times, fields.length), before);
    return fields;
  }
  removeIfExpired(id: number, now: number, fields: readonly Uint8Array[]): Uint8Array[] {
    return fields.filter((field) => {
      const expiresAt = this.expiryOf(id, field);
      return expiresAt !== 0 && expiresAt < now && this.delete(id, field);
    });
  }
  hide(id: number, now: number): void {
    this.#hidingKey = id;
    this.#hiddenBefore = now;
  }
  /** True if the field has expired, but isn't removed yet. */
  isHidden(id: number, element: number): boolean {
    const expiresAt = id === this.#hidingKey ? this.expiryOf(id, this.nameOf(id, element)) : 0;
    return expiresAt !== 0 && expiresAt < this.#hiddenBefore;
  }
  #timesOf(id: number): number {
    return this.elements.timesOf(this.keyspace.valueOf(id));
  }
  #setTime(id: number, field: Uint8Array, expiresAt: number): void {
    const before = this.nextExpiry(id);
    this.#setTimes(id, this.#times.set(this.#timesOf(id), field, expiresAt), before);
  }
  /** `before`: when the next field expired before the change. */
  #setTimes(id: number, times: number, before: number): void {
    // A write sees all fields, and the id may have been that of another key.
    this.#hidingKey = 0;
    this.elements.setTimes(this.keyspace.valueOf(id), times);
    const next = this.#times.firstTime(times);
    if (next !== before) this.keyspace.index.setFieldExpiry(id, next);
  }

  // ---- Reads
  lengthOf(id: number, element: number): number {
    const { start, end } = this.elements.value(this.keyspace.valueOf(id), element);
    return end - start;
  }
  /** The value of a field, borrowed until the next value is read. */
  valueAt(id: number, element: number): Uint8Array {
    return this.elements.value(this.keyspace.valueOf(id), element).view();
  }
  writeValue(id: number, element: number, out: Pick<ValueWriter, "bulk">): void {
    const { bytes, start, end } = this.elements.value(this.keyspace.valueOf(id), element);
    out.bulk(bytes, start, end);
  }
  /** Writes the names or values of all fields, or both in turn. */
  writeAll(id: number, names: boolean, values: boolean, out: Pick<ValueWriter, "bulk">): void {
    const { elements } = this;
    const hash = this.keyspace.valueOf(id);
    if (names && values && id !== this.#hidingKey && elements.isPacked(hash)) return elements.writePack(hash, out);
    for (let element = elements.next(hash, 0); element !== 0; element = elements.next(hash, element)) {
      if (this.isHidden(id, element)) continue;
      if (names) this.writeName(id, element, out);
      if (values) this.writeValue(id, element, out);
    }
  }
  override elementsOf(id: number): number[] {
    const all = super.elementsOf(id);
    return id === this.#hidingKey ? all.filter((element) => !this.isHidden(id, element)) : all;
  }
  /** Copies of all fields and values in turn. */
  all(id: number): Uint8Array[] {
    return this.elementsOf(id).flatMap((field) => [this.nameOf(id, field).slice(), this.valueAt(id, field).slice()]);
  }
  override longestOf(id: number): number {
    return this.elementsOf(id).reduce((max, field) => Math.max(max, this.lengthOf(id, field)), super.longestOf(id));
  }

  recordElement(id: number, element: number, changes: Changes): void {
    const { elements } = this;
    const hash = this.keyspace.valueOf(id);
    const name = elements.name(hash, element);
    const value = elements.value(hash, element);
    changes.field(id, name.bytes, name.start, name.end, value.bytes, value.start, value.end);
    const expiresAt = elements.timesOf(hash) === 0 ? 0 : this.expiryOf(id, name.view());
    if (expiresAt !== 0) changes.fieldExpiry(id, name.view(), expiresAt);
  }

  // ---- Steps for the undo log
  #saveField(id: number, name: Uint8Array, start: number, end: number): void {
    const { undo } = this.keyspace;
    const element = this.elements.find(this.keyspace.valueOf(id), name, start, end);
    const saved = undo.save(name, start, end);
    if (element !== 0) undo.save(this.valueAt(id, element));
    undo.add(id, () => {
      const next = undo.reader(saved);
      this.#hidingKey = 0;
      if (element === 0) this.delete(id, next());
      else this.set(id, next(), next());
    });
  }
  #saveExpiry(id: number, field: Uint8Array): void {
    const { undo } = this.keyspace;
    const [saved, expiresAt] = [undo.save(field), this.expiryOf(id, field)];
    undo.add(id, () => this.setExpiry(id, undo.saved(saved), expiresAt));
  }
  #saveRemoved(id: number, element: number, field: Uint8Array): void {
    const { undo, records } = this.keyspace;
    if (records.hasExpiringFields(id)) this.#saveExpiry(id, field);
    const later = this.elements.next(this.keyspace.valueOf(id), element);
    if (later !== 0) {
      const saved = undo.save(this.nameOf(id, later));
      undo.add(id, () => this.moveLast(id, undo.saved(saved)));
    }
    this.#saveField(id, field, 0, field.length);
  }
}
