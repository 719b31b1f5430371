# Alert rules for the metrics of the stats port. They expect the job name dynomite, as in prometheus.yml. A healthy cluster is far below
# the thresholds; adapt them to your requirements.
groups:
  - name: dynomite-nodes
    rules:
      - alert: DynomiteNodeDown
        expr: up{job="dynomite"} == 0 unless on (instance) last_over_time(dynomite_node_resting[7d]) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/operate/alerts.md#dynomitenodedown
          summary: "{{ $labels.instance }} is not responding"
          description: >-
            Prometheus could not read its metrics for a minute. Other replicas serve its keys. When it is back, it gets the writes
            that it missed with replication: ordered. With leaderless, run dynomite verify --repair.
      - alert: DynomiteNodeRestarts
        expr: changes(process_start_time_seconds{job="dynomite"}[15m]) > 2
        labels: { severity: critical }
        annotations:
          runbook: docs/operate/alerts.md#dynomitenoderestarts
          summary: "{{ $labels.instance }} restarted {{ $value }} times in 15 minutes"
          description: See the log of the node for the reason.
      - alert: DynomiteNodeNotNormal
        expr: dynomite_node_state{state!="NORMAL"} == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitenodenotnormal
          summary: "{{ $labels.instance }} has been {{ $labels.state }} for 30 minutes"
          description: If an operator set the state and forgot it, /state/normal on the stats port resets it.
      - alert: DynomiteDatastoreDown
        expr: dynomite_datastore_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/operate/alerts.md#dynomitedatastoredown
          summary: "The datastore of {{ $labels.instance }} is down"
          description: The node uses other replicas where possible. Its own replica misses all writes.
      - alert: DynomiteDiskFull
        expr: dynomite_server_disk_full == 1
        labels: { severity: critical }
        annotations:
          runbook: docs/operate/alerts.md#dynomitediskfull
          summary: "The disk of {{ $labels.instance }} is full"
          description: The node refuses commands that add data. Delete keys or other files on the disk.

  - name: dynomite-capacity
    rules:
      - alert: DynomiteMemoryAlmostFull
        expr: dynomite_data_unevictable_bytes / (dynomite_maxmemory_bytes > 0) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitememoryalmostfull
          summary: "Data that can't be evicted takes {{ $value | humanizePercentage }} of maxmemory on {{ $labels.instance }}"
          description: At the limit, writes fail. Raise maxmemory, add nodes, or delete keys.
      - alert: DynomiteDiskAlmostFull
        expr: dynomite_disk_free_bytes / dynomite_disk_size_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitediskalmostfull
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
          description: When none is left, writes fail. Enlarge the disk, add nodes, or delete keys or other files.
      - alert: DynomiteDiskFillingUp
        # A data file also grows between compactions, so the trend counts only on a disk that is half full.
        expr: >-
          predict_linear(dynomite_disk_free_bytes[1h], 4 * 3600) < 0
          and dynomite_disk_free_bytes / dynomite_disk_size_bytes < 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitediskfillingup
          summary: "At this rate, the disk of {{ $labels.instance }} will be full within 4 hours"
          description: Then writes fail. Enlarge the disk, add nodes, or delete keys or other files.
      - alert: DynomiteSlowFsync
        expr: rate(dynomite_fsync_seconds_sum[5m]) / rate(dynomite_fsync_seconds_count[5m]) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomiteslowfsync
          summary: "An fsync on {{ $labels.instance }} takes {{ $value | humanizeDuration }} on average"
          description: The disk is overloaded or failing.
      - alert: DynomiteCertificateExpires
        expr: dynomite_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitecertificateexpires
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: After that, clients and peers can't connect. Renew the certificate.

  - name: dynomite-requests
    rules:
      - alert: DynomiteErrorRate
        expr: >-
          sum by (job, instance) (rate(dynomite_request_failures_total{to="client"}[5m]))
          / sum by (job, instance) (rate(dynomite_requests_total[5m])) > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          runbook: docs/operate/alerts.md#dynomiteerrorrate
          summary: "{{ $labels.instance }} fails {{ $value | humanizePercentage }} of its client requests"
          description: >-
            These errors come from Dynomite, not from the datastore, for example timeouts or a missing quorum. The label reason of
            dynomite_request_failures_total has the cause.
      - alert: DynomiteErrorReplies
        expr: >-
          sum by (job, instance) (rate(dynomite_requests_total{outcome="failed"}[15m]))
          / sum by (job, instance) (rate(dynomite_requests_total[15m])) > 0.1
        for: 15m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomiteerrorreplies
          summary: "{{ $value | humanizePercentage }} of the replies of {{ $labels.instance }} are errors"
          description: This includes errors of the datastore. INFO errorstats counts them by name.
      - alert: DynomiteHighLatency
        expr: >-
          histogram_quantile(0.99,
          sum by (job, instance, le) (rate(dynomite_latency_seconds_bucket{hop="client"}[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitehighlatency
          summary: "The p99 latency of {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: Compare the hops engine, peer and remote_peer of dynomite_latency_seconds. /slowlog has the slowest requests.
      - alert: DynomiteMissedWrites
        expr: increase(dynomite_missed_writes_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitemissedwrites
          summary: "A replica missed {{ $value | humanize }} writes from {{ $labels.instance }}"
          description: >-
            The log of {{ $labels.instance }} names the replica. It is stale until repaired: run dynomite verify --repair.
      - alert: DynomiteReplicaLag
        expr: dynomite_replica_lag_seconds > 30
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitereplicalag
          summary: "A replica is {{ $value | humanizeDuration }} behind {{ $labels.instance }}"
          description: >-
            If the replica is up, its disk, memory or network can't keep up. dynomite describe shows which one it is.
      - alert: DynomiteClockOffset
        expr: dynomite_clock_offset_seconds > 0.5
        for: 1m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomiteclockoffset
          summary: "{{ $labels.instance }} sees a clock that is {{ $value | humanizeDuration }} from the cluster's time"
          description: dynomite status names the machine. If most clocks go wrong, keys expire at the wrong time. Synchronize the clocks.
      - alert: DynomiteUnavailable
        expr: dynomite_requests_failing > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/operate/alerts.md#dynomiteunavailable
          summary: "{{ $labels.instance }} can't serve {{ $labels.class }} requests for some keys"
          description: dynomite status names the cause, and what to do.
      - alert: DynomiteNoMajority
        expr: dynomite_placements_degraded > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/operate/alerts.md#dynomitenomajority
          summary: "{{ $value }} shards of {{ $labels.instance }} have no majority of their replicas"
          description: Requests at dc_quorum and above fail for their keys. Those at dc_one work.
      - alert: DynomiteQuorumNotMet
        expr: >-
          rate(dynomite_client_non_quorum_r_responses_total[5m])
          + rate(dynomite_client_non_quorum_w_responses_total[5m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitequorumnotmet
          summary: "Requests to {{ $labels.instance }} miss their consistency level"
          description: Too few replicas respond, or their replies differ.

  - name: dynomite-peers
    rules:
      - alert: DynomiteDatacenterCutOff
        expr: dynomite_datacenter_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          runbook: docs/operate/alerts.md#dynomitedatacentercutoff
          summary: "{{ $labels.instance }} can't exchange writes with {{ $labels.datacenter }}"
          description: >-
            The network between the datacenters or all nodes of the other one are down. dynomite top shows how many writes wait.
      - alert: DynomiteBacklogFilling
        expr: dynomite_datacenter_backlog_bytes / dynomite_datacenter_backlog_limit_bytes > 0.125
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitebacklogfilling
          summary: "The backlog of {{ $labels.instance }} for {{ $labels.datacenter }} is filling up"
          description: >-
            From a quarter of its limit on, writes to merged keys can be refused. Reconnect or remove that datacenter, or add disk space.
      - alert: DynomitePeerDown
        expr: dynomite_peer_up == 0 unless on (job, datacenter) dynomite_datacenter_resting == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitepeerdown
          summary: "{{ $labels.instance }} can't reach {{ $labels.peer }}"
          description: "The peer in {{ $labels.datacenter }}/{{ $labels.rack }} or the network is down. /peers has the last error."
      - alert: DynomitePeerDownForAll
        expr: >-
          max by (job, peer, datacenter, rack) (dynomite_peer_up) == 0
          unless on (job, datacenter) dynomite_datacenter_resting == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          runbook: docs/operate/alerts.md#dynomitepeerdownforall
          summary: "No node can reach {{ $labels.peer }}"
          description: "Its keys are unavailable in {{ $labels.datacenter }}/{{ $labels.rack }}."
      - alert: DynomiteNodeSick
        expr: max by (job, node, kind) (dynomite_node_fault{kind!="down"}) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitenodesick
          summary: "{{ $labels.node }} has a fault: {{ $labels.kind }}"
          description: "The other nodes serve its keys. dynomite status has the details and the remedy."
      - alert: DynomitePeerNotServing
        expr: dynomite_peer_state{state=~"READ_ONLY|UNAVAILABLE"} == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitepeernotserving
          summary: "{{ $labels.peer }} is {{ $labels.state }}"
          description: The node is up, but its datastore refuses requests. It misses writes. /peers has the error.
      - alert: DynomitePeerTimeouts
        expr: >-
          rate(dynomite_peer_timedout_requests_total[5m])
          + rate(dynomite_remote_peer_timedout_requests_total[5m]) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitepeertimeouts
          summary: "Requests from {{ $labels.instance }} to its peers time out"
          description: "{{ $value | humanize }} requests per second. A peer, its datastore or the network is slow."
      - alert: DynomiteRingMismatch
        expr: >-
          max by (job, datacenter, rack) (dynomite_ring_nodes)
          != min by (job, datacenter, rack) (dynomite_ring_nodes)
        for: 10m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomiteringmismatch
          summary: "Nodes disagree about the ring in {{ $labels.datacenter }}/{{ $labels.rack }}"
          description: Some requests go to the wrong owners. Compare /topology of the nodes.

  - name: dynomite-backup
    rules:
      - alert: DynomiteBackupStale
        expr: min by (job) (dynomite_backup_age_seconds) > 300
        for: 1m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitebackupstale
          summary: "The newest restorable moment is {{ $value | humanizeDuration }} old"
          description: Check the log of dynomite backup --follow. If it is retired, run dynomite backup --forget.
      - alert: DynomiteBackupFault
        expr: min by (job, kind) (dynomite_backup_fault_age_seconds) < 3600
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitebackupfault
          summary: "The continuous backup has a new fault: {{ $labels.kind }}"
          description: Some moments may be lost. See the events, and dynomite restore ARCHIVE --list.

  - name: dynomite-process
    rules:
      - alert: DynomiteEventLoopLag
        expr: >-
          histogram_quantile(0.99,
          sum by (job, instance, le) (rate(dynomite_event_loop_lag_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomiteeventlooplag
          summary: "The event loop lag of {{ $labels.instance }} is {{ $value | humanizeDuration }}"
          description: Its CPU core is overloaded. This delays every request.
      - alert: DynomiteBuffersFull
        expr: dynomite_buffer_bytes / dynomite_buffer_limit_bytes > 0.9
        for: 5m
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomitebuffersfull
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of buffer_budget"
          description: Above the limit, clients have to wait. Clients read replies too slowly, or values are large.
      - alert: DynomiteEvictions
        expr: increase(dynomite_evictions_total[10m]) > 0
        labels: { severity: warning }
        annotations:
          runbook: docs/operate/alerts.md#dynomiteevictions
          summary: "{{ $labels.instance }} closed connections to free memory"
          description: They held buffers that other clients needed. The log names them.
      - alert: DynomiteHeapFull
        expr: dynomite_heap_bytes / dynomite_heap_limit_bytes > 0.85
        for: 5m
        labels: { severity: critical }
        annotations:
          runbook: docs/operate/alerts.md#dynomiteheapfull
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its heap"
          description: At the limit the process crashes. Add memory, or lower buffer_budget.
