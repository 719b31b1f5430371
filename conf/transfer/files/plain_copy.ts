/** An import reads its input several times. So it first copies a pipe, or a gzip or UTF-16 file, to a plain file. */
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { openLocal } from "../../../core/backup/scratch.ts";
import { TransferError } from "../../../core/backup/errors.ts";
import { writeAll } from "../../../core/backup/write_all.ts";
import { concatBytes, encode, NO_BYTES } from "../../../core/lib/bytes.ts";
import { lacksMark, markedEncodingOf } from "../../../core/lib/text_encoding.ts";
import { messageOf } from "../../../core/system/logger.ts";

type Chunks = AsyncIterable<Uint8Array>;

/** The number of leading bytes that identify a file's encoding. */
const HEAD_BYTES = 3;

const isGzip = ([first, second]: Uint8Array) => first === 0x1f && second === 0x8b;

export async function isPlain(path: string): Promise<boolean> {
  using file = await Deno.open(path);
  const bytes = new Uint8Array(HEAD_BYTES);
  const head = bytes.subarray(0, await file.read(bytes) ?? 0);
  return !isGzip(head) && !lacksMark(head) && markedEncodingOf(head) === null;
}

/** Returns the path of a new file in `folder`, which is deleted when the process exits. `name` is for errors. */
export async function writePlainCopy(name: string, source: Chunks, folder: string): Promise<string> {
  await Deno.mkdir(folder, { recursive: true });
  const path = await Deno.makeTempFile({ dir: folder, prefix: "dynomite-source-" });
  addEventListener("unload", () => Deno.removeSync(path));
  await writePlain(name, source, path);
  return path;
}

export async function writePlain(name: string, source: Chunks, path: string): Promise<void> {
  using file = openLocal(path, "create");
  for await (const chunk of inUtf8(name, decompressed(name, source))) writeAll(file, chunk);
}

async function* decompressed(name: string, source: Chunks): Chunks {
  const { head, all } = await peek(source);
  if (!isGzip(head)) return yield* all;
  try {
    // Unlike DecompressionStream, createGunzip reads all members of a file, as `cat a.gz b.gz` makes them.
    yield* pipeline(Readable.from(all), createGunzip(), () => {});
  } catch (error) {
    throw new TransferError(`${name}: can't decompress it with gzip: ${messageOf(error)}`);
  }
}

async function* inUtf8(name: string, source: Chunks): Chunks {
  const { head, rest, all } = await peek(source);
  if (lacksMark(head)) {
    throw new TransferError(`${name} begins like UTF-16, but has no byte order mark; add one, or convert it to UTF-8`);
  }
  const encoding = markedEncodingOf(head);
  if (encoding === null) return yield* all;
  if (encoding === "utf-8") {
    yield head.subarray(HEAD_BYTES);
    return yield* rest;
  }
  const decoder = new TextDecoder(encoding, { fatal: true });
  try {
    for await (const chunk of all) yield encode(decoder.decode(chunk, { stream: true }));
    decoder.decode();
  } catch (error) {
    throw error instanceof TypeError ? new TransferError(`${name} begins like UTF-16, but isn't valid UTF-16`) : error;
  }
}

/** Only one of `rest` and `all` can be read. */
async function peek(source: Chunks): Promise<{ head: Uint8Array; rest: Chunks; all: Chunks }> {
  const iterator = source[Symbol.asyncIterator]();
  let head: Uint8Array = NO_BYTES;
  for (let next; head.length < HEAD_BYTES && !(next = await iterator.next()).done;) {
    head = concatBytes(head, next.value);
  }
  const rest = { [Symbol.asyncIterator]: () => iterator };
  async function* all() {
    yield head;
    yield* rest;
  }
  return { head, rest, all: all() };
}
