/**
 * The program: a node (conf/cli/process/program.ts), or a command such as `dynomite top` (conf/cli/mod.ts). It loads
 * only the part that it runs, and guards against signals first.
 *
 * Exit codes: 0 after a clean stop, printed output or a valid configuration (`-t`); 1 for invalid flags or
 * configuration, a failed start and refused data, with the reason on stderr; 130 and 143 after another SIGINT or SIGTERM.
 */
import { isCommand } from "./conf/cli/shared/command.ts";
import { guardFirstProcess, holdSignals } from "./conf/setup/process/early_signals.ts";

/** Runs the program with these command-line arguments, and returns its exit code. */
export async function main(args: readonly string[]): Promise<number> {
  const [name, ...others] = args;
  guardFirstProcess();
  if (!isCommand(name)) {
    holdSignals();
    return await (await import("./conf/cli/process/program.ts")).runProgram(args);
  }
  const { loadCommand, runCommand } = await import("./conf/cli/mod.ts");
  const command = name === "torture"
    ? (await import("./conf/tools/torture/command.ts")).torture
    : await loadCommand[name]();
  return await runCommand(name, command, others);
}

if (import.meta.main) Deno.exit(await main(Deno.args));
