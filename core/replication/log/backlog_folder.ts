/**
 * The folder in which a node keeps the backlogs of its replication logs (backlog_files.ts). It exists only once another
 * datacenter has fallen behind. A file's name begins with the id of its log, and its content is a sequence of frames:
 *
 *     length of the payload (4 bytes) | checksum (4) | payload
 *
 * Each checksum continues that of the previous frame, so the valid frames of a file are always a prefix of what was
 * written. Files are fsynced in the background, unless the caller asks otherwise.
 */
import { crc32 } from "node:zlib";
import { dirname } from "node:path";
import { BinaryError, BinaryReader, type Codec, integer, readLength, writeLength } from "../../lib/binary_codec.ts";
import { ByteWriter } from "../../lib/bytes.ts";
import type { FileSystem } from "../../system/file_system.ts";
import { BACKLOG_BYTES, diskShareOf } from "../../system/log_archive.ts";
import { type Logger, messageOf } from "../../system/logger.ts";

export interface BacklogOptions {
  readonly files: FileSystem;
  readonly path: string;
  /** The size limit for the entries of all logs, besides that of the disk. */
  readonly maxBytes: number | undefined;
  readonly logger: Logger;
}

/** A file, as far as it has been written. */
export interface FramedFile {
  readonly name: string;
  size: number;
  checksum: number;
}

const FRAME_HEAD_BYTES = 8;

export class BacklogFolder {
  /** The size of the entries in all files. */
  bytes = 0;
  /** True if no entry may be lost to make room. The caller then has to enforce the limit. */
  isKept: () => boolean = () => false;
  readonly #options: BacklogOptions;
  readonly #unsynced = new Set<string>();
  /** The files that are deleted once their compacted form is fsynced. */
  readonly #replaced: FramedFile[] = [];
  #isSyncing = false;
  #hasWarned = false;

  constructor(options: BacklogOptions) {
    this.#options = options;
  }
  get maxBytes(): number {
    return Math.min(this.configuredBytes, this.diskBytes);
  }
  get configuredBytes(): number {
    return this.#options.maxBytes ?? (this.isKept() ? Infinity : BACKLOG_BYTES);
  }
  /** The size that the disk has room for. */
  get diskBytes(): number {
    const { files, path } = this.#options;
    return diskShareOf(files.space(dirname(path)), this.bytes + this.replacedBytes);
  }
  get replacedBytes(): number {
    return this.#replaced.reduce((sum, { size }) => sum + size, 0);
  }
  /** The usual size of a file. */
  get unitBytes(): number {
    return this.#options.files.unitBytes;
  }
  #pathOf(name: string): string {
    return `${this.#options.path}/${name}`;
  }

  list(): string[] {
    const { files, path } = this.#options;
    try {
      return files.stat(path) === undefined ? [] : files.list(path);
    } catch (error) {
      this.warnOfDamage("", messageOf(error));
      return [];
    }
  }
  /** Deletes the files of all logs but these. */
  keepOnly(logs: readonly number[]): void {
    for (const name of this.list()) if (/^\d+\./.test(name) && !logs.includes(parseInt(name))) this.remove(name);
  }
  /** Deletes a file in the background, so its name must not be used again. */
  remove(name: string): void {
    this.#unsynced.delete(name);
    void this.#options.files.removeInBackground(this.#pathOf(name));
  }
  /** Takes over files of an earlier process, which may not have fsynced them. */
  adopt(names: Iterable<string>): void {
    for (const name of names) this.#unsynced.add(name);
  }
  /** Like `remove`, once all that has been written so far is fsynced. */
  removeReplaced(files: readonly FramedFile[]): void {
    for (const file of files) this.#replaced.push(file);
    this.sync();
  }

  /** Appends frames, and creates the file if its size is 0. Returns false if that has failed. */
  append(file: FramedFile, payloads: readonly Uint8Array[], syncsAtOnce = false): boolean {
    const { files, path, logger } = this.#options;
    const head = new Uint8Array(FRAME_HEAD_BYTES);
    let { size, checksum } = file;
    try {
      if (file.size === 0 && files.stat(path) === undefined) files.createFolder(path);
      using open = files.open(this.#pathOf(file.name), file.size === 0 ? "replace" : "write");
      for (const payload of payloads) {
        checksum = crc32(payload, checksum);
        writeLength(payload.length, head, 0);
        writeLength(checksum, head, 4);
        open.write(head, size);
        open.write(payload, size + FRAME_HEAD_BYTES);
        size += FRAME_HEAD_BYTES + payload.length;
      }
      if (syncsAtOnce) {
        open.flush();
        for (const folder of file.size === 0 ? [path, dirname(path)] : []) files.flushFolder(folder);
      }
    } catch (error) {
      if (file.size === 0) this.remove(file.name);
      if (this.#hasWarned) return false;
      this.#hasWarned = true;
      logger.warn(
        "failed to write the backlog for another datacenter to {path}: {reason}. If it also outgrows memory, " +
          "the datacenter will need a resync",
        { path, reason: messageOf(error) },
      );
      return false;
    }
    Object.assign(file, { size, checksum });
    if (!syncsAtOnce) this.#unsynced.add(file.name);
    return true;
  }
  /** Returns the payloads of the valid frames. */
  read(name: string): Uint8Array[] {
    let bytes: Uint8Array;
    try {
      using file = this.#options.files.open(this.#pathOf(name), "read");
      bytes = new Uint8Array(file.stat().size);
      bytes = bytes.subarray(0, file.read(bytes, 0));
    } catch (error) {
      this.warnOfDamage(name, messageOf(error));
      return [];
    }
    const payloads: Uint8Array[] = [];
    for (let offset = 0, checksum = 0; offset + FRAME_HEAD_BYTES < bytes.length;) {
      const [start, length] = [offset + FRAME_HEAD_BYTES, readLength(bytes, offset)];
      if (length === 0 || start + length > bytes.length) break;
      const payload = bytes.subarray(start, start + length);
      checksum = crc32(payload, checksum);
      if (checksum !== readLength(bytes, offset + 4)) break;
      payloads.push(payload);
      offset = start + length;
    }
    return payloads;
  }
  warnOfDamage(name: string, reason: string): void {
    this.#options.logger.warn(
      "can't use {path} for the backlog of another datacenter: {reason}. If that datacenter is missing these writes, " +
        "it will need a resync",
      { path: this.#pathOf(name), reason },
    );
  }

  /** Starts to fsync what has been written. Errors are ignored, because reading checks the checksums. */
  sync(): void {
    if (this.#isSyncing || this.#unsynced.size + this.#replaced.length === 0) return;
    this.#isSyncing = true;
    void this.#syncAll().then(() => this.#replaced.length > 0, () => false).then((hasMore) => {
      this.#isSyncing = false;
      // The backlog may have ended meanwhile, and then nothing else would delete these files.
      if (hasMore) this.sync();
    });
  }
  async #syncAll(): Promise<void> {
    const { files, path } = this.#options;
    const replacedCount = this.#replaced.length;
    for (const name of [...this.#unsynced]) {
      if (!this.#unsynced.delete(name)) continue;
      using file = files.open(this.#pathOf(name), "write");
      await file.flushInBackground();
    }
    await files.flushFolderInBackground(path);
    await files.flushFolderInBackground(dirname(path));
    for (const { name } of this.#replaced.splice(0, replacedCount)) this.remove(name);
  }
}

/** The `N` of a file `LOG.N`, with or without a suffix. */
export function numberOf(name: string): number {
  return parseInt(name.slice(name.indexOf(".") + 1));
}

/** Returns a payload that begins with the number of its format. */
export function encoded<T>(format: number, codec: Pick<Codec<T>, "write">, value: T): Uint8Array {
  const out = new ByteWriter();
  integer.write(format, out);
  codec.write(value, out);
  return out.bytes.subarray(0, out.length);
}
/** Returns undefined if the payload is missing or invalid, or has another format. */
export function decoded<T>(
  format: number,
  codec: Pick<Codec<T>, "read">,
  bytes: Uint8Array | undefined,
): T | undefined {
  const input = bytes && new BinaryReader(bytes);
  return input && orUndefined(() => integer.read(input) === format ? codec.read(input) : undefined);
}
export function orUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (error instanceof BinaryError) return undefined;
    throw error;
  }
}
