/**
 * What clients see during one fault, beside etcd and Redis with Sentinel. docs/concepts/availability.md has the method.
 */
import { formatServed } from "../../../conf/tools/torture/availability.ts";
import { kill } from "../../../conf/setup/process/child.ts";
import { isInstalled } from "../../support/real_servers.ts";
import { runTool } from "../../support/run_tool.ts";
import { median } from "../estimate.ts";
import type { BenchFlags } from "../main.ts";
import { formatSamples } from "../sample_table.ts";
import type { Cell } from "./cell.ts";
import { faults, outputOf } from "./faults.ts";
import { type System, systems } from "./systems.ts";

const NAMESPACES = ["--net", "--pid", "--mount-proc", "--kill-child"];
const QUICK_SECONDS = 5;
const CAPACITY_SECONDS = 4;
/** The share of its own capacity with which each system is loaded. */
const LOAD_SHARE = 1 / 3;
const CELL_MS_MAX = 180_000;

async function titleOf({ title, program }: System): Promise<string> {
  return program === undefined ? title : `${title} (${/\d+\.\d+\.\d+/.exec(await outputOf(program, "--version"))})`;
}

/** The medians of a cell's runs, with the range of the wait. Undefined stands for a run that failed. */
function formatRuns(runs: readonly (Cell | undefined)[]): string {
  const cells = runs.filter((cell) => cell !== undefined);
  if (cells.length === 0) return "no result";
  const ms = median(cells.map(({ medianMs }) => medianMs ?? Infinity));
  const byShare = cells.toSorted((a, b) => b.served / b.requests - a.served / a.requests);
  return [
    `${formatSamples(cells.map(({ gapMs }) => Number((gapMs / 1000).toPrecision(2))))} s`,
    formatServed(byShare[cells.length >> 1]!),
    ms === Infinity ? "failing" : `${ms.toFixed(ms < 10 ? 1 : 0)} ms`,
    median(cells.map(({ changes }) => changes)),
    ...cells.length < runs.length ? [`no result in ${runs.length - cells.length} of ${runs.length} runs`] : [],
  ].join(" / ");
}

/** Why a cell can't be measured; undefined if it can. */
function obstacleOf(system: string, fault: string): string | undefined {
  const { needsRedis, program } = faults[fault]!;
  if (needsRedis && !systems[system]!.speaksRedis) return "has no such command";
  return program !== undefined && !isInstalled(program) ? `needs \`${program}\`` : undefined;
}

/** Returns what cell.ts prints; undefined if it fails. */
async function runScript<T>(args: readonly string[], stop: AbortSignal): Promise<T | undefined> {
  if (stop.aborted) return undefined;
  const folder = Deno.makeTempDirSync({ prefix: "dynomite_faults_" });
  const script = [`${import.meta.dirname}/cell.ts`, ...args];
  const child = new Deno.Command("unshare", {
    args: [...NAMESPACES, Deno.execPath(), "run", "-qA", "--unstable-net", ...script],
    env: { TMPDIR: folder, NO_PROXY: "*" },
    stdin: "null",
    stdout: "piped",
  }).spawn();
  const end = () => kill(child, "SIGKILL");
  const timer = setTimeout(end, CELL_MS_MAX);
  stop.addEventListener("abort", end);
  const { success, stdout } = await child.output();
  stop.removeEventListener("abort", end);
  clearTimeout(timer);
  await Deno.remove(folder, { recursive: true });
  return success ? JSON.parse(new TextDecoder().decode(stdout)) : undefined;
}

/** A share of the system's capacity, for each round. A single measurement can be off by half. */
function loadsOf(system: string, { rounds, quick }: BenchFlags, stop: AbortSignal): Promise<number[]> {
  return Array.fromAsync({ length: rounds }, async () => {
    const capacity = await runScript<number>([system, `${quick ? 1 : CAPACITY_SECONDS}`], stop) ?? 0;
    console.error(`capacity, ${system}: ${Math.round(capacity)} requests per second`);
    return LOAD_SHARE * capacity;
  });
}

export async function benchFaults(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  if (!isInstalled("unshare") || (await runTool("unshare", [...NAMESPACES, "ip", "link"])).code !== 0) {
    throw new Error("faults: failed to create a network namespace; expected Linux, root, unshare and ip");
  }
  const chosen = (all: object, names: readonly string[]) => names.length > 0 ? names : Object.keys(all);
  const columns: string[] = [];
  for (const name of chosen(systems, flags.systems)) {
    const { program } = systems[name]!;
    if (program === undefined || isInstalled(program)) columns.push(name);
    else console.error(`skipping ${name}: ${program} isn't installed`);
  }
  const head = ["Fault", "Measured for", ...await Promise.all(columns.map((name) => titleOf(systems[name]!)))];
  const rows = [head, head.map(() => "---")];
  const loads = await Array.fromAsync(columns, (system) => loadsOf(system, flags, stop));
  const rates = loads.map((samples) => Math.round(median(samples)));
  rows.push(["Requests per second: a third of the capacity", "", ...loads.map((samples) => formatSamples(samples))]);
  const table = chosen(faults, flags.faults).map((fault) => ({
    fault,
    seconds: flags.quick ? QUICK_SECONDS : faults[fault]!.seconds,
    cells: columns.map((system) => ({ system, obstacle: obstacleOf(system, fault), runs: [] as (Cell | undefined)[] })),
  }));
  // Round by round, so that a busy minute of the machine doesn't hit all runs of one cell.
  for (let round = 1; round <= flags.rounds; round++) {
    for (const { fault, seconds, cells } of table) {
      for (const [i, { system, obstacle, runs }] of cells.entries()) {
        if (obstacle !== undefined || rates[i] === 0) continue;
        const cell = await runScript<Cell>([system, `${seconds}`, fault, `${rates[i]}`], stop);
        if (stop.aborted) break;
        runs.push(cell);
        console.error(`round ${round}, ${fault}, ${system}: ${formatRuns([cell])}`);
      }
    }
  }
  for (const { fault, seconds, cells } of table) {
    rows.push([
      faults[fault]!.title,
      `${seconds} s`,
      ...cells.map(({ obstacle, runs }) => obstacle ?? formatRuns(runs)),
    ]);
  }
  return "Each cell: longest wait / requests that succeed within 1 s / median latency at the end / changes of primary.\n\n" +
    rows.map((row) => `| ${row.join(" | ")} |\n`).join("");
}
