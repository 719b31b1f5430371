/**
 * Begins and deletes segments. That takes several fsyncs. They run in the background (ordered_steps.ts), unless a tick
 * has to be fsynced at once, or the space is needed soon.
 */
import { assert } from "../../../lib/assert.ts";
import type { FileSystem } from "../../../system/file_system.ts";
import type { BackgroundWork } from "./background_work.ts";
import type { BatchWriter } from "./batch_writer.ts";
import type { ChangeBuffer } from "./change_buffer.ts";
import type { DiskSpace } from "./disk_space.ts";
import type { FileCondition } from "./file_condition.ts";
import type { FileParts } from "./file_parts.ts";
import type { OrderedSteps } from "./ordered_steps.ts";
import type { Seal } from "./seal.ts";
import { Segment } from "./segment.ts";
import type { SegmentChain } from "./segment_chain.ts";
import { freeNextPath, giveNumber, renamingSteps, retire } from "./segment_names.ts";

export class Rotation {
  /** Called before a segment begins: adds the changes that each segment begins with. */
  onSegment: (() => void) | undefined;
  /** Returns the number of keys, which the next start expects. */
  countKeys: () => number = () => 0;
  readonly #files: FileSystem;
  readonly #path: string;
  readonly #buffer: ChangeBuffer;
  readonly #segments: SegmentChain;
  readonly #space: DiskSpace;
  readonly #seal: Seal;
  readonly #steps: OrderedSteps;
  readonly #background: BackgroundWork;
  readonly #condition: FileCondition;
  readonly #writer: BatchWriter;
  /** The first segment that the next start would read. Those before it are only waiting to be deleted. */
  #firstNeeded: number;
  /** The value of `#firstNeeded` when the steps are done. */
  #firstPlanned: number;

  constructor(parts: FileParts, writer: BatchWriter) {
    this.#files = parts.files;
    this.#path = parts.path;
    this.#buffer = parts.buffer;
    this.#segments = parts.segments;
    this.#space = parts.space;
    this.#seal = parts.seal;
    this.#steps = parts.steps;
    this.#background = parts.background;
    this.#condition = parts.condition;
    this.#writer = writer;
    this.#firstNeeded = this.#firstPlanned = parts.segments.firstNumber;
  }

  /** True while segments are renamed or given up in the background. `beginSegment` would block until that is done. */
  get isBusy(): boolean {
    return !this.#steps.isEmpty && this.#mayLag;
  }
  get #mayLag(): boolean {
    return !this.#writer.isBlocking && this.#space.isAmple && this.#condition.problem === undefined &&
      this.#segments.damage === undefined;
  }
  /** Continues the planned steps, in the background if possible. */
  runSteps(): void {
    if (this.#steps.isEmpty || !this.#mayLag) return this.#steps.finish();
    this.#background.add(
      this.#steps.runInBackground().catch((error) => void (this.#condition.isClosed || this.#condition.fail(error))),
    );
  }
  /** The last segment has grown too fast for `DataFile.maintain`, and has to be rotated now. */
  get isSegmentOverdue(): boolean {
    return this.#segments.lastBytes > this.#space.segmentBytesMax && this.#segments.hasFreeSlot;
  }
  /** Rotates to a new segment. Must not be called within a tick that has made changes. */
  beginSegment(): void {
    assert(this.#segments.hasFreeSlot, "no two segments share a slot");
    this.#writer.writeAll();
    this.#steps.finish();
    assert(this.#buffer.isEmpty, "addresses in the buffer belong to the segment that ends");
    this.#segments.last.removeHole();
    try {
      this.onSegment?.();
      this.#segments.all.push(this.#space.use(this.#buffer.out.length, () => this.#createSegment()));
    } finally {
      this.#buffer.clear();
    }
    this.#segments.beginningBytes = this.#segments.last.size;
    this.#segments.useLast();
    this.#seal.renew(this.#segments.sealed);
    this.planRotation();
    this.runSteps();
  }
  /** Creates the next segment with the changes of the buffer. */
  #createSegment(): Segment {
    const path = freeNextPath(this.#files, this.#path);
    const segment = Segment.create(this.#files, path, this.#segments.last, this.#firstNeeded, this.countKeys());
    const { out, isEmpty } = this.#buffer;
    try {
      if (!isEmpty) segment.append(out.bytes.subarray(0, out.length), false);
    } catch (error) {
      segment.close();
      throw error;
    }
    return segment;
  }
  /** Plans the steps that give the last two segments their names. */
  planRotation(): void {
    const [former, last] = [this.#segments.all.at(-2)!, this.#segments.last];
    const [syncFolder, ...renaming] = renamingSteps(this.#files, this.#path, () => {
      assert(former.synced >= former.size, "a segment is fsynced before its successor takes its name");
      // It may have been deleted.
      if (former.exists()) giveNumber(this.#files, former);
    }, () => {
      last.rename(this.#path);
      this.#seal.renew(last);
    });
    this.#steps.add(former, last, syncFolder);
    // From here on, the next start finds the new segment under either name.
    this.#steps.addTrailing(...renaming, this.#seal);
  }

  /**
   * Deletes about `bytesMax` of the segments with numbers below `first`, if the changes that replace them are on the
   * disk. Otherwise a later call does. The header gives up all of them at once, because an fsync between two deletions
   * would wait for the first one.
   */
  deleteBefore(first: number, bytesMax = Infinity): void {
    assert(first <= this.#segments.lastNumber, "the last segment is never deleted");
    if (this.#firstPlanned <= this.#segments.firstNumber) {
      this.#writer.writeAll();
      this.#firstPlanned = first;
      const [syncChanges, writeHeader, syncHeader] = this.#segments.last.headerSteps({ first, keys: this.countKeys() });
      const { last, last: { size } } = this.#segments;
      const checkSynced = () => assert(last.synced >= size, "copies are fsynced before their originals are given up");
      const renewSeal = () => this.#seal.renew(this.#segments.last);
      this.#steps.add(syncChanges, checkSynced, writeHeader, renewSeal, syncHeader, () => this.#firstNeeded = first);
    }
    this.runSteps();
    for (let bytes = 0; bytes < bytesMax && this.#segments.firstNumber < this.#firstNeeded;) {
      assert(this.#segments.firstNumber < this.#segments.last.header.first, "the next start needs no deleted segment");
      bytes += this.#segments.all[0]!.size;
      this.#background.add(retire(this.#files, this.#path, this.#segments.all.shift()!, this.#space.isAmple));
    }
    if (this.#condition.isFull) this.#condition.maintainSpace();
    else this.#space.measure();
  }
}
