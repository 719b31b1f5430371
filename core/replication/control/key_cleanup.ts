/**
 * Deletes keys in the background: orphaned keys, which a ring change has moved to other nodes, and expired or evicted
 * keys, whose deletion goes through the log so that all replicas agree.
 */
import type { LogReport } from "../../frontend/node_view.ts";
import { hasCopy } from "../../ring/replica_set.ts";
import { SLICE_MS } from "../../system/slices.ts";
import { haveAllKeys, removeOrphanedKeys } from "./orphaned_keys.ts";
import { findRemovals } from "./removed_keys.ts";
import type { LogManager } from "./log_manager.ts";
import type { Reconfigurator } from "../membership/reconfigurator.ts";
import type { LogLinks } from "../messages/log_links.ts";
import type { ReplicationParts } from "./replication_parts.ts";
import type { RequestRouter } from "./request_router.ts";
import type { RingControl } from "./ring_control.ts";
import type { RoutingState } from "./routing_state.ts";
import type { RunningLogs } from "../running/running_logs.ts";

interface KeyCleanupOwner {
  /** Starts the datastore if necessary. Returns true once it has started. */
  startDatastore(): boolean;
  report(): LogReport | undefined;
}

interface Dependencies {
  readonly parts: ReplicationParts;
  readonly links: LogLinks;
  readonly reconfigurator: Reconfigurator;
  readonly routing: RoutingState;
  readonly ring: RingControl;
  readonly logs: LogManager;
  readonly router: RequestRouter;
  readonly owner: KeyCleanupOwner;
}

export class KeyCleanup {
  readonly #parts: ReplicationParts;
  readonly #links: LogLinks;
  readonly #reconfigurator: Reconfigurator;
  readonly #routing: RoutingState;
  readonly #ring: RingControl;
  readonly #logs: LogManager;
  readonly #router: RequestRouter;
  readonly #owner: KeyCleanupOwner;
  #isRemovingOrphans = false;
  /** Counts the batches of expired and evicted keys. */
  #removalBatches = 0;

  constructor({ parts, links, reconfigurator, routing, ring, logs, router, owner }: Dependencies) {
    this.#parts = parts;
    this.#links = links;
    this.#reconfigurator = reconfigurator;
    this.#routing = routing;
    this.#ring = ring;
    this.#logs = logs;
    this.#router = router;
    this.#owner = owner;
  }

  /** Deletes the keys that this node no longer owns, once their new owners have them. */
  async deleteOrphanedKeys(): Promise<void> {
    const { datastore } = this.#parts;
    const reconfigurator = this.#reconfigurator;
    if (
      !reconfigurator.hasOrphanedKeys || this.#isRemovingOrphans || this.#ring.isFrozen || !this.#owner.startDatastore()
    ) return;
    if (!reconfigurator.haveAllEntered || (this.#routing.hasLogs && !haveAllKeys(this.#owner.report()!))) return;
    this.#isRemovingOrphans = true;
    // Deleting takes a while on a server. Stop if the ring changes meanwhile, because keys may be needed again.
    const { number } = reconfigurator.config;
    const isCurrent = () => reconfigurator.config.number === number;
    const isOrphaned = (key: Uint8Array, database: number) =>
      isCurrent() && !hasCopy(this.#routing.replicaSetOf(key, database));
    this.#links.scheduleFlush();
    const removing = removeOrphanedKeys(datastore!, {
      owns: isOrphaned,
      select: () => this.#routing.select((set) => !hasCopy(set)),
    });
    if (!this.#routing.hasLogs) datastore!.deleteLogs();
    if (await removing && isCurrent()) reconfigurator.hasOrphanedKeys = false;
    this.#isRemovingOrphans = false;
  }
  /** Submits a batch of expired and evicted keys to their logs. */
  logRemovedKeys(runningLogs: RunningLogs): void {
    if (this.#logs.hasPausedClients || this.#ring.isFrozen) return;
    const logOf = this.#routing.logOfName;
    const { commands, hasMore } = findRemovals(
      this.#parts.datastore!,
      (key) => runningLogs.table.coordinatorOf(logOf(key))?.replica,
      runningLogs.node,
    );
    // If more keys have expired, submit the next batch shortly after this one is answered, instead of waiting for the
    // next periodic call. Only the latest batch schedules a successor, so that the chains of batches don't multiply.
    const batch = ++this.#removalBatches;
    const next = () => void (batch === this.#removalBatches && this.logRemovedKeys(runningLogs));
    let unanswered = commands.length;
    const sink = {
      replied: () => void (--unanswered === 0 && hasMore && runningLogs.node.after(SLICE_MS, next)),
      failed() {},
    };
    for (const [key, command] of commands) this.#router.submit(logOf(key), command, 0, sink);
  }
}
