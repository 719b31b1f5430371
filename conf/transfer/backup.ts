/**
 * Writes all keys of a cluster to an RDB file, in two steps: it lists the names, then reads the values. SCAN can return
 * a key twice, and Redis refuses such a file. So the names are spread by their hash over temporary files, each of which
 * is small enough to find its duplicates in memory.
 *
 * The file gets its name when it is complete and on the disk.
 */
import { crc32 } from "node:zlib";
import { tryLock } from "../../core/system/file_lock.ts";
import { ByteWriter, decodeLatin1 } from "../../core/lib/bytes.ts";
import {
  convertPayload,
  firstVersionOf,
  portablePayload,
  reads,
} from "../../protocols/redis/engine/dump/conversion.ts";
import { extendCrc64 } from "../../protocols/redis/engine/dump/crc64.ts";
import { PayloadReader, writeString } from "../../protocols/redis/engine/dump/encoding.ts";
import { readLibraries } from "../../protocols/redis/engine/dump/libraries.ts";
import { Type, VALKEY_VERSION, VERSION } from "../../protocols/redis/engine/dump/payload.ts";
import {
  type Entry,
  entryOf,
  headerOf,
  Opcode,
  payloadOf,
  writeDatabase,
  writeEntry,
  writeFact,
} from "../../protocols/redis/engine/dump/rdb_file.ts";
import type { Client } from "./client/client.ts";
import { Input, writeAll } from "./client/input.ts";
import { describeKey, TransferError } from "./errors.ts";

import { countKeys, KeyReader, scanKeys, sum } from "./keys.ts";
import type { Progress } from "./progress.ts";

/** Names in one temporary file. */
const GROUP_KEYS = 200_000;
/** Names in memory before they are written. */
const BUFFERED_BYTES_MAX = 16 * 1024 * 1024;

export interface BackupParts {
  readonly client: Client;
  readonly progress: Progress;
  /** Runs `list` when SCAN finds all keys, and again if that has changed meanwhile. */
  whileComplete(list: () => Promise<void>): Promise<void>;
}

/** Returns the number of keys. */
export async function writeBackup(path: string, { client, progress, whileComplete }: BackupParts): Promise<number> {
  const partial = `${path}.partial`;
  using file = await Deno.open(partial, { create: true, read: true, write: true, mode: 0o600 });
  if (!tryLock(file)) throw new TransferError(`another backup is writing ${partial}`);
  const folder = `${partial}-keys`;
  try {
    await file.truncate();
    const lists = new Map<number, NameList>();
    await whileComplete(async () => {
      await Deno.remove(folder, { recursive: true }).catch(() => {});
      await Deno.mkdir(folder, { mode: 0o700 });
      const sizes = await countKeys(client);
      progress.begin("listing", sum(sizes.values()));
      lists.clear();
      for (const [database, size] of sizes) {
        const list = new NameList(`${folder}/${database}`, size);
        lists.set(database, list);
        for await (const keys of scanKeys(client, database)) progress.add(keys.length, list.add(keys));
        list.flush();
      }
    });
    const writer = new RdbWriter(file, readLibraries(await client.expect(0, ["FUNCTION", "DUMP"]) as Uint8Array));
    const reader = await KeyReader.of(client);
    progress.begin("reading", progress.total);
    for (const [database, list] of lists) {
      for (const keys of list.groups()) {
        for await (const read of reader.read(database, keys)) {
          await progress.pace(read.length, writer.write(read.flatMap(({ entry }) => entry ?? [])));
        }
      }
    }
    await writer.finish();
    await Deno.rename(partial, path);
    await syncFolderOf(path);
    return writer.keys;
  } catch (error) {
    await Deno.remove(partial).catch(() => {});
    throw error;
  } finally {
    await Deno.remove(folder, { recursive: true }).catch(() => {});
  }
}

async function syncFolderOf(path: string): Promise<void> {
  if (Deno.build.os === "windows") return;
  using folder = await Deno.open(path.replace(/[^/]*$/, "") || ".");
  await folder.sync();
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

  /** Returns their size. */
  add(keys: readonly Uint8Array[]): number {
    for (const key of keys) writeString(key, this.#buffers[crc32(key) % this.#buffers.length]!);
    const bytes = sum(keys.map(({ length }) => length));
    if ((this.#bytes += bytes) > BUFFERED_BYTES_MAX) this.flush();
    return bytes;
  }
  flush(): void {
    for (const [i, buffer] of this.#buffers.entries()) {
      Deno.writeFileSync(`${this.#prefix}-${i}`, buffer.bytes.subarray(0, buffer.length), { append: true });
      buffer.reset();
    }
    this.#bytes = 0;
  }
  /** Yields each name once. */
  *groups(): Generator<Uint8Array[]> {
    for (const i of this.#buffers.keys()) {
      const reader = new PayloadReader(Deno.readFileSync(`${this.#prefix}-${i}`));
      const keys = new Map<string, Uint8Array>();
      while (reader.offset < reader.bytes.length) {
        const key = reader.string();
        keys.set(decodeLatin1(key), key);
      }
      yield [...keys.values()];
    }
  }
}

/** Writes a file in the oldest version that can hold its values: that of Redis 7.0, if possible. */
class RdbWriter {
  keys = 0;
  readonly #file: Deno.FsFile;
  readonly #out = new ByteWriter();
  #version: number = VERSION;
  #database = -1;

  constructor(file: Deno.FsFile, libraries: readonly Uint8Array[]) {
    this.#file = file;
    const out = this.#out;
    out.copy(headerOf(VERSION));
    writeFact("ctime", String(Math.floor(Date.now() / 1000)), out);
    for (const code of libraries) {
      out.byte(Opcode.Library);
      writeString(code, out);
    }
  }

  /** Returns the number of bytes. */
  write(entries: readonly Entry[]): number {
    for (const entry of entries) {
      if (entry.database !== this.#database) writeDatabase(this.#database = entry.database, this.#out);
      const isOld = entry.type < Type.SetListpack && entry.type !== Type.Module;
      writeEntry(isOld ? entry : this.#fit(entry), this.#out);
    }
    this.keys += entries.length;
    return this.#flush();
  }

  /** Converts the value, or raises the version of the file. */
  #fit(entry: Entry): Entry {
    const { database, key, expiresAt } = entry;
    let payload = portablePayload(payloadOf(entry));
    const version = firstVersionOf(payload);
    if (reads(version, this.#version)) this.#version = version;
    else if (!reads(this.#version, version)) {
      // The nodes have servers of both Redis and Valkey.
      const converted = convertPayload(payload, this.#version);
      const other = this.#version === VALKEY_VERSION ? "Valkey" : "Redis";
      if (converted === undefined) {
        throw new TransferError(`${describeKey(database, key)} and the values of ${other} don't fit into one file`);
      }
      payload = converted;
    }
    return entryOf(database, key, payload, expiresAt);
  }

  async finish(): Promise<void> {
    const file = this.#file;
    this.#out.byte(Opcode.End);
    this.#flush();
    // The version is known only now, and the checksum covers it.
    await file.seek(0, Deno.SeekMode.Start);
    writeAll(file, headerOf(this.#version));
    await file.seek(0, Deno.SeekMode.Start);
    const checksum = new Uint8Array(8);
    for (const input = new Input(file); await input.fill();) extendCrc64(checksum, input.take(Infinity));
    writeAll(file, checksum);
    await file.sync();
  }

  #flush(): number {
    const { bytes, length } = this.#out;
    writeAll(this.#file, bytes.subarray(0, length));
    this.#out.clear();
    return length;
  }
}
