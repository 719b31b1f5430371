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
 * `DataFile` opens the files, connects the parts that use them, checks them once a second, and closes them.
 */
import { nextPath } from "../../../system/data_file_names.ts";
import type { FileSystem } from "../../../system/file_system.ts";
import { BackgroundWork } from "./background_work.ts";
import { BatchWriter, type Synchronous } from "./batch_writer.ts";
import type { ChangeBuffer } from "./change_buffer.ts";
import { DiskSpace } from "./disk_space.ts";
import { FileAddresses } from "./file_addresses.ts";
import { FileCondition } from "./file_condition.ts";
import { FileLoader } from "./file_loader.ts";
import { OrderedSteps } from "./ordered_steps.ts";
import { Rotation } from "./rotation.ts";
import { Seal } from "./seal.ts";
import type { Segment } from "./segment.ts";
import { SegmentChain } from "./segment_chain.ts";
import { openSegments } from "./segment_names.ts";

/** Time between two checks of the file, which also fsync it. */
const CHECK_PERIOD_MS = 1000;

export class DataFile {
  readonly path: string;
  /** `FileSystem.unitBytes` of its disk. */
  readonly unitBytes: number;
  readonly space: DiskSpace;
  readonly segments: SegmentChain;
  readonly condition: FileCondition;
  readonly addresses: FileAddresses;
  readonly writer: BatchWriter;
  readonly rotation: Rotation;
  readonly loader: FileLoader;
  readonly #buffer: ChangeBuffer;
  readonly #steps = new OrderedSteps();
  readonly #background = new BackgroundWork();
  readonly #seal: Seal;
  #checkedAt = -Infinity;
  #isSyncRequested = false;

  /** Throws if another process uses the files, or if one of them is missing. */
  constructor(
    files: FileSystem,
    path: string,
    synchronous: Synchronous,
    buffer: ChangeBuffer,
    timeSync?: Segment["timeSync"],
    now: () => number = () => 0,
  ) {
    this.path = path;
    this.unitBytes = files.unitBytes;
    this.#buffer = buffer;
    const [steps, background] = [this.#steps, this.#background];
    const space = this.space = new DiskSpace(files, path, () => this.segments.all, background);
    let seal: Seal | undefined, foundNext, opened;
    try {
      if (!space.tryLock()) throw new Error("it is in use by another process");
      this.#seal = seal = new Seal(files, path);
      foundNext = files.stat(nextPath(path));
      opened = openSegments(files, path);
    } catch (error) {
      // The system reports a failed fsync only once.
      seal?.distrustCache();
      seal?.close();
      space.close();
      throw error;
    }
    const segments = this.segments = new SegmentChain(opened, path, buffer, seal, timeSync);
    const condition = this.condition = new FileCondition(space);
    const parts = { files, path, buffer, segments, space, seal, steps, background, condition };
    this.addresses = new FileAddresses(buffer, segments, condition);
    this.writer = new BatchWriter(parts, synchronous, now);
    this.rotation = new Rotation(parts, this.writer);
    this.loader = new FileLoader(parts, this.rotation, foundNext);
  }

  /** To be called often, but not within a tick that has made changes. `now`: monotonic ms. */
  maintain(now: number): void {
    const { segments, condition, writer } = this;
    this.#seal.renew(segments.sealed);
    if (now - this.#checkedAt < CHECK_PERIOD_MS) return;
    this.#checkedAt = now;
    try {
      const lost = segments.all.find((segment) => !segment.exists());
      if (lost !== undefined) {
        throw new Error(`${lost.path} was deleted or replaced; BGREWRITEAOF writes all data again`);
      }
      writer.writeAll();
      writer.endExpectation(now);
      this.rotation.runSteps();
      // If the disk has failed, this finds out whether it works again.
      if (condition.problem !== undefined) segments.last.sync();
      if (segments.last.markFlushed()) this.#seal.renew(segments.sealed);
      condition.problem = undefined;
    } catch (error) {
      return condition.fail(error);
    }
    condition.maintainSpace();
    // A segment from before 0.5 has no room in its header for `markFlushed`, so it is rotated once it has grown.
    const isOutdated = segments.last.header.extension === undefined && segments.last.size > this.loader.found.size;
    const isComplete = (isOutdated || segments.lastBytes > this.space.segmentBytes) && segments.hasFreeSlot;
    const isDue = writer.synchronous !== "off" && segments.last.needsSync;
    if ((isComplete || isDue) && !this.#isSyncRequested) void this.#syncAndRotate(isComplete);
  }
  /** Fsyncs the last segment in the background. With `isComplete`, then rotates it. */
  async #syncAndRotate(isComplete: boolean): Promise<void> {
    const { segments, segments: { last }, condition, rotation } = this;
    this.#isSyncRequested = true;
    const isSynced = await this.writer.syncs.request();
    this.#isSyncRequested = false;
    const canRotate = !condition.isClosed && !rotation.isBusy && this.#buffer.isEmpty && last === segments.last;
    try {
      if (isSynced && isComplete && canRotate) rotation.beginSegment();
    } catch (error) {
      condition.fail(error);
    }
  }

  /** Fsyncs and seals the file at shutdown. A file without changes isn't modified. */
  finish(hasChanged: boolean): void {
    this.#steps.finish();
    this.segments.last.removeHole();
    if (hasChanged) this.segments.last.writeHeader({ keys: this.rotation.countKeys() });
    else this.segments.last.sync();
    this.#seal.finish(this.segments.last);
  }
  /** Closes the files without writing the changes that wait. They stay locked until background work has ended. */
  close(): Promise<void> {
    this.condition.isClosed = true;
    this.#steps.cancel();
    return this.#background.finishWith(() => {
      for (const segment of this.segments.all) segment.close();
      this.#seal.close();
      this.space.close();
    });
  }
}
