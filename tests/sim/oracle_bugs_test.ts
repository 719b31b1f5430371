/** The oracle's failing commands find each planted bug. */
import { assertMatch } from "@std/assert";
import type { Scenario } from "../support/oracle/simulation.ts";
import { type Edit, searchInWorker } from "../support/planted_bugs.ts";

const SEEDS = 10;

const bugs: readonly { description: string; edit: Edit; scenario: Scenario; finding: RegExp }[] = [{
  description: "the effects of a transaction include a SELECT that has failed",
  edit: [
    "../../protocols/redis/effects/effects.ts",
    "if (cursor.next().isError) continue;",
    'if (cursor.next().isError && part.command.name !== "select") continue;',
  ],
  scenario: { datastore: "memory", isSharded: false },
  finding: /^.*: no engine has this history:[^]*MULTI;.*(SELECT|MOVE|COPY|SWAPDB).*\n +\^ expected/,
}];

for (const { description, edit, scenario, finding } of bugs) {
  Deno.test(`the oracle notices if ${description}`, async () => {
    const runs = { plan: { ...scenario, regroups: false, episodes: ["mistakes", "mistakes"] }, from: 1, seeds: SEEDS };
    const found = await searchInWorker(import.meta.resolve("./oracle_bugs_worker.ts"), { edits: [edit] }, runs);
    assertMatch(found?.text ?? "", finding);
  });
}
