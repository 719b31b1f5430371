/** The worker of bugs_test.ts. */
import { serveSearch } from "../../support/planted_bugs.ts";
import type { MembershipBug } from "./bugs.ts";
import { scenarios } from "./scenarios.ts";

serveSearch<MembershipBug>(async ({ scenario, check }, seed) => {
  const { simulate } = await import("./simulate.ts");
  return (await simulate(scenarios[scenario], seed, { stopAt: check })).violations;
});
