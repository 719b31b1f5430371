/** Request handling that is shared by replicas on the embedded engine and on a server. */
import type { ClientCommand } from "../../../core/effects/effect.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import type { KeyRange } from "../../../core/effects/replica_datastore.ts";
import type { RequestParser, TransactionCodec } from "../../../core/frontend/protocol.ts";
import { type ByteRange, encode } from "../../../core/lib/bytes.ts";
import type { Failure } from "../../../core/pipeline/reply.ts";
import { Request } from "../../../core/pipeline/request.ts";
import { syntaxError } from "../../../core/storage/embedded/command_error.ts";
import { numberAt, standalone } from "../wire/transaction_codec.ts";
import type { LoggedEffects } from "./logged_effects.ts";

/**
 * The databases that FLUSHDB or FLUSHALL empties, of `count`; undefined for other commands. A replica deletes only the
 * keys of its shard there.
 */
export function flushedBy({ command: { name }, database }: Request, count: number): readonly number[] | undefined {
  return name === "flushdb" ? [database] : name === "flushall" ? allDatabases(count) : undefined;
}
/** The two writes of a step that empties databases for a transaction over all ranges (`LockCodec.withRecord`). */
export function findRecordedFlush(request: Request, { countCommands, firstCommand, readCommand }: TransactionCodec) {
  const isStep = request.database === LOCKS_DATABASE && request.command.byPrimary === "transaction";
  if (!isStep || countCommands(request) !== 3) return undefined;
  const [record, select, flush] = [0, 1, 2].map(() => new Request(request.command)) as [Request, Request, Request];
  readCommand(request, readCommand(request, readCommand(request, firstCommand, record), select), flush);
  if (flushedBy(flush, 0) === undefined) return undefined;
  return {
    record: Object.assign(standalone(record, 0), { database: LOCKS_DATABASE, keyArg: 1 }),
    flush: Object.assign(standalone(flush, 0), { database: numberAt(select, 1) }),
  };
}
export function allDatabases(count: number): readonly number[] {
  return Array.from({ length: count }, (_, database) => database);
}

/** The error for a command that affects whole databases, if a replica of `range` can't run it. */
export function databasesRefusal(request: Request, range: Pick<KeyRange, "isWhole">): string | undefined {
  const { command: { name }, argCount } = request;
  if (name === "swapdb" && !range.isWhole) {
    return "ERR SWAPDB can't run at a node that also stores keys of another shard, as it does during a ring change";
  }
  if ((name !== "flushdb" && name !== "flushall") || argCount === 1) return undefined;
  return argCount === 2 && (request.isWord(1, "sync") || request.isWord(1, "async")) ? undefined : syntaxError;
}

/** See `ReplicaDatastore.refusalOf`. */
export function mergeRefusalOf(
  write: ClientCommand,
  { merged }: Pick<LoggedEffects, "merged">,
  parser: RequestParser,
): Uint8Array | undefined {
  const error = merged?.refusalOf(parseLogged(parser, write, write.replyFormat));
  return error === undefined ? undefined : encode(`-${error}\r\n`);
}

/** Parses a command or an effect of the replication log. The result is valid until the parser is used again. */
export function parseLogged(
  parser: RequestParser,
  { bytes, start, end, database }: ByteRange & { readonly database: number },
  replyFormat: number,
): Request {
  parser.reset();
  if (parser.parse(bytes, start, end) !== end) throw new Error(`a logged command is malformed: ${parser.problem}`);
  const { request } = parser;
  request.database = database;
  request.replyFormat = replyFormat;
  return request;
}

/**
 * The error for a request that `RequestGuard` refuses. After EXECABORT, requests that share a try are sent again one by
 * one.
 */
export function stallError({ command }: Request, failure: Failure): string {
  return `${command.byPrimary === "transaction" ? "EXECABORT Transaction discarded because of: " : ""}ERR ${failure}`;
}
