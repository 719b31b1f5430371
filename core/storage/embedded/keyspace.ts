/**
 * The keys of one database, of every type: lookup, creation, removal and expiry.
 *
 *     HashTable     finds the record of a key by its name (memory/hash_table.ts)
 *     KeyRecords    the fields of the record (memory/key_records.ts)
 *     ExpiryQueue   the keys that expire, the next one first
 *     TimedNames    the hashes with fields that expire, the next one first
 *
 * An expired key is removed by the first lookup that finds it, or by the expiry sweep (`ExpirySweep`). Commands
 * therefore never see an expired key. The same goes for the fields of a hash, and a hash whose fields have all expired
 * doesn't exist. Ordered replication handles expiry differently (expiry.ts).
 *
 * The table can also have dead keys, which no method shows (range_tombstones.ts).
 *
 * `find` stores its result in fields instead of returning an object, because nearly every command begins with it.
 */
import { LOCKS_DATABASE } from "../../effects/locks.ts";
import { assert } from "../../lib/assert.ts";
import { ByteList } from "../../lib/byte_list.ts";
import type { Glob } from "../../lib/glob.ts";
import type { KeySelection } from "../../ring/key_selection.ts";
import type { Random } from "../../system/random.ts";
import { CommandError, wrongType } from "./command_error.ts";
import { type Expiry, ExpiryMode } from "./expiry.ts";
import type { ChangeBuffer } from "./file/change_buffer.ts";
import { Changes } from "./file/changes.ts";
import { recordKey, restore } from "./file/key_state.ts";
import type { ValueReaders } from "./large/value_readers.ts";
import type { LazyRemoval } from "./lazy_removal.ts";
import { ExpiryQueue } from "./memory/expiry_queue.ts";
import { hashOf } from "./memory/hash.ts";
import { HashTable } from "./memory/hash_table.ts";
import { EXPIRING_FIELDS, EXPIRING_HASH, type KeyRecords, KeyWord, NAME_AT, TYPE_MASK } from "./memory/key_records.ts";
import { TimedNames } from "./memory/timed_names.ts";
import { type Usage, USAGE_MASK } from "./memory/usage.ts";
import type { ValueType } from "./memory/value_type.ts";
import { CHECKED_AT_ONCE, RangeTombstones } from "./range_tombstones.ts";
import { KeyType } from "./schema.ts";
import type { UndoLog } from "./undo_log.ts";

/** `randomKey` gives up after this many expired keys, because there may be no live ones. Redis does the same. */
const HIDDEN_KEYS_MAX = 100;
/** Expired fields are removed and reported this many at a time. */
const FIELDS_AT_ONCE = 1000;
/** A lookup removes at most this many expired fields, unless a write could see the others. */
const FIELDS_PER_LOOKUP = 3000;
/** Keys that one step of the sweep checks. */
const SWEPT_KEYS = 32;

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

/** What the databases of an engine share. */
export interface KeyspaceParts {
  readonly records: KeyRecords;
  readonly lazyRemoval: LazyRemoval;
  readonly readers: ValueReaders;
  readonly buffer: ChangeBuffer;
  readonly undo: UndoLog;
  readonly usage: Usage;
  readonly expiry: Expiry;
  readonly random: Random;
}

export class Keyspace {
  /** Id of the key last found or created: the handle of its record. All four fields are 0 if it doesn't exist. */
  id = 0;
  type: KeyType | 0 = 0;
  /** Wall ms since 1970; 0 for never. */
  expiresAt = 0;
  /** Number of elements, or bytes of a string. */
  count = 0;

  /** The usage of the key last found. */
  #usage = 0;

  /** Records every change of a key. */
  readonly changes: Changes;
  readonly undo: UndoLog;
  /** To be told about each change of a collection before it is made. */
  readonly readers: ValueReaders;
  /** What is known about a key besides its expiry. */
  readonly records: KeyRecords;
  /** The implementation of each KeyType; undefined for strings and Memcached items. */
  readonly types: (ValueType | undefined)[] = [];
  /** Set with the type of hashes. */
  fields!: ExpiringFields;
  readonly #database: number;
  readonly #parts: KeyspaceParts;
  readonly tables: HashTable;
  /** The handle of this database's table. */
  table: number;
  #queue: ExpiryQueue;
  readonly #timedNames: TimedNames;
  /** A set of `#timedNames`: the hashes with fields that expire, each with the time of its next one. */
  #expiringHashes = 0;
  /** Undefined unless the table may have dead keys. */
  #tombstones: RangeTombstones | undefined;

  /** `database` is the database number. */
  constructor(database: number, parts: KeyspaceParts) {
    this.#database = database;
    this.#parts = parts;
    this.records = parts.records;
    this.undo = parts.undo;
    this.readers = parts.readers;
    this.tables = new HashTable(parts.records.arena, NAME_AT);
    this.table = this.tables.create();
    this.#queue = new ExpiryQueue(parts.records.arena);
    this.#timedNames = new TimedNames(parts.records.arena);
    this.changes = new Changes(parts.buffer, database, parts.records);
  }

  // ---- Lookups
  /**
   * Looks up `key` and fills `id`, `type`, `expiresAt` and `count`. Returns the id; 0 if there is no such key. Throws
   * WRONGTYPE if `type` is given and the key has another one.
   */
  find(key: Uint8Array, type: KeyType | 0 = 0): number {
    return this.findRange(key, 0, key.length, type);
  }
  /** Like `find`, for the key `bytes[start, end)`. */
  findRange(bytes: Uint8Array, start: number, end: number, type: KeyType | 0 = 0): number {
    const id = this.#lookUp(bytes, start, end);
    if (id === 0) return 0;
    if (type !== 0 && this.type !== type) throw new CommandError(wrongType);
    const { usage } = this.#parts;
    if (usage.countsUses || this.#usage !== usage.seconds) this.records.setUsage(id, usage.next(this.#usage));
    return id;
  }
  /** Like `find`, but doesn't count as a use of the key. */
  peek(key: Uint8Array): number {
    return this.#lookUp(key, 0, key.length);
  }
  /** How long the key last found had been idle before the lookup. */
  get idleSeconds(): number {
    return this.#parts.usage.idleSecondsOf(this.#usage);
  }
  /** The id of a key, even if it has expired; 0 if there is none. Changes nothing. */
  idOf(key: Uint8Array): number {
    const id = this.tables.find(this.table, hashOf(key, 0, key.length), key, 0, key.length);
    return this.#isDead(id) ? 0 : id;
  }

  #lookUp(bytes: Uint8Array, start: number, end: number): number {
    let id = this.tables.find(this.table, hashOf(bytes, start, end), bytes, start, end);
    if (this.#tombstones !== undefined && this.#discardIfDead(id)) id = 0;
    const { usage } = this.#parts;
    if (usage.isReading && this.#database !== LOCKS_DATABASE) {
      if (id === 0) usage.misses++;
      else usage.hits++;
    }
    if (id === 0) return this.#clearResult();
    const { arena } = this.records;
    const words = arena.wordsOf(id);
    const first = arena.firstWordOf(id);
    const index = words[first + KeyWord.Expiry]!;
    const expiresAt = index === 0 ? 0 : this.#queue.timeAt(index);
    if (index !== 0 && this.#parts.expiry.wall() > expiresAt) {
      this.#expire(id, bytes.subarray(start, end));
      return this.#clearResult();
    }
    this.id = id;
    const kind = words[first + KeyWord.Kind]!;
    this.type = (kind & TYPE_MASK) as KeyType;
    this.expiresAt = expiresAt;
    this.count = words[first + KeyWord.Size]!;
    this.#usage = words[first + KeyWord.Usage]! & USAGE_MASK;
    return kind === EXPIRING_HASH ? this.#expireFields(id) : id;
  }

  /**
   * Removes or hides the expired fields of the hash that a lookup has found. Returns 0 if no other field is left. A
   * write removes all that it can see, because the replicas that replay the write ignore expiry times.
   */
  #expireFields(id: number): number {
    const { expiry, usage } = this.#parts;
    const now = expiry.wall();
    this.fields.hide(0, now);
    if (this.fields.nextExpiry(id) >= now) return id;
    const expired = this.fields.countExpired(id, now);
    const left = this.count - expired;
    const removed = this.#hidesExpired ? 0 : this.#removeFields(id, now, expired);
    if (left === 0) return this.#clearResult();
    if (removed === expired || !(usage.isReading || this.#hidesExpired)) return id;
    this.fields.hide(id, now);
    this.count = left;
    return id;
  }
  /** Returns how many of the `expired` fields it has removed. */
  #removeFields(id: number, now: number, expired: number): number {
    const { expiry, usage } = this.#parts;
    const { count, fields } = this;
    const key = this.records.nameOf(id);
    const isMany = expired > FIELDS_PER_LOOKUP;
    let removed = 0;
    if (isMany && expired === count) {
      this.remove(id);
      expiry.onRemoved?.(this.#database, key);
      expiry.onDropped?.(this.#database, key);
      removed = expired;
    } else {
      const report = (names: readonly Uint8Array[]) => {
        if (names.length === 0) return;
        expiry.onFieldsRemoved?.(this.#database, key, names);
        expiry.onDropped?.(this.#database, key, names);
        removed += names.length;
      };
      const visible = !isMany ? undefined : usage.isReading ? [] : expiry.visibleFields();
      if (visible !== undefined) report(fields.removeIfExpired(id, now, visible));
      const wanted = visible === undefined ? expired : FIELDS_PER_LOOKUP;
      while (removed < wanted) report(fields.removeExpired(id, now, FIELDS_AT_ONCE));
      this.setCount(id, count - removed);
    }
    expiry.onFieldsExpired?.(this.#database, key, expired === count);
    return removed;
  }

  get #hidesExpired(): boolean {
    const { expiry, usage } = this.#parts;
    return expiry.mode === ExpiryMode.Hide || (expiry.isPaused && usage.isReading);
  }

  /** A lookup has found that the key has expired. `key`: its name. */
  #expire(id: number, key: Uint8Array): void {
    if (this.#hidesExpired) return;
    const { onRemoved, onExpired, onDropped } = this.#parts.expiry;
    this.remove(id);
    this.#parts.expiry.expired++;
    onRemoved?.(this.#database, key);
    onExpired?.(this.#database, key);
    onDropped?.(this.#database, key);
  }

  /** Number of keys, including expired ones that were not removed yet, and dead ones unless all ranges were removed. */
  size(): number {
    return this.#tombstones?.survivors?.size ?? this.tables.size(this.table);
  }
  /** Makes room for `size` keys in an empty database. */
  reserve(size: number): void {
    this.tables.reserve(this.table, size);
  }
  /** Number of keys with an expiry. */
  countExpiring(): number {
    return Math.min(this.#queue.size, this.size());
  }
  /** The number of hashes with fields that expire. */
  countExpiringHashes(): number {
    return this.#timedNames.size(this.#expiringHashes);
  }

  /** Calls `visit` for about `count` random keys, or random ones with an expiry. */
  sample(count: number, onlyExpiring: boolean, visit: (id: number) => void): void {
    const { random } = this.#parts;
    visit = this.#onlyLive(visit);
    if (onlyExpiring) {
      for (let i = 0; i < count && this.#queue.size > 0; i++) {
        visit(this.#queue.keyAt(1 + random.below(this.#queue.size)));
      }
    } else if (this.size() > 0) {
      // Start at a random key, not a random position: a resync fills the table in order, so most positions can be
      // empty.
      this.tables.scan(this.table, this.tables.positionOf(this.tables.random(this.table, random)), count, visit);
    }
  }

  /** A random key, or undefined if there is none. */
  randomKey(): Uint8Array | undefined {
    for (let hidden = 0; hidden < HIDDEN_KEYS_MAX; hidden++) {
      const id = this.tables.random(this.table, this.#parts.random);
      if (id === 0) return undefined;
      const key = this.records.nameOf(id);
      if (this.peek(key) !== 0) return key;
    }
    // After a flush, nearly all keys of the table are dead.
    const survivors = this.#tombstones?.survivors?.values().take(HIDDEN_KEYS_MAX);
    return survivors?.map((id) => this.records.nameOf(id)).find((key) => this.peek(key) !== 0);
  }

  /** The names of all keys, without expired ones. The keyspace must not change during the iteration. */
  *keys(): Generator<Uint8Array> {
    // After a flush, the table can have millions of dead keys.
    const survivors = this.#tombstones?.survivors;
    if (survivors !== undefined) {
      for (const id of survivors.values()) if (!this.#isHidden(id)) yield this.records.nameOf(id);
      return;
    }
    for (let id = this.tables.first(this.table); id !== 0; id = this.tables.next(this.table, id)) {
      if (!this.#isHidden(id)) yield this.records.nameOf(id);
    }
  }

  /** Those of `keys` that match a pattern. */
  matching(glob: Glob): ByteList {
    const { records } = this;
    const names = new ByteList();
    const visit = (id: number) => {
      const bytes = records.arena.bytesOf(id), start = records.nameStart(id), end = records.nameEnd(id);
      if (glob.matches(bytes, start, end) && !this.#isHidden(id)) names.bulk(bytes, start, end);
    };
    const survivors = this.#tombstones?.survivors;
    if (survivors === undefined) this.tables.forEach(this.table, visit);
    else survivors.values().forEach(visit);
    return names;
  }

  /**
   * Calls `visit` for about `count` keys from `cursor` on, without expired ones. Returns the next cursor, a multiple
   * of `step`; 0 at the end.
   */
  scan(cursor: number, count: number, visit: (key: Uint8Array, type: KeyType) => void, step = 1): number {
    return this.tables.scan(this.table, cursor, count, (id) => {
      if (!this.#isHidden(id)) visit(this.records.nameOf(id), this.records.typeOf(id));
    }, step);
  }

  /** Like `scan`, but visits the ids of the keys, including expired ones. `visit` may remove the key. */
  scanIds(cursor: number, count: number, visit: (id: number) => void): number {
    return this.tables.scan(this.table, cursor, count, this.#onlyLive(visit));
  }

  #isHidden(id: number): boolean {
    if (this.#isDead(id)) return true;
    const expiresAt = this.expiryOf(id);
    const { expiry } = this.#parts;
    if (expiresAt !== 0 && expiry.wall() > expiresAt) return true;
    return this.records.hasExpiringFields(id) &&
      this.fields.countExpired(id, expiry.wall()) === this.records.sizeOf(id);
  }
  /** When the key expires: wall ms, 0 for never. */
  expiryOf(id: number): number {
    const index = this.records.arena.get(id, KeyWord.Expiry);
    return index === 0 ? 0 : this.#queue.timeAt(index);
  }

  // ---- Creation and changes
  /**
   * Creates a collection whose key doesn't exist. The command must add elements and call `setCount` before it ends.
   * `value`: a handle of its ValueType.
   */
  create(key: Uint8Array, type: KeyType, expiresAt = 0, value: number = this.types[type]?.create() ?? 0): number {
    const id = this.createRange(key, 0, key.length, type, 0, expiresAt);
    this.setValue(id, value);
    this.changes.create(id, type, expiresAt);
    return id;
  }
  /**
   * Creates the key `bytes[start, end)`, which doesn't exist, for a string of `length` bytes. The caller writes it, and
   * records it in `changes`.
   */
  createRange(bytes: Uint8Array, start: number, end: number, type: KeyType, length: number, expiresAt = 0): number {
    const usage = this.#parts.usage.first();
    const id = this.records.create(hashOf(bytes, start, end), bytes, start, end, type, length, usage);
    this.#link(id);
    if (this.undo.isActive) this.#saveCreation(id);
    if (expiresAt !== 0) this.#queue.set(id, expiresAt);
    this.id = id;
    this.type = type;
    this.expiresAt = expiresAt;
    this.count = length;
    return id;
  }

  /** The value of a collection. */
  valueOf(id: number): number {
    const { arena } = this.records;
    const words = arena.wordsOf(id);
    const first = arena.firstWordOf(id);
    if (words[first + KeyWord.Kind]! >= 0) return words[first + KeyWord.Value]!;
    // The value is only in the file.
    restore(this, id, this.#database);
    return arena.get(id, KeyWord.Value);
  }
  /** Reads a value that is only in the file. That can fail, so a command calls this before it changes anything. */
  load(id: number): void {
    if (id === 0 || !this.records.isCold(id)) return;
    if (this.records.isString(id)) this.records.stringStart(id);
    else restore(this, id, this.#database);
  }
  setValue(id: number, value: number): void {
    this.records.arena.set(id, KeyWord.Value, value);
  }

  /** Sets the element count of a collection. Removes the key if the count is 0. */
  setCount(id: number, count: number): void {
    assert(count >= 0, "a collection has at least 0 elements");
    if (count === 0) this.remove(id);
    else this.setLength(id, count);
  }
  /** Sets the number of entries of a stream, which can be empty. */
  setLength(id: number, count: number): void {
    if (this.undo.covers(id)) this.#saveLength(id, this.records.sizeOf(id));
    this.records.arena.set(id, KeyWord.Size, count);
    if (this.id === id) this.count = count;
  }

  /** `expiresAt`: wall ms since 1970, 0 for never. */
  setExpiry(id: number, expiresAt: number): void {
    if (this.undo.covers(id)) this.#saveExpiry(id, this.expiryOf(id));
    this.#queue.set(id, expiresAt);
    if (this.id === id) this.expiresAt = expiresAt;
    this.changes.expire(id, expiresAt);
  }

  /** Notes when the next field of a hash expires: wall ms, 0 for never. */
  setFieldExpiry(id: number, expiresAt: number): void {
    this.records.setForm(id, expiresAt === 0 ? 0 : EXPIRING_FIELDS);
    this.#expiringHashes = this.#timedNames.set(this.#expiringHashes, this.records.nameOf(id), expiresAt);
  }
  /** To be called when a key gets its name in this database, and before it loses it. */
  #setListed(id: number, isListed: boolean): void {
    if (!this.records.hasExpiringFields(id)) return;
    const expiresAt = isListed ? this.fields.nextExpiry(id) : 0;
    this.#expiringHashes = this.#timedNames.set(this.#expiringHashes, this.records.nameOf(id), expiresAt);
  }

  /** Replaces `key` by a collection of `count` elements with this value. Without elements, the key is only removed. */
  replace(key: Uint8Array, type: KeyType, value: number, count: number): void {
    this.delete(key);
    if (count === 0) return void this.types[type]!.free(value);
    const id = this.create(key, type, 0, value);
    this.setLength(id, count);
    if (this.changes.count()) this.types[type]!.record(id, count);
  }

  // ---- Removal
  /** Removes a key and its value. */
  remove(id: number): void {
    this.changes.remove(id);
    if (this.undo.isActive) this.#setAside(id);
    else this.#drop(id);
  }
  #drop(id: number): void {
    this.#detach(id);
    this.#free(id);
  }
  #detach(id: number): void {
    this.#unlink(id);
    this.#queue.set(id, 0);
    this.#setListed(id, false);
    if (this.id === id) this.#clearResult();
  }
  #free(id: number): void {
    if (this.readers.of(id) !== undefined) return this.readers.freeLater(id, this.#free.bind(this, id));
    const type = this.types[this.records.typeOf(id)];
    if (type === undefined || this.records.isCold(id)) this.records.freeString(id);
    else this.#parts.lazyRemoval.remove(type, this.valueOf(id));
    this.records.arena.free(id);
  }

  /** Removes `key`. Returns true if it existed. */
  delete(key: Uint8Array): boolean {
    const id = this.find(key);
    if (id === 0) return false;
    this.remove(id);
    return true;
  }

  /** Removes every key. The memory of many keys is freed later. */
  clear(): void {
    this.undo.keepAll();
    this.changes.clear();
    this.#parts.lazyRemoval.remove(this, this.table);
    this.#parts.lazyRemoval.remove(this.#timedNames, this.#expiringHashes);
    this.forget();
  }
  /** Frees the keys of a table that no database has any more, as `ValueType.free` does. */
  free(table: number, cursor = 0, count = Infinity): number {
    const next = this.tables.scan(table, cursor, count, (id) => this.#free(id));
    if (next === 0) this.tables.free(table);
    return next;
  }
  /** The arena was cleared, and with it all keys. */
  forget(): void {
    this.table = this.tables.create();
    this.#queue.clear();
    this.#expiringHashes = 0;
    this.#tombstones = undefined;
    this.#clearResult();
  }

  /** Up to `limit` expired keys, and as many hashes with expired fields. */
  expiredKeys(limit: number): Uint8Array[] {
    const now = this.#parts.expiry.wall();
    const keys = this.#queue.before(now, limit).map((id) => this.records.nameOf(id));
    return [...keys, ...this.#timedNames.before(this.#expiringHashes, now, limit)];
  }
  /**
   * Removes up to `limit` expired keys, the next ones first, and expired fields of as many hashes. Returns the
   * higher of the two numbers.
   */
  removeExpired(limit: number): number {
    const now = this.#parts.expiry.wall();
    const { onExpired, onDropped } = this.#parts.expiry;
    let removed = 0;
    for (; removed < limit && this.#queue.size > 0 && this.#queue.timeAt(1) < now; removed++) {
      const id = this.#queue.keyAt(1);
      if (this.#discardIfDead(id)) continue;
      const key = (onExpired ?? onDropped) === undefined ? undefined : this.records.nameOf(id);
      this.remove(id);
      this.#parts.expiry.expired++;
      onExpired?.(this.#database, key!);
      onDropped?.(this.#database, key!);
    }
    const hashes = this.#timedNames.before(this.#expiringHashes, now, limit);
    const { usage } = this.#parts;
    const { hits, misses } = usage;
    // Expire the fields as a read would, but without counting hits and misses.
    usage.isReading = true;
    for (const key of hashes) this.peek(key);
    Object.assign(usage, { hits, misses, isReading: false });
    return Math.max(removed, hashes.length);
  }

  // ---- Dead keys
  /** True if a pass over the whole table would keep clients waiting. */
  get isLarge(): boolean {
    return this.tables.size(this.table) > CHECKED_AT_ONCE;
  }
  get needsSweep(): boolean {
    return this.#tombstones !== undefined;
  }
  /** Removes `keys` at once; `sweep` frees them. `held`: the keys of all ranges of this node. */
  removeLazily(keys: KeySelection, held: KeySelection): void {
    if (keys.isEverything) return this.clear();
    this.undo.keepAll();
    this.changes.removeRanges(keys.encode());
    this.#tombstones ??= new RangeTombstones(this.records);
    this.#tombstones.add(keys, held, this.#database, (id) => this.#discard(id));
    this.#clearResult();
  }
  /** Checks the next few keys, and frees the dead ones. */
  sweep(): void {
    if (!this.#tombstones?.sweep((cursor) => this.scanIds(cursor, SWEPT_KEYS, () => {}))) this.#tombstones = undefined;
  }
  #isDead(id: number): boolean {
    return id !== 0 && this.#tombstones?.isDead(id) === true;
  }
  #discardIfDead(id: number): boolean {
    const isDead = this.#isDead(id);
    if (isDead) this.#discard(id);
    return isDead;
  }
  #discard(id: number): void {
    this.changes.discard(id);
    this.#drop(id);
  }
  /** Returns a visitor that frees dead keys, and passes the others on. */
  #onlyLive(visit: (id: number) => void): (id: number) => void {
    return this.#tombstones === undefined ? visit : (id) => void (this.#discardIfDead(id) || visit(id));
  }

  // ---- Defragmentation
  /** Like `scanIds`, and relocates the table and the records. `visit` gets each key's old and new id. */
  relocateKeys(cursor: number, count: number, visit: (id: number, moved: number) => void): number {
    this.#clearResult();
    this.#parts.buffer.deselect();
    this.table = this.records.arena.relocate(this.table);
    return this.tables.relocate(this.table, cursor, count, (id) => {
      const moved = this.readers.of(id) === undefined ? this.tables.relocateRecord(this.table, id) : id;
      if (moved !== id) {
        this.#queue.onMoved(moved);
        this.#tombstones?.onMoved(id, moved);
      }
      visit(id, moved);
    });
  }
  /** Like `ValueType.relocate`, for the list of hashes with fields that expire. */
  relocateExpiringHashes(cursor: number, count: number): number {
    this.#expiringHashes = this.records.arena.relocate(this.#expiringHashes);
    return this.#timedNames.relocate(this.#expiringHashes, cursor, count);
  }

  // ---- Names and databases
  /** Renames the key `id` and removes the key that had the new name. The key's id changes. */
  rename(id: number, newName: Uint8Array): void {
    const replaced = this.find(newName);
    if (replaced === id) return;
    this.load(id);
    if (replaced !== 0) this.remove(replaced);
    this.changes.rename(id, newName);
    if (this.undo.isActive) this.#savePlace(id);
    this.#adopt(this, id, newName);
  }
  /** Replaces the key `name` by the key `id` of `STAGING_DATABASE`. */
  install(staging: Keyspace, id: number, name: Uint8Array): void {
    staging.load(id);
    this.delete(name);
    staging.changes.install(id, this.changes, name);
    this.#adopt(staging, id, name);
  }
  /** Gives the key `id` of `source` a free name in this database. */
  #adopt(source: Keyspace, id: number, newName: Uint8Array): void {
    const value = this.records.isString(id) ? 0 : this.valueOf(id);
    source.#unlink(id);
    source.#setListed(id, false);
    const renamed = this.records.rename(id, hashOf(newName), newName);
    this.#link(renamed);
    const { arena } = this.records;
    arena.set(renamed, KeyWord.Usage, arena.get(id, KeyWord.Usage));
    this.#queue.set(renamed, source.expiryOf(id));
    source.#queue.set(id, 0);
    if (!this.records.isString(id)) this.setValue(renamed, value);
    this.#setListed(renamed, true);
    this.readers.renamed(id, renamed);
    if (this.undo.isActive) this.#saveRenaming(id, renamed);
    else this.#freeRecord(id);
    this.#clearResult();
  }
  /** Frees a record and its string, but not a collection. */
  #freeRecord(id: number): void {
    if (this.records.isString(id)) this.records.freeString(id);
    this.records.arena.free(id);
  }

  /** Copies the key `id` of `source` with its expiry. The name must not exist in this database. */
  copy(source: Keyspace, id: number, name: Uint8Array): void {
    const value = this.types[this.records.typeOf(id)]?.copy(source.valueOf(id));
    const copy = this.records.copy(id, hashOf(name), name);
    this.#link(copy);
    if (this.undo.isActive) this.#saveCreation(copy);
    if (value !== undefined) this.setValue(copy, value);
    this.records.setUsage(copy, this.#parts.usage.first());
    this.#queue.set(copy, source.expiryOf(id));
    this.#setListed(copy, true);
    recordKey(this, copy);
    this.#clearResult();
  }

  /** Moves the key `id` of `source` to this database, where its name must not exist. It keeps its id. */
  move(source: Keyspace, id: number): void {
    source.changes.move(id, this.changes);
    if (this.undo.isActive) {
      source.#savePlace(id);
      this.undo.add(id, () => this.#takeBack(id));
    }
    const expiresAt = source.expiryOf(id);
    source.#unlink(id);
    source.#queue.set(id, 0);
    source.#setListed(id, false);
    source.#clearResult();
    this.#link(id);
    this.#queue.set(id, expiresAt);
    this.#setListed(id, true);
  }

  /** Swaps all keys with another database. */
  swap(other: Keyspace): void {
    this.undo.keepAll();
    this.changes.swap(other.changes);
    [this.table, other.table] = [other.table, this.table];
    [this.#tombstones, other.#tombstones] = [other.#tombstones, this.#tombstones];
    [this.#queue, other.#queue] = [other.#queue, this.#queue];
    [this.#expiringHashes, other.#expiringHashes] = [other.#expiringHashes, this.#expiringHashes];
    this.#clearResult();
    other.#clearResult();
  }

  // ---- Steps for the undo log
  #saveLength(id: number, count: number): void {
    this.undo.add(id, () => this.setLength(id, count));
  }
  #saveExpiry(id: number, expiresAt: number): void {
    this.undo.add(id, () => this.setExpiry(id, expiresAt));
  }
  #saveCreation(id: number): void {
    this.undo.addCreation(id, () => {
      this.#takeBack(id);
      this.#free(id);
    });
  }
  #saveRenaming(id: number, renamed: number): void {
    this.undo.whenKept(() => this.#freeRecord(id));
    this.undo.add(renamed, () => {
      this.#takeBack(renamed);
      // The handle of a list changes with its elements.
      if (!this.records.isString(id)) this.setValue(id, this.valueOf(renamed));
      else this.records.moveString(renamed, id);
      this.readers.renamed(renamed, id);
      this.#freeRecord(renamed);
    });
  }
  #setAside(id: number): void {
    this.#savePlace(id);
    this.undo.whenKept(() => this.#free(id));
    this.#detach(id);
  }
  /** The key is about to leave this database, or to lose its name. */
  #savePlace(id: number): void {
    const expiresAt = this.expiryOf(id);
    this.undo.add(id, () => {
      this.#link(id);
      this.records.arena.set(id, KeyWord.Expiry, 0);
      this.#queue.set(id, expiresAt);
      this.#setListed(id, true);
      this.#revive(id);
    });
  }
  /** For a step that the file can't express: the key is written whole after the last step. */
  recordAnew(id: number): void {
    // A live copy can't express the step either.
    this.readers.renamed(id, id);
    this.changes.remove(id);
    this.#revive(id);
  }
  #revive(id: number): void {
    this.changes.revive(id);
    this.undo.recordLater(id, () => recordKey(this, id));
  }
  #takeBack(id: number): void {
    this.changes.remove(id);
    this.undo.recordLater(id, undefined);
    this.#detach(id);
  }

  #link(id: number): void {
    this.tables.add(this.table, id);
    this.#tombstones?.onAdded(id);
  }
  #unlink(id: number): void {
    this.tables.remove(this.table, id);
    this.#tombstones?.onRemoved(id);
  }
  #clearResult(): 0 {
    this.id = 0;
    this.type = 0;
    this.expiresAt = 0;
    this.count = 0;
    return 0;
  }
}
