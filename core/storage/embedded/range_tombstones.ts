/**
 * Deletes the keys of some ranges of the ring in constant time: those that have moved to another node, or those of a
 * shard that is flushed or resynced. The table of a database isn't ordered by token, so to find them takes a pass
 * over all its keys.
 *
 * A tombstone names the ranges. A key is dead if it is older than a tombstone that covers it. `Keyspace` shows no dead
 * key, and a sweep frees them in the background; then the tombstone is dropped.
 *
 * The file gets only the tombstone. Invariant: nothing is recorded for a dead key. So its last state precedes the
 * tombstone, and compaction, which deletes the oldest segments first, can't bring it back.
 */
import type { KeySelection } from "../../ring/key_selection.ts";
import { IdSet } from "./memory/id_set.ts";
import type { KeyRecords } from "./memory/key_records.ts";

/** Up to this many keys are checked at once. */
export const CHECKED_AT_ONCE = 2000;

interface Tombstone {
  keys: KeySelection;
  /** Tokens can depend on the database, and SWAPDB may move the keys to another one. */
  readonly database: number;
  /** The keys that were created after the tombstone. */
  readonly newer: IdSet;
  /** True if this tombstone and the later ones together cover all ranges of the node. */
  isTotal: boolean;
  /** Where the sweep continues. */
  cursor: number;
}

export class RangeTombstones {
  readonly #records: KeyRecords;
  /** The tombstones, oldest first. */
  readonly #all: Tombstone[] = [];

  constructor(records: KeyRecords) {
    this.#records = records;
  }

  /** `held`: all ranges of the node. `discard` frees a key now. */
  add(keys: KeySelection, held: KeySelection, database: number, discard: (id: number) => void): void {
    // A flush comes range by range. One tombstone for all of them needs only one sweep.
    const last = this.#all.at(-1);
    const union = last?.database === database && last.newer.size <= CHECKED_AT_ONCE && last.keys.union(keys);
    if (union) {
      for (const id of last.newer.values()) if (selects(keys, this.#records, id, database)) discard(id);
      if (!last.keys.includes(keys)) last.cursor = 0;
      last.keys = union;
    } else this.#all.push({ keys, database, newer: new IdSet(), isTotal: false, cursor: 0 });

    let covered: KeySelection | undefined = keys;
    for (const tombstone of this.#all.toReversed()) {
      covered = tombstone.database === database ? covered?.union(tombstone.keys) : undefined;
      if (covered?.includes(held)) tombstone.isTotal = true;
    }
  }

  isDead(id: number): boolean {
    for (const { keys, newer, database } of this.#all) {
      if (!newer.has(id) && selects(keys, this.#records, id, database)) return true;
    }
    return false;
  }
  /** To be called for each key that enters the table. */
  onAdded(id: number): void {
    for (const { newer } of this.#all) newer.add(id);
  }
  /** To be called for each key that leaves the table. */
  onRemoved(id: number): void {
    for (const { newer } of this.#all) newer.delete(id);
  }
  onMoved(id: number, moved: number): void {
    for (const { newer } of this.#all) newer.replace(id, moved);
  }
  /** After all ranges of the node were deleted: the keys that were created since. */
  get survivors(): IdSet | undefined {
    return this.#all.findLast(({ isTotal }) => isTotal)?.newer;
  }

  /** `scan` frees the dead keys in a part of the table, and returns the next cursor. Returns false if none is left. */
  sweep(scan: (cursor: number) => number): boolean {
    const oldest = this.#all[0]!;
    const { cursor } = oldest;
    const next = scan(cursor);
    // Tombstones that have begun together share the pass.
    const swept = this.#all.filter((tombstone) => tombstone.cursor === cursor);
    for (const tombstone of swept) {
      if (next === 0) this.#all.splice(this.#all.indexOf(tombstone), 1);
      else tombstone.cursor = next;
    }
    return this.#all.length > 0;
  }
}

/** True if the key `id` is one of `keys`. */
export function selects(keys: KeySelection, records: KeyRecords, id: number, database: number): boolean {
  return keys.has(records.arena.bytesOf(id), records.nameStart(id), records.nameEnd(id), database);
}
