/**
 * The cursor of SCAN: a decimal 64-bit integer, the first argument of the request and the first element of the reply.
 */
import { type ByteWriter, CR, decode } from "../../core/lib/bytes.ts";
import type { ScanCodec } from "../../core/protocol.ts";
import type { Reply } from "../../core/reply.ts";
import type { Request } from "../../core/request.ts";
import { writeRequest } from "./wire/build_request.ts";

const CURSOR_MAX = 2n ** 64n - 1n;

function readCursor(request: Request): bigint | undefined {
  const text = decode(request.arg(1));
  if (!/^\d{1,20}$/.test(text)) return undefined;
  const cursor = BigInt(text);
  return cursor > CURSOR_MAX ? undefined : cursor;
}

function writeCursor(request: Request, cursor: bigint, target: Request, out: ByteWriter): void {
  const words = Array.from({ length: request.argCount }, (_, arg) => arg === 1 ? String(cursor) : request.arg(arg));
  writeRequest(words, target, out);
  target.command = request.command;
  target.keyArg = 0;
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
