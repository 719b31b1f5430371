/**
 * The tables of options and flags as text: for `--help`, the tables of conf/README.md, the sample files, and the
 * settings that CONFIG GET returns.
 */
import type { Setting } from "../core/node_view.ts";
import { commands } from "./cli/shared/command.ts";
import { describeCommonFlags, describeFlags } from "./cli/flags.ts";
import { groups, type Option } from "./option.ts";
import { type Conf, optionRows } from "./schema.ts";
import { wrap } from "./wrap.ts";

/** The output of `--help` after the version: it fits a terminal of 80 columns and 24 lines. */
export function describeBriefly(): string {
  return [
    "Usage: dynomite [flags]                  start a node",
    "       dynomite COMMAND [...]            run a command; each has its own --help",
    "",
    "Commands:",
    ...describeList(commands.map(({ name, doc }) => ({ usage: name, doc: doc.split(/[:,]/)[0]! })), 80),
    "",
    "Flags (dynomite --help options lists all, and those of configuration files):",
    ...describeList(describeCommonFlags(), 80),
  ].join("\n");
}

/** The output of `--help options` after the version. */
export function describeUsage(width = 100): string {
  return [
    shortUsage(),
    "",
    "Commands (each has its own --help):",
    ...describeList(commands.map(({ name, doc }) => ({ usage: name, doc })), width),
    "",
    "Options:",
    ...describeList(describeFlags(), width),
    "",
    "Configuration options, written as `option: value` below `dyn_o_mite:` in the configuration file:",
    ...describeOptions(width),
  ].join("\n");
}

/** The first lines of the usage; also printed after an error in the command line. */
export function shortUsage(): string {
  return "Usage: dynomite [-?hVdDtg] [-v verbosity level] [-o output file]\n" +
    "                [-c conf file] [-p pid file] [-s stats port] [-a stats addr]\n" +
    "       dynomite --generate-tokens nodes\n" +
    "       dynomite --generate-cluster layout --output-dir folder [--hosts hosts]\n" +
    "                [--tokens-per-node N] [--set key=value]... [--tls]\n" +
    commands.map(({ name, usage }) => `       dynomite ${name} ${usage}`).join("\n");
}

function describeList(rows: readonly { readonly usage: string; readonly doc: string }[], width: number): string[] {
  const usageWidth = Math.max(...rows.map(({ usage }) => usage.length));
  const indent = " ".repeat(usageWidth + 5);
  return rows.map(({ usage, doc }) =>
    `  ${usage.padEnd(usageWidth)} : ${wrap(doc, width - indent.length).join(`\n${indent}`)}`
  );
}

function describeOptions(width: number): string[] {
  return groups.flatMap((group) => [
    "",
    `${group}:`,
    ...optionRows.filter(([, option]) => option.group === group).flatMap(([, option]) => [
      `  ${option.key} (${describeValue(option)})`,
      ...wrap(option.doc, width - 6).map((line) => `      ${line}`),
    ]),
  ]);
}

/** The valid values and the default: `an integer from 1 to 255; default 1`. */
function describeValue(option: Option<unknown>): string {
  const { default: value, required, shape, type } = option;
  const use = required ? "; required" : value === undefined ? "" : `; default ${value}${unitOf(option)}`;
  return `${shape === "list" ? "list of " : ""}${type.expected}${use}`;
}

/** The unit after a value; sizes in bytes have their own, such as `64mb`. */
function unitOf({ unit }: Option<unknown>): string {
  return unit === undefined || unit === "bytes" ? "" : ` ${unit}`;
}

/** The options as Markdown tables, one per group. */
export function describeOptionsMarkdown(): string {
  const tables = groups.map((group) => {
    const rows = optionRows.filter(([, option]) => option.group === group).map(([, option]) => {
      const { default: value, required } = option;
      const shown = required ? "required" : value === undefined ? "" : `\`${value}\`${unitOf(option)}`;
      return [`\`${option.key}\``, shown, cell(option.doc), cell(option.type.expected)];
    });
    return `### ${group}\n\n${markdownTable(["option", "default", "description", "values"], rows)}`;
  });
  return unformatted(tables.join("\n\n"));
}

/** The flags as a Markdown table. */
export function describeFlagsMarkdown(): string {
  const rows = describeFlags().map(({ usage, doc }) => [`\`${usage.trim()}\``, cell(doc)]);
  return unformatted(markdownTable(["flag", "description"], rows));
}

function markdownTable(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [columns, columns.map(() => "---"), ...rows];
  return lines.map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

function cell(text: string): string {
  return text.replaceAll("|", "\\|");
}

/** Keeps the formatter from padding the columns to the width of the longest cell. */
function unformatted(markdown: string): string {
  return `<!-- deno-fmt-ignore-start -->\n\n${markdown}\n\n<!-- deno-fmt-ignore-end -->\n`;
}

/**
 * `readme` with current tables of options and flags.
 *
 * @throws {Error} when a marker is missing.
 */
export function updateReadme(readme: string): string {
  const withOptions = replaceMarked(readme, "options", describeOptionsMarkdown());
  return replaceMarked(withOptions, "flags", describeFlagsMarkdown());
}

/** `text` with `content` between the markers of this name. Throws when one is missing. */
export function replaceMarked(text: string, name: string, content: string): string {
  const [beginMark, endMark] = [`<!-- ${name}:begin -->`, `<!-- ${name}:end -->`];
  const begin = text.indexOf(beginMark);
  const end = text.indexOf(endMark);
  if (begin < 0 || end < begin) throw new Error(`expected ${beginMark} and ${endMark} in the document`);
  return `${text.slice(0, begin + beginMark.length)}\n\n${content}\n${text.slice(end)}`;
}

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
      if (explained) lines.push(...wrap(option.doc, 98).map((line) => `  # ${line}`));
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

/** Quotes a text that YAML wouldn't read as a plain scalar, such as `{}`. */
function quote(value: string): string {
  return /^[\w./][\w./:,@ -]*$/.test(value) && !value.endsWith(":") ? value : JSON.stringify(value);
}

/** The options and values that CONFIG GET returns; secrets are left out. */
export function describeConf(conf: Conf): readonly Setting[] {
  const values = conf as unknown as Record<string, unknown>;
  return optionRows.filter(([, option]) => option.notice === undefined && !option.secret).map(([field, option]) => ({
    name: option.key,
    value: (field === "server" ? conf.workerServers ?? [conf.server] : [values[field]])
      .flatMap((value) => formatField(option, value)).join(" "),
  }));
}

/** A field of `Conf` as a file has it: the only text, or one text per item of a list. */
export function formatField(option: Option<unknown>, value: unknown): readonly string[] {
  if (value === undefined) return [];
  if (option.shape === "list") return (value as unknown[]).map((item) => option.type.format(item));
  return [option.type.format(value)];
}
