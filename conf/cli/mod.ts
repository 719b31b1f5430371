/** Runs the commands, such as `dynomite top`. */
import { ConfError } from "../options/conf_error.ts";
import { FlagError } from "./shared/getopt.ts";
import { ring } from "./ring/command.ts";
import { keepTogether } from "./ring/keep_together.ts";
import { backupCommand } from "./transfer/backup_command.ts";
import { UrlError } from "../../protocols/redis/client/endpoint.ts";
import { isSystemError, TransferError } from "../../protocols/redis/client/errors.ts";
import { importCommand } from "./transfer/import_command.ts";
import { AdminError } from "./shared/admin_client.ts";
import { connect, describeCommand, readCommand } from "./shared/arguments.ts";
import { type Command, type CommandName, type LocalCommand } from "./shared/command.ts";
import { describe } from "./status/describe.ts";
import { healthcheck } from "./status/healthcheck.ts";
import { status } from "./status/status.ts";
import { removeCommand, replaceCommand } from "./ring/node_commands.ts";
import { certificate } from "./certificate.ts";
import { config } from "./config.ts";
import { finishUpgrade } from "./finish_upgrade.ts";
import { home } from "./home.ts";
import { rotate } from "./rotate.ts";
import { top } from "./status/top/mod.ts";
import { verify } from "./status/verify.ts";
import { restoreCommand } from "./transfer/restore_command.ts";

/** The commands by name. `torture` is one of the tools, which build on these commands. */
export const implementations: Readonly<Record<Exclude<CommandName, "torture">, Command | LocalCommand>> = {
  status,
  remove: removeCommand,
  replace: replaceCommand,
  config,
  rotate,
  "finish-upgrade": finishUpgrade,
  certificate,
  top,
  describe,
  verify,
  import: importCommand,
  backup: backupCommand,
  restore: restoreCommand,
  ring,
  "keep-together": keepTogether,
  home,
  healthcheck,
};

/** Runs a command and returns the exit code of the process: 1 if it fails, with the reason on stderr. */
export async function runCommand(
  name: CommandName,
  command: Command | LocalCommand,
  args: readonly string[],
): Promise<number> {
  const fail = (text: string) => console.error(`dynomite ${name}: ${text}`);
  try {
    const given = readCommand(args, command);
    if (given.help) {
      console.log(describeCommand(name, command));
      return 0;
    }
    if (command.isLocal) return await command.run(given);
    return await command.run(given, await connect({ timeoutMs: command.timeoutMs, ...given }));
  } catch (error) {
    if (error instanceof FlagError || error instanceof UrlError) {
      fail(`${error.message}\nTry 'dynomite ${name} --help'.`);
    } else if (error instanceof AdminError || error instanceof TransferError || isSystemError(error)) {
      fail(error.message);
    } else if (error instanceof ConfError) {
      console.error(error.message);
      fail(`can't use configuration file '${error.source}'; pass the node as host:port, or another file with -c`);
    } else throw error;
    return 1;
  }
}
