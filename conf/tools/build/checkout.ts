/** Helpers that run build steps in the checkout or in a temporary folder. */

export const root = new URL("../../../", import.meta.url);

/** Runs a program in the checkout. Returns what it wrote to stderr. */
export function run(program: string, ...args: string[]): Promise<string> {
  return runWith({}, program, ...args);
}

/** Like `run`, with more environment variables. */
export async function runWith(env: Record<string, string>, program: string, ...args: string[]): Promise<string> {
  const { success, stderr } = await new Deno.Command(program, { args, env, cwd: root }).output();
  const messages = new TextDecoder().decode(stderr);
  if (!success) throw new Error(`${program} ${args[0]} failed:\n${messages}`);
  return messages;
}

export async function inTemporaryFolder<T>(step: (folder: string) => Promise<T>): Promise<T> {
  const folder = await Deno.makeTempDir({ prefix: "dynomite_build_" });
  try {
    return await step(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

/**
 * The command for `deno pack` and `deno publish`. Later releases hand both to a version of the jsr CLI that not every
 * npm registry has, and installing from a git URL must work with any.
 */
export const PACKING_DENO: readonly [string, ...string[]] = ["npx", "-y", "deno@2.9.6"];
