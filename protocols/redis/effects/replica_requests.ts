/** What the replicas of the embedded engine and of a server both do with the requests that they get. */
import type { ByteRange } from "../../../core/lib/bytes.ts";
import type { Request } from "../../../core/request.ts";
import type { RequestParser } from "../../../core/protocol.ts";

export const cannotSwap = "ERR SWAPDB needs racks whose nodes have equal tokens (option replication)";

/** True if FLUSHDB or FLUSHALL has no option other than SYNC or ASYNC. */
export function isValidFlush(request: Request): boolean {
  return request.argCount === 1 ||
    (request.argCount === 2 && (request.isWord(1, "sync") || request.isWord(1, "async")));
}

/** Parses a command or an effect of the log. The result is valid until the parser is used again. */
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
