/** Runs the simulation with a bug of bugs.ts. */
import { type Finding, searchInWorker } from "../../support/planted_bugs.ts";
import type { LogBug } from "./bugs.ts";
import type { BugPlan } from "./find_bug_worker.ts";

const WORKER = import.meta.resolve("./find_bug_worker.ts");
/** Nearly always the first seed is enough. In a few scripts, a timer can start an election that hides the bug. */
const SCRIPT_SEEDS = 10;

/** Returns the failure of the bug's check, a crash, or undefined. */
export function findByScript(bug: LogBug): Promise<Finding | undefined> {
  return searchInWorker<BugPlan>(WORKER, bug, { plan: bug.script, from: 1, seeds: SCRIPT_SEEDS });
}

/** Returns the first violation of any kind in a random run that has none without the bug, or undefined. */
export async function findAtRandom(bug: LogBug, from: number, seeds: number): Promise<Finding | undefined> {
  const { edits, settings: plan = {} } = bug;
  const found = await searchInWorker<BugPlan>(WORKER, { edits }, { plan, from, seeds });
  if (found === undefined) return undefined;
  // The settings of the bug can contradict those of the seed, such as files with the expiry of a server.
  const control = await searchInWorker<BugPlan>(WORKER, { edits: [] }, { plan, from: found.seed, seeds: 1 });
  return control === undefined ? found : findAtRandom(bug, found.seed + 1, from + seeds - found.seed - 1);
}
