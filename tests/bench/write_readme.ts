/**
 * Copies the results in results.md to the documents: all summary tables to the manual, the rows of one node to the README.
 *
 *     deno run --allow-read --allow-write tests/bench/write_readme.ts
 */
import { replaceMarked } from "../../conf/cli/docs/tables.ts";

interface Summary {
  readonly benchmark: string;
  /** The Markdown table of all commands. */
  readonly table: string;
}

function summariesIn(results: string): readonly Summary[] {
  return results.split(/^## /m).slice(1).flatMap((section) => {
    const benchmark = section.slice(0, section.indexOf("\n"));
    const table = /^### All commands\n\n((?:\|.*\n)+)/m.exec(section)?.[1];
    return table === undefined ? [] : [{ benchmark, table }];
  });
}

/** The benchmarks of racks.ts set `replication: leaderless`, which is not the default. */
function modeOf(benchmark: string): string {
  return benchmark.includes("_racks") ? "`replication: leaderless` (not the default)" : "default replication";
}

/** For docs/reference/benchmarks.md: how the results were measured, and the summary table of each benchmark. */
export function summaryOf(results: string): string {
  const circumstances = results.split("\n\n")[1]!;
  const tables = summariesIn(results).map(({ benchmark, table }) =>
    `\`${benchmark}\`, with ${modeOf(benchmark)}:\n\n${table}`
  );
  return [circumstances, ...tables].map((part) => part.trim()).join("\n\n") + "\n";
}

/** Only benchmarks that run with the defaults. */
const headlines = [
  ["one node, 50 clients", "single", "50 clients"],
  ["one node, 50 clients, pipelines of 16 requests", "single", "50 clients, 16 deep"],
  ["one node, 500 clients, pipelines of 16 requests", "single", "500 clients, 16 deep"],
] as const;

/** For README.md: requests per second of one node, compared, and how busy the machine was. */
export function headlinesOf(results: string): string {
  const summaries = summariesIn(results);
  const requests = (benchmark: string, load: string, through: string) => {
    const table = summaries.find((summary) => summary.benchmark === benchmark)!.table;
    const rows = table.split("\n").map((row) => row.split("|").map((cell) => cell.trim()));
    return rows.find((row) => row[1] === load && row[2] === through)![3]!;
  };
  const contenders = ["this node, Redis", "C Dynomite", "Redis, direct"];
  const rows = headlines.map((
    [setup, benchmark, load],
  ) => [setup, ...contenders.map((through) => requests(benchmark, load, through))]);
  const head = ["requests per second", "this program", "C Dynomite", "Redis alone"];
  const widths = head.map((title, i) => Math.max(title.length, ...rows.map((row) => row[i]!.length)));
  const format = (row: readonly string[]) =>
    `| ${row.map((cell, i) => i === 0 ? cell.padEnd(widths[i]!) : cell.padStart(widths[i]!)).join(" | ")} |`;
  const line = `| ${widths.map((width, i) => i === 0 ? "-".repeat(width) : `${"-".repeat(width - 1)}:`).join(" | ")} |`;
  // deno fmt may break a line anywhere between words.
  const text = results.replaceAll(/\s+/g, " ");
  const [, date, version, cores, load] = /on ([\d-]+), commit \w+: (Deno [\d.]+), (\d+ cores), load average ([\d.]+)/
    .exec(text)!;
  return [
    `Medians of PING, SET, GET, INCR and SADD through one node in front of Redis, with the defaults, on ${date}.`,
    "",
    `The machine had ${cores}, ${version}, and a load average of ${load} before the run.`,
    "",
    ...[format(head), line, ...rows.map(format)],
  ].join("\n") + "\n";
}

if (import.meta.main) {
  const results = await Deno.readTextFile(new URL("results.md", import.meta.url));
  for (
    const [path, content] of [["../../docs/reference/benchmarks.md", summaryOf(results)], [
      "../../README.md",
      headlinesOf(results),
    ]]
  ) {
    const readme = new URL(path!, import.meta.url);
    await Deno.writeTextFile(readme, replaceMarked(await Deno.readTextFile(readme), "benchmarks", content!));
  }
}
