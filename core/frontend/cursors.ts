/** Replaces the cursor in the request or the reply of a scan. */
import { ByteWriter } from "../lib/bytes.ts";
import type { ScanCodec } from "./protocol.ts";
import { Reply, ReplyKind } from "../pipeline/reply.ts";
import { Request } from "../pipeline/request.ts";

/** Clients' cursors are below this number where possible, because programs parse them as 32-bit integers. */
export const CURSOR_LIMIT = 2 ** 31;
/**
 * A datastore's SCAN cursor should be a multiple of this, so that the coordinator can name the node in the low bits.
 */
export const CURSOR_STEP = 2 ** 13;

/** Returns a copy of the request with a cursor for a datastore. */
export function withCursor(codec: ScanCodec, request: Request, cursor: bigint): Request {
  const [copy, out] = [new Request(request.command), new ByteWriter(128)];
  codec.writeCursor(request, cursor, copy, out);
  copy.bytes = out.bytes;
  copy.copyOrigin(request);
  return copy;
}

/** Returns the reply with another cursor. An error stays as it is. */
export function withReplacedCursor(codec: ScanCodec, reply: Reply, replace: (cursor: bigint) => bigint): Reply {
  if (reply.kind === ReplyKind.Error) return reply;
  const out = new ByteWriter();
  codec.writeReply(reply, replace, out);
  return Reply.of(out, reply.kind);
}
