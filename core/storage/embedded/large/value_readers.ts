/**
 * A large collection is read in steps, between which clients may change it. The data types tell its readers about each
 * change before they make it, and a reader uses that in one of two ways:
 *
 *     live copy      ends with the value that the key has at the last step     compaction, resync (live_copy.ts)
 *     frozen read    ends with the value that the key had at the first step    backup, feed (frozen_read.ts)
 *
 * A value that has a reader stays in memory, even if its key is removed.
 */
import type { End } from "../data_types/packed_list.ts";

/** A hidden database, in which copies are assembled until they replace their keys. */
export const STAGING_DATABASE = 1025;

export interface ValueReader {
  /** Called before an element of a hash, set or sorted set is added, changed or removed. `name` is borrowed. */
  onElement?(name: Uint8Array, isRemoved: boolean): void;
  /** Called after the last field of a hash, which was just added, has moved before the field `later`. */
  onMoved?(later: Uint8Array): void;
  /** Called before `removed` elements of a list or stream, `offset` elements from `end`, are replaced by `added`. */
  onSplice?(end: End, offset: number, removed: number, added: number): void;
  /** Called when the key has lost its name. `id` now stands for the value. */
  onDetached(id: number): void;
  close(): void;
}

/** The readers of one value. */
class Readers {
  readonly all = new Set<ValueReader>();
  /** Frees the value, if its key has been removed. */
  free: (() => void) | undefined;

  onElement(name: Uint8Array, isRemoved = false): void {
    for (const reader of this.all) reader.onElement!(name, isRemoved);
  }
  onMoved(later: Uint8Array): void {
    for (const reader of this.all) reader.onMoved?.(later);
  }
  onSplice(end: End, offset: number, removed: number, added: number): void {
    if (removed + added === 0) return;
    for (const reader of this.all) reader.onSplice!(end, offset, removed, added);
  }
}

/** The readers of an engine's values, by the ids of their keys. */
export class ValueReaders {
  readonly #byId = new Map<number, Readers>();

  /** `unitBytes` scales all sizes, so that a simulation needs few elements (`FileSystem.unitBytes`). */
  constructor(readonly unitBytes: number) {}

  of(id: number): Pick<Readers, "onElement" | "onMoved" | "onSplice"> | undefined {
    return this.#byId.size === 0 ? undefined : this.#byId.get(id);
  }
  add(id: number, reader: ValueReader): void {
    if (!this.#byId.has(id)) this.#byId.set(id, new Readers());
    this.#byId.get(id)!.all.add(reader);
  }
  remove(id: number, reader: ValueReader): void {
    const readers = this.#byId.get(id);
    if (!readers?.all.delete(reader) || readers.all.size > 0) return;
    this.#byId.delete(id);
    readers.free?.();
  }

  renamed(id: number, newId: number): void {
    const readers = this.#byId.get(id);
    if (readers === undefined) return;
    this.#byId.delete(id);
    this.#byId.set(newId, readers);
    for (const reader of readers.all) reader.onDetached(newId);
  }
  /** Calls `free` when the last reader of a removed key has closed. */
  freeLater(id: number, free: () => void): void {
    const readers = this.#byId.get(id)!;
    readers.free = free;
    for (const reader of readers.all) reader.onDetached(id);
  }
  /** Closes all readers, because the arena is about to be cleared. */
  clear(): void {
    const all = [...this.#byId.values()].flatMap((readers) => [...readers.all]);
    this.#byId.clear();
    for (const reader of all) reader.close();
  }
}
