/** Runs the simulation with a bug of bugs.ts. */
import { editSources, type FailedCheck, searchInWorker, type Sources } from "../../support/planted_bugs.ts";
import type { BugTest } from "./bugs.ts";

export interface BugSearch {
  readonly sources: Sources;
  readonly settings: BugTest["settings"];
  readonly from: number;
  readonly seeds: number;
}

/** Runs seeds until a check fails. Returns undefined if none does. */
export function findBug({ edits, settings }: BugTest, from: number, seeds: number): Promise<FailedCheck | undefined> {
  const search: BugSearch = { sources: editSources(edits), settings, from, seeds };
  return searchInWorker(import.meta.resolve("./find_bug_worker.ts"), search);
}
