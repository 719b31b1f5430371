/** `deno task sim`: runs the log of replica sets in simulated clusters. `--help` prints the options. */
import { parseArgs } from "node:util";
import { main as runEviction } from "../eviction/main.ts";
import { main as runLiveness } from "../liveness/main.ts";
import { integer, main as runMembership } from "../membership/main.ts";
import { main as runOperator } from "../operator/main.ts";
import { main as runOracle } from "../oracle_main.ts";
import { main as runTransactions } from "../transactions_main.ts";
import { bugs } from "./bugs.ts";
import { findAtRandom, findByScript } from "./find_bug.ts";
import { runScript } from "./script.ts";
import { type ScriptName, scripts } from "./scripts/mod.ts";
import { describe, settingsOf } from "./settings.ts";
import { type Result, simulate } from "./simulate.ts";
import { traceRun } from "./trace.ts";
import { describeViolation } from "./violations.ts";

const HELP = `Usage: deno task sim [options]
       deno task sim membership --help
       deno task sim transactions --help
       deno task sim operator --help
       deno task sim liveness --help
       deno task sim oracle --help
       deno task sim eviction --help

  --seeds N       number of seeds to run (default 300)
  --from S        first seed (default 1)
  --datacenters   only seeds with two or three datacenters
  --bug NAME      break one rule, and run its script, or with --seeds random runs; "all" for each rule
  --list-bugs     print the names of the bugs
  --script NAME   print the messages of a script
  --trace SEED    print the messages and faults of one run
    --after MS, --before MS    only this part of it
    --replica-set N            only this replica set
    --types A,B                only messages of these types`;

/** Events that are printed with a failed seed. */
const TRACE_LINES = 12;

async function main(): Promise<void> {
  const { values: args } = parseArgs({
    options: {
      seeds: { type: "string" },
      from: { type: "string", default: "1" },
      datacenters: { type: "boolean" },
      script: { type: "string" },
      bug: { type: "string" },
      "list-bugs": { type: "boolean" },
      trace: { type: "string" },
      after: { type: "string", default: "0" },
      before: { type: "string", default: "1000000" },
      "replica-set": { type: "string" },
      types: { type: "string" },
      help: { type: "boolean", short: "h" },
    },
  });
  const seeds = integer("seeds", args.seeds ?? "300");
  const from = integer("from", args.from);
  if (args.help) console.log(HELP);
  else if (args["list-bugs"]) {
    for (const { name, description } of bugs) console.log(`${name.padEnd(30)}${description}`);
  } else if (args.trace !== undefined) {
    const { settings, violations } = traceRun(integer("trace", args.trace), {
      after: integer("after", args.after),
      before: integer("before", args.before),
      replicaSet: args["replica-set"] === undefined ? undefined : integer("replica-set", args["replica-set"]),
      types: args.types?.split(","),
      print: console.log,
    });
    console.log(`${describe(settings)}\n${violations.map(describeViolation).join("\n") || "no check failed"}`);
  } else if (args.bug !== undefined) await findBugs(args.bug, from, args.seeds === undefined ? undefined : seeds);
  else if (args.script !== undefined) traceScript(args.script, from);
  else runSeeds(from, seeds, args.datacenters ? 2 : 1);
}

function runSeeds(from: number, seeds: number, datacentersMin: number): void {
  const startedAt = performance.now();
  const results: Result[] = [];
  for (let seed = from; results.length < seeds; seed++) {
    if (settingsOf(seed).datacenters < datacentersMin) continue;
    const result = simulate(seed);
    results.push(result);
    if (result.violations.length > 0) {
      console.log(
        `seed ${seed} (${describe(result.settings)})\n  ${
          result.violations.slice(0, 4).map(describeViolation).join("\n  ")
        }`,
      );
      printLastEvents(seed, result);
    }
  }
  const failed = results.filter(({ violations }) => violations.length > 0).length;
  const sum = (value: (result: Result) => number) => results.reduce((total, result) => total + value(result), 0);
  const max = (value: (result: Result) => number) => Math.max(...results.map(value)).toFixed(0);
  console.log(
    `${seeds} seeds in ${((performance.now() - startedAt) / 1000).toFixed(1)} s, ` +
      `${sum(({ answered }) => answered)} requests answered, ${sum(({ unanswered }) => unanswered)} not; ` +
      `slowest ${max(({ slowest }) => slowest)} ms; copies equal ${max(({ equalAfter }) => equalAfter)} ms after the ` +
      `last repair or sooner; ${failed === 0 ? "no check failed" : `${failed} seeds failed`}`,
  );
  if (failed > 0) Deno.exitCode = 1;
}

/** What happened before the first check failed. */
function printLastEvents(seed: number, { failedAt = Infinity, violations }: Result): void {
  const lines: string[] = [];
  const replicaSet = /^replica set (\d+)/.exec(violations[0]!.text)?.[1];
  traceRun(seed, {
    after: failedAt - 500,
    before: failedAt,
    replicaSet: replicaSet === undefined ? undefined : Number(replicaSet),
    types: undefined,
    print: (line) => void lines.push(line.slice(0, 200)),
  });
  console.log(`${lines.slice(-TRACE_LINES).join("\n")}\n  more: deno task sim --trace ${seed}\n`);
}

/** Without `seeds`, each bug runs with its script. */
async function findBugs(name: string, from: number, seeds: number | undefined): Promise<void> {
  const chosen = bugs.filter((bug) => name === "all" || bug.name === name);
  if (chosen.length === 0) throw new Error(`--bug: unknown bug "${name}"; --list-bugs prints the names`);
  for (const bug of chosen) {
    const found = await (seeds === undefined ? findByScript(bug) : findAtRandom(bug, from, seeds));
    const result = found === undefined
      ? "not found"
      : `${seeds === undefined ? bug.script : `seed ${found.seed}`}: ${found.kind}: ${found.text.split("\n")[0]}`;
    console.log(`${bug.name.padEnd(30)}${result}`);
    if (found === undefined || found.kind === "crash") Deno.exitCode = 1;
  }
}

function traceScript(name: string, seed: number): void {
  if (!Object.hasOwn(scripts, name)) {
    throw new Error(`--script: unknown script "${name}"; expected one of:\n${Object.keys(scripts).join("\n")}`);
  }
  const violations = runScript(scripts[name as ScriptName], seed, console.log);
  console.log(violations.map(describeViolation).join("\n") || "no check failed");
  if (violations.length > 0) Deno.exitCode = 1;
}

try {
  const [name = "", ...args] = Deno.args;
  const others = new Map([
    ["membership", runMembership],
    ["transactions", runTransactions],
    ["operator", runOperator],
    ["liveness", runLiveness],
    ["oracle", runOracle],
    ["eviction", runEviction],
  ]);
  await (others.get(name) ?? main)(args);
} catch (error) {
  console.error((error as Error).message);
  Deno.exitCode = 2;
}
