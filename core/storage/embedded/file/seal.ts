/**
 * The seal of a data file, `node.db-seal`, shows at startup whether the files are the originals that the last process
 * wrote, and whether they are complete. Only then may replicas keep their votes (stored_logs.ts).
 *
 *     file (8) | cache (8) | number (7) | size (7) | synced (7) | changedAt (7) | until (7) | CRC-32 of that (4)
 *
 * The seal describes the last segment. A copy of that segment has a different file id. A copy that was written over the
 * original is shorter, or was modified at a time when the process wasn't writing. Writes without an fsync survive as
 * long as the page cache does.
 *
 * The seal is renewed in the background, not with each write. So the segment may have grown since, but only for
 * `VALID_MS`. A seal that is late, damaged or can't be written costs the vote and nothing else.
 */
import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { crc32 } from "node:zlib";
import { assert } from "../../../lib/assert.ts";
import { FIXED_BYTES, readFixed, readLength, writeFixed, writeLength } from "../../../lib/binary_codec.ts";
import { decodeLatin1, encode } from "../../../lib/bytes.ts";
import { sealPath } from "../../../system/data_file_names.ts";
import type { FileSystem, OpenFile } from "../../../system/file_system.ts";
import type { Syncable } from "./ordered_steps.ts";
import type { Segment } from "./segment.ts";

/** What a seal describes: a segment, or the result of `joined`. */
export type Sealed = Pick<Segment, "number" | "size" | "synced" | "status">;

/** Counts `node.db.next` as unsynced bytes of the former segment, because its name may not be on the disk yet. */
export function joined({ number, size, synced, status }: Sealed, next: Pick<Sealed, "size" | "status">): Sealed {
  const { changedAt, size: nextBytes } = next.status;
  return { number, size: size + next.size, synced, status: { id: status.id, size: size + nextBytes, changedAt } };
}

/** What the seal proves about the files at startup. */
export type Provenance =
  /** The files are the originals, and contain every write. */
  | "complete"
  /** The files are the originals, and contain every fsynced write. */
  | "flushed"
  /** The files have no seal, like those from before 0.5, or something else has written to them. */
  | "unknown"
  /** The files are missing fsynced writes, or the seal is corrupt. */
  | "outdated";

interface SealRecord {
  /** Digests of `FileStatus.id` and `FileSystem.cacheId`. */
  readonly file: string;
  readonly cache: string;
  readonly number: number;
  readonly size: number;
  readonly synced: number;
  readonly changedAt: number;
  /** The segment may grow until this time; `CLOSED` after a clean shutdown. */
  readonly until: number;
}

const VALID_MS = 2000;
const CLOSED = 0;
const DIGEST_BYTES = 8;
const NO_CACHE = " ".repeat(DIGEST_BYTES);
const NUMBERS = ["number", "size", "synced", "changedAt", "until"] as const;
const CHECKSUM_AT = 2 * DIGEST_BYTES + NUMBERS.length * FIXED_BYTES;

export class Seal implements Syncable {
  readonly #files: FileSystem;
  readonly #path: string;
  readonly #cache: string;
  #file: OpenFile | undefined;
  /** Undefined while the seal is missing or broken. */
  #record: SealRecord | undefined;
  #mayHaveLostWrites = false;
  /** The last write has failed, so the next one is fsynced. */
  #hasFailed = false;

  /** `path`: that of the data file. */
  constructor(files: FileSystem, path: string) {
    this.#files = files;
    this.#path = sealPath(path);
    const cache = files.cacheId(dirname(path));
    this.#cache = cache === undefined ? NO_CACHE : digestOf(cache);
    if (files.stat(this.#path) === undefined) return;
    this.#file = files.open(this.#path, "write");
    this.#record = readSealRecord(this.#file);
  }

  /** The number of the segment that the seal describes. */
  get number(): number | undefined {
    return this.#record?.number;
  }
  /**
   * To be called once, when the files have been read. `found` has the status from before they were read. Until `begin`,
   * a later start gets no better result.
   */
  check(last: Sealed, found: Sealed): Provenance {
    if (this.#file === undefined) return "unknown";
    const provenance = this.#record ? provenanceOf(this.#record, found, this.#cache) : "outdated";
    if (provenance === "complete" || provenance === "flushed") {
      this.#write(this.#describe(last, provenance === "complete" ? this.#cache : NO_CACHE), true);
    } else if (this.#record) {
      // Close the seal: after a reboot, an open seal would be checked less strictly.
      if (this.#record.until !== CLOSED) this.#write({ ...this.#record, until: CLOSED }, true);
      this.#record = undefined;
    }
    return provenance;
  }
  /** Starts a new seal. The files must no longer contain a vote that `check` couldn't confirm. */
  begin(last: Sealed): void {
    assert(last.synced === last.size, "revoked votes are fsynced before a new seal begins");
    this.#write(this.#describe(last, this.#mayHaveLostWrites ? NO_CACHE : this.#cache), true);
  }
  /** To be called several times a second. */
  renew(last: Sealed): void {
    const old = this.#record;
    if (old === undefined) return;
    const isSame = old.number === last.number && old.size === last.size && old.synced === last.synced &&
      old.changedAt === last.status.changedAt;
    if (isSame && Math.abs(old.until - VALID_MS - this.#files.now()) < VALID_MS / 2) return;
    this.#write(this.#describe(last, old.cache), false);
  }
  /** A seal that describes a new segment must be fsynced before another segment begins. */
  sync(): void {
    if (this.#record) this.#write(this.#record, true);
  }
  async syncInBackground(): Promise<void> {
    if (this.#record === undefined) return;
    try {
      using file = this.#files.open(this.#path, "write");
      await file.flushInBackground();
    } catch {
      this.#hasFailed = true;
    }
  }
  /** Closes the seal. The segment must be fsynced, and must not change any more. */
  finish(last: Sealed): void {
    assert(last.synced === last.size, "all writes are fsynced before the seal is closed");
    if (this.#record) this.#write({ ...this.#describe(last, this.#record.cache), until: CLOSED }, true);
  }
  /** The page cache may have dropped writes, as it does after a failed fsync. */
  distrustCache(): void {
    this.#mayHaveLostWrites = true;
    if (this.#record) this.#write({ ...this.#record, cache: NO_CACHE }, false);
    try {
      if (this.#hasFailed) this.#file?.truncate(0);
    } catch {
      // The seal expires.
    }
  }
  /**
   * To be called before an invalid batch is removed. Unless a killed process has left it, it may have been fsynced, and
   * damaged later. So the seal is broken, which later starts see too.
   */
  noteCut(): void {
    if (this.#record === undefined || (this.#cache !== NO_CACHE && this.#record.cache === this.#cache)) return;
    this.#record = undefined;
    this.#file!.truncate(0);
    this.#file!.flush();
  }
  close(): void {
    this.#file?.close();
    this.#record = undefined;
  }

  #describe({ number, size, synced, status: { id, changedAt } }: Sealed, cache: string): SealRecord {
    return { file: digestOf(id), cache, number, size, synced, changedAt, until: this.#files.now() + VALID_MS };
  }
  #write(record: SealRecord, isFlushed: boolean): void {
    this.#record = record;
    try {
      const isNew = this.#file === undefined || this.#hasFailed;
      this.#file ??= this.#files.open(this.#path, "create");
      this.#file.write(encodeSealRecord(record), 0);
      if (isFlushed || isNew) this.#file.flush();
      if (isNew) this.#files.flushFolder(dirname(this.#path));
      this.#hasFailed = false;
    } catch {
      this.#hasFailed = true;
    }
  }
}

function provenanceOf(sealed: SealRecord, last: Sealed, cache: string): Provenance {
  const { id, size, changedAt } = last.status;
  const isSameSegment = last.number === sealed.number;
  if (last.number < sealed.number || (isSameSegment && last.size < sealed.synced)) return "outdated";
  if (isSameSegment && digestOf(id) !== sealed.file) return "unknown";
  const isSameCache = cache !== NO_CACHE && cache === sealed.cache;
  // A power failure may have undone the last renewals.
  if (!isSameCache && sealed.until !== CLOSED) return last.number <= sealed.number + 1 ? "flushed" : "unknown";
  const hasGrown = !isSameSegment || size > sealed.size;
  if (changedAt > (hasGrown ? sealed.until : sealed.changedAt)) return "unknown";
  return isSameCache && isSameSegment && last.size >= sealed.size ? "complete" : "flushed";
}

function digestOf(text: string): string {
  return createHash("sha256").update(text).digest("base64").slice(0, DIGEST_BYTES);
}

function encodeSealRecord(record: SealRecord): Uint8Array {
  const bytes = new Uint8Array(CHECKSUM_AT + 4);
  bytes.set(encode(record.file + record.cache));
  for (const [i, name] of NUMBERS.entries()) writeFixed(record[name], bytes, 2 * DIGEST_BYTES + i * FIXED_BYTES);
  writeLength(crc32(bytes.subarray(0, CHECKSUM_AT)), bytes, CHECKSUM_AT);
  return bytes;
}

function readSealRecord(file: OpenFile): SealRecord | undefined {
  const bytes = new Uint8Array(CHECKSUM_AT + 4);
  file.read(bytes, 0);
  if (readLength(bytes, CHECKSUM_AT) !== crc32(bytes.subarray(0, CHECKSUM_AT))) return undefined;
  const digestAt = (offset: number) => decodeLatin1(bytes.subarray(offset, offset + DIGEST_BYTES));
  const numbers = NUMBERS.map((name, i) => [name, readFixed(bytes, 2 * DIGEST_BYTES + i * FIXED_BYTES)]);
  return { file: digestAt(0), cache: digestAt(DIGEST_BYTES), ...Object.fromEntries(numbers) };
}
