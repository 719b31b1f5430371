/**
 * Stream writes that were added after Redis 7.0. If all datastores have the commands of Redis 8.8, most are their own
 * effect, and XADD is taken apart:
 *
 *     XADD s IDMP p 1 ACKED MAXLEN ~ 9 * f v     XADD s 17-0 f v, XIDMPRECORD s p 1 17-0, XTRIM s MAXLEN 52 ACKED
 *
 * Otherwise, replicas in the same datacenter receive the whole stream. In another datacenter that would erase the
 * entries that were added there, so other datacenters receive a change that any version accepts:
 *
 *     XADD s IDMP p 1 * f v           XADD s 1766000000000-0 f v
 *     XNACK s g FAIL IDS 1 1-0        the same in a script, which does nothing on an older server
 *     XDELEX s DELREF IDS 1 1-0       the same in a script, then XDEL s 1-0
 *
 * The reply to XADD doesn't show whether the message was a duplicate. In its place, the engine reports 0, and a
 * recorded script null. So a server runs such a write as a script.
 *
 * In front of a server, that needs EVAL and XINFO. A server that is too old for these writes skips XNACK, XCFGSET and
 * trimming with ACKED, and keeps the references that DELREF removes.
 */
import type { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { hasUnknownOption, options } from "../commands/log_rules/options.ts";
import type { CommandWriter } from "../wire/command_writer.ts";
import type { ReplyCursor } from "../wire/reply_cursor.ts";
import { FIRST_COMMAND, readCommand } from "../wire/transaction_codec.ts";
import { INTEGER } from "../wire/type_bytes.ts";
import { deletedMessages, exactLimit } from "./streams.ts";

/** Lua's `unpack` returns at most 8,000 values. */
export const SCRIPT_ARGS_MAX = 7_900;
const ATTEMPT = "redis.pcall(unpack(ARGV))";
const TRIM = "maxlen:1 minid:1 limit:1 keepref delref acked";
const DELETE = "keepref delref acked ids:1";

/** The commands, with all their options in Redis 8.8. */
export const laterStreamWrites = new Map([
  ["xadd", options(2, `nomkstream idmp:2 idmpauto:1 ${TRIM}`, { endAtValue: true })],
  ["xtrim", options(2, TRIM)],
  ["xdelex", options(2, DELETE)],
  ["xackdel", options(3, DELETE)],
  ["xnack", options(4, "ids:1 retrycount:1 force")],
  ["xidmprecord", { ...options(5, ""), words: [] }],
  ["xcfgset", options(2, "idmp-duration:1 idmp-maxsize:1")],
]);

export function isLaterStreamWrite(write: Request): boolean {
  const { options: earlier } = write.command as RedisCommand;
  return laterStreamWrites.has(write.command.name) && (earlier === undefined || hasUnknownOption(write, earlier)) &&
    !hasUnknownOption(write, laterStreamWrites.get(write.command.name)!);
}
export function isScriptedStreamWrite(write: Request): boolean {
  return fitsScript(write) && isLaterStreamWrite(write);
}
export function isIdempotent(write: Request): boolean {
  return write.command.name === "xadd" && readOptions(write).producer > 0;
}
/** True if idempotent producers are all that Redis 7.0 lacks for this write. */
export function needsOnlyProducers(write: Request): boolean {
  const { name } = write.command;
  return name === "xcfgset" || name === "xidmprecord" ||
    (isIdempotent(write) && readOptions(write).policy === undefined);
}
/** True if the engine has reported that XADD added nothing. */
export function isDuplicate({ command }: Request, { bytes, start }: ReplyCursor): boolean {
  return command.name === "xadd" && bytes[start - 1] === INTEGER;
}
export function fitsScript({ command, argCount }: Request): boolean {
  return laterStreamWrites.has(command.name) && argCount <= SCRIPT_ARGS_MAX;
}

/** Returns the write, or the transaction, with scripts in place of the wanted commands. `part` is overwritten. */
export function inScripts(
  write: Request,
  isWanted: (command: Request) => boolean,
  table: CommandTable,
  part: Request,
  out: CommandWriter,
): Request {
  if (write.command !== table.transaction) {
    writeCall(write, out);
    return out.finish(write);
  }
  for (let arg = FIRST_COMMAND; arg < write.argCount;) {
    arg = readCommand(table, write, arg, part);
    if (isWanted(part)) writeCall(part, out);
    else out.copy(part);
  }
  return out.finish(write, true);
}

/** Writes the effect for datastores with the commands of Redis 8.8. `length` is that of the stream after the write. */
export function writeLaterCommands(
  write: Request,
  reply: ReplyCursor,
  length: number,
  tagOf: (write: Request, firstField: number) => Uint8Array,
  out: CommandWriter,
): void {
  const { name } = write.command;
  if (isUnchanged(write, reply)) return;
  if (name !== "xadd" && name !== "xtrim") return out.copy(write);
  const { end, strategy, policy, producer } = readOptions(write);
  if (name === "xadd" && !isDuplicate(write, reply)) writeEntry(write, reply, end, out);
  if (producer > 0) {
    out.beginWith("XIDMPRECORD", write, 1);
    out.copyArg(write, producer);
    out.bytes(write.isWord(producer - 1, "idmp") ? write.arg(producer + 1) : tagOf(write, end + 1));
    // No entry has this ID, so a server does nothing. The engine counts a duplicate.
    if (isDuplicate(write, reply)) return out.text("0-0");
    out.range(reply);
  }
  if (strategy === 0) return;
  out.begin("XTRIM");
  writeLimit(write, strategy, length, out);
  if (policy !== undefined) out.text(policy);
}

function isUnchanged({ command: { name } }: Request, reply: ReplyCursor): boolean {
  return reply.isError || reply.isNull || ((name === "xnack" || name === "xtrim") && reply.integer === 0);
}
function writeEntry(write: Request, id: ReplyCursor, idArg: number, out: CommandWriter): void {
  out.beginWith("XADD", write, 1);
  out.range(id);
  out.copyArgs(write, idArg + 1);
}
/** Writes the key and the exact limit of XTRIM. */
function writeLimit(write: Request, strategy: number, length: number, out: CommandWriter): void {
  out.copyArg(write, 1);
  if (write.isWord(strategy + 1, "~")) {
    out.text("MAXLEN");
    out.number(exactLimit(write, strategy + 1, length));
  } else for (const arg of [strategy, strategy + (write.isWord(strategy + 1, "=") ? 2 : 1)]) out.copyArg(write, arg);
}

/** Writes the effect for other datacenters, if the stream has changed. `length` is its length after the write. */
export function writeStreamChange(write: Request, reply: ReplyCursor, length: number, out: CommandWriter): void {
  const { name } = write.command;
  if (isUnchanged(write, reply) || isDuplicate(write, reply)) return;
  if (name !== "xadd" && name !== "xtrim") {
    writeInScript(ATTEMPT, write, out);
    if (name === "xdelex" || name === "xackdel") deletedMessages(write, reply, 0, out);
    return;
  }
  const { end, strategy, policy } = readOptions(write);
  if (name === "xadd") writeEntry(write, reply, end, out);
  if (strategy === 0) return;
  if (policy !== undefined) {
    beginScript(ATTEMPT, write, out);
    out.text("XTRIM");
    writeLimit(write, strategy, length, out);
    out.text(policy);
  }
  // An older server can't tell which entries have to stay.
  if (policy === "acked") return;
  out.begin("XTRIM");
  writeLimit(write, strategy, length, out);
}

/**
 * Writes the RESTORE that follows a change. A cross-shard script sends its effects to their primaries as commands, so a
 * second REPLACE marks the RESTORE as local to this datacenter.
 */
export function writeLocalCopy(restore: Request, out: CommandWriter): void {
  out.copy(restore);
  if (restore.command.name === "restore") out.text("REPLACE");
}
export function isLocalCopy(restore: Request): boolean {
  return restore.argCount === 7 && ["replace", "absttl", "replace"].every((word, i) => restore.isWord(4 + i, word));
}

/** The options of XADD or XTRIM. Numbers are indexes of arguments, 0 for none. */
interface StreamOptions {
  readonly end: number;
  readonly strategy: number;
  readonly limit: number;
  readonly producer: number;
  readonly policy: "delref" | "acked" | undefined;
}
export function readOptions(write: Request): StreamOptions {
  const { words } = laterStreamWrites.get("xadd")!;
  let [end, strategy, limit, producer] = [2, 0, 0, 0];
  let policy: "delref" | "acked" | undefined;
  while (end < write.argCount) {
    const option = words.find(([word]) => write.isWord(end, word));
    if (option === undefined) break;
    const [word, values] = option;
    if (word === "delref" || word === "acked") policy = word;
    else if (word === "limit") limit = end;
    else if (word === "maxlen" || word === "minid") {
      strategy = end;
      if (write.isWord(end + 1, "~") || write.isWord(end + 1, "=")) end++;
    } else if (word.startsWith("idmp")) producer = end + 1;
    end += 1 + values;
  }
  return { end, strategy, limit, producer, policy };
}

/** The script names its command and key, so that the journal needn't assume that it changes others. */
function writeCall(write: Request, out: CommandWriter): void {
  beginScript(`return redis.pcall('${write.command.name}',KEYS[1],unpack(ARGV))`, write, out);
  out.copyArgs(write, 2);
}
function writeInScript(script: string, write: Request, out: CommandWriter): void {
  beginScript(script, write, out);
  out.copyArgs(write, 0);
}
function beginScript(script: string, write: Request, out: CommandWriter): void {
  out.begin("EVAL");
  out.text(script);
  out.text("1");
  out.copyArg(write, 1);
}
