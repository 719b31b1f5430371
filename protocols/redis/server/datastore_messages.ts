/**
 * Messages that are published in the Redis server itself: by a script, by another program, or by Redis as keyspace
 * notifications. The node subscribes to all of them, and delivers them like those of clients.
 */
import { ByteWriter, concatBytes, decodeLatin1, encode, encodeLatin1, equalBytes } from "../../../core/lib/bytes.ts";
import type { Credentials, DatastoreMessages, Handshake } from "../../../core/protocol.ts";
import { type Command, Request } from "../../../core/request.ts";
import { ReplyFormat } from "../wire/encode.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";

/** Redis confirms a subscription with a push message, which isn't counted; PING shows that there was no error. */
const SUBSCRIBE = encode("*2\r\n$10\r\nPSUBSCRIBE\r\n$1\r\n*\r\n*1\r\n$4\r\nPING\r\n");
/** Behind it follow the channel and the message. */
const HEAD = encode(">4\r\n$8\r\npmessage\r\n$1\r\n*\r\n");

/** `__keyspace@0__:the key`, with the event as the message, and `__keyevent@0__:the event`, with the key. */
const EVENT = /^__key(space|event)@(\d+)__:([^]*)$/;

/** `publish` is the command PUBLISH. */
export function datastoreMessages(
  publish: Command,
  handshake: (replyFormat: number, credentials: Credentials) => Handshake | undefined,
): DatastoreMessages {
  const out = new ByteWriter();
  const cursor = new ReplyCursor();
  const request = new Request(publish);
  request.argCount = 3;
  return {
    // Only RESP3 distinguishes messages from replies.
    replyFormat: ReplyFormat.Resp3,
    handshake(credentials) {
      const login = handshake(ReplyFormat.Resp3, credentials)!;
      return { ...login, bytes: concatBytes(login.bytes, SUBSCRIBE), replies: login.replies + 1 };
    },
    eventOf(message) {
      const [, kind, database, key] = EVENT.exec(decodeLatin1(message.arg(1))) ?? [];
      if (kind === undefined) return undefined;
      return { database: Number(database), key: kind === "event" ? message.arg(2) : encodeLatin1(key!) };
    },
    read({ bytes, start, end }) {
      if (end - start < HEAD.length || !equalBytes(bytes, start, start + HEAD.length, HEAD)) return undefined;
      out.reset();
      out.ascii("*3\r\n$7\r\nPUBLISH\r\n");
      out.copy(bytes, start + HEAD.length, end);
      cursor.beginAt(out.bytes, 0);
      for (let arg = 0; arg < 3; arg++) request.setArg(arg, cursor.next().start, cursor.end);
      request.bytes = out.bytes;
      request.end = out.length;
      return request;
    },
  };
}
