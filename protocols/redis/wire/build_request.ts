/** Writes the parts of RESP that requests consist of, and the requests of this node itself. */
import { ByteWriter, CR, encode, isAscii, LF } from "../../../core/lib/bytes.ts";
import { type Command, Request } from "../../../core/pipeline/request.ts";
import { ARRAY, BULK } from "./type_bytes.ts";

type Word = string | Uint8Array;

const LARGE_BYTES = 2 ** 20;
const TAIL_BYTES = 4096;

const scratch = new ByteWriter();

/** The part of the command table that finds the command of a request. */
export interface CommandResolver {
  readonly unknown: Command;
  readonly transaction: Command;
  resolveOwn(request: Request): void;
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
  // Without room for what follows a large string, the buffer would be doubled for it.
  if (end - start > LARGE_BYTES) out.reserve(end - start + TAIL_BYTES);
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
  table.resolveOwn(request);
  return request;
}

/** Writes each word as a bulk string. */
export function writeWords(words: readonly Word[], out: ByteWriter): void {
  for (const word of words) {
    // For short words, a loop is faster than the encoder.
    if (typeof word === "string" && isAscii(word)) {
      writeLine(BULK, word.length, out);
      out.ascii(word);
      out.ascii("\r\n");
    } else {
      const bytes = typeof word === "string" ? encode(word) : word;
      writeBulk(bytes, 0, bytes.length, out);
    }
  }
}

/** The bytes of these commands, one after the other. */
export function encodeCommands(commands: readonly (readonly Word[])[]): Uint8Array {
  const out = scratch;
  out.clear();
  for (const words of commands) {
    writeLine(ARRAY, words.length, out);
    writeWords(words, out);
  }
  const bytes = out.take();
  out.reset();
  return bytes;
}

/** The bytes of a command with these arguments. */
export function commandOf(...args: readonly Word[]): Uint8Array {
  return encodeCommands([args]);
}

/** The index of the first argument from `from` on that is `word` in any case; -1 if there is none. */
export function findWord(request: Request, word: string, from: number): number {
  for (let arg = from; arg < request.argCount; arg++) if (request.isWord(arg, word)) return arg;
  return -1;
}
