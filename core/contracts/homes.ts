/**
 * The rules that give keys a *home*: the one datacenter whose primaries run their requests (docs/internals/homes.md).
 * The same table has the rules that let all datacenters write keys, and merge them. Rules are definitions in the
 * cluster's state.
 */
import { array, boolean, nullable, number, parse, string, tuple, union } from "valibot";
import { decode, encodeLatin1 } from "../lib/bytes.ts";
import { shellWord } from "../lib/shell_word.ts";
import type { Definition } from "./cluster_state.ts";
import { EVICTED } from "./eviction_marks.ts";

/** The `Definition.kind` of a rule. */
export const HOME = "home";
/**
 * The `Definition.kind` of the one record that stands in for all removed rules. Its value lists the names of the rules
 * up to its time that still count.
 */
export const KEPT_HOMES = "kept homes";
/** The kinds of the definitions that a failover adds (failover.ts). */
export const FREEZE = "home freeze";
export const GAPS = "home gaps";

/** The `home` of a rule whose keys are merged. No datacenter has this name. */
export const MERGED = "";

export const PREFIX_BYTES_MAX = 256;
/** Requests wait this long for moving keys, and then fail. A move that doesn't begin by then holds them no longer. */
export const HOLD_MS = 5_000;
/** A home runs no write that may have left another datacenter longer ago than this. A forced move waits that long. */
export const DELAY_MS_MAX = 2_500;

/** The keys of a rule. A prefix has a character for each byte, and applies in all databases. */
export type HomeKeys =
  | { readonly type: "prefix"; readonly prefix: string }
  | { readonly type: "database"; readonly database: number }
  | { readonly type: "all" };

export interface HomeRule {
  readonly keys: HomeKeys;
  /** The datacenter, or `MERGED`. Null once the rule is removed, and while it is being removed. */
  readonly home: string | null;
  /** True until `home` has the writes of all datacenters. Meanwhile, none runs requests for the keys. */
  readonly isMoving: boolean;
  /** The datacenters that a forced change has left out, because they were unreachable. */
  readonly skipped: readonly string[];
  /** The time of the change, in Unix ms. It stays the same when the move ends. */
  readonly at: number;
  /** Undefined unless the rule has successors, or is moving away from a rule that had them. */
  readonly failover?: Failover | undefined;
  /** Undefined if all datacenters store the keys. */
  readonly storage?: KeyStorage | undefined;
  /**
   * Why the rule counts as moving, although it isn't stored so. `frozen`: a round is about to replace it. `isolated`: its
   * home is here, and reaches neither successor. `unasked`: its home is here, and has heard from no other since its start.
   */
  readonly closure?: "frozen" | "isolated" | "unasked" | undefined;
}
/** What lets the keys of a rule survive their home (docs/internals/failover.md). */
export interface Failover {
  /** The node that has made the change. With `HomeRule.at`, it is the change's ballot. */
  readonly by: string;
  /** The two datacenters of `--then`, in their order; or none. */
  readonly successors: readonly string[];
  /** The one datacenter whose writes count during the move; null if all do. */
  readonly writer: string | null;
  /** The datacenters whose copies may have writes that never counted. None of them can take over. */
  readonly stale: readonly string[];
}

/** Which datacenters store the keys of a rule (residency.ts). The lists are sorted, and null stands for all. */
export interface KeyStorage {
  readonly only: readonly string[] | null;
  /** Only during a move that changes the list: the datacenters that had all keys before. */
  readonly former?: readonly string[] | null | undefined;
  /** When the list was changed, in Unix ms. */
  readonly since: number;
}

/** What an operator asks for. A `home` of null removes the rule. */
export interface HomeChange extends Pick<HomeRule, "keys" | "home"> {
  /** True if the change may leave out the datacenters that are unreachable. */
  readonly isForced: boolean;
  /** If undefined, a rule that has successors keeps its three datacenters. */
  readonly successors?: readonly string[] | undefined;
  /**
   * The datacenters that store the keys, besides the home and its successors; null for all. If undefined, the keys stay
   * where they are.
   */
  readonly only?: readonly string[] | null | undefined;
}
/** `former` is the rule's last home: null without one, and undefined if it was moving. */
export type HomeOutcome =
  | { readonly former?: string | null | undefined; readonly skipped: readonly string[] }
  | { readonly failure: string };

/** The `Definition.name` of the rule for these keys. */
export function ruleNameOf(keys: HomeKeys): string {
  return keys.type === "all" ? "all" : keys.type === "database" ? `db ${keys.database}` : `prefix ${keys.prefix}`;
}
export function keysOfRule(name: string): HomeKeys {
  if (name.startsWith("prefix ")) return { type: "prefix", prefix: name.slice("prefix ".length) };
  return name === "all" ? { type: "all" } : { type: "database", database: Number(name.slice("db ".length)) };
}

const names = array(string());
const valueSchema = union([
  tuple([nullable(string()), names, boolean()]),
  tuple([string(), nullable(string()), names, names, boolean(), nullable(string()), names]),
]);
const storageSchema = tuple([number(), nullable(names), nullable(names)]);

/**
 * Of two changes with the same time, the greater text wins (precedence.ts). What the end of a move changes is last, so it
 * follows its own beginning, and overtakes no other change.
 */
export function definitionOf({ keys, home, isMoving, skipped, at, failover, storage }: HomeRule): Definition {
  const fields = failover === undefined
    ? [home, skipped, !isMoving]
    : [failover.by, home, failover.successors, skipped, !isMoving, failover.writer, failover.stale];
  const { since, only, former = only } = storage ?? {};
  const value = storage === undefined ? fields : [[since, only, former], ...fields];
  return { kind: HOME, name: ruleNameOf(keys), value: JSON.stringify(value), at, since: 0 };
}
export function ruleOf({ name, value, at }: Definition): HomeRule {
  const all: unknown[] = JSON.parse(value!);
  if (!Array.isArray(all[0])) return plainRuleOf(keysOfRule(name), all, at);
  const [[since, only, former], rule] = [parse(storageSchema, all[0]), plainRuleOf(keysOfRule(name), all.slice(1), at)];
  if (rule.isMoving && JSON.stringify(former) !== JSON.stringify(only)) {
    return { ...rule, storage: { only, former, since } };
  }
  return only === null ? rule : { ...rule, storage: { only, since } };
}
function plainRuleOf(keys: HomeKeys, value: unknown, at: number): HomeRule {
  const fields = parse(valueSchema, value);
  if (fields.length === 3) return { keys, home: fields[0], skipped: fields[1], isMoving: !fields[2], at };
  const [by, home, successors, skipped, hasArrived, writer, stale] = fields;
  return { keys, home, isMoving: !hasArrived, skipped, at, failover: { by, successors, writer, stale } };
}

export function successorsOf(rule: HomeRule | undefined): readonly string[] {
  return rule?.failover?.successors ?? [];
}
export function isRemoved({ home, isMoving }: HomeRule): boolean {
  return home === null && !isMoving;
}
/** True if the rule keeps some datacenter from running requests for its keys. */
export function restricts({ home, isMoving }: HomeRule): boolean {
  return isMoving || isDatacenter(home);
}
export function isDatacenter(home: HomeRule["home"] | undefined): home is string {
  return typeof home === "string" && home !== MERGED;
}
/** True for a rule, for the record of the kept ones, and for the marks that a move relies on. */
export function concernsHomes({ kind }: Definition): boolean {
  return [HOME, KEPT_HOMES, EVICTED, FREEZE, GAPS].includes(kind);
}

/** True if any of the rules among these definitions gives keys a home. */
export function hasHomes(definitions: readonly Definition[] = []): boolean {
  return definitions.filter(({ kind }) => kind === HOME).map(ruleOf).some(restricts);
}

/** A prefix as operators read and type it: in UTF-8. */
export function textOfPrefix(prefix: string): string {
  return decode(encodeLatin1(prefix));
}
/** The start of a text up to the first character that an operator can't paste. Invalid UTF-8 decodes to U+FFFD. */
export function printableStartOf(text: string): string {
  return text.split(/[\p{Cc}\p{Cf}\u2028\u2029\ufffd]/u, 1)[0]!;
}
/** `the keys that begin with "bull:"`, `database 1` or `all keys`. */
export function describeKeys(keys: HomeKeys): string {
  if (keys.type === "prefix") return `the keys that begin with ${JSON.stringify(textOfPrefix(keys.prefix))}`;
  return keys.type === "all" ? "all keys" : `database ${keys.database}`;
}
/** The command that gives the keys this `HomeRule.home`, for a shell. */
export function homeCommand(keys: HomeKeys, home: string | null): string {
  if (home === MERGED) return `dynomite merge ${argumentOf(keys)}`;
  return `dynomite home ${argumentOf(keys)} ${home === null ? "--undo" : shellWord(home)}`;
}
export function argumentOf(keys: HomeKeys): string {
  if (keys.type !== "prefix") return keys.type === "all" ? "--all" : `--db ${keys.database}`;
  // As an operand, it would be taken for a flag, or for a pattern.
  return (/^-|\*$/.test(keys.prefix) ? "--prefix=" : "") + shellWord(textOfPrefix(keys.prefix));
}

interface PrefixRule {
  readonly prefix: Uint8Array;
  readonly rule: HomeRule | undefined;
}

/**
 * Finds the rule of a key: that of its longest prefix, of its database, or of all keys. A key that is merged has no
 * home, so it is like one without a rule.
 */
export class HomeTable {
  /** Without the rules that have been removed. */
  readonly rules: readonly HomeRule[];
  /** False if all datacenters run the requests for all keys. */
  readonly hasHomes: boolean;
  /** False if every key has a home. */
  readonly hasMerged: boolean;
  /** By their first byte, longest first. */
  readonly #prefixes = new Array<readonly PrefixRule[] | undefined>(256).fill(undefined);
  readonly #databases = new Map<number, HomeRule | undefined>();
  readonly #all: HomeRule | undefined;

  constructor(rules: readonly HomeRule[]) {
    this.rules = rules.filter((rule) => !isRemoved(rule));
    this.hasHomes = rules.some(restricts);
    this.#all = rules.filter(restricts).find(({ keys }) => keys.type === "all");
    this.hasMerged = this.#all === undefined || !this.rules.every(restricts);
    const prefixes: PrefixRule[] = [];
    for (const stored of this.rules) {
      const [{ keys }, rule] = [stored, restricts(stored) ? stored : undefined];
      if (keys.type === "database") this.#databases.set(keys.database, rule);
      else if (keys.type === "prefix") prefixes.push({ prefix: encodeLatin1(keys.prefix), rule });
    }
    prefixes.sort((a, b) => b.prefix.length - a.prefix.length);
    for (const [first, some] of Map.groupBy(prefixes, ({ prefix }) => prefix[0]!)) this.#prefixes[first] = some;
  }

  get hasDatabaseRule(): boolean {
    return this.#databases.size > 0;
  }
  /** The rule of the key `bytes[start, end)`. This is on the hot path. */
  ofKey(bytes: Uint8Array, start: number, end: number, database: number): HomeRule | undefined {
    const candidates = start < end ? this.#prefixes[bytes[start]!] : undefined;
    for (let i = 0; candidates !== undefined && i < candidates.length; i++) {
      const { prefix, rule } = candidates[i]!;
      let length = 1;
      while (length < prefix.length && start + length < end && bytes[start + length] === prefix[length]) length++;
      if (length === prefix.length) return rule;
    }
    return this.ofDatabase(database);
  }
  ofName({ key, database }: { readonly key: string; readonly database: number }): HomeRule | undefined {
    return this.ofKey(encodeLatin1(key), 0, key.length, database);
  }
  /** The rule of the database's keys that have none of the prefixes. */
  ofDatabase(database: number): HomeRule | undefined {
    return this.#databases.size > 0 && this.#databases.has(database) ? this.#databases.get(database) : this.#all;
  }
  /** The rule of a script without keys: that of its database, unless some of its keys are used elsewhere. */
  ofAnyKeyIn(database: number): HomeRule | undefined {
    const rule = this.ofDatabase(database);
    const hasException = this.rules.some(({ keys, home }) => keys.type === "prefix" && home !== rule?.home);
    return hasException && !rule?.isMoving ? undefined : rule;
  }
  /** The rules that can apply to a key of these databases, or of any. */
  within(databases: readonly number[] | "all"): readonly HomeRule[] {
    const rules = this.rules.filter(restricts);
    if (databases === "all") return rules;

    const own = databases.flatMap((database) => this.ofDatabase(database) ?? []);
    return [...rules.filter(({ keys }) => keys.type === "prefix"), ...own];
  }
}
