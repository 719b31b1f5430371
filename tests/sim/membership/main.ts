/** `deno task sim membership`: runs whole nodes through changes of their members. `--help` prints the options. */
import { parseArgs } from "node:util";
import { type Feature, features, generate, type RandomPlan } from "./generate.ts";
import { joinLargeCluster } from "./large_cluster.ts";
import { describePlan, type Plan } from "./plan.ts";
import { scenarios } from "./scenarios.ts";
import { type Result, simulate } from "./simulate.ts";
import { describeViolation, type ViolationKind } from "./violations.ts";

const HELP = `Usage: deno task sim membership [options]

  --seeds N         number of seeds to run (default 100; 1 with --scenario, --trace or --shrink)
  --from S          first seed (default 1)
  --only A,B        only these features
  --scenario NAME   a fixed plan in place of random ones; "all" for one after the other
  --trace           print the steps and the logs of the nodes
  --shrink          leave out the episodes that the first violation of a seed doesn't need
  --quiet           print one line for a seed that fails
  --large N         add a node to a cluster of N nodes, and count the messages
  --list            print the names of the features and scenarios`;

export async function main(argv: string[]): Promise<void> {
  const { values: args } = parseArgs({
    args: argv,
    options: {
      seeds: { type: "string" },
      from: { type: "string", default: "1" },
      only: { type: "string" },
      scenario: { type: "string" },
      trace: { type: "boolean" },
      shrink: { type: "boolean" },
      quiet: { type: "boolean" },
      large: { type: "string" },
      list: { type: "boolean" },
      help: { type: "boolean", short: "h" },
    },
  });
  if (args.help) return console.log(HELP);
  if (args.list) return console.log(["Features:", ...features, "\nScenarios:", ...Object.keys(scenarios)].join("\n"));
  if (args.large !== undefined) {
    const { ms, announcements, announcedBytes } = await joinLargeCluster(integer("large", args.large), console.log);
    const kilobytes = Math.round(announcedBytes / 1000);
    return console.log(`${ms} ms; each node has sent ${Math.round(announcements)} announcements, ${kilobytes} KB`);
  }
  const count = integer("seeds", args.seeds ?? (args.scenario || args.trace || args.shrink ? "1" : "100"));
  const from = integer("from", args.from);
  const allowed = featuresOf(args.only);
  const fixed = args.scenario === undefined ? undefined : scenariosOf(args.scenario);
  const tally = new Tally();
  for (let seed = from; seed < from + count; seed++) {
    for (const [name, plan] of fixed ?? [[undefined, generate(seed, allowed)] as const]) {
      let result = await simulate(plan, seed, { print: args.trace ? console.log : undefined });
      tally.add(seed, result);
      if (result.violations.length === 0) continue;
      let shown: Plan | RandomPlan = plan;
      if (args.shrink && name === undefined) [shown, result] = await shrink(seed, allowed, result);
      const title = "episodes" in shown ? [...shown.episodes.values()].join(", ") : name;
      console.log(`seed ${seed} (${title}): ${result.violations.map(({ kind }) => kind).join(", ")}`);
      if (!args.quiet) console.log(`${describePlan(shown)}\n${result.violations.map(describeViolation).join("\n")}\n`);
    }
  }
  console.log(tally.describe());
  if (tally.failed > 0) Deno.exitCode = 1;
}

export function integer(name: string, text: string): number {
  if (!/^\d+$/.test(text)) throw new Error(`--${name}: expected an integer, got "${text}"`);
  return Number(text);
}

function featuresOf(text: string | undefined): readonly Feature[] {
  if (text === undefined) return features;
  const names = text.split(",");
  const unknown = names.find((name) => !features.includes(name as Feature));
  if (unknown !== undefined) throw new Error(`--only: unknown feature "${unknown}"; --list prints the names`);
  return features.filter((name) => names.includes(name));
}

function scenariosOf(text: string): [string, Plan][] {
  const found = Object.entries(scenarios).filter(([name]) => text === "all" || name === text);
  if (found.length === 0) throw new Error(`--scenario: unknown scenario "${text}"; --list prints the names`);
  return found;
}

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

class Tally {
  failed = 0;
  readonly #startedAt = performance.now();
  readonly #seeds = new Map<ViolationKind, number[]>();
  #runs = 0;
  #answered = 0;
  #virtualMs = 0;

  add(seed: number, { violations, answered, virtualMs }: Result): void {
    this.#runs++;
    this.#answered += answered;
    this.#virtualMs += virtualMs;
    if (violations.length > 0) this.failed++;
    for (const { kind } of violations) this.#seeds.set(kind, [...this.#seeds.get(kind) ?? [], seed]);
  }
  describe(): string {
    const seconds = (performance.now() - this.#startedAt) / 1000;
    const kinds = [...this.#seeds].sort(([, a], [, b]) => b.length - a.length);
    return [
      ...kinds.map(([kind, seeds]) => `${String(seeds.length).padStart(6)} ${kind}, first with seed ${seeds[0]}`),
      `${this.#runs} runs in ${seconds.toFixed(1)} s (${(seconds / this.#runs).toFixed(2)} s each), ` +
      `${Math.round(this.#virtualMs / 1000)} s of virtual time, ${this.#answered} requests answered; ` +
      (this.failed === 0 ? "no violation" : `${this.failed} with violations`),
    ].join("\n");
  }
}
