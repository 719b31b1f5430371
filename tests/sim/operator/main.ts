/** `deno task sim operator`: runs clusters with `--host` under a careless operator. `--help` prints the options. */
import { describeViolation } from "../../support/sim_world.ts";
import { commandLineOf, runSeeds } from "../command_line.ts";
import { generate, generateWithDisks, simulate } from "./simulate.ts";
import { invariants } from "./world.ts";

export const operator = commandLineOf({
  help: `
  --disks          damage and fill disks, instead of making mistakes
  --trace          print the steps and the logs of the nodes`,
  flags: ["disks", "trace"],
  options: [],
  single: ["trace"],
  main: (args, seeds) =>
    runSeeds(seeds, async (seed, record) => {
      const plan = args.disks ? generateWithDisks(seed) : generate(seed);
      const { violation, acknowledged, consents } = await simulate(plan, seed, args.trace ? console.log : undefined);
      record(
        { "writes acknowledged": acknowledged, "recoveries with --lose-keys": consents },
        violation && [violation],
      );
      if (violation === undefined) return;
      console.log(`seed ${seed}: ${describeViolation(violation, invariants)}\n  plan: ${JSON.stringify(plan)}`);
    }),
});
