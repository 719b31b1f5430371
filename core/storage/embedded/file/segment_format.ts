/**
 * The bytes of a segment: a header, and a batch of changes for each tick in which something has changed.
 *
 *     header     "DynoData" | version (4 bytes) | number (7) | first (7) | keys (7) | CRC-32 of that (4) | extension
 *     batch      length (4) | CRC-32 of what follows (4) | offset (7) | synced (7) | changes (change_buffer.ts)
 *
 * Each field of the extension has the form of an empty batch, with its value in place of `synced`. Segments from
 * before 0.5 have no extension. The whole header fits into one sector of a disk.
 */
import { crc32 } from "node:zlib";
import { readFixed, readLength, writeFixed, writeLength } from "../../../lib/binary_codec.ts";
import { encode, equalBytes } from "../../../lib/bytes.ts";
import type { OpenFile } from "../../../system/file_system.ts";
import { FileDamage } from "./damage.ts";

const MAGIC = encode("DynoData");
/** A file of a later version is refused. Version 2 has added `ChangeKind.SharedLogEntry`. */
export const FORMAT_VERSION = 2;
/** The size of the head in front of a batch's changes. */
export const BATCH_HEAD_BYTES = 22;
const ENDLESS = 2 ** 32 - 1;
const BASE_BYTES = 37;
const CHECKSUM_AT = BASE_BYTES - 4;
const EXTENSION_FIELDS = ["flushed", "lineage", "predecessor", "file"] as const;
export const HEADER_BYTES = BASE_BYTES + EXTENSION_FIELDS.length * BATCH_HEAD_BYTES;
/** Some development builds wrote a header without `keys`. */
const UNRELEASED_CHECKSUM_AT = 26;
const UNRELEASED = "it was written by a development build, in a format that was never released: start that build " +
  "with it, and copy the data from there";

export interface Header {
  version: number;
  /** The number of this segment in the sequence of all, from 1 on. */
  readonly number: number;
  /** The number of the first segment that is needed. Only the value in the last segment is used. */
  first: number;
  /** Number of keys in all segments when the header was written. The next start makes room for them. */
  keys: number;
  readonly extension: Extension | undefined;
}

interface Extension {
  /** The number of bytes that were fsynced. A segment with fewer valid bytes is damaged. */
  flushed: number;
  /** A random number that the segments of one data file share. */
  readonly lineage: number;
  /** The `digest` of the segment before this one. */
  readonly predecessor: number;
  /** Distinguishes the file from a copy of it: `digestOfFile`. */
  readonly file: number;
}

export function digestOfFile(file: OpenFile): number {
  return crc32(file.stat().id);
}

export function sizeOfHeader({ extension }: Header): number {
  return extension === undefined ? BASE_BYTES : HEADER_BYTES;
}

export function encodeHeader(header: Header): Uint8Array {
  const bytes = new Uint8Array(sizeOfHeader(header));
  bytes.set(MAGIC);
  writeLength(header.version, bytes, 8);
  writeFixed(header.number, bytes, 12);
  writeFixed(header.first, bytes, 19);
  writeFixed(header.keys, bytes, 26);
  writeLength(crc32(bytes.subarray(0, CHECKSUM_AT)), bytes, CHECKSUM_AT);
  if (header.extension === undefined) return bytes;
  for (const [i, name] of EXTENSION_FIELDS.entries()) {
    const offset = BASE_BYTES + i * BATCH_HEAD_BYTES;
    writeBatchHead(bytes.subarray(offset, offset + BATCH_HEAD_BYTES), offset, header.extension[name]);
  }
  return bytes;
}

/**
 * `bytes`: the first `HEADER_BYTES` of the file `path`. Returns undefined if they don't look like a segment. Throws if
 * it is damaged or of a later version.
 */
export function decodeHeader(bytes: Uint8Array, path: string): Header | undefined {
  const fields = EXTENSION_FIELDS.flatMap((name, i) => {
    const offset = BASE_BYTES + i * BATCH_HEAD_BYTES;
    const end = offset + BATCH_HEAD_BYTES;
    const isValid = batchEnd(bytes, offset, bytes.length, offset) === end;
    return isValid ? [[name, syncedOfBatch(bytes, offset)]] : [];
  });
  const isIntact = bytes.length >= BASE_BYTES && hasChecksum(bytes, CHECKSUM_AT);
  if (fields.length > 0 && (!isIntact || fields.length < EXTENSION_FIELDS.length)) throw FileDamage.at(path, 0);
  if (bytes.length < MAGIC.length || !equalBytes(bytes, 0, MAGIC.length, MAGIC)) return undefined;
  const version = readLength(bytes, 8);
  if (version > FORMAT_VERSION) throw new Error(`expected version ${FORMAT_VERSION} or lower, got ${version}`);
  if (!isIntact) throw hasChecksum(bytes, UNRELEASED_CHECKSUM_AT) ? new Error(UNRELEASED) : FileDamage.at(path, 0);
  const extension = fields.length > 0 ? Object.fromEntries(fields) : undefined;
  return { version, number: readFixed(bytes, 12), first: readFixed(bytes, 19), keys: readFixed(bytes, 26), extension };
}

function hasChecksum(header: Uint8Array, offset: number): boolean {
  return readLength(header, offset) === crc32(header.subarray(0, offset));
}

/** Fills the first `BATCH_HEAD_BYTES` of a batch. */
export function writeBatchHead(batch: Uint8Array, offset: number, synced: number): void {
  writeLength(batch.length, batch, 0);
  writeFixed(offset, batch, 8);
  writeFixed(synced, batch, 15);
  writeLength(crc32(batch.subarray(8)), batch, 4);
}
/**
 * The head of a batch at `offset` that no file is long enough for, so that what follows counts as incomplete. Its
 * checksum covers only itself.
 */
export function endlessBatchHead(offset: number, synced: number): Uint8Array {
  const head = new Uint8Array(BATCH_HEAD_BYTES);
  writeBatchHead(head, offset, synced);
  writeLength(ENDLESS, head, 0);
  return head;
}
/** True if such a head is at `start` in `bytes`, which has the offset `offset` in its file. Before 0.8, it has no checksum. */
export function isEndlessHead(bytes: Uint8Array, start: number, offset: number): boolean {
  if (bytes.length - start < BATCH_HEAD_BYTES || readLength(bytes, start) !== ENDLESS) return false;
  if (readFixed(bytes, start + 8) !== offset) return false;
  const checksum = crc32(bytes.subarray(start + 8, start + BATCH_HEAD_BYTES));
  return syncedOfBatch(bytes, start) === 0 || readLength(bytes, start + 4) === checksum;
}
/** How much of the file was fsynced when the batch at `start` was written. */
export function syncedOfBatch(bytes: Uint8Array, start: number): number {
  return readFixed(bytes, start + 15);
}
/** Adds the batch at `start` to the digest of the batches before it. */
export function digestWithBatch(digest: number, bytes: Uint8Array, start: number): number {
  return (Math.imul(digest, 31) + readLength(bytes, start + 4)) >>> 0;
}

/**
 * The end of the batch at `start` in `bytes[0, length)`, which has the offset `offset` in its file. 0 if it is invalid.
 * A number above `length` if it is incomplete.
 */
export function batchEnd(bytes: Uint8Array, start: number, length: number, offset: number): number {
  if (length - start < BATCH_HEAD_BYTES || readFixed(bytes, start + 8) !== offset) return 0;
  const end = start + readLength(bytes, start);
  if (end < start + BATCH_HEAD_BYTES) return 0;
  if (end > length) return end;
  return readLength(bytes, start + 4) === crc32(bytes.subarray(start + 8, end)) ? end : 0;
}
