/**
 * `deno task package` builds what package.json publishes, in dist/package. npm runs it when it packs the checkout or
 * installs it from a git URL.
 *
 *     bin.js  start.json     the command, and the options of `deno task start` for it
 *     main.js  mod.js  ...   the program and the library, bundled: Deno refuses TypeScript inside of packages
 *     children.js            the library for Node.js and Bun
 *     types/                 the declarations of mod.js
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import denoJson from "../../../deno.json" with { type: "json" };
import { startEnvironment, startFlags, unstableFlags } from "../process/start_task.ts";

const root = new URL("../../../", import.meta.url);
const output = fileURLToPath(new URL("dist/package", root));

/** The bundler doesn't know `import source`, so this takes the place of the module that uses it. */
const LUA = new URL("protocols/redis/engine/lua/wasm.js", root).href;
const LUA_AS_BYTES = `import bytes from "lua5.1.wasm" with { type: "bytes" };
export default new WebAssembly.Module(bytes);
`;

export async function buildPackage(): Promise<string> {
  await Deno.remove(output, { recursive: true }).catch(() => {});
  await Deno.mkdir(output, { recursive: true });
  const work = await Deno.makeTempDir({ prefix: "dynomite_package_" });
  try {
    await bundle(work);
    await writeTypes(work);
  } finally {
    await Deno.remove(work, { recursive: true });
  }
  const flags = [...unstableFlags, ...startFlags];
  await Deno.writeTextFile(join(output, "start.json"), JSON.stringify({ flags, environment: startEnvironment }));
  for (const name of ["bin.js", "spawn.js", "children.js", "children.d.ts"]) {
    const mode = name === "bin.js" ? 0o755 : 0o644;
    await Deno.writeFile(join(output, name), await Deno.readFile(new URL(name, import.meta.url)), { mode });
  }
  return output;
}

async function bundle(work: string): Promise<void> {
  const { imports, unstable, nodeModulesDir } = denoJson;
  const config = join(work, "deno.json");
  await Deno.writeTextFile(join(work, "lua.js"), LUA_AS_BYTES);
  await Deno.copyFile(new URL("deno.lock", root), join(work, "deno.lock"));
  await Deno.writeTextFile(
    config,
    JSON.stringify({ imports: { ...imports, [LUA]: "./lua.js" }, unstable, nodeModulesDir }),
  );
  await run(Deno.execPath(), "bundle", "--config", config, "--code-splitting", "--outdir", output, "main.ts", "mod.ts");
}

/** `deno bundle --declaration` fails on imports of texts, so they are taken from the archive of `deno pack`. */
async function writeTypes(work: string): Promise<void> {
  const archive = join(work, "package.tgz");
  const messages = await run(Deno.execPath(), "pack", "--allow-dirty", "--no-source-maps", "--output", archive);
  // After a type that isn't explicit, it succeeds without any declarations.
  if (messages.includes("slow-type")) throw new Error(`deno pack wrote no types:\n${messages}`);
  await run("tar", "-xzf", archive, "-C", work);
  await copyDeclarations(join(work, "package"), join(output, "types"));
}

async function copyDeclarations(from: string, to: string): Promise<void> {
  for await (const { name, isDirectory } of Deno.readDir(from)) {
    if (isDirectory) await copyDeclarations(join(from, name), join(to, name));
    if (!name.endsWith(".d.ts")) continue;
    await Deno.mkdir(to, { recursive: true });
    await Deno.copyFile(join(from, name), join(to, name));
  }
}

/** Runs a program in the checkout. Returns what it wrote to stderr. */
async function run(program: string, ...args: string[]): Promise<string> {
  const { success, stderr } = await new Deno.Command(program, { args, cwd: root }).output();
  const messages = new TextDecoder().decode(stderr);
  if (!success) throw new Error(`${program} ${args[0]} failed:\n${messages}`);
  return messages;
}
