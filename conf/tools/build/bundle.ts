/**
 * Bundles the sources and their packages into a few modules, for the executable and the npm package. They load faster,
 * and the runtime keeps no source maps in memory.
 */
import { join } from "node:path";
import denoJson from "../../../deno.json" with { type: "json" };
import { inTemporaryFolder, root, run } from "./checkout.ts";

/** A bundle contains Lua's bytes, so the module that looks for them at startup is replaced by LUA_AS_BYTES. */
const LUA = new URL("protocols/redis/engine/lua/wasm.js", root).href;
const LUA_AS_BYTES = `import bytes from "lua5.1.wasm" with { type: "bytes" };
export default bytes;
`;

/** Bundles each entry into `output`: `main.ts` becomes `main.js`. Dynamic imports become separate chunks. */
export function bundle(entries: readonly string[], output: string): Promise<void> {
  return inTemporaryFolder(async (work) => {
    const { imports, unstable, nodeModulesDir } = denoJson;
    const config = join(work, "deno.json");
    await Deno.writeTextFile(join(work, "lua.js"), LUA_AS_BYTES);
    await Deno.copyFile(new URL("deno.lock", root), join(work, "deno.lock"));
    await Deno.writeTextFile(
      config,
      JSON.stringify({ imports: { ...imports, [LUA]: "./lua.js" }, unstable, nodeModulesDir }),
    );
    const flags = ["--frozen", "--config", config, "--code-splitting", "--outdir", output];
    await run(Deno.execPath(), "bundle", ...flags, ...entries);
  });
}
