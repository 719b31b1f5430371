/**
 * Bundles the sources and their packages into a few modules, for the executable and the npm package. They load faster,
 * and the runtime keeps no source maps in memory.
 */
import { join } from "node:path";
import denoJson from "../../../deno.json" with { type: "json" };
import type { ModuleGraph } from "./bom.ts";
import { inTemporaryFolder, root, runWith } from "./checkout.ts";

/** A bundle contains Lua's bytes, so the module that looks for them at startup is replaced by LUA_AS_BYTES. */
const LUA = new URL("protocols/redis/engine/lua/wasm.js", root).href;
const LUA_AS_BYTES = `import bytes from "lua5.1.wasm" with { type: "bytes" };
export default bytes;
`;

/** Bundles each entry into `output`: `main.ts` becomes `main.js`. Dynamic imports become separate chunks. */
export function bundle(entries: readonly string[], output: string): Promise<void> {
  return withConfig(async (flags) => {
    // `module` selects the builds that packages ship for bundlers. Deno 2.6 miscompiles the other build of tslib.
    const env = { DENO_CONDITIONS: "module" };
    await runWith(env, Deno.execPath(), "bundle", ...flags, "--code-splitting", "--outdir", output, ...entries);
  });
}

/** The modules and packages that a bundle of `entry` contains. */
export function graphOfBundle(entry: string): Promise<ModuleGraph> {
  return withConfig(async (flags) => {
    const args = ["info", ...flags, "--json", entry];
    const { success, stdout } = await new Deno.Command(Deno.execPath(), { args, cwd: root, stderr: "inherit" })
      .output();
    if (!success) throw new Error("failed to list the modules");
    return JSON.parse(new TextDecoder().decode(stdout));
  });
}

/** Passes the flags that make Deno resolve imports as a bundle does. */
function withConfig<T>(step: (flags: readonly string[]) => Promise<T>): Promise<T> {
  return inTemporaryFolder(async (work) => {
    const { imports, unstable, nodeModulesDir } = denoJson;
    const config = join(work, "deno.json");
    await Deno.writeTextFile(join(work, "lua.js"), LUA_AS_BYTES);
    await Deno.copyFile(new URL("deno.lock", root), join(work, "deno.lock"));
    await Deno.writeTextFile(
      config,
      JSON.stringify({ imports: { ...imports, [LUA]: "./lua.js" }, unstable, nodeModulesDir }),
    );
    return await step(["--frozen", "--config", config]);
  });
}
