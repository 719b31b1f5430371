/**
 * When each watched key last changed, as a primary knows it. The index reads every entry once, before the log drops it,
 * so a watch outlasts any number of writes to other keys.
 *
 * A primary isn't told when a watch ends, so the index forgets keys by itself. That is safe: for a key that it doesn't
 * cover, the log is searched, and entries that are gone count as changes.
 */
import type { Effect, KeyName } from "../../effects/effect.ts";
import type { WatchFilter } from "../../effects/replica_datastore.ts";
import { assert } from "../../lib/assert.ts";
import { encodeLatin1 } from "../../lib/bytes.ts";
import { fnv1a } from "../../lib/fnv1a.ts";
import { type EntryLog, nameOf } from "./entry_log.ts";
import { databasesOf } from "./merge.ts";

/** Limits the memory of the index. It holds about 80,000 short keys. */
export const WATCH_INDEX_BYTES_MAX = 16 * 2 ** 20;
const RECORD_BYTES = 200;
/** A key is forgotten this long after its last WATCH, so that a log without watches isn't read for ever. */
export const WATCH_INDEX_MS = 3_600_000;

/** True if an effect on a key leaves it as it was when it was watched. */
export type IsIgnored = (effect: Effect, wasMissing: boolean) => boolean;

interface Watched extends KeyName {
  readonly hash: number;
  /** The positions of the first and the last WATCH. */
  readonly first: number;
  last: number;
  lastMs: number;
  /** The number of its watches that no transaction has ended yet. */
  open: number;
  /** The position of the last change for a watch that found the key, and for one that didn't. */
  changed: number;
  changedIfMissing: number;
}

export class WatchIndex implements WatchFilter {
  readonly #replica: { readonly log: EntryLog };
  readonly #isIgnored: IsIgnored;
  /** By name, in the order of the last WATCH. */
  readonly #keys = new Map<string, Watched>();
  /** The number of keys with each hash. */
  readonly #hashes = new Map<number, number>();
  #bytes = 0;
  /** The entries up to this position have been read. */
  #end = 0;

  /** The log may only grow and drop entries until the next `clear`. */
  constructor(replica: { readonly log: EntryLog }, isIgnored: IsIgnored) {
    this.#replica = replica;
    this.#isIgnored = isIgnored;
  }

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }
  mayHave(bytes: Uint8Array, start: number, end: number): boolean {
    return this.#hashes.has(hashOf(bytes, start, end));
  }
  clear(): void {
    this.#keys.clear();
    this.#hashes.clear();
    this.#bytes = 0;
  }

  /** Watches keys from the end of the log. */
  add(keys: readonly KeyName[], nowMs: number): void {
    this.catchUp();
    const end = this.#end = this.#replica.log.end;
    for (const { database, key } of keys) {
      const name = nameOf(database, key);
      const known = this.#keys.get(name);
      if (known !== undefined) this.#remove(known);
      const hash = known?.hash ?? hashOf(encodeLatin1(key), 0, key.length);
      const { first = end, open = 0, changed = 0, changedIfMissing = 0 } = known ?? {};
      this.#keys.set(name, {
        database,
        key,
        hash,
        first,
        last: end,
        lastMs: nowMs,
        open: open + 1,
        changed,
        changedIfMissing,
      });
      this.#hashes.set(hash, (this.#hashes.get(hash) ?? 0) + 1);
      this.#bytes += RECORD_BYTES + key.length;
    }
    if (this.#bytes > WATCH_INDEX_BYTES_MAX) this.#forget(() => this.#bytes > 0.9 * WATCH_INDEX_BYTES_MAX);
  }
  /** True if a key was watched after this time, and its transaction may still come and commit. */
  hasOpenSince(ms: number): boolean {
    return this.#keys.values().some(({ open, lastMs }) => open > 0 && lastMs > ms);
  }
  /** To be called regularly, so that no transaction has to read many entries. */
  tick(nowMs: number): void {
    this.#forget(({ lastMs }) => nowMs - lastMs > WATCH_INDEX_MS);
    this.catchUp();
  }
  #forget(isDue: (oldest: Watched) => boolean): void {
    for (const watched of this.#keys.values()) {
      if (!isDue(watched)) return;
      this.#remove(watched);
    }
  }
  #remove({ database, key, hash }: Watched): void {
    assert(this.#keys.delete(nameOf(database, key)), "a key is removed once");
    const count = this.#hashes.get(hash)!;
    if (count === 1) this.#hashes.delete(hash);
    else this.#hashes.set(hash, count - 1);
    this.#bytes -= RECORD_BYTES + key.length;
  }

  /** Reads the new entries. The one at `unchangedAt` has left the keys in `unchanged` as they were. */
  catchUp(unchanged: readonly KeyName[] = [], unchangedAt = 0): void {
    const { log } = this.#replica;
    if (this.#end < log.after || this.#end > log.end) this.clear();
    if (this.isEmpty) return;
    const isFound = (_: number, bytes: Uint8Array, start: number, end: number) => this.mayHave(bytes, start, end);
    log.forEachChange(isFound, this.#end, ({ effects, operations }, position) => {
      const skipped = new Set(
        position === unchangedAt ? unchanged.map(({ database, key }) => nameOf(database, key)) : [],
      );
      for (const effect of new Set([...effects, ...operations])) this.#read(effect, position, skipped);
    });
    this.#end = log.end;
  }
  #read(effect: Effect, position: number, skipped: ReadonlySet<string>): void {
    const found = effect.keys.length === 0
      ? [...this.#keys.values()].filter(({ database }) => !sparesDatabase(effect, database))
      : effect.keys.map((key) => nameOf(effect.database, key)).flatMap((name) =>
        skipped.has(name) ? [] : this.#keys.get(name) ?? []
      );
    for (const watched of new Set(found)) {
      if (!this.#isIgnored(effect, false)) watched.changed = position;
      if (!this.#isIgnored(effect, true)) watched.changedIfMissing = position;
      // All its transactions will abort.
      if (Math.min(watched.changed, watched.changedIfMissing) > watched.last) this.#remove(watched);
    }
  }

  /** True if one of the keys may have changed after the position `since`. */
  hasChanged(keys: readonly KeyName[], since: number, wereMissing: boolean): boolean {
    this.catchUp();
    const unknown: KeyName[] = [];
    for (const name of keys) {
      const watched = this.#keys.get(nameOf(name.database, name.key));
      if (watched !== undefined && watched.open > 0) watched.open--;
      if (watched === undefined || watched.first > since) unknown.push(name);
      else if ((wereMissing ? watched.changedIfMissing : watched.changed) > since) return true;
    }
    return unknown.length > 0 && this.#replica.log.hasChanged(unknown, since, this.ignoredFor(unknown, wereMissing));
  }
  /** The filter for a search of a log. */
  ignoredFor(keys: readonly KeyName[], wereMissing: boolean): (effect: Effect) => boolean {
    return (effect) =>
      (effect.keys.length === 0 && keys.every(({ database }) => sparesDatabase(effect, database))) ||
      this.#isIgnored(effect, wereMissing);
  }
}

/** True if an effect without keys, such as FLUSHDB, changes only other databases. */
function sparesDatabase(effect: Effect, database: number): boolean {
  const changed = databasesOf(effect);
  return changed.length > 0 && changed.every((other) => Number.isInteger(other) && other !== database);
}

/** V8 doesn't allocate integers of 30 bits. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  return fnv1a(bytes, start, end) >>> 2;
}
