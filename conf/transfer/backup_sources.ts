/** The two ways in which a backup reads all keys of a cluster, each key once. */
import { crc32 } from "node:zlib";
import { appendLocal, readLocal } from "../../core/backup/scratch.ts";
import { TransferError } from "../../core/backup/errors.ts";
import type { BarredFromBackup } from "../../core/backup/saved_rules.ts";
import { duration } from "../../core/lib/amounts.ts";
import { ByteWriter, decodeLatin1 } from "../../core/lib/bytes.ts";
import { sleep } from "../../core/system/clock.ts";
import { PayloadReader, writeString } from "../../protocols/redis/rdb/encoding.ts";
import { type Entry, HEADER_BYTES, RdbParser, versionOfFile } from "../../protocols/redis/rdb/rdb_file.ts";
import type { Client } from "../../protocols/redis/wire/client/client.ts";
import { elementsOf, ErrorReply, textOf } from "../../protocols/redis/wire/client/resp.ts";
import { countKeys, KeyReader, scanKeys, sum } from "./keys.ts";
import type { Progress } from "./progress.ts";

/** Keys in one part of a snapshot. */
const PART_KEYS = 2000;
/** Longest time until the next request, while a node has no key ready. */
const PAUSE_MS_MAX = 100;
/** Redis waits for 5 s before it forks, and longer while it saves its data. */
const SILENCE_MS_MAX = 300_000;
/** Names in one temporary file. */
const GROUP_KEYS = 200_000;
/** Names in memory before they are written. */
const BUFFERED_BYTES_MAX = 16 * 1024 * 1024;

export interface SourceParts {
  readonly client: Client;
  readonly progress: Progress;
  /** The keys that the backup's datacenter may not store. Its snapshots lack them, but SCAN lists them. */
  readonly barred?: BarredFromBackup | undefined;
  /** Runs `read` once the serving nodes have all keys, and reruns it if that changed meanwhile. */
  whileComplete<T>(read: () => Promise<T>): Promise<T>;
}

export class NoSnapshot extends TransferError {
  constructor(reason: string) {
    super(`${reason}; --scan saves the keys without a snapshot, but not as of one point in time`);
  }
}

/**
 * Yields a snapshot of each node of one rack (protocols/redis/engine/snapshots.ts). `isSimultaneous`: all begin together,
 * and are read in turns, so that none has to keep old values for long. Throws `Unavailable` if a node fails meanwhile.
 */
export async function* readSnapshots(
  { client, progress }: SourceParts,
  isSimultaneous: boolean,
): AsyncGenerator<Entry[]> {
  progress.begin("reading", sum((await countKeys(client)).values()));
  const { keys, bytes } = progress.batchLimit;
  const name = isSimultaneous ? [crypto.randomUUID()] : [];
  const ask = async (cursor: string, count: number) => {
    const [reply] = await client.trySend(0, [["DYNO_SNAPSHOT", cursor, String(count), ...name]]);
    if (reply instanceof ErrorReply) throw new NoSnapshot(reply.text.replace(/^(ERR|CROSSSLOT) /, ""));
    return elementsOf(reply) as Uint8Array[];
  };
  const firsts = isSimultaneous ? (await ask("0", 0)).map(textOf) : [];
  const turns = firsts.length > 0 ? [...firsts] : ["0"];
  // With a byte limit, the number of keys per request adapts to their size.
  let count = Math.min(keys, bytes === Infinity ? PART_KEYS : 1);
  for (let heardAt = performance.now(); turns.length > 0;) {
    const [next, part] = await ask(turns.shift()!, count) as [Uint8Array, Uint8Array];
    const entries = [...new RdbParser(versionOfFile(part)!).readWhole(new PayloadReader(part.subarray(HEADER_BYTES)))];
    // The last cursor of a node is the first one of the next.
    if (!["0", ...firsts].includes(textOf(next))) turns.push(textOf(next));
    const silenceMs = performance.now() - heardAt;
    if (entries.length > 0) {
      count = Math.ceil(Math.min(PART_KEYS, keys, bytes * entries.length / part.length));
      yield entries;
      heardAt = performance.now();
    } else if (silenceMs < SILENCE_MS_MAX) await sleep(Math.min(silenceMs / 10, PAUSE_MS_MAX));
    else throw new NoSnapshot(`a datastore has sent no key for ${duration(SILENCE_MS_MAX)}`);
  }
}

/**
 * Lists the names, then reads the values. SCAN can return a key twice, and Redis refuses such a file. So the names are
 * spread by their hash over files in `folder`, each of which is small enough to find its duplicates in memory.
 */
export async function* readOneByOne(folder: string, parts: SourceParts): AsyncGenerator<Entry[]> {
  const { client, progress, whileComplete, barred } = parts;
  const lists = await whileComplete(async () => {
    await Deno.remove(folder, { recursive: true }).catch(() => {});
    await Deno.mkdir(folder, { mode: 0o700 });
    const sizes = await countKeys(client);
    progress.begin("listing", sum(sizes.values()));
    const lists = new Map<number, NameList>();
    for (const [database, size] of sizes) {
      const list = new NameList(`${folder}/${database}`, size);
      lists.set(database, list);
      for await (const keys of scanKeys(client, database)) {
        progress.add(keys.length, list.add(keys.filter((key) => !barred?.has(key, database))));
      }
      list.flush();
    }
    return lists;
  });
  const reader = await KeyReader.of(client);
  progress.begin("reading", progress.total);
  for (const [database, list] of lists) {
    for (const keys of list.groups()) {
      for await (const read of reader.read(database, keys)) yield read.flatMap(({ entry }) => entry ?? []);
    }
  }
}

/** The names of one database, in files. */
export class NameList {
  readonly #prefix: string;
  readonly #buffers: readonly ByteWriter[];
  #bytes = 0;

  constructor(prefix: string, expectedKeys: number) {
    this.#prefix = prefix;
    this.#buffers = Array.from({ length: Math.ceil(expectedKeys / GROUP_KEYS) }, () => new ByteWriter());
  }

  /** Adds key names, and returns their total size in bytes. */
  add(keys: readonly Uint8Array[]): number {
    for (const key of keys) writeString(key, this.#buffers[crc32(key) % this.#buffers.length]!);
    const bytes = sum(keys.map(({ length }) => length));
    if ((this.#bytes += bytes) > BUFFERED_BYTES_MAX) this.flush();
    return bytes;
  }
  flush(): void {
    for (const [i, buffer] of this.#buffers.entries()) {
      appendLocal(`${this.#prefix}-${i}`, buffer.bytes.subarray(0, buffer.length));
      buffer.reset();
    }
    this.#bytes = 0;
  }
  /** Yields each name once. */
  *groups(): Generator<Uint8Array[]> {
    for (const i of this.#buffers.keys()) {
      const reader = new PayloadReader(readLocal(`${this.#prefix}-${i}`));
      const keys = new Map<string, Uint8Array>();
      while (reader.offset < reader.bytes.length) {
        const key = reader.string();
        keys.set(decodeLatin1(key), key);
      }
      yield [...keys.values()];
    }
  }
}
