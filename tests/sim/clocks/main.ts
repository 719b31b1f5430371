/** `deno task sim clocks`: the clocks of a minority jump while nodes fail. `--help` prints the options. */
import { commandLineOf, runSeeds, select } from "../command_line.ts";
import { type Layout, layouts, requirements, simulate } from "./simulate.ts";

const HELP = `
  --layout NAME    use only this layout: ${Object.keys(layouts).join(", ")}

Checks:
${Object.entries(requirements).map(([kind, text]) => `  ${kind.padEnd(18)}${text}`).join("\n")}`;

export const clocks = commandLineOf({
  help: HELP,
  flags: [],
  options: ["layout"],
  main(args, seeds) {
    const layout = select("layout", args.layout, Object.keys(layouts) as Layout[])?.[0];
    return runSeeds(seeds, async (seed, record) => {
      const violations = await simulate(seed, layout);
      for (const { kind, text } of violations) console.log(`seed ${seed}: ${kind}: ${text}`);
      record({}, violations);
    });
  },
});
