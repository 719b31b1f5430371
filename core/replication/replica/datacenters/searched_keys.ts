/** What conflict_search.ts knows of each key. It is outside the heap, because a backlog has millions of keys. */
import { assert } from "../../../lib/assert.ts";
import { NameTable, NO_RECORD } from "../../log/name_table.ts";
import { Rank } from "../../log/ranks.ts";

/** Summary of the changes to a key that are later in the log. Overwrites don't count. */
export interface Found {
  /** The epoch of the first change. */
  readonly epoch: number;
  /**
   * True if the changes come from several datacenters, or if a change of a later epoch was logged before a change of an
   * earlier epoch.
   */
  readonly isMixed: boolean;
  /** True if the order matters for at least one change. */
  readonly hasOrdered: boolean;
  /** The family of commuting changes (the *sum*) that the first change belongs to. */
  readonly sum: string;
  /** The timestamp of the first change, and the lowest of all. */
  readonly timestamp: number;
  readonly oldest: number;
  /** True if the first change is a server's notification that the key has expired. */
  readonly isReport: boolean;
  /** The rank that the value has if the order matters. */
  readonly rank: number;
}

const Field = { epoch: 0, timestamp: 1, oldest: 2, rank: 3, flags: 4 } as const;
const FIELD_COUNT = 5;
/** The index of the sum is above the flags. */
const Flag = { isMixed: 1, hasOrdered: 2, isReport: 4, isTrusted: 8 } as const;
const FLAG_BITS = 4;

/** A map from names to `Found`. */
export class FoundKeys {
  readonly #table = new NameTable(FIELD_COUNT);
  /** There are only a few. */
  readonly #sums: string[] = [];

  get(name: string): Found | undefined {
    const table = this.#table;
    const record = table.findName(name);
    if (record === NO_RECORD) return undefined;
    const flags = table.get(record, Field.flags);
    return {
      epoch: table.get(record, Field.epoch),
      isMixed: (flags & Flag.isMixed) !== 0,
      hasOrdered: (flags & Flag.hasOrdered) !== 0,
      sum: this.#sums[flags >>> FLAG_BITS]!,
      timestamp: table.get(record, Field.timestamp),
      oldest: table.get(record, Field.oldest),
      isReport: (flags & Flag.isReport) !== 0,
      rank: (flags & Flag.isTrusted) !== 0 ? Rank.Trusted : table.get(record, Field.rank),
    };
  }
  set(name: string, { epoch, isMixed, hasOrdered, sum, timestamp, oldest, isReport, rank }: Found): void {
    const table = this.#table;
    const record = recordOf(table, name);
    if (!this.#sums.includes(sum)) this.#sums.push(sum);
    const isTrusted = rank === Rank.Trusted;
    const flags = (isMixed ? Flag.isMixed : 0) | (hasOrdered ? Flag.hasOrdered : 0) | (isReport ? Flag.isReport : 0) |
      (isTrusted ? Flag.isTrusted : 0);
    table.set(record, Field.epoch, epoch);
    table.set(record, Field.timestamp, timestamp);
    table.set(record, Field.oldest, oldest);
    table.set(record, Field.rank, isTrusted ? 0 : rank);
    table.set(record, Field.flags, (this.#sums.indexOf(sum) << FLAG_BITS) | flags);
  }
}

/** A map from names to booleans. */
export class SettledKeys {
  readonly #table = new NameTable(1);

  has(name: string): boolean {
    return this.#table.findName(name) !== NO_RECORD;
  }
  get(name: string): boolean | undefined {
    const record = this.#table.findName(name);
    return record === NO_RECORD ? undefined : this.#table.get(record, 0) === 1;
  }
  set(name: string, value: boolean): void {
    this.#table.set(recordOf(this.#table, name), 0, value ? 1 : 0);
  }
}

function recordOf(table: NameTable, name: string): number {
  const record = table.findName(name, true);
  assert(record !== NO_RECORD, "the names of the searched keys fit into a table");
  return record;
}
