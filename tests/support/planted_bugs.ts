/** Runs a simulation with edited sources. A worker loads them, so the product has no hooks for planted bugs. */
import { registerHooks } from "node:module";
import { assertEquals } from "@std/assert";

/** Replaces code that occurs once in a file of core/replication. In the replacement, `$&` is that code. */
export type Edit = readonly [file: string, code: string, replacement: string];
/** The edited files, by URL. */
type Sources = ReadonlyMap<string, string>;

export interface PlantedBug<Kind extends string> {
  readonly description: string;
  /** Where two rules protect the same thing, breaking one shows nothing. Such bugs break both. */
  readonly edits: readonly Edit[];
  /** The check that must fail. A crash would only show that an edit is broken. */
  readonly check: Exclude<Kind, "crash">;
}

interface Violation {
  readonly kind: string;
  readonly text: string;
}
export interface Finding extends Violation {
  readonly seed: number;
}

/** The runs of a search. `plan` tells the worker what to simulate. */
export interface Runs<Plan> {
  readonly plan: Plan;
  readonly from: number;
  readonly seeds: number;
}
interface Search<Plan> extends Runs<Plan> {
  readonly sources: Sources;
  readonly check: string | undefined;
}

declare const self: Pick<Worker, "onmessage" | "postMessage">;

/** Throws if the source has changed so that an edit doesn't fit. */
function editSources(edits: readonly Edit[]): Sources {
  const sources = new Map<string, string>();
  for (const [file, code, replacement] of edits) {
    const url = new URL(`../../core/replication/${file}`, import.meta.url);
    const source = sources.get(url.href) ?? Deno.readTextFileSync(url);
    assertEquals(source.split(code).length - 1, 1, `${file} must contain this code once: ${code}`);
    sources.set(url.href, source.replace(code, replacement));
  }
  return sources;
}

/**
 * Runs seeds in a new worker until `check` fails, or any check if it is undefined. A run that crashes ends the search
 * with the crash, whatever else it has found. Returns undefined if no run does either.
 */
export function searchInWorker<Plan>(
  url: string,
  { edits, check }: { readonly edits: readonly Edit[]; readonly check?: string },
  runs: Runs<Plan>,
): Promise<Finding | undefined> {
  const search: Search<Plan> = { ...runs, sources: editSources(edits), check };
  const worker = new Worker(url, { type: "module" });
  worker.postMessage(search);
  return new Promise<Finding | undefined>((resolve, reject) => {
    worker.onmessage = ({ data }) => resolve(data ?? undefined);
    worker.onerror = (event) => {
      event.preventDefault();
      reject(new Error(event.message));
    };
  }).finally(() => worker.terminate());
}

/** The worker's side of `searchInWorker`. Only `run` may import the simulation: by then the edits are in place. */
export function serveSearch<Plan>(run: (plan: Plan, seed: number) => Promise<readonly Violation[]>): void {
  const search = async ({ sources, check, plan, from, seeds }: Search<Plan>): Promise<Finding | undefined> => {
    useSources(sources);
    for (let seed = from; seed < from + seeds; seed++) {
      const violations = await run(plan, seed);
      const found = violations.find(({ kind }) => kind === "crash") ??
        violations.find(({ kind }) => check === undefined || kind === check);
      if (found !== undefined) return { ...found, seed };
    }
    return undefined;
  };
  self.onmessage = async ({ data }) => self.postMessage(await search(data));
}

/** Modules that are imported from now on get the edited text. */
export function useSources(sources: Sources): void {
  registerHooks({
    resolve(specifier, context, resolveFile) {
      const file = resolveFile(specifier, context);
      const source = sources.get(file.url)?.replaceAll(
        /from "(\..*)"/g,
        (_, path) => `from "${new URL(path, file.url)}"`,
      );
      return source === undefined
        ? file
        : { url: `data:application/typescript,${encodeURIComponent(source)}`, shortCircuit: true };
    },
  });
}
