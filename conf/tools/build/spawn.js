// @ts-check
/** Starts the program from Node.js or Bun, with npm's `deno` and the options of `deno task start`. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import process from "node:process";
import { fileURLToPath } from "node:url";

/**
 * Finds the Deno binary, because the wrapper script of the `deno` package doesn't forward signals.
 *
 * @returns {string}
 */
function findDeno() {
  try {
    return createRequire(import.meta.url)("deno/install_api.cjs").runInstall();
  } catch (error) {
    throw new Error(`${/** @type {Error} */ (error).message.split("\n")[0]}; install it with npm install deno`);
  }
}

/**
 * @param {readonly string[]} args
 * @param {"inherit" | "pipe"} stdio
 * @param {Record<string, string | undefined>} env
 */
export function spawnProgram(args, stdio, env = process.env) {
  const { flags, environment } = JSON.parse(readFileSync(new URL("start.json", import.meta.url), "utf8"));
  const program = fileURLToPath(new URL("main.js", import.meta.url));
  const options = { stdio, env: { ...environment, ...env } };
  return spawn(findDeno(), ["run", "--no-config", "--no-prompt", ...flags, program, ...args], options);
}
