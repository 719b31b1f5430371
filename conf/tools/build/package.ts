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
import { startEnvironment, startFlags, unstableFlags } from "../../setup/process/start_task.ts";
import { bundle } from "./bundle.ts";
import { inTemporaryFolder, PACKING_DENO, root, run } from "./checkout.ts";

const output = fileURLToPath(new URL("dist/package", root));

export async function buildPackage(): Promise<string> {
  await Deno.remove(output, { recursive: true }).catch(() => {});
  await Deno.mkdir(output, { recursive: true });
  await bundle(["main.ts", "mod.ts"], output);
  await inTemporaryFolder(writeTypes);
  const flags = [...unstableFlags, ...startFlags];
  await Deno.writeTextFile(join(output, "start.json"), JSON.stringify({ flags, environment: startEnvironment }));
  for (const name of ["bin.js", "spawn.js", "children.js", "children.d.ts"]) {
    const mode = name === "bin.js" ? 0o755 : 0o644;
    await Deno.writeFile(join(output, name), await Deno.readFile(new URL(name, import.meta.url)), { mode });
  }
  return output;
}

/** Takes the type declarations from `deno pack`, because `deno bundle --declaration` fails on text imports. */
async function writeTypes(work: string): Promise<void> {
  const archive = join(work, "package.tgz");
  const messages = await run(...PACKING_DENO, "pack", "--allow-dirty", "--no-source-maps", "--output", archive);
  // If an exported type isn't explicit, `deno pack` succeeds but writes no declarations.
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
