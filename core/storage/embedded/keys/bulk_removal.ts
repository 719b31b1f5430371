/** Removes many keys of a database without blocking: all of them, the expired ones, or those of some ranges. */
import type { KeySelection } from "../../../ring/key_selection.ts";
import type { KeyRecords } from "../memory/key_records.ts";
import { CHECKED_AT_ONCE, RangeTombstones } from "../range_tombstones.ts";
import type { Keyspace, KeyspaceParts } from "../keyspace.ts";
import type { KeyIndex } from "./key_index.ts";

/** Keys that one step of the sweep checks. */
const SWEPT_KEYS = 32;

/** The keys that one search for expired keys looks at. */
const SEARCHED_MAX = 8192;

export class BulkRemoval {
  readonly #keyspace: Keyspace;
  readonly #index: KeyIndex;
  readonly #records: KeyRecords;
  readonly #parts: KeyspaceParts;
  readonly #database: number;
  /** Where `#searchExpired` continues. */
  readonly #expiredCursor = { key: 0, hash: 0 };

  constructor(database: number, keyspace: Keyspace, parts: KeyspaceParts) {
    this.#keyspace = keyspace;
    this.#index = keyspace.index;
    this.#records = parts.records;
    this.#parts = parts;
    this.#database = database;
  }

  /** Removes every key. The memory of many keys is freed later. */
  clear(): void {
    this.#keyspace.undo.keepAll();
    this.#keyspace.changes.clear();
    this.#parts.lazyRemoval.remove(this, this.#index.table);
    this.#index.reset(this.#parts.lazyRemoval);
    this.#keyspace.clearResult();
  }
  /** Frees the keys of a table that no database has any more, as `ValueType.free` does. */
  free(table: number, cursor = 0, count = Infinity): number {
    const next = this.#index.tables.scan(table, cursor, count, (id) => this.#keyspace.lifecycle.free(id));
    if (next === 0) this.#index.tables.free(table);
    return next;
  }
  /** The arena was cleared, and with it all keys. */
  forget(): void {
    this.#index.reset();
    this.#keyspace.clearResult();
  }

  // ---- Expired keys
  /** Up to `limit` expired keys, and as many hashes with expired fields. Those of other homes are left out. */
  expiredKeys(limit: number): Uint8Array[] {
    const now = this.#parts.expiry.wall();
    const keys = this.#index.queue.before(now, limit).map((id) => this.#records.nameOf(id));
    const first = [...keys, ...this.#index.hashesExpiringBefore(now, limit)];
    const away = this.#parts.expiry.homes?.away;
    if (away === undefined) return first;
    const isOwn = (key: Uint8Array) => !away.has(key, this.#database);
    return first.length < limit || first.every(isOwn) ? first.filter(isOwn) : this.#searchExpired(now, limit, isOwn);
  }
  /** While a home is cut off, its expired keys stay at the front. So each call continues a pass over all keys. */
  #searchExpired(now: number, limit: number, isOwn: (key: Uint8Array) => boolean): Uint8Array[] {
    const [{ queue }, cursor] = [this.#index, this.#expiredCursor];
    const keys: Uint8Array[] = [];
    for (let left = Math.min(SEARCHED_MAX, queue.size); left > 0 && keys.length < limit; left--) {
      cursor.key = cursor.key % queue.size + 1;
      const key = queue.timeAt(cursor.key) < now ? this.#records.nameOf(queue.keyAt(cursor.key)) : undefined;
      if (key !== undefined && isOwn(key)) keys.push(key);
    }
    const hashes = this.#index.hashesExpiringBefore(now, SEARCHED_MAX, cursor.hash);
    const own = hashes.filter(isOwn);
    // The keys that are returned will be removed, so the later ones move forward.
    if (own.length <= limit) cursor.hash = hashes.length < SEARCHED_MAX ? 0 : cursor.hash + hashes.length - own.length;
    else cursor.hash += hashes.indexOf(own[limit]!) - limit + 1;
    return [...keys, ...own.slice(0, limit)];
  }
  /**
   * Removes up to `limit` expired keys, the next ones first, and expired fields of as many hashes. Returns the
   * higher of the two numbers.
   */
  removeExpired(limit: number): number {
    const now = this.#parts.expiry.wall();
    const { onExpired, onDropped } = this.#parts.expiry;
    let removed = 0;
    for (; removed < limit && this.#index.queue.size > 0 && this.#index.queue.timeAt(1) < now; removed++) {
      const id = this.#index.queue.keyAt(1);
      if (this.#keyspace.lifecycle.discardIfDead(id)) continue;
      const key = (onExpired ?? onDropped) === undefined ? undefined : this.#records.nameOf(id);
      this.#keyspace.remove(id);
      this.#parts.expiry.expired++;
      onExpired?.(this.#database, key!);
      onDropped?.(this.#database, key!);
    }
    const hashes = this.#index.hashesExpiringBefore(now, limit);
    const { usage } = this.#parts;
    const { hits, misses } = usage;
    // Expire the fields as a read would, but without counting hits and misses.
    usage.isReading = true;
    for (const key of hashes) this.#keyspace.peek(key);
    Object.assign(usage, { hits, misses, isReading: false });
    return Math.max(removed, hashes.length);
  }

  // ---- Ranges (range_tombstones.ts)
  /** True if a pass over the whole table would keep clients waiting. */
  get isLarge(): boolean {
    return this.#index.tables.size(this.#index.table) > CHECKED_AT_ONCE;
  }
  get needsSweep(): boolean {
    return this.#index.tombstones !== undefined;
  }
  /** Removes `keys` at once; `sweep` frees them. `held`: the keys of all ranges of this node. */
  removeLazily(keys: KeySelection, held: KeySelection): void {
    if (keys.isEverything) return this.clear();
    this.#keyspace.undo.keepAll();
    this.#keyspace.changes.removeRanges(keys.encode());
    this.#index.tombstones ??= new RangeTombstones(this.#records);
    this.#index.tombstones.add(keys, held, this.#database, (id) => this.#keyspace.lifecycle.discard(id));
    this.#keyspace.clearResult();
  }
  /** Checks the next few keys, and frees the dead ones. */
  sweep(): void {
    const { index, lifecycle } = this.#keyspace;
    const scan = (cursor: number) =>
      index.tables.scan(index.table, cursor, SWEPT_KEYS, (id) => void lifecycle.discardIfDead(id));
    if (!index.tombstones?.sweep(scan)) index.tombstones = undefined;
  }
}
