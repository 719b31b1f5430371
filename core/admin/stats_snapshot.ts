/** What the fields of the statistics are computed from. Sums over peers and connections are made once per snapshot. */
import type { LogReport } from "../node_view.ts";
import type { Command, StatsGroup } from "../request.ts";
import type { ProcessInfo } from "../system/process_info.ts";
import type { Measures } from "../stats/measures.ts";
import type { Stats } from "../stats/stats.ts";
import { type DatastoreStats, type QueueGauges, sumQueues, type UpstreamStats } from "../stats/upstream_stats.ts";
import type { AdminNode } from "./admin_node.ts";

export interface StatsSnapshot {
  readonly node: AdminNode;
  /** Wall-clock ms. */
  readonly now: number;
  readonly measures: Measures;
  readonly memory: ReturnType<ProcessInfo["memory"]>;
  /** Requests from clients, and from peers. */
  readonly clients: Stats;
  readonly inboundPeers: Stats;
  readonly inboundPeerQueues: QueueGauges;
  /** Requests to the datastore. */
  readonly datastore: DatastoreStats;
  readonly datastoreQueues: QueueGauges;
  /** Requests to peers of this datacenter, and to peers of others. */
  readonly peers: UpstreamStats;
  readonly peerQueues: QueueGauges;
  readonly remotePeers: UpstreamStats;
  readonly remotePeerQueues: QueueGauges;
  /** Undefined while no replicas share a log. */
  readonly logs: LogReport | undefined;
  /** Commands that the datastore got; for `ping`, those that this node answered. 0 with Memcached. */
  countCommands(group: CommandGroup): number;
}

export function takeSnapshot(node: AdminNode): StatsSnapshot {
  const { dataStore, peers, parts: { protocol } } = node;
  return {
    node,
    now: node.clock.wall(),
    measures: node.measures,
    memory: node.processInfo.memory(),
    clients: node.stats,
    inboundPeers: node.peerStats,
    inboundPeerQueues: sumQueues(node.inboundPeers().map((peer) => peer.queues())),
    datastore: dataStore.stats,
    datastoreQueues: node.localStore.queues(),
    peers: peers.totals(true),
    peerQueues: peers.queues(true),
    remotePeers: peers.totals(false),
    remotePeerQueues: peers.queues(false),
    logs: node.logs.report(),
    countCommands: (group) => {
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
