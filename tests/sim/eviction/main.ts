/** `deno task sim eviction`: runs many seeds of simulate.ts. */
import { parseArgs } from "node:util";
import { runSeeds } from "../../support/sim_seeds.ts";
import { integer } from "../membership/main.ts";
import { simulateCache } from "./simulate.ts";

const HELP = `Usage: deno task sim eviction [options]

  --seeds N   number of seeds to run (default 100)
  --from S    first seed (default 1)`;

export async function main(args: string[]): Promise<void> {
  const { values } = parseArgs({
    args,
    options: {
      seeds: { type: "string", default: "100" },
      from: { type: "string", default: "1" },
      help: { type: "boolean", short: "h" },
    },
  });
  if (values.help) return console.log(HELP);
  await runSeeds(integer("from", values.from), integer("seeds", values.seeds), simulateCache);
}
