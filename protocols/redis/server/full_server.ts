/**
 * A command for another database than the connection's is sent as `MULTI, SELECT, command, SELECT, EXEC`. Before Redis
 * 7.4, a server that is out of memory queues nothing after MULTI, not even reads and deletions. The command is then
 * sent in two steps:
 *
 *     ..., SELECT  |  command, SELECT  |  ...
 *
 * Nothing follows a SELECT until it has succeeded, so no command runs in a wrong database.
 */
import { concatBytes, encode, equalBytes, LF } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind, type ReplySink } from "../../../core/pipeline/reply.ts";
import { commandOf } from "../wire/build_request.ts";
import { readOutage } from "../wire/failures.ts";
import { sinkOf } from "./datastore_calls.ts";
import { isDenied } from "./server_rights.ts";

const MULTI = commandOf("MULTI");
const EXEC = commandOf("EXEC");
const HEAD = concatBytes(MULTI, encode("*2\r\n$6\r\nSELECT\r\n"));
const OK = Reply.of(encode("+OK\r\n"));
const ABORTED = Reply.of(encode("-EXECABORT Transaction discarded because of previous errors.\r\n"), ReplyKind.Error);
const REPLY_COUNT = 5;

/** The reply to the second command shows whether the server queues commands. */
export const queueProbe = [MULTI, commandOf("PING"), EXEC] as const;

export function isOutOfMemory(reply: Reply): boolean {
  return reply.kind === ReplyKind.Error && readOutage(reply)?.failure.text.startsWith("OOM") === true;
}

/** Copies of the two steps; undefined if the bytes aren't such a transaction. */
export function stepsOf(bytes: Uint8Array, replyCount: number): readonly [Uint8Array, Uint8Array] | undefined {
  if (replyCount !== REPLY_COUNT || !equalBytes(bytes, 0, HEAD.length, HEAD)) return undefined;
  const command = bytes.indexOf(LF, bytes.indexOf(LF, HEAD.length) + 1) + 1;
  return [bytes.slice(MULTI.length, command), bytes.slice(command, -EXEC.length)];
}

/** Returns a sink that expands the command's reply into the transaction's replies, which `sink` expects. */
export function asTransaction(sink: ReplySink, target: number): ReplySink {
  return sinkOf((reply) => {
    const all = concatBytes(encode("*3\r\n+OK\r\n"), reply.copyBytes(), OK.bytes);
    const isRefused = reply.kind === ReplyKind.Error && (readOutage(reply) !== undefined || isDenied(reply));
    const replies = isRefused ? [OK, OK, reply, OK, ABORTED] : [OK, OK, OK, OK, Reply.of(all)];
    for (const one of replies) sink.onReply(target, one);
  }, (failure) => {
    for (let i = 0; i < REPLY_COUNT; i++) sink.onFailure(target, failure);
  });
}
