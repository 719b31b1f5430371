/**
 * The keys that a snapshot has saved, until they are read. What exceeds a limit goes to a temporary file. Each key is
 * saved once, so that file is bounded by the size of the data, and also by half of the disk's free space.
 */
import { type Spool, SpoolError } from "../../../../core/contracts/rack_data.ts";
import { ByteWriter } from "../../../../core/lib/bytes.ts";
import type { ArchivedBytes } from "../../../../core/system/log_archive.ts";
import { messageOf } from "../../../../core/system/logger.ts";
import { EntryQueue } from "../../engine/snapshot.ts";
import { PayloadReader } from "../../rdb/encoding.ts";
import { FIELD_EXPIRY_VERSION } from "../../rdb/payload.ts";
import { type Entry, RdbParser, writeDatabase, writeEntry } from "../../rdb/rdb_file.ts";

/** The spool allocates its space in units of this size. */
const BLOCK_BYTES = 2 ** 20;
/** The most that a record needs besides its key and value. */
const RECORD_BYTES = 32;
/** While the file can be used, only this share of the memory limit is. */
const MEMORY_SHARE = 1 / 8;

const spaceFor = (bytes: number) => Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;

export class SavedEntries {
  /** Why entries are lost. */
  problem: string | undefined;
  readonly #memoryBytesMax: number;
  readonly #openSpool: () => Spool | undefined;
  #queue = new EntryQueue();
  /** The records of the next block. */
  readonly #out = new ByteWriter();
  readonly #blocks: ArchivedBytes[] = [];
  #spool: Spool | undefined;
  #fileBytes = 0;
  /** Why the file takes no more blocks, until one is read. */
  #fileProblem: string | undefined;

  constructor(memoryBytesMax: number, openSpool: () => Spool | undefined) {
    this.#memoryBytesMax = memoryBytesMax;
    this.#openSpool = openSpool;
  }

  get isEmpty(): boolean {
    return this.#queue.isEmpty && this.#out.length === 0 && this.#blocks.length === 0;
  }
  /** Why no more entries should be added. */
  get whyFull(): string | undefined {
    return this.#queue.bytes + this.#out.length > this.#memoryBytesMax ? this.#fileProblem : undefined;
  }

  push(entry: Entry): void {
    const out = this.#out;
    if (this.#queue.bytes <= MEMORY_SHARE * this.#memoryBytesMax) return this.#queue.push(entry);
    if (out.length > 0 && out.length + entry.key.length + entry.body.length + RECORD_BYTES > BLOCK_BYTES) {
      this.#fileProblem ??= this.#store();
    }
    if (this.#fileProblem !== undefined) return this.#queue.push(entry);
    writeDatabase(entry.database, out);
    writeEntry(entry, out);
  }
  #store(): string | undefined {
    const { bytes, length } = this.#out;
    const spool = this.#spool ??= this.#openSpool();
    if (spool === undefined) return "there is no temporary file";
    if (this.#fileBytes + spaceFor(length) > spool.freeBytes / 2) return "they need over half of the free disk space";
    const block = spool.store(bytes.subarray(0, length));
    if (block instanceof SpoolError) return block.message;
    this.#blocks.push(block);
    this.#fileBytes += spaceFor(length);
    this.#out.reset();
  }

  /** Returns the entries in any order. */
  shift(): Entry | undefined {
    if (this.#queue.isEmpty && !this.isEmpty) this.#load();
    return this.#queue.shift();
  }
  #load(): void {
    const block = this.#blocks.pop();
    try {
      const reader = new PayloadReader(block?.read() ?? this.#out.take());
      for (const entry of new RdbParser(FIELD_EXPIRY_VERSION).readWhole(reader)) this.#queue.push(entry);
    } catch (error) {
      this.problem = `can't read the snapshot's temporary file: ${messageOf(error)}`;
    }
    this.#fileProblem = undefined;
    if (block === undefined) return this.#out.reset();
    this.#fileBytes -= spaceFor(block.length);
    block.delete();
  }

  /** Drops all entries. */
  close(): void {
    this.#spool?.[Symbol.dispose]();
    this.#queue = new EntryQueue();
    this.#out.reset();
    this.#blocks.length = 0;
  }
}
