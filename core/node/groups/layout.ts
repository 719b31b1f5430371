/** Where the sampled keys and requests are with certain groups, and what that adds to each shard. */
import type { AutomaticGroup, AutomaticGroups } from "../../contracts/automatic_groups.ts";
import { encodeLatin1 } from "../../lib/bytes.ts";
import { memoized } from "../../lib/memoized.ts";
import { GroupIndex } from "../../ring/group_index.ts";
import type { KeyHash } from "../../ring/hash/mod.ts";
import type { Use } from "./proposals.ts";

/** The hashed part of a sampled key, and the number and the total size of the keys that it stands for. */
export interface Stored {
  readonly database: number;
  readonly name: string;
  readonly keys: number;
  readonly bytes: number;
}

export interface Traffic {
  readonly groups: AutomaticGroups;
  readonly uses: readonly Use[];
  readonly hash: KeyHash;
  /** Returns the index of a token's shard. Undefined for a single shard, which is planned as if it were halved. */
  readonly rangeOf: ((token: number) => number) | undefined;
  /** The number of moves in the last ten minutes. */
  readonly recentMoves: number;
}
export interface Observed extends Traffic {
  readonly stored: readonly Stored[];
  /** For each shard, the bytes that its fullest node can still take. */
  readonly free: readonly number[];
}

/** A name that occurs in the samples or the census. */
export interface Item {
  readonly index: number;
  readonly database: number;
  readonly part: Uint8Array;
  /** Its token without groups. */
  readonly token: number;
  keys: number;
  bytes: number;
  /** Requests per second. The keys of a request share it. */
  rate: number;
}
interface Place {
  readonly token: number;
  readonly group: AutomaticGroup | undefined;
}

/** What groups add to a shard, compared with spreading their keys. Negative if they relieve it. */
export interface Excess {
  bytes: number;
  /** These two omit the largest and the busiest key of each group, because a single key can't be spread. */
  divisibleBytes: number;
  divisibleRate: number;
}

/** An id with fewer of its group's names is one of many. Those even out, although their sample doesn't. */
const LARGE_ID = { names: 4, share: 0.05 };

const itemsOf = memoized(({ uses, stored, hash }: Observed) => {
  const byName = new Map<string, Item>();
  const itemOf = (database: number, name: string) => {
    const id = `${database} ${name}`;
    if (!byName.has(id)) {
      const part = encodeLatin1(name);
      const token = hash(part, 0, part.length);
      byName.set(id, { index: byName.size, database, part, token, keys: 0, bytes: 0, rate: 0 });
    }
    return byName.get(id)!;
  };
  const byUse = new Map(uses.map((use) => [use, use.names.map((name) => itemOf(use.database, name))]));
  for (const [{ rate, pair }, own] of byUse) {
    // A pair repeats requests that may have been sampled by themselves.
    if (pair === undefined) { for (const item of own) item.rate += rate / own.length; }
  }
  for (const { database, name, keys, bytes } of stored) {
    const item = itemOf(database, name);
    item.keys += keys;
    item.bytes += bytes;
  }
  return { all: [...byName.values()], byUse };
});

export function sumOf<T>(all: readonly T[], valueOf: (one: T, index: number) => number): number {
  return all.reduce((sum, one, index) => sum + valueOf(one, index), 0);
}

export class Layout {
  readonly items: readonly Item[];
  readonly #byUse: ReadonlyMap<Use, readonly Item[]>;
  readonly #places: readonly Place[];
  readonly #byGroup: ReadonlyMap<AutomaticGroup | undefined, readonly Item[]>;
  #excess: readonly Excess[] | undefined;

  constructor(readonly observed: Observed, readonly groups: AutomaticGroups = observed.groups) {
    ({ all: this.items, byUse: this.#byUse } = itemsOf(observed));
    const index = new GroupIndex(groups, observed.hash);
    this.#places = this.items.map(({ part, database, token }) => {
      const group = index.find(part, 0, part.length, database);
      if (typeof group?.place !== "string") return { group, token: group?.place ?? token };
      return { group, token: index.tokenOf(part, 0, part.length, database) };
    });
    this.#byGroup = Map.groupBy(this.items, ({ index }) => this.#places[index]!.group);
  }

  get isSingleRange(): boolean {
    return this.observed.rangeOf === undefined;
  }
  get ranges(): number[] {
    return this.isSingleRange ? [0, 1] : [...this.observed.free.keys()];
  }
  rangeAt(token: number): number {
    return this.observed.rangeOf?.(token) ?? token >>> 31;
  }
  rangeOf({ index }: Item): number {
    return this.rangeAt(this.#places[index]!.token);
  }
  itemsOf(group: AutomaticGroup): readonly Item[] {
    return this.#byGroup.get(group) ?? [];
  }
  without(group: AutomaticGroup): Layout {
    return new Layout(this.observed, this.groups.filter((other) => other !== group));
  }

  /** True for a cross-shard request, or for one that a split of the single shard may turn into one. */
  readonly isApart = (use: Use): boolean => {
    if (use.names.length < 2 || use.isBatch) return false;
    const items = this.#byUse.get(use)!;
    const ownerOf = (item: Item) => this.isSingleRange ? this.#places[item.index]!.token : this.rangeOf(item);
    const first = ownerOf(items[0]!);
    return items.some((item) => ownerOf(item) !== first);
  };
  /** The group without which a request's keys could be apart. */
  readonly groupServing = (use: Use): AutomaticGroup | undefined => {
    const places = this.#byUse.get(use)!.map(({ index }) => this.#places[index]!);
    const { group, token } = places[0]!;
    // The other keys of a batch may belong to other requests.
    const needed = Math.max(use.isBatch ? 0 : places.length, use.isPartial ? 1 : 2);
    return places.filter((place) => place.token === token).length >= needed ? group : undefined;
  };

  bytesByRange(items: readonly Item[] = this.items): number[] {
    const sums = this.ranges.map(() => 0);
    for (const item of items) if (item.bytes > 0) sums[this.rangeOf(item)]! += item.bytes;
    return sums;
  }
  get excess(): readonly Readonly<Excess>[] {
    if (this.#excess !== undefined) return this.#excess;
    const excess = this.#excess = this.ranges.map(() => ({ bytes: 0, divisibleBytes: 0, divisibleRate: 0 }));
    for (const together of this.groups.flatMap((group) => this.#clustersOf(group))) {
      const largest = together.reduce((a, b) => b.bytes > a.bytes ? b : a);
      const busiest = together.reduce((a, b) => b.rate > a.rate ? b : a);
      const add = (range: Excess, item: Item, share: number) => {
        range.bytes += share * item.bytes;
        if (item !== largest) range.divisibleBytes += share * item.bytes;
        if (item !== busiest) range.divisibleRate += share * item.rate;
      };
      for (const item of together) {
        add(excess[this.rangeOf(item)]!, item, 1);
        // The halves are equal, and the noise of a sample must not choose between them.
        if (this.isSingleRange) { for (const half of excess) add(half, item, -0.5); }
        else add(excess[this.rangeAt(item.token)]!, item, -1);
      }
    }
    return excess;
  }
  /** The sets of names to which a group gives one token. */
  #clustersOf(group: AutomaticGroup): (readonly Item[])[] {
    const own = this.itemsOf(group);
    const namesMin = typeof group.place === "number" ? 1 : Math.max(LARGE_ID.names, LARGE_ID.share * own.length);
    return [...Map.groupBy(own, ({ index }) => this.#places[index]!.token).values()]
      .filter(({ length }) => length >= namesMin);
  }
}
