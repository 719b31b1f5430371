/**
 * Cross-shard requests need replication logs, even in a single rack, and need all reads to go to the primaries, which
 * alone know the locks. Both are expensive, so a datacenter enables them only while it receives such requests.
 */
import { Failure, FailureKind } from "../../pipeline/reply.ts";
import { sleep } from "../../system/clock.ts";
import { isUnready } from "../cluster_view.ts";
import { differentOwners } from "../planner.ts";
import { findLockRefusal, type SpanParts } from "./ranges.ts";

export const CHECK_MS = 2;
const WAIT_MS_MAX = 5_000;

/** Resolves when a cross-shard request can start, or with the reason why it can't. */
export async function untilReady(
  { router, clock, cluster }: SpanParts,
  runsAtCoordinator = false,
): Promise<Failure | undefined> {
  for (const deadline = clock.now() + WAIT_MS_MAX;; await sleep(CHECK_MS, clock)) {
    if (cluster().logs.length === 0 && !router.canHandOver) return differentOwners;
    const refusal = findLockRefusal(router);
    if (refusal !== undefined) return refusal;
    if (!isUnready(cluster(), runsAtCoordinator) && !router.hasPausedClients) return undefined;
    router.noteSpanning();
    if (clock.now() < deadline) continue;
    const reason = router.blockedReason ?? "they aren't all ready";
    const text = runsAtCoordinator && cluster().keyspace === "coming"
      ? `The request may use any key, so the nodes first move all keys to their shards, but ${router.keyspaceBlockedReason}`
      : `The first cross-shard request needs all nodes of the rack, but ${reason}`;
    return new Failure(FailureKind.State, "Dynomite", text, undefined, true);
  }
}

/** Resolves when no ring change pauses the clients. A request that was sent meanwhile would fail when its log ends. */
export async function untilResumed({ router, clock }: SpanParts, isAbandoned: () => boolean): Promise<void> {
  while (router.hasPausedClients && !isAbandoned()) await sleep(CHECK_MS, clock);
}
