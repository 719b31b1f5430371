/** The errors that clients receive when a request to a replication log fails. */
import { takeOverCommand } from "../../contracts/advised_successor.ts";
import { describeKeys, type HomeRule } from "../../contracts/homes.ts";
import { Consistency, majority } from "../../pipeline/consistency.ts";
import { type ClientCommand, CommandKind, NO_CLIENT } from "../../effects/effect.ts";
import { Failure, FailureKind } from "../../pipeline/reply.ts";
import { FULL_BACKLOG_REMEDY } from "../../reports/datacenter_status.ts";
import type { LogNode } from "../replica/base/log_node.ts";
import type { LogReplicaSet } from "../cluster/log_types.ts";
import { describeReplica, isDown, ReplicaFailures } from "./replica_failures.ts";

export const noLog = new Failure(
  FailureKind.NotConnected,
  "Dynomite",
  "The ring changed before the request was sent; it was not done",
);
export const frozen = new Failure(
  FailureKind.NotConnected,
  "Dynomite",
  "The ring may be changing, and too few nodes are reachable to decide it; the request was not executed",
);
export const forgotten = new Failure(
  FailureKind.Timeout,
  "Dynomite",
  "The reply was lost, and the replication log is too short to tell whether the write was executed",
);
export const cutOff = new Failure(
  FailureKind.NotConnected,
  "Dynomite",
  "This node's replica lacks the latest writes, because it can't reach the primary",
);
export const stopped = new Failure(
  FailureKind.Disconnected,
  "Dynomite",
  "The node is stopping, or the ring has changed; a write may have been done",
);

/**
 * The error for a request whose key stayed locked for too long. `wasSent` is true if an earlier attempt may have been
 * executed.
 */
export function locked(wasSent: boolean): Failure {
  const text = "A key is locked by a transaction whose other keys are unavailable";
  return wasSent
    ? new Failure(FailureKind.Timeout, "Dynomite", text + UNKNOWN)
    : new Failure(FailureKind.State, "Dynomite", `${text}; the request was not executed`, LOCKED_ACTION);
}
/** The error for a request that its node sent before it knew of a change of homes. `wasSent` is as for `locked`. */
export function notAtHome(wasSent: boolean): Failure {
  const text = "The home of a key changed while the request was on its way";
  return wasSent
    ? new Failure(FailureKind.Timeout, "Dynomite", text + UNKNOWN)
    : new Failure(FailureKind.State, "Dynomite", `${text}; the request was not executed`, AWAY_ACTION);
}
/** The error for a request at a home that reaches neither successor. `wasSent` is as for `locked`. */
export function isolated(rule: HomeRule, wasSent: boolean): Failure {
  const { keys, home, failover } = rule;
  const text = `Datacenter ${home}, the home of ${describeKeys(keys)}, reaches neither ${
    failover!.successors.join(" nor ")
  }`;
  const remedy = `If both are lost: ${takeOverCommand(home!, home!, rule)}`;
  return wasSent
    ? new Failure(FailureKind.Timeout, "Dynomite", text + UNKNOWN)
    : new Failure(FailureKind.State, "Dynomite", `${text}; the request was not executed. ${remedy}`);
}
/** The error for a write to a merged key that couldn't be kept for another datacenter. `wasSent` is as for `locked`. */
export function backlogFull(wasSent: boolean): Failure {
  const text = "The backlog of writes to merged keys that another datacenter lacks is full";
  return wasSent
    ? new Failure(FailureKind.Timeout, "Dynomite", text + UNKNOWN)
    : new Failure(FailureKind.Storage, "Dynomite", `${text}; the request was not executed. ${FULL_BACKLOG_REMEDY}`);
}
/** The `Failure.action` of a request that wasn't executed because its key has another home. */
export const AWAY_ACTION = "isn't the home of a key";
/** The `Failure.action` of a request that wasn't executed because of a lock. */
export const LOCKED_ACTION = "has locked a key";

/** Details of a request that the primary has rejected before its deadline. */
export interface Refusal {
  /** Replicas that can't serve, even if they are up. */
  readonly unable: readonly number[];
  /** True if an earlier attempt may have been executed. */
  readonly mayHaveRun: boolean;
}

/** The error for a request that timed out or was refused. `primary` is the primary of its key, if known. */
export function failureOf(
  { kind, client }: Pick<ClientCommand, "kind" | "client">,
  level: Consistency,
  { replicas, remote }: LogReplicaSet,
  primary: number | undefined,
  node: Pick<LogNode, "isDown" | "describe">,
  { unable, mayHaveRun }: Refusal,
): Failure {
  const isBarrier = kind === CommandKind.Watch && client === NO_CLIENT;
  const isWrite = kind !== CommandKind.Read && kind !== CommandKind.Lock && !isBarrier;
  const ending = isWrite && mayHaveRun ? UNKNOWN : "";
  const others = Map.groupBy(remote, ({ datacenter }) => datacenter).values().map((all) => all.map(({ peer }) => peer));
  for (const peers of [replicas, ...level === Consistency.EachSafeQuorum ? others : []]) {
    const needed = level === Consistency.One ? 1 : majority(peers.length);
    const failures = new ReplicaFailures();
    for (const peer of peers) {
      if (node.isDown(peer)) failures.add(node.describe(peer), isDown);
      else if (unable.includes(peer)) failures.add(node.describe(peer), isBehind);
    }
    if (peers.length - failures.count >= needed) continue;
    const { kind, source, text, canRetry } = failures.explain({ isWrite, needed, total: peers.length }, "can serve");
    return new Failure(kind, source, text + ending, undefined, canRetry && ending === "");
  }
  const what = isWrite ? "write" : "read";
  const text = primary === undefined
    ? `${what} timed out: its key had no primary in time`
    : `${what} timed out: ${describeReplica(node.describe(primary))}, the primary of its key, did not answer`;
  return new Failure(FailureKind.Timeout, "Dynomite", text + ending, undefined, !mayHaveRun);
}

/** Adds to the failure of a request for another datacenter what an operator can do. */
export function atHome(
  { kind, source, text, action, canRetry }: Failure,
  home: string,
  { mayHaveRun }: Refusal,
): Failure {
  const outcome = text.endsWith(UNKNOWN) || mayHaveRun ? "" : "; the request was not executed";
  const remedy = `If ${home} is lost, dynomite status names the command that moves its keys with --force`;
  return new Failure(
    kind,
    source,
    `In datacenter ${home}, the home of the key: ${text}${outcome}. ${remedy}`,
    action,
    canRetry,
  );
}

const UNKNOWN = "; it may have been done";
/** The failure of a replica that has lost its state, and can't vote yet. */
const isBehind = new Failure(FailureKind.State, "Dynomite", "The replica is catching up", "is catching up");
