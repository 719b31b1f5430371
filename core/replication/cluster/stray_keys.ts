/**
 * After a change of the ring, a node still has keys that belong to other nodes now. They are deleted when the new
 * owners have them, so that commands for all keys of a rack (DBSIZE, SCAN) find each key once.
 */
import type { LogReport } from "../../node_view.ts";
import type { LogDatastore } from "../../effects/replica_datastore.ts";

/** By then, all primaries have said which replicas still lack keys (log_reports.ts). */
const DELAY_MS = 5_000;
const ignored = { applied() {}, failed() {} };

export class StrayKeys {
  #notBefore = Infinity;

  ringChanged(now: number): void {
    this.#notBefore = now + DELAY_MS;
  }
  /** To be called a few times per second. `isOwn`: the key belongs to this node. */
  update(now: number, report: () => LogReport, datastore: LogDatastore, isOwn: (key: Uint8Array) => boolean): void {
    if (now < this.#notBefore) return;
    const areComplete = report().replicaSets.every(({ primary, isDegraded, replicas }) =>
      primary !== undefined && !isDegraded && replicas.every(({ lag }) => lag?.copied === undefined)
    );
    if (!areComplete) return;
    this.#notBefore = Infinity;
    // No log has this id.
    datastore.openReplica({ replicaSet: 0, isWhole: false, owns: (key) => !isOwn(key) }).clear(ignored);
  }
}
