/** The worker of bugs_test.ts. */
import { serveSearch } from "../../support/planted_bugs.ts";
import { generate, type Plan } from "./plan.ts";

serveSearch<Partial<Plan>>(async (plan, seed) => {
  const { simulate } = await import("./simulate.ts");
  return (await simulate(generate(seed, plan), seed)).violations;
});
