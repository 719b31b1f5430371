/**
 * Sets: the value of a key is the handle of a hash table, whose records have the members as names.
 *
 * As in Redis, a small set is listed in the order in which its members were added, except that the integers before the
 * first other member are sorted. So each record has a serial number.
 */
import type { Changes } from "../file/changes.ts";
import type { Keyspace } from "../keyspace.ts";
import type { Arena } from "../memory/arena.ts";
import { hashOf } from "../memory/hash.ts";
import { HashTable, Link } from "../memory/hash_table.ts";
import type { ValueType } from "../memory/value_type.ts";
import type { Collection } from "./collection.ts";
import { parseInteger } from "../numbers.ts";

/** The word of a record after `Link`. */
const SERIAL = 3;
const NAME_AT = 16;
/** The sizes up to which Redis, by default, keeps an order in any set, and in a set of integers. */
const [ORDERED_MAX, ORDERED_INTEGERS_MAX] = [128, 512];

export class Sets implements Collection, ValueType {
  readonly table: HashTable;
  readonly #arena: Arena;
  readonly #keyspace: Keyspace;

  constructor(arena: Arena, keyspace: Keyspace) {
    this.#arena = arena;
    this.#keyspace = keyspace;
    this.table = new HashTable(arena, NAME_AT);
  }

  /** Whether the set has the member `bytes[start, end)`. False if `id` is 0. */
  has(id: number, bytes: Uint8Array, start = 0, end: number = bytes.length): boolean {
    return id !== 0 && this.#find(id, bytes, start, end) !== 0;
  }

  /** Returns true if the member is new; the caller then updates the key's count. */
  add(id: number, bytes: Uint8Array, start = 0, end: number = bytes.length): boolean {
    this.#keyspace.readers.of(id)?.onElement(bytes.subarray(start, end));
    if (!this.insert(this.tableOf(id), hashOf(bytes, start, end), bytes, start, end)) return false;
    if (this.#keyspace.undo.covers(id)) this.#saveMember(id, undefined, bytes, start, end);
    this.#keyspace.changes.member(id, bytes, start, end);
    return true;
  }

  /** Returns true if the member existed; the caller then updates the key's count. */
  delete(id: number, member: Uint8Array): boolean {
    const record = this.#find(id, member, 0, member.length);
    if (record !== 0) this.remove(id, record);
    return record !== 0;
  }

  /** Removes the member that `record` has; the caller then updates the key's count. */
  remove(id: number, record: number): void {
    if (this.#keyspace.undo.covers(id)) {
      this.#saveMember(id, this.#arena.get(record, SERIAL), this.table.nameOf(record));
    }
    this.#keyspace.readers.of(id)?.onElement(this.table.nameOf(record), true);
    this.#keyspace.changes.removeElement(id, this.table.nameOf(record));
    this.table.remove(this.tableOf(id), record);
    this.#arena.free(record);
  }

  /** The table with the members of a key. */
  tableOf(id: number): number {
    return this.#keyspace.valueOf(id);
  }
  records(id: number): number[] {
    return this.ordered(this.tableOf(id));
  }
  /** The members of a table, in the order of replies. */
  ordered(members: number): number[] {
    const { table } = this;
    const records = table.all(members);
    if (records.length > ORDERED_INTEGERS_MAX) return records;
    const isSmall = records.length <= ORDERED_MAX;
    if (isSmall) records.sort((a, b) => this.#arena.get(a, SERIAL) - this.#arena.get(b, SERIAL) | 0);
    const integers: { record: number; value: number | bigint }[] = [];
    for (const record of records) {
      const value = parseInteger(table.bytesOf(record), table.nameStart(record), table.nameEnd(record));
      if (value === undefined) break;
      integers.push({ record, value });
    }
    if (isSmall || integers.length === records.length) {
      integers.sort((a, b) => a.value < b.value ? -1 : 1).forEach(({ record }, i) => records[i] = record);
    }
    return records;
  }
  /** Calls `visit` for each member in the order of replies, until it returns true. */
  visit(members: number, visit: (record: number) => boolean | void): void {
    const { table } = this;
    if (table.size(members) <= ORDERED_INTEGERS_MAX) return void this.ordered(members).some(visit);
    for (let record = table.first(members); record !== 0 && !visit(record);) record = table.next(members, record);
  }
  /** The size of the longest member. */
  longestOf(id: number): number {
    return this.table.all(this.tableOf(id)).reduce(
      (max, record) => Math.max(max, this.#arena.get(record, Link.NameLength)),
      0,
    );
  }

  /** Copies of all members. */
  all(id: number): Uint8Array[] {
    return this.records(id).map((record) => this.table.nameOf(record).slice());
  }

  /** Adds `bytes[start, end)` to a table. Returns false if the table has it already. */
  insert(table: number, hash: number, bytes: Uint8Array, start: number, end: number): boolean {
    if (this.table.find(table, hash, bytes, start, end) !== 0) return false;
    const { records } = this.#keyspace;
    records.memberSerial = records.memberSerial + 1 | 0;
    this.#arena.set(this.table.addNew(table, hash, bytes, start, end, 0), SERIAL, records.memberSerial);
    return true;
  }
  /** Copies a member from another table to `target`, unless `target` already contains it. */
  insertCopy(target: number, record: number): void {
    const { table } = this;
    const hash = this.#arena.get(record, Link.Hash);
    this.insert(target, hash, table.bytesOf(record), table.nameStart(record), table.nameEnd(record));
  }

  bytesOf(record: number): number {
    return NAME_AT + this.#arena.get(record, Link.NameLength);
  }

  record(id: number): void {
    for (const record of this.records(id)) this.recordMember(id, record, this.#keyspace.changes);
  }
  recordMember(id: number, record: number, changes: Changes): void {
    changes.member(id, this.table.bytesOf(record), this.table.nameStart(record), this.table.nameEnd(record));
  }
  create(): number {
    return this.table.create();
  }
  copy(value: number): number {
    const copy = this.table.create();
    for (const record of this.ordered(value)) this.insertCopy(copy, record);
    return copy;
  }
  free(value: number, cursor = 0, count = Infinity): number {
    const next = this.table.scan(value, cursor, count, (record) => this.#arena.free(record));
    if (next === 0) this.table.free(value);
    return next;
  }

  #find(id: number, bytes: Uint8Array, start: number, end: number): number {
    return this.table.find(this.tableOf(id), hashOf(bytes, start, end), bytes, start, end);
  }

  // ---- Steps for the undo log
  /** `serial` is undefined for a new member. */
  #saveMember(id: number, serial: number | undefined, bytes: Uint8Array, start?: number, end?: number): void {
    const { undo } = this.#keyspace;
    const saved = undo.save(bytes, start, end);
    undo.add(id, () => {
      const member = undo.saved(saved);
      if (serial === undefined) return void this.delete(id, member);
      this.add(id, member);
      this.#arena.set(this.#find(id, member, 0, member.length), SERIAL, serial);
    });
  }
}
