/** The rows of the option table (schema.ts), and the functions that make them. */
import type { ValueType } from "./value_types.ts";

/** The groups of the documentation, in order. */
export const groups = [
  "Addresses",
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
  /** The option's name in files. */
  readonly key: string;
  readonly group: Group;
  /** `ms`, `µs`, `bytes` or `messages/s`; none for counts. */
  readonly unit?: string;
  /** What the option does, and the effect of raising and lowering it. Whole sentences. */
  readonly doc: string;
  /** Hidden from logs, errors and CONFIG GET. */
  readonly secret?: true;
  /** C Dynomite takes 0 for unset: it is accepted, and the default applies. */
  readonly zeroIsUnset?: true;
}

/** One option. `V` is the type of its field in `Conf`; `never` for deprecated options. */
export interface Option<V> extends Row {
  /** Parses one value; for a `list`, one item. */
  readonly type: ValueType<unknown>;
  /**
   * `scalar`; `only item` of a list that has one, or one for each worker; `list`; or `comma list`: one text with commas, or a list whose
   * items are joined to such a text.
   */
  readonly shape: "scalar" | "only item" | "list" | "comma list";
  readonly required: boolean;
  /** As written in a file; undefined when the option is unset by default. */
  readonly default: string | undefined;
  /** For deprecated options: what is logged when a file sets it. */
  readonly notice: string | undefined;
  /** Carries the type; never set. */
  readonly valueType?: V;
}

type Presence = { readonly required: true } | { readonly default: string };

/** One value. It is optional unless it is required or has a default. */
export function scalar<T>(type: ValueType<T>, row: Row & Presence): Option<T>;
export function scalar<T>(type: ValueType<T>, row: Row): Option<T | undefined>;
export function scalar<T>(
  type: ValueType<T>,
  row: Row & Partial<{ required: true; default: string }>,
): Option<T | undefined> {
  return { ...row, type, shape: "scalar", required: row.required ?? false, default: row.default, notice: undefined };
}

/** A list with one item, or one for each worker. */
export function onlyItem<T>(type: ValueType<T>, row: Row): Option<T> {
  return { ...row, type, shape: "only item", required: true, default: undefined, notice: undefined };
}

/** A list of any length. */
export function list<T>(type: ValueType<T>, row: Row): Option<readonly T[]> {
  return { ...row, type, shape: "list", required: false, default: undefined, notice: undefined };
}

/** A text such as `1,2,3`, or a list whose items are joined to one. */
export function commaList<T>(
  type: ValueType<readonly T[]>,
  row: Row & { readonly default: string },
): Option<readonly T[]> {
  return { ...row, type, shape: "comma list", required: false, notice: undefined };
}

/** An option of an older version. Its value is still checked; `notice` is logged when a file sets it. */
export function deprecated(
  type: ValueType<unknown>,
  key: string,
  notice: string,
  row: Pick<Row, "zeroIsUnset"> = {},
): Option<never> {
  const doc = `${notice[0]!.toUpperCase()}${notice.slice(1)}.`;
  return { ...row, key, group: "Deprecated", doc, type, shape: "scalar", required: false, default: undefined, notice };
}
