/** CLIENT PAUSE, MONITOR and log_admin_commands, as far as they depend on Redis' commands. See core/frontend/request_gate.ts. */
import type { GateCodec } from "../../../core/frontend/request_gate.ts";
import { BACKSLASH, ByteWriter, concatBytes, decode, encode, QUOTE } from "../../../core/lib/bytes.ts";
import { Access, Request } from "../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import type { Scripts } from "../effects/scripts.ts";
import type { RedisSession } from "../session/session.ts";
import { countCommands, FIRST_COMMAND, readCommand } from "../wire/transaction_codec.ts";

const escapes = new Map([[7, "\\a"], [8, "\\b"], [9, "\\t"], [10, "\\n"], [13, "\\r"]]);
const redacted = encode("(redacted)");

/** Returns the indexes of the arguments that are passwords. */
type SecretArgs = (command: RedisCommand, args: readonly Uint8Array[]) => readonly number[];

export function gateCodec(
  table: CommandTable,
  secretArgs: SecretArgs,
  scripts: Pick<Scripts, "writesNothing">,
): GateCodec {
  const exec = table.find("exec")!;
  const command = new Request(exec);

  const isReplicated = (request: Request): boolean => {
    const { access, name, interrupts, row } = request.command as RedisCommand;
    if (access !== Access.Write) return row.mayReplicate === true;
    return !interrupts && name !== "script|load" && !scripts.writesNothing(request);
  };
  const hasReplicated = (transaction: Request): boolean => {
    let index = FIRST_COMMAND;
    for (let left = countCommands(transaction); left > 0; left--) {
      index = readCommand(table, transaction, index, command);
      if (isReplicated(command)) return true;
    }
    return false;
  };

  return {
    waitsForPause(request, session, writesOnly) {
      const { command: { isPlaceholder } } = request;
      // Invalid and unauthenticated requests fail immediately.
      if (isPlaceholder || !session.authenticated) return false;
      if (!writesOnly || isReplicated(request)) return true;
      const { transaction } = session as RedisSession;
      if (request.command !== exec || transaction === undefined) return false;
      const { localRequest, isLocal } = transaction;
      return (!isLocal && hasReplicated(transaction.request)) ||
        (localRequest !== undefined && hasReplicated(localRequest));
    },

    writeMonitored(request, client, wallMs, out) {
      const row = request.command as RedisCommand;
      // RESET ends MONITOR.
      if (row.isPlaceholder || row.name === "reset" || row.metadata.flags.includes("admin")) return;
      const micros = Math.floor(wallMs * 1000);
      const origin = client === undefined ? `${request.database} lua` : `${client.session.database} ${client.remote}`;
      out.ascii(`+${Math.floor(micros / 1e6)}.${String(micros % 1e6).padStart(6, "0")} [${origin}]`);
      const args = Array.from({ length: request.argCount }, (_, index) => request.arg(index));
      for (const index of secretArgs(row, args)) args[index] = redacted;
      for (const arg of args) {
        out.ascii(' "');
        writeEscaped(arg, out);
        out.ascii('"');
      }
      out.ascii("\r\n");
    },

    shortenMonitored(line, bytesMax) {
      if (line.length <= bytesMax) return line;
      // Keep the arguments that fit completely.
      let end = 0;
      for (let offset = 0, quotes = 0; offset < bytesMax; offset++) {
        if (line[offset] === BACKSLASH) offset++;
        else if (line[offset] === QUOTE && ++quotes % 2 === 0) end = offset + 1;
      }
      return concatBytes(line.subarray(0, end), encode(` "... (${line.length - end} more bytes)"\r\n`));
    },
  };
}

/** Commands that Redis doesn't flag as administrative, but that affect all keys or all clients. */
const SWEEPING = /^(flushall|flushdb|swapdb|script\|(flush|kill)|function\|(load|delete|flush|restore|kill))$/;
/** Read-only admin commands, which aren't logged because monitoring tools send them constantly. */
const READING = /\|(get|len|list|latest|history|histogram|doctor|graph|users|getuser|dryrun)$|^(lastsave|role)$/;
const LOGGED_ARGS_MAX = 32;
const LOGGED_BYTES_MAX = 128;

/** Formats an administrative request for the node log, without passwords. Returns undefined for other requests. */
export function describeAdmin(request: Request, secretArgs: SecretArgs): string | undefined {
  const row = request.command as RedisCommand;
  if (row.isPlaceholder || !(SWEEPING.test(row.name) || row.metadata.flags.includes("admin"))) return undefined;
  if (READING.test(row.name)) return undefined;
  // A continuous backup reports every second.
  if (row.name === "dyno_backup" && !request.isWord(1, "forget") && !request.isWord(1, "snapshot")) return undefined;
  const args = Array.from({ length: request.argCount }, (_, index) => request.arg(index));
  for (const index of secretArgs(row, args)) args[index] = redacted;
  const texts = args.slice(0, LOGGED_ARGS_MAX).map((arg) => decode(arg.subarray(0, LOGGED_BYTES_MAX)));
  return texts.map((text) => /^[^\s"]+$/.test(text) ? text : JSON.stringify(text)).join(" ");
}

/** Escapes bytes as Redis' `sdscatrepr` does. */
function writeEscaped(bytes: Uint8Array, out: ByteWriter): void {
  for (const byte of bytes) {
    if (byte === QUOTE || byte === BACKSLASH) out.byte(BACKSLASH);
    const escape = escapes.get(byte);
    if (escape !== undefined) out.ascii(escape);
    else if (byte >= 32 && byte < 127) out.byte(byte);
    else out.ascii(`\\x${byte.toString(16).padStart(2, "0")}`);
  }
}
