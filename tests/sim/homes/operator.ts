/** Runs an operator's commands as a shell would. */
import { drain } from "../../../conf/cli/drain.ts";
import { home, merge } from "../../../conf/cli/home.ts";
import { removeCommand } from "../../../conf/cli/ring/node_commands.ts";
import { ring } from "../../../conf/cli/ring/command.ts";
import { AdminError } from "../../../conf/cli/shared/admin_client.ts";
import { readCommand } from "../../../conf/cli/shared/arguments.ts";
import type { Command } from "../../../conf/cli/shared/command.ts";
import { FlagError } from "../../../conf/cli/shared/getopt.ts";
import { status } from "../../../conf/cli/status/status.ts";
import type { Machine } from "../operator/machine.ts";
import { captureConsole } from "../operator/simulate.ts";

const commands: Readonly<Record<string, Command>> = { drain, home, merge, remove: removeCommand, ring, status };

/** Runs the `dynomite` command at the end of `text`. Returns its output, and its error after `error: `. */
export async function paste(machine: Machine, text: string): Promise<string> {
  const [name, ...args] = text.slice(text.lastIndexOf("dynomite ")).match(/('[^']*'|\\.|[^\s'\\])+/g)!.slice(1)
    .map((word) => word.replaceAll(/'([^']*)'|\\(.)/g, "$1$2"));
  const lines: string[] = [];
  using _output = captureConsole((line) => lines.push(line));
  try {
    await commands[name!]!.run(readCommand(args, commands[name!]!), machine.adminClient());
  } catch (error) {
    if (!(error instanceof AdminError || error instanceof FlagError)) throw error;
    lines.push(`error: ${error.message}`);
  }
  return lines.join("\n");
}
