/** Brings the logs that a ring change replaces to a common end. `kept` are the ids of the logs that continue. */
import { Consistency } from "../../pipeline/consistency.ts";
import type { LogCoordinator } from "../requests/log_coordinator.ts";
import type { LogNode } from "../replica/base/log_node.ts";
import type { LogEnd } from "../cluster/announcement.ts";
import { type Ending, findLogEnd } from "../replica/log_end.ts";
import type { LogTable } from "./log_table.ts";

export class EndingLogs {
  readonly #node: Pick<LogNode, "self">;
  readonly #table: LogTable;
  readonly #loop: { wake(): void };

  constructor(node: Pick<LogNode, "self">, table: LogTable, loop: { wake(): void }) {
    this.#node = node;
    this.#table = table;
    this.#loop = loop;
  }

  /** True if no request is in flight, apart from blocked requests and those in the logs `kept`. */
  isIdle(kept: readonly number[]): boolean {
    return this.#table.withRemote().every(({ replicaSet, isIdle }) => isIdle || kept.includes(replicaSet.id));
  }
  /** The last entries of the local logs that a ring change ends; undefined until their replicas are in sync. */
  findEnds(kept: readonly number[], ending: Ending): readonly LogEnd[] | undefined {
    this.#loop.wake();
    const canTransactionsEnd = !this.#table.coordinators().some((log) => log.seemsUnavailable(Consistency.Quorum));
    const ends = this.#others(kept).flatMap(({ replica }) => replica ?? [])
      .filter(({ isLearner }) => ending.needs(this.#node.self, isLearner))
      .map((replica) => findLogEnd(replica, ending, canTransactionsEnd));
    return ends.every((end) => end !== undefined) ? ends : undefined;
  }
  /** Freezes exactly these logs: they drop messages and ignore the timer. After unfreezing a log, reset all links. */
  freeze(ids: readonly number[]): void {
    for (const coordinator of this.#table.withRemote()) {
      coordinator.isFrozen = ids.includes(coordinator.replicaSet.id);
      const log = coordinator.replica?.log;
      // The log position that is stored in a Redis server (its journal) lags behind the log in memory. Store it now,
      // because `endsAt` relies on it after a restart.
      if (coordinator.isFrozen && log?.isConsistent) log.confirmApplied();
    }
  }
  /** True if the data of this node is exactly that of the log up to this entry. */
  endsAt({ id, epoch, end }: LogEnd): boolean {
    this.#loop.wake();
    const log = this.#table.coordinatorOf(id)?.replica?.log;
    return log?.isConsistent === true && log.uncertainKeys.length === 0 && log.epoch.epoch === epoch && log.end === end;
  }
  /** True if all logs other than `kept` have a live primary. */
  hasPrimaries(kept: readonly number[]): boolean {
    return this.#others(kept).every(({ known }) => known.live !== undefined);
  }
  #others(kept: readonly number[]): LogCoordinator[] {
    const ids = new Set(kept);
    return [...this.#table.coordinators()].filter(({ replicaSet }) => !ids.has(replicaSet.id));
  }
}
