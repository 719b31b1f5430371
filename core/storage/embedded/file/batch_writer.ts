/**
 * Appends the changes of each tick to the last segment, as one batch. Changes that can't be written wait in memory, and
 * are written with the next ones.
 */
import { assert } from "../../../lib/assert.ts";
import type { BackgroundWork } from "./background_work.ts";
import type { ChangeBuffer } from "./change_buffer.ts";
import type { DiskSpace } from "./disk_space.ts";
import type { FileCondition } from "./file_condition.ts";
import type { FileParts } from "./file_parts.ts";
import type { OrderedSteps } from "./ordered_steps.ts";
import type { Seal } from "./seal.ts";
import { type SegmentChain, slotOfSegment } from "./segment_chain.ts";

/** Values of the option `data_store_sync`; see the table in mod.ts. */
export const synchronousLevels = ["full", "normal", "off"] as const;
export type Synchronous = typeof synchronousLevels[number];

export class BatchWriter {
  synchronous: Synchronous;
  readonly #buffer: ChangeBuffer;
  readonly #segments: SegmentChain;
  readonly #space: DiskSpace;
  readonly #seal: Seal;
  readonly #steps: OrderedSteps;
  readonly #background: BackgroundWork;
  readonly #condition: FileCondition;
  /** The next batch is fsynced, regardless of `synchronous`. */
  #isFlushDue = false;
  #isSealDue = false;

  constructor(parts: FileParts, synchronous: Synchronous) {
    this.synchronous = synchronous;
    this.#buffer = parts.buffer;
    this.#segments = parts.segments;
    this.#space = parts.space;
    this.#seal = parts.seal;
    this.#steps = parts.steps;
    this.#background = parts.background;
    this.#condition = parts.condition;
  }

  /** There are changes that no `commit` has tried to write. */
  get hasChanges(): boolean {
    return !this.#buffer.isEmpty && this.#buffer.out.length !== this.#condition.failedLength;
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
    const { out, segment } = this.#buffer;
    const isSynced = this.#isFlushDue || this.synchronous === "full";
    try {
      if (this.#condition.abandonedFor !== undefined) throw this.#condition.abandonedFor;
      assert(
        segment === slotOfSegment(this.#segments.lastNumber),
        "changes go to the segment that counts them as live",
      );
      if (isSynced) this.#steps.finish();
      this.#space.use(out.length, () => this.#segments.last.append(out.bytes.subarray(0, out.length), isSynced));
    } catch (error) {
      this.#condition.failedLength = out.length;
      this.#condition.fail(error);
      throw error;
    }
    this.#condition.failedLength = 0;
    this.#buffer.clear();
    if (!this.#isFlushDue) return;
    if (this.#isSealDue) this.#seal.begin(this.#segments.last);
    this.#isFlushDue = this.#isSealDue = false;
  }
  /** Writes all changes, including those that have failed before. */
  writeAll(): void {
    if (this.#condition.abandonedFor !== undefined) throw this.#condition.abandonedFor;
    if (!this.#buffer.isEmpty) this.#write();
  }

  /** Fsyncs what has been committed, in the background. Resolves to false if any of it may not be on the disk. */
  syncWritten(): Promise<boolean> {
    if (this.#condition.isClosed || this.#condition.isBehind || this.#condition.problem !== undefined) {
      return Promise.resolve(false);
    }
    const result = this.#syncWritten();
    this.#background.add(result.then(() => {}));
    return result;
  }
  async #syncWritten(): Promise<boolean> {
    try {
      this.#steps.finish();
      if (this.#segments.last.synced < this.#segments.last.size) await this.#segments.last.syncInBackground();
    } catch (error) {
      if (!this.#condition.isClosed) this.#condition.fail(error);
      return false;
    }
    // The system reports a failure to only one of two concurrent fsyncs.
    return this.#condition.problem === undefined;
  }
}
