/** `deno task bench NAME... [options]` runs benchmarks by name. They print tables; none of them passes or fails. */
import { parseArgs } from "@std/cli/parse-args";
import { sleep } from "../../core/system/clock.ts";
import { benchBeyondMemory } from "./beyond_memory.ts";
import { benchClusterClients } from "./cluster_clients.ts";
import { baselineLauncher } from "./contenders.ts";
import { benchDatacenters } from "./datacenters.ts";
import { benchEmbedded } from "./embedded.ts";
import { faults } from "./faults/faults.ts";
import { benchFaults } from "./faults/mod.ts";
import { systems } from "./faults/systems.ts";
import { benchGossip } from "./gossip.ts";
import { benchGrowth } from "./growth/mod.ts";
import { benchHitRates } from "./hit_rates/mod.ts";
import { benchIdleClients } from "./idle_clients.ts";
import { benchKeepTogether } from "./keep_together.ts";
import { benchLargeValues } from "./large_values.ts";
import { benchLife, lifeSteps } from "./life.ts";
import { benchManyKeys } from "./many_keys.ts";
import { benchOrdered } from "./ordered.ts";
import { busyProcessors } from "./process_usage.ts";
import { benchRacks } from "./racks.ts";
import { benchRegions } from "./regions.ts";
import { benchReplicas } from "./replicas.ts";
import { benchShapes, shapeGroups } from "./shapes/mod.ts";
import { benchSingle } from "./single.ts";
import { benchSpanning } from "./spanning.ts";
import { benchAtomic } from "./atomic.ts";
import { benchTransactions } from "./transactions.ts";
import { benchTransfers } from "./transfers.ts";
import { benchWorkers } from "./workers.ts";
import { benchArchive, benchEncryption } from "./archive.ts";

export interface BenchFlags {
  /** A few hundred requests, once: shows that everything runs, measures nothing. */
  readonly quick: boolean;
  readonly rounds: number;
  /** Factor on the number of requests of every measurement. */
  readonly scale: number;
  /** The folder of another checkout to compare with. */
  readonly baseline: string | undefined;
  /** Only contenders and commands whose name contains one of these; all if empty. */
  readonly contenders: readonly string[];
  readonly commands: readonly string[];
  /** Only these loads, as `CLIENTSxDEPTH`; all if empty. */
  readonly loads: readonly string[];
  /** For `life`: the numbers of keys, and the steps; its own if empty. */
  readonly keys: readonly number[];
  readonly steps: readonly string[];
  /** For `growth` and `hit_rates`: the sizes of the cluster; its own if empty. */
  readonly nodes: readonly number[];
  /** For `faults`: the rows and the columns; all if empty. */
  readonly faults: readonly string[];
  readonly systems: readonly string[];
  /** For `shapes`: its parts; all if empty. */
  readonly groups: readonly string[];
}

/** Returns a report as Markdown. When `stop` is aborted, the report covers what was measured until then. */
type Benchmark = (flags: BenchFlags, stop: AbortSignal) => Promise<string>;

const benchmarks: Readonly<Record<string, Benchmark>> = {
  replicas: benchReplicas,
  shapes: benchShapes,
  single: benchSingle,
  embedded: benchEmbedded,
  two_racks: benchRacks(2, "dc_one", "dc_one"),
  two_racks_write_quorum: benchRacks(2, "dc_one", "dc_quorum"),
  two_racks_quorum: benchRacks(2, "dc_quorum", "dc_quorum"),
  three_racks: benchRacks(3, "dc_one", "dc_one"),
  three_racks_quorum: benchRacks(3, "dc_quorum", "dc_quorum"),
  ordered: benchOrdered,
  transactions: benchTransactions,
  spanning: benchSpanning,
  atomic: benchAtomic,
  keep_together: benchKeepTogether,
  growth: benchGrowth,
  cluster_clients: benchClusterClients,
  workers: benchWorkers,
  transfers: benchTransfers,
  archive: benchArchive,
  encryption: benchEncryption,
  many_keys: benchManyKeys,
  life: benchLife,
  large_values: benchLargeValues,
  datacenters: benchDatacenters,
  regions: benchRegions,
  faults: benchFaults,
  beyond_memory: benchBeyondMemory,
  hit_rates: benchHitRates,
  idle: benchIdleClients,
  gossip: benchGossip,
};

/** Names for several benchmarks at once. */
const groups: Readonly<Record<string, readonly string[]>> = { cluster: ["two_racks", "two_racks_write_quorum"] };

const usage = `deno task bench NAME... [options]
  NAME is one of: ${Object.keys(benchmarks).join(", ")};
  or cluster, for two_racks and two_racks_write_quorum
  --baseline FOLDER      measure another checkout of this project in turn with this one
  --rounds 5             rounds to take medians of
  --scale 1              factor on the number of requests
  --contenders a,b       only contenders whose name contains a or b
  --commands SET,GET     only these commands
  --loads 50x1,500x16    only these loads: CLIENTSxDEPTH
  --keys 100000          life, archive, encryption: these numbers of keys
  --steps join,flush     life: only these steps
  --nodes 3,4            growth, hit_rates: these sizes of the cluster
  --faults a,b           faults: some of ${Object.keys(faults).join(", ")}
  --systems a,b          faults: some of ${Object.keys(systems).join(", ")}
  --groups a,b           shapes: some of ${Object.keys(shapeGroups).join(", ")}
  --output FILE          write the report to FILE; refused on a busy machine
  --quick                a few requests only, to see that everything runs
DYNOMITE_C=/path/to/dynomite adds C Dynomite. twemproxy is added if nutcracker is in PATH or NUTCRACKER names it.
SIGINT and SIGTERM end the run with a report of the rounds it finished.`;

function commitOf(folder: string): string {
  const args = ["describe", "--always", "--dirty"];
  const { stdout } = new Deno.Command("git", { args, cwd: folder, stderr: "null" }).outputSync();
  return new TextDecoder().decode(stdout).trim() || "unknown";
}

/** The head of a report: the command, the date and the machine. */
function preface({ baseline, rounds }: BenchFlags, isPublished: boolean): string {
  const date = new Date().toISOString().slice(0, 10);
  const args = Deno.args.filter((arg) => arg !== "--").map((arg) => arg.includes(" ") ? `"${arg}"` : arg).join(" ")
    .replace(/ --output[ =](".*?"|\S+)/, "");
  const commit = commitOf(import.meta.dirname!) + (baseline === undefined ? "" : `, baseline ${commitOf(baseline)}`);
  const machine = `${navigator.hardwareConcurrency} cores${isPublished ? ", otherwise idle" : ""}`;
  return `# Results of \`deno task bench\`

\`deno task bench ${args}\` on ${date}, commit ${commit}: Deno ${Deno.version.deno}, ${machine}.
Medians of ${rounds} rounds, with their ranges in parentheses.
`;
}

/** Writes Markdown that passes `deno fmt --check`, so that results can be committed. */
async function writeFormatted(path: string, text: string): Promise<void> {
  await Deno.writeTextFile(path, text);
  await new Deno.Command(Deno.execPath(), { args: ["fmt", "--quiet", path], stdout: "null", stderr: "null" }).output();
}

/** Other programs may use this many processors while figures are measured that get published. */
const BUSY_MAX = 0.15;

async function expectQuiet(): Promise<void> {
  // The servers of a benchmark take a moment to end.
  await sleep(3000);
  const busy = await busyProcessors(2000);
  if (busy <= BUSY_MAX) return;
  console.error(`--output: expected a quiet machine, but other programs use ${busy.toFixed(1)} processors`);
  Deno.exit(1);
}

function fail(message: string): never {
  console.error(`${message}\n\n${usage}`);
  Deno.exit(1);
}

if (import.meta.main) {
  const args = parseArgs(Deno.args.filter((arg) => arg !== "--"), {
    boolean: ["quick", "help"],
    string: [
      "rounds",
      "scale",
      "baseline",
      "contenders",
      "commands",
      "loads",
      "keys",
      "steps",
      "nodes",
      "faults",
      "systems",
      "groups",
      "output",
    ],
    unknown: (arg) => !arg.startsWith("-") || fail(`unknown option ${arg}`),
  });
  if (args.help === true) {
    console.log(usage);
    Deno.exit(0);
  }
  const number = (value: unknown, otherwise: number) => value === undefined ? otherwise : Number(value);
  const list = (value: unknown) => value === undefined ? [] : String(value).split(",");
  const flags: BenchFlags = {
    quick: args.quick === true,
    rounds: number(args.rounds, args.quick === true ? 1 : 5),
    scale: number(args.scale, 1),
    baseline: args.baseline === undefined ? undefined : String(args.baseline),
    contenders: list(args.contenders),
    commands: list(args.commands),
    loads: list(args.loads),
    keys: list(args.keys).map(Number),
    steps: list(args.steps),
    nodes: list(args.nodes).map(Number),
    faults: list(args.faults),
    systems: list(args.systems),
    groups: list(args.groups),
  };
  const names = args._.map(String).flatMap((name) => groups[name] ?? name);
  if (names.length === 0) fail("expected the name of a benchmark");
  for (const name of names) if (!Object.hasOwn(benchmarks, name)) fail(`unknown benchmark "${name}"`);
  if (!(flags.rounds >= 1)) fail(`--rounds: expected a number from 1, got "${args.rounds}"`);
  if (!(flags.scale > 0)) fail(`--scale: expected a number above 0, got "${args.scale}"`);
  if (!flags.keys.every((count) => count > 0 && count % 10 === 0)) {
    fail(`--keys: expected multiples of 10, got "${args.keys}"`);
  }
  if (!flags.nodes.every((count, i) => Number.isInteger(count) && count > (flags.nodes[i - 1] ?? 2) && count <= 24)) {
    fail(`--nodes: expected ascending integers from 3 to 24, got "${args.nodes}"`);
  }
  const choices = {
    steps: lifeSteps,
    faults: Object.keys(faults),
    systems: Object.keys(systems),
    groups: Object.keys(shapeGroups),
  };
  for (const flag of ["steps", "faults", "systems", "groups"] as const) {
    const unknown = flags[flag].find((name) => !choices[flag].includes(name));
    if (unknown !== undefined) fail(`--${flag}: expected some of ${choices[flag].join(", ")}, got "${unknown}"`);
  }
  if (flags.baseline !== undefined) {
    try {
      baselineLauncher(flags.baseline);
    } catch (error) {
      fail(`--baseline: expected the folder of a checkout, got "${flags.baseline}" (${(error as Error).message})`);
    }
  }
  const stop = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const) Deno.addSignalListener(signal, () => stop.abort());
  const isPublished = args.output !== undefined && !flags.quick;
  let file = preface(flags, isPublished);
  for (const name of names) {
    if (stop.signal.aborted) break;
    if (isPublished) await expectQuiet();
    const report = `## ${name}\n\n${await benchmarks[name]!(flags, stop.signal)}`;
    console.log(report);
    if (isPublished) await expectQuiet();
    file += `\n${report}`;
    // After each benchmark, so that a crash in the next one doesn't lose this report.
    if (args.output !== undefined) await writeFormatted(String(args.output), file);
  }
  Deno.exit(stop.signal.aborted ? 1 : 0);
}
