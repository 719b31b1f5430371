/** A single rack has no logs, because it is faster without. It starts them when a request has keys of several nodes. */
import { Failure, FailureKind } from "../../reply.ts";
import { sleep } from "../../system/clock.ts";
import { differentOwners } from "../planner.ts";
import { findLockRefusal, type SpanParts } from "./ranges.ts";

const CHECK_MS = 5;
const WAIT_MS_MAX = 5_000;

/** Settles when the logs take requests, or with the reason why they don't. */
export async function untilLogs({ router, clock, cluster }: SpanParts): Promise<Failure | undefined> {
  for (const deadline = clock.now() + WAIT_MS_MAX;; await sleep(CHECK_MS, clock)) {
    if (!router.canHandOver) return differentOwners;
    const refusal = findLockRefusal(router);
    if (refusal !== undefined) return refusal;
    if (cluster().logs.length > 0 && !router.hasPausedClients) return undefined;
    router.askForLogs();
    if (clock.now() < deadline) continue;
    const reason = router.obstacle ?? "they aren't all ready";
    const text = `The first request with keys of several nodes needs all nodes of the rack, but ${reason}`;
    return new Failure(FailureKind.State, "Dynomite", text, undefined, true);
  }
}
