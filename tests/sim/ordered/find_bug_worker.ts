/** The worker of find_bug.ts. It imports the simulation only when the edited files are in place. */
import { registerHooks } from "node:module";
import type { BugSearch, FailedCheck } from "./find_bug.ts";

declare const self: Pick<Worker, "onmessage" | "postMessage">;

async function search({ sources, settings, from, seeds }: BugSearch): Promise<FailedCheck | undefined> {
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
  const { simulate } = await import("./simulate.ts");
  const { settingsOf } = await import("./settings.ts");
  for (let seed = from; seed < from + seeds; seed++) {
    const [problem] = simulate(seed, { settings: { ...settingsOf(seed), ...settings } }).problems;
    if (problem !== undefined) return { seed, problem };
  }
  return undefined;
}

self.onmessage = async ({ data }) => self.postMessage(await search(data));
