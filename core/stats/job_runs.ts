/** Counts and times the runs of a background job, one at a time. Times are monotonic ms. */
export class JobRuns {
  /** The runs that have begun. */
  count = 0;
  /** The duration of the last run that has ended, and whether it failed. */
  lastMs: number | undefined;
  hasFailed = false;
  /** Undefined between runs. */
  startedAt: number | undefined;

  /** During a run, this extends that run. */
  begin(now: number): void {
    if (this.startedAt !== undefined) return;
    this.count++;
    this.startedAt = now;
  }
  /** Does nothing between runs. */
  end(now: number, hasFailed: boolean): void {
    if (this.startedAt === undefined) return;
    this.lastMs = now - this.startedAt;
    this.hasFailed = hasFailed;
    this.startedAt = undefined;
  }
}
