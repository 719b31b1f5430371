/**
 * A transaction for a server, with commands whose effects need a query (`Needs.State`). Each query runs inside the
 * transaction, directly after or before its command, and its replies are removed from the client's:
 *
 *     XTRIM s MAXLEN ~ 5, RPUSH list x     ->     XTRIM s MAXLEN ~ 5, XLEN s, RPUSH list x
 *
 * After the transaction, only the whole values of all its keys would show what it has done.
 */
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { writeLine } from "../wire/build_request.ts";
import type { CommandWriter } from "../wire/command_writer.ts";
import { elementsOf, ReplyCursor } from "../wire/reply_cursor.ts";
import { isError } from "../wire/reply_parser.ts";
import { FIRST_COMMAND, hasCommand, numberAt, readCommand } from "../wire/transaction_codec.ts";
import { ARRAY } from "../wire/type_bytes.ts";

export class QueriedTransaction {
  /** The request for the server. It is valid until the constructor's `out` is cleared. */
  readonly sent: Request;
  readonly #table: CommandTable;
  /** For each of the client's commands, the number of commands in its query, and whether they precede it. */
  readonly #queries: { readonly count: number; readonly isFirst: boolean }[] = [];

  constructor(
    transaction: Request,
    table: CommandTable,
    queryFor: (write: Request) => Request | undefined,
    queriesFirst: (write: Request) => boolean,
    out: CommandWriter,
  ) {
    this.#table = table;
    const [part, read] = [new Request(table.unknown), new Request(table.unknown)];
    for (let arg = FIRST_COMMAND; arg < transaction.argCount;) {
      arg = readCommand(table, transaction, arg, part);
      const { count } = out;
      const query = queryFor(part);
      const isFirst = query !== undefined && queriesFirst(part);
      if (!isFirst) out.copy(part);
      // Only an invalid write has an invalid query, for which the server would discard the whole transaction.
      if (query !== undefined && !hasCommand(table, query, read, ({ command }) => command === table.wrongArity)) {
        hasCommand(table, query, read, (command) => (out.copy(command), false));
      }
      if (isFirst) out.copy(part);
      this.#queries.push({ count: out.count - count - 1, isFirst });
    }
    this.sent = out.finish(transaction, true);
  }

  /**
   * Takes the reply to `sent`, visits each command of `transaction` that has succeeded, and returns the client's reply.
   */
  read(transaction: Request, reply: Reply, visit: (command: Request, reply: Reply, state?: Reply) => void): Reply {
    // An error, or null because a watched key has changed.
    if (new ReplyCursor().begin(reply).count < 0) return reply;
    const { bytes } = reply;
    const offsets = elementsOf(reply);
    const part = new Request(this.#table.unknown);
    const out = new ByteWriter(reply.length);
    writeLine(ARRAY, this.#queries.length, out);
    let [arg, index, { database }] = [FIRST_COMMAND, 0, transaction];
    for (const { count, isFirst } of this.#queries) {
      arg = readCommand(this.#table, transaction, arg, part);
      part.database = database;
      const [ownIndex, queryIndex] = isFirst ? [index + count, index] : [index, index + 1];
      const own = new Reply().set(bytes, offsets[ownIndex]!, offsets[ownIndex + 1]!, ReplyKind.Value);
      const replies = bytes.subarray(offsets[queryIndex], offsets[queryIndex + count]);
      index += 1 + count;
      out.copy(bytes, own.start, own.end);
      if (isError(bytes, own.start)) continue;
      if (part.command.name === "select") database = numberAt(part, 1);
      else visit(part, own, count === 0 ? undefined : asOneReply(replies, count));
    }
    return Reply.of(out);
  }
}

/** The reply that a query of `count` commands would have got by itself. */
function asOneReply(replies: Uint8Array, count: number): Reply {
  const out = new ByteWriter(replies.length + 16);
  if (count > 1) writeLine(ARRAY, count, out);
  out.copy(replies);
  return Reply.of(out);
}
