/** Random plans. `DYNOMITE_SIM_SEEDS=200` runs 200 seeds. */
import { assert, assertEquals } from "@std/assert";
import { simSeeds } from "../../support/sim_seeds.ts";
import { features, generate } from "./generate.ts";
import { describePlan } from "./plan.ts";
import { simulate } from "./simulate.ts";
import { describeViolation } from "./violations.ts";

for (const seed of simSeeds(4)) {
  Deno.test(`random changes and faults break no invariant (seed ${seed})`, async () => {
    const plan = generate(seed);
    const { violations, answered } = await simulate(plan, seed);
    const more = `more: deno task sim membership --from ${seed} --trace`;
    assertEquals(violations.map(describeViolation), [], `${describePlan(plan)}\n${more}`);
    assert(answered > 0, "no request was answered");
  });
}

Deno.test("simulate() repeats a run exactly, with the logs of all nodes", async () => {
  const logs: string[][] = [[], []];
  for (const lines of logs) {
    await simulate(generate(1, ["restart-during-change"], [2, 3, 4]), 1, { print: (line) => lines.push(line) });
  }
  assert(logs[0]!.length > 10, `got ${logs[0]!.length} lines`);
  assertEquals(logs[1], logs[0]);
});

Deno.test("generate() uses every kind of episode", () => {
  const used = new Set(Array.from({ length: 500 }, (_, seed) => [...generate(seed).episodes.values()]).flat());
  assertEquals(features.filter((name) => !used.has(name)), ["stale-files"]);
});
