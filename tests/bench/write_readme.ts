/**
 * Copies results to the documents: the summary tables of results.md and the tables of faults_results.md and
 * shapes_results.md to the manual, and the main rows of replicas_results.md and faults_results.md to the README.
 *
 *     deno run --allow-read --allow-write tests/bench/write_readme.ts
 */
import { replaceMarked } from "../../conf/tools/docs/tables.ts";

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

const LOADS = [
  ...["SET", "GET"].flatMap((command) => ["100 B", "100 B, 16 deep", "100 KB"].map((size) => `${command} ${size}`)),
  "10% writes",
  "10% writes, at all nodes",
  "BullMQ jobs",
  "SET 100 B, one client",
  "GET 100 B, one client",
];
const CONTENDERS = ["with --host", "Redis, AOF", "Redis, AOF, TLS, WAIT 1", "in front of Redis", "C Dynomite"];

/** For README.md: three racks, compared, and how busy the machine was. `results`: those of `bench replicas`. */
export function headlinesOf(results: string): string {
  const cells = cellsOf(results);
  const rows = LOADS.map((load) => [
    load,
    ...CONTENDERS.map((name) => {
      const [, , rate, p50Ms, , cpuUs] = cells.find((row) => row[0] === load && row[1] === name) ?? [];
      if (rate === undefined) return "";
      return load.endsWith("one client") ? `${p50Ms} ms` : `${rate} (${cpuUs})`;
    }),
  ]);
  return [
    "Three replicas and 50 clients: requests per second (microseconds of CPU time per request), medians of five.",
    formatTable(["", ...CONTENDERS], rows),
    circumstancesOf(results),
  ].join("\n\n");
}

const MAIN_FAULTS = /powered off|stalls|disk|SORT/;

/** For README.md: the longest wait and the final latency in a few faults. `results`: those of `bench faults`. */
export function mainFaultsOf(results: string): string {
  const [head, ...rows] = cellsOf(results).map(([fault, _duration, ...systems]) => [fault!, ...systems]);
  const shorten = (cell: string) => cell.split(" / ").filter((_, i) => i === 0 || i === 2).join(", ");
  return `${formatTable(head!, rows.filter(([fault]) => MAIN_FAULTS.test(fault!)).map((row) => row.map(shorten)))}\n`;
}

/** The rows of all tables. */
function cellsOf(results: string): readonly (readonly string[])[] {
  const rows = results.split("\n").filter((line) => line.startsWith("|"));
  return rows.map((row) => row.split("|").slice(1, -1).map((cell) => cell.trim()));
}

/** A table as `deno fmt` writes it. All columns but the first are aligned to the right. */
function formatTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = head.map((title, i) => Math.max(title.length, ...rows.map((row) => row[i]!.length)));
  const format = (row: readonly string[]) =>
    `| ${row.map((cell, i) => i === 0 ? cell.padEnd(widths[i]!) : cell.padStart(widths[i]!)).join(" | ")} |`;
  const line = widths.map((width, i) => i === 0 ? "-".repeat(width) : `${"-".repeat(width - 1)}:`);
  return [head, line, ...rows].map(format).join("\n");
}

function circumstancesOf(results: string): string {
  // deno fmt may break a line anywhere between words.
  const [, date, machine] = /on ([\d-]+), [^:]+: (Deno .*? before the run)/.exec(results.replaceAll(/\s+/g, " "))!;
  return `Measured on ${date} with ${machine}.\n`;
}

/** For docs/concepts/availability.md: the table, and how busy the machine was. `results`: those of `bench faults`. */
export function faultsOf(results: string): string {
  return `${results.split("## faults\n")[1]!.trim()}\n\n${circumstancesOf(results)}`;
}

/** For docs/reference/benchmarks.md: the tables of memory. `results`: those of `bench shapes`. */
export function shapesOf(results: string): string {
  const tables = results.split("\n\n").filter((part) => /^\| (bytes per key|resident MB)/.test(part));
  return [...tables.map((table) => table.trim()), circumstancesOf(results)].join("\n\n");
}

if (import.meta.main) {
  const read = (name: string) => Deno.readTextFile(new URL(name, import.meta.url));
  const contents = [
    ["../../docs/reference/benchmarks.md", "benchmarks", summaryOf(await read("results.md"))],
    ["../../docs/reference/benchmarks.md", "shapes", shapesOf(await read("shapes_results.md"))],
    ["../../docs/concepts/availability.md", "benchmarks", faultsOf(await read("faults_results.md"))],
    ["../../README.md", "benchmarks", headlinesOf(await read("replicas_results.md"))],
    ["../../README.md", "faults", mainFaultsOf(await read("faults_results.md"))],
  ] as const;
  for (const [path, marker, content] of contents) {
    const readme = new URL(path, import.meta.url);
    await Deno.writeTextFile(readme, replaceMarked(await Deno.readTextFile(readme), marker, content));
  }
}
