/**
 * What clients see during one fault, beside etcd and Redis with Sentinel. docs/concepts/availability.md has the method.
 */
import { formatServed } from "../../../conf/tools/torture/availability.ts";
import { formatSeconds } from "../../../conf/tools/torture/format_time.ts";
import { kill } from "../../../conf/setup/process/child.ts";
import { isInstalled } from "../../support/real_servers.ts";
import { runTool } from "../../support/run_tool.ts";
import type { BenchFlags } from "../main.ts";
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

function formatCell(cell: Cell): string {
  const median = cell.medianMs === undefined ? "failing" : `${cell.medianMs.toFixed(cell.medianMs < 10 ? 1 : 0)} ms`;
  return [formatSeconds(cell.gapMs), formatServed(cell), median, cell.changes].join(" / ");
}

async function runCell(
  system: string,
  fault: string,
  seconds: number,
  rate: number,
  stop: AbortSignal,
): Promise<string> {
  const { needsRedis, program } = faults[fault]!;
  if (needsRedis && !systems[system]!.speaksRedis) return "has no such command";
  if (program !== undefined && !isInstalled(program)) return `needs \`${program}\``;
  const cell = rate > 0 ? await runScript<Cell>([system, `${seconds}`, fault, `${rate}`], stop) : undefined;
  const text = cell === undefined ? "no result" : formatCell(cell);
  console.error(`${fault}, ${system}: ${text}`);
  return text;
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
  const rates = await Array.fromAsync(columns, async (system) => {
    const capacity = await runScript<number>([system, `${flags.quick ? 1 : CAPACITY_SECONDS}`], stop) ?? 0;
    console.error(`capacity, ${system}: ${Math.round(capacity)} requests per second`);
    return Math.round(LOAD_SHARE * capacity);
  });
  rows.push(["Requests per second: a third of the capacity", "", ...rates.map((rate) => rate.toLocaleString("en-US"))]);
  for (const name of chosen(faults, flags.faults)) {
    if (stop.aborted) break;
    const fault = faults[name]!;
    const seconds = flags.quick ? QUICK_SECONDS : fault.seconds;
    const cells = await Array.fromAsync(columns, (system, i) => runCell(system, name, seconds, rates[i]!, stop));
    rows.push([fault.title, `${seconds} s`, ...cells]);
  }
  return "Each cell: longest wait / requests that succeed within 1 s / median latency at the end / changes of primary.\n\n" +
    rows.map((row) => `| ${row.join(" | ")} |\n`).join("");
}
