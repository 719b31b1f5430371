/**
 * The data file: a sequence of segments. The last one has the name that the operator chose, and takes the changes.
 *
 *     node.db.5  node.db.6  node.db
 *
 * core/system/data_file_names.ts lists the other files beside them.
 *
 * Reading all changes in their order gives the data. Nothing is overwritten, so the segments fill up with superseded
 * changes. compaction.ts writes what is still needed of the first segments to the end; then they are deleted. The
 * others are read without them: changes of a key that doesn't exist are skipped until its full state follows. What
 * belongs to no key isn't copied: each segment begins with it, before the segment gets its name.
 *
 * Beginning and deleting segments takes several fsyncs. They run in the background (ordered_steps.ts), unless a write
 * has to be fsynced, or the space is needed soon.
 *
 * While the disk is full (disk_space.ts) or fails, the engine refuses commands that add data (`Command.denyOom`).
 * Changes that can't be written wait in memory, and are written with the next ones.
 */
import { dirname } from "node:path";
import { BinaryReader, byteString } from "../../../lib/binary_codec.ts";
import { nextPath } from "../../../system/data_file_names.ts";
import type { FileStatus, FileSystem } from "../../../system/file_system.ts";
import { messageOf } from "../../../system/logger.ts";
import { isNoSpace } from "./allocated_file.ts";
import { BackgroundWork } from "./background_work.ts";
import type { ChangeBuffer } from "./change_buffer.ts";
import { FileDamage, UnreadableValue } from "./damage.ts";
import { DiskSpace } from "./disk_space.ts";
import { OrderedSteps } from "./ordered_steps.ts";
import { joined, type Provenance, Seal, type Sealed } from "./seal.ts";
import { type BatchVisitor, Segment } from "./segment.ts";
import { FORMAT_VERSION } from "./segment_format.ts";
import {
  createReplacement,
  freeNextPath,
  giveNumber,
  hasSuccessor,
  isOldFile,
  openSegments,
  renamingSteps,
  replaceOldFile,
  retire,
} from "./segment_names.ts";

/** Number of segments that the keys can distinguish (`RecordedKeys.segmentOf`). */
const SEGMENTS_MAX = 255;
/** Time between two checks of the file, which also fsync it. */
const CHECK_PERIOD_MS = 1000;

/** Values of the option `data_store_sync`; see the table in mod.ts. */
export const synchronousLevels = ["full", "normal", "off"] as const;
export type Synchronous = typeof synchronousLevels[number];

/** The 8-bit slot that identifies a segment. Kept an int32 for speed, because every change of a key uses it. */
export function slotOfSegment(number: number): number {
  return 1 + (number - 1) % SEGMENTS_MAX | 0;
}

/** An address in the data file is a segment's slot times this factor, plus an offset in the segment. */
const ADDRESS_FACTOR = 2 ** 44;
export function slotOfAddress(address: number): number {
  return Math.floor(address / ADDRESS_FACTOR);
}

export class DataFile {
  readonly path: string;
  readonly space: DiskSpace;
  /** The error, if `isFull` is true because the disk fails and not because it is full. */
  problem: string | undefined;
  /** Called before a segment begins: adds the changes that each segment begins with. */
  onSegment: (() => void) | undefined;
  /** Called when damage has destroyed something that can't be written again. `isFatal`: the engine can't continue. */
  onLoss: ((damage: FileDamage, isFatal: boolean) => void) | undefined;
  /** Returns the number of keys, which the next start expects. */
  countKeys: () => number = () => 0;
  /** The file is of an earlier version, and `replaceOld` replaces it. Then there is nothing to load. */
  readonly isOld: boolean;
  readonly #files: FileSystem;
  readonly #buffer: ChangeBuffer;
  synchronous: Synchronous;
  readonly #segments: Segment[];
  /** The first segment that the next start would read. Those before it are only waiting to be deleted. */
  #firstNeeded: number;
  /** The value of `#firstNeeded` when the steps are done. */
  #firstPlanned: number;
  readonly #steps = new OrderedSteps();
  readonly #background = new BackgroundWork();
  readonly #seal: Seal;
  /** The status of the last segment at startup. */
  #found: FileStatus;
  /** The status of `node.db.next` at startup. */
  readonly #foundNext: FileStatus | undefined;
  /** Length of the buffer when it couldn't be written; 0 if nothing waits. */
  #failedLength = 0;
  /** The next batch is fsynced, regardless of `synchronous`. */
  #isFlushDue = false;
  #isSealDue = false;
  /** The size of the last segment when it began; 0 if that was before the start. */
  #beginningBytes = 0;
  #checkedAt = -Infinity;
  /** When the running background fsync began, in monotonic ms. */
  syncingSince: number | undefined;
  #isClosed = false;
  #abandonedFor: FileDamage | undefined;

  /** Throws if another process uses the files, or if one of them is missing. */
  constructor(
    files: FileSystem,
    path: string,
    synchronous: Synchronous,
    buffer: ChangeBuffer,
    readonly timeSync?: Segment["timeSync"],
  ) {
    this.#files = files;
    this.path = path;
    this.synchronous = synchronous;
    this.#buffer = buffer;
    this.space = new DiskSpace(files, path, () => this.#segments, this.#background);
    let seal: Seal | undefined;
    try {
      if (!this.space.tryLock()) throw new Error("it is in use by another process");
      this.#seal = seal = new Seal(files, path);
      this.isOld = isOldFile(files, path);
      this.#foundNext = files.stat(nextPath(path));
      this.#segments = this.isOld ? [createReplacement(files, path)] : openSegments(files, path);
    } catch (error) {
      // The system reports a failed fsync only once.
      seal?.distrustCache();
      seal?.close();
      this.space.close();
      throw error;
    }
    this.#firstNeeded = this.#firstPlanned = this.firstNumber;
    this.#found = this.#last.status;
    this.#useLast();
  }

  get #last(): Segment {
    return this.#segments.at(-1)!;
  }
  get #sealed(): Sealed {
    const former = this.#segments.at(-2);
    return this.#last.path === this.path || former === undefined ? this.#last : joined(former, this.#last);
  }
  get bytes(): number {
    return this.#segments.reduce((sum, { size }) => sum + size, 0);
  }
  get firstNumber(): number {
    return this.#segments[0]!.number;
  }
  get lastNumber(): number {
    return this.#last.number;
  }
  /** Commands that add data must be refused: the disk is full, or fails. */
  get isFull(): boolean {
    return this.space.isFull || this.problem !== undefined;
  }
  /** The size of the segment with this number. */
  bytesOf(number: number): number {
    return this.#segments[number - this.firstNumber]!.size;
  }
  /** The size of the last segment, without what each segment begins with. */
  get lastBytes(): number {
    return this.#last.size - this.#beginningBytes;
  }
  get unitBytes(): number {
    return this.#files.unitBytes;
  }

  // ---- Start
  /** Number of keys that `load` will find, approximately. */
  get expectedKeys(): number {
    return this.#last.header.keys;
  }
  /** Number of bytes that `load` reads. */
  get fileBytes(): number {
    return this.#segments.reduce((sum, { fileBytes }) => sum + fileBytes, 0);
  }
  /**
   * Reads all changes. `visit` receives addresses instead of offsets. Returns the size of the incomplete batches it cut
   * off.
   */
  load(visit: BatchVisitor): number {
    let cut = 0;
    for (const [i, segment] of this.#segments.entries()) {
      cut = this.#read(segment, visit, segment === this.#last);
      if (this.#segments[i + 1]?.follows(segment) === false) throw FileDamage.at(segment.path, segment.size);
    }
    if (this.#steps.isEmpty && hasSuccessor(this.#files, this.path)) cut += this.#loadSuccessor(visit);
    // Upgrade the header first, so that older versions refuse a file that may contain newer kinds of changes.
    if (this.#last.header.version < FORMAT_VERSION) this.#last.writeHeader();
    this.#useLast();
    this.#maintainSpace();
    return cut;
  }
  #read(segment: Segment, visit: BatchVisitor, mayEndEarly: boolean): number {
    const slot = this.#buffer.segment = slotOfSegment(segment.number);
    return segment.read(
      (bytes, start, end, offset) => visit(bytes, start, end, slot * ADDRESS_FACTOR + offset),
      mayEndEarly,
    );
  }
  /** Loads `node.db.next` after an interrupted rotation, or discards it if earlier writes are missing. */
  #loadSuccessor(visit: BatchVisitor): number {
    const [former, next] = [this.#last, Segment.open(this.#files, nextPath(this.path), true)];
    this.#segments.push(next);
    this.#useLast();
    const cut = next.follows(former) ? this.#read(next, visit, true) : next.fileBytes - next.size;
    // Without its first batch, it would lack what each segment begins with.
    if (next.isEmpty) {
      this.#segments.pop()!.close();
      freeNextPath(this.#files, this.path);
      this.#files.flushFolder(dirname(this.path));
    } else {
      next.sync();
      this.#found = this.#foundNext!;
      this.#planRotation();
    }
    return cut;
  }
  #useLast(): void {
    this.#buffer.segment = slotOfSegment(this.#last.number);
    this.#last.timeSync = this.timeSync;
    this.#last.onLostWrites = () => this.#seal.distrustCache();
  }
  /** To be called once, after `load`. */
  checkSeal(): Provenance {
    const [{ number, size, synced }, former] = [this.#last, this.#segments.at(-2)];
    const wasNext = this.#foundNext?.id === this.#found.id;
    const last = { number, size, synced, status: wasNext ? this.#foundNext! : this.#found };
    const isJoined = wasNext && former !== undefined && former.number === this.#seal.number;
    return this.#seal.check(this.#sealed, isJoined ? joined(former, last) : last);
  }

  /** Replaces the old SQLite file once all its data is migrated. Returns the path of the backup. */
  replaceOld(): string {
    this.#last.sync();
    return replaceOldFile(this.#files, this.path, this.#last);
  }

  /** The address that the byte at `index` of the buffer will have. */
  addressOf(index: number): number {
    return slotOfSegment(this.#last.number) * ADDRESS_FACTOR + this.#last.size + index;
  }
  /** Reads the length-prefixed byte string at `address`. */
  readBytes(address: number): Uint8Array {
    const segment = this.#segmentAt(address);
    const offset = address % ADDRESS_FACTOR;
    if (segment !== this.#last || offset < segment.size) return segment.readBytes(offset);
    const { bytes, length } = this.#buffer.out;
    return byteString.read(new BinaryReader(bytes, offset - segment.size, length));
  }

  /** Reads a value that exists only in the file. Throws `UnreadableValue` if it is damaged. */
  readRange(address: number, length: number): Uint8Array {
    try {
      return this.#readRange(address, length);
    } catch (error) {
      if (!(error instanceof FileDamage)) throw error;
      this.onLoss?.(error, false);
      throw new UnreadableValue(error);
    }
  }
  #readRange(address: number, length: number): Uint8Array {
    const segment = this.#segmentAt(address);
    const offset = address % ADDRESS_FACTOR;
    if (segment !== this.#last || offset < segment.size) return segment.readRange(offset, length);
    const index = offset - segment.size;
    return this.#buffer.out.bytes.slice(index, index + length);
  }
  /** Reads a small range through a buffer, for sequential access. The result is borrowed. */
  readShared(address: number, length: number): Uint8Array {
    const segment = this.#segmentAt(address);
    const offset = address % ADDRESS_FACTOR;
    return offset < segment.size ? segment.readShared(offset, length) : this.#readRange(address, length);
  }
  /** Lets the system cache this part of a complete segment, with one access to the disk. */
  prefetch(address: number, length: number): void {
    this.#segmentAt(address).check(address % ADDRESS_FACTOR, length);
  }
  #segmentAt(address: number): Segment {
    return this.#segments.find(({ number }) => slotOfSegment(number) === slotOfAddress(address))!;
  }

  // ---- Damage
  /** Damage that has been found in a segment which is still needed. */
  get damage(): FileDamage | undefined {
    return this.#segments.find(({ damage }) => damage !== undefined)?.damage;
  }
  /** Checks all segments as far as they exist now, `bytes` in each step. */
  *scrub(bytes: number): Generator<void> {
    for (const [segment, size] of this.#segments.map((segment) => [segment, segment.size] as const)) {
      for (let offset = 0; offset < size && segment.number >= this.firstNumber; offset += bytes) {
        segment.check(offset, bytes);
        yield;
      }
    }
  }
  /** All writes fail from now on: the data in memory may no longer be what the replication log has produced. */
  abandon(damage: FileDamage): void {
    this.#abandonedFor = damage;
    this.problem = damage.message;
  }
  get isAbandoned(): boolean {
    return this.#abandonedFor !== undefined;
  }

  // ---- Writing
  /** There are changes that no `commit` has tried to write. */
  get hasChanges(): boolean {
    return !this.#buffer.isEmpty && this.#buffer.out.length !== this.#failedLength;
  }

  /** Changes of an earlier tick wait to be written. */
  get isBehind(): boolean {
    return this.#failedLength > 0 || this.isAbandoned;
  }

  /** Writes the changes of a tick. If it throws, they stay buffered for the next commit. */
  commit(): void {
    if (this.hasChanges) this.#write();
  }
  /** Makes the next `commit` fsync the changes of this tick, and all earlier ones. */
  flushTick(): void {
    this.#isFlushDue = true;
  }
  /** Like `flushTick`, and then seals the files. */
  sealTick(): void {
    this.#isFlushDue = this.#isSealDue = true;
  }
  #write(): void {
    const { out } = this.#buffer;
    const isSynced = this.#isFlushDue || this.synchronous === "full";
    try {
      if (this.#abandonedFor !== undefined) throw this.#abandonedFor;
      if (isSynced) this.#steps.finish();
      this.space.use(out.length, () => this.#last.append(out.bytes.subarray(0, out.length), isSynced));
    } catch (error) {
      this.#failedLength = out.length;
      this.#fail(error);
      throw error;
    }
    this.#failedLength = 0;
    this.#buffer.clear();
    if (!this.#isFlushDue) return;
    if (this.#isSealDue) this.#seal.begin(this.#last);
    this.#isFlushDue = this.#isSealDue = false;
  }
  /** Writes all changes, including those that have failed before. */
  #writeAll(): void {
    if (this.#abandonedFor !== undefined) throw this.#abandonedFor;
    if (!this.#buffer.isEmpty) this.#write();
  }
  #fail(error: unknown): void {
    if (isNoSpace(error)) this.space.noteNoSpace(this.#failedLength);
    this.problem = isNoSpace(error) ? undefined : messageOf(error);
    if (!(error instanceof FileDamage)) return;
    this.onLoss?.(error, false);
    if (!this.isAbandoned) this.problem += "; back up the keys, and restart the node";
  }
  #maintainSpace(): void {
    this.space.maintain();
    this.problem = this.space.problem;
  }

  // ---- Maintenance
  /** To be called often, but not within a tick that has made changes. `now`: monotonic ms. */
  maintain(now: number): void {
    this.#seal.renew(this.#sealed);
    if (now - this.#checkedAt < CHECK_PERIOD_MS) return;
    this.#checkedAt = now;
    try {
      const lost = this.#segments.find((segment) => !segment.exists());
      if (lost !== undefined) {
        throw new Error(`${lost.path} was deleted or replaced; BGREWRITEAOF writes all data again`);
      }
      this.#writeAll();
      this.#runSteps();
      // If the disk has failed, this finds out whether it works again.
      if (this.problem !== undefined) this.#last.sync();
      if (this.#last.markFlushed()) this.#seal.renew(this.#sealed);
      this.problem = undefined;
    } catch (error) {
      return this.#fail(error);
    }
    this.#maintainSpace();
    // The header of an earlier version has no room for `markFlushed`.
    const isOutdated = this.#last.header.extension === undefined && this.#last.size > this.#found.size;
    const isComplete = (isOutdated || this.lastBytes > this.space.segmentBytes) && this.hasFreeSlot;
    // With `full`, batches written before the option changed may still need an fsync.
    const isDue = this.synchronous === "full" ? this.#last.synced < this.#last.size : this.synchronous === "normal";
    if (!(isComplete || isDue) || this.syncingSince !== undefined) return;
    this.syncingSince = now;
    this.#background.add(this.#syncInBackground(isComplete));
  }
  /** Fsyncs the last segment in the background. With `isComplete`, then rotates it. */
  async #syncInBackground(isComplete: boolean): Promise<void> {
    const last = this.#last;
    try {
      await last.syncInBackground();
      const canRotate = !this.#isClosed && !this.isBusy && this.#buffer.isEmpty && last === this.#last;
      if (isComplete && canRotate) this.beginSegment();
    } catch (error) {
      if (!this.#isClosed) this.#fail(error);
    } finally {
      this.syncingSince = undefined;
    }
  }

  /** Fsyncs what has been committed, in the background. Resolves to false if any of it may not be on the disk. */
  syncWritten(): Promise<boolean> {
    if (this.#isClosed || this.isBehind || this.problem !== undefined) return Promise.resolve(false);
    const result = this.#syncWritten();
    this.#background.add(result.then(() => {}));
    return result;
  }
  async #syncWritten(): Promise<boolean> {
    try {
      this.#steps.finish();
      if (this.#last.synced < this.#last.size) await this.#last.syncInBackground();
    } catch (error) {
      if (!this.#isClosed) this.#fail(error);
      return false;
    }
    // The system reports a failure to only one of two concurrent fsyncs.
    return this.problem === undefined;
  }

  /** Fsyncs and seals the file at shutdown. A file without changes isn't modified. */
  finish(hasChanged: boolean): void {
    this.#steps.finish();
    if (hasChanged) this.#last.writeHeader({ keys: this.countKeys() });
    else this.#last.sync();
    this.#seal.finish(this.#last);
  }
  /** Closes the files without writing the changes that wait. They stay locked until background work has ended. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#steps.cancel();
    return this.#background.finishWith(() => {
      for (const segment of this.#segments) segment.close();
      this.#seal.close();
      this.space.close();
    });
  }

  // ---- Segments
  /** True while segments are renamed or given up in the background. `beginSegment` would block until that is done. */
  get isBusy(): boolean {
    return !this.#steps.isEmpty && this.#mayLag;
  }
  get #mayLag(): boolean {
    return this.synchronous !== "full" && this.space.isAmple && this.problem === undefined && this.damage === undefined;
  }
  #runSteps(): void {
    if (this.#steps.isEmpty || !this.#mayLag) return this.#steps.finish();
    this.#background.add(this.#steps.runInBackground().catch((error) => void (this.#isClosed || this.#fail(error))));
  }
  /** False if no segment can begin until one is deleted. */
  get hasFreeSlot(): boolean {
    return this.#segments.length < SEGMENTS_MAX;
  }
  /** The last segment has grown too fast for `maintain`, and has to be rotated now. */
  get isSegmentOverdue(): boolean {
    return this.lastBytes > this.space.segmentBytesMax && this.hasFreeSlot;
  }
  /** Rotates to a new segment. Must not be called within a tick that has made changes. */
  beginSegment(): void {
    this.#writeAll();
    this.#steps.finish();
    try {
      this.onSegment?.();
      this.#segments.push(this.space.use(this.#buffer.out.length, () => this.#createSegment()));
    } finally {
      this.#buffer.clear();
    }
    this.#beginningBytes = this.#last.size;
    this.#useLast();
    this.#seal.renew(this.#sealed);
    this.#planRotation();
    this.#runSteps();
  }
  /** Creates the next segment with the changes of the buffer. */
  #createSegment(): Segment {
    const path = freeNextPath(this.#files, this.path);
    const segment = Segment.create(this.#files, path, this.#last, this.#firstNeeded, this.countKeys());
    const { out, isEmpty } = this.#buffer;
    try {
      if (!isEmpty) segment.append(out.bytes.subarray(0, out.length), false);
    } catch (error) {
      segment.close();
      throw error;
    }
    return segment;
  }
  #planRotation(): void {
    const [former, last] = [this.#segments.at(-2)!, this.#last];
    const renaming = renamingSteps(this.#files, this.path, () => {
      // It may have been deleted.
      if (former.exists()) giveNumber(this.#files, former);
    }, () => {
      last.rename(this.path);
      this.#seal.renew(last);
    });
    this.#steps.add(former, last, ...renaming, this.#seal);
  }

  /**
   * Deletes about `bytesMax` of the segments with numbers below `first`, if the changes that replace them are on the
   * disk. Otherwise a later call does. The header gives up all of them at once, because an fsync between two deletions
   * would wait for the first one.
   */
  deleteBefore(first: number, bytesMax = Infinity): void {
    if (this.#firstPlanned <= this.firstNumber) {
      this.#writeAll();
      this.#firstPlanned = first;
      const [syncChanges, writeHeader, syncHeader] = this.#last.headerSteps({ first, keys: this.countKeys() });
      const renewSeal = () => this.#seal.renew(this.#last);
      this.#steps.add(syncChanges, writeHeader, renewSeal, syncHeader, () => this.#firstNeeded = first);
    }
    this.#runSteps();
    for (let bytes = 0; bytes < bytesMax && this.firstNumber < this.#firstNeeded;) {
      bytes += this.#segments[0]!.size;
      this.#background.add(retire(this.#files, this.path, this.#segments.shift()!, this.space.isAmple));
    }
    if (this.isFull) this.#maintainSpace();
    else this.space.measure();
  }
}
