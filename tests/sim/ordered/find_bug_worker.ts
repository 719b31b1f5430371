/** The worker of find_bug.ts. It imports the simulation only when the edited files are in place. */
import { type FailedCheck, useSources } from "../../support/planted_bugs.ts";
import type { BugSearch } from "./find_bug.ts";

declare const self: Pick<Worker, "onmessage" | "postMessage">;

async function search({ sources, settings, from, seeds }: BugSearch): Promise<FailedCheck | undefined> {
  useSources(sources);
  const { simulate } = await import("./simulate.ts");
  const { settingsOf } = await import("./settings.ts");
  for (let seed = from; seed < from + seeds; seed++) {
    const [problem] = simulate(seed, { settings: { ...settingsOf(seed), ...settings } }).violations;
    if (problem !== undefined) return { seed, problem: problem.text };
  }
  return undefined;
}

self.onmessage = async ({ data }) => self.postMessage(await search(data));
