/** The output of `--help`. It is loaded on demand. */
import { unitOf } from "../options/describe.ts";
import { docOf, groups, isRequired, type Option } from "../options/option.ts";
import { optionRows } from "../options/schema.ts";
import { wrap } from "../options/wrap.ts";
import { describeCommonFlags, describeFlags } from "./flags.ts";
import { type Described, describePurpose, flagsOf } from "./shared/arguments.ts";
import { type CommandName, commands } from "./shared/command.ts";
import { describeFlagRows, type HelpEntry } from "./shared/getopt.ts";

const HELP_WIDTH = 100;

/** The output of `--help` after the version: it fits a terminal of 80 columns and 24 lines. */
export function describeBriefly(): string {
  const rare: readonly CommandName[] = [
    "verify",
    "rotate",
    "finish-upgrade",
    "describe",
    "ring",
    "keep-together",
    "home",
    "merge",
    "drain",
    "healthcheck",
    "certificate",
    "torture",
  ];
  const common = commands.filter(({ name }) => !rare.includes(name));
  return [
    "Usage: dynomite [flags]                  start a node",
    "       dynomite COMMAND [...]            run a command; each has its own --help",
    "Commands:",
    ...formatHelp(common.map(({ name, doc }) => ({ usage: name, doc: doc.split(/[:,]/)[0]! })), 80),
    ...wrap(`also: ${rare.join(", ")}`, 78).map((line) => `  ${line}`),
    "Flags (dynomite --help options lists all, and those of configuration files):",
    ...formatHelp(describeCommonFlags(), 80),
  ].join("\n");
}

/** The output of `--help options` after the version. */
export function describeUsage(width = HELP_WIDTH): string {
  return [
    shortUsage(),
    "",
    "Commands (each has its own --help):",
    ...formatHelp(commands.map(({ name, doc }) => ({ usage: name, doc })), width),
    "",
    "Options:",
    ...formatHelp(describeFlags(), width),
    "",
    "Configuration options, written as `option: value` below `dyn_o_mite:` in the configuration file:",
    ...describeOptions(width),
  ].join("\n");
}

/** The first lines of the usage; also printed after an error in the command line. */
export function shortUsage(): string {
  return "Usage: dynomite [-?hVdDtg] [-v verbosity level] [-o output file]\n" +
    "                [-c conf file] [-p pid file] [-s stats port] [-a stats addr]\n" +
    "       dynomite --host name [--data file] [--join hosts --secret-file file]\n" +
    "       dynomite --generate-tokens nodes\n" +
    "       dynomite --generate-cluster layout --output-dir folder [--hosts hosts]\n" +
    "                [--tokens-per-node N] [--set key=value]... [--tls]\n" +
    commands.map(({ name, usage }) => `       dynomite ${name} ${usage}`).join("\n");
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

/** The text of `dynomite NAME --help`. */
export function describeCommand(name: CommandName, command: Described): string {
  const { usage } = commands.find((command) => command.name === name)!;
  return [
    `Usage: dynomite ${name} ${usage}`,
    "",
    ...wrap(describePurpose(name, command), HELP_WIDTH),
    "",
    "Options:",
    ...formatHelp(describeFlagRows(flagsOf(command)), HELP_WIDTH),
  ].join("\n");
}

/** The entries in two columns, wrapped at `width`. */
function formatHelp(entries: readonly HelpEntry[], width: number): string[] {
  const usageWidth = Math.max(...entries.map(({ usage }) => usage.length));
  const indent = " ".repeat(usageWidth + 5);
  return entries.map(({ usage, doc }) =>
    `  ${usage.padEnd(usageWidth)} : ${wrap(doc, width - indent.length).join(`\n${indent}`)}`
  );
}
