/** The generated tables of the manual. */
import { describeRoutes, routes } from "../../../core/admin/routes.ts";
import { unitOf } from "../../describe.ts";
import { groups } from "../../option.ts";
import { optionRows } from "../../schema.ts";
import { describeFlags } from "../flags.ts";
import { describeCommands } from "./describe_commands.ts";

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

export interface GeneratedTable {
  /** Its path in the repository. */
  readonly page: string;
  readonly marker: string;
  readonly content: string;
}

/** The parts of the manual that are generated from the code. */
export function generatedTables(): readonly GeneratedTable[] {
  const commands = describeCommands();
  const tables = (page: string, contents: Readonly<Record<string, string | undefined>>) =>
    Object.entries(contents).map(([marker, content]) => ({ page: `docs/${page}.md`, marker, content: content! }));
  const commandTables = (page: string, ...markers: string[]) =>
    tables(page, Object.fromEntries(markers.map((marker) => [marker, commands[marker]])));
  return [
    ...tables("reference/options", { options: describeOptionsMarkdown() }),
    ...tables("reference/cli", { flags: describeFlagsMarkdown() }),
    ...tables("reference/http", { paths: describeRoutes(routes) }),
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
