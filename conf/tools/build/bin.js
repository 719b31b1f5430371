#!/usr/bin/env node
/**
 * The executable of the npm package. Under Deno it runs the program directly. Under Node.js it starts the program with
 * npm's `deno` and the options of `deno task start`, and forwards signals to it.
 */
import { constants } from "node:os";
import process from "node:process";
import { spawnProgram } from "./spawn.js";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP", "SIGTTIN", "SIGTTOU", "SIGUSR1", "SIGUSR2"];

function fail(reason) {
  console.error(`dynomite: failed to start Deno: ${reason}`);
  process.exit(1);
}

function runInDeno() {
  let child;
  try {
    child = spawnProgram(process.argv.slice(2), "inherit");
  } catch (error) {
    fail(error.message);
  }
  // The arguments can have credentials. The child shows them if they don't.
  process.title = "dynomite";
  for (const signal of SIGNALS) if (signal in constants.signals) process.on(signal, () => child.kill(signal));
  child.on("error", (error) => fail(error.message));
  child.on("exit", (code, signal) => process.exit(code ?? 128 + constants.signals[signal]));
}

if (globalThis.Deno === undefined) runInDeno();
else Deno.exit(await (await import("./main.js")).main(Deno.args));
