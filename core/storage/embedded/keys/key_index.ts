/**
 * Which keys a database has, and when they expire. It neither frees keys nor records changes.
 *
 *     HashTable         finds the record of a key by its name (memory/hash_table.ts)
 *     ExpiryQueue       the keys that expire, the next one first
 *     TimedNames        the hashes with fields that expire, the next one first
 *     RangeTombstones   the keys of the table that are dead (range_tombstones.ts)
 */
import type { LazyRemoval } from "../lazy_removal.ts";
import { ExpiryQueue } from "../memory/expiry_queue.ts";
import { hashOf } from "../memory/hash.ts";
import { HashTable } from "../memory/hash_table.ts";
import { EXPIRING_FIELDS, type KeyRecords, KeyWord, NAME_AT } from "../memory/key_records.ts";
import { TimedNames } from "../memory/timed_names.ts";
import type { RangeTombstones } from "../range_tombstones.ts";

/** What a lookup needs of the hash `id`, which has fields that expire. `now`: wall ms. */
export interface ExpiringFields {
  /** When its next field expires. */
  nextExpiry(id: number): number;
  countExpired(id: number, now: number): number;
  /** Removes up to `limit` fields and returns their names. The caller updates the key's count. */
  removeExpired(id: number, now: number, limit: number): Uint8Array[];
  /** Removes those of these fields that have expired, and returns their names. */
  removeIfExpired(id: number, now: number, fields: readonly Uint8Array[]): Uint8Array[];
  /** Until the next call, reads don't see its fields that expire before `now`. An `id` of 0 hides none. */
  hide(id: number, now: number): void;
}

export class KeyIndex {
  readonly tables: HashTable;
  /** The handle of this database's table. */
  table: number;
  queue: ExpiryQueue;
  /** Undefined unless the table may have dead keys. */
  tombstones: RangeTombstones | undefined;
  /** Set with the type of hashes. */
  fields!: ExpiringFields;
  readonly #records: KeyRecords;
  readonly #timedNames: TimedNames;
  /** A set of `#timedNames`: the hashes with fields that expire, each with the time of its next one. */
  #expiringHashes = 0;

  constructor(records: KeyRecords) {
    this.#records = records;
    this.tables = new HashTable(records.arena, NAME_AT);
    this.table = this.tables.create();
    this.queue = new ExpiryQueue(records.arena);
    this.#timedNames = new TimedNames(records.arena);
  }

  /** The id of a key, even if it has expired; 0 if there is none. Changes nothing. */
  idOf(key: Uint8Array): number {
    const id = this.tables.find(this.table, hashOf(key, 0, key.length), key, 0, key.length);
    return this.isDead(id) ? 0 : id;
  }
  isDead(id: number): boolean {
    return id !== 0 && this.tombstones?.isDead(id) === true;
  }
  /** When the key expires: wall ms, 0 for never. */
  expiryOf(id: number): number {
    const index = this.#records.arena.get(id, KeyWord.Expiry);
    return index === 0 ? 0 : this.queue.timeAt(index);
  }
  /** Number of keys, including expired ones that were not removed yet, and dead ones unless all ranges were removed. */
  size(): number {
    return this.tombstones?.survivors?.size ?? this.tables.size(this.table);
  }
  /** Number of keys with an expiry. */
  countExpiring(): number {
    return Math.min(this.queue.size, this.size());
  }
  /** The number of hashes with fields that expire. */
  countExpiringHashes(): number {
    return this.#timedNames.size(this.#expiringHashes);
  }
  /** The names of up to `limit` hashes with a field that expires before `now`. */
  hashesExpiringBefore(now: number, limit: number, skipped = 0): Uint8Array[] {
    return this.#timedNames.before(this.#expiringHashes, now, limit, skipped);
  }

  // ---- One key
  link(id: number): void {
    this.tables.add(this.table, id);
    this.tombstones?.onAdded(id);
  }
  unlink(id: number): void {
    this.tables.remove(this.table, id);
    this.tombstones?.onRemoved(id);
  }
  /** Notes when the next field of a hash expires: wall ms, 0 for never. */
  setFieldExpiry(id: number, expiresAt: number): void {
    this.#records.setForm(id, expiresAt === 0 ? 0 : EXPIRING_FIELDS);
    this.#expiringHashes = this.#timedNames.set(this.#expiringHashes, this.#records.nameOf(id), expiresAt);
  }
  /** To be called when a key gets its name in this database, and before it loses it. */
  setListed(id: number, isListed: boolean): void {
    if (!this.#records.hasExpiringFields(id)) return;
    const expiresAt = isListed ? this.fields.nextExpiry(id) : 0;
    this.#expiringHashes = this.#timedNames.set(this.#expiringHashes, this.#records.nameOf(id), expiresAt);
  }

  // ---- All keys
  /** Makes room for `size` keys in an empty database. */
  reserve(size: number): void {
    this.tables.reserve(this.table, size);
  }
  /** Begins with a new table. Without `lazyRemoval`, the arena was cleared. The caller frees the old table. */
  reset(lazyRemoval?: LazyRemoval): void {
    lazyRemoval?.remove(this.#timedNames, this.#expiringHashes);
    this.table = this.tables.create();
    this.queue.clear();
    this.#expiringHashes = 0;
    this.tombstones = undefined;
  }
  swap(other: KeyIndex): void {
    [this.table, other.table] = [other.table, this.table];
    [this.tombstones, other.tombstones] = [other.tombstones, this.tombstones];
    [this.queue, other.queue] = [other.queue, this.queue];
    [this.#expiringHashes, other.#expiringHashes] = [other.#expiringHashes, this.#expiringHashes];
  }
  /** Like `ValueType.relocate`, for the list of hashes with fields that expire. */
  relocateExpiringHashes(cursor: number, count: number): number {
    this.#expiringHashes = this.#records.arena.relocate(this.#expiringHashes);
    return this.#timedNames.relocate(this.#expiringHashes, cursor, count);
  }
}
