/**
 * Compaction keeps the data file from growing without bound. It rewrites every key whose last full state is in an old
 * segment to the end of the file, and then deletes those segments:
 *
 *     before    node.db.5 [a b c]   node.db.6 [b d]   node.db [d]
 *     during    node.db.5 [a b c]   node.db.6 [b d]   node.db.7 [d]   node.db [a c]
 *     after                                                           node.db [a c b d]
 *
 * It works in slices between the ticks of clients, and in rounds of a few segments, so that it needs little space. The
 * pauses between the slices are long while clients are active, and get shorter as the file grows, so that it keeps up
 * with their writes. On a full disk it begins as soon as there is something to gain, and copies one segment at a time
 * (disk_space.ts). The segments are read in their order at the next start, so the process can stop at any point.
 */
import { assert } from "../../../lib/assert.ts";
import { LARGE_BYTES, Reservation, STEP_BYTES } from "../../../lib/large_buffers.ts";
import { JobRuns } from "../../../stats/job_runs.ts";
import { runSlice, SLICE_MS } from "../../../system/slices.ts";
import type { Dataset } from "../dataset.ts";
import { type LiveCopy, startLiveCopy } from "../large/live_copy.ts";
import { isLarge } from "../large/stepped_reader.ts";
import { KeyType } from "../schema.ts";
import type { BatchWriter } from "./batch_writer.ts";
import type { Contents } from "./contents.ts";
import type { DiskSpace } from "./disk_space.ts";
import type { FileAddresses } from "./file_addresses.ts";
import type { FileCondition } from "./file_condition.ts";
import type { Rotation } from "./rotation.ts";
import { type SegmentChain, slotOfSegment } from "./segment_chain.ts";
import type { StoredLogs } from "./stored_logs.ts";
import type { DataFile } from "./data_file.ts";
import { UnreadableValue } from "./damage.ts";
import { recordKey } from "./key_state.ts";
import type { Repair } from "./repair.ts";

const MB = 1 << 20;
/** Length of a slice once half of the disk's margin is used, so that deletions don't outrun compaction. */
const URGENT_MS_MAX = 100;
const KEYS_PER_STEP = 50;
/**
 * Deleting a file can block for 5 ms per MB, so a slice stops deleting segments at this size, unless space is short.
 */
const DELETED_BYTES_MAX = 4 * MB;
const URGENT_DELETED_BYTES_MAX = 64 * MB;
const DELETION_PAUSE_MS = 50;
/** Each write may wait for the disk, so a slice collects this much (`FileSystem.unitBytes`). */
const WRITTEN_UNITS = 1 / 8;
/**
 * The pause between two slices shrinks from the longest to the shortest while the file grows from 2 to 3 times the
 * data.
 */
const PAUSE_MS_MAX = 100;
const PAUSE_MS_MIN = 1;
/** Fraction of the old segments that a round replaces, if the disk has room for that. */
const ROUND_PART = 1 / 4;
/** Compaction begins when the file is twice as large as it has to be, and larger than this (`FileSystem.unitBytes`). */
const FILE_UNITS_MIN = 16;
/** Compaction can end between two rounds, when the file is less than this many times as large as it has to be. */
const ENOUGH_FACTOR = 1.75;
/** The active segment is rotated at this size if no segment has live keys, so that it can be deleted. */
const DEAD_UNITS_MIN = 1 / 4;
/** Elements of a collection by which its size is estimated. */
const SAMPLES = 5;
/** While the disk is full, compaction begins when it may free this fraction of the margin. */
const FREED_PART = 1 / 4;
/** A round that has met unreadable values is repeated after this time. */
const UNREADABLE_PAUSE_MS = 10_000;

/** A region of this size is prefetched if it holds at least `PREFETCHED_KEYS_MIN` cold values. */
const REGION_BYTES = MB;
const PREFETCHED_KEYS_MIN = 8;

/** Cold keys by region, as pairs of database and hash table position. Ids aren't used: they could become invalid. */
type ColdKeys = Map<number, number[]>;

export class Compaction {
  /** A compaction fails if it gives up for lack of space. */
  readonly runs: JobRuns = new JobRuns();
  readonly #engine: Contents;
  readonly #unitBytes: number;
  readonly #space: DiskSpace;
  readonly #segments: SegmentChain;
  readonly #condition: FileCondition;
  readonly #addresses: FileAddresses;
  readonly #writer: BatchWriter;
  readonly #rotation: Rotation;
  readonly #logs: StoredLogs;
  readonly #repair: Repair;
  /** Copies what is still needed of some segments. Undefined between rounds. */
  #copying: Generator<void> | undefined;
  /** The large collection that `#copying` has reached last. */
  #large: LiveCopy | undefined;
  /** The segments before this one are to be replaced, some in each round. */
  #end = 0;
  /** Number of segments that a round replaces. */
  #roundSize = 1;
  /** True if an operator requested this compaction. */
  #isRequested = false;
  /** `#activity` at the end of the last slice. `#isIdle` is true if it didn't change between the last two slices. */
  #lastActivity = 0;
  #isIdle = false;
  /** Peak data size since the last compaction began. */
  #dataBytesMax = 0;
  /** Bytes written since this compaction began. */
  #writtenBytes = 0;
  /** Bytes that the last complete compaction wrote besides keys, such as replication logs and functions. */
  #otherBytes = 0;
  /** The bytes by which the keys were larger in the file than in memory at the last pass, and the data size then. */
  #packing = { savedBytes: 0, dataBytes: 1 };
  /** The space that compaction needed when it last gave up; 0 if it didn't. */
  #requiredBytes = 0;
  /** No round begins before this time, in monotonic ms. */
  #retryAt = -Infinity;

  constructor(engine: Contents, file: DataFile, logs: StoredLogs, repair: Repair) {
    this.#engine = engine;
    this.#unitBytes = file.unitBytes;
    this.#space = file.space;
    this.#segments = file.segments;
    this.#condition = file.condition;
    this.#addresses = file.addresses;
    this.#writer = file.writer;
    this.#rotation = file.rotation;
    this.#logs = logs;
    this.#repair = repair;
  }

  /** To be called when a tick has written its changes. On a full disk, writers pay for the space that they use. */
  afterWrite(): void {
    if (this.#rotation.isSegmentOverdue) this.#rotation.beginSegment();
    if (this.#space.isFull) this.run(this.#space.usableBytes < this.#space.marginBytes / 2 ? URGENT_MS_MAX : SLICE_MS);
  }
  /** Works for some milliseconds. Must be called between ticks. Throws if the file can't be written. */
  run(ms = SLICE_MS): void {
    if (this.#condition.isBehind) return;
    this.#deleteDead();
    if (this.#copying !== undefined || (!this.#hasDead && this.#begin())) {
      this.#isIdle = this.#activity === this.#lastActivity;
      runSlice(() => this.#step(), this.#engine.clock, ms);
      this.#write();
      this.#lastActivity = this.#activity;
    }
    if (this.#segments.firstNumber >= this.#end) this.runs.end(this.#engine.clock.now(), false);
  }
  /** Before the engine stops: replaces damaged segments if it can, because the next start would refuse them. */
  finishRepair(): void {
    this.#retryAt = -Infinity;
    for (let first = 0; this.#segments.damage !== undefined && first < this.#segments.firstNumber;) {
      first = this.#segments.firstNumber;
      // The first call may only begin a segment, or end a round that has missed renamed keys.
      this.run(Infinity);
      this.run(Infinity);
    }
  }
  /** Returns false at the end of the round. */
  #step(): boolean {
    // Leave the remaining space for deletions.
    if (this.#space.availableBytes < this.#unitBytes) {
      this.#giveUp(this.#space.segmentBytes);
      return false;
    }
    const { done } = this.#copying!.next();
    if (done) this.#copying = undefined;
    if (done || this.#space.isFull || this.#engine.changes.out.length > WRITTEN_UNITS * this.#unitBytes) this.#write();
    // Keys that were renamed or moved in the meantime may be left: then another round follows.
    if (done) this.#deleteDead();
    return this.#copying !== undefined;
  }
  #write(): void {
    const { bytes } = this.#segments;
    if (this.#writer.hasChanges) this.#space.copiedBytes += this.#engine.changes.out.length;
    this.#writer.commit();
    if (this.#rotation.isSegmentOverdue) this.#rotation.beginSegment();
    this.#writtenBytes += this.#segments.bytes - bytes;
  }
  /** Rewrites a key. Commits early after large values, so that the segment doesn't outgrow the workspace. */
  #copyKey({ keyspace, number }: Dataset, id: number): void {
    try {
      recordKey(keyspace, id);
    } catch (error) {
      if (!(error instanceof UnreadableValue)) throw error;
      this.#repair.noteUnreadable(number, keyspace.records.nameOf(id));
      this.#retryAt = this.#engine.clock.now() + UNREADABLE_PAUSE_MS;
    }
    if (this.#engine.changes.out.length > this.#unitBytes) this.#write();
  }
  /** Aborts compaction until the given space is available, or more data has been deleted. */
  #giveUp(requiredBytes: number): void {
    this.runs.end(this.#engine.clock.now(), true);
    this.#requiredBytes = requiredBytes;
    this.#large?.close();
    this.#copying = undefined;
    this.#end = this.#space.copiedBytes = 0;
  }
  /** Grows with each read and each change of a key. */
  get #activity(): number {
    const { usage, changes } = this.#engine;
    return usage.hits + usage.misses + changes.count;
  }

  /** The estimated file size after compaction. */
  get #neededBytes(): number {
    const logBytes = this.#space.isAmple ? this.#logs.bytes : 0;
    const { dataBytes } = this.#engine;
    const savedBytes = this.#packing.savedBytes * Math.min(1, dataBytes / this.#packing.dataBytes);
    return dataBytes + savedBytes + Math.max(this.#otherBytes, logBytes);
  }

  /** The time until the next slice; undefined if no work is left. */
  get pauseMs(): number | undefined {
    if (this.#hasDead && !this.#condition.isFull && !this.#condition.isBehind) return DELETION_PAUSE_MS;
    if (this.#segments.firstNumber >= this.#end) return undefined;
    if (this.#condition.problem !== undefined || this.#condition.isBehind || this.#isWaiting) return PAUSE_MS_MAX;
    if (this.#isIdle || this.#condition.isFull) return PAUSE_MS_MIN;
    const pauseMs = PAUSE_MS_MAX *
      (3 - this.#segments.bytes / Math.max(this.#neededBytes, FILE_UNITS_MIN * this.#unitBytes));
    return Math.max(
      PAUSE_MS_MIN,
      Math.min(pauseMs, this.#isRequested || this.#segments.damage ? SLICE_MS : PAUSE_MS_MAX),
    );
  }

  get #isWaiting(): boolean {
    return this.#copying === undefined && this.#engine.clock.now() < this.#retryAt;
  }

  /** Starts a compaction of all current segments. */
  start(isRequested: boolean): void {
    this.#isRequested = isRequested;
    this.#requiredBytes = 0;
    this.#dataBytesMax = this.#engine.dataBytes;
    const { bytes } = this.#segments;
    if (this.#segments.hasFreeSlot) this.#rotation.beginSegment();
    this.#writtenBytes = this.#segments.bytes - bytes;
    this.#end = this.#segments.lastNumber;
    this.runs.begin(this.#engine.clock.now());
    this.#roundSize = Math.ceil((this.#end - this.#segments.firstNumber) * ROUND_PART);
  }

  get #hasDead(): boolean {
    const { firstNumber, lastNumber } = this.#segments;
    return firstNumber < lastNumber && this.#liveIn(firstNumber) === 0;
  }
  /** Deletes the leading segments that hold no live data. */
  #deleteDead(): void {
    let first = this.#segments.firstNumber;
    while (first < this.#segments.lastNumber && this.#liveIn(first) === 0) first++;
    const isWorthRotating = first === this.#segments.lastNumber &&
      this.#segments.lastBytes > DEAD_UNITS_MIN * this.#unitBytes;
    if (isWorthRotating && this.#segments.hasFreeSlot && !this.#rotation.isBusy && this.#liveIn(first) === 0) {
      this.#rotation.beginSegment();
      first++;
    }
    if (first === this.#segments.firstNumber) return;
    this.#space.copiedBytes = 0;
    this.#rotation.deleteBefore(first, this.#space.isAmple ? DELETED_BYTES_MAX : URGENT_DELETED_BYTES_MAX);
  }
  /** Number of keys and replication log entries that have their last full state in the segment. */
  #liveIn(number: number): number {
    const slot = slotOfSegment(number);
    const datasets = this.#engine.storedDatasets;
    const count = datasets.reduce(
      (sum, { keyspace }) => sum + keyspace.changes.liveKeys[slot]!,
      this.#logs.liveIn(slot),
    );
    assert(count >= 0, "a key or an entry leaves its segment once");
    return count;
  }

  /** Begins a round, unless there is nothing to gain. */
  #begin(): boolean {
    if (this.#isWaiting) return false;
    const { dataBytes } = this.#engine;
    this.#dataBytesMax = Math.max(this.#dataBytesMax, dataBytes);
    if (this.#hasFreedEnough) this.#end = 0;
    if (this.#segments.firstNumber >= this.#end) {
      this.#otherBytes = Math.max(0, this.#writtenBytes - this.#dataBytesMax - this.#packing.savedBytes);
      if (this.#rotation.isBusy || !this.#isWorthIt) return false;
      this.start(false);
      // Let the replication logs be trimmed first, so that their entries needn't be copied.
      if (this.#condition.isFull) return false;
    }
    const last = Math.min(this.#end, this.#segments.firstNumber + this.#roundSize);
    let end = this.#segments.firstNumber + 1;
    // Leave half of the free space for concurrent client writes.
    for (let room = this.#space.freeBytes / 2; end < last && (room -= this.#segments.bytesOf(end)) > 0;) end++;
    this.#copying = this.#copy(end);
    return true;
  }
  /** True if compaction can stop early. The log entries and hot keys in newer segments will soon be superseded. */
  get #hasFreedEnough(): boolean {
    const { bytes, damage } = this.#segments;
    return !this.#isRequested && damage === undefined && this.#space.isAmple &&
      bytes < ENOUGH_FACTOR * this.#neededBytes;
  }
  get #isWorthIt(): boolean {
    const { bytes } = this.#segments;
    const { problem } = this.#condition;
    if (problem !== undefined) return false;
    const gainMin = this.#space.marginBytes * FREED_PART;
    const hasShrunk = this.#dataBytesMax - this.#engine.dataBytes > gainMin;
    if (this.#space.availableBytes < this.#requiredBytes && !hasShrunk) return false;
    if (this.#segments.damage !== undefined) return true;
    if (this.#space.isFull) return hasShrunk || bytes - this.#writtenBytes > gainMin;
    return bytes > Math.max(2 * this.#neededBytes, FILE_UNITS_MIN * this.#unitBytes);
  }

  /** Replaces the segments before `end`. */
  *#copy(end: number): Generator<void> {
    const isCompacted = new Uint8Array(256);
    for (let number = this.#segments.firstNumber; number < end; number++) isCompacted[slotOfSegment(number)] = 1;
    // A collection can be far larger than the segment in which it began.
    if (this.#space.freeBytes < this.#segments.bytes) {
      let bytes = this.#unitBytes;
      yield* this.#visit(isCompacted, ({ encodings, keyspace }, id) => {
        const type = keyspace.records.typeOf(id);
        // The head of a list says little about the rest, and its chunks are few.
        bytes += encodings.bytesOf(id, type, type === KeyType.List ? 0 : SAMPLES) + encodings.savedBytesOf(id);
      });
      if (bytes > this.#space.availableBytes) return this.#giveUp(bytes);
    }
    const cold: ColdKeys = new Map();
    const large: [Dataset, Uint8Array][] = [];
    yield* this.#visit(isCompacted, (dataset, id) => {
      const { keyspace, index, number } = dataset;
      if (!keyspace.records.isCold(id)) {
        if (isLarge(dataset, id) || largeBytesOf(dataset, id) > 0) large.push([dataset, keyspace.records.nameOf(id)]);
        else this.#copyKey(dataset, id);
        return;
      }
      const region = Math.floor(keyspace.records.addressOf(id) / REGION_BYTES);
      if (!cold.has(region)) cold.set(region, []);
      cold.get(region)!.push(number, index.tables.positionOf(id));
    });
    for (const [dataset, name] of large) yield* this.#copyLarge(dataset, name, isCompacted);
    yield* this.#copyCold(cold, isCompacted);
    yield* this.#logs.move((slot) => isCompacted[slot] === 1, (bytes) => this.#expect(bytes));
  }
  /** Maps the memory and the file for a value that has to be written in one batch. */
  *#expect(bytes: number): Generator<void> {
    if (bytes === 0) return;
    const reservation = new Reservation(bytes, 1);
    for (let end = 0; end < bytes;) {
      yield;
      reservation.touch(end += STEP_BYTES);
      this.#writer.expect(STEP_BYTES, this.#engine.clock.now());
    }
    reservation.release();
  }
  /** Rewrites a large string, or a collection in parts. Until the last one, the key depends on its old segment. */
  *#copyLarge(dataset: Dataset, name: Uint8Array, isCompacted: Uint8Array): Generator<void> {
    const { index, keyspace: { records, changes } } = dataset;
    const find = () => {
      const id = index.idOf(name);
      return id !== 0 && isCompacted[records.segmentOf(id)] === 1 ? id : 0;
    };
    if (find() !== 0) yield* this.#expect(largeBytesOf(dataset, find()));
    const id = find();
    if (id === 0) return;
    if (records.isCold(id) || !isLarge(dataset, id)) return this.#copyKey(dataset, id);
    using copy = this.#large = startLiveCopy(dataset, id);
    const { segment } = this.#engine.changes;
    while (copy.step()) {
      changes.stagePart(copy.take());
      yield;
      if (copy.isLost) return;
    }
    copy.finish();
    changes.stagePart(copy.take());
    changes.installParts(id, name, segment);
  }
  /** Copies cold values in file order, because sequential reads are much faster. */
  *#copyCold(cold: ColdKeys, isCompacted: Uint8Array): Generator<void> {
    for (const region of Float64Array.from(cold.keys()).sort()) {
      const keys = cold.get(region)!;
      let isFetched = keys.length < 2 * PREFETCHED_KEYS_MIN;
      for (let i = 0; i < keys.length; i += 2) {
        const dataset = this.#engine.dataset(keys[i]!);
        const { listing, keyspace: { records } } = dataset;
        listing.scanIds(keys[i + 1]!, 1, (id) => {
          // The key may have changed since, and the scan also visits keys at nearby positions.
          if (isCompacted[records.segmentOf(id)] !== 1) return;
          if (records.isCold(id)) {
            if (Math.floor(records.addressOf(id) / REGION_BYTES) !== region) return;
            if (!isFetched) this.#addresses.prefetch(region * REGION_BYTES, REGION_BYTES);
            isFetched = true;
          }
          this.#copyKey(dataset, id);
        });
        if (i % (2 * KEYS_PER_STEP) === 0) yield;
      }
    }
  }
  /** Calls `visit` for each key that has its full state in these segments, some at a time. */
  *#visit(isCompacted: Uint8Array, visit: (dataset: Dataset, id: number) => void): Generator<void> {
    let savedBytes = 0;
    for (const dataset of this.#engine.storedDatasets) {
      const { keyspace, listing } = dataset;
      let cursor = 0;
      do {
        cursor = listing.scanIds(cursor, KEYS_PER_STEP, (id) => {
          savedBytes += dataset.encodings.savedBytesOf(id);
          if (isCompacted[keyspace.records.segmentOf(id)] === 1) visit(dataset, id);
        });
        yield;
      } while (cursor !== 0);
    }
    this.#packing = { savedBytes, dataBytes: this.#engine.dataBytes };
  }
}

/** The length of a large string; 0 for any other value. */
function largeBytesOf({ keyspace: { records } }: Dataset, id: number): number {
  return records.isString(id) && records.sizeOf(id) >= LARGE_BYTES ? records.sizeOf(id) : 0;
}
