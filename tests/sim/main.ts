/** `deno task sim [NAME]`: runs many seeds of a simulator. `--help` prints its options. */
import { simulateSessions } from "../support/oracle/simulation.ts";
import { runSpanningHistory } from "../support/spanning_history.ts";
import { runSplitHistory } from "../support/split_history.ts";
import { commandLineOf, integer, runSeeds } from "./command_line.ts";
import { backlogs } from "./backlogs/main.ts";
import { clocks } from "./clocks/main.ts";
import { datacenters } from "./datacenters/main.ts";
import { simulateCache } from "./eviction/simulate.ts";
import { homes } from "./homes/main.ts";
import { links } from "./links/main.ts";
import { lostShard } from "./liveness/lost_shard.ts";
import { liveness } from "./liveness/main.ts";
import { membership } from "./membership/main.ts";
import { operator } from "./operator/main.ts";
import { ordered } from "./ordered/main.ts";

const eviction = commandLineOf({
  help: "",
  flags: [],
  options: [],
  main: (_, seeds) => runSeeds(seeds, async (seed, record) => record(await simulateCache(seed))),
});

const oracle = commandLineOf({
  help: `
  --regroup        automatic groups form and dissolve in every seed, not only in each sixth
  --mistakes       each command fails in each form before one failover, in place of the random faults`,
  flags: ["regroup", "mistakes"],
  options: [],
  main({ regroup, mistakes }, seeds) {
    const scenario = { regroups: regroup, episodes: mistakes ? ["allMistakes"] as const : undefined };
    return runSeeds(seeds, async (seed, record) => record(await simulateSessions(seed, scenario)));
  },
});

const transactions = commandLineOf({
  help: `
  --steps N        length of each history (default 40)
  --single-rack    one rack in place of three
  --split          MSET, DEL and MGET in place of transactions
  --regroup        keys are kept together and released meanwhile`,
  flags: ["single-rack", "split", "regroup"],
  options: ["steps"],
  main(args, seeds) {
    const racks = args["single-rack"] ? 1 : 3;
    const steps = integer("steps", args.steps ?? "40");
    const run = (seed: number) =>
      args.split ? runSplitHistory(seed, racks, steps) : runSpanningHistory(seed, racks, args.regroup, steps);
    return runSeeds(seeds, async (seed, record) => record(await run(seed)));
  },
});

const named = new Map(
  Object.entries({
    membership,
    transactions,
    operator,
    liveness,
    "lost-shard": lostShard,
    oracle,
    eviction,
    datacenters,
    homes,
    links,
    backlogs,
    clocks,
  }),
);

try {
  const [name = "", ...args] = Deno.args;
  const simulator = named.get(name);
  const others = [...named.keys()].map((other) => `deno task sim ${other} --help\n       `).join("");
  await (simulator?.(`deno task sim ${name}`, args) ?? ordered(`${others}deno task sim`, Deno.args));
} catch (error) {
  console.error((error as Error).message);
  Deno.exitCode = 2;
}
