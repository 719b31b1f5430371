/** The configuration files that the program writes. */
import { unitOf } from "./describe.ts";
import { docOf, groups, type Option } from "./option.ts";
import { optionRows } from "./schema.ts";
import { wrap } from "./wrap.ts";

/** A configuration file to write. */
export interface Sample {
  /** The comment at the top. */
  readonly purpose: string;
  /** The command that writes this file, for the comment. */
  readonly command?: string;
  readonly values: Readonly<Record<string, string | readonly string[]>>;
  /** Also explain every option, and show the others commented out with their defaults. */
  readonly explained?: true;
}

/** The text of a configuration file. */
export function describeSample({ purpose, command, values, explained }: Sample): string {
  const lines = wrap(purpose, 100).map((line) => `# ${line}`);
  if (command !== undefined) lines.push(`#   ${command}`);
  lines.push("dyn_o_mite:");
  for (const group of groups) {
    const rows = optionRows.filter(([, option]) => option.group === group && option.notice === undefined);
    if (explained && rows.length > 0) lines.push(`  # ---- ${group} ----`, "");
    for (const [, option] of rows) {
      if (explained) lines.push(...wrap(docOf(option), 98).map((line) => `  # ${line}`));
      const value = values[option.key];
      if (value !== undefined) lines.push(...describeEntry(option.key, value));
      else if (explained) lines.push(`  #${option.key}:${describeDefault(option)}`);
      if (explained) lines.push("");
    }
  }
  return `${lines.join("\n").trimEnd()}\n`;
}

function describeEntry(key: string, value: string | readonly string[]): string[] {
  if (typeof value === "string") return [`  ${key}: ${quote(value)}`];
  return [`  ${key}:`, ...value.map((item) => `    - ${quote(item)}`)];
}

function describeDefault(option: Option<unknown>): string {
  if (option.default === undefined) return "";
  const unit = unitOf(option);
  return ` ${quote(option.default)}${unit === "" ? "" : ` #${unit}`}`;
}

/** Quotes a string that YAML wouldn't read as a plain scalar, such as `{}`. */
function quote(value: string): string {
  return /^[\w./][\w./:,@ -]*$/.test(value) && !value.endsWith(":") ? value : JSON.stringify(value);
}
