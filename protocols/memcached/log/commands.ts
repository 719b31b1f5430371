/** The commands that Memcached replicas execute: client requests, and an internal check whether a key exists. */
import { type ClientCommand, CommandKind, type KeyName } from "../../../core/effects/effect.ts";
import { type ByteRange, decodeLatin1, encode, encodeLatin1 } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { MemcachedExpiry } from "../expiry.ts";
import { MemcachedRequestParser } from "../request_parser.ts";

/** The prefix of the key in an `existsCommand`. No client request starts with this byte. */
const EXISTS = "\0";

export const OK = Reply.of(encode("OK\r\n"));
const existsReplies = [":0\r\n", ":1\r\n"].map((text) => Reply.of(encode(text)));

/** Builds the internal command that checks whether a key exists (`LogDatastore.existsCommand`). */
export function existsCommand({ key }: KeyName): ClientCommand {
  return commandOf(encodeLatin1(EXISTS + key));
}
export function existsReply(exists: boolean): Reply {
  return existsReplies[Number(exists)]!;
}
/** The key of an `existsCommand`; undefined for another command. */
export function keyOfExistsCommand({ bytes, start, end }: ClientCommand): string | undefined {
  return bytes[start] === EXISTS.charCodeAt(0) ? decodeLatin1(bytes, start + 1, end) : undefined;
}
function commandOf(bytes: Uint8Array): ClientCommand {
  const rest = { database: 0, replyFormat: 0, awaited: [], watched: undefined };
  return { kind: CommandKind.Write, bytes, start: 0, end: bytes.length, ...rest };
}

/** Parses the requests in commands and effects. A returned request is valid until the next call. */
export class RequestReader {
  readonly #parser = new MemcachedRequestParser({ maxRequestBytes: Infinity }, true);
  readonly #expiry = new MemcachedExpiry();

  /** The request of a client, with absolute times. */
  ofCommand(command: ClientCommand, nowMs: number): Request {
    const request = command.request ?? this.first(command);
    return request.command.expiresFrom === undefined ? request : this.#expiry.withAbsoluteTimes(request, nowMs);
  }
  first({ bytes, start, end }: ByteRange): Request {
    this.#parse(bytes, start, end);
    return this.#parser.request;
  }
  *all(bytes: Uint8Array, start: number, end: number): Generator<Request> {
    while (start < end) {
      start = this.#parse(bytes, start, end);
      yield this.#parser.request;
    }
  }
  #parse(bytes: Uint8Array, start: number, end: number): number {
    const parser = this.#parser;
    parser.reset();
    const next = parser.parse(bytes, start, end);
    if (next < 0) throw new Error(`a logged command is malformed: ${parser.problem}`);
    return next;
  }
}

/** The reply to a request that has failed because of this node. */
export function internalError(error: unknown): Reply {
  const line = `SERVER_ERROR internal error: ${messageOf(error).replace(/[\r\n]/g, " ")}\r\n`;
  return Reply.of(encodeLatin1(line), ReplyKind.Error);
}
