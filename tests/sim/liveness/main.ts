/** `deno task sim liveness`: runs clusters in which a minority is sick for good. `--help` prints the options. */
import { parseArgs } from "node:util";
import { integer } from "../membership/main.ts";
import { type Latency, requirements, seconds } from "./checks.ts";
import { type FaultName, faults } from "./faults.ts";
import { fits, generate, type LayoutName, layouts, type Plan, roles, scenarios } from "./plan.ts";
import { type Result, simulate } from "./simulate.ts";

const HELP = `Usage: deno task sim liveness [options]

  --seeds N        number of seeds to run (default 100; 1 with --trace, --scenario or --fault)
  --from S         first seed (default 1)
  --scenario NAME  run a fixed plan; several with commas, or "all"
  --fault KIND     inject only this fault; several with commas, or "all"
  --layout NAME    use only this layout: ${Object.keys(layouts).join(", ")}
  --role ROLE      strike only a primary, or a follower
  --trace          print the logs of the nodes, slow requests, and what status says

Latencies are the median and the maximum, before the fault and from 10 s after it.

Scenarios: ${Object.keys(scenarios).join(", ")}

Faults: ${Object.keys(faults).join(", ")}

Checks:
${Object.entries(requirements).map(([kind, text]) => `  ${kind.padEnd(17)}${text}`).join("\n")}`;

export async function main(argv: string[]): Promise<void> {
  const { values: args } = parseArgs({
    args: argv,
    options: {
      seeds: { type: "string" },
      from: { type: "string", default: "1" },
      scenario: { type: "string" },
      fault: { type: "string" },
      layout: { type: "string" },
      role: { type: "string" },
      trace: { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
  });
  if (args.help) return console.log(HELP);
  const from = integer("from", args.from);
  const count = integer("seeds", args.seeds ?? (args.trace || args.scenario || args.fault ? "1" : "100"));
  const named = select("scenario", args.scenario, Object.keys(scenarios));
  const choices = select("fault", args.fault, Object.keys(faults) as FaultName[]).flatMap((fault) =>
    select("layout", args.layout, Object.keys(layouts) as LayoutName[]).flatMap((layout) =>
      select("role", args.role, roles).map((role) => ({ fault, layout, role }))
    )
  ).filter(({ fault, layout }) => fault === undefined || layout === undefined || fits(fault, layout));
  if (choices.length === 0) throw new Error(`--fault ${args.fault} is impossible with --layout ${args.layout}`);
  let [runs, failed] = [0, 0];
  for (let seed = from; seed < from + count; seed++) {
    const plans = args.scenario ? named.map((name) => scenarios[name!]!) : choices.map((one) => generate(seed, one));
    for (const plan of plans) {
      const result = await simulate(plan, seed, args.trace ? console.log : undefined);
      console.log(`seed ${seed}: ${describe(plan, result)}`);
      for (const { kind, text } of result.violations) console.log(`    ${kind}: ${text}`);
      runs++;
      if (result.violations.length > 0) failed++;
    }
  }
  console.log(`${runs} runs in ${Math.round(performance.now() / 1000)} s; ${failed || "none"} with a violation`);
  if (failed > 0) Deno.exitCode = 1;
}

/** The names in an option's value; only `undefined` if it has none. */
function select<T extends string>(option: string, value: string | undefined, all: readonly T[]): (T | undefined)[] {
  if (value === undefined) return [undefined];
  const names = value === "all" ? [...all] : value.split(",") as T[];
  if (names.every((name) => all.includes(name))) return names;
  throw new Error(`--${option}: expected ${all.join(", ")} or all, got "${value}"`);
}

function describe(plan: Plan, { victims, service, primaryChanges, violations }: Result): string {
  const struck = plan.faults.map(([fault, role], i) => `${fault} at ${role} ${victims[i]}`).join(" and ");
  const format = ({ median, max }: Latency) => `${Math.round(median)}/${Math.round(max)}`;
  return [
    `${plan.layout}, ${struck || (plan.distant === undefined ? "no fault" : `node ${plan.distant + 1} is distant`)}`,
    ...service
      ? [`gap ${seconds(service.gapMs)}`, `latency ${format(service.before)} -> ${format(service.after)} ms`]
      : [],
    `primary changes ${primaryChanges}`,
    violations.map(({ kind }) => kind).join(", ").toUpperCase() || "ok",
  ].join("; ");
}
