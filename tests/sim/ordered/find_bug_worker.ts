/** The worker of find_bug.ts. */
import { serveSearch } from "../../support/planted_bugs.ts";
import type { ScriptName } from "./scripts/mod.ts";
import type { Settings } from "./settings.ts";

/** A script, or the settings that all random runs share. */
export type BugPlan = ScriptName | Partial<Settings>;

serveSearch<BugPlan>(async (plan, seed) => {
  if (typeof plan === "string") {
    const { runScript } = await import("./script.ts");
    const { scripts } = await import("./scripts/mod.ts");
    return runScript(scripts[plan], seed);
  }
  const { simulate } = await import("./simulate.ts");
  const { settingsOf } = await import("./settings.ts");
  return simulate(seed, { settings: { ...settingsOf(seed), ...plan } }).violations;
});
