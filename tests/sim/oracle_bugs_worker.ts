/** The worker of oracle_bugs_test.ts. */
import type { Scenario } from "../support/oracle/simulation.ts";
import { serveSearch } from "../support/planted_bugs.ts";

serveSearch<Scenario>(async (scenario, seed) => {
  const { simulateSessions } = await import("../support/oracle/simulation.ts");
  return await simulateSessions(seed, scenario).then(() => [], ({ message }) => [{ kind: "oracle", text: message }]);
});
