/** Turns keys into tokens. */
import { encode, encodeLatin1, equalBytes, NO_BYTES } from "../lib/bytes.ts";
import type { Neighbors } from "../contracts/spanning.ts";
import { hashByName, type KeyHash } from "./hash/mod.ts";
import type { AutomaticGroup, AutomaticGroups } from "../contracts/automatic_groups.ts";
import {
  allGroups,
  automaticOf,
  type GroupName,
  type KeyGroup,
  type KeyGroups,
  MOVING,
  usesAutomatic,
} from "../contracts/key_groups.ts";
import { GroupIndex } from "./group_index.ts";
import { rangeOf, type ReplicaSetTable } from "./replica_set.ts";

/** Gives the keys with a prefix, or those of a database, one token. */
export interface PlacementRule {
  readonly database: number | undefined;
  /** Empty for a database. */
  readonly prefix: Uint8Array;
  readonly token: number;
  /** True while the group is being formed or dissolved. Its keys then have no common token (key_groups.ts). */
  readonly isMoving: boolean;
}

/** All that is needed to find the tokens of keys in automatic groups. */
export interface AutomaticPlacement {
  readonly groups: AutomaticGroups;
  /** During a regrouping: the next groups, and the last token and the turn of each range (`ReplicaSetTable`). */
  readonly move:
    | { readonly groups: AutomaticGroups; readonly ends: readonly number[]; readonly turns: readonly number[] }
    | undefined;
}

export class Partitioner {
  /** The placement rules; the first that matches a key applies. The array is replaced when the rules change. */
  rules: readonly PlacementRule[];
  /** True if a database is kept together, so that keys with the same name can have different owners. */
  hasDatabaseRule = false;
  /** Undefined without automatic groups. They apply to the keys that no rule matches. */
  automatic: AutomaticPlacement | undefined;
  #index: GroupIndex | undefined;
  /** The index of the next groups, during a regrouping. */
  #nextIndex: GroupIndex | undefined;
  /** Returns the token for the hashed part of a key. */
  #place: (bytes: Uint8Array, start: number, end: number, database: number) => number;
  readonly #hash: KeyHash;
  readonly #tagOpen: number;
  readonly #tagClose: number;
  readonly #configured: readonly PlacementRule[];

  /**
   * `hashTag` is two characters: if a key contains both, only the part between them is hashed. If a key begins with one
   * of `prefixes`, only the prefix is hashed.
   */
  constructor(hash: KeyHash, readonly hashTag?: string, prefixes: readonly string[] = []) {
    this.#hash = this.#place = hash;
    this.#tagOpen = hashTag?.charCodeAt(0) ?? -1;
    this.#tagClose = hashTag?.charCodeAt(1) ?? -1;
    this.rules = this.#configured = prefixes.map((prefix) => ruleOf(this.groupOf(prefix), false));
  }

  /** The value of the option `hash`. */
  get hashName(): string {
    return Object.entries(hashByName).find(([, hash]) => hash === this.#hash)![0];
  }

  groupOf(name: GroupName): KeyGroup {
    const bytes = encode(typeof name === "number" ? `${name} database` : name);
    return { name, token: this.#hash(bytes, 0, bytes.length) };
  }
  /** To be called with each ring change that changes the groups. A regrouping needs the new ring's `table`. */
  useGroups(groups: KeyGroups | undefined, table?: Pick<ReplicaSetTable, "ends" | "turns">): void {
    const rules = allGroups(groups).map((group) => ruleOf(group, group.name === groups!.moving?.name));
    this.rules = [...rules, ...this.#configured];
    this.hasDatabaseRule = [...rules, ...automaticOf(groups), ...groups?.nextAutomatic ?? []]
      .some(({ database }) => database !== undefined);
    const move = groups?.nextAutomatic && { groups: groups.nextAutomatic, ends: [...table!.ends], turns: table!.turns };
    this.useAutomatic(usesAutomatic(groups) ? { groups: automaticOf(groups), move } : undefined);
  }
  useAutomatic(placement: AutomaticPlacement | undefined): void {
    this.automatic = placement;
    const index = this.#index = placement && new GroupIndex(placement.groups, this.#hash);
    this.#place = index === undefined ? this.#hash : index.tokenOf.bind(index);
    this.#nextIndex = undefined;
    if (placement?.move === undefined) return;
    const { groups, turns } = placement.move;
    const [next, ends] = [new GroupIndex(groups, this.#hash), Uint32Array.from(placement.move.ends)];
    this.#nextIndex = next;
    this.#place = (bytes, start, end, database) => {
      const from = index!.tokenOf(bytes, start, end, database);
      const to = next.tokenOf(bytes, start, end, database);
      return from === to ? from : turns[rangeOf(ends, to)]! * MOVING + from;
    };
  }

  /** True if a rule or an automatic group keeps this database together, or is gathering or spreading it. */
  groupsDatabase(database: number): boolean {
    return this.rules.some((rule) => rule.database === database) ||
      [this.#index, this.#nextIndex].some((index) => index?.ofDatabase(database) !== undefined);
  }

  /** Returns the token of the key `bytes[start, end)`. A key whose hash tag is empty is hashed whole. */
  tokenOf(bytes: Uint8Array, start: number, end: number, database: number): number {
    if (this.rules.length === 0) return this.#hashOf(bytes, start, end, database);
    let turn = 0;
    for (const rule of this.rules) {
      if (!fits(rule, bytes, start, end, database)) continue;
      if (!rule.isMoving) return turn + rule.token;
      turn = MOVING;
    }
    return turn + this.#hashOf(bytes, start, end, database);
  }
  #hashOf(bytes: Uint8Array, start: number, end: number, database: number): number {
    if (this.#tagOpen >= 0) {
      let open = start;
      while (open < end && bytes[open] !== this.#tagOpen) open++;
      let close = open + 1;
      while (close < end && bytes[close] !== this.#tagClose) close++;
      if (close < end && close > open + 1) return this.#place(bytes, open + 1, close, database);
    }
    return this.#place(bytes, start, end, database);
  }

  /** The part of a key to which automatic groups apply; undefined if a rule places the key. */
  hashedPartOf(key: Uint8Array, database: number): Uint8Array | undefined {
    const hasRule = this.rules.some((rule) => fits(rule, key, 0, key.length, database));
    return hasRule ? undefined : this.tagOf(key, database) ?? key;
  }
  automaticGroupOf(key: Uint8Array, database: number): AutomaticGroup | undefined {
    const part = this.hashedPartOf(key, database);
    return part && this.#index?.find(part, 0, part.length, database);
  }
  /** The part of a key that gives it the owner of other keys; empty if its database does, undefined if nothing does. */
  tagOf(key: Uint8Array, database: number): Uint8Array | undefined {
    const rule = this.rules.find((rule) => fits(rule, key, 0, key.length, database));
    if (rule !== undefined) return rule.isMoving ? undefined : rule.prefix;
    const open = this.#tagOpen < 0 ? -1 : key.indexOf(this.#tagOpen);
    if (open < 0) return undefined;
    const close = key.indexOf(this.#tagClose, open + 1);
    return close > open + 1 ? key.subarray(open + 1, close) : undefined;
  }

  /** Describes keys that have the token of one of `keys`, for code that can't hash them. */
  neighborsOf(keys: readonly Uint8Array[], database: number): Neighbors {
    const rules = this.rules.filter((rule) => (rule.database ?? database) === database);
    const own = new Set<PlacementRule>();
    const tags: Uint8Array[] = [];
    for (const key of keys) {
      const rule = rules.find((rule) => fits(rule, key, 0, key.length, database));
      if (rule === undefined) tags.push(this.tagOf(key, database) ?? key);
      else if (!rule.isMoving) own.add(rule);
    }
    const isOverridden = ({ prefix }: PlacementRule) =>
      own.has(rules.find((rule) => fits(rule, prefix, 0, prefix.length, database))!);
    // While a database is gathered or spread, its keys have no common token.
    const isWhole = tags.length > 0 &&
      [this.#index, this.#nextIndex ?? this.#index].every((index) => index?.ofDatabase(database) !== undefined);
    return {
      excluded: rules.filter((rule) => !isOverridden(rule)).map(({ prefix }) => prefix),
      prefixes: isWhole ? [NO_BYTES] : [...own].map(({ prefix }) => prefix),
      ...this.#withMates(tags, database),
    };
  }
  #withMates(parts: readonly Uint8Array[], database: number): Pick<Neighbors, "tags" | "excludedStems" | "stems"> {
    const tokenOf = (part: Uint8Array) => this.#place(part, 0, part.length, database);
    const tokens = new Set(parts.map(tokenOf));
    const mates = [...new Set(parts.flatMap((part) => this.#index?.matesOf(part, database) ?? []))];
    const near = (texts: string[]) => [...new Set(texts)].filter((text) => tokens.has(tokenOf(encodeLatin1(text))));
    const stems = near(mates.flatMap(({ prefixes }) => prefixes));
    const exceptions = [this.#index, this.#nextIndex].flatMap((index) =>
      stems.flatMap((stem) => index?.exceptionsOf(stem, database) ?? [])
    );
    return {
      tags: parts.concat(near(mates.flatMap(({ names }) => names)).map(encodeLatin1)),
      excludedStems: exceptions.map(encodeLatin1),
      stems: stems.map(encodeLatin1),
    };
  }
}

function ruleOf({ name, token }: KeyGroup, isMoving: boolean): PlacementRule {
  const [database, prefix] = typeof name === "number" ? [name, ""] : [undefined, name];
  return { database, prefix: encode(prefix), token, isMoving };
}
function fits(rule: PlacementRule, bytes: Uint8Array, start: number, end: number, database: number): boolean {
  if (rule.database !== undefined) return rule.database === database;
  const { length } = rule.prefix;
  return end - start >= length && equalBytes(bytes, start, start + length, rule.prefix);
}
