/**
 * Appends the changes of each tick to the last segment, as one batch. Changes that can't be written wait in memory, and
 * are written with the next ones.
 *
 * With `full`, each write is followed by an fsync in the background (group_syncs.ts), and the file is extended ahead of
 * the writes: an fsync takes several times as long if it has to store a new size, too.
 */
import { assert, rethrowIfBug } from "../../../lib/assert.ts";
import { STEP_BYTES } from "../../../lib/large_buffers.ts";
import type { BackgroundWork } from "./background_work.ts";
import type { ChangeBuffer } from "./change_buffer.ts";
import type { DiskSpace } from "./disk_space.ts";
import type { FileCondition } from "./file_condition.ts";
import type { FileParts } from "./file_parts.ts";
import { GroupSyncs } from "./group_syncs.ts";
import type { OrderedSteps } from "./ordered_steps.ts";
import type { Seal } from "./seal.ts";
import { type SegmentChain, slotOfSegment } from "./segment_chain.ts";

/** Values of the option `data_store_sync`; see the table in mod.ts. */
export const synchronousLevels = ["full", "normal", "off"] as const;
export type Synchronous = typeof synchronousLevels[number];

/** After a rotation, the hole of the new segment grows this many times as fast as values arrive. */
const CATCH_UP_FACTOR = 4;
/** The hole is removed if no more of a value has arrived for this long. */
const EXPECTED_MS = 5000;
/** The hole takes space, so it grows only while the largest value would still fit beside it. */
const FREE_BYTES_MIN = 2 ** 30;
/** The step by which the file is extended ahead of small writes, in `FileSystem.unitBytes`. */
const AHEAD_UNITS = 1 / 4;
/** A write is small if this many fit into that step. Otherwise writing the zeros would cost more than it saves. */
const WRITES_AHEAD_MIN = 8;

export class BatchWriter {
  readonly syncs: GroupSyncs;
  #synchronous: Synchronous;
  readonly #zeros: Uint8Array;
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
  /** The large values that are arriving: the bytes that aren't written yet, and when the last ones were announced. */
  #expected: { bytes: number; at: number; readonly zeros: Uint8Array } | undefined;

  constructor(parts: FileParts, synchronous: Synchronous, now: () => number) {
    this.#buffer = parts.buffer;
    this.#synchronous = synchronous;
    parts.buffer.keys.track(this.isDurable);
    this.syncs = new GroupSyncs(this, parts.buffer, now);
    this.#zeros = new Uint8Array(AHEAD_UNITS * parts.files.unitBytes);
    this.#segments = parts.segments;
    this.#space = parts.space;
    this.#seal = parts.seal;
    this.#steps = parts.steps;
    this.#background = parts.background;
    this.#condition = parts.condition;
  }

  get synchronous(): Synchronous {
    return this.#synchronous;
  }
  set synchronous(level: Synchronous) {
    if (level !== this.#synchronous) this.#buffer.keys.addAll();
    this.#synchronous = level;
    this.#buffer.keys.track(level === "full");
  }
  /** True if nothing is acknowledged before its fsync. */
  get isDurable(): boolean {
    return this.#synchronous === "full";
  }
  /** True if `commit` must wait for the fsync, because there is no `syncs.onEnd` to report its completion. */
  get isBlocking(): boolean {
    return this.isDurable && this.syncs.onEnd === undefined;
  }
  get isFailing(): boolean {
    return this.#condition.problem !== undefined || this.#condition.isBehind || this.#condition.isClosed;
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
    // While the disk fails, each tick has to know whether its changes are safe.
    const isSynced = this.#isFlushDue || this.isBlocking || (this.isDurable && this.isFailing);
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
    if (this.#expected !== undefined) this.#expected.bytes = Math.max(0, this.#expected.bytes - out.length);
    if (this.isDurable && !isSynced && out.length < this.#zeros.length / WRITES_AHEAD_MIN) this.#extendAhead();
    if (isSynced) this.#markSynced();
    this.#buffer.clear();
    this.syncs.wrote(isSynced);
    if (!this.#isFlushDue) return;
    if (this.#isSealDue) this.#seal.begin(this.#segments.last);
    this.#isFlushDue = this.#isSealDue = false;
  }
  #extendAhead(): void {
    const { last } = this.#segments;
    if (last.holeBytes > this.#zeros.length / 2 || !this.#space.isAmple || this.isFailing) return;
    try {
      last.extendHole(this.#zeros);
    } catch (error) {
      rethrowIfBug(error);
      // If the problem lasts, the next write reports it.
    }
  }
  #markSynced(): void {
    if (!this.isDurable || this.isBlocking || this.#condition.isClosed) return;
    try {
      this.#segments.last.markSynced();
    } catch (error) {
      rethrowIfBug(error);
      // If the problem lasts, the next write reports it.
    }
  }
  /** Writes all changes, including those that have failed before. */
  writeAll(): void {
    if (this.#condition.abandonedFor !== undefined) throw this.#condition.abandonedFor;
    if (!this.#buffer.isEmpty) this.#write();
  }

  /** Prepares the file for `bytes` more of a large value, so that its batch is written quickly (segment.ts). */
  expect(bytes: number, now: number): void {
    if (this.#condition.problem !== undefined || this.#condition.isClosed || this.#condition.isBehind) return;
    const expected = this.#expected ??= { bytes: 0, at: now, zeros: new Uint8Array(STEP_BYTES) };
    expected.bytes += bytes;
    expected.at = now;
    if (this.#space.freeBytes < expected.bytes + FREE_BYTES_MIN) return;
    const { last } = this.#segments;
    try {
      for (let left = CATCH_UP_FACTOR * bytes; left > 0 && last.holeBytes < expected.bytes; left -= STEP_BYTES) {
        last.extendHole(expected.zeros);
      }
    } catch (error) {
      rethrowIfBug(error);
      // If the problem lasts, the next write reports it.
      expected.bytes = 0;
    }
  }
  /** Removes the hole if its values haven't come. Throws if that fails. */
  endExpectation(now: number): void {
    if (this.#expected === undefined || now - this.#expected.at < EXPECTED_MS) return;
    this.#segments.last.removeHole();
    this.#markSynced();
    this.#expected = undefined;
    this.#seal.renew(this.#segments.sealed);
  }

  /** Fsyncs what has been committed, in the background. Resolves to false if any of it may not be on the disk. */
  syncWritten(): Promise<boolean> {
    if (this.isFailing) return Promise.resolve(false);
    const result = this.#syncWritten();
    this.#background.add(result.then(() => {}));
    return result;
  }
  async #syncWritten(): Promise<boolean> {
    const { last } = this.#segments;
    try {
      // Until the folder is fsynced, a power failure can remove a new segment.
      if (!this.#steps.isEmpty) await this.#steps.whenDone();
      if (this.#condition.isClosed) return false;
      if (last.needsSync) await last.syncInBackground();
    } catch (error) {
      if (!this.#condition.isClosed) this.#condition.fail(error);
      return false;
    }
    this.#markSynced();
    // The system reports a failure to only one of two concurrent fsyncs.
    return this.#condition.problem === undefined;
  }
}
