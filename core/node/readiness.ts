/**
 * Two checks for operators and orchestrators: whether this node is ready, and whether it is safe to stop. A rolling
 * restart that waits for either check never stops the last complete replica of a key. `awaitOtherReplica` handles a
 * shutdown that happens regardless. service_level.ts excuses the problems that all nodes have.
 */
import { amount } from "../lib/amounts.ts";
import { Consistency, majority } from "../pipeline/consistency.ts";
import type { DataStore } from "../contracts/datastore.ts";
import type { HomeRule } from "../contracts/homes.ts";
import type { NodeState } from "../contracts/node_state.ts";
import type { ClientProblem, NodeView } from "../frontend/node_view.ts";
import { describeOutage } from "../contracts/outage.ts";
import type { Replica } from "../contracts/replica.ts";
import type { Replication } from "../replication/replication.ts";
import type { DatacenterFigures } from "../reports/datacenter_status.ts";
import type { Topology } from "../ring/topology.ts";
import { sleep } from "../system/clock.ts";

export interface ReadinessNode extends Pick<NodeView, "ring" | "levels" | "clock" | "logger"> {
  readonly ports: { readonly serving: boolean };
  readonly states: { readonly own: NodeState; readonly fillProblem?: string | undefined };
  readonly dataStore: Pick<DataStore, "name" | "up" | "outage" | "keyCount" | "isVolatile">;
  readonly insight: { findClientProblems(): readonly ClientProblem[] };
  readonly coordinator: { readonly cluster: { readonly topology: Topology; readonly replicas: readonly Replica[] } };
  readonly logs: Pick<Replication, "hasLogs" | "formation" | "ring" | "members" | "status" | "resyncThrottle">;
  readonly homes: { readonly rules: readonly HomeRule[] };
  readonly datacenters: { readonly figures: readonly DatacenterFigures[] };
  readonly resting: { has(datacenter: string): boolean; isReachable(datacenter: string): boolean };
}

const CHECK_MS = 20;
/** A datacenter with clients always has writes in flight. A clean stop sends a backlog below both limits at once. */
const IN_FLIGHT = { ms: 1_000, bytes: 2 ** 17 };

/** Why the node isn't ready; undefined if its replicas are complete and it serves all kinds of request for all keys. */
export function whyNotReady(node: ReadinessNode): string | undefined {
  const { ports: { serving }, states: { own: state }, dataStore, ring: { clientOutage }, logs } = node;
  if (!serving) return "the client port is closed: the node is starting or stopping";
  if (state === "RESUMING" && node.states.fillProblem !== undefined) return node.states.fillProblem;
  if (state !== "NORMAL") return `the state is ${state}; only a node in state NORMAL serves all requests`;
  if (logs.members.isCandidate) {
    return "this node doesn't have the data of the member it replaces, and isn't admitted yet; see dynomite status";
  }
  if (!dataStore.up) return `the datastore ${dataStore.name} is down`;
  if (dataStore.outage !== undefined) return `the datastore ${dataStore.name} ${describeOutage(dataStore.outage)}`;
  if (clientOutage !== undefined) return `this node ${describeOutage(clientOutage)}`;
  const [problem] = node.insight.findClientProblems();
  if (problem !== undefined) {
    const { what, isForAllKeys, reason, remedy } = problem;
    return `${what}${isForAllKeys ? "" : " of some keys"} fail: ${reason}${remedy === undefined ? "" : `. ${remedy}`}`;
  }
  const { ownFault } = logs.status;
  if (ownFault !== undefined) return `this node ${ownFault.text}`;
  if (!logs.status.hasCaughtUp) {
    return logs.hasLogs
      ? "the replicas of this node are catching up"
      : "no other node has answered yet, so this node may be missing keys that they have";
  }
  const { whyUnformed } = logs.formation;
  if (whyUnformed !== undefined) return `transactions don't work yet: ${whyUnformed}`;
  return logs.ring.isJoining ? "this node is joining the ring, and owns no keys yet" : undefined;
}

/** Why the node shouldn't be stopped now; undefined if the others can serve all its keys at its consistency levels. */
export function whyNotSafeToStop(node: ReadinessNode): string | undefined {
  const { logs, dataStore, homes, resting, coordinator: { cluster: { topology } } } = node;
  const { datacenter } = topology.local;
  const isOnlyNode = topology.localRacks.every(({ nodes }) => nodes.every((other) => other === topology.local));
  const isDrained = resting.has(datacenter) && !homes.rules.some(({ home }) => home === datacenter);
  // Without this node, its datacenter has no clients either.
  const mayEndDatacenter = isOnlyNode || isDrained;
  for (
    const { complete, voters, healthy, total, isCompleteElsewhere } of logs.hasLogs
      ? logs.status.copies
      : copiesWithoutLogs(node)
  ) {
    if (mayEndDatacenter && isCompleteElsewhere) continue;
    if (complete === 0) {
      const result = dataStore.isVolatile && !isCompleteElsewhere ? "lost" : "unavailable";
      return `no other node of this datacenter is up with a complete replica of some keys, so they would be ${result}`;
    }
    if (needsMajority(node) && voters < majority(total)) {
      return `a quorum needs ${majority(total)} of ${total} replicas, and only ${voters} would be up and complete`;
    }
    if (needsMajority(node) && healthy < majority(total)) {
      return `a quorum needs ${
        majority(total)
      } of ${total} replicas, and only ${healthy} would be healthy and connected`;
    }
  }
  if (logs.hasLogs && mayEndDatacenter) return describeUnsent(node, isOnlyNode);
  const isLeaderless = !logs.hasLogs && topology.local.tokens.length > 0;
  return isLeaderless && dataStore.isVolatile && dataStore.keyCount?.() !== 0
    ? "its keys are in memory, and without a replication log nothing copies them back after a restart"
    : undefined;
}
/** Describes a reachable datacenter that lacks writes of this one. */
function describeUnsent({ datacenters, resting, logs }: ReadinessNode, isOnlyNode: boolean): string | undefined {
  for (const { name, unsent } of datacenters.figures.filter(({ name }) => resting.isReachable(name))) {
    const { writes = 0, ms = 0, bytes = 0, streams = 0 } = unsent ?? {};
    if (ms >= IN_FLIGHT.ms || bytes >= IN_FLIGHT.bytes) {
      return `${name} still lacks ${amount(writes, "write")} of this datacenter`;
    }
    // A drained datacenter loses its primaries while its nodes stop.
    if (isOnlyNode && streams < logs.status.logCount) return `${name} hasn't confirmed yet which writes it has`;
  }
  return undefined;
}
/** Without a replication log, a replica that is up counts as complete. */
function copiesWithoutLogs({ coordinator: { cluster: { topology, replicas } } }: ReadinessNode) {
  const serves = (index: number) => index !== 0 && replicas[index]!.up && replicas[index]!.outage === undefined;
  return topology.replicaSets.replicaSets.filter(({ local }) => local.includes(0)).map(({ local, remote }) => ({
    complete: local.filter(serves).length,
    voters: local.filter(serves).length,
    healthy: local.filter(serves).length,
    total: local.length,
    isCompleteElsewhere: remote.flat().some(serves),
  }));
}

function needsMajority({ levels }: ReadinessNode): boolean {
  return levels.read !== Consistency.One || levels.write !== Consistency.One;
}

/**
 * To be called when the node is told to stop. If the node is the last complete replica of keys that are only in memory,
 * settles when another replica is complete, when no live replica could become complete, or after `limitMs`.
 */
export async function awaitOtherReplica(node: ReadinessNode, limitMs: number): Promise<void> {
  const { logs, dataStore, logger } = node;
  const lastCopies = () =>
    logs.status.copies.filter(({ isOwnComplete, complete, isCompleteElsewhere }) =>
      isOwnComplete && complete === 0 && !isCompleteElsewhere
    );
  if (!dataStore.isVolatile || dataStore.keyCount?.() === 0 || lastCopies().length === 0) return;
  const isOver = () => !lastCopies().some(({ hasReceiver }) => hasReceiver);
  if (!isOver()) {
    logger.warn(
      "this node has the last complete replica of its keys, in memory; it stops when another node has them, " +
        "or after {seconds} s",
      { seconds: limitMs / 1000 },
    );
    logs.resyncThrottle.removeLimit();
    await until(node, isOver, limitMs);
  }
  if (lastCopies().length === 0) logger.notice("another node has a complete replica now", {});
  else logger.error("data loss on shutdown: some keys are only in memory, and have no other complete replica", {});
}

/**
 * To be called when the clients are closed. Settles when writes that only this node has in memory have been replicated.
 */
export async function flushWrites(node: ReadinessNode, limitMs: number): Promise<void> {
  if (node.dataStore.isVolatile) await until(node, node.logs.status.markWrites(), limitMs);
}

async function until({ clock }: ReadinessNode, isDone: () => boolean, limitMs: number): Promise<void> {
  for (const end = clock.now() + limitMs; !isDone() && clock.now() < end;) {
    await sleep(CHECK_MS, clock);
  }
}
