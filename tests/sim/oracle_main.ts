/** `deno task sim oracle`: runs many seeds of support/oracle/simulation.ts. */
import { parseArgs } from "node:util";
import { simulateSessions } from "../support/oracle/simulation.ts";
import { runSeeds } from "../support/sim_seeds.ts";
import { integer } from "./membership/main.ts";

const HELP = `Usage: deno task sim oracle [options]

  --seeds N   number of seeds to run (default 100)
  --from S    first seed (default 1)
  --regroup   automatic groups form and dissolve in every seed, not only in each sixth`;

export async function main(args: string[]): Promise<void> {
  const { values } = parseArgs({
    args,
    options: {
      seeds: { type: "string", default: "100" },
      from: { type: "string", default: "1" },
      regroup: { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help) return console.log(HELP);
  const [count, from] = [integer("seeds", values.seeds), integer("from", values.from)];
  await runSeeds(from, count, (seed) => simulateSessions(seed, values.regroup));
}
