/**
 * `deno task compile` and `deno task compile:all` build executables with the permissions of `deno task start` and the
 * commit embedded.
 *
 *     deno task compile [FILE [PLATFORM]] build FILE (dist/dynomite) for PLATFORM, such as linux-arm64 (this machine)
 *     deno task compile:all [FOLDER]      build all platforms, SHA256SUMS and the SBOM in FOLDER (dist)
 *     deno task package                   build the npm package (package.ts)
 *
 * The commit is that of the checkout, with a `+` if tracked files were changed, or the environment variable
 * DYNOMITE_COMMIT without a checkout. The compiler downloads the runtime of each platform; offline, DENORT_BIN names a
 * file with the runtime of one platform.
 */
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import denoJson from "../../../deno.json" with { type: "json" };
import { COMMIT_FILE, programCommit, shortCommit } from "../../cli/process/commit.ts";
import { bomName, describeBom } from "./bom.ts";
import { bundle, graphOfBundle } from "./bundle.ts";
import { inTemporaryFolder, root as rootUrl } from "./checkout.ts";
import { checksumsName, writeChecksums } from "./checksums.ts";
import { compileArguments, EMBEDDED_VARIABLES, fileNameFor, targets } from "./compile_command.ts";
import { buildPackage } from "./package.ts";

const root = fileURLToPath(rootUrl);

/** The commit to embed; empty if unknown. */
async function commit(): Promise<string> {
  const known = programCommit();
  if (known === undefined) return shortCommit(Deno.env.get("DYNOMITE_COMMIT")) ?? "";
  return await isModified() ? `${known}+` : known;
}

/** True if tracked files differ from the commit; false without Git. */
async function isModified(): Promise<boolean> {
  try {
    const args = ["status", "--porcelain", "--untracked-files=no"];
    const { success, stdout } = await new Deno.Command("git", { args, cwd: root, stderr: "null" }).output();
    return success && stdout.length > 0;
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return false;
    throw error;
  }
}

/** Compiles one executable from the folder `bundled`. The compiler prints its errors itself. */
async function compile(bundled: string, output: string, triple: string | undefined): Promise<void> {
  await Deno.mkdir(dirname(output), { recursive: true });
  const [include, envFile, main] = [[join(bundled, COMMIT_FILE)], join(bundled, "env"), join(bundled, "main.js")];
  await Deno.writeTextFile(envFile, EMBEDDED_VARIABLES);
  const args = compileArguments({ output, triple, include, envFile, main });
  const { success } = await new Deno.Command(Deno.execPath(), { args, stdout: "inherit", stderr: "inherit" }).output();
  if (!success) throw new Error(`failed to compile ${output}`);
  console.log(`${output}  ${Math.round((await Deno.stat(output)).size / 1e6)} MB`);
}

function withBundle(step: (bundled: string) => Promise<void>): Promise<void> {
  return inTemporaryFolder(async (folder) => {
    await bundle(["main.ts"], folder);
    await Deno.writeTextFile(join(folder, COMMIT_FILE), await commit());
    await step(folder);
  });
}

async function compileOne(
  output = join(root, "dist", Deno.build.os === "windows" ? "dynomite.exe" : "dynomite"),
  platform?: string,
): Promise<void> {
  const target = targets.find(({ name }) => name === platform);
  if (platform !== undefined && target === undefined) {
    throw new Error(`platform: expected one of ${targets.map(({ name }) => name).join(", ")}, got "${platform}"`);
  }
  await withBundle((bundled) => compile(bundled, output, target?.triple));
}

async function compileAll(folder = join(root, "dist")): Promise<void> {
  if (Deno.env.get("DENORT_BIN")) {
    throw new Error("DENORT_BIN is set, which is the runtime of one platform; unset it to compile for all");
  }
  const names = targets.map((target) => fileNameFor(target, denoJson.version));
  await withBundle(async (bundled) => {
    for (const [i, { triple }] of targets.entries()) await compile(bundled, join(folder, names[i]!), triple);
  });
  const bom = bomName(denoJson.version);
  await Deno.writeTextFile(join(folder, bom), await describeComponents(await commit()));
  await writeChecksums(folder, [...names, bom]);
  console.log(join(folder, checksumsName));
}

/** The SBOM of the checkout. */
async function describeComponents(commit: string): Promise<string> {
  const { name, version, license } = denoJson;
  const product = { name, version, license, commit, denoVersion: Deno.version.deno };
  const lock = JSON.parse(await Deno.readTextFile(join(root, "deno.lock")));
  return describeBom(product, await graphOfBundle("main.ts"), lock);
}

/** Builds the npm package, with an SBOM that lists the packages bundled into it. */
async function writePackage(): Promise<void> {
  const folder = await buildPackage();
  const built = await commit();
  await Deno.writeTextFile(join(folder, COMMIT_FILE), built);
  await Deno.writeTextFile(join(folder, bomName(denoJson.version)), await describeComponents(built));
}

async function main([what, ...args]: readonly string[]): Promise<number> {
  if (what === "package") return await writePackage().then(() => 0);
  const isOne = what === "one";
  if ((!isOne && what !== "all") || args.length > (isOne ? 2 : 1) || args.some((arg) => arg.startsWith("-"))) {
    console.error("usage: deno task compile [FILE [PLATFORM]], deno task compile:all [FOLDER]");
    return 1;
  }
  try {
    if (isOne) await compileOne(...args);
    else await compileAll(...args);
    return 0;
  } catch (error) {
    console.error(`compile: ${error instanceof Error ? error.message : String(error)}`);
    return 1;
  }
}

Deno.exit(await main(Deno.args));
