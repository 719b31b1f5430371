/** All commands of Redis 7.0 as its COMMAND reply describes them (commands.json). */
import commandData from "./commands.json" with { type: "json" };
import laterData from "./later_commands.json" with { type: "json" };

/**
 * Key specifications: https://redis.io/docs/latest/develop/reference/key-specs/. `begin_search` finds the first key,
 * `find_keys` the others from there. `lastkey` is relative to the first key; -1 is the last argument.
 */
export type FindKeys =
  | {
    readonly type: "range";
    readonly spec: { readonly lastkey: number; readonly keystep: number; readonly limit: number };
  }
  | {
    readonly type: "keynum";
    readonly spec: { readonly keynumidx: number; readonly firstkey: number; readonly keystep: number };
  }
  | { readonly type: "unknown"; readonly spec: unknown };

export type BeginSearch =
  | { readonly type: "index"; readonly spec: { readonly index: number } }
  | { readonly type: "keyword"; readonly spec: { readonly keyword: string; readonly startfrom: number } }
  | { readonly type: "unknown"; readonly spec: unknown };

export interface KeySpec {
  readonly notes?: string;
  readonly flags: readonly string[];
  readonly begin_search: BeginSearch;
  readonly find_keys: FindKeys;
}

/** A command as Redis' COMMAND reply describes it. */
export interface CommandMetadata {
  /** Argument count, the name included; -n for at least n. */
  readonly arity: number;
  readonly flags: readonly string[];
  readonly keys: { readonly first: number; readonly last: number; readonly step: number };
  readonly categories: readonly string[];
  readonly tips?: readonly string[];
  readonly key_specs?: readonly KeySpec[];
  readonly subcommands?: Readonly<Record<string, CommandMetadata>>;
}

export const commandMetadata = commandData as unknown as Readonly<Record<string, CommandMetadata>>;

/**
 * The commands of the embedded engine that Redis 7.0 lacks, or has with another arity, as Redis 8.8 or Valkey 9.1
 * describes them. The table learns them like those of a server, so a node in front of an older server doesn't have them.
 */
export const laterMetadata: ReadonlyMap<string, CommandMetadata> = new Map(
  Object.entries(laterData as unknown as Readonly<Record<string, CommandMetadata>>),
);

export const noKeys: CommandMetadata = { arity: -1, flags: [], keys: { first: 0, last: 0, step: 0 }, categories: [] };

/** Describes a command whose only key is its first argument. */
export function oneKey(arity: number, flags: readonly string[], categories: readonly string[]): CommandMetadata {
  const spec: KeySpec = {
    flags: flags.includes("write") ? ["RW", "access", "update"] : ["RO", "access"],
    begin_search: { type: "index", spec: { index: 1 } },
    find_keys: { type: "range", spec: { lastkey: 0, keystep: 1, limit: 0 } },
  };
  return { arity, flags, keys: { first: 1, last: 1, step: 1 }, categories, key_specs: [spec] };
}

const dataTypes = [
  "array",
  "bitmap",
  "geo",
  "hash",
  "hyperloglog",
  "list",
  "pubsub",
  "scripting",
  "set",
  "sortedset",
  "stream",
  "string",
  "transaction",
  "connection",
];

/** The group of a command in Redis' documentation, such as `string` or `sorted-set`. */
export function groupOf({ categories }: CommandMetadata): string {
  const group = dataTypes.find((name) => categories.includes(name)) ?? "generic";
  return group === "sortedset" ? "sorted-set" : group;
}
