/**
 * Imports a large collection in parts, because one RESTORE would block every replica for seconds. The parts are
 * ordinary commands for a temporary key, which then replaces the real one, so a client never finds half of a value.
 *
 * Parts can't be retried, so each attempt has a key of its own. That key expires if the import is interrupted.
 */
import { randomUUID } from "node:crypto";
import { Unavailable } from "../../core/backup/errors.ts";
import { ByteWriter, concatBytes, encode } from "../../core/lib/bytes.ts";
import { formatId } from "../../core/storage/embedded/data_types/stream_id.ts";
import { KeyType } from "../../core/storage/embedded/schema.ts";
import { readArray } from "../../protocols/redis/rdb/array.ts";
import { BadPayload, PayloadReader } from "../../protocols/redis/rdb/encoding.ts";
import { readPayload, readQuicklistNode, streamForms, Type, writePayload } from "../../protocols/redis/rdb/payload.ts";
import { type Entry, payloadOf } from "../../protocols/redis/rdb/rdb_file.ts";
import { readEntries, skipStream, StreamForm } from "../../protocols/redis/rdb/stream.ts";
import { readZiplist } from "../../protocols/redis/rdb/ziplist.ts";
import type { Client } from "../../protocols/redis/wire/client/client.ts";
import { type Command, elementsOf, ErrorReply, type Reply, textOf } from "../../protocols/redis/wire/client/resp.ts";

const LARGE_BYTES = 512 * 1024;
/** A part takes a node a few milliseconds. An argument takes about as long as `ARGUMENT_BYTES` of content. */
const PART_BYTES = 256 * 1024;
const ARGUMENT_BYTES = 64;
const TEMPORARY_MS = "600000";
const ATTEMPTS = 3;

/** How the collections of an RDB type are rebuilt. */
interface Builder {
  /** The command that counts the elements. */
  readonly counter: string;
  /** Yields the commands of each part, and the number of elements that they add, if that is known. */
  parts(entry: Entry, key: Uint8Array): Iterable<[commands: readonly Command[], count?: number]>;
}

/** `read` returns the arguments for each element of the next item of the body. */
function collection(adder: string, counter: string, read: (reader: PayloadReader) => readonly Command[]): Builder {
  function* elementsIn(reader: PayloadReader) {
    for (let left = reader.count(); left > 0; left--) yield* read(reader);
  }
  return {
    counter,
    parts: ({ body }, key) =>
      inParts(elementsIn(new PayloadReader(body))).map((part) => [[[adder, key, ...part.flat()]], part.length]),
  };
}
function list(read: (reader: PayloadReader) => readonly Uint8Array[]): Builder {
  return collection("RPUSH", "LLEN", (reader) => read(reader).map((element) => [element]));
}

/** Only RESTORE can create the consumer groups as they were, so a stream begins as one without entries. */
const stream: Builder = {
  counter: "XLEN",
  *parts({ type, body }, key) {
    const state = { ...skipStream(new PayloadReader(body), streamForms[type]!), entries: [] };
    const out = new ByteWriter();
    writePayload(
      { type: KeyType.Stream, elements: [], scores: [], stream: { ...state, lastId: 0n, deletedId: 0n } },
      out,
    );
    yield [[["RESTORE", key, "0", out.take()]], 0];
    const additions = readEntries(new PayloadReader(body)).map((
      { id, fields },
    ) => ["XADD", key, formatId(id), ...fields]);
    for (const part of inParts(additions)) yield [part, part.length];
    const counters = ["ENTRIESADDED", String(state.added), "MAXDELETEDID", formatId(state.deletedId)];
    yield [[["XSETID", key, formatId(state.lastId), ...counters]], 0];
  },
};

const array: Builder = {
  counter: "ARCOUNT",
  *parts({ body }, key) {
    const { elements, array } = readArray(new PayloadReader(body));
    const pairs = elements.values().map((element, i) => [String(array!.positions[i]), element]);
    for (const part of inParts(pairs)) yield [[["ARMSET", key, ...part.flat()]], part.length];
    yield [[["ARSEEK", key, String(array!.next)]], 0];
  },
};

/** The times come last, because the fields can't be counted once they may expire. */
const expiringHash: Builder = {
  counter: "HLEN",
  *parts(entry, key) {
    const { elements, fieldExpiries } = readPayload(payloadOf(entry));
    const pairs = fieldExpiries!.keys().map((i) => elements.slice(2 * i, 2 * i + 2));
    for (const part of inParts(pairs)) yield [[["HSET", key, ...part.flat()]], part.length];
    const times = fieldExpiries!.entries().filter(([, time]) => time !== 0)
      .map(([i, time]) => ["HPEXPIREAT", key, String(time), "FIELDS", "1", elements[2 * i]!]);
    for (const part of inParts(times)) yield [part];
  },
};

/** By default, Redis uses its other encodings of these types only for small values. */
const builders: Readonly<Record<number, Builder>> = {
  [Type.List]: list((reader) => [reader.string()]),
  [Type.Quicklist]: list(readQuicklistNode),
  [Type.QuicklistOfZiplists]: list((reader) => readZiplist(reader.string())),
  [Type.Set]: collection("SADD", "SCARD", (reader) => [[reader.string()]]),
  [Type.Hash]: collection("HSET", "HLEN", (reader) => [[reader.string(), reader.string()]]),
  [Type.SortedSet]: collection("ZADD", "ZCARD", (reader) => {
    const [member, score] = [reader.string(), reader.view(8).getFloat64(0, true)];
    return [[Object.is(score, -0) ? "-0" : String(score).replace("Infinity", "inf"), member]];
  }),
  [Type.Array]: array,
  [Type.ExpiringHash]: expiringHash,
  [Type.ValkeyHash]: expiringHash,
  ...Object.fromEntries(
    Object.entries(streamForms).flatMap(([type, form]) => form === StreamForm.Plain ? [] : [[type, stream]]),
  ),
};

function* inParts(items: Iterable<Command>): Generator<Command[]> {
  let [part, bytes]: [Command[], number] = [[], 0];
  for (const item of items) {
    part.push(item);
    for (const { length } of item) bytes += ARGUMENT_BYTES + length;
    if (bytes < PART_BYTES) continue;
    yield part;
    [part, bytes] = [[], 0];
  }
  if (part.length > 0) yield part;
}

export function isLargeCollection({ type, body }: Entry): boolean {
  return body.length > LARGE_BYTES && type in builders;
}

/** Returns the start of names that have the same owner as `key`, by its prefix or by a hash tag, if there are any. */
export function neighborOf(key: Uint8Array, hashTag: string): Uint8Array | undefined {
  if (hashTag.length !== 2 || key.length === 0) return undefined;
  const [open, close] = [hashTag.charCodeAt(0), hashTag.charCodeAt(1)];
  const start = key.indexOf(open);
  if (start >= 0) return key.indexOf(close, start + 1) > start + 1 ? key : undefined;
  return key.includes(close) ? undefined : concatBytes(key, Uint8Array.of(open), key, Uint8Array.of(close));
}

/** The key can't be written in parts. The message says why. */
export class NeedsOnePiece extends Error {}

/** Returns false if the key exists and was kept. Throws `NeedsOnePiece`. */
export async function writeInParts(client: Client, entry: Entry, keepsExisting: boolean): Promise<boolean> {
  const { database, key } = entry;
  const isWhole = /^partitioned:0/m.test(textOf(await client.probe(["INFO", "dynomite"])));
  const stem = isWhole
    ? key
    : neighborOf(key, textOf(elementsOf(await client.probe(["CONFIG", "GET", "hash_tag"]))[1]));
  if (stem === undefined) throw new NeedsOnePiece("no hash tag puts a temporary key on the same shard");
  if (keepsExisting && await client.probe(["EXISTS", key], database) === 1) return false;
  for (let attempt = 1;; attempt++) {
    const temporary = concatBytes(stem, encode(`:dynomite-import:${randomUUID()}`));
    try {
      return await assemble(client, entry, temporary, keepsExisting);
    } catch (error) {
      if (!(error instanceof Unavailable || error instanceof BadPayload)) throw error;
      if (error instanceof BadPayload || attempt === ATTEMPTS) throw new NeedsOnePiece(error.message);
    } finally {
      // This also waits for the cluster, and keeps a RENAME that has timed out from replacing a newer value.
      await client.probe(["UNLINK", temporary], database);
    }
  }
}

async function assemble(client: Client, entry: Entry, temporary: Uint8Array, keepsExisting: boolean): Promise<boolean> {
  const { database, key, type, expiresAt } = entry;
  const { counter, parts } = builders[type]!;
  /** Runs a transaction, and returns its replies, the last one first. */
  const run = async (...commands: readonly Command[]): Promise<Reply[]> => {
    const replies = (await client.trySend(database, [["MULTI"], ...commands, ["EXEC"]])).flat();
    const error = replies.find((reply) => reply instanceof ErrorReply);
    if (error !== undefined) throw new NeedsOnePiece(error.text);
    return replies.reverse();
  };
  let total: number | undefined = 0;
  // A failover or an eviction may have taken earlier parts.
  const isWhole = (found: Reply | undefined) => total === undefined || found === total;
  for (const [commands, count] of parts(entry, temporary)) {
    total = count === undefined ? undefined : total! + count;
    const [found] = await run(...commands, ["PEXPIRE", temporary, TEMPORARY_MS], [counter, temporary]);
    if (!isWhole(found)) throw new Unavailable(`its temporary key has ${found} elements instead of ${total}`);
  }
  const expiry = expiresAt === 0 ? ["PERSIST", temporary] : ["PEXPIREAT", temporary, String(expiresAt)];
  const rename = [keepsExisting ? "RENAMENX" : "RENAME", temporary, key];
  const [renamed, , found] = await run([counter, temporary], expiry, rename);
  if (renamed === 0 || isWhole(found)) return renamed !== 0;
  await client.probe(["UNLINK", key], database);
  throw new Unavailable("its temporary key has lost its last parts");
}
