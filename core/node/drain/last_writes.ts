/**
 * Delays a clean stop until the other datacenters have this one's writes. A primary can send them only while its shard
 * has a majority, so a node waits if that majority ends with it, whether it is the primary or not.
 *
 * Each node marks itself as stopping before it asks the others. So of two nodes that stop at once, at least one knows
 * of the other.
 */
import type { Activity } from "../../contracts/resting.ts";
import { amount } from "../../lib/amounts.ts";
import { majority } from "../../pipeline/consistency.ts";
import type { Topology } from "../../ring/topology.ts";
import { type Clock, sleep } from "../../system/clock.ts";
import type { Logger } from "../../system/logger.ts";
import { addressOf } from "../../system/transport.ts";
import type { Resting } from "./resting.ts";

const CHECK_MS = 50;
/** Writes up to this long after the stop are awaited too, because timestamps can be ahead of this node's clock. */
const MARGIN_MS = 1_000;
/** The longest wait for a primary that knows what the others lack. That outlasts an election. */
const ELECTION_MS = 5_000;
/** A shorter wait isn't logged. */
const SILENT_MS = 1_000;

export interface StopView {
  /** The time since this node has closed its clients. */
  readonly elapsedMs: number;
  /** For each shard of this node: its replicas in this datacenter. One that doesn't answer is undefined. */
  readonly shards: readonly (readonly (Pick<Activity, "isStopping"> | undefined)[])[];
  /** What each other datacenter lacks. It isn't known while a primary or its connection is missing. */
  readonly others: readonly {
    readonly name: string;
    readonly isReachable: boolean;
    readonly isKnown: boolean;
    readonly writes: number;
    readonly ms: number;
  }[];
}
export interface StopVerdict {
  readonly mustWait: boolean;
  /** The datacenters that lack writes which no remaining node could send. */
  readonly lacking: StopView["others"];
}

export function judgeStop({ elapsedMs, shards, others }: StopView): StopVerdict {
  const haveMajority = (counts: (replica: StopView["shards"][number][number]) => boolean) =>
    shards.every((replicas) => replicas.filter(counts).length >= majority(replicas.length));
  if (haveMajority((replica) => replica?.isStopping === false)) return { mustWait: false, lacking: [] };
  const lacking = others.filter(({ writes, ms }) => writes > 0 && ms >= elapsedMs - MARGIN_MS);
  if (lacking.some(({ isReachable }) => isReachable)) return { mustWait: true, lacking };
  const mayElect = elapsedMs < ELECTION_MS && haveMajority((replica) => replica !== undefined);
  return { mustWait: mayElect && others.some(({ isReachable, isKnown }) => isReachable && !isKnown), lacking };
}

export interface StoppingNode {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly topology: Topology;
  readonly dataStore: { readonly isVolatile?: boolean | undefined };
  readonly logs: { readonly hasLogs: boolean; readonly status: { readonly logCount: number } };
  readonly resting: Pick<Resting, "datacenters" | "isReachable" | "askActivity">;
}

/** To be called when the clients are closed. Settles after `limitMs` at the latest, and logs what is left. */
export async function awaitOtherDatacenters(node: StoppingNode, limitMs: number): Promise<void> {
  const { clock, logger, logs, resting, dataStore } = node;
  if (!logs.hasLogs || resting.datacenters.length < 2) return;
  const describe = ({ lacking }: StopVerdict) =>
    lacking.map(({ name, writes }) => `${name} lacks ${amount(writes, "write")}`).join(" and ");
  const since = clock.now();
  let verdict = judgeStop(await viewOf(node, 0));
  let hasLogged = false;
  while (verdict.mustWait && clock.now() - since < limitMs) {
    if (!hasLogged && verdict.lacking.length > 0 && clock.now() - since >= SILENT_MS) {
      hasLogged = true;
      logger.notice("waiting up to {seconds} s before stopping: {lacking}", {
        seconds: Math.round(limitMs / 1000),
        lacking: describe(verdict),
      });
    }
    await sleep(CHECK_MS, clock);
    verdict = judgeStop(await viewOf(node, clock.now() - since));
  }
  if (verdict.lacking.length === 0) return;
  const outcome = dataStore.isVolatile
    ? "this node keeps nothing on disk"
    : "sending resumes when this datacenter runs again";
  logger.warn("stopping although {lacking}; {outcome}", { lacking: describe(verdict), outcome });
}

async function viewOf({ topology, logs, resting }: StoppingNode, elapsedMs: number): Promise<StopView> {
  const { local: { datacenter: own }, nodes, replicaSets: { replicaSets } } = topology;
  const activity = await resting.askActivity(own);
  const unsent = [...activity.values()].flatMap((one) => one?.unsent ?? []);
  return {
    elapsedMs,
    shards: replicaSets.filter(({ local }) => local.includes(0))
      .map(({ local }) => local.map((index) => activity.get(addressOf(nodes[index]!)))),
    others: resting.datacenters.filter((name) => name !== own).map((name) => {
      const parts = unsent.filter(({ datacenter }) => datacenter === name);
      return {
        name,
        isReachable: resting.isReachable(name),
        isKnown: parts.reduce((sum, { streams }) => sum + streams, 0) >= logs.status.logCount,
        writes: parts.reduce((sum, { writes }) => sum + writes, 0),
        ms: Math.max(0, ...parts.map(({ ms }) => ms)),
      };
    }),
  };
}
