/** `deno task sim homes`: checks keys with a home, and a stretched datacenter. `--help` prints the options. */
import { commandLineOf, runSeeds, select } from "../command_line.ts";
import { describe, faults, generate, invariants, modes, stores } from "./plan.ts";
import { simulate } from "./simulate.ts";

const HELP = `
  --mode MODE      planned (default): planned moves; confined: also with --only; forced: also forced ones;
                   failover: rules with successors, and with the fault growth a ring change without one region;
                   stretched: one datacenter, no homes
  --store KIND     use only this datastore: ${stores.join(", ")}
  --fault KIND     inject only this fault; several with commas, or "all": ${faults.join(", ")}
  --trace          print the requests, moves, faults and logs

Checks:
${Object.entries(invariants).map(([kind, text]) => `  ${kind.padEnd(18)}${text}`).join("\n")}`;

export const homes = commandLineOf({
  help: HELP,
  flags: ["trace"],
  options: ["mode", "store", "fault"],
  single: ["trace"],
  main(args, seeds) {
    const [mode, store] = [select("mode", args.mode, modes)?.[0], select("store", args.store, stores)?.[0]];
    const chosen = select("fault", args.fault, faults);
    if (mode === "forced" && (store === "memcached" || chosen !== undefined)) {
      throw new Error("--mode forced has its own faults, and needs a store for Redis");
    }
    const growsAlone = mode === "failover" && chosen?.includes("growth");
    const fixed = {
      ...mode && { mode },
      ...store && { store },
      ...chosen && { faults: chosen },
      ...growsAlone && { hasDefault: true },
    };
    return runSeeds(seeds, async (seed, record) => {
      const plan = generate(seed, fixed);
      const { violations, counts } = await simulate(plan, seed, args.trace ? console.log : undefined);
      if (violations.length > 0) console.log(`seed ${seed}: ${describe(plan)}`);
      for (const { kind, text, atMs } of violations) console.log(`    ${kind} at ${Math.round(atMs)} ms: ${text}`);
      record(counts, violations);
    });
  },
});
