/** The `BlockingCodec` for Redis: what the core needs to know about blocking commands such as BLPOP. */
import { type ByteWriter, decode, encode, LF } from "../../../core/lib/bytes.ts";
import { type BlockingCodec, Unblock } from "../../../core/pipeline/blocked_request.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { type Command, type KeyList, Request } from "../../../core/pipeline/request.ts";
import { groupOf } from "../commands/command_metadata.ts";
import type { CommandTable, RedisCommand } from "../commands/command_table.ts";
import { findKeys, isNil } from "../commands/multi_key.ts";
import { RedisRequestParser } from "../commands/request_parser.ts";
import { resolvedRequest } from "../wire/build_request.ts";
import { RespWriter } from "../wire/encode.ts";
import { elementsOf, ReplyCursor } from "../wire/reply_cursor.ts";
import { errorName, isError } from "../wire/reply_parser.ts";
import { FIRST_COMMAND, readCommand } from "../wire/transaction_codec.ts";
import { transactionOf } from "./transaction.ts";

const STREAM = "stream";
/** The blocking commands that pop from their first key and push to the second. */
const moves: ReadonlySet<string> = new Set(["blmove", "brpoplpush"]);
/** `BLMPOP timeout numkeys key [key ...] LEFT|RIGHT [COUNT count]` */
const multiPops: ReadonlySet<string> = new Set(["blmpop", "bzmpop"]);

const SECONDS = /^\+?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;
const MILLISECONDS = /^\d{1,15}$/;
const COUNT = /^[1-9]\d{0,9}$/;
/** The word for each value of `Unblock`. */
const reasons = ["TIMEOUT", "ERROR", "DISCONNECTED"];
const SIDES = ["left", "right", "min", "max"];
const POLL_MS_MIN = 100;
const POLL_MS_MAX = 1000;

export function blockingCodec(table: CommandTable): BlockingCodec {
  const parser = new RedisRequestParser(table, { maxRequestBytes: Infinity });
  return {
    pollMsOf(bytes, start, end) {
      parser.reset();
      return start < end && parser.parse(bytes, start, end) === end ? pollMsOf(parser.request) : undefined;
    },
    queueOf,
    sharesElements: (queue) => queue === STREAM,
    registersClient: ({ name }) => name === "xreadgroup" && table.dialect.tracksPolls,
    findAwaitedKeys,
    pushes: ({ name }) => moves.has(name),
    timeoutMsOf,
    copy: (request) => copy(table, request),
    findStart: (copy) => findStart(table, copy),
    setStart: (copy, reply, error) => setStart(table, copy, reply, error),
    commandOf: (copy) => standaloneOf(table, copy),
    readReply: (command, transaction, isRetry, reply) => readReply(table, command, transaction, isRetry, reply),
    undo: (transaction, reply) => undo(table, transaction, reply),
    unblockRequest: (id, reason) => resolvedRequest(table, ["CLIENT", "UNBLOCK", String(id), reasons[reason]!]),
    hasTimedOut: isNil,
    writeUnblocked,
  };
}

/** Names the queue that a blocked client waits in: one for each data type, and one for each consumer group. */
function queueOf(request: Request): string {
  const type = groupOf((request.command as RedisCommand).metadata);
  return request.command.name === "xreadgroup" ? `${type} ${request.arg(2).join()}` : type;
}

function findAwaitedKeys(request: Request, keys: KeyList): void {
  findKeys(request, keys);
  if (moves.has(request.command.name)) keys.count = 1;
}

export function timeoutMsOf(request: Request): number | undefined {
  const { name } = request.command;
  if (groupOf((request.command as RedisCommand).metadata) === STREAM) {
    const ms = decode(request.arg(findWord(request, "block") + 1));
    return MILLISECONDS.test(ms) && !readsHistory(request) ? Number(ms) : undefined;
  }
  const isMultiPop = multiPops.has(name);
  const text = decode(request.arg(isMultiPop ? 1 : request.argCount - 1));
  const ms = SECONDS.test(text) ? Math.ceil(Number(text) * 1000) : NaN;
  const isValid = ms <= Number.MAX_SAFE_INTEGER &&
    (isMultiPop ? isValidMultiPop(request) : name !== "blmove" || (isSide(request, 3) && isSide(request, 4)));
  return isValid ? ms : undefined;
}

/** XREADGROUP with CLAIM also waits for pending entries to become idle. It polls ten times in that period. */
function pollMsOf(request: Request): number | undefined {
  if (request.command.name !== "xreadgroup") return undefined;
  const streams = findWord(request, "streams");
  let idleMs: number | undefined;
  for (let arg = 1; arg < streams; arg++) {
    if (request.isWord(arg, "group")) arg += 2;
    else if (request.isWord(arg, "claim")) idleMs = Number(decode(request.arg(++arg)));
  }
  return idleMs === undefined ? undefined : Math.min(POLL_MS_MAX, Math.max(POLL_MS_MIN, idleMs / 10));
}

function isSide(request: Request, arg: number): boolean {
  return SIDES.some((side) => request.isWord(arg, side));
}

function isValidMultiPop(request: Request): boolean {
  const sideArg = sideArgOf(request);
  if (!(sideArg < request.argCount) || !isSide(request, sideArg)) return false;
  if (request.argCount === sideArg + 1) return true;
  return request.argCount === sideArg + 3 && COUNT.test(decode(request.arg(sideArg + 2)));
}
/** Index of LEFT, RIGHT, MIN or MAX. */
function sideArgOf(request: Request): number {
  const count = decode(request.arg(2));
  return COUNT.test(count) ? 3 + Number(count) : NaN;
}

/** True if a consumer asks for entries that were already delivered to it, and not only for new ones (`>`). */
function readsHistory(request: Request): boolean {
  if (request.command.name !== "xreadgroup") return false;
  const firstKey = findWord(request, "streams") + 1;
  for (let arg = firstKey + Math.floor((request.argCount - firstKey) / 2); arg < request.argCount; arg++) {
    if (!request.isWord(arg, ">")) return true;
  }
  return false;
}

/** Returns the index of an option of XREAD or XREADGROUP. The option must be present. */
function findWord(request: Request, word: string): number {
  // `GROUP group consumer` comes first.
  let arg = request.command.name === "xreadgroup" ? 4 : 1;
  while (!request.isWord(arg, word)) arg++;
  return arg;
}

function copy(table: CommandTable, request: Request): Request {
  return transactionOf(table, request, [request]);
}

/** Returns the blocking command that `copy()` has wrapped in a transaction. */
function commandOf(table: CommandTable, copy: Request): Request {
  const request = new Request(table.unknown);
  readCommand(table, copy, FIRST_COMMAND, request);
  return request;
}
/** Returns the wrapped command as a standalone request, with the array header that a transaction omits. */
function standaloneOf(table: CommandTable, copy: Request): Request {
  const command = commandOf(table, copy);
  const request = resolvedRequest(table, Array.from({ length: command.argCount }, (_, arg) => command.arg(arg)));
  request.copyOrigin(copy);
  return request;
}

/** Argument indexes of the IDs `$` in `XREAD ... STREAMS key [key ...] id [id ...]`. */
function newestIds(request: Request): number[] {
  if (request.command.name !== "xread") return [];
  const firstKey = findWord(request, "streams") + 1;
  const firstId = firstKey + (request.argCount - firstKey) / 2;
  const found: number[] = [];
  for (let arg = firstId; arg < request.argCount; arg++) {
    if (request.isWord(arg, "$")) found.push(arg);
  }
  return Number.isInteger(firstId) ? found : [];
}

/** Builds the query that resolves `$`, which means the last entry at the time of the request, not of a retry. */
function findStart(table: CommandTable, copy: Request): Request | undefined {
  const request = commandOf(table, copy);
  const ids = newestIds(request);
  if (ids.length === 0) return undefined;
  const streamCount = (request.argCount - findWord(request, "streams") - 1) / 2;
  const last = (id: number) => ["XREVRANGE", request.arg(id - streamCount), "+", "-", "COUNT", "1"];
  return transactionOf(table, copy, ids.map((id) => resolvedRequest(table, last(id))));
}

function setStart(table: CommandTable, copy: Request, reply: Reply, error: Reply): Request | undefined {
  const { bytes, start, end, kind } = reply;
  error.set(bytes, start, end, kind);
  if (kind === ReplyKind.Error) return undefined;
  const request = commandOf(table, copy);
  const args = Array.from({ length: request.argCount }, (_, i) => request.arg(i));
  const elements = elementsOf(reply);
  for (const [i, id] of newestIds(request).entries()) {
    const entries = new Reply().set(bytes, elements[i]!, elements[i + 1]!, ReplyKind.Value);
    if (isError(bytes, entries.start)) {
      error.set(bytes, entries.start, entries.end, ReplyKind.Error);
      return undefined;
    }
    args[id] = textsOf(entries)[0] ?? encode("0-0");
  }
  return transactionOf(table, copy, [resolvedRequest(table, args)]);
}

/** Redis 7.0's error for a blocked XREADGROUP, by the error that the datastore returns when the command is retried. */
const groupGone: ReadonlyMap<string, Uint8Array> = new Map([
  ["WRONGTYPE", encode("-UNBLOCKED the stream key no longer exists\r\n")],
  ["NOGROUP", encode("-NOGROUP the stream or consumer group this client was blocked on no longer exists\r\n")],
]);

function readReply(
  { dialect }: CommandTable,
  command: Command,
  transaction: Reply,
  isRetry: boolean,
  reply: Reply,
): boolean {
  const { bytes, start, end, kind } = transaction;
  reply.set(bytes, start, end, kind);
  // The datastore has refused the transaction, for example because it is loading its data.
  if (kind === ReplyKind.Error) return !isRetry;
  const first = bytes.indexOf(LF, start) + 1;
  const hasFailed = isError(bytes, first);
  reply.set(bytes, first, end, hasFailed ? ReplyKind.Error : ReplyKind.Value);
  if (!hasFailed) return !isNil(reply);
  if (command.name === "xreadgroup" && dialect.hasNewErrors) return true;
  const gone = isRetry && command.name === "xreadgroup" ? groupGone.get(errorName(bytes, first, end)) : undefined;
  if (gone !== undefined) {
    reply.set(gone, 0, gone.length, ReplyKind.Error);
    return true;
  }
  // The client stays blocked if the key now holds a value of another type.
  return !isRetry || moves.has(command.name) || errorName(bytes, first, end) !== "WRONGTYPE";
}

function undo(table: CommandTable, transaction: Request, reply: Reply): Request | undefined {
  const request = commandOf(table, transaction);
  const { name } = request.command;
  const type = groupOf((request.command as RedisCommand).metadata);
  if (reply.kind === ReplyKind.Error || isNil(reply) || moves.has(name) || type === STREAM) return undefined;
  const [key, ...popped] = textsOf(reply);
  let args: Uint8Array[];
  if (type === "list") {
    const isRight = name === "brpop" ||
      (name === "blmpop" && decode(request.arg(sideArgOf(request))).toLowerCase() === "right");
    args = [encode(isRight ? "RPUSH" : "LPUSH"), key!, ...popped.reverse()];
  } else {
    // Pairs of a member and its score.
    args = [encode("ZADD"), key!];
    for (let i = 0; i < popped.length; i += 2) args.push(popped[i + 1]!, popped[i]!);
  }
  const undo = resolvedRequest(table, args);
  undo.affinity = transaction.affinity;
  undo.database = transaction.database;
  undo.linkDatabase = transaction.linkDatabase;
  return undo;
}

/** The strings and numbers in a reply, without its structure. */
function textsOf(reply: Reply): Uint8Array[] {
  const texts: Uint8Array[] = [];
  for (const cursor = new ReplyCursor().begin(reply);; cursor.next()) {
    if (cursor.count < 0 && !cursor.isNull) texts.push(reply.bytes.subarray(cursor.start, cursor.end));
    if (cursor.offset >= reply.end) return texts;
  }
}

function writeUnblocked(reason: Unblock, replyFormat: number, out: ByteWriter): ReplyKind {
  const writer = new RespWriter(out, replyFormat);
  if (reason === Unblock.Timeout) {
    writer.nilArray();
    return ReplyKind.Value;
  }
  writer.error("UNBLOCKED client unblocked via CLIENT UNBLOCK");
  return ReplyKind.Error;
}
