/** Runs a simulation with edited sources. A worker loads them, so the product has no hooks for planted bugs. */
import { registerHooks } from "node:module";
import { assertEquals } from "@std/assert";

/** Replaces code that occurs once in a file of core/replication. In the replacement, `$&` is that code. */
export type Edit = readonly [file: string, code: string, replacement: string];
/** The edited files, by URL. */
export type Sources = ReadonlyMap<string, string>;

export interface FailedCheck {
  readonly seed: number;
  readonly problem: string;
}

/** Throws if the source has changed so that an edit doesn't fit. */
export function editSources(edits: readonly Edit[]): Sources {
  const sources = new Map<string, string>();
  for (const [file, code, replacement] of edits) {
    const url = new URL(`../../core/replication/${file}`, import.meta.url);
    const source = sources.get(url.href) ?? Deno.readTextFileSync(url);
    assertEquals(source.split(code).length - 1, 1, `${file} must contain this code once: ${code}`);
    sources.set(url.href, source.replace(code, replacement));
  }
  return sources;
}

/** Sends `search` to a new worker, and returns its answer. */
export function searchInWorker(url: string, search: unknown): Promise<FailedCheck | undefined> {
  const worker = new Worker(url, { type: "module" });
  worker.postMessage(search);
  return new Promise<FailedCheck | undefined>((resolve, reject) => {
    worker.onmessage = ({ data }) => resolve(data ?? undefined);
    worker.onerror = (event) => {
      event.preventDefault();
      reject(new Error(event.message));
    };
  }).finally(() => worker.terminate());
}

/** To be called in the worker, before it imports the simulation. */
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
