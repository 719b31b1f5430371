/**
 * Manages the data file: loads it at startup, writes the changes of each tick, and keeps it small.
 *
 *     data types -- Changes --> ChangeBuffer -- commit --> BatchWriter         while the engine runs
 *     data types <-- ChangeReader <-- load ---------------- FileLoader         at the start
 */
import type { DiskHealth } from "../../../effects/replica_datastore.ts";
import { rethrowIfBug } from "../../../lib/assert.ts";
import type { FileSystem } from "../../../system/file_system.ts";
import { type Logger, messageOf } from "../../../system/logger.ts";
import type { BatchWriter, Synchronous } from "./batch_writer.ts";
import type { Contents } from "./contents.ts";
import { FileDamage } from "./damage.ts";
import type { FileCondition } from "./file_condition.ts";
import type { SegmentChain } from "./segment_chain.ts";
import { StoredLogs } from "./stored_logs.ts";
import type { ChangeBuffer } from "./change_buffer.ts";
import { ChangeReader } from "./change_reader.ts";
import { Compaction } from "./compaction.ts";
import { DataFile } from "./data_file.ts";
import type { DiskSpace } from "./disk_space.ts";
import type { NodeChanges } from "./node_changes.ts";
import { Repair } from "./repair.ts";
import type { GroupSyncs } from "./group_syncs.ts";
import { Saves } from "./saves.ts";
import { Histogram } from "../../../stats/histogram.ts";
import type { JobRuns } from "../../../stats/job_runs.ts";

const MB = 1 << 20;
/** Time between two log lines about a long start. */
const LOG_PERIOD_MS = 1000;
/** Any healthy disk writes this many bytes per ms. */
const WRITE_RATE_MIN = 20_000;

export interface EngineFileOptions {
  readonly files: FileSystem;
  readonly path: string;
  readonly synchronous: Synchronous;
  readonly logger: Logger;
}

export class EngineFile {
  readonly path: string;
  readonly space: DiskSpace;
  readonly segments: Pick<SegmentChain, "bytes" | "firstNumber" | "lastNumber">;
  readonly condition: Readonly<Pick<FileCondition, "isFull" | "isBehind" | "problem">>;
  readonly writer: Pick<BatchWriter, "hasChanges" | "expect">;
  readonly logs: StoredLogs;
  readonly repair: Repair;
  readonly syncs: GroupSyncs;
  readonly saves: Saves;
  /** The number of keys that the file had at the start. */
  loadedKeys = 0;
  readonly #data: DataFile;
  /** The durations of the fsyncs of segments. */
  readonly fsyncUs: Histogram = new Histogram();
  readonly #engine: Contents;
  readonly #changes: ChangeBuffer;
  readonly #compaction: Compaction;
  readonly #logger: Logger;
  #loadedBytes = 0;
  /** The file ended with an invalid batch. */
  #isCut = false;
  #writes = 0;
  #waitedMs = 0;
  /** Loads cold collections back into memory. */
  #stateReader: ChangeReader | undefined;

  /** Throws if the file can't be used. Call `load` when the engine is complete. */
  constructor(engine: Contents, nodeChanges: NodeChanges, options: EngineFileOptions) {
    this.#engine = engine;
    this.#logger = options.logger;
    this.#changes = engine.changes;
    this.#changes.hasFile = true;
    const now = () => engine.clock.now();
    const timeSync = (startedAt = now()) => () => this.fsyncUs.record(1000 * (now() - startedAt));
    this.#data = new DataFile(options.files, options.path, options.synchronous, engine.changes, timeSync, now);
    this.path = this.#data.path;
    this.space = this.#data.space;
    this.segments = this.#data.segments;
    this.condition = this.#data.condition;
    this.writer = this.#data.writer;
    const { records } = engine.parts;
    records.file = this.#data.addresses;
    records.addElements = (database, id, state) => this.#addElements(database, id, state);
    records.lacksRoom = (bytes) =>
      this.#changes.isRecording && !this.condition.isFull && engine.eviction.keepsValuesCold(bytes);
    this.logs = new StoredLogs(nodeChanges, this.#data);
    this.repair = new Repair(this.#data, options.logger);
    this.syncs = this.#data.writer.syncs;
    this.saves = new Saves(this.syncs, engine.clock);
    this.#compaction = new Compaction(engine, this.#data, this.logs, this.repair);
    this.#data.rotation.onSegment = () => this.#recordNode();
    this.#data.rotation.countKeys = () => engine.keyCount;
  }
  /** Reads back the elements of a value that was only in the file. Changes nothing that clients see. */
  #addElements(database: number, id: number, state: Uint8Array): void {
    const changes = this.#changes;
    const { count, isRecording } = changes;
    changes.isRecording = false;
    try {
      this.#stateReader ??= new ChangeReader(this.#engine);
      this.#stateReader.addElements(this.#engine.dataset(database), id, state);
    } finally {
      changes.count = count;
      changes.isRecording = isRecording;
    }
  }
  /** Records the state that belongs to no key. Each segment begins with it, because compaction doesn't copy it. */
  #recordNode(): void {
    this.#engine.libraries.record();
    this.#engine.items.record();
    this.logs.record();
  }

  /** When writes are fsynced (`data_store_sync`). */
  get synchronous(): Synchronous {
    return this.#data.writer.synchronous;
  }
  set synchronous(level: Synchronous) {
    this.#data.writer.synchronous = level;
    this.logs.setDurable(level === "full");
  }
  get health(): DiskHealth {
    const [{ problem, isBehind }, { runningSince, awaited }] = [this.condition, this.syncs];
    return {
      failure: problem ?? (isBehind ? "it has no space left" : undefined),
      writes: this.#writes,
      waitedMs: this.#waitedMs,
      syncMs: runningSince === undefined ? 0 : this.#engine.clock.now() - runningSince,
      awaitedSyncs: { ...awaited },
    };
  }

  // ---- Start
  /** Fills the engine. Throws if the file is damaged. */
  load(): void {
    this.#fill();
    this.#loadedBytes = this.segments.bytes;
    const reason = this.logs.revokeUnsafeVotes(this.#data.loader.checkSeal(), this.#isCut);
    if (reason !== undefined) {
      this.#logger.notice(
        "{file} may be missing recent writes: {doubt}. This node has no vote until it has caught up with the other racks",
        { file: this.path, doubt: reason },
      );
    }
    this.logs.setDurable(this.synchronous === "full");
    // In a file from before 0.4, which has no cluster map, the last segment may lack what each one begins with.
    if (this.segments.firstNumber < this.segments.lastNumber && this.logs.map.length === 0) this.#recordNode();
    try {
      this.#data.writer.commit();
    } catch (error) {
      rethrowIfBug(error);
      // The changes wait, as those of any tick do, and nothing is acknowledged meanwhile.
    }
  }
  #fill(): void {
    const { clock } = this.#engine;
    const startedAt = clock.now();
    let loggedAt = startedAt;
    const report = (done: number, all: number) => {
      const now = clock.now();
      if (now - loggedAt < LOG_PERIOD_MS) return;
      loggedAt = now;
      this.#logger.notice("loading {file}: {percent} % of {megabytes} MB", {
        file: this.path,
        percent: Math.floor(100 * done / all),
        megabytes: Math.ceil(all / MB),
      });
    };
    this.#read(report);
    // Copies that were interrupted start over.
    this.#engine.staging?.removal.clear();
    this.#changes.isRecording = true;
    const keyCount = this.loadedKeys = this.#engine.keyCount;
    if (loggedAt === startedAt) return;
    const seconds = ((clock.now() - startedAt) / 1000).toFixed(1);
    this.#logger.notice("loaded {count} keys from {file} in {seconds} s", {
      count: keyCount,
      file: this.path,
      seconds,
    });
  }
  /** Empties the engine, and fills it again. */
  reload(): void {
    this.#data.writer.commit();
    this.#changes.isRecording = false;
    this.#engine.clear();
    try {
      this.#fill();
    } catch (error) {
      // Compaction would delete the segments whose keys weren't loaded.
      this.#data.condition.onLoss?.(FileDamage.causing(error) ?? new FileDamage(this.path, messageOf(error)), true);
      throw error;
    }
  }
  #read(report: (done: number, all: number) => void): void {
    const reader = new ChangeReader(this.#engine, this.logs);
    const { fileBytes, expectedKeys } = this.#data.loader;
    this.#engine.dataset(0).index.reserve(expectedKeys);
    let done = 0;
    const cut = this.#engine.expiry.ignoreDuring(() =>
      this.#data.loader.load((batch, start, end, place) => {
        reader.read(batch, start, end, place);
        while (this.#engine.defragmentation.step());
        report(done += end - start, fileBytes);
      })
    );
    if (cut === 0) return;
    this.#isCut = true;
    this.#logger.notice("removed {cut} bytes of an incomplete write from {file}", { cut, file: this.path });
  }

  // ---- Ticks
  /** Writes the changes of the tick. If it throws, they stay buffered for the next commit. */
  commit(): void {
    if (!this.writer.hasChanges) return;
    this.logs.use();
    const { clock } = this.#engine;
    const dueAt = clock.now() + this.#changes.out.length / WRITE_RATE_MIN;
    try {
      this.#data.writer.commit();
    } finally {
      this.syncs.resume();
    }
    this.#writes++;
    this.#waitedMs += Math.max(0, clock.now() - dueAt);
    try {
      this.#compaction.afterWrite();
    } catch (error) {
      rethrowIfBug(error);
      // The changes of the tick are in the file. `maintain` tries again and reports the error.
    }
  }
  /** Background work. Must be called often, but not within a tick that has made changes. */
  maintain(): void {
    const now = this.#engine.clock.now();
    this.#data.maintain(now);
    try {
      if (this.condition.problem === undefined) this.repair.run(now);
      this.#compaction.run();
    } finally {
      this.syncs.resume();
    }
  }
  /** While old segments are replaced: the time until `maintain` should continue, in ms. */
  get compactionPauseMs(): number | undefined {
    return this.#compaction.pauseMs;
  }
  get compactions(): JobRuns {
    return this.#compaction.runs;
  }
  /** Starts a compaction of all segments, regardless of how much space it frees. */
  compact(): void {
    this.logs.use();
    this.#data.writer.commit();
    this.#compaction.start(true);
  }
  close(): Promise<void> {
    try {
      if (this.#changes.isRecording) this.#finish();
    } catch (error) {
      rethrowIfBug(error);
      this.#logger.error("failed to fsync {file}: {reason}", { file: this.path, reason: messageOf(error) });
    }
    return this.#data.close();
  }
  #finish(): void {
    if (this.condition.problem !== undefined) return;
    if (this.#changes.isEmpty) {
      this.#compaction.finishRepair();
      this.logs.setDurable(true);
      this.#data.writer.commit();
    }
    this.#data.finish(this.segments.bytes !== this.#loadedBytes);
  }
}
