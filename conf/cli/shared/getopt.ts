/**
 * Parses arguments by a table of flags, with `@std/cli`. Existing scripts also rely on these forms of getopt_long, which
 * it would misread: `-dv5`, `-cnode.yml`, `--verb=5`, `--password -abc`, and `-d false`, where `false` is an operand. So
 * each flag is first spelled out as `--name=value`.
 */
import { parseArgs } from "@std/cli/parse-args";
import { suggest } from "../../options/suggest.ts";
import { Problem, textLike, type ValueType } from "../../options/value_types.ts";

/** An invalid command line. The message is one line. */
export class FlagError extends Error {
  override name = "FlagError";
}

export interface FlagRow {
  readonly short?: string;
  readonly long: string;
  /** What follows the flag, by the name that the usage shows; none for switches. */
  readonly argument?: { readonly shown: string; readonly type: ValueType<unknown> };
  /** The field of `ReadArguments.values` that gets the value. Default: the long name in camel case. */
  readonly field?: string;
  readonly doc: string;
  /** Set for an obsolete flag: why it has no effect. */
  readonly notice?: string;
  readonly hidden?: true;
  /** May be given several times: the values become a list. */
  readonly repeated?: true;
  /** Can't be abbreviated, so that the abbreviations in older scripts keep their meaning. */
  readonly wholeName?: true;
}

/** The fields of the flags that were given. A switch is `true`. */
export interface ReadArguments {
  readonly values: Record<string, unknown>;
  readonly notices: readonly string[];
}

export function numberArgument(type: ValueType<number>): NonNullable<FlagRow["argument"]> {
  return { shown: "N", type };
}

/** Any non-empty string; `expected` describes it in errors: `a file name`. */
export function textArgument(expected: string): NonNullable<FlagRow["argument"]> {
  return { shown: "S", type: textLike(expected) };
}

export function fieldOf({ field, long }: FlagRow): string {
  return field ?? long.replaceAll(/-(.)/g, (_, letter) => letter.toUpperCase());
}

/** Throws if one of these flags was given. `reason` follows its name in the message. */
export function refuseFlags(given: object, rows: readonly FlagRow[], reason: string): void {
  const row = rows.find((row) => fieldOf(row) in given);
  if (row !== undefined) throw new FlagError(`--${row.long} ${reason}`);
}

/**
 * Parses `args`. `onOther` gets each argument that isn't a flag, and may throw.
 *
 * @throws {FlagError} for an invalid argument.
 */
export function readArguments(
  rows: readonly FlagRow[],
  args: readonly string[],
  onOther: (argument: string) => void,
): ReadArguments {
  const { spelled, given } = spellOut(rows, args);
  const fields = rows.map(fieldOf);
  const parsed = parseArgs(spelled, { string: ["_", ...fields], collect: fields });
  const values: Record<string, unknown> = {};
  const notices: string[] = [];
  for (const [row, written] of given) {
    const field = fieldOf(row);
    const all = (parsed[field] as string[]).map((text) => readValue(row, written, text));
    if (row.notice) notices.push(`${written} has no effect: ${row.notice}`);
    else values[field] = row.repeated ? all : all.at(-1);
  }
  for (const operand of parsed._) onOther(String(operand));
  return { values, notices };
}

/** Rewrites each flag as `--field=value`. `given` has the flags as they were written: `-v` or `--verbosity`. */
function spellOut(rows: readonly FlagRow[], args: readonly string[]) {
  const rest = [...args];
  const spelled: string[] = [];
  const given = new Map<FlagRow, string>();
  const add = (row: FlagRow, written: string, attached: string | undefined): void => {
    if (!row.argument && attached !== undefined) {
      throw new FlagError(`option ${written}: expected no value, got "${attached}"`);
    }
    const value = row.argument ? attached ?? rest.shift() : "";
    if (value === undefined) throw new FlagError(`option ${written} requires ${row.argument!.type.expected}`);
    spelled.push(`--${fieldOf(row)}=${value}`);
    given.set(row, written);
  };

  while (rest.length > 0 && rest[0] !== "--") {
    const argument = rest.shift()!;
    const [, name, attached] = /^--([^=]*)(?:=(.*))?$/s.exec(argument) ?? [];
    if (name !== undefined) {
      const row = findLong(rows, name);
      add(row, `--${row.long}`, attached);
    } else if (argument.startsWith("-") && argument !== "-") {
      for (let index = 1; index < argument.length; index++) {
        const letter = argument[index]!;
        const row = letter === "?" ? findLong(rows, "help") : rows.find(({ short }) => short === letter);
        if (!row) throw new FlagError(`invalid option -- '${letter}'`);
        add(row, `-${letter}`, row.argument && (argument.slice(index + 1) || undefined));
        if (row.argument) break;
      }
    } else {
      spelled.push(argument);
    }
  }
  return { spelled: [...spelled, ...rest], given };
}

/** A switch is `true`. */
function readValue({ argument }: FlagRow, flag: string, text: string): unknown {
  const value = argument === undefined || argument.type.parse(text);
  if (value instanceof Problem) throw new FlagError(`option ${flag}: ${value.text}`);
  return value;
}

/** The flag with this long name, or the only one that starts with it. */
function findLong(rows: readonly FlagRow[], name: string): FlagRow {
  const exact = rows.find((row) => row.long === name);
  if (exact) return exact;
  const visible = rows.filter((row) => !row.hidden);
  const matches = name === "" ? [] : visible.filter((row) => !row.wholeName && row.long.startsWith(name));
  if (matches.length === 1) return matches[0]!;
  if (matches.length > 1) {
    throw new FlagError(`option '--${name}' is ambiguous: ${matches.map((row) => `--${row.long}`).join(", ")}`);
  }
  const near = suggest(name, visible.map((row) => row.long));
  throw new FlagError(`unrecognized option '--${name}'${near === undefined ? "" : `; did you mean --${near}?`}`);
}

/** A flag or a command in the help: `-v, --verbosity=N` and what it does. */
export interface HelpEntry {
  readonly usage: string;
  readonly doc: string;
}

/** An entry for each visible flag. */
export function describeFlagRows(rows: readonly FlagRow[]): readonly HelpEntry[] {
  return rows.filter((row) => !row.hidden).map((row) => ({
    usage: `${row.short ? `-${row.short}, ` : "    "}--${row.long}${row.argument ? `=${row.argument.shown}` : ""}`,
    doc: row.doc,
  }));
}
