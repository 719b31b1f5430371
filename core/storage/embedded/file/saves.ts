/** SAVE and BGSAVE. The file always has all data, so they only fsync it. */
import { JobRuns } from "../../../stats/job_runs.ts";
import type { Clock } from "../../../system/clock.ts";
import type { GroupSyncs } from "./group_syncs.ts";

export class Saves {
  /** When the last successful save ended, in Unix ms. */
  savedAt: number | undefined;
  /** Saves that overlap count as one. */
  readonly runs: JobRuns = new JobRuns();
  #count = 0;
  readonly #syncs: Pick<GroupSyncs, "request">;
  readonly #clock: Pick<Clock, "wall" | "now">;

  constructor(syncs: Pick<GroupSyncs, "request">, clock: Pick<Clock, "wall" | "now">) {
    this.#syncs = syncs;
    this.#clock = clock;
  }

  get isRunning(): boolean {
    return this.#count > 0;
  }
  /** Resolves to true when all changes so far are on the disk. */
  async save(): Promise<boolean> {
    this.#count++;
    this.runs.begin(this.#clock.now());
    const isSynced = await this.#syncs.request();
    if (--this.#count === 0) this.runs.end(this.#clock.now(), !isSynced);
    if (isSynced) this.savedAt = this.#clock.wall();
    return isSynced;
  }
}
