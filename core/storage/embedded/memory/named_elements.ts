/**
 * What hashes, sets and sorted sets have in common in memory. A value has one of two forms:
 *
 *     form     for            an element is addressed by
 *     pack     small values   its offset (packs.ts)
 *     table    the others     the handle of its record (hash_table.ts)
 *
 * A change can move a value or convert it. So it returns the new handle, and ends the validity of all elements.
 *
 * Invariant: neither the order nor a scan depends on the form, which replicas can differ in.
 */
import type { Random } from "../../../system/random.ts";
import type { Arena } from "./arena.ts";
import { hashOf } from "./hash.ts";
import { type HashTable, positionOf } from "./hash_table.ts";
import { Packer, Unpacker } from "./packed.ts";
import type { Packs } from "./packs.ts";

/** The memory that refers to a record: its bucket, and its place in an index. */
const REFERENCE_BYTES = 6;

/** One object serves all values of a type. */
export abstract class NamedElements {
  protected readonly packer = new Packer();
  readonly #name = new Unpacker();

  constructor(protected readonly arena: Arena, protected readonly tables: HashTable, readonly packs: Packs) {}

  /** Calls `visit` for each element in the order of replies, until it returns true. Another value may change. */
  abstract visit(value: number, visit: (element: number) => boolean | void): void;
  abstract copy(value: number): number;
  /** See `ValueType.free`. */
  abstract free(value: number, cursor?: number, count?: number): number;
  /** Like `ValueType.relocate`, for a value whose own block has been relocated. */
  abstract relocate(value: number, cursor: number, count: number): number;
  /** The hash table of a value that isn't packed. */
  protected abstract tableOf(value: number): number;

  create(): number {
    return this.packs.create();
  }
  isPacked(value: number): boolean {
    return this.arena.get(value, 0) < 0;
  }
  size(value: number): number {
    return this.isPacked(value) ? this.packs.size(value) : this.tables.size(this.tableOf(value));
  }

  /** Returns the element with the name `bytes[start, end)`; 0 if there is none. */
  find(value: number, bytes: Uint8Array, start = 0, end: number = bytes.length): number {
    if (this.isPacked(value)) return this.findPacked(value, this.packer.set(bytes, start, end));
    return this.tables.find(this.tableOf(value), hashOf(bytes, start, end), bytes, start, end);
  }
  protected findPacked(pack: number, name: Packer): number {
    return this.packs.find(pack, name);
  }
  /** Returns the name of an element, which is borrowed until the next call with the same `into`. */
  name(value: number, element: number, into: Unpacker = this.#name): Unpacker {
    const { arena, tables } = this;
    if (this.isPacked(value)) into.read(arena.bytesOf(value), arena.startOf(value) + element);
    else into.set(arena.bytesOf(element), tables.nameStart(element), tables.nameEnd(element));
    return into;
  }

  /** All elements in the order of replies. */
  all(value: number): number[] {
    const elements: number[] = [];
    this.visit(value, (element) => void elements.push(element));
    return elements;
  }
  protected visitPacked(pack: number, visit: (element: number) => boolean | void): void {
    const { packs } = this;
    for (let entry = packs.start; entry < packs.end(pack) && !visit(entry);) entry = packs.skip(pack, entry);
  }
  /** A random element of a value that isn't empty. */
  random(value: number, random: Random): number {
    const { packs } = this;
    if (!this.isPacked(value)) return this.tables.random(this.tableOf(value), random);
    return packs.skip(value, packs.start, random.below(packs.size(value)));
  }
  /** Like `HashTable.scan`, but `visit` must not change the value. The scan of a pack ends in one call. */
  scan(value: number, cursor: number, count: number, visit: (element: number) => void, step = 1): number {
    if (!this.isPacked(value)) return this.tables.scan(this.tableOf(value), cursor, count, visit, step);
    this.visitPacked(value, (entry) => {
      if (positionOf(hashOf(this.name(value, entry).view())) >= cursor) visit(entry);
    });
    return 0;
  }

  /** Estimates the memory of a value from its first `samples` elements (0 for all). */
  bytesOf(value: number, samples: number): number {
    if (this.isPacked(value)) return this.arena.sizeOf(value);
    let bytes = 0;
    let examined = 0;
    this.scan(value, 0, samples || Infinity, (record) => {
      bytes += this.arena.sizeOf(record);
      examined++;
    });
    return Math.round(this.size(value) * (bytes / Math.max(1, examined) + REFERENCE_BYTES));
  }
}
