/** Builds the reply to EXEC from the datastore's replies and the node's own, in the order of the transaction. */
import type { ClientView } from "../../../core/contracts/client_view.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import type { TransactionObserver } from "../../../core/frontend/protocol.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { describeClient } from "../../../core/pipeline/flushes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { Request, Routing } from "../../../core/pipeline/request.ts";
import { answer } from "../answers/answer.ts";
import { shareSettings } from "../answers/config.ts";
import { explainScriptError } from "../answers/denials.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { isNil } from "../commands/multi_key.ts";
import type { QueuedTransaction } from "../session/transaction.ts";
import { RespWriter } from "../wire/encode.ts";
import { elementsOf, firstElement, valueEnd } from "../wire/reply_cursor.ts";
import { errorName, isError } from "../wire/reply_parser.ts";
import { FIRST_COMMAND, readCommand, standalone } from "../wire/transaction_codec.ts";

/** Completes EXEC: runs the commands that the node answers, updates statistics and returns the client's reply. */
export function finishTransaction(
  transaction: QueuedTransaction,
  reply: Reply | undefined,
  durationUs: number,
  client: ClientView,
  node: NodeView,
  observer: TransactionObserver,
  table: CommandTable,
): Reply {
  const { selected } = transaction;
  if (selected.size > 0) client.session.database = transaction.request.database;
  // An error, or null because a watched key has changed: nothing was executed.
  if (reply !== undefined && (reply.kind === ReplyKind.Error || isNil(reply))) return reply;
  let whole = reply === undefined || transaction.hasOwnReplies
    ? merge(transaction, reply, client, node, observer, table)
    : reply;
  if (transaction.hasRestrictedScripts) whole = explainErrors(whole, client, node, table);
  countCalls(transaction, whole, durationUs, node);
  if (selected.size > 0) {
    const elements = elementsOf(whole);
    for (const [index, database] of selected) {
      if (!isError(whole.bytes, elements[index]!)) client.session.database = database;
    }
  }
  transaction.settings?.forEach((args, index) => {
    if (!isError(whole.bytes, elementsOf(whole)[index]!)) {
      shareSettings(args, node, describeClient(client.remote, client.session), false);
    }
  });
  return whole;
}

/** Returns `count` elements of an EXEC reply from index `first` as an array, or without `count`, that element. */
export function sliceReply(reply: Reply, first: number, count?: number): Reply {
  // A watched key has changed.
  if (isNil(reply)) return reply;
  const elements = elementsOf(reply);
  const start = elements[first]!;
  if (count === undefined) {
    const kind = isError(reply.bytes, start) ? ReplyKind.Error : ReplyKind.Value;
    return new Reply().set(reply.bytes, start, elements[first + 1]!, kind);
  }
  const out = new ByteWriter();
  out.ascii(`*${count}\r\n`);
  out.copy(reply.bytes, start, elements[first + count]!);
  return Reply.of(out);
}

function explainErrors(reply: Reply, client: ClientView, node: NodeView, table: CommandTable): Reply {
  const { bytes, start } = reply;
  const offsets = elementsOf(reply);
  const starts = offsets.slice(0, -1);
  if (!starts.some((offset) => isError(bytes, offset))) return reply;
  const out = new ByteWriter();
  out.copy(bytes, start, offsets[0]);
  for (const [i, offset] of starts.entries()) {
    const element = bytes.subarray(offset, offsets[i + 1]);
    out.copy(isError(bytes, offset) ? explainScriptError(Reply.of(element), client, node, table).bytes : element);
  }
  return Reply.of(out);
}

function merge(
  transaction: QueuedTransaction,
  reply: Reply | undefined,
  client: ClientView,
  node: NodeView,
  observer: TransactionObserver,
  table: CommandTable,
): Reply {
  const { commands, localRequest, refused } = transaction;
  const out = new ByteWriter(256);
  const elements = reply === undefined ? [] : elementsOf(reply);
  const request = new Request(table.unknown);
  let local = FIRST_COMMAND;
  let element = 0;
  let message = 0;
  const writer = new RespWriter(out, client.session.replyFormat);
  writer.array(commands.length);
  for (const [i, command] of commands.entries()) {
    const error = refused.get(i);
    if (error !== undefined) writer.error(error);
    else if (command.publishesTo !== undefined && transaction.messages.length > 0) {
      writer.integer(observer.receivers[message++]!);
      element++;
    } else if (transaction.isForNode(command)) {
      local = readCommand(table, localRequest!, local, request);
      const start = out.length;
      answer(request, client, node, table, out);
      if (command.routing === Routing.Subscribers) {
        observer.onSubscriberCommand(standalone(request, client.id), start, out.length);
      }
    } else {
      out.copy(reply!.bytes, elements[element]!, elements[element + 1]!);
      element++;
    }
  }
  return Reply.of(out);
}

/** Counts each command with an equal share of the duration, because the datastore doesn't time them separately. */
function countCalls(
  { commands }: QueuedTransaction,
  { bytes, start }: Reply,
  durationUs: number,
  { metrics: { commandStats } }: NodeView,
): void {
  let element = firstElement(bytes, start);
  for (let i = 0; i < commands.length; i++) {
    const { id } = commands[i]!;
    commandStats.call(id, durationUs / commands.length);
    const end = valueEnd(bytes, element);
    if (isError(bytes, element)) {
      commandStats.fail(id);
      commandStats.error(errorName(bytes, element, end));
    }
    element = end;
  }
}
