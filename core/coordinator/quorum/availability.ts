/**
 * Determines which kinds of requests a node can't serve, for health checks. With a replica down, another one answers,
 * so a kind of request counts as unavailable only if it would fail for every key: too few replicas can serve it at the
 * node's consistency level.
 */
import { Consistency, type Levels, majority } from "../../pipeline/consistency.ts";
import { Kinds } from "../../contracts/node_state.ts";
import type { Outage } from "../../contracts/outage.ts";
import type { Replica } from "../../contracts/replica.ts";
import { Failure, FailureKind } from "../../pipeline/reply.ts";
import type { ReplicaSet } from "../../ring/replica_set.ts";
import { ReplicaFailures } from "../../replication/requests/replica_failures.ts";

/**
 * Returns the kinds of requests that fail for every key, with the failure of a read if reads fail. Node numbers are
 * indexes into `replicas`. With `hasLogs`, replicas in other datacenters don't count.
 */
export function findClientOutage(
  replicaSets: readonly ReplicaSet[],
  replicas: readonly Replica[],
  levels: Levels,
  hasLogs: boolean,
): Outage | undefined {
  if (hasLogs) replicaSets = replicaSets.map((replicaSet) => ({ ...replicaSet, nearest: replicaSet.local }));
  const reads = commonFailure(replicaSets, replicas, Kinds.Reads, levels.read);
  const writes = commonFailure(replicaSets, replicas, Kinds.Writes, levels.write);
  if (reads !== undefined) return { kinds: writes === undefined ? Kinds.Reads : Kinds.All, failure: reads };
  return writes && { kinds: Kinds.Writes, failure: writes };
}

/** How requests fail if they fail for every key. */
function commonFailure(
  replicaSets: readonly ReplicaSet[],
  replicas: readonly Replica[],
  kind: Kinds,
  level: Consistency,
): Failure | undefined {
  let first: Failure | undefined;
  for (const replicaSet of replicaSets) {
    const failure = failureAt(replicaSet, replicas, kind, level);
    if (failure === undefined) return undefined;
    first ??= failure;
  }
  return first;
}

/** Why requests of a kind, `Reads` or `Writes`, fail now for the keys of a shard; undefined if they don't. */
export function failureAt(
  { local, remote, nearest }: ReplicaSet,
  replicas: readonly Pick<Replica, "name" | "rack" | "up" | "outage">[],
  kind: Kinds,
  level: Consistency,
): Failure | undefined {
  const groups = level === Consistency.One
    ? [nearest]
    : level === Consistency.EachSafeQuorum
    ? [local, ...remote]
    : [local];
  for (const nodes of groups) {
    const needed = level === Consistency.One ? 1 : majority(nodes.length);
    const failures = new ReplicaFailures();
    for (const node of nodes) {
      const { name, up, outage } = replicas[node]!;
      if (outage !== undefined && (outage.kinds & kind) !== 0) failures.add(replicas[node]!, outage.failure);
      else if (!up) {
        failures.add(replicas[node]!, new Failure(FailureKind.NotConnected, "Dynomite", `${name} is down`));
      }
    }
    if (nodes.length - failures.count >= needed) continue;
    if (nodes.length === 0) return noOwner;
    return failures.explain({ isWrite: kind === Kinds.Writes, needed, total: nodes.length }, "can serve");
  }
  return undefined;
}

/** No replica has the key. */
export const noOwner = new Failure(FailureKind.NotConnected, "Dynomite", "No node owns any token");
