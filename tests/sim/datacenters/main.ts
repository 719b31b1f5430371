/** `deno task sim datacenters`: checks the values that several datacenters agree on. `--help` prints the options. */
import { commandLineOf, integer, runSeeds, select } from "../command_line.ts";
import { requirements } from "./key.ts";
import { describe, faults, generate, type Plan, stores } from "./plan.ts";
import { compareNames, simulate } from "./simulate.ts";

const HELP = `
  --store KIND     use only this datastore: ${stores.join(", ")}
  --fault KIND     inject only this fault; several with commas, or "all": ${faults.join(", ")}
  --datacenters N  2 or 3
  --clocks         the clocks of a minority of nodes or datacenters also jump
  --history        print the commands of each key with a wrong value
  --names          in place of the random faults, compare two runs whose datacenters have swapped their names

Checks:
${Object.entries(requirements).map(([kind, text]) => `  ${kind.padEnd(18)}${text}`).join("\n")}`;

export const datacenters = commandLineOf({
  help: HELP,
  flags: ["names", "clocks", "history"],
  options: ["store", "fault", "datacenters"],
  main(args, seeds) {
    const store = select("store", args.store, stores)?.[0] ?? (args.names ? "embedded" : undefined);
    const count = select("datacenters", args.datacenters, ["2", "3"])?.[0];
    const chosen = select("fault", args.fault, faults);
    const fixed = {
      hasWrongClocks: args.clocks,
      ...store && { store },
      ...chosen && { faults: chosen },
      ...count && { datacenters: integer("datacenters", count) as Plan["datacenters"] },
    };
    return runSeeds(seeds, async (seed, record) => {
      const plan = generate(seed, fixed);
      const violations = await (args.names ? compareNames(plan, seed) : simulate(plan, seed, args.history));
      if (violations.length > 0) console.log(`seed ${seed}: ${describe(plan)}`);
      for (const { kind, text } of violations) console.log(`    ${kind}: ${text}`);
      record({}, violations);
    });
  },
});
