/** `deno task sim transactions`: runs many seeds of support/spanning_history.ts or split_history.ts. */
import { parseArgs } from "node:util";
import { runSeeds } from "../support/sim_seeds.ts";
import { runSpanningHistory } from "../support/spanning_history.ts";
import { runSplitHistory } from "../support/split_history.ts";
import { integer } from "./membership/main.ts";

const HELP = `Usage: deno task sim transactions [options]

  --seeds N       number of seeds to run (default 100)
  --from S        first seed (default 1)
  --steps N       length of each history (default 40)
  --single-rack   one rack in place of three
  --split         MSET, DEL and MGET in place of transactions
  --regroup       keys are kept together and released meanwhile`;

export async function main(args: string[]): Promise<void> {
  const { values } = parseArgs({
    args,
    options: {
      seeds: { type: "string", default: "100" },
      from: { type: "string", default: "1" },
      steps: { type: "string", default: "40" },
      "single-rack": { type: "boolean" },
      split: { type: "boolean" },
      regroup: { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help) return console.log(HELP);
  const [count, from] = [integer("seeds", values.seeds), integer("from", values.from)];
  const steps = integer("steps", values.steps);
  await runSeeds(from, count, (seed): Promise<Record<string, number>> => {
    if (values.split) return runSplitHistory(seed, values["single-rack"] ? 1 : 3, steps);
    return runSpanningHistory(seed, values["single-rack"] ? 1 : 3, values.regroup, steps);
  });
}
