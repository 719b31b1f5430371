/** `deno task sim links`: checks the rates on slow links between regions. `--help` prints the options. */
import { commandLineOf, runSeeds, select } from "../command_line.ts";
import { episodes, generate, invariants } from "./plan.ts";
import { simulate } from "./simulate.ts";

const HELP = `
  --episode KIND   run only this episode; several with commas: ${episodes.join(", ")}
  --trace          print the episodes and logs

Checks:
${Object.entries(invariants).map(([kind, text]) => `  ${kind.padEnd(18)}${text}`).join("\n")}`;

export const links = commandLineOf({
  help: HELP,
  flags: ["trace"],
  options: ["episode"],
  single: ["trace"],
  main: (args, seeds) =>
    runSeeds(seeds, async (seed, record) => {
      const plan = generate(seed, select("episode", args.episode, episodes));
      const violations = await simulate(plan, seed, args.trace ? console.log : undefined);
      if (violations.length > 0) console.log(`seed ${seed}: ${JSON.stringify(plan)}`);
      for (const { kind, text, atMs } of violations) console.log(`    ${kind} at ${Math.round(atMs)} ms: ${text}`);
      record({}, violations);
    }),
});
