/** The rows of the option table (schema.ts), and the functions that make them. */
import { assert } from "../../core/lib/assert.ts";
import confSource from "./conf.ts" with { type: "text" };
import type { ValueType } from "./value_types.ts";

/** The groups of the documentation, in order. */
export const groups = [
  "Addresses",
  "Joining",
  "Storage",
  "Ring",
  "Consistency",
  "Timeouts and failures",
  "Limits",
  "Access",
  "Encryption",
  "Peers and gossip",
  "Monitoring",
  "Logging",
  "Deprecated",
] as const;
export type Group = typeof groups[number];

interface Row {
  /** The default, as it would be written in a file. Without one, the option is unset by default. */
  readonly default?: string;
  /** Hidden from logs, errors and CONFIG GET. */
  readonly secret?: true;
  /** C Dynomite reads 0 as unset: it is accepted, and the default applies. */
  readonly zeroIsUnset?: true;
  /** The previous release refuses the option, so the node file stores it where that release ignores it. */
  readonly isLater?: true;
}

/** One option. `V` is the type of its field in `Conf`; `never` for deprecated options. */
export interface Option<V> extends Row {
  /** The option's name in files. */
  readonly key: string;
  /** Parses one value; for a `list`, one item. */
  readonly type: ValueType<unknown>;
  /**
   * `only item` is a required list with one item, or with one for each worker. `comma list` is one string with commas, or
   * a list whose items are joined to such a string.
   */
  readonly shape: "scalar" | "only item" | "list" | "comma list";
  /** For deprecated options: what is logged when a file sets it. */
  readonly notice?: string;
  /** Lets the compiler compare the row with its field in `Conf`; never set. */
  readonly parsed?: { readonly value: V };
}

/** Assigns the rows to a group of the documentation. */
export function group<Rows extends Record<string, Option<unknown>>>(group: Group, rows: Rows) {
  const entries = Object.entries(rows).map(([field, option]) => [field, { ...option, group }]);
  return Object.fromEntries(entries) as { readonly [F in keyof Rows]: Rows[F] & { readonly group: Group } };
}

/** One value. Without a default, its field can be undefined. */
export function scalar<T>(key: string, type: ValueType<T>, row: Row & { readonly default: string }): Option<T>;
export function scalar<T>(key: string, type: ValueType<T>, row?: Row): Option<T | undefined>;
export function scalar<T>(key: string, type: ValueType<T>, row?: Row): Option<T | undefined> {
  return { ...row, key, type, shape: "scalar" };
}

export function onlyItem<T>(key: string, type: ValueType<T>): Option<T> {
  return { key, type, shape: "only item" };
}

export function list<T>(key: string, type: ValueType<T>): Option<readonly T[]> {
  return { key, type, shape: "list" };
}

export function commaList<T>(key: string, type: ValueType<T>, row: { readonly default: string }): Option<T>;
export function commaList<T>(key: string, type: ValueType<T>, row?: Row): Option<T | undefined>;
export function commaList<T>(key: string, type: ValueType<T>, row?: Row): Option<T | undefined> {
  return { ...row, key, type, shape: "comma list" };
}

/** An option of C Dynomite that has no effect, or another name. Its value is still checked; `notice` is logged when a file sets it. */
export function deprecated(key: string, type: ValueType<unknown>, notice: string, row?: Row): Option<never> {
  return { ...row, key, type, shape: "scalar", notice };
}

export function isRequired({ shape }: Option<unknown>): boolean {
  return shape === "only item";
}

/** What the option does: the comment of its field in conf.ts, or the notice of a deprecated option. */
export function docOf({ key, notice }: Option<unknown>): string {
  if (notice !== undefined) return `${notice[0]!.toUpperCase()}${notice.slice(1)}.`;
  const comment = new RegExp(`\\* \`${key}\`: (.*?)\\s*\\*/`, "s").exec(confSource)?.[1];
  assert(comment !== undefined, `conf.ts describes ${key}`);
  return comment.replaceAll(/\s*\n\s*\* /g, " ");
}
