/** Writes the progress and completion of the resyncs that this node sends to the node log. */
import type { Logger } from "../../../system/logger.ts";
import type { Replica } from "../../../contracts/replica.ts";
import type { ReplicaSetProgress } from "../../messages/messages.ts";

/** A resync that is shorter than this isn't logged. */
const SHORT_MS = 2_000;
const INTERVAL_MS = 10_000;

interface ResyncTimes {
  readonly since: number;
  /** When the progress of the resync was last logged. */
  loggedAt: number;
}

export class ResyncReports {
  readonly #logger: Logger;
  readonly #describe: (peer: number) => Pick<Replica, "name" | "rack">;
  readonly #resyncs = new Map<number, ResyncTimes>();

  constructor(logger: Logger, describe: (peer: number) => Pick<Replica, "name" | "rack">) {
    this.#logger = logger;
    this.#describe = describe;
  }

  /**
   * Call it once a second with the shards whose primary is this node. `peersOf` returns the replicas of a shard,
   * and `follows` is true if the peer currently follows one of those primaries.
   */
  update(
    replicaSets: readonly ReplicaSetProgress[],
    peersOf: (replicaSet: number) => readonly number[],
    follows: (peer: number) => boolean,
    now: number,
  ): void {
    const counts = new Map<number, { copied: number; left: number | undefined }>();
    for (const { replicaSet, followers } of replicaSets) {
      for (const { replica, copied, left } of followers) {
        if (copied === undefined) continue;
        const peer = peersOf(replicaSet)[replica]!;
        const sum = counts.get(peer) ?? { copied: 0, left: 0 };
        const isKnown = left !== undefined && sum.left !== undefined;
        counts.set(peer, { copied: sum.copied + copied, left: isKnown ? sum.left! + left : undefined });
      }
    }
    for (const [peer, { copied, left }] of counts) {
      const resync = this.#resyncs.get(peer) ?? { since: now, loggedAt: now - INTERVAL_MS + SHORT_MS };
      this.#resyncs.set(peer, resync);
      if (now - resync.loggedAt < INTERVAL_MS) continue;
      resync.loggedAt = now;
      const of = left === undefined ? "" : ` of ${(copied + left).toLocaleString("en")}`;
      this.#logger.notice("resync of {peer} in progress: sent {count}{of} keys", {
        ...this.#fieldsOf(peer),
        count: copied.toLocaleString("en"),
        of,
      });
    }
    for (const [peer, { since, loggedAt }] of this.#resyncs) {
      if (counts.has(peer)) continue;
      this.#resyncs.delete(peer);
      // A resync also ends, unfinished, when this node stops being the primary.
      if (loggedAt < since || !follows(peer)) continue;
      const seconds = Math.round((now - since) / 1000);
      this.#logger.notice("resync of {peer} finished after {seconds} s", { ...this.#fieldsOf(peer), seconds });
    }
  }
  #fieldsOf(peer: number): { readonly peer: string } {
    const { name, rack } = this.#describe(peer);
    return { peer: rack === undefined ? name : `${name} (${rack})` };
  }
}
