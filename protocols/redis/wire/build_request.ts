/** Writes the parts of RESP that requests consist of, and the requests of this node itself. */
import { ByteWriter, CR, encode, LF } from "../../../core/lib/bytes.ts";
import { type Command, Request } from "../../../core/request.ts";
import { ARRAY, BULK } from "./type_bytes.ts";

type Word = string | Uint8Array;

/** The part of the command table that finds the command of a request. */
export interface CommandResolver {
  readonly unknown: Command;
  readonly transaction: Command;
  resolve(request: Request): void;
  find(name: string): Command | undefined;
}

/** Writes a type with a number: an integer, or the head of an aggregate or a string. */
export function writeLine(type: number, value: number, out: ByteWriter): void {
  out.byte(type);
  out.decimal(value);
  out.byte(CR);
  out.byte(LF);
}

/** Writes `bytes[start, end)` as a string. Returns the offset of its first byte in `out`. */
export function writeBulk(bytes: Uint8Array, start: number, end: number, out: ByteWriter): number {
  writeLine(BULK, end - start, out);
  const offset = out.length;
  out.copy(bytes, start, end);
  out.byte(CR);
  out.byte(LF);
  return offset;
}

/** Writes a request to `out`, which is empty, and sets the arguments and the frame of `request`. */
export function writeRequest(words: readonly Word[], request: Request, out: ByteWriter): Request {
  writeLine(ARRAY, words.length, out);
  for (let index = 0; index < words.length; index++) {
    const word = words[index]!;
    const bytes = typeof word === "string" ? encode(word) : word;
    const offset = writeBulk(bytes, 0, bytes.length, out);
    request.setArg(index, offset, offset + bytes.length);
  }
  request.bytes = out.bytes;
  request.start = 0;
  request.end = out.length;
  request.argCount = words.length;
  return request;
}

/** Returns a request of this node itself. */
export function buildRequest(command: Command, ...words: readonly Word[]): Request {
  return writeRequest(words, new Request(command), new ByteWriter(64));
}

/** Like `buildRequest` for any number of words. The table finds the command and the first key. */
export function resolvedRequest(table: CommandResolver, words: readonly Word[]): Request {
  const request = writeRequest(words, new Request(table.unknown), new ByteWriter(64));
  table.resolve(request);
  return request;
}

/** The bytes of a command with these arguments. */
export function commandOf(...args: readonly Word[]): Uint8Array {
  const out = new ByteWriter(args.reduce((sum, { length }) => sum + length + 16, 16));
  writeLine(ARRAY, args.length, out);
  for (const arg of args) {
    const bytes = typeof arg === "string" ? encode(arg) : arg;
    writeBulk(bytes, 0, bytes.length, out);
  }
  return out.take();
}
