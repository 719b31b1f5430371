/**
 * A transaction as one request, between nodes and to the embedded engine. It begins with the number of its commands,
 * and each command with the number of its arguments:
 *
 *     MULTI 2  3 SET k v  2 INCR n
 *
 * No client can send it: to a client, MULTI with arguments is an error. A Redis server gets `MULTI`, `SET k v`, `INCR
 * n` and `EXEC` at once, and replies to each.
 */
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import { ByteWriter, concatBytes, encode, equalBytes, NINE, ZERO } from "../../../core/lib/bytes.ts";
import { Reply } from "../../../core/pipeline/reply.ts";
import { Request } from "../../../core/pipeline/request.ts";
import { type CommandResolver, writeLine, writeRequest } from "./build_request.ts";
import { ARRAY } from "./type_bytes.ts";

const MULTI = encode("*1\r\n$5\r\nMULTI\r\n");
const EXEC = encode("*1\r\n$4\r\nEXEC\r\n");
const DISCARDED = encode("-EXECABORT Transaction discarded because of: ");
/** Argument index of the first command. */
export const FIRST_COMMAND = 2;
const DIGITS_MAX = 7;
/** The most arguments that a transaction can count. A request of the default `max_request_bytes` has fewer. */
export const ARGUMENTS_MAX = 10 ** DIGITS_MAX - 1;

/** The decimal number in an argument; -1 if it isn't one. */
export function numberAt(request: Request, arg: number): number {
  const start = request.argStart(arg);
  const end = request.argEnd(arg);
  if (start === end || end - start > DIGITS_MAX) return -1;
  let value = 0;
  for (let i = start; i < end; i++) {
    const byte = request.bytes[i]!;
    if (byte < ZERO || byte > NINE) return -1;
    value = value * 10 + byte - ZERO;
  }
  return value;
}

/** `numberAt` for an argument of a client: Redis refuses a leading zero, which the counts of a transaction can have. */
export function integerAt(request: Request, arg: number): number {
  const start = request.argStart(arg);
  return request.bytes[start] === ZERO && request.argEnd(arg) > start + 1 ? -1 : numberAt(request, arg);
}

/** The number of commands in a transaction. */
export function countCommands(transaction: Request): number {
  return numberAt(transaction, 1);
}

/** True if the request is a well-formed transaction: its counts match its arguments. */
export function isTransaction(request: Request): boolean {
  if (request.argCount < FIRST_COMMAND) return false;
  let arg = FIRST_COMMAND;
  for (let left = numberAt(request, 1); left !== 0; left--) {
    if (left < 0 || arg >= request.argCount) return false;
    const argCount = numberAt(request, arg);
    if (argCount < 1) return false;
    arg += 1 + argCount;
  }
  return arg === request.argCount;
}

/** Describes the command at argument `index` in `target`. Returns the index of the next one. */
export function readCommand(table: CommandResolver, transaction: Request, index: number, target: Request): number {
  const count = numberAt(transaction, index);
  target.bytes = transaction.bytes;
  target.start = transaction.argEnd(index) + 2;
  target.end = transaction.argEnd(index + count) + 2;
  target.argCount = count;
  target.replyFormat = transaction.replyFormat;
  target.database = transaction.database;
  for (let i = 0; i < count; i++) {
    const arg = index + 1 + i;
    target.setArg(i, transaction.argStart(arg) - target.start, transaction.argEnd(arg) - target.start);
  }
  table.resolveOwn(target);
  return index + 1 + count;
}

/** True if the request, or a command of it if it is a transaction, passes the test. `part` is overwritten. */
export function hasCommand(
  table: CommandResolver,
  request: Request,
  part: Request,
  test: (command: Request) => boolean,
): boolean {
  if (request.command !== table.transaction) return test(request);
  for (let arg = FIRST_COMMAND; arg < request.argCount;) {
    arg = readCommand(table, request, arg, part);
    if (test(part)) return true;
  }
  return false;
}

/** Copies a command of a transaction into a standalone request with its own array header. */
export function standalone(request: Request, affinity: number): Request {
  const args = Array.from({ length: request.argCount }, (_, arg) => request.arg(arg));
  const copy = writeRequest(args, new Request(request.command), new ByteWriter(256));
  copy.affinity = affinity;
  return copy;
}

/**
 * Writes a request as MULTI ... EXEC for a server, and returns the number of replies. `locksDatabase` is the server's
 * number of `LOCKS_DATABASE`.
 */
export function writeTransaction(
  request: Request,
  linkDatabase: number,
  out: ByteWriter,
  locksDatabase = LOCKS_DATABASE,
): number {
  const isElsewhere = request.database !== linkDatabase;
  out.copy(MULTI);
  if (isElsewhere) writeSelect(request.database === LOCKS_DATABASE ? locksDatabase : request.database, out);
  let commandCount = 1;
  let selects = isElsewhere;
  if (request.command.byPrimary !== "transaction") out.copy(request.bytes, request.start, request.end);
  else {
    commandCount = countCommands(request);
    if (writeCommands(request, locksDatabase, out)) selects = true;
  }
  if (selects) writeSelect(linkDatabase, out);
  out.copy(EXEC);
  return 2 + commandCount + (isElsewhere ? 1 : 0) + (selects ? 1 : 0);
}

/** Returns true if a command selects a database. */
function writeCommands(transaction: Request, locksDatabase: number, out: ByteWriter): boolean {
  let selects = false;
  for (let arg = FIRST_COMMAND; arg < transaction.argCount;) {
    const count = numberAt(transaction, arg);
    const isSelect = transaction.isWord(arg + 1, "select");
    if (isSelect && numberAt(transaction, arg + 2) === LOCKS_DATABASE) writeSelect(locksDatabase, out);
    else {
      writeLine(ARRAY, count, out);
      out.copy(transaction.bytes, transaction.argEnd(arg) + 2, transaction.argEnd(arg + count) + 2);
    }
    selects ||= isSelect;
    arg += 1 + count;
  }
  return selects;
}

function writeSelect(database: number, out: ByteWriter): void {
  const digits = String(database);
  out.ascii(`*2\r\n$6\r\nSELECT\r\n$${digits.length}\r\n${digits}\r\n`);
}

/** Writes what Redis 7 replies to EXEC itself. `error` is `-OOM command not allowed ...`. */
export function writeDiscarded({ bytes, start, end }: Reply, out: ByteWriter): void {
  out.copy(DISCARDED);
  out.copy(bytes, start + 1, end);
}
/** The reverse of `writeDiscarded`. Returns other replies as they are. */
export function withoutDiscarded(reply: Reply): Reply {
  const { bytes, start, end, kind } = reply;
  const cause = start + DISCARDED.length;
  if (cause > end || !equalBytes(bytes, start, cause, DISCARDED)) return reply;
  return Reply.of(concatBytes(encode("-"), bytes.subarray(cause, end)), kind);
}
