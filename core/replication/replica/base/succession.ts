/** Which replicas should lead, according to the table of health. Which ones may lead is decided in best_log.ts. */
import type { LogSummary } from "../../messages/messages.ts";
import type { SharedReplica } from "./shared.ts";

/** An unhealthy primary that has led for this long hands over even to a replica on probation. */
export const PATIENCE_MS = 45_000;

/** True if the peer hasn't failed recently, and reaches all replicas that this node reaches. */
export function isTrusted(peer: number, { node, peers }: SharedReplica): boolean {
  const { health } = node;
  if (peer === node.self) return true;
  return !node.isDown(peer) && !health.isOnProbation(peer) &&
    peers.every((other) => node.isDown(other) || health.isOnProbation(other) || health.areConnected(peer, other));
}

/**
 * True if an unhealthy primary that has led for `ledMs` should hand over to this fit peer. The waits limit the
 * elections if it wins them after all, or if the load makes every primary unhealthy.
 */
export function mayRelieve(peer: number, ledMs: number, replica: SharedReplica): boolean {
  const { node } = replica;
  return !node.isDown(peer) && ledMs > (isTrusted(peer, replica) ? node.timings.primaryTimeout : PATIENCE_MS);
}

/**
 * True if a majority of the replicas, this one among them, have bad links to the primary and good ones to this node.
 * The primary then resigns, but that message has to pass the same links.
 */
export function isAbandoned(primary: number, replica: SharedReplica): boolean {
  const { node, node: { health, self }, peers, majority, log, coordinator: { statuses } } = replica;
  if (!health.reportsBadLink(self, primary) || !log.canVote || replica.isUnfit) return false;
  const agrees = (peer: number) =>
    peer !== primary && !node.isDown(peer) && statuses.canVote(peer) && !health.isOnProbation(peer) &&
    health.reportsBadLink(peer, primary) && !health.reportsBadLink(peer, self) && !health.reportsBadLink(self, peer);
  return 1 + peers.filter(agrees).length >= majority;
}

/** A fit follower that reaches several replicas which get no entries from this primary; undefined if there is none. */
export function betterConnected(replica: SharedReplica): number | undefined {
  const { node: { health }, peers, isPrimary, coordinator: { statuses } } = replica;
  if (!isPrimary || peers.length < 3) return undefined;
  return peers.find((peer) =>
    peers.filter((other) => health.bridges(peer, other)).length > 1 && statuses.isFit(peer) && isTrusted(peer, replica)
  );
}

/** The order in which replicas with equally good logs win. A primary stays unless the preferred one can replace it. */
export function inOrderOfPreference(preferred: number, replica: SharedReplica): number[] {
  const { node, isPrimary, replicaSet: { replicas } } = replica;
  const all = [...new Set([betterConnected(replica) ?? preferred, ...isPrimary ? [node.self] : [], ...replicas])];
  return [...new Set([...all.filter((peer) => isTrusted(peer, replica)), ...all])];
}

/**
 * Removes the promises of replicas that couldn't serve, if the others' votes are a majority. That is as safe as if
 * those replicas hadn't answered.
 */
export function dropCutOff(promises: Map<number, LogSummary>, { node, majority }: SharedReplica): void {
  const able = new Map([...promises].filter(([peer, { isCutOff }]) => !isCutOff && !node.health.isShaky(peer)));
  if ([...able.values()].filter(({ canVote }) => canVote).length < majority) return;
  for (const peer of promises.keys()) if (!able.has(peer)) promises.delete(peer);
}

/** True if a candidate is refused because its link is shaky, and there are enough voters without it. */
export function isShunned(candidate: number, { node, peers, majority, log, coordinator }: SharedReplica): boolean {
  const isSound = (peer: number) =>
    !node.isDown(peer) && !node.health.isShaky(peer) && coordinator.statuses.canVote(peer);
  return node.health.isShaky(candidate) && peers.filter(isSound).length + Number(log.canVote) >= majority;
}
