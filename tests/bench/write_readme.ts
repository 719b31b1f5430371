/** `deno task docs` copies the tables of the reports in results/ to the manual, and their main rows to the README. */
import { replaceMarked } from "../../conf/tools/docs/tables.ts";
import datacenters from "./results/datacenters.md" with { type: "text" };
import faults from "./results/faults.md" with { type: "text" };
import hitRates from "./results/hit_rates.md" with { type: "text" };
import largeValues from "./results/large_values.md" with { type: "text" };
import life from "./results/life.md" with { type: "text" };
import memcached from "./results/memcached.md" with { type: "text" };
import regions from "./results/regions.md" with { type: "text" };
import replicas from "./results/replicas.md" with { type: "text" };
import shapes from "./results/shapes.md" with { type: "text" };
import spanning from "./results/spanning.md" with { type: "text" };

/** The head, and then the rows. */
type Table = readonly (readonly string[])[];

/** Throws unless the report is fit to be published: five rounds, from a clean commit, on a quiet machine. */
export function tablesOf(report: string): readonly Table[] {
  // deno fmt may break a line anywhere between words.
  if (!/commit \w+: Deno .*, otherwise idle\. Medians of 5 rounds/.test(report.replaceAll(/\s+/g, " "))) {
    throw new Error(`expected five rounds from a clean commit, written with --output, got ${report.split("\n\n")[1]}`);
  }
  return report.split("\n\n").filter((part) => part.startsWith("|")).map((part) =>
    part.trim().split("\n").toSpliced(1, 1).map((line) => line.split("|").slice(1, -1).map((cell) => cell.trim()))
  );
}

/** A table as `deno fmt` writes it. Columns of figures are aligned to the right. */
function format(table: Table): string {
  const columns = table[0]!.map((_, i) => ({
    width: Math.max(...table.map((row) => row[i]!.length)),
    isFigure: i > 0 && table.slice(1).every((row) => /^(\d|$)/.test(row[i]!)),
  }));
  const rule = columns.map(({ width, isFigure }) => isFigure ? ":".padStart(width, "-") : "-".repeat(width));
  return table.toSpliced(1, 0, rule).map((row) => {
    const cells = columns.map(({ width, isFigure }, i) => isFigure ? row[i]!.padStart(width) : row[i]!.padEnd(width));
    return `| ${cells.join(" | ")} |\n`;
  }).join("");
}

/** The first table of a report, without these columns. */
function without(report: string, ...titles: readonly string[]): Table {
  const table = tablesOf(report)[0]!;
  return table.map((row) => row.filter((_, i) => !titles.includes(table[0]![i]!)));
}

const withoutRange = (cell: string) => cell.replace(/ \([\d.,]+–[\d.,]+\)/, "");

const LOADS = [
  ...["SET", "GET"].flatMap((command) => ["100 B", "100 B, 16 deep", "100 KB"].map((size) => `${command} ${size}`)),
  "10% writes",
  "10% writes, at all nodes",
  "BullMQ jobs",
  "SET 100 B, one client",
  "GET 100 B, one client",
];
/** Each of ours is followed by the contenders that promise about as much. */
const CONTENDERS = [
  "standard cluster",
  "Redis, AOF, TLS, WAITAOF",
  "standard, faster options",
  "Redis, AOF, TLS, WAIT 1",
  "Redis, AOF",
  "in front of Redis",
  "C Dynomite",
];

/** The rate and the CPU time of each contender, or the median latency of one client. */
function headlines(): Table {
  const [table] = tablesOf(replicas);
  const rows = LOADS.map((load) => [
    load,
    ...CONTENDERS.map((name) => {
      const [, , rate, p50Ms, , cpuUs] = table!.find((row) => row[0] === load && row[1] === name)?.map(withoutRange) ??
        [];
      if (rate === undefined) return "";
      return load.endsWith("one client") ? `${p50Ms} ms` : `${rate} (${cpuUs})`;
    }),
  ]);
  return [["", ...CONTENDERS], ...rows];
}

/** The longest wait and the final latency in a few faults. */
function mainFaults(): Table {
  const [head, ...rows] = without(faults, "Measured for");
  const shorten = (cell: string) => cell.split(" / ").filter((_, i) => i === 0 || i === 2).join(", ");
  return [head!, ...rows.filter(([fault]) => /powered off|stalls|disk/.test(fault!)).map((row) => row.map(shorten))];
}

const BENCHMARKS = "docs/reference/benchmarks.md";

/** Each document has the table between the markers of this name. */
export const publishedTables: readonly (readonly [path: string, marker: string, table: string])[] = ([
  ["README.md", "benchmarks", headlines()],
  ["README.md", "faults", mainFaults()],
  ["docs/concepts/availability.md", "faults", without(faults, "Measured for")],
  ["docs/concepts/regions.md", "regions", without(regions)],
  [BENCHMARKS, "memcached", without(memcached, "p50 ms")],
  [BENCHMARKS, "spanning", without(spanning)],
  [BENCHMARKS, "hit_rates", without(hitRates)],
  [BENCHMARKS, "shapes", tablesOf(shapes).find(([head]) => head![0] === "bytes per key")!],
  [BENCHMARKS, "life", without(life, "keys", "errors")],
  [BENCHMARKS, "large_values", without(largeValues, "elections")],
  [BENCHMARKS, "datacenters", without(datacenters, "version")],
] as const).map(([path, marker, table]) => [path, marker, format(table)]);

if (import.meta.main) {
  for (const [path, marker, table] of publishedTables) {
    const file = new URL(`../../${path}`, import.meta.url);
    await Deno.writeTextFile(file, replaceMarked(await Deno.readTextFile(file), marker, table));
  }
}
