/**
 * One segment of the data file, in the format of segment_format.ts. All that is read from it is checked first.
 *
 * The header, each batch and the head of the hole record how much of the file was fsynced when they were written. So
 * startup can tell the two reasons for an invalid batch apart. If its offset was fsynced, the file is damaged. Otherwise
 * the process or the machine has stopped before the batch was complete, and the rest of the file is cut off.
 *
 * Most of the time for writing a large batch goes into mapping the pages of the system's cache. That can be done
 * beforehand in steps, by writing zeros, the "hole", at the end of the file. Reading a sparse range would map small
 * pages, which take three times as long to fill. A hole also speeds up fsyncs. To a reader, it looks like an incomplete
 * batch:
 *
 *     header | batch | batch | head of an endless batch | hole
 */
import { randomInt } from "node:crypto";
import { assert, rethrowIfBug } from "../../../lib/assert.ts";
import { BinaryReader, integer } from "../../../lib/binary_codec.ts";
import { NO_BYTES } from "../../../lib/bytes.ts";
import type { FileStatus, FileSystem, OpenFile } from "../../../system/file_system.ts";
import { FileDamage } from "./damage.ts";
import { type FileStep, runStep } from "./ordered_steps.ts";
import { PageChecksums } from "./page_checksums.ts";
import {
  BATCH_HEAD_BYTES,
  batchEnd,
  decodeHeader,
  digestOfFile,
  digestWithBatch,
  encodeHeader,
  endlessBatchHead,
  FORMAT_VERSION,
  type Header,
  HEADER_BYTES,
  isEndlessHead,
  sizeOfHeader,
  syncedOfBatch,
  writeBatchHead,
} from "./segment_format.ts";

const LINEAGE_END = 2 ** 47;
const READ_BYTES = 4 << 20;
/** `readBytes` and `readShared` read this much at once. */
const WINDOW_BYTES = 64 << 10;
/** Longest encoding of a length. */
const LENGTH_BYTES = 8;

/**
 * Takes the changes of a batch: `bytes[start, end)`, borrowed. `offset + i` is the offset of `bytes[i]` in the file.
 */
export type BatchVisitor = (bytes: Uint8Array, start: number, end: number, offset: number) => void;

type HeaderChanges = Partial<Pick<Header, "first" | "keys">>;

interface Window {
  bytes: Uint8Array;
  /** The offset of its first byte in the file. */
  start: number;
}

export class Segment {
  /** Changes when the file is renamed. */
  path: string;
  /** Only `writeHeader` and `markFlushed` change it. */
  readonly header: Header;
  /** Number of bytes in the header and in the complete batches. */
  size: number;
  /** The first damage that a read has found. */
  damage: FileDamage | undefined;
  /** The number of bytes that are known to be fsynced. */
  synced = 0;
  /** After `read`: the most that the file itself has recorded as fsynced. */
  recordedSynced = 0;
  /** Called when an fsync fails, or `read` finds an end that a killed process can't have left. */
  onLostWrites: (() => void) | undefined;
  /** Called before `read` removes an invalid batch. */
  onCut: (() => void) | undefined;
  /** Called before each fsync. Its result is called when that has succeeded. */
  timeSync: (() => () => void) | undefined;
  #pages: PageChecksums;
  /** Identifies the sequence of its batches. */
  #digest = 0;
  readonly #files: FileSystem;
  readonly #file: OpenFile;
  /** A second handle of the file: one can't be written to while it is synced in the background. */
  #syncedFile: OpenFile | undefined;
  /** The parts of the file that were read for `readBytes` and for `readShared`. */
  readonly #window: Window = { bytes: NO_BYTES, start: 0 };
  readonly #sharedWindow: Window = { bytes: NO_BYTES, start: 0 };
  /** True if a partial batch may follow `size`. */
  #isTorn = false;
  /** The end of the hole, if that is after `size`. */
  #holeEnd = 0;
  /** An fsync has failed, and the batches after `synced` haven't been written again. */
  #isRewriteDue = false;
  /** `markFlushed` has changed the header since the last background fsync began. */
  #isMarked = false;

  private constructor(files: FileSystem, path: string, file: OpenFile, header: Header) {
    this.#files = files;
    this.path = path;
    this.#file = file;
    this.header = header;
    this.size = sizeOfHeader(header);
    this.#pages = new PageChecksums(this.size);
  }

  get number(): number {
    return this.header.number;
  }
  get needsSync(): boolean {
    return this.synced < this.size || this.#isMarked;
  }
  get isEmpty(): boolean {
    return this.size === sizeOfHeader(this.header);
  }

  /** Creates and fsyncs the first segment, or only creates the one after `former`. Replaces the file if it exists. */
  static create(files: FileSystem, path: string, former?: Segment, first = 1, keys = 0): Segment {
    const file = files.open(path, "replace");
    try {
      const extension = {
        flushed: 0,
        lineage: former?.header.extension?.lineage ?? randomInt(LINEAGE_END),
        predecessor: former === undefined ? 0 : former.#digest,
        file: digestOfFile(file),
      };
      const number = (former?.number ?? 0) + 1;
      const segment = new Segment(files, path, file, { version: FORMAT_VERSION, number, first, keys, extension });
      if (former === undefined) segment.writeHeader();
      else segment.#writeHeader();
      return segment;
    } catch (error) {
      file.close();
      throw error;
    }
  }
  /** Changes the header on the disk, after all batches are there. */
  writeHeader(changes: HeaderChanges = {}): void {
    this.headerSteps(changes).forEach(runStep);
  }
  /** The steps of `writeHeader`. Batches may be appended between them. */
  headerSteps(changes: HeaderChanges): [FileStep, FileStep, FileStep] {
    const write = () => {
      Object.assign(this.header, changes, { version: FORMAT_VERSION });
      this.#writeHeader();
    };
    return [this, write, this];
  }
  /** Records the fsynced size in the header. Returns false if that size hasn't changed. */
  markFlushed(): boolean {
    if (this.synced <= (this.header.extension?.flushed ?? Infinity)) return false;
    this.#writeHeader();
    return this.#isMarked = true;
  }
  #writeHeader(): void {
    if (this.header.extension !== undefined) this.header.extension.flushed = this.synced;
    this.#file.write(encodeHeader(this.header), 0);
  }

  /**
   * Throws if the file is of another kind, damaged or of a later version. `isExpected`: the node has written a segment
   * with this name, so anything else is damage.
   */
  static open(files: FileSystem, path: string, isExpected = false): Segment {
    const file = files.open(path, "write");
    try {
      const header = readHeader(file, path);
      if (header !== undefined) return new Segment(files, path, file, header);
      throw isExpected ? FileDamage.at(path, 0) : new Error("it is not a data file of this program");
    } catch (error) {
      file.close();
      throw error;
    }
  }
  /** False if the headers show that `former` isn't the segment before this one. */
  mayFollow({ number, header: { extension } }: Segment): boolean {
    const own = this.header.extension;
    return number === this.number - 1 && (!own || !extension || own.lineage === extension.lineage);
  }
  /** True if `former`, which has been read, is the whole segment before this one. */
  follows(former: Segment): boolean {
    return this.mayFollow(former) && (this.header.extension?.predecessor ?? former.#digest) === former.#digest;
  }

  /**
   * Reads the whole file. If the last batches are incomplete and `mayEndEarly` is set, removes them and returns their
   * size, which is 0 for a hole. Throws if the file is damaged.
   */
  read(visit: BatchVisitor, mayEndEarly: boolean): number {
    const { fileBytes } = this;
    this.size = sizeOfHeader(this.header);
    this.#pages = new PageChecksums(this.size);
    this.#digest = 0;
    this.recordedSynced = Math.max(this.size, this.header.extension?.flushed ?? 0);
    let bytes = new Uint8Array(Math.min(READ_BYTES, fileBytes));
    let start = 0;
    let length = 0;
    while (this.size < fileBytes) {
      const end = batchEnd(bytes, start, length, this.size);
      if (end > 0 && end <= length) {
        this.#add(bytes, start, end);
        this.recordedSynced = Math.max(this.recordedSynced, syncedOfBatch(bytes, start));
        visit(bytes, start + BATCH_HEAD_BYTES, end, this.size - end);
        start = end;
        continue;
      }
      // The buffer ends before the batch does, or the batch is invalid.
      const batchBytes = Math.max(end - start, BATCH_HEAD_BYTES);
      if (length - start >= batchBytes) this.onLostWrites?.();
      if (length - start >= batchBytes || this.size + batchBytes > fileBytes) break;
      const rest = bytes.subarray(start, length);
      if (batchBytes > bytes.length) bytes = new Uint8Array(batchBytes);
      bytes.set(rest);
      length = rest.length + readPart(this.#file, bytes.subarray(rest.length), this.size + rest.length);
      start = 0;
      if (length < batchBytes) throw this.#damageAt(this.size);
    }
    const { extension, first, number, keys } = this.header;
    const lacksKeys = keys > 0 && first === number && this.isEmpty;
    if (lacksKeys || this.size < Math.max(this.synced, extension?.flushed ?? 0)) throw this.#damageAt(this.size);
    const rest = fileBytes - this.size;
    if (rest === 0) return 0;
    const tail = new Uint8Array(rest);
    const isRead = mayEndEarly && readPart(this.#file, tail, this.size) === rest;
    if (!isRead || this.#isDamaged(tail)) throw this.#damageAt(this.size);
    const isHole = isEndlessHead(tail, 0, this.size);
    if (isHole) this.recordedSynced = Math.max(this.recordedSynced, syncedOfBatch(tail, 0));
    else this.onCut?.();
    this.#removeTorn();
    return isHole ? 0 : rest;
  }
  /** True if a valid head in the file's last `bytes` shows that the invalid batch had already been fsynced. */
  #isDamaged(bytes: Uint8Array): boolean {
    const rest = bytes.length;
    for (let i = 0; i + BATCH_HEAD_BYTES <= rest; i++) {
      if (syncedOfBatch(bytes, i) <= this.size) continue;
      const end = batchEnd(bytes, i, rest, this.size + i);
      if (end > 0 && (end <= rest || isEndlessHead(bytes, i, this.size + i))) return true;
    }
    return false;
  }
  /** Accounts for the valid batch `bytes[start, end)`, the next one in the file. */
  #add(bytes: Uint8Array, start: number, end: number): void {
    this.#pages.add(bytes, start, end);
    this.#digest = digestWithBatch(this.#digest, bytes, start);
    this.size += end - start;
  }
  #damageAt(offset: number): FileDamage {
    const damage = FileDamage.at(this.path, offset);
    this.damage ??= damage;
    return damage;
  }

  /** Reads the length-prefixed byte string at `offset`. */
  readBytes(offset: number): Uint8Array {
    const head = this.#readThrough(this.#window, offset, Math.min(LENGTH_BYTES, this.size - offset));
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
      window.bytes = this.readRange(offset, Math.max(length, Math.min(WINDOW_BYTES, this.size - offset)));
      window.start = offset;
    }
    return window.bytes.subarray(offset - window.start, offset - window.start + length);
  }
  /** Throws `FileDamage` unless the pages with these bytes are intact. */
  readRange(offset: number, length: number): Uint8Array {
    assert(offset + length <= this.size, "only complete batches are read");
    const [start, end] = this.#pages.widen(offset, offset + length);
    const bytes = new Uint8Array(end - start);
    const count = readPart(this.#file, bytes, start);
    const damagedAt = count < bytes.length ? start + count : this.#pages.findDamage(bytes, start);
    if (damagedAt !== undefined) throw this.#damageAt(damagedAt);
    return bytes.subarray(offset - start, offset - start + length);
  }
  /** Reads a part of the file only to check it, and sets `damage` if it has changed. */
  check(offset: number, length: number): void {
    try {
      const start = Math.max(offset, sizeOfHeader(this.header));
      if (offset < start && readHeader(this.#file, this.path)?.number !== this.number) this.#damageAt(0);
      const end = Math.min(offset + length, this.size);
      if (start < end) this.readRange(start, end - start);
    } catch (error) {
      if (!(error instanceof FileDamage)) throw error;
      this.damage ??= error;
    }
  }

  /**
   * Appends a batch, whose first `BATCH_HEAD_BYTES` are free. With `isSynced`, fsyncs it. If this throws, the batch
   * isn't in the file, and can be appended later.
   */
  append(bytes: Uint8Array, isSynced: boolean): void {
    assert(this.synced <= this.size, "fsynced bytes are never overwritten");
    if (this.#isTorn) this.#removeTorn();
    writeBatchHead(bytes, this.size, this.synced);
    this.#isTorn = true;
    const end = this.size + bytes.length;
    if (end < this.#holeEnd) this.#file.write(endlessBatchHead(end, this.synced), end);
    else this.#holeEnd = 0;
    this.#file.write(bytes, this.size);
    if (isSynced) this.#flush();
    this.#isTorn = false;
    this.#add(bytes, 0, bytes.length);
    if (isSynced) this.synced = this.size;
  }
  /** How many bytes can be appended to pages that are mapped. */
  get holeBytes(): number {
    return Math.max(0, this.#holeEnd - this.size);
  }
  /** Makes the hole longer by these zeros. */
  extendHole(zeros: Uint8Array): void {
    if (this.#isTorn) return;
    const isNew = this.holeBytes === 0;
    const start = Math.max(this.size + BATCH_HEAD_BYTES, this.#holeEnd);
    this.#isTorn = true;
    if (isNew) this.#file.write(endlessBatchHead(this.size, this.synced), this.size);
    this.#file.write(zeros, start);
    this.#isTorn = false;
    this.#holeEnd = start + zeros.length;
  }
  /**
   * Records the fsynced size in the head of the hole, so that even damage to the last batch isn't taken for an
   * incomplete write. Unlike the header, that head shares its page with the next batch, and costs the disk nothing.
   */
  markSynced(): void {
    if (this.#isTorn) return;
    this.#isTorn = true;
    this.#file.write(endlessBatchHead(this.size, this.synced), this.size);
    this.#isTorn = false;
    this.#holeEnd = Math.max(this.#holeEnd, this.size + BATCH_HEAD_BYTES);
  }
  /** Must be called, and followed by an fsync, before another segment takes this one's name. */
  removeHole(): void {
    if (this.holeBytes > 0) this.#file.truncate(this.size);
    this.#holeEnd = 0;
  }
  /**
   * Truncates a torn batch, and fsyncs: otherwise a power failure could bring back old valid batches after new ones.
   */
  #removeTorn(): void {
    this.#file.truncate(this.size);
    this.#holeEnd = 0;
    this.#flush();
    this.#isTorn = false;
  }
  #flush(): void {
    if (this.#isRewriteDue) this.#rewrite();
    try {
      const stop = this.timeSync?.();
      this.#file.flush();
      stop?.();
    } catch (error) {
      this.#onFailedFlush();
      throw error;
    }
  }
  /**
   * Linux reports a failed write-back once, and marks its pages as clean. The next fsync would succeed without them.
   */
  #onFailedFlush(): void {
    this.#isRewriteDue = true;
    this.onLostWrites?.();
    try {
      this.#rewrite();
    } catch (error) {
      rethrowIfBug(error);
      // The next fsync tries again, and fails with the reason.
    }
  }
  /** Writes the header and the batches after `synced` again. Throws if the system has dropped one from its cache. */
  #rewrite(): void {
    this.#file.write(encodeHeader(this.header), 0);
    for (let offset = Math.max(this.synced, sizeOfHeader(this.header)); offset < this.size; offset += READ_BYTES) {
      const length = Math.min(READ_BYTES, this.size - offset);
      try {
        this.#file.write(this.readRange(offset, length), offset);
      } catch (error) {
        if (!(error instanceof FileDamage)) throw error;
        throw new FileDamage(this.path, `the disk has lost writes to ${this.path} at offset ${offset}`);
      }
    }
    this.#isRewriteDue = false;
  }

  get status(): FileStatus {
    return this.#file.stat();
  }
  /** The size of the file, even before it is read. */
  get fileBytes(): number {
    return this.status.size;
  }

  /** Fsyncs all complete batches, and removes a torn batch after them. */
  sync(): void {
    if (this.#isTorn) this.#removeTorn();
    else this.#flush();
    this.synced = this.size;
  }
  /** Fsyncs the segment without blocking the event loop. */
  async syncInBackground(): Promise<void> {
    const { size } = this;
    this.#isMarked = false;
    if (this.#isRewriteDue) this.#rewrite();
    // Windows can fsync only through a writable handle.
    this.#syncedFile ??= this.#files.open(this.path, "write");
    try {
      const stop = this.timeSync?.();
      await this.#syncedFile.flushInBackground();
      stop?.();
    } catch (error) {
      this.#onFailedFlush();
      throw error;
    }
    this.synced = Math.max(this.synced, size);
  }

  rename(path: string): void {
    this.#files.rename(this.path, path);
    this.path = path;
  }
  /** False if the file was deleted or replaced. */
  exists(): boolean {
    try {
      return this.#files.stat(this.path)?.id === this.#file.stat().id;
    } catch {
      return false;
    }
  }
  close(): void {
    this.#file.close();
    this.#syncedFile?.close();
  }
}

/** Returns the number of bytes read; 0 if the disk can't read them. */
function readPart(file: OpenFile, bytes: Uint8Array, offset: number): number {
  try {
    return file.read(bytes, offset);
  } catch (error) {
    if ((error as { readonly code?: string }).code === "EIO") return 0;
    throw error;
  }
}

function readHeader(file: OpenFile, path: string): Header | undefined {
  const bytes = new Uint8Array(HEADER_BYTES);
  return decodeHeader(bytes.subarray(0, readPart(file, bytes, 0)), path);
}

/** Undefined if the file can't be read, or has no valid header. `isCopy`: it is known not to be the original. */
export function peekHeader(files: FileSystem, path: string): Header & { readonly isCopy: boolean } | undefined {
  try {
    using file = files.open(path, "read");
    const header = readHeader(file, path);
    return header &&
      { ...header, isCopy: header.extension !== undefined && header.extension.file !== digestOfFile(file) };
  } catch {
    return undefined;
  }
}

/** True if the file is empty, or has zeros in place of a header that a power failure has kept from the disk. */
export function isBlank(files: FileSystem, path: string): boolean {
  using file = files.open(path, "read");
  const bytes = new Uint8Array(HEADER_BYTES + 1);
  return file.read(bytes, 0) <= HEADER_BYTES && bytes.every((byte) => byte === 0);
}
