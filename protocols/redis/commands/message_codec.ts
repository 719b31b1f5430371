/**
 * Published messages in replication logs and transactions.
 *
 * A transaction *carries* a message as `PING "PUBLISH channel message"`, and the primary logs it with the writes. Any
 * server accepts PING, even one that forbids PUBLISH, and doesn't echo it to the node's subscription. A client's own
 * PING never reaches a datastore.
 */
import type { MessageCodec } from "../../../core/contracts/message_delivery.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import type { RequestParser } from "../../../core/frontend/protocol.ts";
import { decodeLatin1, encode } from "../../../core/lib/bytes.ts";
import { Reply } from "../../../core/pipeline/reply.ts";
import { ChannelKind, type Request } from "../../../core/pipeline/request.ts";
import { commandOf, resolvedRequest } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import type { CommandTable } from "./command_table.ts";

/** Nodes of all versions hide the keyspace events of this database. */
const HIDDEN_CHANNEL = `__keyevent@${LOCKS_DATABASE}__:causes`;
/** In a server, markers on this channel surround the messages of scripts (`DatastoreMessages.markOf`). */
export const MARK_CHANNEL = "dynomite:unlogged";
const EVENT_PREFIXES = ["__key", "__subkey"];
const [PUBLISH, SPUBLISH] = [encode("*3\r\n$7\r\npublish\r"), encode("*3\r\n$8\r\nspublish\r")];
const LOWER_CASE = 0x20;
const replyWith = (count: number) => Reply.of(encode(`:${count}\r\n`));
const smallCounts = Array.from({ length: 16 }, (_, count) => replyWith(count));

/** True if the frame at `start` is a PUBLISH or SPUBLISH. */
export function isMessage(bytes: Uint8Array, start: number): boolean {
  return hasHead(bytes, start, PUBLISH) || hasHead(bytes, start, SPUBLISH);
}
function hasHead(bytes: Uint8Array, start: number, head: Uint8Array): boolean {
  for (let i = 0; i < head.length; i++) if ((bytes[start + i]! | LOWER_CASE) !== (head[i]! | LOWER_CASE)) return false;
  return true;
}

export function messageCodec(parser: RequestParser): MessageCodec {
  return {
    isMessage,
    read(frame) {
      parser.reset();
      return isMessage(frame, 0) && parser.parse(frame, 0, frame.length) === frame.length ? parser.request : undefined;
    },
    hide: (payload) => commandOf("PUBLISH", HIDDEN_CHANNEL, payload),
    isHidden: (message) => message.isWord(1, HIDDEN_CHANNEL),
    reply: (count, sink, target) => void sink.onReply(target, smallCounts[count] ?? replyWith(count)),
  };
}

/** Returns the words of the command that carries a message. */
export function carrierOf(message: Request): readonly [string, Uint8Array] {
  return ["PING", commandOf(message.command.name, message.arg(1), message.arg(2))];
}
export function isCarrier(command: Request): boolean {
  return command.command.name === "ping" && command.argCount === 2 && isMessage(command.bytes, command.argStart(1));
}
/** Returns the message that a command of a transaction carries, or else the command. */
export function unwrapped(command: Request, table: CommandTable): Request {
  if (!isCarrier(command)) return command;
  const cursor = new ReplyCursor().beginAt(command.bytes, command.argStart(1));
  const message = resolvedRequest(table, Array.from({ length: cursor.count }, () => cursor.next().value));
  message.copyOrigin(command);
  return message;
}

/** False if no keyspace event can match this channel or pattern. */
export function mayMatchEvents(name: Uint8Array, kind: ChannelKind): boolean {
  const text = decodeLatin1(name);
  const literal = kind === ChannelKind.Pattern ? /^[^*?[\\]*/.exec(text)![0] : text;
  return EVENT_PREFIXES.some((prefix) =>
    literal.startsWith(prefix) || (literal !== text && prefix.startsWith(literal))
  );
}
