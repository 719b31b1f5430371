import { ByteWriter, encode } from "../../../core/lib/bytes.ts";
import { type Command, Request } from "../../../core/request.ts";

/** Returns a request of this node itself. */
export function buildRequest(command: Command, ...words: readonly (string | Uint8Array)[]): Request {
  const request = new Request(command);
  const out = new ByteWriter(64);
  out.ascii(`*${words.length}\r\n`);
  words.forEach((word, index) => {
    const bytes = typeof word === "string" ? encode(word) : word;
    out.ascii(`$${bytes.length}\r\n`);
    request.setArg(index, out.length, out.length + bytes.length);
    out.copy(bytes);
    out.ascii("\r\n");
  });
  request.bytes = out.bytes;
  request.end = out.length;
  request.argCount = words.length;
  return request;
}

/** A command with these arguments. */
export function commandOf(...args: readonly (string | Uint8Array)[]): Uint8Array {
  const out = new ByteWriter(args.reduce((sum, { length }) => sum + length + 16, 16));
  out.ascii(`*${args.length}\r\n`);
  for (const arg of args) {
    const bytes = typeof arg === "string" ? encode(arg) : arg;
    out.ascii(`$${bytes.length}\r\n`);
    out.copy(bytes);
    out.ascii("\r\n");
  }
  return out.take();
}
