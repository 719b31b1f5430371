/** `deno task sim oracle --mistakes` runs more seeds. */
import { assertGreater } from "@std/assert";
import { simulateSessions } from "../support/oracle/simulation.ts";

for (const datastore of ["file", "server"] as const) {
  for (const isSharded of [false, true]) {
    const layout = `${isSharded ? "sharded" : "replicated"}, ${datastore}`;
    Deno.test(`each command fails in each form, and a failover keeps the keys of one engine: ${layout}`, async () => {
      const { answered } = await simulateSessions(1, { datastore, isSharded, episodes: ["allMistakes"] });
      assertGreater(answered, 1000);
    });
  }
}
