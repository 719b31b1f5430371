import { assertEquals } from "@std/assert";
import { longScenarios } from "./plan.ts";
import { simulate } from "./simulate.ts";

for (const [name, plan] of Object.entries(longScenarios)) {
  Deno.test(`a healthy majority serves: ${name}`, async () => {
    const { violations } = await simulate(plan, 1);
    assertEquals(violations, [], `more: deno task sim liveness --scenario ${name} --trace`);
  });
}
