/**
 * The fsyncs that clients ask for. They run in the background, one at a time, and those that wait share the next one.
 */
import { JobRuns } from "../../../stats/job_runs.ts";
import type { Clock } from "../../../system/clock.ts";
import type { BatchWriter } from "./batch_writer.ts";

type SyncedFile = Pick<BatchWriter, "hasChanges" | "syncWritten">;

export class RequestedSyncs {
  /** When the last successful save ended, in Unix ms. */
  savedAt: number | undefined;
  /** Saves that overlap count as one. */
  readonly saves: JobRuns = new JobRuns();
  #saveCount = 0;
  readonly #file: SyncedFile;
  readonly #clock: Pick<Clock, "wall" | "now">;
  #next: PromiseWithResolvers<boolean> | undefined;
  #isRunning = false;

  constructor(file: SyncedFile, clock: Pick<Clock, "wall" | "now">) {
    this.#file = file;
    this.#clock = clock;
  }

  get isSaving(): boolean {
    return this.#saveCount > 0;
  }

  /** Resolves to true when all changes so far are on the disk, including those of the current tick. */
  async request(isSave: boolean): Promise<boolean> {
    const { promise } = this.#next ??= Promise.withResolvers();
    this.resume();
    if (!isSave) return await promise;
    this.#saveCount++;
    this.saves.begin(this.#clock.now());
    const isSynced = await promise;
    if (--this.#saveCount === 0) this.saves.end(this.#clock.now(), !isSynced);
    if (isSynced) this.savedAt = this.#clock.wall();
    return isSynced;
  }

  /** To be called after each commit, even a failed one. */
  resume(): void {
    const next = this.#next;
    if (next === undefined || this.#isRunning || this.#file.hasChanges) return;
    this.#next = undefined;
    this.#isRunning = true;
    this.#file.syncWritten().then((isSynced) => {
      this.#isRunning = false;
      next.resolve(isSynced);
      this.resume();
    });
  }
}
