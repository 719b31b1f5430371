/** Samples a node's counters and gauges for its history (stats/history.ts). */
import type { Protocol } from "../frontend/protocol.ts";
import { Routing } from "../pipeline/request.ts";
import type { NodeReport } from "../reports/node_report.ts";
import type { NodeView } from "../frontend/node_view.ts";
import type { Activity } from "../stats/history.ts";
import { type QueueGauges, sumQueues } from "../stats/upstream_stats.ts";

interface ActiveNode extends Pick<NodeView, "metrics" | "processInfo"> {
  readonly localStore: { queues(): QueueGauges };
  readonly peers: {
    queues(sameDatacenter: boolean): QueueGauges;
    list(): readonly { readonly up: boolean; readonly report: NodeReport | undefined }[];
  };
  readonly ports: { inboundPeers(): readonly { queues(): QueueGauges }[] };
}

interface WorkingNode {
  readonly parts: { readonly protocol: Pick<Protocol, "commands"> };
  readonly coordinator: { readonly commandCounts: Float64Array };
  readonly logs: { readonly status: { readonly work: number } };
}

/**
 * A number that changes whenever the node works for a client, as its coordinator or as a replica. Commands that the
 * node answers itself don't count, because monitors send `PING` and `INFO` at all times.
 */
export function countClientWork({ parts, coordinator: { commandCounts }, logs }: WorkingNode): number {
  const commands = parts.protocol.commands.filter(({ routing }) => routing !== Routing.Local);
  return commands.reduce((sum, { id }) => sum + commandCounts[id]!, logs.status.work);
}

export function readActivity(node: ActiveNode): Activity {
  const { metrics: { stats, measures }, processInfo, localStore, peers } = node;
  const countQueued = ({ in_queue, out_queue }: QueueGauges) => in_queue + out_queue;
  const reports = peers.list().filter(({ up }) => up).map(({ report }) => report);
  const sumOf = (name: "requests" | "errors") => reports.reduce((sum, report) => sum + (report?.[name] ?? 0), 0);
  return {
    counters: {
      requests: stats.client_requests,
      reads: stats.client_read_requests,
      writes: stats.client_write_requests,
      errors: measures.clients.failureCount,
      missed_writes: stats.missed_writes,
      received_bytes: stats.bytes_in,
      sent_bytes: stats.bytes_out,
    },
    gauges: {
      cluster_requests: sumOf("requests"),
      cluster_errors: sumOf("errors"),
      cluster_p99: Math.max(0, ...reports.map((report) => report?.p99 ?? 0)),
      clients: stats.client_connections,
      resident_bytes: processInfo.memory().rssBytes,
      datastore_queue: countQueued(localStore.queues()),
      local_peer_queue: countQueued(peers.queues(true)),
      remote_peer_queue: countQueued(peers.queues(false)),
      inbound_peer_queue: countQueued(sumQueues(node.ports.inboundPeers().map((peer) => peer.queues()))),
    },
  };
}
