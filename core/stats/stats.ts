/** Counters of requests from clients, or from peers. Names are those of the stats JSON, where it has the counter. */
export class Stats {
  client_eof = 0;
  client_err = 0;
  /** Connections that are currently open. */
  client_connections = 0;
  /** Connections accepted since the start. */
  client_accepted = 0;
  client_read_requests = 0;
  client_write_requests = 0;
  client_dropped_requests = 0;
  client_non_quorum_w_responses = 0;
  client_non_quorum_r_responses = 0;
  fragments = 0;
  /** Writes that a replica missed. Without a replication log, the replica is stale until repaired. */
  missed_writes = 0;
  /** Writes sent to another rack of a remote datacenter because the preferred one was down. */
  remote_peer_failover_requests = 0;
  /** Writes for a remote datacenter none of whose racks was reachable. */
  remote_peer_unreachable_requests = 0;
  /** Reads sent to another replica after the first one failed. */
  retried_reads = 0;
  /** Cross-shard requests, their restarts, and their total duration. */
  spanning_requests = 0;
  spanning_restarts = 0;
  repeated_reads = 0;
  locked_commands = 0;
  spanning_ms = 0;
  undone_scripts = 0;
  /** Connections refused because `client_connections` was reached. */
  client_rejected = 0;
  /** Connections closed after a malformed request. */
  client_protocol_errors = 0;
  /** Clients closed because they did not read their replies or messages. */
  client_output_limit_closed = 0;
  /** Clients closed because they held memory that others waited for. */
  client_evicted = 0;
  /** Reads from sockets, and writes to them. */
  socket_reads = 0;
  socket_writes = 0;
  /** Redis replicas that got all keys, that resumed, and that asked to resume but got all keys. */
  sync_full = 0;
  sync_partial_ok = 0;
  sync_partial_err = 0;
  /** Requests of any kind. */
  client_requests = 0;
  bytes_in = 0;
  bytes_out = 0;
  /** Requests for the statistics. */
  stats_count = 0;

  /** Sets the counters to zero. Open connections stay counted. */
  clear(): void {
    Object.assign(this, { ...new Stats(), client_connections: this.client_connections });
  }
}
