/**
 * Lists, measures and compares the items of embedded engines, for `verify` and the search for big keys. Keys are in
 * base64, and the reply to `dynomite.inspect` is a value that consists of words:
 *
 *     dynomite.inspect count               the number of items
 *     dynomite.inspect list CURSOR COUNT   the next cursor, then keys
 *     dynomite.inspect exist KEY...        how many of them exist
 *     dynomite.inspect digest KEY...       for each key DIGEST:EXPIRY:BYTES, or - if it is missing
 *     dynomite.inspect size KEY            its memory
 *     dynomite.rewrite KEY                 logs the item, or its absence (log/engine_replica.ts)
 *
 * None of them counts as a use of an item.
 */
import { createHash } from "node:crypto";
import type { KeyCodec } from "../../core/contracts/copy_codec.ts";
import { type ByteWriter, decodeLatin1, encodeLatin1, LF } from "../../core/lib/bytes.ts";
import type { Reply } from "../../core/pipeline/reply.ts";
import { Request } from "../../core/pipeline/request.ts";
import type { Engine } from "../../core/storage/embedded/engine.ts";
import { inspectCommand, type MemcachedCommand, rewriteCommand } from "./commands.ts";

const MISSING = "-";

export const itemCodec: KeyCodec = {
  countKeys: () => buildRequest(inspectCommand, "count"),
  readCount: (reply) => Number(wordsOf(reply)[0]),
  listKeys: (cursor, count) => buildRequest(inspectCommand, "list", cursor ?? "0", `${count}`),
  readKeys(reply) {
    const [cursor, ...keys] = wordsOf(reply);
    return { keys: keys.map((key) => encodeLatin1(atob(key))), cursor: cursor === "0" ? undefined : cursor };
  },
  countExisting: (keys) => buildRequest(inspectCommand, "exist", ...keys.map(toWord)),
  digest: (keys) => buildRequest(inspectCommand, "digest", ...keys.map(toWord)),
  queryFor: (request) => ({
    parts: [{ request, isLocal: true }],
    answer: ([reply], out) => out.copy(reply!.bytes, reply!.start, reply!.end),
  }),
  readDigests: (reply) =>
    wordsOf(reply).map((word) => {
      if (word === MISSING) return undefined;
      const [value, expiresAt, bytes] = word.split(":");
      return { value: BigInt(`0x${value}`), expiresAt: Number(expiresAt), bytes: Number(bytes), cursor: undefined };
    }),
  addDigests: (a, b) => a + b,
  askSize: (key) => buildRequest(inspectCommand, "size", toWord(key)),
  readSize: (reply) => Number(wordsOf(reply)[0]),
  logAgain: (key) => buildRequest(rewriteCommand, toWord(key)),
};

/** Answers `dynomite.inspect`. */
export function inspect(request: Request, engine: Engine, out: ByteWriter): void {
  engine.items.flushIfDue();
  const text = findWords(request, engine)?.join(" ");
  out.ascii(text === undefined ? "CLIENT_ERROR unknown inspection\r\n" : `VA ${text.length}\r\n${text}\r\n`);
}
function findWords(request: Request, engine: Engine): readonly (string | number)[] | undefined {
  const { items } = engine;
  const { index, listing, keyspace: { records } } = engine.dataset(0);
  const textAt = (arg: number) => decodeLatin1(request.arg(arg));
  const keys = () => Array.from({ length: request.argCount - 2 }, (_, i) => keyAt(request, i + 2));
  switch (textAt(1)) {
    case "count":
      return [index.size()];
    case "list": {
      const found: string[] = [];
      return [listing.scan(Number(textAt(2)), Number(textAt(3)), (key) => void found.push(toWord(key))), ...found];
    }
    case "exist":
      return [keys().filter((key) => items.load(key) !== 0).length];
    case "digest":
      return keys().map((key) => {
        if (items.load(key) === 0) return MISSING;
        // Datacenters that merge increments have equal values with different CAS values.
        const digest = createHash("sha256").update(`${items.flags} `).update(items.value).digest("hex").slice(0, 32);
        return `${digest}:${items.expiresAt}:${items.value.length}`;
      });
    case "size":
      return keys().map((key) => items.load(key) && records.bytesOf(items.id));
  }
}

export function keyAt(request: Request, arg: number): Uint8Array {
  return encodeLatin1(atob(decodeLatin1(request.arg(arg))));
}
function toWord(key: Uint8Array): string {
  return btoa(decodeLatin1(key));
}
export function wordsOf({ bytes, start, end }: Reply): string[] {
  return decodeLatin1(bytes, bytes.indexOf(LF, start) + 1, end - 2).split(" ");
}
export function buildRequest(command: MemcachedCommand, ...args: readonly string[]): Request {
  const request = new Request(command);
  const words = [command.name, ...args];
  request.bytes = encodeLatin1(`${words.join(" ")}\r\n`);
  request.start = 0;
  request.end = request.bytes.length;
  let offset = 0;
  for (const { length } of words) {
    request.setArg(request.argCount++, offset, offset + length);
    offset += length + 1;
  }
  return request;
}
