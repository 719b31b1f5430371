/**
 * Memcached items: a value, the client's flags, an expiry, marks, and a CAS value that changes with every write.
 *
 * `load` stores its result in fields instead of returning an object, because every command begins with it.
 */
import { readFixed, writeFixed } from "../../../lib/binary_codec.ts";
import { copyBytes, NO_BYTES } from "../../../lib/bytes.ts";
import type { Clock } from "../../../system/clock.ts";
import type { Dataset } from "../dataset.ts";
import type { NodeChanges } from "../file/node_changes.ts";
import type { BulkRemoval } from "../keys/bulk_removal.ts";
import type { Keyspace, KeyspaceParts } from "../keyspace.ts";
import type { KeyRecords } from "../memory/key_records.ts";
import type { Usage } from "../memory/usage.ts";
import { KeyType } from "../schema.ts";
import { CAS_AT, FETCHES_MAX, fetchesOf, HEAD_BYTES, MARKS_MASK, recordItem, setItemForm } from "./item_record.ts";

export const ItemMark = {
  /** Invalidated by `md` with flag I: clients may still use the value, and one of them should replace it. */
  Stale: 1,
  /** A client was told to replace the item (flag W of a reply). */
  Won: 2,
  /** The key was sent in base64, and is returned in base64. */
  BinaryKey: 4,
} as const;

/** An expiry in the past. */
export const EXPIRED = 1;
/** A larger exptime is a time since 1970 (doc/protocol.txt of memcached): 30 days. */
const RELATIVE_SECONDS_MAX = 30 * 24 * 60 * 60;
/**
 * CAS values are reserved in the file in blocks of this size. A crash skips the rest of a block, so no value is used
 * twice.
 */
const CAS_BLOCK = 1 << 20;

export class Items {
  /** Id of the item last loaded or stored; 0 if it doesn't exist. */
  id = 0;
  value: Uint8Array = NO_BYTES;
  flags = 0;
  cas = 0;
  marks = 0;
  /** Wall ms since 1970; 0 for never. */
  expiresAt = 0;
  /** Seconds since the previous access. */
  idleSeconds = 0;
  /** If not 0, the CAS value that the primary assigned. Changed items take it instead of a new one. */
  givenCas = 0;

  readonly #keyspace: Keyspace;
  readonly #removal: BulkRemoval;
  readonly #records: KeyRecords;
  readonly #usage: Usage;
  readonly #clock: Clock;
  readonly #expiry: Pick<Clock, "wall">;
  readonly #nodeChanges: NodeChanges;
  /** How often the item last loaded was returned since it was stored, up to `FETCHES_MAX`. */
  #fetches = 0;
  #lastCas = 0;
  /** No CAS value above this is reserved. */
  #casLimit = 0;
  /** Wall ms of a scheduled `flush_all`; 0 for none. */
  #flushAt = 0;

  constructor(
    { keyspace, removal }: Pick<Dataset, "keyspace" | "removal">,
    { records, usage, expiry }: KeyspaceParts,
    clock: Clock,
    nodeChanges: NodeChanges,
  ) {
    this.#expiry = expiry;
    this.#nodeChanges = nodeChanges;
    this.#keyspace = keyspace;
    this.#removal = removal;
    this.#records = records;
    this.#usage = usage;
    this.#clock = clock;
  }

  /** Looks up an item and fills the fields. Returns its id; 0 if the key doesn't exist or has another type. */
  load(key: Uint8Array): number {
    const keyspace = this.#keyspace;
    const id = keyspace.peek(key);
    if (id === 0 || keyspace.type !== KeyType.Item) return this.#clearResult();
    // The keyspace follows Redis, where keys expire 1 ms later. A later lookup removes the item.
    if (keyspace.expiresAt !== 0 && this.#expiry.wall() === keyspace.expiresAt) return this.#clearResult();
    const bytes = this.#records.stringBytes(id);
    const start = this.#records.stringStart(id);
    this.id = id;
    this.value = bytes.slice(start + HEAD_BYTES, start + keyspace.count);
    this.expiresAt = keyspace.expiresAt;
    this.flags = readFixed(bytes, start);
    this.cas = readFixed(bytes, start + CAS_AT);
    this.marks = this.#records.formOf(id) & MARKS_MASK;
    this.#fetches = fetchesOf(id, this.#records);
    this.idleSeconds = this.#usage.idleSecondsOf(this.#records.usageOf(id));
    return id;
  }

  /** The value of the item last loaded was returned to a client since it was stored. */
  get wasFetched(): boolean {
    return this.#fetches > 0;
  }
  /** The item last loaded was accessed, but its value was not returned. */
  touched(): void {
    this.#records.setUsage(this.id, this.#usage.next(this.#records.usageOf(this.id)));
  }
  /** The value of the item last loaded was returned. */
  fetched(): void {
    const isCounted = this.#fetches < FETCHES_MAX;
    if (isCounted) setItemForm(this.id, this.marks, this.#fetches + 1, this.#records);
    this.#keyspace.countUse(this.id, isCounted);
  }

  /** Overwrites the item last loaded, or creates it if it didn't exist. */
  store(key: Uint8Array, value: Uint8Array, flags: number, expiresAt: number, marks: number): void {
    const length = HEAD_BYTES + value.length;
    if (this.id === 0) {
      // The key may have another type.
      this.#keyspace.delete(key);
      this.id = this.#keyspace.createRange(key, 0, key.length, KeyType.Item, length, expiresAt);
    } else if (expiresAt !== this.expiresAt) this.#keyspace.setExpiry(this.id, expiresAt);
    this.flags = flags;
    this.marks = marks;
    this.expiresAt = expiresAt;
    this.#fetches = 0;
    this.overwrite(value);
    this.touched();
  }

  /** Changes only the value of the item last loaded. */
  overwrite(value: Uint8Array): void {
    this.cas = this.#nextCas();
    this.value = value;
    this.#write(value);
  }
  #write(value: Uint8Array): void {
    this.#records.replaceString(this.id, HEAD_BYTES + value.length);
    const start = this.#records.stringStart(this.id) + HEAD_BYTES;
    copyBytes(value, 0, value.length, this.#records.stringBytes(this.id), start);
    this.#writeHead();
  }

  /** Sets the marks of the item last loaded. */
  mark(marks: number, changeCas = false): void {
    if (changeCas) this.cas = this.#nextCas();
    this.marks = marks;
    this.#writeHead();
  }

  #writeHead(): void {
    const bytes = this.#records.stringBytes(this.id);
    const start = this.#records.stringStart(this.id);
    writeFixed(this.flags, bytes, start);
    writeFixed(this.cas, bytes, start + CAS_AT);
    setItemForm(this.id, this.marks, this.#fetches, this.#records);
    recordItem(this.id, this.#keyspace.index.expiryOf(this.id), this.#records, this.#keyspace.changes);
  }

  /** Sets the expiry of the item last loaded. */
  expireAt(expiresAt: number): void {
    this.#keyspace.setExpiry(this.id, expiresAt);
    this.expiresAt = expiresAt;
  }

  remove(id: number): void {
    this.#keyspace.remove(id);
    this.#clearResult();
  }

  /** Removes all keys, now or at wall ms `at`. A later call replaces the scheduled time. */
  flush(at = 0): void {
    if (at === 0) this.#removal.clear();
    this.scheduleFlush(at);
  }
  /** Schedules `flush_all` for the Unix time `at` in ms; 0 cancels it. */
  scheduleFlush(at: number): void {
    this.#flushAt = at;
    this.record();
    this.#clearResult();
  }

  /** Runs a scheduled flush that is due. Must be called before every command. */
  flushIfDue(): void {
    if (this.#flushAt !== 0 && this.#clock.wall() >= this.#flushAt) this.flush();
  }

  /** Converts the exptime of a command to wall ms: 0 for never, EXPIRED if it is in the past. */
  expiryOf(exptime: number): number {
    if (exptime === 0) return 0;
    if (exptime < 0) return EXPIRED;
    const now = this.#clock.wall();
    const expiresAt = exptime > RELATIVE_SECONDS_MAX ? exptime * 1000 : now + exptime * 1000;
    return expiresAt <= now ? EXPIRED : expiresAt;
  }

  /** The next CAS value is above this one. */
  raiseCas(cas: number): void {
    this.#lastCas = Math.max(this.#lastCas, cas);
  }
  #nextCas(): number {
    this.raiseCas(this.givenCas);
    if (++this.#lastCas > this.#casLimit) {
      this.#casLimit = this.#lastCas + CAS_BLOCK;
      this.record();
    }
    return this.givenCas || this.#lastCas;
  }

  // ---- The file
  /** Records the CAS limit and the scheduled flush, which aren't stored with any item. */
  record(): void {
    if (this.#casLimit > 0 || this.#flushAt > 0) this.#nodeChanges.itemMetadata(this.#casLimit, this.#flushAt);
  }
  get metadata(): { readonly casLimit: number; readonly flushAt: number } {
    return { casLimit: this.#casLimit, flushAt: this.#flushAt };
  }
  restoreMetadata(casLimit: number, flushAt: number): void {
    this.#casLimit = this.#lastCas = casLimit;
    this.#flushAt = flushAt;
  }
  /** Creates or replaces an item as the file has it, without an expiry. */
  restore(key: Uint8Array, value: Uint8Array, flags: number, marks: number, cas: number): void {
    this.#keyspace.delete(key);
    this.id = this.#keyspace.createRange(key, 0, key.length, KeyType.Item, HEAD_BYTES + value.length);
    this.flags = flags;
    this.marks = marks;
    this.cas = cas;
    this.#write(value);
    this.#clearResult();
  }

  #clearResult(): 0 {
    this.id = 0;
    this.value = NO_BYTES;
    this.flags = 0;
    this.cas = 0;
    this.marks = 0;
    this.expiresAt = 0;
    this.idleSeconds = 0;
    this.#fetches = 0;
    return 0;
  }
}
