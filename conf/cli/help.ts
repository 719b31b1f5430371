/** The output of `--help`. */
import { unitOf } from "../describe.ts";
import { docOf, groups, isRequired, type Option } from "../option.ts";
import { optionRows } from "../schema.ts";
import { wrap } from "../wrap.ts";
import { describeCommonFlags, describeFlags } from "./flags.ts";
import { commands } from "./shared/command.ts";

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
      ...wrap(docOf(option), width - 6).map((line) => `      ${line}`),
    ]),
  ]);
}

/** The valid values and the default: `an integer from 1 to 255; default 1`. */
function describeValue(option: Option<unknown>): string {
  const { default: value, shape, type } = option;
  const use = isRequired(option) ? "; required" : value === undefined ? "" : `; default ${value}${unitOf(option)}`;
  return `${shape === "list" ? "list of " : ""}${type.expected}${use}`;
}
