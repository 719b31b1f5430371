/**
 * The disk space of a data file. Deleting keys takes space before it frees any, so the disk counts as full while some
 * is still available. From the first byte to the last:
 *
 *     | free       any write
 *     | margin     the disk is full: deletions, and writes that a primary has already accepted
 *     | workspace  deletions, and the compaction of one segment
 *
 * The file `node.db-reserve` keeps other programs from taking the margin and the workspace. It is shortened when a
 * write fails for lack of space. That is also how a quota is found, which the file system doesn't report.
 */
import { dirname } from "node:path";
import { reservePath } from "../../../system/data_file_names.ts";
import type { FileSystem, VolumeSpace } from "../../../system/file_system.ts";
import { AllocatedFile, isNoSpace } from "./allocated_file.ts";
import type { BackgroundWork } from "./background_work.ts";

// Units are megabytes on a real disk: see `FileSystem.unitBytes`.
/** A segment is complete when it has this size, and at least `SEGMENT_PART` of the file. */
const SEGMENT_UNITS_MIN = 4;
const SEGMENT_PART = 1 / 32;
/** The workspace has this much more than a segment. */
const WORKSPACE_UNITS_ADDED = 2;
/** Segment size counts toward the workspace only up to this fraction of the disk, even with a huge collection. */
const WORKSPACE_PART_MAX = 1 / 8;
/** The margin has this size, plus `MARGIN_PART` of the file. */
const MARGIN_UNITS = 2;
const MARGIN_PART = 1 / 16;
/** Stays outside the reserve, for the node's small files. */
const SLACK_UNITS = 1;
/** A full disk has room again when this much is free. */
const FREE_UNITS_MIN = 2;
/** The reserve grows by this much at once. */
const RESERVE_STEP_UNITS = 8;
/** While space is ample, the reserve may be this much too large. */
const RESERVE_SURPLUS_UNITS = 1;
/** The disk is measured again when this fraction of the free space has been written. */
const MEASURED_PART = 1 / 16;

export class DiskSpace {
  /** Only the margin and the workspace are left. */
  isFull = false;
  /** What a compaction has copied from segments that it is about to delete. */
  copiedBytes = 0;
  readonly #files: FileSystem;
  readonly #folder: string;
  readonly #segments: () => readonly { readonly size: number }[];
  readonly #background: BackgroundWork;
  readonly #reserve: AllocatedFile;
  #volume: VolumeSpace | undefined;
  /** The size of the segments and the reserve at which a write has failed, although the volume seemed to have room. */
  #quota = Infinity;
  #fileBytes = 0;
  #workspace = 0;
  #available = Infinity;
  #measureBelow = 0;

  /** `path`: the data file. Call `maintain` when its segments have been read. */
  constructor(
    files: FileSystem,
    path: string,
    segments: () => readonly { readonly size: number }[],
    background: BackgroundWork,
  ) {
    this.#background = background;
    this.#files = files;
    this.#folder = dirname(path);
    this.#segments = segments;
    this.#reserve = new AllocatedFile(files, reservePath(path));
  }

  /** Returns false if another process uses the data file. */
  tryLock(): boolean {
    return this.#reserve.tryLock();
  }
  close(): void {
    this.#reserve.close();
  }

  /** Why the reserve couldn't grow, if that wasn't for lack of space. */
  get problem(): string | undefined {
    return this.#reserve.problem;
  }
  /** The size of the disk; Infinity if it is unknown. */
  get totalBytes(): number {
    return this.#volume?.totalBytes ?? Infinity;
  }
  /** The bytes that can still be written, including margin and workspace; Infinity if it is unknown. */
  get availableBytes(): number {
    return this.#available;
  }
  /** The bytes that can be written without using the workspace. Negative if the workspace is in use. */
  get usableBytes(): number {
    return this.#available - Math.max(0, this.#workspace - this.copiedBytes);
  }
  /** The bytes that can be written before the disk counts as full. */
  get freeBytes(): number {
    return Math.max(0, this.usableBytes - this.marginBytes - this.#units(SLACK_UNITS));
  }
  /** True if the file could double, so that nothing waits for the space of deleted segments. */
  get isAmple(): boolean {
    return !this.isFull && this.freeBytes > this.#fileBytes;
  }
  get marginBytes(): number {
    return this.#units(MARGIN_UNITS) + Math.floor(this.#fileBytes * MARGIN_PART);
  }
  /** A segment of this size is rotated in the background. */
  get segmentBytes(): number {
    return this.#segmentOf(this.#fileBytes);
  }
  /** A segment of this size is rotated at once, so that it fits into the workspace. */
  get segmentBytesMax(): number {
    return this.#segmentOf(this.#fileBytes + this.#available);
  }
  #segmentOf(fileBytes: number): number {
    return Math.max(this.#units(SEGMENT_UNITS_MIN), Math.floor(fileBytes * SEGMENT_PART));
  }
  #units(count: number): number {
    return count * this.#files.unitBytes;
  }

  /**
   * Runs `write`, which adds about `bytes` to the file. If the disk is out of space, takes the space from the reserve.
   */
  use<T>(bytes: number, write: () => T): T {
    for (;;) {
      try {
        const result = write();
        this.#fileBytes += bytes;
        this.#available -= bytes;
        if (this.#available < this.#measureBelow) this.measure();
        return result;
      } catch (error) {
        if (!isNoSpace(error)) throw error;
        this.#findQuota(bytes);
        if (this.#reserve.size === 0) throw error;
        this.#reserve.shrink(Math.max(0, this.#reserve.size - Math.max(bytes, this.#units(1))));
      }
    }
  }
  /** To be called when a write of `bytes` has failed for lack of space. */
  noteNoSpace(bytes: number): void {
    this.isFull = true;
    this.#findQuota(bytes);
  }
  #findQuota(bytes: number): void {
    this.measure();
    if (this.#volume !== undefined && this.#volume.freeBytes < bytes + this.#units(SLACK_UNITS)) return;
    this.#quota = this.#fileBytes + this.#reserve.size;
    this.measure();
  }

  /** Resizes the reserve by a step, and finds out whether a full disk has room again. */
  maintain(): void {
    const reserve = this.#reserve;
    this.measure();
    const workspace = this.segmentBytes + this.#units(WORKSPACE_UNITS_ADDED);
    const target = workspace + this.marginBytes;
    // Only a write shows whether a quota still applies.
    const wanted = this.#quota === Infinity ? target : target + this.#units(SLACK_UNITS + FREE_UNITS_MIN);
    const free = (this.#volume?.freeBytes ?? Infinity) - (reserve.size < workspace ? 0 : this.#units(SLACK_UNITS));
    const isGrown = reserve.grow(Math.min(wanted, reserve.size + Math.min(free, this.#units(RESERVE_STEP_UNITS))));
    this.#quota = reserve.size >= wanted ? Infinity : Math.max(this.#quota, this.#fileBytes + reserve.size);
    if (!isGrown && reserve.problem === undefined) this.#findQuota(0);
    if (!this.isAmple || wanted > target) reserve.shrink(target);
    else if (reserve.size > target + this.#units(RESERVE_SURPLUS_UNITS)) {
      this.#background.add(reserve.shrinkInBackground(target));
    }
    this.measure();
    if (this.freeBytes >= this.#units(FREE_UNITS_MIN)) this.isFull = false;
  }
  /** To be called when segments were deleted. */
  measure(): void {
    const sizes = this.#segments().map(({ size }) => size);
    this.#fileBytes = sizes.reduce((sum, size) => sum + size, 0);
    this.#volume = this.#files.space(this.#folder);
    const onVolume = (this.#volume?.freeBytes ?? Infinity) + this.#reserve.size;
    this.#available = Math.min(onVolume, Math.max(0, this.#quota - this.#fileBytes));
    const largest = Math.min(Math.max(...sizes), Math.floor((this.#fileBytes + this.#available) * WORKSPACE_PART_MAX));
    this.#workspace = Math.max(this.segmentBytes, largest) + this.#units(WORKSPACE_UNITS_ADDED);
    const { freeBytes } = this;
    if (freeBytes === 0) this.isFull = true;
    const step = Math.max(freeBytes, this.#units(1)) * MEASURED_PART;
    this.#measureBelow = freeBytes === Infinity ? 0 : this.#available - step;
  }
}
