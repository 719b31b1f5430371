/** Which datacenters store a key, by the rules with `--only` (docs/internals/residency.md). */
import type { KeyName } from "../effects/effect.ts";
import { listOf } from "../lib/amounts.ts";
import { encode } from "../lib/bytes.ts";
import { describeKeys, type HomeRule, type HomeTable, successorsOf } from "./homes.ts";

const REDACTED = encode("(redacted)");

/** A datacenter that `fetches` is getting the keys during a move, and may lack any of them. */
export type Storage = "stores" | "fetches" | "barred";

export function storageIn(rule: HomeRule | undefined, datacenter: string): Storage {
  if (rule?.storage === undefined) return "stores";
  const { only, former = only } = rule.storage;
  if (includes(former, datacenter)) return "stores";
  return includes(only, datacenter) ? "fetches" : "barred";
}
/** A list of null stands for all datacenters. */
export function includes(list: readonly string[] | null, datacenter: string): boolean {
  return list?.includes(datacenter) ?? true;
}
/** The datacenters that store the rule's keys once its move has ended; null for all. */
export function onlyOf(rule: HomeRule | undefined): readonly string[] | null {
  return rule?.storage?.only ?? null;
}
export function areSameLists(a: readonly string[] | null, b: readonly string[] | null): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
/** `the keys that begin with "berlin:" are stored only in eu`. */
export function describeOnly(rule: HomeRule): string {
  const { keys } = rule;
  return `${describeKeys(keys)} ${keys.type === "database" ? "is" : "are"} stored only in ${listOf(onlyOf(rule)!)}`;
}

/**
 * True if one write can't use keys of both rules, the second of which has successors. These would need the record of its
 * transaction, which can have values of the first.
 */
export function areApart(rule: HomeRule, failing: HomeRule): boolean {
  return successorsOf(failing).some((name) => !includes(onlyOf(rule), name));
}

export class Residency {
  readonly table: HomeTable;
  /** Those that some datacenter doesn't store. */
  readonly rules: readonly HomeRule[];

  private constructor(table: HomeTable) {
    this.table = table;
    this.rules = table.rules.filter(({ storage }) => storage !== undefined);
  }
  /** Undefined if all datacenters store all keys. */
  static of(table: HomeTable): Residency | undefined {
    return table.rules.some(({ storage }) => storage !== undefined) ? new Residency(table) : undefined;
  }

  of(key: KeyName, datacenter: string): Storage {
    return storageIn(this.table.ofName(key), datacenter);
  }
  /** True if the datacenter has that storage for any keys. */
  has(datacenter: string, storage: Storage): boolean {
    return this.rules.some((rule) => storageIn(rule, datacenter) === storage);
  }
  lacksKeys(datacenter: string): boolean {
    return this.rules.some((rule) => storageIn(rule, datacenter) !== "stores");
  }
  /** False if `relay` has the entries of `origin` without changes that `receiver` needs, and can get elsewhere. */
  mayRelay(relay: string, origin: string, receiver: string, datacenters: readonly string[]): boolean {
    return this.rules.every((rule) => {
      const stores = (name: string) => storageIn(rule, name) === "stores";
      if (stores(relay) || !stores(origin) || storageIn(rule, receiver) === "barred") return true;
      return origin === receiver && !datacenters.some((name) => name !== receiver && stores(name));
    });
  }
  /** The longest list of `--only` with this datacenter; empty if there is none. */
  listWith(datacenter: string): readonly string[] {
    const lists = this.rules.map(onlyOf).filter((list) => list?.includes(datacenter)) as (readonly string[])[];
    return lists.toSorted((a, b) => b.length - a.length)[0] ?? [];
  }
  /**
   * A command's words for a log. Only its name is left if another may be a key, in any database, that is barred from
   * `datacenter`, or from any.
   */
  redact(words: readonly Uint8Array[], datacenter?: string): readonly Uint8Array[] {
    return words.slice(1).some((word) => this.#mayBeBarred(word, datacenter)) ? [words[0]!, REDACTED] : words;
  }
  #mayBeBarred(word: Uint8Array, datacenter: string | undefined): boolean {
    return this.rules.some((rule) => {
      const database = rule.keys.type === "database" ? rule.keys.database : -1;
      const isBarred = datacenter === undefined || storageIn(rule, datacenter) === "barred";
      return isBarred && this.table.ofKey(word, 0, word.length, database) === rule;
    });
  }
}
