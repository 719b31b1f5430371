/**
 * A transaction for a server, with commands whose effects need a query (`Needs.State`). Each query runs inside the
 * transaction, directly after its command, and its replies are removed from the client's:
 *
 *     XTRIM s MAXLEN ~ 5, RPUSH list x     ->     XTRIM s MAXLEN ~ 5, XLEN s, RPUSH list x
 *
 * After the transaction, only the whole values of all its keys would show what it has done.
 */
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { FIRST_COMMAND, hasCommand, numberAt, readCommand } from "../transaction_codec.ts";
import { writeLine } from "../wire/build_request.ts";
import type { CommandWriter } from "../wire/command_writer.ts";
import { elementsOf, ReplyCursor } from "../wire/reply_cursor.ts";
import { isError } from "../wire/reply_parser.ts";
import { ARRAY } from "../wire/type_bytes.ts";

export class QueriedTransaction {
  /** The request for the server. It is valid until the constructor's `out` is cleared. */
  readonly sent: Request;
  readonly #table: CommandTable;
  /** For each of the client's commands, the number of commands in its query. */
  readonly #queryCounts: number[] = [];

  constructor(
    transaction: Request,
    table: CommandTable,
    queryFor: (write: Request) => Request | undefined,
    out: CommandWriter,
  ) {
    this.#table = table;
    const part = new Request(table.unknown);
    for (let arg = FIRST_COMMAND; arg < transaction.argCount;) {
      arg = readCommand(table, transaction, arg, part);
      out.copy(part);
      const { count } = out;
      const query = queryFor(part);
      // Only an invalid write has an invalid query, for which the server would discard the whole transaction.
      if (query !== undefined && !hasCommand(table, query, part, ({ command }) => command === table.wrongArity)) {
        hasCommand(table, query, part, (command) => (out.copy(command), false));
      }
      this.#queryCounts.push(out.count - count);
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
    writeLine(ARRAY, this.#queryCounts.length, out);
    let [arg, index, { database }] = [FIRST_COMMAND, 0, transaction];
    for (const count of this.#queryCounts) {
      arg = readCommand(this.#table, transaction, arg, part);
      part.database = database;
      const own = new Reply().set(bytes, offsets[index]!, offsets[index + 1]!, ReplyKind.Value);
      index += 1 + count;
      out.copy(bytes, own.start, own.end);
      if (isError(bytes, own.start)) continue;
      if (part.command.name === "select") database = numberAt(part, 1);
      else visit(part, own, count === 0 ? undefined : asOneReply(bytes.subarray(own.end, offsets[index]), count));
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
