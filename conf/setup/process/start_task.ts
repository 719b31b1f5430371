/**
 * The environment, permissions and V8 flags of the program. The task `start` in deno.json and its permission set have the
 * only list; the compiled program, the demo cluster and the tests take them from there. The set keeps the command short,
 * which `deno task` prints. `-q` silences the runtime's warning that permission sets are experimental.
 * `--ignore-env` hides the variables that aren't allowed, so that the program can list the others.
 *
 * Every socket read and write leaves garbage, and a large young generation means fewer collections, each of which delays the
 * requests at that moment. V8 shrinks it when a node idles; with `--semi-space-growth-factor` it regrows at once. Its
 * maximum is left to V8, which derives it from the memory: a fixed one would raise the heap limit in a small container.
 * `--max-inlined-bytecode-size-cumulative` lets V8 inline the many small functions of the request path, which saves up to
 * 10 % of the time per request.
 */
import denoJson from "../../../deno.json" with { type: "json" };

export interface StartTask {
  readonly environment: Readonly<Record<string, string>>;
  /** `--v8-flags=...`, `--allow-net`, `--allow-env=...`, ... */
  readonly flags: readonly string[];
}

/** What `parseStartTask` reads of a deno.json. */
export interface TaskFile {
  readonly tasks: { readonly start: { readonly command: string } };
  readonly permissions: Readonly<Record<string, Readonly<Record<string, boolean | readonly string[]>>>>;
}

/**
 * Parses the command of a start task: `NAME=value ... deno run -P=set --flag ... main.ts`. The permission set becomes
 * `--allow-` flags, which also work without deno.json.
 */
export function parseStartTask({ tasks, permissions }: TaskFile): StartTask {
  const words = tasks.start.command.split(" ");
  const assignments = words.slice(0, words.indexOf("deno")).map((word) => word.split("=") as [string, string]);
  const set = words.find((word) => word.startsWith("-P="))!.slice("-P=".length);
  const allowed = Object.entries(permissions[set]!).flatMap(([name, value]) =>
    value === false ? [] : value === true ? `--allow-${name}` : `--allow-${name}=${value.join()}`
  );
  const flags = [...words.filter((word) => word.startsWith("--")), ...allowed];
  return { environment: Object.fromEntries(assignments), flags };
}

export const { environment: startEnvironment, flags: startFlags } = parseStartTask(denoJson);

/** The `unstable` features of deno.json as flags, for the npm package, which runs without a deno.json. */
export const unstableFlags: readonly string[] = denoJson.unstable.map((feature) => `--unstable-${feature}`);
