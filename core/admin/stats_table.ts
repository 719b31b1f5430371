/**
 * Every field of the statistics. `/info`, `/metrics` (metrics.ts) and `-D` are generated from these tables. Names,
 * order and meaning are C Dynomite's, because its dashboards read them; fields that C Dynomite doesn't have are at the
 * end of each table, marked `added`.
 */
import type { AdminNode } from "./admin_node.ts";
import {
  added,
  counter,
  fieldsOf,
  gauge,
  type HistogramOf,
  max,
  mean,
  type NumberKey,
  percentile,
  queueLength,
  redisRequests,
  type StatField,
  text,
  timestamp,
  unitOf,
} from "./stat_field.ts";
import { type StatsSnapshot, takeSnapshot } from "./stats_snapshot.ts";

function countChannels({ node: { pubsub } }: StatsSnapshot): number {
  return pubsub.channels.all.size + pubsub.shardChannels.all.size;
}

const latency: HistogramOf = ({ clients }) => clients.latencyUs;
const payload: HistogramOf = ({ clients }) => clients.writeBytes;

const logs = fieldsOf((s) => s.logs);
const clients = fieldsOf((s) => s.clients);
const inboundPeers = fieldsOf((s) => s.inboundPeers, "dnode_");
const inboundPeerQueues = fieldsOf((s) => s.inboundPeerQueues, "dnode_client_");
const peers = fieldsOf((s) => s.peers, "peer_");
const remotePeers = fieldsOf((s) => s.remotePeers, "remote_peer_");
const peerQueues = fieldsOf((s) => s.peerQueues, "peer_");
const remotePeerQueues = fieldsOf((s) => s.remotePeerQueues, "remote_peer_");
const datastore = fieldsOf((s) => s.datastore);
const datastoreQueues = fieldsOf((s) => s.datastoreQueues);

/** A counter of the peers in this datacenter and in all others together. */
function allPeers(key: NumberKey<StatsSnapshot["peers"]>, doc: string, name: string): StatField {
  return counter(name, doc, (s) => s.peers[key] + s.remotePeers[key], unitOf(name));
}

function queueWait(hop: string, target: string, of: HistogramOf): StatField[] {
  return [
    mean(`average_${hop}_queue_wait`, `mean time in usec until a request is sent to ${target}`, of),
    percentile(99, `99_${hop}_queue_wait`, "99th percentile of that time in usec", of),
  ];
}

/** The fields about the replication logs. All are 0 with `replication: leaderless`. */
const logFields: readonly StatField[] = [
  logs.gauge("replicaSetsLed", "# shards of which this node is the primary", "placements_led"),
  logs.gauge("replicaSetsDegraded", "# shards that this node leads without a majority", "placements_degraded"),
  logs.counter("epochs", "# times that this node became the primary of a shard", "epochs"),
  logs.counter("degradedEpochs", "# times that this node became a primary without a majority", "degraded_epochs"),
  logs.gauge("entryBytes", "bytes of replication log entries in memory", "log_bytes"),
  logs.gauge("keyNames", "# names of keys whose entries were dropped from the replication logs", "log_key_names"),
  logs.gauge("lagEntries", "# entries that this primary's slowest follower is missing", "replica_lag_entries"),
  gauge("replica_lag", "age in msec of the oldest entry that a replica is missing", (s) => s.logs?.lagMs ?? 0, "msec"),
  gauge(
    "datacenter_lag",
    "age in msec of the oldest write that another datacenter is missing",
    (s) => s.logs?.datacenterLagMs ?? 0,
    "msec",
  ),
  gauge(
    "clock_offset",
    "largest difference in msec between the time of the cluster and the clock of a node",
    (s) => s.node.time.status.offsetMsMax,
    "msec",
  ),
  logs.counter("divergentMerged", "# entries of a former primary that were merged", "divergent_merged"),
  logs.counter(
    "divergentDiscarded",
    "# entries of a former primary that were discarded, because they were never acknowledged to a client",
    "divergent_discarded",
  ),
  logs.counter("requestsRetried", "# client requests that were sent to this primary again", "requests_retried"),
  logs.counter("keysCopied", "# keys copied to replicas in resyncs", "keys_copied"),
  logs.counter(
    "repliesDiffered",
    "# keys that this node's datastore had deleted before a write changed them",
    "replies_differed",
  ),
  clients.counter("spanning_requests", "# client requests that ran as a cross-shard transaction"),
  clients.counter("undone_scripts", "# tries of scripts that were undone, because they needed another node"),
  clients.counter("spanning_restarts", "# times that a cross-shard transaction lost its locks and restarted"),
  clients.counter("repeated_reads", "# times that a cross-shard read such as MGET was repeated to make it atomic"),
  clients.counter("locked_commands", "# cross-shard commands such as MSET and DEL that locked their keys"),
  counter(
    "spanning_time",
    "total time in msec of cross-shard transactions",
    (s) => Math.round(s.clients.spanning_ms),
    "msec",
  ),
  logs.gauge("openTransactions", "# cross-shard transactions that are open at this primary", "spanning_open"),
  logs.counter("lockWaits", "# requests that waited for a cross-shard lock at this primary", "lock_waits"),
];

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
  ...queueWait("cross_region", "a remote dc peer", (m) => m.remotePeers.queueWaitUs),
  ...queueWait("cross_zone", "a local dc peer", (m) => m.peers.queueWaitUs),
  ...queueWait("server", "the datastore", (m) => m.datastore.queueWaitUs),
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
  gauge("alloc_mbufs", "# buffers allocated since the start", ({ node }) => node.metrics.buffers.allocated),
  gauge("free_mbufs", "# buffers free for reuse", ({ node }) => node.metrics.buffers.free),
  gauge("dyn_memory", "peak resident memory in KB", ({ memory }) => Math.round(memory.peakRssBytes / 1024), "KB"),
  ...added(
    text("state", "state of this node, NORMAL in service", ({ node }) => node.states.own),
    percentile(50, "latency_50th", "median of client requests in usec", latency),
    gauge("resident_memory", "resident memory in KB", ({ memory }) => Math.round(memory.rssBytes / 1024), "KB"),
    percentile(99, "event_loop_lag_99", "99th percentile in usec by which timers fire late", (m) => m.loopLagUs),
  ),
];

/** The pool's object, under the pool's name: clients, dnode clients (peers that connected to this node), peers. */
export const poolFields: readonly StatField[] = [
  clients.counter("client_eof", "# eof on client connections"),
  clients.counter("client_err", "# errors on client connections"),
  clients.gauge("client_connections", "# active client connections"),
  clients.counter("client_read_requests", "# client read requests, after splitting"),
  clients.counter("client_write_requests", "# client write requests, after splitting"),
  clients.counter("client_dropped_requests", "# client dropped requests"),
  clients.counter("client_non_quorum_w_responses", "# client non quorum write responses"),
  clients.counter("client_non_quorum_r_responses", "# client non quorum read responses"),
  counter(
    "server_ejects",
    "# failures of connections to the datastore",
    ({ datastore }) => datastore.server_eof + datastore.server_err + datastore.server_timedout,
  ),
  inboundPeers.counter("client_eof", "# eof on dnode client connections"),
  inboundPeers.counter("client_err", "# errors on dnode client connections"),
  inboundPeers.gauge("client_connections", "# active dnode client connections"),
  inboundPeerQueues.gauge("in_queue", "# dnode client requests in incoming queue"),
  inboundPeerQueues.gauge("in_queue_bytes", "current dnode client request bytes in incoming queue"),
  inboundPeerQueues.gauge("out_queue", "# dnode client requests in outgoing queue"),
  inboundPeerQueues.gauge("out_queue_bytes", "current dnode client request bytes in outgoing queue"),
  peers.counter("server_dropped_requests", "# local dc peer dropped requests", "peer_dropped_requests"),
  peers.counter("server_timedout_requests", "# local dc peer timedout requests", "peer_timedout_requests"),
  counter(
    "remote_peer_dropped_requests",
    "# remote dc peer dropped requests, including those for which no rack was reachable",
    (s) => s.remotePeers.server_dropped_requests + s.clients.remote_peer_unreachable_requests,
  ),
  remotePeers.counter(
    "server_timedout_requests",
    "# remote dc peer timedout requests",
    "remote_peer_timedout_requests",
  ),
  clients.counter("remote_peer_failover_requests", "# remote dc peer failover requests"),
  allPeers("server_eof", "# eof on peer connections", "peer_eof"),
  allPeers("server_err", "# errors on peer connections", "peer_err"),
  peers.counter("server_timedout", "# timeouts on local dc peer connections", "peer_timedout"),
  remotePeers.counter("server_timedout", "# timeouts on remote dc peer connections", "remote_peer_timedout"),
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
  allPeers("used_responses", "# peer responses that counted towards a client's reply", "peer_responses"),
  allPeers(
    "used_response_bytes",
    "total bytes of peer responses that counted towards a client's reply",
    "peer_response_bytes",
  ),
  timestamp(
    "peer_ejected_at",
    "timestamp when a peer connection last failed in msec since epoch",
    (s) => Math.max(s.peers.server_ejected_at, s.remotePeers.server_ejected_at),
  ),
  allPeers("server_ejects", "# times a peer was ejected (auto_eject_hosts)", "peer_ejects"),
  peerQueues.gauge("in_queue", "# local dc peer requests in incoming queue"),
  remotePeerQueues.gauge("in_queue", "# remote dc peer requests in incoming queue"),
  peerQueues.gauge("in_queue_bytes", "current peer request bytes in incoming queue"),
  remotePeerQueues.gauge("in_queue_bytes", "current peer request bytes in incoming queue to remote DC"),
  peerQueues.gauge("out_queue", "# local dc peer requests in outgoing queue"),
  remotePeerQueues.gauge("out_queue", "# remote dc peer requests in outgoing queue"),
  peerQueues.gauge("out_queue_bytes", "current peer request bytes in outgoing queue"),
  remotePeerQueues.gauge("out_queue_bytes", "current peer request bytes in outgoing queue to remote DC"),
  allPeers("mismatched_responses", "# peer responses that arrived out of order", "peer_mismatch_requests"),
  counter("forward_error", "# error replies of this node to its clients", (s) => s.measures.clients.failureCount),
  counter(
    "fragments",
    "# fragments created from a multi-vector request",
    (s) => s.clients.fragments + s.inboundPeers.fragments,
  ),
  clients.counter("stats_count", "# stats request"),
  ...added(
    clients.counter("client_requests", "# client requests of any kind"),
    clients.counter("client_accepted", "# client connections accepted"),
    clients.counter("client_rejected", "# client connections refused at the limit"),
    clients.counter("client_protocol_errors", "# client connections closed after a malformed request"),
    clients.counter(
      "client_output_limit_closed",
      "# clients closed because they did not read their replies or messages",
    ),
    gauge("pubsub_channels", "# channels with subscribers on this node", countChannels),
    gauge("pubsub_patterns", "# patterns with subscribers on this node", ({ node }) => node.pubsub.patterns.all.size),
    clients.counter("bytes_in", "total bytes received from clients", "client_received_bytes"),
    clients.counter("bytes_out", "total bytes sent to clients", "client_sent_bytes"),
    inboundPeers.counter("client_rejected", "# dnode client connections refused at the limit"),
    inboundPeers.counter("client_requests", "# dnode client requests of any kind"),
    inboundPeers.counter("bytes_in", "total bytes received from dnode clients", "dnode_client_received_bytes"),
    inboundPeers.counter("bytes_out", "total bytes sent to dnode clients", "dnode_client_sent_bytes"),
    clients.counter("missed_writes", "# writes that a replica missed (replication: leaderless)"),
    clients.counter("retried_reads", "# reads retried at another replica"),
    gauge("held_writes", "# writes deferred until this node resumes", ({ node }) => node.localStore.deferred.count),
    gauge("held_write_bytes", "bytes of deferred writes", ({ node }) => node.localStore.deferred.bytes, "bytes"),
    ...logFields,
  ),
];

/** The datastore's object inside the pool's, under the name of the `servers` line. */
export const serverFields: readonly StatField[] = [
  datastore.counter("server_eof", "# eof on server connections"),
  datastore.counter("server_err", "# errors on server connections"),
  datastore.counter("server_timedout", "# timeouts on server connections"),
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
  datastore.counter("server_timedout_requests", "# server timedout requests"),
  datastore.counter("read_requests", "# read requests"),
  datastore.counter("read_request_bytes", "total read request bytes"),
  datastore.counter("write_requests", "# write requests"),
  datastore.counter("write_request_bytes", "total write request bytes"),
  datastore.counter("read_responses", "# read responses"),
  datastore.counter("read_response_bytes", "total read response bytes"),
  datastore.counter("write_responses", "# write responses"),
  datastore.counter("write_response_bytes", "total write response bytes"),
  datastoreQueues.gauge("in_queue", "# requests in incoming queue"),
  datastoreQueues.gauge("in_queue_bytes", "current request bytes in incoming queue"),
  datastoreQueues.gauge("out_queue", "# requests in outgoing queue"),
  datastoreQueues.gauge("out_queue_bytes", "current request bytes in outgoing queue"),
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
    datastore.counter("server_ejects", "# times the server was ejected (auto_eject_hosts)", "server_auto_ejects"),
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
  node.metrics.stats.stats_count++;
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
