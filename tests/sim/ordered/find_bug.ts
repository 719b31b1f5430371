/** Runs the simulation with a bug of bugs.ts. A worker loads the edited source, so the product has no hooks for it. */
import { assertEquals } from "@std/assert";
import type { BugTest, Edit } from "./bugs.ts";

export interface BugSearch {
  /** The edited files, by URL. */
  readonly sources: ReadonlyMap<string, string>;
  readonly settings: BugTest["settings"];
  readonly from: number;
  readonly seeds: number;
}

export interface FailedCheck {
  readonly seed: number;
  readonly problem: string;
}

/** Throws if the source has changed so that an edit doesn't fit. */
export function editSources(edits: readonly Edit[]): ReadonlyMap<string, string> {
  const sources = new Map<string, string>();
  for (const [file, code, replacement] of edits) {
    const url = new URL(`../../../core/replication/${file}`, import.meta.url);
    const source = sources.get(url.href) ?? Deno.readTextFileSync(url);
    assertEquals(source.split(code).length - 1, 1, `${file} must contain this code once: ${code}`);
    sources.set(url.href, source.replace(code, replacement));
  }
  return sources;
}

/** Runs seeds until a check fails. Returns undefined if none does. */
export function findBug({ edits, settings }: BugTest, from: number, seeds: number): Promise<FailedCheck | undefined> {
  const search: BugSearch = { sources: editSources(edits), settings, from, seeds };
  const worker = new Worker(import.meta.resolve("./find_bug_worker.ts"), { type: "module" });
  worker.postMessage(search);
  return new Promise<FailedCheck | undefined>((resolve, reject) => {
    worker.onmessage = ({ data }) => resolve(data ?? undefined);
    worker.onerror = (event) => {
      event.preventDefault();
      reject(new Error(event.message));
    };
  }).finally(() => worker.terminate());
}
