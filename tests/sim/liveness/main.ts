/** `deno task sim liveness`: runs clusters in which a minority is unhealthy for good. `--help` prints the options. */
import { commandLineOf, runSeeds, select } from "../command_line.ts";
import { type Latency, requirements, seconds } from "./checks.ts";
import { type FaultName, faults } from "./faults.ts";
import {
  fits,
  generate,
  type LayoutName,
  layouts,
  loads,
  longScenarios,
  type Plan,
  ringChanges,
  roles,
  scenarios as briefScenarios,
} from "./plan.ts";
import { type Result, simulate } from "./simulate.ts";

const scenarios = { ...briefScenarios, ...longScenarios };

const HELP = `
  --scenario NAME  run a fixed plan; several with commas, or "all"
  --fault KIND     inject only this fault; several with commas, or "all"
  --layout NAME    use only this layout: ${Object.keys(layouts).join(", ")}
  --role ROLE      strike only a primary, or a follower
  --load KIND      use this load: ${loads.join(", ")}
  --ring CHANGE    change the ring like this, if the layout allows it: ${ringChanges.join(", ")}
  --trace          print the logs of the nodes, slow requests, and what status says

Latencies are the median and the maximum, before the fault and from 10 s after it.

Scenarios: ${Object.keys(scenarios).join(", ")}

Faults: ${Object.keys(faults).join(", ")}

Checks:
${Object.entries(requirements).map(([kind, text]) => `  ${kind.padEnd(17)}${text}`).join("\n")}`;

export const liveness = commandLineOf({
  help: HELP,
  flags: ["trace"],
  options: ["scenario", "fault", "layout", "role", "load", "ring"],
  single: ["trace", "scenario", "fault"],
  async main(args, seeds) {
    const fixed = select("scenario", args.scenario, Object.keys(scenarios))?.map((name) => scenarios[name]!);
    const [load, ring] = [select("load", args.load, loads)?.[0], select("ring", args.ring, ringChanges)?.[0]];
    const any = [undefined];
    const choices = (select("fault", args.fault, Object.keys(faults) as FaultName[]) ?? any).flatMap((fault) =>
      (select("layout", args.layout, Object.keys(layouts) as LayoutName[]) ?? any).flatMap((layout) =>
        (select("role", args.role, roles) ?? any).map((role) => ({ fault, layout, role, load, ring }))
      )
    ).filter(({ fault, layout }) => fault === undefined || layout === undefined || fits(fault, layout));
    if (choices.length === 0) throw new Error(`--fault ${args.fault} is impossible with --layout ${args.layout}`);
    await runSeeds(seeds, async (seed, record) => {
      for (const plan of fixed ?? choices.map((one) => generate(seed, one))) {
        const result = await simulate(plan, seed, args.trace ? console.log : undefined);
        console.log(`seed ${seed}: ${describe(plan, result)}`);
        for (const { kind, text } of result.violations) console.log(`    ${kind}: ${text}`);
        record({}, result.violations);
      }
    });
  },
});

function describe(plan: Plan, { victims, service, primaryChanges, violations }: Result): string {
  const struck = plan.faults.map(([fault, role], i) => `${fault} at ${role} ${victims[i]}`).join(" and ");
  const format = ({ median, max }: Latency) => `${Math.round(median)}/${Math.round(max)}`;
  return [
    `${plan.layout}, ${struck || (plan.distant === undefined ? "no fault" : `node ${plan.distant + 1} is distant`)}`,
    ...(plan.load ?? "light") === "light" ? [] : [plan.load],
    ...(plan.ring ?? "none") === "none" ? [] : [plan.ring],
    ...service
      ? [`gap ${seconds(service.gapMs)}`, `latency ${format(service.before)} -> ${format(service.after)} ms`]
      : [],
    `primary changes ${primaryChanges}`,
    violations.map(({ kind }) => kind).join(", ").toUpperCase() || "ok",
  ].join("; ");
}
