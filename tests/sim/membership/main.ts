/** `deno task sim membership`: runs whole nodes through changes of their members. `--help` prints the options. */
import { commandLineOf, integer, runSeeds, select } from "../command_line.ts";
import { type Feature, features, generate, type RandomPlan } from "./generate.ts";
import { joinLargeCluster } from "./large_cluster.ts";
import { describePlan, type Plan } from "./plan.ts";
import { scenarios } from "./scenarios.ts";
import { type Result, simulate } from "./simulate.ts";
import { describeViolation } from "./violations.ts";

export const membership = commandLineOf({
  help: `
  --only A,B       only these features
  --scenario NAME  a fixed plan in place of random ones; several with commas, or "all"
  --trace          print the steps and the logs of the nodes
  --shrink         leave out the episodes that the first violation of a seed doesn't need
  --quiet          print one line for a seed that fails
  --large N        add a node to a cluster of N nodes, and count the messages
  --list           print the names of the features and scenarios`,
  flags: ["trace", "shrink", "quiet", "list"],
  options: ["only", "scenario", "large"],
  single: ["scenario", "trace", "shrink"],
  async main(args, seeds) {
    if (args.list) return console.log(["Features:", ...features, "\nScenarios:", ...Object.keys(scenarios)].join("\n"));
    if (args.large !== undefined) {
      const { ms, announcements, announcedBytes } = await joinLargeCluster(integer("large", args.large), console.log);
      const kilobytes = Math.round(announcedBytes / 1000);
      return console.log(`${ms} ms; each node has sent ${Math.round(announcements)} announcements, ${kilobytes} KB`);
    }
    const only = select("only", args.only, features) ?? features;
    const allowed = features.filter((name) => only.includes(name));
    const names = select("scenario", args.scenario, Object.keys(scenarios));
    const fixed = names && Object.entries<Plan>(scenarios).filter(([name]) => names.includes(name));
    await runSeeds(seeds, async (seed, record) => {
      for (const [name, plan] of fixed ?? [[undefined, generate(seed, allowed)] as const]) {
        let result = await simulate(plan, seed, { print: args.trace ? console.log : undefined });
        record(
          { "s of virtual time": result.virtualMs / 1000, "requests answered": result.answered },
          result.violations,
        );
        if (result.violations.length === 0) continue;
        let shown: Plan | RandomPlan = plan;
        if (args.shrink && name === undefined) [shown, result] = await shrink(seed, allowed, result);
        const title = "episodes" in shown ? [...shown.episodes.values()].join(", ") : name;
        console.log(`seed ${seed} (${title}): ${result.violations.map(({ kind }) => kind).join(", ")}`);
        if (!args.quiet) {
          console.log(`${describePlan(shown)}\n${result.violations.map(describeViolation).join("\n")}\n`);
        }
      }
    });
  },
});

/** Returns a plan with fewer episodes whose first violation is of the same kind, and its result. */
async function shrink(seed: number, allowed: readonly Feature[], first: Result): Promise<[RandomPlan, Result]> {
  let best: [RandomPlan, Result] = [generate(seed, allowed), first];
  const skipped: number[] = [];
  for (const number of [...best[0].episodes.keys()].reverse()) {
    const plan = generate(seed, allowed, [...skipped, number]);
    const result = await simulate(plan, seed);
    if (result.violations[0]?.kind !== first.violations[0]!.kind) continue;
    skipped.push(number);
    best = [plan, result];
  }
  return best;
}
