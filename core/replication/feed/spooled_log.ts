/**
 * Keeps the entries that a log drops in a temporary file, as long as a backup agent may need them. The agent's feed
 * reports its position to all replicas, so nothing is written while it keeps up.
 *
 *     forgotten | chunk | chunk | chunk | entries in memory
 *               ^ intactAfter           ^ log.after
 */
import { FeedGap } from "../../contracts/change_feed.ts";
import { type Spool, SpoolError } from "../../contracts/rack_data.ts";
import { endOfEntry, type EntryRange, epochOf, positionOf, timestampOf } from "../../effects/entry_codec.ts";
import type { EntryHead } from "../../effects/log_entry.ts";
import { assert } from "../../lib/assert.ts";
import type { Clock } from "../../system/clock.ts";
import type { ArchivedBytes } from "../../system/log_archive.ts";
import { messageOf } from "../../system/logger.ts";
import type { ReadableLog } from "../log/ended_logs.ts";
import type { LogKeeper, StoredLog } from "../log/stored_log.ts";

/** How often a feed reports its position. */
export const REPORT_MS = 1_000;
/** An agent that is silent for this long may resume before its last report, because frames were on their way. */
const SILENT_MS = 2 * REPORT_MS;
/** An agent that is silent for this long may be retired. */
const ABSENT_MS = 3_600_000;
/** The limits for all logs of a node: a size, and a share of the disk's free space. */
const BYTES_MAX = 2 ** 30;
const FREE_SHARE = 1 / 8;
/** The unit in which a spool takes space. */
const CHUNK_BYTES = 2 ** 20;

/** What the logs of a node share. */
export interface SpoolParts {
  readonly clock: Pick<Clock, "now" | "after">;
  openSpool(): Spool;
  usedBytes: number;
}

type KeptLog = Pick<StoredLog, keyof ReadableLog | "after" | "keeper">;

interface Chunk {
  readonly after: number;
  readonly end: number;
  readonly stored: ArchivedBytes;
}

export class SpooledLog implements LogKeeper, ReadableLog {
  readonly #log: KeptLog;
  readonly #parts: SpoolParts;
  #spool: Spool | undefined;
  readonly #chunks: Chunk[] = [];
  #report = { position: 0, at: 0 };
  #cancelExpiry = () => {};

  constructor(log: KeptLog, parts: SpoolParts) {
    this.#log = log;
    this.#parts = parts;
  }

  /** The agent has the entries up to this position. */
  onReport(position: number): void {
    const { clock } = this.#parts;
    this.#report = { position, at: clock.now() };
    this.#release(position);
    this.#cancelExpiry();
    this.#cancelExpiry = clock.after(ABSENT_MS, () => this.forget());
  }
  keepUpTo(end: number): void {
    const [log, parts, report] = [this.#log, this.#parts, this.#report];
    if (end <= report.position && parts.clock.now() - report.at < SILENT_MS) return this.#release(Infinity);
    const spool = this.#spool ??= parts.openSpool();
    for (let { after } = log; after < end; after = this.#chunks.at(-1)!.end) {
      assert((this.#chunks.at(-1)?.end ?? after) === after, "the chunks end where the log's memory begins");
      const { bytes, start, end: stop, count } = this.#rangeInLog(after, end, CHUNK_BYTES);
      const fits = parts.usedBytes + spaceOf(stop - start) <= Math.min(BYTES_MAX, FREE_SHARE * spool.freeBytes);
      const stored = fits ? spool.store(bytes.subarray(start, stop)) : undefined;
      // Later entries are useless without these.
      if (stored === undefined || stored instanceof SpoolError) return this.forget();
      parts.usedBytes += spaceOf(stored.length);
      this.#chunks.push({ after, end: after + count, stored });
    }
  }
  forget(): void {
    this.#release(Infinity);
    this.#cancelExpiry();
    this.#log.keeper = undefined;
  }
  #release(position: number): void {
    const count = this.#chunks.findLastIndex(({ end }) => end <= position) + 1;
    for (const { stored } of this.#chunks.splice(0, count)) {
      this.#parts.usedBytes -= spaceOf(stored.length);
      stored.delete();
    }
    if (this.#chunks.length > 0) return;
    this.#spool?.[Symbol.dispose]();
    this.#spool = undefined;
  }

  // ---- Reading
  get epoch(): ReadableLog["epoch"] {
    return this.#log.epoch;
  }
  get epochs(): ReadableLog["epochs"] {
    return this.#log.epochs;
  }
  get end(): number {
    return this.#log.end;
  }
  get intactAfter(): number {
    return Math.min(this.#log.intactAfter, this.#chunks[0]?.after ?? Infinity);
  }
  /** @throws {FeedGap} if the file is damaged. */
  rangeAfter(position: number, bytesMax: number): EntryRange {
    const chunk = this.#chunks.find(({ after, end }) => after <= position && position < end);
    if (chunk === undefined) {
      // A backlog for another datacenter can begin before the chunks. A range has the offsets of only one of them.
      const next = this.#chunks.find(({ after }) => after > position);
      return this.#rangeInLog(position, next?.after ?? Infinity, bytesMax);
    }
    const bytes = this.#read(chunk);
    let start = 0;
    for (let skipped = chunk.after; skipped < position; skipped++) start = endOfEntry(bytes, start);
    return { bytes, start, end: bytes.length, count: chunk.end - position };
  }
  headAt(position: number): EntryHead {
    const { bytes, start } = this.rangeAfter(position - 1, 0);
    return {
      id: { epoch: epochOf(bytes, start), position: positionOf(bytes, start) },
      timestamp: timestampOf(bytes, start),
    };
  }
  /** Like the log's `rangeAfter`, but without the entries after `end`. */
  #rangeInLog(after: number, end: number, bytesMax: number): EntryRange {
    const range = this.#log.rangeAfter(after, bytesMax);
    if (after + range.count <= end) return range;
    return { ...range, end: this.#log.rangeAfter(end, 0).start, count: end - after };
  }
  #read({ stored }: Chunk): Uint8Array {
    try {
      return stored.read();
    } catch (error) {
      this.forget();
      throw new FeedGap(messageOf(error));
    }
  }
}

function spaceOf(length: number): number {
  return Math.ceil(length / CHUNK_BYTES) * CHUNK_BYTES;
}
