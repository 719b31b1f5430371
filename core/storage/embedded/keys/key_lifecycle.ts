/**
 * How a key leaves its database, and comes back if a script is undone (undo_log.ts):
 *
 *     in the index --- drop, discard ----------------------------------> freed
 *     in the index --- setAside ---> detached --- the script is kept --> freed
 *     in the index <-- the script is undone --'
 */
import { type KeyStates, recordKey } from "../file/key_state.ts";
import type { ValueReaders } from "../large/value_readers.ts";
import type { LazyRemoval } from "../lazy_removal.ts";
import { type KeyRecords, KeyWord } from "../memory/key_records.ts";
import type { KeyIndex } from "./key_index.ts";

/** The part of `Keyspace` that is needed here. */
interface Owner extends KeyStates {
  readonly id: number;
  readonly readers: ValueReaders;
  clearResult(): void;
}

export class KeyLifecycle {
  readonly #keyspace: Owner;
  readonly #index: KeyIndex;
  readonly #records: KeyRecords;
  readonly #lazyRemoval: LazyRemoval;

  constructor(keyspace: Owner, lazyRemoval: LazyRemoval) {
    this.#keyspace = keyspace;
    this.#index = keyspace.index;
    this.#records = keyspace.records;
    this.#lazyRemoval = lazyRemoval;
  }

  /** Removes and frees a key whose removal is recorded. */
  drop(id: number): void {
    this.#detach(id);
    this.free(id);
  }
  #detach(id: number): void {
    this.#index.unlink(id);
    this.#index.queue.set(id, 0);
    this.#index.setListed(id, false);
    if (this.#keyspace.id === id) this.#keyspace.clearResult();
  }
  /** Frees a key that is in no index, and its value. */
  free(id: number): void {
    if (this.#keyspace.readers.of(id) !== undefined) {
      return this.#keyspace.readers.freeLater(id, this.free.bind(this, id));
    }
    const type = this.#keyspace.types[this.#records.typeOf(id)];
    if (type === undefined || this.#records.isCold(id)) this.#records.freeString(id);
    else this.#lazyRemoval.remove(type, this.#keyspace.valueOf(id));
    this.#records.arena.free(id);
  }
  discardIfDead(id: number): boolean {
    const isDead = this.#index.isDead(id);
    if (isDead) this.discard(id);
    return isDead;
  }
  /** Frees a dead key. */
  discard(id: number): void {
    this.#keyspace.changes.discard(id);
    this.drop(id);
  }

  // ---- Steps for the undo log
  saveCreation(id: number): void {
    this.#keyspace.undo.addCreation(id, () => {
      this.takeBack(id);
      this.free(id);
    });
  }
  /** Like `drop`, while the removal can be undone. */
  setAside(id: number): void {
    this.savePlace(id);
    this.#keyspace.undo.whenKept(() => this.free(id));
    this.#detach(id);
  }
  /** The key is about to leave this database, or to lose its name. */
  savePlace(id: number): void {
    const expiresAt = this.#index.expiryOf(id);
    this.#keyspace.undo.add(id, () => {
      this.#index.link(id);
      this.#records.arena.set(id, KeyWord.Expiry, 0);
      this.#index.queue.set(id, expiresAt);
      this.#index.setListed(id, true);
      this.#revive(id);
    });
  }
  /** For a step that the file can't express: the key is written whole after the last step. */
  recordAnew(id: number): void {
    // A live copy can't express the step either.
    this.#keyspace.readers.renamed(id, id);
    this.#keyspace.changes.remove(id);
    this.#revive(id);
  }
  #revive(id: number): void {
    this.#keyspace.changes.revive(id);
    this.#keyspace.undo.recordLater(id, () => recordKey(this.#keyspace, id));
  }
  /** Undoes the arrival of a key in this database. */
  takeBack(id: number): void {
    this.#keyspace.changes.remove(id);
    this.#keyspace.undo.recordLater(id, undefined);
    this.#detach(id);
  }
}
