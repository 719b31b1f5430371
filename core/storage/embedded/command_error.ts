/** Error replies of the Redis commands. The texts are those of Redis. */
import { decodeToZero } from "../../lib/bytes.ts";

/** Thrown to answer a command with an error reply. The message is the whole reply text with its code. */
export class CommandError extends Error {
  override name = "CommandError";
}

/** Throws a `CommandError`. Unlike `throw`, it can be used in an expression. */
export function fail(message: string): never {
  throw new CommandError(message);
}

export const noSuchKey = "ERR no such key";
export const wrongType = "WRONGTYPE Operation against a key holding the wrong kind of value";
export const syntaxError = "ERR syntax error";
export const notInteger = "ERR value is not an integer or out of range";
export const notFloat = "ERR value is not a valid float";
export const outOfRange = "ERR value is out of range";
export const noSuchDatabase = "ERR DB index is out of range";
export const wouldOverflow = "ERR increment or decrement would overflow";
/** Clients and frameworks know the code OOM, and some match the first words of Redis' text. */
export const diskFull = "OOM command not allowed: the disk of this node is full. Commands that free space still work.";
export const replicaDiskFull =
  "OOM command not allowed: the disk of a replica is full. Commands that free space still work.";
export const outOfMemory = "OOM command not allowed when used memory > 'maxmemory'.";
/** Redis refuses writes with this code while its append-only file can't be written. */
export const diskFailed = "MISCONF Errors writing to the data file: ";

/** The error for a wrong number of arguments that the command table can't detect, such as a field without its value. */
export function wrongArgumentCount(command: string): CommandError {
  return new CommandError(`ERR wrong number of arguments for '${command}' command`);
}

/** The error for a subcommand such as XINFO STREAM whose arguments are wrong. */
export function wrongSubcommand(call: { arg(index: number): Uint8Array }): CommandError {
  const [container, name] = [decodeToZero(call.arg(0)).toUpperCase(), decodeToZero(call.arg(1))];
  return new CommandError(
    `ERR unknown subcommand or wrong number of arguments for '${name}'. Try ${container} HELP.`,
  );
}
