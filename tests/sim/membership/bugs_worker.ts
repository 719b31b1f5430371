/** The worker of bugs.ts. It imports the simulation only when the edited files are in place. */
import { type FailedCheck, useSources } from "../../support/planted_bugs.ts";
import type { BugSearch } from "./bugs.ts";

declare const self: Pick<Worker, "onmessage" | "postMessage">;

async function search({ sources, scenario, seeds }: BugSearch): Promise<FailedCheck | undefined> {
  useSources(sources);
  const { simulate } = await import("./simulate.ts");
  const { scenarios } = await import("./scenarios.ts");
  for (let seed = 1; seed <= seeds; seed++) {
    // A bug that only crashes a node, or blocks a change, wouldn't show that the checks of the data work.
    const { violations } = await simulate(scenarios[scenario], seed);
    const found = violations.find(({ kind }) => kind !== "crash" && kind !== "unfinished-change");
    if (found !== undefined) return { seed, problem: `${found.kind}: ${found.text}` };
  }
  return undefined;
}

self.onmessage = async ({ data }) => self.postMessage(await search(data));
