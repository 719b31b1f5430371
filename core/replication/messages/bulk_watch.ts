/**
 * Notices that a link's connection for bulk traffic carries nothing while its other one works, as when a firewall has
 * forgotten it. Heartbeats can't show that, and TCP would take minutes.
 */

/** A sender that uses a link also writes to its bulk connection after this time. */
export const IDLE_MS = 3_000;
const CHECK_MS = 1_000;
/** Checks are counted in place of time, so that a pause of either node is no silence. */
const SILENT_CHECKS_MAX = 8;

export class BulkWatch {
  #checkedAt = -Infinity;
  #silentChecks = 0;

  onBulk(): void {
    this.#silentChecks = 0;
  }
  /** To be called when something arrives on the other connection. */
  isStuck(now: number): boolean {
    if (now - this.#checkedAt < CHECK_MS) return false;
    this.#checkedAt = now;
    return ++this.#silentChecks > SILENT_CHECKS_MAX;
  }
}
