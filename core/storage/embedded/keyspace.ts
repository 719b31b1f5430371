/**
 * Looks up, creates, changes and removes single keys of one database, of every type. The other jobs are in keys/:
 *
 *     KeyListing   BulkRemoval   KeyMoves      scans and samples; flushes and sweeps; renames, copies and moves
 *                   Keyspace
 *                 KeyLifecycle                 frees a key, or brings it back when a script is undone
 *                   KeyIndex                   the hash table and the expiry times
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
import type { Random } from "../../system/random.ts";
import { CommandError, wrongType } from "./command_error.ts";
import { type Expiry, ExpiryMode } from "./expiry.ts";
import type { ChangeBuffer } from "./file/change_buffer.ts";
import { Changes } from "./file/changes.ts";
import { restore } from "./file/key_state.ts";
import { KeyIndex } from "./keys/key_index.ts";
import { KeyLifecycle } from "./keys/key_lifecycle.ts";
import type { ValueReaders } from "./large/value_readers.ts";
import type { LazyRemoval } from "./lazy_removal.ts";
import { hashOf } from "./memory/hash.ts";
import { EXPIRING_HASH, type KeyRecords, KeyWord, TYPE_MASK } from "./memory/key_records.ts";
import { type Usage, USAGE_MASK } from "./memory/usage.ts";
import type { ValueType } from "./memory/value_type.ts";
import type { KeyType } from "./schema.ts";
import type { UndoLog } from "./undo_log.ts";

/** Expired fields are removed and reported this many at a time. */
const FIELDS_AT_ONCE = 1000;
/** A lookup removes at most this many expired fields, unless a write could see the others. */
const FIELDS_PER_LOOKUP = 3000;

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
  readonly index: KeyIndex;
  readonly lifecycle: KeyLifecycle;
  readonly #database: number;
  readonly #parts: KeyspaceParts;

  /** `database` is the database number. */
  constructor(database: number, parts: KeyspaceParts) {
    this.#database = database;
    this.#parts = parts;
    this.records = parts.records;
    this.undo = parts.undo;
    this.readers = parts.readers;
    this.index = new KeyIndex(parts.records);
    this.lifecycle = new KeyLifecycle(this, parts.lazyRemoval);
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
    if (usage.countsUses || this.#usage !== usage.seconds) this.countUse(id, false);
    return id;
  }
  /** Counts a use of the key `id`. `isNews`: other replicas should hear of it even if the key's usage stays the same. */
  countUse(id: number, isNews: boolean): void {
    const { records } = this;
    const { usage } = this.#parts;
    const old = records.usageOf(id);
    const next = usage.next(old);
    records.setUsage(id, next);
    if (usage.reads.isOn && usage.isReading && (isNews || next !== old || usage.repeatsRead)) {
      usage.reads.add(this.#database, records.arena.get(id, KeyWord.Hash));
    }
  }
  /** Like `find`, but doesn't count as a use of the key. */
  peek(key: Uint8Array): number {
    return this.#lookUp(key, 0, key.length);
  }
  /** How long the key last found had been idle before the lookup. */
  get idleSeconds(): number {
    return this.#parts.usage.idleSecondsOf(this.#usage);
  }
  /** Forgets the key last found, whose id may no longer be valid. */
  clearResult(): 0 {
    this.id = 0;
    this.type = 0;
    this.expiresAt = 0;
    this.count = 0;
    return 0;
  }

  #lookUp(bytes: Uint8Array, start: number, end: number): number {
    const { index } = this;
    let id = index.tables.find(index.table, hashOf(bytes, start, end), bytes, start, end);
    if (index.tombstones !== undefined && this.lifecycle.discardIfDead(id)) id = 0;
    const { usage } = this.#parts;
    const isCounted = usage.isReading && this.#database !== LOCKS_DATABASE;
    if (id === 0) {
      if (isCounted) usage.misses++;
      return this.clearResult();
    }
    const { arena } = this.records;
    const words = arena.wordsOf(id);
    const first = arena.firstWordOf(id);
    const queued = words[first + KeyWord.Expiry]!;
    const expiresAt = queued === 0 ? 0 : index.queue.timeAt(queued);
    if (queued !== 0 && this.#parts.expiry.wall() > expiresAt) {
      if (isCounted) usage.misses++;
      this.#expire(id, bytes.subarray(start, end));
      return this.clearResult();
    }
    if (isCounted) usage.hits++;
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
    this.index.fields.hide(0, now);
    if (this.index.fields.nextExpiry(id) >= now) return id;
    const expired = this.index.fields.countExpired(id, now);
    const left = this.count - expired;
    const hides = this.#hidesExpired(id);
    const removed = hides ? 0 : this.#removeFields(id, now, expired);
    if (left === 0) return this.clearResult();
    if (removed === expired || !(usage.isReading || hides)) return id;
    this.index.fields.hide(id, now);
    this.count = left;
    return id;
  }
  /** Returns how many of the `expired` fields it has removed. */
  #removeFields(id: number, now: number, expired: number): number {
    const { expiry, usage } = this.#parts;
    const { count, index: { fields } } = this;
    const key = this.records.nameOf(id);
    const isMany = expired > FIELDS_PER_LOOKUP;
    let removed = 0;
    const named: Uint8Array[] | undefined = expiry.namesFields() ? [] : undefined;
    if (isMany && expired === count && named === undefined) {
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
        if (named !== undefined) { for (const name of names) named.push(name.slice()); }
      };
      const visible = !isMany || expired === count ? undefined : usage.isReading ? [] : expiry.visibleFields();
      if (visible !== undefined) report(fields.removeIfExpired(id, now, visible));
      const wanted = visible === undefined ? expired : FIELDS_PER_LOOKUP;
      while (removed < wanted) report(fields.removeExpired(id, now, FIELDS_AT_ONCE));
      this.setCount(id, count - removed);
    }
    expiry.expiredFields += removed;
    expiry.onFieldsExpired?.(this.#database, key, expired === count, named ?? []);
    return removed;
  }

  #hidesExpired(id: number): boolean {
    const { expiry, usage } = this.#parts;
    const hides = expiry.mode === ExpiryMode.Hide || (usage.isReading && (expiry.isHeld || this.isAway(id)));
    if (hides) expiry.hidden++;
    return hides;
  }
  /** True if the key's home is another datacenter, or is changing. */
  isAway(id: number): boolean {
    return this.#parts.expiry.homes?.away?.has(this.records.nameOf(id), this.#database) === true;
  }

  /** True if the key must not be evicted, because the cluster version doesn't allow that away from its home. */
  isPinned(id: number): boolean {
    return this.#parts.expiry.homes?.evictsAway !== true && this.isAway(id);
  }

  /** A lookup has found that the key has expired. `key`: its name. */
  #expire(id: number, key: Uint8Array): void {
    if (this.#hidesExpired(id)) return;
    const { onRemoved, onExpired, onDropped } = this.#parts.expiry;
    this.remove(id);
    this.#parts.expiry.expired++;
    onRemoved?.(this.#database, key);
    onExpired?.(this.#database, key);
    onDropped?.(this.#database, key);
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
    this.index.link(id);
    if (this.undo.isActive) this.lifecycle.saveCreation(id);
    if (expiresAt !== 0) this.index.queue.set(id, expiresAt);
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
    if (this.undo.covers(id)) this.#saveExpiry(id, this.index.expiryOf(id));
    this.index.queue.set(id, expiresAt);
    if (this.id === id) this.expiresAt = expiresAt;
    this.changes.expire(id, expiresAt);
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
    if (this.undo.isActive) this.lifecycle.setAside(id);
    else this.lifecycle.drop(id);
  }

  /** Removes `key`. Returns true if it existed. */
  delete(key: Uint8Array): boolean {
    const id = this.find(key);
    if (id === 0) return false;
    this.remove(id);
    return true;
  }

  // ---- Steps for the undo log
  #saveLength(id: number, count: number): void {
    this.undo.add(id, () => this.setLength(id, count));
  }
  #saveExpiry(id: number, expiresAt: number): void {
    this.undo.add(id, () => this.setExpiry(id, expiresAt));
  }
}
