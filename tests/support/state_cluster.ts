/** Helpers for tests of node states in a simulated cluster. */
import type { Conf } from "../../conf/options/schema.ts";
import type { NodeState } from "../../core/contracts/node_state.ts";
import type { Node } from "../../core/node/node.ts";
import { type NodeLocation, SimCluster } from "./sim_cluster.ts";

export const INTERVAL_MS = 1000;
export const withGossip: Partial<Conf> = { enableGossip: true, gossipIntervalMs: INTERVAL_MS };

export function nodeOf(cluster: SimCluster, index: number): Node {
  return cluster.nodes[index]!.running.node;
}

/** Starts nodes with gossip, and waits until each knows the state of all others. */
export async function startGossiping(
  locations: readonly NodeLocation[],
  conf: Partial<Conf> = {},
  seed = 1,
): Promise<SimCluster> {
  const cluster = await SimCluster.leaderless(locations, { seed, delayMs: 1, conf: { ...withGossip, ...conf } });
  const all = [...locations.keys()];
  await cluster.clock.until(() => all.every((by) => all.every((of) => stateSeen(cluster, by, of) === "NORMAL")));
  // A state change is sent to all nodes at once only after they have exchanged messages.
  await cluster.clock.until(
    () => all.every((by) => all.every((of) => by === of || nodeOf(cluster, by).parts.gossip?.describe(address(of)))),
  );
  return cluster;
}

function address(index: number): string {
  return `10.0.0.${index + 1}:8101`;
}

/** The state of node `of` as node `by` knows it. */
export function stateSeen(cluster: SimCluster, by: number, of: number): NodeState {
  return nodeOf(cluster, by).states.of(address(of));
}

/** Changes the state of a node, and waits until all others know it. Returns how many ms that took. */
export async function enter(cluster: SimCluster, index: number, state: NodeState): Promise<number> {
  const before = cluster.clock.now();
  const problem = nodeOf(cluster, index).states.set(state);
  if (problem !== undefined) throw new Error(problem);
  const all = [...cluster.nodes.keys()];
  await cluster.clock.until(() => all.every((by) => stateSeen(cluster, by, index) === state));
  return cluster.clock.now() - before;
}

/** The number of requests that `by` has sent to `of` since the last call. */
export function requestsSent(cluster: SimCluster, by: number, of: number): { reads: number; writes: number } {
  const { stats } = nodeOf(cluster, by).peers.find(address(of))!.pool;
  const sent = { reads: stats.read_requests, writes: stats.write_requests };
  Object.assign(stats, { read_requests: 0, write_requests: 0 });
  return sent;
}
