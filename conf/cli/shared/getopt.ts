/**
 * Parses arguments as getopt_long does, which existing scripts rely on: `-v5`, `-v 5`, `--verbosity=5`, `--verbosity
 * 5`, combined short flags (`-dt`, `-dv5`), unambiguous prefixes of long names (`--verb=5`), and `--` as the end of the
 * flags. The caller passes the table of flags.
 */
import { suggest } from "../../options/suggest.ts";
import { Problem, textLike, type ValueType } from "../../options/value_types.ts";
import { wrap } from "../../options/wrap.ts";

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
 * @throws {FlagError} at the first invalid argument.
 */
export function readArguments(
  rows: readonly FlagRow[],
  args: readonly string[],
  onOther: (argument: string) => void,
): ReadArguments {
  const values: Record<string, unknown> = {};
  const notices: string[] = [];
  let next = 0;

  /** `written` is the flag as it was given: `-v` or `--verbosity`. */
  const set = (row: FlagRow, written: string, attached: string | undefined): void => {
    const field = fieldOf(row);
    if (!row.argument) {
      if (attached !== undefined) throw new FlagError(`option ${written}: expected no value, got "${attached}"`);
      values[field] = true;
      return;
    }
    const value = readValue(row.argument.type, written, attached ?? args[next++]);
    if (row.notice) notices.push(`${written} has no effect: ${row.notice}`);
    else values[field] = row.repeated ? [...(values[field] as unknown[] ?? []), value] : value;
  };

  while (next < args.length) {
    const argument = args[next++]!;
    if (argument === "--") {
      while (next < args.length) onOther(args[next++]!);
    } else if (argument.startsWith("--")) {
      const equals = argument.indexOf("=");
      const row = findLong(rows, argument.slice(2, equals < 0 ? undefined : equals));
      set(row, `--${row.long}`, equals < 0 ? undefined : argument.slice(equals + 1));
    } else if (argument.startsWith("-") && argument.length > 1) {
      for (let index = 1; index < argument.length; index++) {
        const letter = argument[index]!;
        const row = letter === "?" ? findLong(rows, "help") : rows.find((candidate) => candidate.short === letter);
        if (!row) throw new FlagError(`invalid option -- '${letter}'`);
        const rest = argument.slice(index + 1);
        set(row, `-${letter}`, row.argument && rest !== "" ? rest : undefined);
        if (row.argument) break;
      }
    } else {
      onOther(argument);
    }
  }
  return { values, notices };
}

function readValue(type: ValueType<unknown>, flag: string, written: string | undefined): unknown {
  if (written === undefined) throw new FlagError(`option ${flag} requires ${type.expected}`);
  const value = type.parse(written);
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

/** The entries in two columns, wrapped at `width`. */
export function formatHelp(entries: readonly HelpEntry[], width: number): string[] {
  const usageWidth = Math.max(...entries.map(({ usage }) => usage.length));
  const indent = " ".repeat(usageWidth + 5);
  return entries.map(({ usage, doc }) =>
    `  ${usage.padEnd(usageWidth)} : ${wrap(doc, width - indent.length).join(`\n${indent}`)}`
  );
}
