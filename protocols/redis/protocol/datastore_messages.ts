/**
 * Messages that are published in the Redis server itself: by a script, by another program, or by Redis as keyspace
 * notifications. The node subscribes to all of them, and delivers them like those of clients.
 */
import type { Credentials, DatastoreMessages, Handshake } from "../../../core/frontend/protocol.ts";
import { ByteWriter, concatBytes, decodeLatin1, encode, encodeLatin1, equalBytes } from "../../../core/lib/bytes.ts";
import { Request } from "../../../core/pipeline/request.ts";
import type { CommandTable } from "../commands/command_table.ts";
import { MARK_CHANNEL } from "../commands/message_codec.ts";
import { readFieldEvent } from "../engine/field_events.ts";
import { commandOf, resolvedRequest } from "../wire/build_request.ts";
import { ReplyFormat } from "../wire/encode.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { TRY_CHANNEL } from "../wire/try_codec.ts";
import { EventReplyParser } from "./event_parser.ts";

/** Redis confirms a subscription with a push message, which isn't counted; PING shows that there was no error. */
const SUBSCRIBE = encode("*2\r\n$10\r\nPSUBSCRIBE\r\n$1\r\n*\r\n*1\r\n$4\r\nPING\r\n");
/** The start of a pattern message. The channel and the payload follow. */
const HEAD = encode(">4\r\n$8\r\npmessage\r\n$1\r\n*\r\n");
const SHARD_HEAD = encode(">3\r\n$8\r\nsmessage\r\n");

/** `__keyspace@0__:the key`, with the event as the message, and `__keyevent@0__:the event`, with the key. */
const EVENT = /^__key(space|event)@(\d+)__:([^]*)$/;

const MARKS = ["logged", "unlogged", "end"] as const;
const TRY_MARKS = ["begun", "kept", "undone"] as const;
/** Markers to send directly before and after a script whose commands aren't recorded. */
export const unloggedMarks: readonly [Uint8Array, Uint8Array] = [
  commandOf("PUBLISH", MARK_CHANNEL, "unlogged"),
  commandOf("PUBLISH", MARK_CHANNEL, "end"),
];

export function datastoreMessages(
  table: CommandTable,
  handshake: (replyFormat: number, credentials: Credentials) => Handshake | undefined,
): DatastoreMessages {
  const out = new ByteWriter();
  const cursor = new ReplyCursor();
  const [publish, spublish] = [table.find("publish")!, table.find("spublish")!];
  const request = new Request(publish);
  request.argCount = 3;
  return {
    // Only RESP3 distinguishes messages from replies.
    replyFormat: ReplyFormat.Resp3,
    handshake(credentials) {
      const login = handshake(ReplyFormat.Resp3, credentials)!;
      return { ...login, bytes: concatBytes(login.bytes, SUBSCRIBE), replies: login.replies + 1 };
    },
    createParser: (bytesMax) => new EventReplyParser(bytesMax, () => {}),
    // Recorded scripts publish their changes under the name of an event.
    shardRequest: (name, isWanted) =>
      EVENT.test(name)
        ? undefined
        : resolvedRequest(table, [isWanted ? "SSUBSCRIBE" : "SUNSUBSCRIBE", encodeLatin1(name)]),
    markOf: (message) => message.isWord(1, MARK_CHANNEL) ? MARKS.find((mark) => message.isWord(2, mark)) : undefined,
    tryMarkOf: (message) =>
      message.isWord(1, TRY_CHANNEL) ? TRY_MARKS.find((mark) => message.isWord(2, mark)) : undefined,
    eventOf(message) {
      const [, kind, database, key] = EVENT.exec(decodeLatin1(message.arg(1))) ?? [];
      if (kind === undefined) return readFieldEvent(message);
      return { database: Number(database), key: kind === "event" ? message.arg(2) : encodeLatin1(key!) };
    },
    isMiss(event) {
      const [, kind, , name] = EVENT.exec(decodeLatin1(event.arg(1))) ?? [];
      return kind === "event" ? name === "keymiss" : kind === "space" && event.isWord(2, "keymiss");
    },
    read({ bytes, start, end }) {
      const head = bytes[start + 1] === HEAD[1] ? HEAD : SHARD_HEAD;
      if (end - start < head.length || !equalBytes(bytes, start, start + head.length, head)) return undefined;
      request.command = head === HEAD ? publish : spublish;
      out.reset();
      out.ascii(head === HEAD ? "*3\r\n$7\r\nPUBLISH\r\n" : "*3\r\n$8\r\nSPUBLISH\r\n");
      out.copy(bytes, start + head.length, end);
      cursor.beginAt(out.bytes, 0);
      for (let arg = 0; arg < 3; arg++) request.setArg(arg, cursor.next().start, cursor.end);
      request.bytes = out.bytes;
      request.end = out.length;
      return request;
    },
  };
}
