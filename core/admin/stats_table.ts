/**
 * Every field of the statistics. `/info`, `/metrics` (metrics.ts) and `-D` are generated from these tables. Names,
 * order and meaning are C Dynomite's, because its dashboards read them; fields that C Dynomite doesn't have are at the
 * end of each table, marked `added`.
 */
import type { AdminNode } from "./admin_node.ts";
import { logFields } from "./log_fields.ts";
import {
  added,
  counter,
  gauge,
  type HistogramOf,
  max,
  mean,
  percentile,
  queueLength,
  redisRequests,
  type StatField,
  text,
  timestamp,
} from "./stat_field.ts";
import { type StatsSnapshot, takeSnapshot } from "./stats_snapshot.ts";

function countChannels({ node: { pubsub } }: StatsSnapshot): number {
  return pubsub.channels.all.size + pubsub.shardChannels.all.size;
}

const latency: HistogramOf = ({ clients }) => clients.latencyUs;
const payload: HistogramOf = ({ clients }) => clients.writeBytes;

/** The top level of the JSON object: the node, and its latencies and queues. */
export const nodeFields: readonly StatField[] = [
  text("service", "always dynomite", () => "dynomite"),
  text("source", "host name", ({ node }) => node.processInfo.hostname),
  text("version", "version of the program", ({ node }) => node.version),
  gauge("uptime", "seconds since the start", ({ node, now }) => Math.floor((now - node.startedAt) / 1000), "seconds"),
  timestamp(
    "timestamp",
    "time of this snapshot in seconds since epoch",
    ({ now }) => Math.floor(now / 1000),
    "seconds",
  ),
  text("rack", "rack of this node", ({ node }) => node.options.rack),
  text("dc", "datacenter of this node", ({ node }) => node.options.datacenter),
  max("latency_max", "slowest client request in usec, from received to answered", latency),
  percentile(99.9, "latency_999th", "99.9th percentile of client requests in usec", latency),
  percentile(99, "latency_99th", "99th percentile of client requests in usec", latency),
  percentile(95, "latency_95th", "95th percentile of client requests in usec", latency),
  mean("latency_mean", "mean of client requests in usec", latency),
  max("payload_size_max", "largest client write request in bytes", payload, "bytes"),
  percentile(99.9, "payload_size_999th", "99.9th percentile of client write requests in bytes", payload, "bytes"),
  percentile(99, "payload_size_99th", "99th percentile of client write requests in bytes", payload, "bytes"),
  percentile(95, "payload_size_95th", "95th percentile of client write requests in bytes", payload, "bytes"),
  mean("payload_size_mean", "mean of client write requests in bytes", payload, "bytes"),
  mean("average_cross_region_rtt", "mean latency of remote dc peers in usec", (m) => m.remotePeers.latencyUs),
  percentile(99, "99_cross_region_rtt", "99th percentile of remote dc peers in usec", (m) => m.remotePeers.latencyUs),
  mean("average_cross_zone_latency", "mean latency of local dc peers in usec", (m) => m.peers.latencyUs),
  percentile(99, "99_cross_zone_latency", "99th percentile of local dc peers in usec", (m) => m.peers.latencyUs),
  mean("average_server_latency", "mean latency of the datastore in usec", (m) => m.datastore.latencyUs),
  percentile(99, "99_server_latency", "99th percentile of the datastore in usec", (m) => m.datastore.latencyUs),
  mean(
    "average_cross_region_queue_wait",
    "mean time in usec until a request is sent to a remote dc peer",
    (m) => m.remotePeers.queueWaitUs,
  ),
  percentile(
    99,
    "99_cross_region_queue_wait",
    "99th percentile of that time in usec",
    (m) => m.remotePeers.queueWaitUs,
  ),
  mean(
    "average_cross_zone_queue_wait",
    "mean time in usec until a request is sent to a local dc peer",
    (m) => m.peers.queueWaitUs,
  ),
  percentile(99, "99_cross_zone_queue_wait", "99th percentile of that time in usec", (m) => m.peers.queueWaitUs),
  mean(
    "average_server_queue_wait",
    "mean time in usec until a request is sent to the datastore",
    (m) => m.datastore.queueWaitUs,
  ),
  percentile(99, "99_server_queue_wait", "99th percentile of that time in usec", (m) => m.datastore.queueWaitUs),
  queueLength("client_out_queue_99", "unanswered requests of a client", (m) => m.clients.outQueue),
  queueLength("server_in_queue_99", "requests waiting to be sent to the datastore", (m) => m.datastore.inQueue),
  queueLength("server_out_queue_99", "requests sent to the datastore, unanswered", (m) => m.datastore.outQueue),
  queueLength("dnode_client_out_queue_99", "unanswered requests of a dnode client", (m) => m.inboundPeers.outQueue),
  queueLength("peer_in_queue_99", "requests waiting to be sent to a local dc peer", (m) => m.peers.inQueue),
  queueLength("peer_out_queue_99", "requests sent to a local dc peer, unanswered", (m) => m.peers.outQueue),
  queueLength(
    "remote_peer_out_queue_99",
    "requests sent to a remote dc peer, unanswered",
    (m) => m.remotePeers.outQueue,
  ),
  queueLength(
    "remote_peer_in_queue_99",
    "requests waiting to be sent to a remote dc peer",
    (m) => m.remotePeers.inQueue,
  ),
  gauge("alloc_msgs", "# request objects allocated since the start", ({ node }) => node.coordinator.pooled.created),
  gauge("free_msgs", "# request objects free for reuse", ({ node }) => node.coordinator.pooled.idle),
  gauge("alloc_mbufs", "# buffers allocated since the start", ({ node }) => node.buffers.allocated),
  gauge("free_mbufs", "# buffers free for reuse", ({ node }) => node.buffers.free),
  gauge("dyn_memory", "peak resident memory in KB", ({ memory }) => Math.round(memory.peakRssBytes / 1024), "KB"),
  ...added(
    text("state", "state of this node, NORMAL in service", ({ node }) => node.state),
    percentile(50, "latency_50th", "median of client requests in usec", latency),
    gauge("resident_memory", "resident memory in KB", ({ memory }) => Math.round(memory.rssBytes / 1024), "KB"),
    percentile(99, "event_loop_lag_99", "99th percentile in usec by which timers fire late", (m) => m.loopLagUs),
  ),
];

/** The pool's object, under the pool's name: clients, dnode clients (peers that connected to this node), peers. */
export const poolFields: readonly StatField[] = [
  counter("client_eof", "# eof on client connections", (s) => s.clients.client_eof),
  counter("client_err", "# errors on client connections", (s) => s.clients.client_err),
  gauge("client_connections", "# active client connections", (s) => s.clients.client_connections),
  counter("client_read_requests", "# client read requests, after splitting", (s) => s.clients.client_read_requests),
  counter("client_write_requests", "# client write requests, after splitting", (s) => s.clients.client_write_requests),
  counter("client_dropped_requests", "# client dropped requests", (s) => s.clients.client_dropped_requests),
  counter(
    "client_non_quorum_w_responses",
    "# client non quorum write responses",
    (s) => s.clients.client_non_quorum_w_responses,
  ),
  counter(
    "client_non_quorum_r_responses",
    "# client non quorum read responses",
    (s) => s.clients.client_non_quorum_r_responses,
  ),
  counter(
    "server_ejects",
    "# failures of connections to the datastore",
    ({ datastore }) => datastore.server_eof + datastore.server_err + datastore.server_timedout,
  ),
  counter("dnode_client_eof", "# eof on dnode client connections", (s) => s.inboundPeers.client_eof),
  counter("dnode_client_err", "# errors on dnode client connections", (s) => s.inboundPeers.client_err),
  gauge("dnode_client_connections", "# active dnode client connections", (s) => s.inboundPeers.client_connections),
  gauge("dnode_client_in_queue", "# dnode client requests in incoming queue", (s) => s.inboundPeerQueues.in_queue),
  gauge(
    "dnode_client_in_queue_bytes",
    "current dnode client request bytes in incoming queue",
    (s) => s.inboundPeerQueues.in_queue_bytes,
    "bytes",
  ),
  gauge("dnode_client_out_queue", "# dnode client requests in outgoing queue", (s) => s.inboundPeerQueues.out_queue),
  gauge(
    "dnode_client_out_queue_bytes",
    "current dnode client request bytes in outgoing queue",
    (s) => s.inboundPeerQueues.out_queue_bytes,
    "bytes",
  ),
  counter("peer_dropped_requests", "# local dc peer dropped requests", (s) => s.peers.server_dropped_requests),
  counter("peer_timedout_requests", "# local dc peer timedout requests", (s) => s.peers.server_timedout_requests),
  counter(
    "remote_peer_dropped_requests",
    "# remote dc peer dropped requests, including those for which no rack was reachable",
    (s) => s.remotePeers.server_dropped_requests + s.clients.remote_peer_unreachable_requests,
  ),
  counter(
    "remote_peer_timedout_requests",
    "# remote dc peer timedout requests",
    (s) => s.remotePeers.server_timedout_requests,
  ),
  counter(
    "remote_peer_failover_requests",
    "# remote dc peer failover requests",
    (s) => s.clients.remote_peer_failover_requests,
  ),
  counter("peer_eof", "# eof on peer connections", (s) => s.peers.server_eof + s.remotePeers.server_eof),
  counter("peer_err", "# errors on peer connections", (s) => s.peers.server_err + s.remotePeers.server_err),
  counter("peer_timedout", "# timeouts on local dc peer connections", (s) => s.peers.server_timedout),
  counter("remote_peer_timedout", "# timeouts on remote dc peer connections", (s) => s.remotePeers.server_timedout),
  gauge(
    "peer_connections",
    "# active peer connections",
    ({ node }) => node.peers.list().reduce((sum, { pool }) => sum + pool.links.flat().filter(({ up }) => up).length, 0),
  ),
  counter(
    "peer_forward_error",
    "# error replies of this node to its peers",
    (s) => s.measures.inboundPeers.failureCount,
  ),
  counter(
    "peer_requests",
    "# peer requests",
    (s) => s.peers.read_requests + s.peers.write_requests + s.remotePeers.read_requests + s.remotePeers.write_requests,
  ),
  counter(
    "peer_request_bytes",
    "total peer request bytes",
    (s) =>
      s.peers.read_request_bytes + s.peers.write_request_bytes + s.remotePeers.read_request_bytes +
      s.remotePeers.write_request_bytes,
    "bytes",
  ),
  counter(
    "peer_responses",
    "# peer responses that counted towards a client's reply",
    (s) => s.peers.used_responses + s.remotePeers.used_responses,
  ),
  counter(
    "peer_response_bytes",
    "total bytes of these peer responses",
    (s) => s.peers.used_response_bytes + s.remotePeers.used_response_bytes,
    "bytes",
  ),
  timestamp(
    "peer_ejected_at",
    "timestamp when a peer connection last failed in msec since epoch",
    (s) => Math.max(s.peers.server_ejected_at, s.remotePeers.server_ejected_at),
  ),
  counter(
    "peer_ejects",
    "# times a peer was ejected (auto_eject_hosts)",
    (s) => s.peers.server_ejects + s.remotePeers.server_ejects,
  ),
  gauge("peer_in_queue", "# local dc peer requests in incoming queue", (s) => s.peerQueues.in_queue),
  gauge("remote_peer_in_queue", "# remote dc peer requests in incoming queue", (s) => s.remotePeerQueues.in_queue),
  gauge(
    "peer_in_queue_bytes",
    "current peer request bytes in incoming queue",
    (s) => s.peerQueues.in_queue_bytes,
    "bytes",
  ),
  gauge(
    "remote_peer_in_queue_bytes",
    "current peer request bytes in incoming queue to remote DC",
    (s) => s.remotePeerQueues.in_queue_bytes,
    "bytes",
  ),
  gauge("peer_out_queue", "# local dc peer requests in outgoing queue", (s) => s.peerQueues.out_queue),
  gauge("remote_peer_out_queue", "# remote dc peer requests in outgoing queue", (s) => s.remotePeerQueues.out_queue),
  gauge(
    "peer_out_queue_bytes",
    "current peer request bytes in outgoing queue",
    (s) => s.peerQueues.out_queue_bytes,
    "bytes",
  ),
  gauge(
    "remote_peer_out_queue_bytes",
    "current peer request bytes in outgoing queue to remote DC",
    (s) => s.remotePeerQueues.out_queue_bytes,
    "bytes",
  ),
  counter(
    "peer_mismatch_requests",
    "# peer responses that arrived out of order",
    (s) => s.peers.mismatched_responses + s.remotePeers.mismatched_responses,
  ),
  counter("forward_error", "# error replies of this node to its clients", (s) => s.measures.clients.failureCount),
  counter(
    "fragments",
    "# fragments created from a multi-vector request",
    (s) => s.clients.fragments + s.inboundPeers.fragments,
  ),
  counter("stats_count", "# stats request", (s) => s.clients.stats_count),
  ...added(
    counter("client_requests", "# client requests of any kind", (s) => s.clients.client_requests),
    counter("client_accepted", "# client connections accepted", (s) => s.clients.client_accepted),
    counter("client_rejected", "# client connections refused at the limit", (s) => s.clients.client_rejected),
    counter(
      "client_protocol_errors",
      "# client connections closed after a malformed request",
      (s) => s.clients.client_protocol_errors,
    ),
    counter(
      "client_output_limit_closed",
      "# clients closed because they did not read their replies or messages",
      (s) => s.clients.client_output_limit_closed,
    ),
    gauge("pubsub_channels", "# channels with subscribers on this node", countChannels),
    gauge("pubsub_patterns", "# patterns with subscribers on this node", ({ node }) => node.pubsub.patterns.all.size),
    counter("client_received_bytes", "total bytes received from clients", (s) => s.clients.bytes_in, "bytes"),
    counter("client_sent_bytes", "total bytes sent to clients", (s) => s.clients.bytes_out, "bytes"),
    counter(
      "dnode_client_rejected",
      "# dnode client connections refused at the limit",
      (s) => s.inboundPeers.client_rejected,
    ),
    counter("dnode_client_requests", "# dnode client requests of any kind", (s) => s.inboundPeers.client_requests),
    counter(
      "dnode_client_received_bytes",
      "total bytes received from dnode clients",
      (s) => s.inboundPeers.bytes_in,
      "bytes",
    ),
    counter("dnode_client_sent_bytes", "total bytes sent to dnode clients", (s) => s.inboundPeers.bytes_out, "bytes"),
    counter(
      "missed_writes",
      "# writes that a replica missed (replication: leaderless)",
      (s) => s.clients.missed_writes,
    ),
    counter("retried_reads", "# reads retried at another replica", (s) => s.clients.retried_reads),
    gauge("held_writes", "# writes deferred until this node resumes", ({ node }) => node.localStore.deferred.count),
    gauge("held_write_bytes", "bytes of these writes", ({ node }) => node.localStore.deferred.bytes, "bytes"),
    ...logFields,
  ),
];

/** The datastore's object inside the pool's, under the name of the `servers` line. */
export const serverFields: readonly StatField[] = [
  counter("server_eof", "# eof on server connections", (s) => s.datastore.server_eof),
  counter("server_err", "# errors on server connections", (s) => s.datastore.server_err),
  counter("server_timedout", "# timeouts on server connections", (s) => s.datastore.server_timedout),
  timestamp(
    "server_ejected_at",
    "timestamp when a server connection last failed in msec since epoch",
    (s) => s.datastore.server_ejected_at,
  ),
  counter(
    "server_dropped_requests",
    "# server dropped requests, including timedout ones",
    ({ datastore }) => datastore.server_dropped_requests + datastore.server_timedout_requests,
  ),
  counter("server_timedout_requests", "# server timedout requests", (s) => s.datastore.server_timedout_requests),
  counter("read_requests", "# read requests", (s) => s.datastore.read_requests),
  counter("read_request_bytes", "total read request bytes", (s) => s.datastore.read_request_bytes, "bytes"),
  counter("write_requests", "# write requests", (s) => s.datastore.write_requests),
  counter("write_request_bytes", "total write request bytes", (s) => s.datastore.write_request_bytes, "bytes"),
  counter("read_responses", "# read responses", (s) => s.datastore.read_responses),
  counter("read_response_bytes", "total read response bytes", (s) => s.datastore.read_response_bytes, "bytes"),
  counter("write_responses", "# write responses", (s) => s.datastore.write_responses),
  counter("write_response_bytes", "total write response bytes", (s) => s.datastore.write_response_bytes, "bytes"),
  gauge("in_queue", "# requests in incoming queue", (s) => s.datastoreQueues.in_queue),
  gauge("in_queue_bytes", "current request bytes in incoming queue", (s) => s.datastoreQueues.in_queue_bytes, "bytes"),
  gauge("out_queue", "# requests in outgoing queue", (s) => s.datastoreQueues.out_queue),
  gauge(
    "out_queue_bytes",
    "current request bytes in outgoing queue",
    (s) => s.datastoreQueues.out_queue_bytes,
    "bytes",
  ),
  redisRequests("get", "# Redis get"),
  redisRequests("set", "# Redis set, setex, psetex, setnx, setbit, setrange"),
  redisRequests("del", "# Redis del, unlink"),
  redisRequests("incr_decr", "# Redis incr, decr, incrby, decrby, incrbyfloat"),
  redisRequests("keys", "# Redis keys"),
  redisRequests("mget", "# Redis mget"),
  redisRequests("scan", "# Redis scan"),
  redisRequests("sort", "# Redis sort"),
  redisRequests("lreqm", "# Redis lrem"),
  redisRequests("sunion", "# Redis sunion"),
  redisRequests("ping", "# Redis ping, answered by the node"),
  redisRequests("lists", "# Redis commands on lists"),
  redisRequests("sets", "# Redis commands on sets"),
  redisRequests("hashes", "# Redis commands on hashes"),
  redisRequests("sortedsets", "# Redis commands on sorted sets"),
  redisRequests("other", "# other Redis commands"),
  ...added(
    counter(
      "server_auto_ejects",
      "# times the server was ejected (auto_eject_hosts)",
      (s) => s.datastore.server_ejects,
    ),
    counter("expired_keys", "# keys expired by the embedded engine", ({ node }) => node.dataStore.expiredKeys ?? 0),
    gauge(
      "disk_full",
      "1 while the disk of the embedded engine is full, else 0",
      ({ node }) => node.dataStore.diskIsFull ? 1 : 0,
    ),
  ),
];

/** The body of `/info`. Each call counts as a stats request. */
export function statsInfo(node: AdminNode): Record<string, unknown> {
  node.stats.stats_count++;
  const from = takeSnapshot(node);
  const read = (fields: readonly StatField[]) => Object.fromEntries(fields.map(({ name, get }) => [name, get(from)]));
  return {
    ...read(nodeFields),
    [node.options.poolName]: { ...read(poolFields), [node.dataStore.name]: read(serverFields) },
  };
}

/** What `-D` prints, in the format that scripts written for C Dynomite read. */
export function describeStats(): string {
  const section = (heading: string, fields: readonly StatField[]) =>
    `${heading}:\n${fields.map(({ name, doc }) => `  ${name.padEnd(20)}"${doc}"\n`).join("")}`;
  return [
    section("pool stats", poolFields),
    section("server stats", serverFields),
    section("node stats", nodeFields),
  ].join("\n");
}
