/** Waits until one datacenter has the writes of another, by the answers of their primaries to fences. */
import { CommandKind, emptyCommand, type EntryId } from "../effects/effect.ts";
import { Consistency } from "../pipeline/consistency.ts";
import { Failure, FailureKind } from "../pipeline/reply.ts";
import { VersionVector } from "../replication/log/version_vector.ts";
import { type FenceReport, readFence } from "../replication/replica/primary/home_fence.ts";
import { sleep } from "../system/clock.ts";
import type { LogRouter } from "./log_router.ts";
import type { SpanParts } from "./spanning/ranges.ts";

const FENCE = emptyCommand(CommandKind.Fence);
const PAUSE_MS_MAX = 64;
const WAIT_MS_MAX = 60_000;
/** A write leaves its primary together with its reply, so it is rarely this far behind. */
const OWN_WRITE_PAUSE_MS = 16;

const late = new Failure(FailureKind.Timeout, "Dynomite", "the replication between the datacenters lags");
/** How a fence fails if a ring change replaces its log, before or after it was sent. */
const endsWithLog: ReadonlySet<FailureKind> = new Set([FailureKind.NotConnected, FailureKind.Disconnected]);

type ArrivalParts = Pick<SpanParts, "clock" | "cluster" | "limitMs">;

/** Asks the primary of a log which entries a majority of its datacenter has. */
export function fence(router: Pick<LogRouter, "submit">, log: number): Promise<FenceReport | Failure> {
  return new Promise((resolve) =>
    router.submit(log, FENCE, Consistency.Quorum, { replied: (reply) => resolve(readFence(reply)), failed: resolve })
  );
}

/**
 * Resolves when the datacenter of `to` has committed the writes to these logs that the datacenter of `from` had
 * acknowledged, or with the failure. Waiting only for this node's `own writes` saves asking `from`.
 */
export async function awaitArrival(
  parts: ArrivalParts,
  from: LogRouter,
  to: LogRouter,
  logs: readonly number[],
  extent: "all writes" | "own writes" = "all writes",
): Promise<Failure | undefined> {
  const { clock, cluster } = parts;
  const deadline = clock.now() + Math.min(parts.limitMs(), WAIT_MS_MAX);
  const awaitLog = async (log: number): Promise<Failure | undefined> => {
    const last = extent === "own writes" ? from.lastWriteTo!(log) : undefined;
    let goal: readonly EntryId[] | undefined = last && [last];
    for (let pauseMs = 1; cluster().logs.includes(log); pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      // After a failover, the last write can have an id that only its own datacenter knows.
      if (last !== undefined && pauseMs === OWN_WRITE_PAUSE_MS) goal = undefined;
      const source: FenceReport | Failure | undefined = goal === undefined ? await fence(from, log) : undefined;
      if (!(source instanceof Failure)) goal ??= source!.own;
      const report = source instanceof Failure ? source : await fence(to, log);
      if (report instanceof Failure && !endsWithLog.has(report.kind)) return report;
      const merged = new VersionVector(report instanceof Failure ? [] : report.merged);
      if (!(report instanceof Failure) && goal!.every((id) => merged.has(id))) return undefined;
      if (clock.now() > deadline) return report instanceof Failure ? report : late;
      await sleep(pauseMs, clock);
    }
    return await awaitArrival(parts, from, to, cluster().logs);
  };
  return (await Promise.all(logs.map(awaitLog))).find((failure) => failure !== undefined);
}
