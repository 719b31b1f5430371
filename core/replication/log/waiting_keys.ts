/** A queue of keys with their ranks (ranks.ts). It is outside the heap, because an outage can leave millions to settle. */
import { assert } from "../../lib/assert.ts";
import { NameTable, NO_RECORD } from "./name_table.ts";
import { Rank } from "./ranks.ts";

/** The table has only integers. `kind` is 0 for a key that has left, and otherwise follows the index in `NAMED`. */
const Field = { kind: 0, timestamp: 1 } as const;
const NAMED: readonly number[] = Object.values(Rank);
const TIMESTAMP = NAMED.length + 1;

export class WaitingKeys {
  size = 0;
  #table = new NameTable(2);
  #cursor = NO_RECORD;

  get bytes(): number {
    return this.#table.bytes;
  }
  /** Adds a key that isn't waiting. Returns false if there is no room. */
  add(name: string, rank: number): boolean {
    const record = this.#table.findName(name, true);
    if (record === NO_RECORD) return false;
    assert(this.#rankAt(record) === undefined, "a key waits only once");
    this.#table.set(record, Field.kind, NAMED.indexOf(rank) + 1 || TIMESTAMP);
    if (!NAMED.includes(rank)) this.#table.set(record, Field.timestamp, rank);
    this.size++;
    return true;
  }
  rankOf(name: string): number | undefined {
    return this.#rankAt(this.#table.findName(name));
  }
  #rankAt(record: number): number | undefined {
    const kind = record === NO_RECORD ? 0 : this.#table.get(record, Field.kind);
    return kind === TIMESTAMP ? this.#table.get(record, Field.timestamp) : NAMED[kind - 1];
  }
  /** Removes the key. Returns its rank, or undefined if it wasn't waiting. */
  take(name: string): number | undefined {
    const record = this.#table.findName(name);
    const rank = this.#rankAt(record);
    if (rank === undefined) return undefined;
    this.#table.set(record, Field.kind, 0);
    if (--this.size === 0) [this.#table, this.#cursor] = [new NameTable(2), NO_RECORD];
    return rank;
  }
  /** Looks at the next `count` records, and returns the keys among them that still wait. */
  next(count: number): string[] {
    const names: string[] = [];
    while (count-- > 0 && (this.#cursor = this.#table.next(this.#cursor)) !== NO_RECORD) {
      if (this.#rankAt(this.#cursor) !== undefined) names.push(this.#table.nameOf(this.#cursor));
    }
    return names;
  }
}
