import { type RequestText, textBytesMax, writeText } from "../../core/pipeline/request.ts";
import type { SlowLog } from "../../core/stats/slow_log.ts";
import { redisRequest } from "./redis_request.ts";

/** Adds a request to the slow log, as ClientReplyQueue does. */
export function logSlow(
  log: SlowLog,
  durationUs: number,
  words: readonly [string, ...string[]],
  client = "10.0.0.1:1",
  clientName = "",
): void {
  const request = redisRequest(...words);
  const bytes = new Uint8Array(textBytesMax(request));
  const text: RequestText = {
    bytes,
    start: 0,
    end: writeText(request, bytes, new DataView(bytes.buffer), 0),
    argCount: request.argCount,
  };
  log.add(durationUs, request.command.id, text, client, clientName);
  bytes.fill(0);
}
