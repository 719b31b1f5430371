import { ByteWriter, encode } from "../../core/lib/bytes.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { laterMetadata } from "../../protocols/redis/commands/command_metadata.ts";
import { RedisProtocol } from "../../protocols/redis/protocol/mod.ts";
import { ReplyFormat } from "../../protocols/redis/wire/encode.ts";

export const protocol = new RedisProtocol();
protocol.table.learn(laterMetadata);

/** Creates a parsed RESP2 request: `redisRequest("SET", "key", bytes)`. */
export function redisRequest(...args: (string | Uint8Array)[]): Request {
  const frame = new ByteWriter(256);
  frame.ascii(`*${args.length}\r\n`);
  for (const arg of args) {
    const bytes = typeof arg === "string" ? encode(arg) : arg;
    frame.ascii(`$${bytes.length}\r\n`);
    frame.copy(bytes);
    frame.ascii("\r\n");
  }
  const parser = protocol.createRequestParser({ maxRequestBytes: 1 << 30 });
  const end = parser.parse(frame.bytes, 0, frame.length);
  if (end !== frame.length) throw new Error(`invalid request: ${args[0]}`);
  const { request } = parser;
  request.bytes = frame.bytes;
  request.start = 0;
  request.end = end;
  request.replyFormat = ReplyFormat.Resp2;
  return request;
}
