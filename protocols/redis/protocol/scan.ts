/**
 * The cursor of a scan: a decimal 64-bit integer, an argument of the request and the first element of the reply.
 *
 * A node writes it with a leading zero, which all servers accept. That tells the next node to leave room for the
 * coordinator's part of the cursor (server/server_cursors.ts).
 */
import type { ScanCodec } from "../../../core/frontend/protocol.ts";
import { type ByteWriter, CR, decode, ZERO } from "../../../core/lib/bytes.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import { writeRequest } from "../wire/build_request.ts";

const CURSOR_MAX = 2n ** 64n - 1n;

function cursorArgOf({ command }: Request): number {
  return command.cursorArg ?? 1;
}

/** True if the cursor was written by `writeCursor`. */
export function isFromCoordinator(request: Request): boolean {
  const start = request.argStart(cursorArgOf(request));
  return request.bytes[start] === ZERO && request.argEnd(cursorArgOf(request)) > start + 1;
}

function readCursor(request: Request): bigint | undefined {
  const text = decode(request.arg(cursorArgOf(request)));
  if (!/^0?\d{1,20}$/.test(text)) return undefined;
  const cursor = BigInt(text);
  return cursor > CURSOR_MAX ? undefined : cursor;
}

function writeCursor(request: Request, cursor: bigint, target: Request, out: ByteWriter): void {
  // Only a datastore's cursor can be an alias.
  const text = request.command.cursorArg === undefined ? String(cursor) : `0${cursor}`;
  const words = Array.from({ length: request.argCount }, (_, i) => i === cursorArgOf(request) ? text : request.arg(i));
  writeRequest(words, target, out);
  target.command = request.command;
  target.keyArg = request.keyArg;
  target.cutStart = target.cutEnd = 0;
  target.quiet = 0;
}

/** A reply starts with `*2 CR LF $3 CR LF 123 CR LF`; the found keys follow. */
function writeReply(reply: Reply, replace: (cursor: bigint) => bigint, out: ByteWriter): void {
  const { bytes, start, end } = reply;
  const lengthLine = lineEnd(bytes, start) + 2;
  const cursorLine = lineEnd(bytes, lengthLine) + 2;
  const rest = lineEnd(bytes, cursorLine);
  const cursor = replace(BigInt(decode(bytes, cursorLine, rest))).toString();
  out.copy(bytes, start, lengthLine);
  out.ascii(`$${cursor.length}\r\n${cursor}`);
  out.copy(bytes, rest, end);
}

export const scanCodec: ScanCodec = { readCursor, writeCursor, writeReply };

/** Offset of the CR that ends the line at `offset`. */
function lineEnd(bytes: Uint8Array, offset: number): number {
  while (offset < bytes.length && bytes[offset] !== CR) offset++;
  return offset;
}
