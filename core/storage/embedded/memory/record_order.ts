/**
 * The order of the records in a hash table, and how a long chain is searched.
 *
 * The hash has no secret (hash.ts), so a client can choose names that share a bucket. A search that meets a long chain
 * notes every few records of it in an index of shortcuts. Later searches begin at the nearest one, so they take
 * logarithmic time whatever the names are. Shortcuts are only a cache, and can be dropped at any time.
 */
import { compareBytes, NO_BYTES } from "../../../lib/bytes.ts";
import type { Arena } from "./arena.ts";
import { OrderIndex, type Target } from "./order_index.ts";

/** The words at the start of each record. */
export const Link = { Next: 0, Hash: 1, NameLength: 2 } as const;
/** The word of a table with its shortcuts; 0 if it has none. */
export const SHORTCUTS = 5;
/** The distance between shortcuts. Random names never form a chain of this length. */
export const LONG_CHAIN = 32;

/** True if the first of two different hashes is the lower one when their bits are reversed. */
export function comesBefore(hash: number, other: number): boolean {
  const difference = hash ^ other;
  return (hash & difference & -difference) === 0;
}

export class LongChains implements Target {
  readonly #arena: Arena;
  readonly #nameAt: number;
  readonly #order: OrderIndex;
  /** The hash and the name that are searched for. */
  #hash = 0;
  #name: Uint8Array = NO_BYTES;

  constructor(arena: Arena, nameAt: number) {
    this.#arena = arena;
    this.#nameAt = nameAt;
    this.#order = new OrderIndex(arena);
  }

  /** Returns the last record of the chain `head` that comes before this name; 0 if there is none. */
  findPrevious(table: number, head: number, hash: number, name: Uint8Array): number {
    const arena = this.#arena;
    if (arena.get(table, SHORTCUTS) === 0) arena.set(table, SHORTCUTS, this.#order.create());
    this.#hash = hash;
    this.#name = name;
    if (this.compare(head) >= 0) return 0;
    this.#order.seek(arena.get(table, SHORTCUTS), this);
    let previous = this.#order.previous();
    if (previous !== 0) this.#order.next();
    // The shortcut may be in an earlier bucket.
    const [first, found] = [arena.get(head, Link.Hash), arena.get(previous || head, Link.Hash)];
    if (previous === 0 || (found !== first && comesBefore(found, first))) previous = head;
    for (let steps = 1;; steps++) {
      const next = arena.get(previous, Link.Next);
      if (next === 0 || this.compare(next) >= 0) return previous;
      if (steps % LONG_CHAIN === 0) this.#order.insert(next);
      previous = next;
    }
  }
  /** To be called before a record of a table with shortcuts is removed or moved. */
  forget(table: number, hash: number, name: Uint8Array): void {
    this.#hash = hash;
    this.#name = name;
    if (this.#order.find(this.#arena.get(table, SHORTCUTS), this) !== 0) this.#order.remove();
  }
  forgetAll(table: number): void {
    const shortcuts = this.#arena.get(table, SHORTCUTS);
    if (shortcuts !== 0) this.#order.free(shortcuts);
    this.#arena.set(table, SHORTCUTS, 0);
  }

  /** Compares a record with the name that was searched for last. */
  compare(record: number): number {
    const arena = this.#arena;
    const hash = arena.get(record, Link.Hash);
    if (hash !== this.#hash) return comesBefore(hash, this.#hash) ? -1 : 1;
    const start = arena.startOf(record) + this.#nameAt;
    return compareBytes(arena.bytesOf(record), this.#name, start, start + arena.get(record, Link.NameLength));
  }
}
