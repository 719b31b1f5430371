/**
 * After a change of the ring, a node still has keys that belong to other nodes now. They are deleted when the new
 * owners have them, so that commands for all keys of a rack (DBSIZE, SCAN) find each key once.
 */
import type { LogReport } from "../../node_view.ts";
import type { LogDatastore } from "../../effects/replica_datastore.ts";

/** By then, all primaries have said which replicas still lack keys (log_reports.ts). */
const DELAY_MS = 5_000;

/** Each range has a primary with a majority, and no replica is getting a copy. */
export function haveAllKeys({ replicaSets }: LogReport): boolean {
  return replicaSets.every(({ primary, isDegraded, replicas }) =>
    primary !== undefined && !isDegraded && replicas.every(({ lag }) => lag?.copied === undefined)
  );
}

export class StrayKeys {
  #notBefore = Infinity;
  /** Counts the changes of the ring. */
  #changes = 0;

  ringChanged(now: number): void {
    this.reset(now + DELAY_MS);
  }
  /** They are due from this time on; Infinity for never. */
  reset(notBefore: number): void {
    this.#notBefore = notBefore;
    this.#changes++;
  }
  areDue(now: number): boolean {
    return now >= this.#notBefore;
  }
  /** `isOwn`: the key belongs to this node. If the datastore fails, they are due again. */
  remove(datastore: LogDatastore, isOwn: (key: Uint8Array) => boolean): void {
    const changes = this.#changes;
    this.#notBefore = Infinity;
    // A server takes a while. If the ring changes meanwhile, other keys are left over, and still needed.
    const isCurrent = () => changes === this.#changes;
    // No log has this id.
    datastore.openReplica({ replicaSet: 0, isWhole: false, owns: (key) => isCurrent() && !isOwn(key) }).clear({
      applied() {},
      failed: () => void (isCurrent() && (this.#notBefore = 0)),
    });
  }
}
