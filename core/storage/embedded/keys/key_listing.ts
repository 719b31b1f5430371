/** Scans and samples the keys of a database. No method shows a dead key (range_tombstones.ts). */
import { ByteList } from "../../../lib/byte_list.ts";
import type { Glob } from "../../../lib/glob.ts";
import type { KeyRecords } from "../memory/key_records.ts";
import type { KeyType } from "../schema.ts";
import type { Keyspace, KeyspaceParts } from "../keyspace.ts";
import type { KeyIndex } from "./key_index.ts";

/** `randomKey` gives up after this many expired keys, because there may be no live ones. Redis does the same. */
const HIDDEN_KEYS_MAX = 100;

export class KeyListing {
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

  /** Calls `visit` for about `count` random keys, or random ones with an expiry. */
  sample(count: number, onlyExpiring: boolean, visit: (id: number) => void): void {
    const { random } = this.#parts;
    visit = this.#onlyLive(visit);
    if (onlyExpiring) {
      for (let i = 0; i < count && this.#index.queue.size > 0; i++) {
        visit(this.#index.queue.keyAt(1 + random.below(this.#index.queue.size)));
      }
    } else if (this.#index.size() > 0) {
      // Start at a random key, not a random position: a resync fills the table in order, so most positions can be
      // empty.
      this.#index.tables.scan(
        this.#index.table,
        this.#index.tables.positionOf(this.#index.tables.random(this.#index.table, random)),
        count,
        visit,
      );
    }
  }

  /** A random key, or undefined if there is none. */
  randomKey(): Uint8Array | undefined {
    for (let hidden = 0; hidden < HIDDEN_KEYS_MAX; hidden++) {
      const id = this.#index.tables.random(this.#index.table, this.#parts.random);
      if (id === 0) return undefined;
      const key = this.#records.nameOf(id);
      if (this.#keyspace.peek(key) !== 0) return key;
    }
    // After a flush, nearly all keys of the table are dead.
    const survivors = this.#index.tombstones?.survivors?.values().take(HIDDEN_KEYS_MAX);
    return survivors?.map((id) => this.#records.nameOf(id)).find((key) => this.#keyspace.peek(key) !== 0);
  }

  /** The names of all keys, without expired ones. The keyspace must not change during the iteration. */
  *keys(): Generator<Uint8Array> {
    // After a flush, the table can have millions of dead keys.
    const survivors = this.#index.tombstones?.survivors;
    if (survivors !== undefined) {
      for (const id of survivors.values()) if (!this.#isHidden(id)) yield this.#records.nameOf(id);
      return;
    }
    for (
      let id = this.#index.tables.first(this.#index.table);
      id !== 0;
      id = this.#index.tables.next(this.#index.table, id)
    ) {
      if (!this.#isHidden(id)) yield this.#records.nameOf(id);
    }
  }

  /** Those of `keys` that match a pattern. */
  matching(glob: Glob): ByteList {
    const { records } = this.#keyspace;
    const names = new ByteList();
    const visit = (id: number) => {
      const bytes = records.arena.bytesOf(id), start = records.nameStart(id), end = records.nameEnd(id);
      if (glob.matches(bytes, start, end) && !this.#isHidden(id)) names.bulk(bytes, start, end);
    };
    const survivors = this.#index.tombstones?.survivors;
    if (survivors === undefined) this.#index.tables.forEach(this.#index.table, visit);
    else survivors.values().forEach(visit);
    return names;
  }

  /**
   * Calls `visit` for about `count` keys from `cursor` on, without expired ones. Returns the next cursor, a multiple
   * of `step`; 0 at the end.
   */
  scan(cursor: number, count: number, visit: (key: Uint8Array, type: KeyType) => void, step = 1): number {
    return this.#index.tables.scan(this.#index.table, cursor, count, (id) => {
      if (!this.#isHidden(id)) visit(this.#records.nameOf(id), this.#records.typeOf(id));
    }, step);
  }

  /** Like `scan`, but visits the ids of the keys, including expired ones. `visit` may remove the key. */
  scanIds(cursor: number, count: number, visit: (id: number) => void): number {
    return this.#index.tables.scan(this.#index.table, cursor, count, this.#onlyLive(visit));
  }

  #isHidden(id: number): boolean {
    if (this.#index.isDead(id)) return true;
    const expiresAt = this.#index.expiryOf(id);
    const { expiry } = this.#parts;
    if (expiresAt !== 0 && expiry.wall() > expiresAt) return true;
    return this.#records.hasExpiringFields(id) &&
      this.#index.fields.countExpired(id, expiry.wall()) === this.#records.sizeOf(id);
  }
  /** Returns a visitor that frees dead keys, and passes the others on. */
  #onlyLive(visit: (id: number) => void): (id: number) => void {
    return this.#index.tombstones === undefined
      ? visit
      : (id) => void (this.#keyspace.lifecycle.discardIfDead(id) || visit(id));
  }
}
