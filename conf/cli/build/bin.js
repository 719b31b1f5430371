#!/usr/bin/env node
/**
 * The command of the npm package. Under Deno it is the program. Under Node it starts the program with npm's `deno` and
 * the options of `deno task start`, and passes signals on.
 */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { constants } from "node:os";
import process from "node:process";
import { fileURLToPath } from "node:url";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGTTIN", "SIGTTOU", "SIGUSR1", "SIGUSR2"];

function fail(reason) {
  console.error(`dynomite: failed to start Deno: ${reason}`);
  process.exit(1);
}

/** The executable itself: the script that the package `deno` has as its command doesn't pass signals on. */
function findDeno() {
  try {
    return createRequire(import.meta.url)("deno/install_api.cjs").runInstall();
  } catch (error) {
    fail(`${error.message.split("\n")[0]}; install it with npm install deno`);
  }
}

function runInDeno() {
  const { flags, environment } = JSON.parse(readFileSync(new URL("start.json", import.meta.url), "utf8"));
  const program = fileURLToPath(new URL("main.js", import.meta.url));
  const child = spawn(findDeno(), ["run", "--no-config", "--no-prompt", ...flags, program, ...process.argv.slice(2)], {
    stdio: "inherit",
    env: { ...environment, ...process.env },
  });
  for (const signal of SIGNALS) if (signal in constants.signals) process.on(signal, () => child.kill(signal));
  child.on("error", (error) => fail(error.message));
  child.on("exit", (code, signal) => process.exit(code ?? 128 + constants.signals[signal]));
}

if (globalThis.Deno === undefined) runInDeno();
else Deno.exit(await (await import("./main.js")).main(Deno.args));
