/** `deno task sim`: runs the log of replica sets in simulated clusters. `--help` prints the options. */
import { commandLineOf, integer, runSeeds, type Seeds } from "../command_line.ts";
import { bugs } from "./bugs.ts";
import { findAtRandom, findByScript } from "./find_bug.ts";
import { runScript } from "./script.ts";
import { type ScriptName, scripts } from "./scripts/mod.ts";
import { describe, hasPowerFailures, type Settings, settingsOf } from "./settings.ts";
import { type Result, simulate } from "./simulate.ts";
import { traceRun } from "./trace.ts";
import { describeViolation } from "./violations.ts";

const HELP = `
  --datacenters    only seeds with two or three datacenters
  --leases         only seeds with read leases and drifting clocks
  --power          only seeds with power failures of several machines, and volumes that go back
  --bug NAME       break one rule, and run its script, or with --seeds random runs; "all" for each rule
  --list-bugs      print the names of the bugs
  --script NAME    print the messages of a script
  --trace SEED     print the messages and faults of one run
    --after MS, --before MS    only this part of it
    --replica-set N            only this replica set
    --types A,B                only messages of these types`;

/** Events that are printed with a failed seed. */
const TRACE_LINES = 12;

export const ordered = commandLineOf({
  help: HELP,
  flags: ["datacenters", "leases", "power", "list-bugs"],
  options: ["script", "bug", "trace", "after", "before", "replica-set", "types"],
  seedCount: 300,
  async main(args, seeds) {
    const { from, count } = seeds;
    if (args["list-bugs"]) {
      for (const { name, description } of bugs) console.log(`${name.padEnd(30)}${description}`);
    } else if (args.trace !== undefined) {
      const { settings, violations } = traceRun(integer("trace", args.trace), {
        after: integer("after", args.after ?? "0"),
        before: integer("before", args.before ?? "1000000"),
        replicaSet: args["replica-set"] === undefined ? undefined : integer("replica-set", args["replica-set"]),
        types: args.types?.split(","),
        print: console.log,
      });
      console.log(`${describe(settings)}\n${violations.map(describeViolation).join("\n") || "no check failed"}`);
    } else if (args.bug !== undefined) await findBugs(args.bug, from, args.seeds === undefined ? undefined : count);
    else if (args.script !== undefined) traceScript(args.script, from);
    else {
      const isChosen = (settings: Settings) =>
        (!args.datacenters || settings.datacenters > 1) && (!args.leases || settings.hasReadLeases === true) &&
        (!args.power || hasPowerFailures(settings));
      await runAtRandom(seeds, (seed) => isChosen(settingsOf(seed)));
    }
  },
});

async function runAtRandom({ from, count }: Seeds, isChosen: (seed: number) => boolean): Promise<void> {
  // The other seeds don't count.
  let end = from;
  for (let found = 0; found < count; end++) if (isChosen(end)) found++;
  let [slowestMs, equalAfterMs] = [0, 0];
  await runSeeds({ from, count: end - from }, (seed, record) => {
    if (!isChosen(seed)) return;
    const result = simulate(seed);
    const { answered, unanswered, violations, settings } = result;
    record({ "requests answered": answered, "not answered": unanswered }, violations);
    [slowestMs, equalAfterMs] = [Math.max(slowestMs, result.slowest), Math.max(equalAfterMs, result.equalAfter)];
    if (violations.length === 0) return;
    console.log(
      `seed ${seed} (${describe(settings)})\n  ${violations.slice(0, 4).map(describeViolation).join("\n  ")}`,
    );
    printLastEvents(seed, result);
  });
  console.log(
    `slowest ${slowestMs.toFixed(0)} ms; copies equal ${equalAfterMs.toFixed(0)} ms after the last repair or sooner`,
  );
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
