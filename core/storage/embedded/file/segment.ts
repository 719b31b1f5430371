/**
 * A file of the engine: a header, and a batch of changes for each tick in which something has changed.
 *
 *     header    "DynoData" | version (4 bytes) | number (7) | first (7) | keys (7) | CRC-32 of that (4)
 *     batch     length (4) | CRC-32 of what follows (4) | offset (7) | synced (7) | changes (change_buffer.ts)
 *
 * Each batch names its own offset, and how much of the file was on the disk when it was written. So a start can tell
 * the two reasons for an invalid batch apart. If a later batch says that the offset was synced, the file is damaged.
 * Otherwise the process or the machine has stopped before the batch was complete, and the rest of the file is cut off.
 */
import { crc32 } from "node:zlib";
import { BinaryReader, integer, readFixed, readLength, writeFixed, writeLength } from "../../../lib/binary_codec.ts";
import { encode, equalBytes, NO_BYTES } from "../../../lib/bytes.ts";

const MAGIC = encode("DynoData");
/** A file of a later version is refused. Version 2 has added `ChangeKind.SharedLogEntry`. */
export const FORMAT_VERSION = 2;
const HEADER_BYTES = 37;
const CHECKSUM_AT = HEADER_BYTES - 4;
/** Some development builds wrote a header without `keys`. */
const UNRELEASED_CHECKSUM_AT = 26;
const UNRELEASED = "it was written by a development build, in a format that was never released: start that build " +
  "with it, and copy the data from there";
/** The size of the head in front of a batch's changes. */
export const BATCH_HEAD_BYTES = 22;
const READ_BYTES = 4 << 20;
/** `readBytes` and `readShared` read this much at once. */
const WINDOW_BYTES = 64 << 10;
/** Longest encoding of a length. */
const LENGTH_BYTES = 8;

/**
 * Takes the changes of a batch: `bytes[start, end)`, borrowed. `offset + i` is the offset of `bytes[i]` in the file.
 */
export type BatchVisitor = (bytes: Uint8Array, start: number, end: number, offset: number) => void;

interface Window {
  bytes: Uint8Array;
  /** The offset of its first byte in the file. */
  start: number;
}

export class Segment {
  /** Changes when the file is renamed. */
  path: string;
  /** The number of this file in the sequence of all, from 1 on. */
  readonly number: number;
  /** The number of the first file that is needed. That of the last file counts. */
  first: number;
  /** Number of keys in all files when the header was written. The next start makes room for them. */
  keys: number;
  /** The version of the format that the header names. */
  version = FORMAT_VERSION;
  /** Number of bytes in the header and in the whole batches. */
  size = HEADER_BYTES;
  /** This part is on the disk. */
  synced = 0;
  /** While `read` runs, what it reads is there, too. */
  #unreadBytes = 0;
  readonly #file: Deno.FsFile;
  /** A second handle of the file: one can't be written to while it is synced in the background. */
  #syncedFile: Deno.FsFile | undefined;
  /** The parts of the file that were read for `readBytes` and for `readShared`. */
  readonly #window: Window = { bytes: NO_BYTES, start: 0 };
  readonly #sharedWindow: Window = { bytes: NO_BYTES, start: 0 };
  /** There may be a part of a batch behind `size`. */
  #isTorn = false;

  private constructor(path: string, file: Deno.FsFile, number: number, first: number, keys: number) {
    this.path = path;
    this.#file = file;
    this.number = number;
    this.first = first;
    this.keys = keys;
  }

  /** Replaces the file if it exists. */
  static create(path: string, number: number, first: number, keys: number): Segment {
    const file = Deno.openSync(path, { read: true, write: true, create: true, truncate: true });
    const segment = new Segment(path, file, number, first, keys);
    try {
      segment.writeHeader();
    } catch (error) {
      file.close();
      throw error;
    }
    return segment;
  }
  /** Writes the header with the current values of `first` and `keys`, when all of the file is on the disk. */
  writeHeader(): void {
    const header = new Uint8Array(HEADER_BYTES);
    header.set(MAGIC);
    writeLength(this.version = FORMAT_VERSION, header, 8);
    writeFixed(this.number, header, 12);
    writeFixed(this.first, header, 19);
    writeFixed(this.keys, header, 26);
    writeLength(crc32(header.subarray(0, CHECKSUM_AT)), header, CHECKSUM_AT);
    this.sync();
    this.#file.seekSync(0, Deno.SeekMode.Start);
    writeAll(this.#file, header);
    this.#file.seekSync(this.size, Deno.SeekMode.Start);
    this.sync();
  }

  /** Throws if the file is of another kind, damaged or of a later version. */
  static open(path: string): Segment {
    const file = Deno.openSync(path, { read: true, write: true });
    try {
      const header = new Uint8Array(HEADER_BYTES);
      const length = readInto(file, header, 0);
      if (length < MAGIC.length || !equalBytes(header, 0, MAGIC.length, MAGIC)) {
        throw new Error("it is not a data file of this program");
      }
      const version = readLength(header, 8);
      if (version > FORMAT_VERSION) throw new Error(`expected version ${FORMAT_VERSION} or lower, got ${version}`);
      if (length < HEADER_BYTES || !hasChecksum(header, CHECKSUM_AT)) {
        throw hasChecksum(header, UNRELEASED_CHECKSUM_AT) ? new Error(UNRELEASED) : damage(path, 0);
      }
      const segment = new Segment(path, file, readFixed(header, 12), readFixed(header, 19), readFixed(header, 26));
      segment.version = version;
      return segment;
    } catch (error) {
      file.close();
      throw error;
    }
  }

  /**
   * Reads the whole file. If the last batches are incomplete, removes them and returns how
   * many bytes that were. Throws if the file is damaged; so it does for incomplete ones unless `mayEndEarly`.
   */
  read(visit: BatchVisitor, mayEndEarly: boolean): number {
    const { fileBytes } = this;
    this.size = HEADER_BYTES;
    this.#unreadBytes = fileBytes;
    let bytes = new Uint8Array(READ_BYTES);
    let start = 0;
    let length = 0;
    while (this.size < fileBytes) {
      const end = batchEnd(bytes, start, length, this.size);
      if (end > 0 && end <= length) {
        visit(bytes, start + BATCH_HEAD_BYTES, end, this.size - start);
        this.size += end - start;
        start = end;
        continue;
      }
      // The buffer ends before the batch does, or the batch is invalid.
      const batchBytes = Math.max(end - start, BATCH_HEAD_BYTES);
      if (length - start >= batchBytes || this.size + batchBytes > fileBytes) break;
      const rest = bytes.subarray(start, length);
      if (batchBytes > bytes.length) bytes = new Uint8Array(batchBytes);
      bytes.set(rest);
      // The visitor may have read other parts.
      this.#file.seekSync(this.size + rest.length, Deno.SeekMode.Start);
      length = readInto(this.#file, bytes, rest.length);
      start = 0;
      if (length < batchBytes) throw damage(this.path, this.size);
    }
    this.#unreadBytes = 0;
    const rest = fileBytes - this.size;
    if (rest > 0) {
      if (!mayEndEarly || this.#isDamaged(rest)) throw damage(this.path, this.size);
      this.#file.truncateSync(this.size);
    }
    this.#file.seekSync(this.size, Deno.SeekMode.Start);
    return rest;
  }
  /** True if a batch among the last `rest` bytes says that what comes before was synced. */
  #isDamaged(rest: number): boolean {
    const bytes = new Uint8Array(rest);
    this.#file.seekSync(this.size, Deno.SeekMode.Start);
    readInto(this.#file, bytes, 0);
    for (let i = 0; i + BATCH_HEAD_BYTES <= rest; i++) {
      if (readFixed(bytes, i + 15) <= this.size) continue;
      const end = batchEnd(bytes, i, rest, this.size + i);
      if (end > 0 && end <= rest) return true;
    }
    return false;
  }

  /** `readBytes` finds what is before this offset. */
  get readableBytes(): number {
    return Math.max(this.size, this.#unreadBytes);
  }
  /** Reads bytes that follow their length at `offset`. */
  readBytes(offset: number): Uint8Array {
    const head = this.#readThrough(this.#window, offset, Math.min(LENGTH_BYTES, this.readableBytes - offset));
    const input = new BinaryReader(head);
    const length = integer.read(input);
    if (length > WINDOW_BYTES) return this.readRange(offset + input.offset, length);
    return this.#readThrough(this.#window, offset + input.offset, length).slice();
  }
  /** Like `readRange`, for many small values in their order. The result is borrowed. */
  readShared(offset: number, length: number): Uint8Array {
    return length > WINDOW_BYTES
      ? this.readRange(offset, length)
      : this.#readThrough(this.#sharedWindow, offset, length);
  }
  #readThrough(window: Window, offset: number, length: number): Uint8Array {
    if (offset < window.start || offset + length > window.start + window.bytes.length) {
      window.bytes = this.readRange(offset, Math.max(length, Math.min(WINDOW_BYTES, this.readableBytes - offset)));
      window.start = offset;
    }
    return window.bytes.subarray(offset - window.start, offset - window.start + length);
  }
  readRange(offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    this.#file.seekSync(offset, Deno.SeekMode.Start);
    const end = readInto(this.#file, bytes, 0);
    this.#file.seekSync(this.size, Deno.SeekMode.Start);
    if (end < length) throw damage(this.path, offset);
    return bytes;
  }

  /**
   * Appends a batch, whose first `BATCH_HEAD_BYTES` are free. With `isSynced`, it is then on the disk. If this throws,
   * the batch isn't in the file, and can be appended later.
   */
  append(bytes: Uint8Array, isSynced: boolean): void {
    if (this.#isTorn) this.#removeTorn();
    writeLength(bytes.length, bytes, 0);
    writeFixed(this.size, bytes, 8);
    writeFixed(this.synced, bytes, 15);
    writeLength(crc32(bytes.subarray(8)), bytes, 4);
    this.#isTorn = true;
    writeAll(this.#file, bytes);
    if (isSynced) this.#file.syncDataSync();
    this.#isTorn = false;
    this.size += bytes.length;
    if (isSynced) this.synced = this.size;
  }
  #removeTorn(): void {
    this.#file.truncateSync(this.size);
    this.#file.seekSync(this.size, Deno.SeekMode.Start);
    this.#isTorn = false;
  }

  /** The size of the file, also before it is read. */
  get fileBytes(): number {
    return this.#file.statSync().size;
  }

  sync(): void {
    this.#file.syncDataSync();
    this.synced = this.size;
  }
  /** Doesn't block the event loop. */
  async syncInBackground(): Promise<void> {
    const { size } = this;
    this.#syncedFile ??= Deno.openSync(this.path);
    await this.#syncedFile.syncData();
    this.synced = Math.max(this.synced, size);
  }

  rename(path: string): void {
    Deno.renameSync(this.path, path);
    this.path = path;
  }
  delete(): void {
    if (this.exists()) Deno.removeSync(this.path);
    this.close();
  }
  /** False if the file was deleted or replaced. */
  exists(): boolean {
    try {
      const [found, own] = [Deno.statSync(this.path), this.#file.statSync()];
      return found.ino === own.ino && found.dev === own.dev;
    } catch {
      return false;
    }
  }
  close(): void {
    this.#file.close();
    this.#syncedFile?.close();
  }
}

/**
 * The end of the batch at `start` in `bytes[0, length)`, which has the offset `offset` in its file. 0 if it is invalid.
 * A number above `length` if only its beginning is there.
 */
function batchEnd(bytes: Uint8Array, start: number, length: number, offset: number): number {
  if (length - start < BATCH_HEAD_BYTES || readFixed(bytes, start + 8) !== offset) return 0;
  const end = start + readLength(bytes, start);
  if (end < start + BATCH_HEAD_BYTES) return 0;
  if (end > length) return end;
  return readLength(bytes, start + 4) === crc32(bytes.subarray(start + 8, end)) ? end : 0;
}

function damage(path: string, offset: number): Error {
  return new Error(
    `${path} is damaged at offset ${offset}: restore it from a backup, or move the files away to start without data`,
  );
}

/** Fills `bytes` from `offset` on, as far as the file has bytes. Returns the end of what is filled. */
function readInto(file: Deno.FsFile, bytes: Uint8Array, offset: number): number {
  while (offset < bytes.length) {
    const count = file.readSync(bytes.subarray(offset));
    if (count === null) break;
    offset += count;
  }
  return offset;
}
function writeAll(file: Deno.FsFile, bytes: Uint8Array): void {
  for (let offset = 0; offset < bytes.length;) offset += file.writeSync(offset === 0 ? bytes : bytes.subarray(offset));
}

function hasChecksum(header: Uint8Array, offset: number): boolean {
  return readLength(header, offset) === crc32(header.subarray(0, offset));
}
