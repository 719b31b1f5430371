/** `deno task sim backlogs`: checks long outages on small disks. `--help` prints the options. */
import { commandLineOf, runSeeds, select } from "../command_line.ts";
import { generate, invariants, loads } from "./plan.ts";
import { simulate } from "./simulate.ts";

const HELP = `
  --load KIND      use only this load; several with commas: ${loads.join(", ")}
  --trace          print the faults and logs

Checks:
${Object.entries(invariants).map(([kind, text]) => `  ${kind.padEnd(18)}${text}`).join("\n")}`;

export const backlogs = commandLineOf({
  help: HELP,
  flags: ["trace"],
  options: ["load"],
  single: ["trace"],
  main: (args, seeds) =>
    runSeeds(seeds, async (seed, record) => {
      const plan = generate(seed, select("load", args.load, loads));
      const violations = await simulate(plan, seed, args.trace ? console.log : undefined);
      if (violations.length > 0) console.log(`seed ${seed}: ${JSON.stringify(plan)}`);
      for (const { kind, text, atMs } of violations) console.log(`    ${kind} at ${Math.round(atMs)} ms: ${text}`);
      record({}, violations);
    }),
});
