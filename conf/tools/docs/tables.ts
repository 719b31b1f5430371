/** The generated tables of the manual. */
import { routes } from "../../../core/admin/routes.ts";
import { unitOf } from "../../options/describe.ts";
import { docOf, groups, isRequired, type Option } from "../../options/option.ts";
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
const OBVIOUS_VALUES = /^(?:true or false|a non-empty string|host:port|0 to 2147483647.*)$/;

/** An option's description, followed by its valid values unless the reader already knows them. */
function describeOption(option: Option<unknown>): string {
  const doc = docOf(option);
  const values = option.type.brief ?? option.type.expected;
  const choices = /^one of (.*)$/.exec(values)?.[1];
  const isKnown = choices === undefined
    ? OBVIOUS_VALUES.test(values)
    : choices.split(", ").every((choice) => doc.split(/\W+/).includes(choice));
  if (isKnown) return doc;
  const min = /^(\d+) to 2147483647\b/.exec(values)?.[1];
  return min === undefined ? `${doc} Values: ${choices ?? values}.` : `${doc} Minimum: ${min}${unitOf(option)}.`;
}

/** Options without an effect are only named, because a node's warning explains each. */
function describeDeprecated(options: readonly Option<unknown>[]): string {
  const ignored = options.filter(({ notice }) => notice!.startsWith("no effect"));
  const others = options.filter((option) => !ignored.includes(option));
  const names = ignored.map(({ key }) => `\`${key}\``).join(", ");
  return [
    ...others.map((option) => `- \`${option.key}\`: ${docOf(option)}`),
    `- ${names}: No effect. \`dynomite -t\` names any replacement.`,
  ].join("\n");
}

/** The options as Markdown tables, one per group. */
export function describeOptionsMarkdown(): string {
  const tables = groups.map((group) => {
    const members = optionRows.filter(([, option]) => option.group === group);
    if (group === "Deprecated") return `### ${group}\n\n${describeDeprecated(members.map(([, option]) => option))}`;
    const rows = members.map(([field, option]) => {
      const value = option.default;
      const shown = isRequired(option) ? "required" : value === undefined ? "" : `\`${value}\`${unitOf(option)}`;
      return [`\`${option.key}\``, scopeOf(field), shown, describeOption(option)];
    });
    return `### ${group}\n\n${markdownTable(["option", "scope", "default", "description"], rows)}`;
  });
  return tables.join("\n\n");
}

/** A section for each command of the program, with what its `--help` prints. Shared flags are described once. */
function describeProgramCommands(): string {
  const described = new Map<string, readonly HelpEntry[]>();
  const sections = commands.map(({ name, usage }) => {
    const command = implementations.get(name) ?? torture;
    const synopsis = ["```text", `dynomite ${name} ${usage}`, "```"].join("\n");
    let flags = describeFlagRows(command.flags.filter((flag) => !sessionFlags.includes(flag)));
    const references: string[] = [];
    for (const [other, earlier] of described) {
      const shared = flags.filter(({ usage, doc }) => earlier.some((flag) => flag.usage === usage && flag.doc === doc));
      // A single row is shorter than a reference to it.
      if (shared.length < 2) continue;
      references.push(`It shares these flags with [${other}](#${other}): ${shared.map(flagName).join(", ")}.`);
      flags = flags.filter((flag) => !shared.includes(flag));
    }
    described.set(name, flags);
    const table = flags.length === 0 ? [] : [flagTable(flags)];
    return [`### ${name}`, synopsis, describePurpose(name, command), ...table, ...references].join("\n\n");
  });
  return sections.join("\n\n");
}

function flagName({ usage }: HelpEntry): string {
  return `\`${usage.trim()}\``;
}

/** Flags with the same description share a row. */
function flagTable(flags: readonly HelpEntry[]): string {
  const rows = [...Map.groupBy(flags, ({ doc }) => doc)].map(([doc, same]) => [same.map(flagName).join(", "), doc]);
  return markdownTable(["flag", "description"], rows);
}

/** The paths of the stats port that need the admin token, or those that don't. */
function describeRoutes(needsToken: boolean): string {
  const chosen = routes.filter(({ access = "operator" }) => (access === "operator") === needsToken);
  return markdownTable(["path", "description"], chosen.map(({ path, doc }) => [`\`${path}\``, doc]));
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
    ...tables("reference/http", { "open-paths": describeRoutes(false), "operator-paths": describeRoutes(true) }),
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
