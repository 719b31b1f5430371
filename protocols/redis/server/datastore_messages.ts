/**
 * Messages that are published in the Redis server itself: by a script, by another program, or by Redis as keyspace
 * notifications. The node subscribes to all of them, and delivers them like those of clients.
 */
import { ByteWriter, CR, decodeLatin1, encode, encodeLatin1, equalBytes, ZERO } from "../../../core/lib/bytes.ts";
import type { Credentials, DatastoreMessages, Handshake } from "../../../core/protocol.ts";
import { type Command, Request } from "../../../core/request.ts";
import { ReplyFormat } from "../wire/encode.ts";

/** Redis confirms a subscription with a push message, which isn't counted; PING shows that there was no error. */
const SUBSCRIBE = encode("*2\r\n$10\r\nPSUBSCRIBE\r\n$1\r\n*\r\n*1\r\n$4\r\nPING\r\n");
/** Behind it follow the channel and the message. */
const HEAD = encode(">4\r\n$8\r\npmessage\r\n$1\r\n*\r\n");

/** `__keyspace@0__:the key`, with the event as the message, and `__keyevent@0__:the event`, with the key. */
const EVENT = /^__key(space|event)@(\d+)__:([^]*)$/;

/** A buffer that has grown above this is freed. */
const BUFFER_BYTES_MAX = 64 * 1024;

/** `publish` is the command PUBLISH. */
export function datastoreMessages(
  publish: Command,
  handshake: (replyFormat: number, credentials: Credentials) => Handshake | undefined,
): DatastoreMessages {
  const out = new ByteWriter();
  const request = new Request(publish);
  request.argCount = 3;
  return {
    // Only RESP3 tells messages from replies.
    replyFormat: ReplyFormat.Resp3,
    handshake(credentials) {
      const login = handshake(ReplyFormat.Resp3, credentials)!;
      const bytes = new Uint8Array(login.bytes.length + SUBSCRIBE.length);
      bytes.set(login.bytes);
      bytes.set(SUBSCRIBE, login.bytes.length);
      return { ...login, bytes, replies: login.replies + 1 };
    },
    eventOf(message) {
      const [, kind, database, key] = EVENT.exec(decodeLatin1(message.arg(1))) ?? [];
      if (kind === undefined) return undefined;
      return { database: Number(database), key: kind === "event" ? message.arg(2) : encodeLatin1(key!) };
    },
    read({ bytes, start, end }) {
      if (end - start < HEAD.length || !equalBytes(bytes, start, start + HEAD.length, HEAD)) return undefined;
      out.clear();
      if (out.bytes.length > BUFFER_BYTES_MAX) out.bytes = new Uint8Array(0);
      out.ascii("*3\r\n$7\r\nPUBLISH\r\n");
      let offset = out.length;
      request.setArg(0, offset - 9, offset - 2);
      out.copy(bytes, start + HEAD.length, end);
      for (let arg = 1; arg <= 2; arg++) offset = readBulk(out.bytes, offset, arg, request);
      request.bytes = out.bytes;
      request.end = out.length;
      return request;
    },
  };
}

/** Reads the string at `offset` as an argument. Returns the offset behind it. */
function readBulk(bytes: Uint8Array, offset: number, arg: number, request: Request): number {
  let length = 0;
  let i = offset + 1;
  for (; bytes[i] !== CR; i++) length = length * 10 + bytes[i]! - ZERO;
  const from = i + 2;
  request.setArg(arg, from, from + length);
  return from + length + 2;
}
