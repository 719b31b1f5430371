/** Gives keys another name, another database, or another place in memory. */
import { recordKey } from "../file/key_state.ts";
import { hashOf } from "../memory/hash.ts";
import { type KeyRecords, KeyWord } from "../memory/key_records.ts";
import type { Keyspace, KeyspaceParts } from "../keyspace.ts";
import type { KeyIndex } from "./key_index.ts";

export class KeyMoves {
  readonly #keyspace: Keyspace;
  readonly #index: KeyIndex;
  readonly #records: KeyRecords;
  readonly #parts: KeyspaceParts;

  constructor(keyspace: Keyspace, parts: KeyspaceParts) {
    this.#keyspace = keyspace;
    this.#index = keyspace.index;
    this.#records = parts.records;
    this.#parts = parts;
  }

  /** Renames the key `id` and removes the key that had the new name. The key's id changes. */
  rename(id: number, newName: Uint8Array): void {
    const replaced = this.#keyspace.find(newName);
    if (replaced === id) return;
    this.#keyspace.load(id);
    if (replaced !== 0) this.#keyspace.remove(replaced);
    this.#keyspace.changes.rename(id, newName);
    if (this.#keyspace.undo.isActive) this.#keyspace.lifecycle.savePlace(id);
    this.#adopt(this.#keyspace, id, newName);
  }
  /** Replaces the key `name` by the key `id` of `STAGING_DATABASE`. */
  install(staging: Keyspace, id: number, name: Uint8Array): void {
    staging.load(id);
    this.#keyspace.delete(name);
    staging.changes.install(id, this.#keyspace.changes, name);
    this.#adopt(staging, id, name);
  }
  /** Gives the key `id` of `source` a free name in this database. */
  #adopt(source: Keyspace, id: number, newName: Uint8Array): void {
    const value = this.#records.isString(id) ? 0 : this.#keyspace.valueOf(id);
    source.index.unlink(id);
    source.index.setListed(id, false);
    const renamed = this.#records.rename(id, hashOf(newName), newName);
    this.#index.link(renamed);
    const { arena } = this.#records;
    arena.set(renamed, KeyWord.Usage, arena.get(id, KeyWord.Usage));
    this.#index.queue.set(renamed, source.index.expiryOf(id));
    source.index.queue.set(id, 0);
    if (!this.#records.isString(id)) this.#keyspace.setValue(renamed, value);
    this.#index.setListed(renamed, true);
    this.#keyspace.readers.renamed(id, renamed);
    if (this.#keyspace.undo.isActive) this.#saveRenaming(id, renamed);
    else this.#freeRecord(id);
    this.#keyspace.clearResult();
  }
  #saveRenaming(id: number, renamed: number): void {
    this.#keyspace.undo.whenKept(() => this.#freeRecord(id));
    this.#keyspace.undo.add(renamed, () => {
      this.#keyspace.lifecycle.takeBack(renamed);
      // The handle of a list changes with its elements.
      if (!this.#records.isString(id)) this.#keyspace.setValue(id, this.#keyspace.valueOf(renamed));
      else this.#records.moveString(renamed, id);
      this.#keyspace.readers.renamed(renamed, id);
      this.#freeRecord(renamed);
    });
  }
  /** Frees a record and its string, but not a collection. */
  #freeRecord(id: number): void {
    if (this.#records.isString(id)) this.#records.freeString(id);
    this.#records.arena.free(id);
  }

  /** Copies the key `id` of `source` with its expiry. The name must not exist in this database. */
  copy(source: Keyspace, id: number, name: Uint8Array): void {
    const value = this.#keyspace.types[this.#records.typeOf(id)]?.copy(source.valueOf(id));
    const copy = this.#records.copy(id, hashOf(name), name);
    this.#index.link(copy);
    if (this.#keyspace.undo.isActive) this.#keyspace.lifecycle.saveCreation(copy);
    if (value !== undefined) this.#keyspace.setValue(copy, value);
    this.#records.setUsage(copy, this.#parts.usage.first());
    this.#index.queue.set(copy, source.index.expiryOf(id));
    this.#index.setListed(copy, true);
    recordKey(this.#keyspace, copy);
    this.#keyspace.clearResult();
  }

  /** Moves the key `id` of `source` to this database, where its name must not exist. It keeps its id. */
  move(source: Keyspace, id: number): void {
    source.changes.move(id, this.#keyspace.changes);
    if (this.#keyspace.undo.isActive) {
      source.lifecycle.savePlace(id);
      this.#keyspace.undo.add(id, () => this.#keyspace.lifecycle.takeBack(id));
    }
    const expiresAt = source.index.expiryOf(id);
    source.index.unlink(id);
    source.index.queue.set(id, 0);
    source.index.setListed(id, false);
    source.clearResult();
    this.#index.link(id);
    this.#index.queue.set(id, expiresAt);
    this.#index.setListed(id, true);
  }

  /** Swaps all keys with another database. */
  swap(other: Keyspace): void {
    this.#keyspace.undo.keepAll();
    this.#keyspace.changes.swap(other.changes);
    this.#index.swap(other.index);
    this.#keyspace.clearResult();
    other.clearResult();
  }

  /** Like `KeyListing.scanIds`, and relocates the table and the records. `visit` gets each key's old and new id. */
  relocateKeys(cursor: number, count: number, visit: (id: number, moved: number) => void): number {
    this.#keyspace.clearResult();
    this.#parts.buffer.deselect();
    this.#index.table = this.#records.arena.relocate(this.#index.table);
    return this.#index.tables.relocate(this.#index.table, cursor, count, (id) => {
      const moved = this.#keyspace.readers.of(id) === undefined
        ? this.#index.tables.relocateRecord(this.#index.table, id)
        : id;
      if (moved !== id) {
        this.#index.queue.onMoved(moved);
        this.#index.tombstones?.onMoved(id, moved);
      }
      visit(id, moved);
    });
  }
}
