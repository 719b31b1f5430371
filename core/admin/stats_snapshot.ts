/** What the fields of the statistics are computed from. Sums over peers and connections are made once per snapshot. */
import type { Command, StatsGroup } from "../pipeline/request.ts";
import { sumQueues } from "../stats/upstream_stats.ts";
import type { AdminNode } from "./admin_node.ts";

export type StatsSnapshot = Readonly<ReturnType<typeof takeSnapshot>>;

export function takeSnapshot(node: AdminNode) {
  const { dataStore, peers, parts: { protocol } } = node;
  return {
    node,
    /** The time of the snapshot, in wall-clock ms. */
    now: node.clock.wall(),
    measures: node.metrics.measures,
    memory: node.processInfo.memory(),
    /** Requests from clients, and from peers. */
    clients: node.metrics.stats,
    inboundPeers: node.metrics.peerStats,
    inboundPeerQueues: sumQueues(node.ports.inboundPeers().map((peer) => peer.queues())),
    /** Requests to the datastore. */
    datastore: dataStore.stats,
    datastoreQueues: node.localStore.queues(),
    /** Requests to peers of this datacenter, and to peers of others. */
    peers: peers.totals(true),
    peerQueues: peers.queues(true),
    remotePeers: peers.totals(false),
    remotePeerQueues: peers.queues(false),
    /** The state of the replication logs; undefined while there are none. */
    logs: node.logs.report(),
    /** Commands that the datastore received; for `ping`, those that this node answered. 0 with Memcached. */
    countCommands(group: CommandGroup): number {
      if (protocol.name !== "redis") return 0;
      const counts = group === "ping" ? node.coordinator.commandCounts : dataStore.stats.byCommand;
      return countGroup(group, protocol.commands, counts);
    },
  };
}

export type CommandGroup = StatsGroup | "other";

/**
 * Sum of `counts`, which is indexed by command id, over the commands of a group. C Dynomite counts some commands in
 * surprising groups (INCRBY and most list commands in `other`, set commands in `set`); here each command is in the group
 * of its name or data type.
 */
export function countGroup(group: CommandGroup, commands: readonly Command[], counts: Float64Array): number {
  let sum = 0;
  for (const { id, groups = [] } of commands) {
    if (group === "other" ? groups.length === 0 : groups.includes(group)) sum += counts[id]!;
  }
  return sum;
}
