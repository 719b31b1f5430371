/** The generated tables of the manual. */
import { routes } from "../../../core/admin/routes.ts";
import { unitOf } from "../../options/describe.ts";
import { docOf, groups, isRequired } from "../../options/option.ts";
import { optionRows } from "../../options/schema.ts";
import { describeFlags } from "../../cli/flags.ts";
import { loadCommand } from "../../cli/mod.ts";
import { commonFlags, describePurpose } from "../../cli/shared/arguments.ts";
import { commands } from "../../cli/shared/command.ts";
import { describeFlagRows, type HelpEntry } from "../../cli/shared/getopt.ts";
import { torture } from "../torture/command.ts";
import { sessionFlags } from "../../cli/transfer/session.ts";
import { describeCommands } from "./describe_commands.ts";
import { markdownTable } from "./markdown.ts";
import { scopeOf } from "../../options/cluster_options.ts";

const implementations = new Map(
  await Promise.all(Object.entries(loadCommand).map(async ([name, load]) => [name, await load()] as const)),
);

/** What the introduction of the page says of all options, or an option's default shows. */
const OBVIOUS_VALUES = /^(?:true or false|a non-empty string|0 to 2147483647.*)$/;

/** The options as Markdown tables, one per group. */
export function describeOptionsMarkdown(): string {
  const tables = groups.map((group) => {
    const members = optionRows.filter(([, option]) => option.group === group);
    if (group === "Deprecated") {
      const rows = members.map(([, option]) => [`\`${option.key}\``, docOf(option)]);
      return `### ${group}\n\n${markdownTable(["option", "description"], rows)}`;
    }
    const rows = members.map(([field, option]) => {
      const value = option.default;
      const shown = isRequired(option) ? "required" : value === undefined ? "" : `\`${value}\`${unitOf(option)}`;
      const values = option.type.brief ?? option.type.expected;
      const doc = OBVIOUS_VALUES.test(values) ? docOf(option) : `${docOf(option)} Values: ${values}.`;
      return [`\`${option.key}\``, scopeOf(field), shown, doc];
    });
    return `### ${group}\n\n${markdownTable(["option", "scope", "default", "description"], rows)}`;
  });
  return tables.join("\n\n");
}

/** A section for each command of the program, with what its `--help` prints, except for shared flags. */
function describeProgramCommands(): string {
  const sections = commands.map(({ name, usage }) => {
    const command = implementations.get(name) ?? torture;
    const synopsis = ["```text", `dynomite ${name} ${usage}`, "```"].join("\n");
    const flags = describeFlagRows(command.flags.filter((flag) => !sessionFlags.includes(flag)));
    const table = flags.length === 0 ? [] : [flagTable(flags)];
    return [`### ${name}`, synopsis, describePurpose(name, command), ...table].join("\n\n");
  });
  return sections.join("\n\n");
}

function flagTable(flags: readonly HelpEntry[]): string {
  return markdownTable(["flag", "description"], flags.map(({ usage, doc }) => [`\`${usage.trim()}\``, doc]));
}

function describeRoutes(): string {
  const rows = routes.map((route) => {
    const { path, access = "operator", doc } = route;
    return [`\`${path}\``, access === "page" ? "browser" : access, doc];
  });
  return markdownTable(["path", "access", "description"], rows);
}

export interface GeneratedTable {
  /** Its path in the repository. */
  readonly page: string;
  readonly marker: string;
  readonly content: string;
}

/** The parts of the manual that are generated from the code. */
export function generatedTables(): readonly GeneratedTable[] {
  const protocolTables = describeCommands();
  const tables = (page: string, contents: Readonly<Record<string, string | undefined>>) =>
    Object.entries(contents).map(([marker, content]) => ({
      page: `docs/${page}.md`,
      marker,
      // The formatter would pad the columns to the width of the longest cell.
      content: `<!-- deno-fmt-ignore-start -->\n\n${content}\n\n<!-- deno-fmt-ignore-end -->\n`,
    }));
  const commandTables = (page: string, ...markers: string[]) =>
    tables(page, Object.fromEntries(markers.map((marker) => [marker, protocolTables[marker]])));
  return [
    ...tables("reference/options", { options: describeOptionsMarkdown() }),
    ...tables("reference/cli", {
      commands: describeProgramCommands(),
      "common-flags": flagTable(describeFlagRows(commonFlags)),
      "transfer-flags": flagTable(describeFlagRows(sessionFlags)),
      flags: flagTable(describeFlags()),
    }),
    ...tables("reference/http", { paths: describeRoutes() }),
    ...commandTables("reference/redis", "redis-commands", "redis-refused"),
    ...commandTables("reference/memcached", "memcached-routing", "memcached-refused"),
    ...commandTables("concepts/embedded-engine", "redis-later"),
    ...commandTables("clients/features", "redis-routing"),
  ];
}

/** `text` with `content` between the markers of this name. Throws when one is missing. */
export function replaceMarked(text: string, name: string, content: string): string {
  const [beginMark, endMark] = [`<!-- ${name}:begin -->`, `<!-- ${name}:end -->`];
  const begin = text.indexOf(beginMark);
  const end = text.indexOf(endMark);
  if (begin < 0 || end < begin) throw new Error(`expected ${beginMark} and ${endMark} in the document`);
  return `${text.slice(0, begin + beginMark.length)}\n\n${content}\n${text.slice(end)}`;
}
