/** The samples of a comparison and the Markdown tables that summarize them. */
import {
  BASELINE_EMBEDDED,
  BASELINE_NODE,
  BASELINE_RACK,
  DIRECT,
  EMBEDDED,
  NODE,
  ORIGINAL,
  RACK,
} from "./contenders.ts";
import { type Estimate, estimate, median } from "./estimate.ts";
import type { Load, Measured } from "./redis_benchmark.ts";

/** One measurement of one command under one load. */
export interface Sample extends Measured {
  readonly round: number;
  readonly load: Load;
  readonly command: string;
  readonly contender: string;
  /**
   * CPU time per request in microseconds: of the process that clients talk to, and of all processes (NaN if there is
   * only one).
   */
  readonly cpuUs: number;
  readonly allCpuUs: number;
}

export interface ReportedLoad extends Load {
  /** The throughput that this node should have, as a multiple of C Dynomite's. */
  target(command: string): number;
}

/** One contender, command and load: medians over all rounds. */
export class Cell {
  readonly requestsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly cpuUs: number;
  readonly allCpuUs: number;

  constructor(samples: readonly Sample[]) {
    const middle = (pick: (sample: Sample) => number) => median(samples.map(pick));
    const mean = (pick: (sample: Sample) => number) =>
      samples.reduce((sum, sample) => sum + pick(sample), 0) / samples.length;
    this.requestsPerSecond = middle((sample) => sample.requestsPerSecond);
    this.p50Ms = middle((sample) => sample.p50Ms);
    this.p99Ms = middle((sample) => sample.p99Ms);
    // The kernel counts in steps of 10 ms; a mean over the rounds is finer than a median of steps.
    this.cpuUs = mean((sample) => sample.cpuUs);
    this.allCpuUs = mean((sample) => sample.allCpuUs);
  }
}

export class Results {
  readonly samples: Sample[] = [];

  cell(load: Load, command: string, contender: string): Cell | undefined {
    const found = this.#samplesOf(load, command, contender);
    return found.length === 0 ? undefined : new Cell(found);
  }

  /** A value of one contender as a multiple of another's, for each round that has both. */
  ratios(
    load: Load,
    command: string,
    [one, other]: readonly [string, string],
    pick: (sample: Sample) => number,
  ): number[] {
    const others = new Map(this.#samplesOf(load, command, other).map((sample) => [sample.round, pick(sample)]));
    return this.#samplesOf(load, command, one).flatMap((sample) => {
      const value = others.get(sample.round);
      return value === undefined ? [] : [pick(sample) / value];
    });
  }

  #samplesOf(load: Load, command: string, contender: string): Sample[] {
    return this.samples.filter((sample) =>
      sample.load === load && sample.command === command && sample.contender === contender
    );
  }
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = head.map((cell, column) => Math.max(cell.length, ...rows.map((row) => row[column]!.length)));
  const line = (cells: readonly string[], fill = " ") =>
    `| ${
      cells.map((cell, column) =>
        column < 2 ? cell.padEnd(widths[column]!, fill) : cell.padStart(widths[column]!, fill)
      ).join(" | ")
    } |`;
  const rule = head.map((_, column) =>
    column < 2 ? "-".repeat(widths[column]!) : `${"-".repeat(widths[column]! - 1)}:`
  );
  return [line(head), line(rule), ...rows.map((row) => line(row))].join("\n");
}

const fixed = (value: number, digits: number) => Number.isFinite(value) ? value.toFixed(digits) : "-";
const thousands = (value: number) => Number.isFinite(value) ? Math.round(value).toLocaleString("en-US") : "-";

/** CPU time of the process that clients talk to and, if there are more, of all processes. */
function cpuText(contender: string, cpuUs: number, allCpuUs: number): string {
  if (contender === DIRECT) return "";
  return Number.isNaN(allCpuUs) ? fixed(cpuUs, 2) : `${fixed(cpuUs, 2)} of ${fixed(allCpuUs, 2)}`;
}

/** Every command and contender under one load. */
function loadTable(
  results: Results,
  load: Load,
  commands: readonly string[],
  contenders: readonly string[],
): string {
  const rows = commands.flatMap((command) => {
    const direct = results.cell(load, command, DIRECT);
    return contenders.map((contender) => {
      const cell = results.cell(load, command, contender);
      if (cell === undefined) return [command, contender, "no result", "", "", "", ""];
      const ratio = cell.requestsPerSecond / (direct?.requestsPerSecond ?? NaN);
      return [
        command,
        contender,
        thousands(cell.requestsPerSecond),
        fixed(ratio, 2),
        fixed(cell.p50Ms, 2),
        fixed(cell.p99Ms, 2),
        cpuText(contender, cell.cpuUs, cell.allCpuUs),
      ];
    });
  });
  return table(["command", "through", "requests/s", "of direct", "p50 ms", "p99 ms", "CPU us"], rows);
}

/** One row for each load and contender: medians over the commands. */
function summaryTable(
  results: Results,
  loads: readonly Load[],
  commands: readonly string[],
  contenders: readonly string[],
): string {
  const rows = loads.flatMap((load) =>
    contenders.map((contender) => {
      const ofAll = (pick: (cell: Cell, direct: Cell | undefined) => number) =>
        median(commands.flatMap((command) => {
          const cell = results.cell(load, command, contender);
          return cell === undefined ? [] : [pick(cell, results.cell(load, command, DIRECT))];
        }));
      const requestsPerSecond = ofAll((cell) => cell.requestsPerSecond);
      if (Number.isNaN(requestsPerSecond)) return [load.name, contender, "no result", "", "", ""];
      return [
        load.name,
        contender,
        thousands(requestsPerSecond),
        fixed(ofAll((cell, direct) => cell.requestsPerSecond / (direct?.requestsPerSecond ?? NaN)), 2),
        fixed(ofAll((cell) => cell.p99Ms), 2),
        cpuText(contender, ofAll((cell) => cell.cpuUs), ofAll((cell) => cell.allCpuUs)),
      ];
    })
  );
  return table(["load", "through", "requests/s", "of direct", "p99 ms", "CPU us"], rows);
}

/** `1.16 (1.08-1.21)` */
function estimateText({ median, low, high }: Estimate): string {
  return `${fixed(median, 2)} (${fixed(low, 2)}-${fixed(high, 2)})`;
}

/** Two contenders of the same kind, and the throughput that the first should have as a multiple of the second's. */
interface Pair {
  readonly of: string;
  readonly to: string;
  target(load: ReportedLoad, command: string): number;
}

const originalPair: Pair = { of: NODE, to: ORIGINAL, target: (load, command) => load.target(command) };
const baselinePairs: readonly Pair[] = [
  { of: NODE, to: BASELINE_NODE, target: () => 1 },
  { of: EMBEDDED, to: BASELINE_EMBEDDED, target: () => 1 },
  { of: RACK, to: BASELINE_RACK, target: () => 1 },
];

/**
 * Throughput and p99 of a pair as ratios with their bounds; a ratio whose bounds exclude the target is marked. The last
 * row takes all commands together. Empty if the pair wasn't measured.
 */
function ratioTable(
  results: Results,
  loads: readonly ReportedLoad[],
  commands: readonly string[],
  { of, to, target }: Pair,
): string {
  const cellOf = (load: ReportedLoad, names: readonly string[]): string => {
    const ratios = (pick: (sample: Sample) => number) =>
      estimate(names.flatMap((name) => results.ratios(load, name, [of, to], pick)));
    const rate = ratios((sample) => sample.requestsPerSecond);
    const p99 = ratios((sample) => sample.p99Ms);
    if (Number.isNaN(rate.median)) return "no result";
    const wanted = Math.min(...names.map((name) => target(load, name)));
    const [slower, later] = [rate.high < wanted ? `, below ${wanted}` : "", p99.low > 1 ? ", above 1" : ""];
    return `${estimateText(rate)}${slower}; p99 ${estimateText(p99)}${later}`;
  };
  const rows = commands.map((command) => [command, ...loads.map((load) => cellOf(load, [command]))]);
  rows.push(["all", ...loads.map((load) => cellOf(load, commands))]);
  if (rows.every(([, ...cells]) => cells.every((cell) => cell === "no result"))) return "";
  return table(["command", ...loads.map((load) => load.name)], rows);
}

/** The median and the lowest throughput ratio over all cells of `pairs`. */
function describeCells(
  results: Results,
  loads: readonly ReportedLoad[],
  commands: readonly string[],
  pairs: readonly Pair[],
): string {
  const cells = pairs.flatMap(({ of, to }) =>
    loads.flatMap((load) =>
      commands.flatMap((command) => {
        const ratio = median(results.ratios(load, command, [of, to], (sample) => sample.requestsPerSecond));
        return Number.isNaN(ratio) ? [] : [{ ratio, name: `${of}, ${command}, ${load.name}` }];
      })
    )
  ).toSorted((a, b) => a.ratio - b.ratio);
  if (cells.length === 0) return "";
  const middle = fixed(median(cells.map(({ ratio }) => ratio)), 3);
  return `Throughput over all ${cells.length} cells: median ${middle}, lowest ${fixed(cells[0]!.ratio, 3)} (${
    cells[0]!.name
  }).`;
}

/** Resident memory after the run. */
function memoryTable(resident: ReadonlyMap<string, readonly number[]>): string {
  const rows = [...resident].map(([name, sizes]) => [name, sizes.map((mb) => fixed(mb, 0)).join(" and ")]);
  return table(["process", "RSS MB"], rows);
}

/** The whole report: Markdown with headings of the third level. */
export function reportOf(
  results: Results,
  loads: readonly ReportedLoad[],
  commands: readonly string[],
  contenders: readonly string[],
  resident: ReadonlyMap<string, readonly number[]>,
): string {
  const parts = [["All commands", summaryTable(results, loads, commands, contenders)]];
  const ratios = (pair: Pair) => ratioTable(results, loads, commands, pair);
  const toBaseline = [describeCells(results, loads, commands, baselinePairs), ...baselinePairs.map(ratios)]
    .filter((text) => text !== "");
  if (toBaseline.length > 0) parts.push(["Relative to the baseline", toBaseline.join("\n\n")]);
  const toOriginal = ratios(originalPair);
  if (toOriginal !== "") parts.push(["Relative to C Dynomite", toOriginal]);
  for (const load of loads) parts.push([load.name, loadTable(results, load, commands, contenders)]);
  parts.push(["Memory after the run", memoryTable(resident)]);
  return [
    '"CPU us" is the CPU time per request of the process that clients talk to; "of" gives that of all nodes.\n',
    ...parts.map(([title, text]) => `### ${title}\n\n${text}\n`),
  ].join("\n");
}
