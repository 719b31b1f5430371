/**
 * The environment, permissions and V8 flags of the program. The task `start` in deno.json has the only list; the
 * compiled program, the demo cluster and the tests take them from there. (A permission set in deno.json would make the
 * runtime print a warning at every start.)
 *
 * `--min-semi-space-size` is the size of V8's young generation, in MB. Every socket read and write leaves garbage; a larger young
 * generation means fewer collections, each of which delays the requests at that moment. `--no-memory-reducer` keeps V8
 * from shrinking it after eight idle seconds, a pause of 15 ms. `--max-inlined-bytecode-size-cumulative` lets V8 inline
 * the many small functions of the request path, which saves up to 10 % of the time per request.
 */
import denoJson from "../../../deno.json" with { type: "json" };

export interface StartTask {
  readonly environment: Readonly<Record<string, string>>;
  /** `--v8-flags=...`, `--allow-net`, `--allow-env=...`, ... */
  readonly flags: readonly string[];
}

/** Parses the command of a start task: `NAME=value ... deno run --flag ... main.ts`. */
export function parseStartTask(command: string): StartTask {
  const words = command.split(" ");
  const assignments = words.slice(0, words.indexOf("deno")).map((word) => word.split("=") as [string, string]);
  return { environment: Object.fromEntries(assignments), flags: words.filter((word) => word.startsWith("--")) };
}

export const { environment: startEnvironment, flags: startFlags } = parseStartTask(denoJson.tasks.start.command);

/** What `unstable` of deno.json turns on. A process of the npm package has no deno.json, and needs these flags. */
export const unstableFlags: readonly string[] = denoJson.unstable.map((feature) => `--unstable-${feature}`);
