# Every option with its description. To set an option that is commented out, remove the # in front of
# it; the value shown is the default.
dyn_o_mite:
  # ---- Addresses ----

  # Address for clients. 0.0.0.0 listens on every interface; a path that starts with / is a unix
  # socket; none disables the port. Required unless listen_tls or host is set. With host, the default
  # is port 8102, which is open to other machines only if requirepass, aclfile or insecure is set.
  listen: 127.0.0.1:8102

  # Address for clients that use TLS, in addition to listen or instead of it. It requires
  # tls_cert_file.
  #listen_tls:

  # Address that the node announces to clients that can't use the address of listen: behind NAT, or if
  # a container publishes another port. Clients query it with SENTINEL and CLUSTER.
  #announced_listen:

  # Address that the node announces to TLS clients in place of listen_tls. Use a name that is in the
  # certificate. Without this option, the node announces the host of announced_listen, if that is set.
  #announced_listen_tls:

  # If true, the node answers CLUSTER, so that Redis Cluster clients discover all nodes and fail over
  # between them. Other clients aren't affected. With hash: redis_slots, cluster clients also save a
  # hop. With host and the Redis protocol, the default is true.
  #redis_cluster: false

  # With redis_cluster, the node also listens on the ports of listen and listen_tls plus this number.
  # It directs cluster clients there to distinguish them from other clients. The offset is added to
  # announced ports too. With 0 there are no such ports: no client gets MOVED, and every node answers
  # DBSIZE, KEYS and SCAN for all keys.
  #redis_cluster_port_offset: 10000

  # With redis_cluster, the ports of listen and listen_tls present a standalone Redis, and cluster
  # clients must start at the cluster port. Otherwise, libraries and tools that detect the mode
  # restrict themselves to database 0 and to keys of one slot.
  #standalone_port: false

  # If above 0, the node also listens on the ports of listen and listen_tls plus this number. On those
  # ports it identifies itself as a sentinel, as StackExchange.Redis requires, and subscribers receive
  # only sentinel messages, as Lettuce expects. The offset is added to announced ports too.
  #sentinel_port_offset: 0

  # Master names that SENTINEL MASTERS lists, for clients such as redis-py that look for the cluster
  # there. Without this option, the name is mymaster. Clients that query a master by name can use any
  # name.
  #sentinel_masters:

  # If true, each node reports itself as the master, which spreads Sentinel clients over the nodes. If
  # false, all nodes report the same master. Leave it false for clients that query several sentinels,
  # such as Redisson.
  #sentinel_spread: false

  # Address for other nodes; without it the node can't have peers. It gives access to all data: keep
  # it on a private network, or set secret or tls_ca_file. With host, the node listens on the port of
  # host by default.
  dyn_listen: 127.0.0.1:8101

  # Address of the HTTP server for statistics, metrics and admin commands. With host, the default is
  # open to other machines only if admin_token or insecure is set.
  stats_listen: 127.0.0.1:22222

  # ---- Joining ----

  # The name by which other nodes reach this node; the port is 8101 by default. If it is set, the node
  # founds or joins a cluster that assigns racks and tokens automatically, and several options have
  # safer defaults: see docs/start/cluster.md.
  #host:

  # The hosts of one or more nodes of the cluster to join. Without this option, a new node founds a
  # cluster. New nodes that all list each other found a single cluster together.
  #join:

  # Shared secret with which nodes authenticate each other and encrypt their connections. It gives
  # access to all data. If it isn't set, a node with host generates one when it founds a cluster. C
  # Dynomite doesn't support it.
  #secret:

  # The replication factor of a cluster with host: the number of racks in a datacenter, each of which
  # stores every key once. A new node starts a new rack until its datacenter has this many, and
  # otherwise joins the rack with the fewest nodes.
  #copies: 3

  # If true, a new node with host stores no keys, and waits to replace a member. That happens on
  # dynomite replace, or automatically with replace_after.
  #spare: false

  # How long a member must be down before this spare replaces it. Set it well above the duration of a
  # restart, because a replacement needs a full resync. 0: wait for dynomite replace.
  #replace_after: 0 # ms

  # If true, a node with host founds a cluster, or remains a single-node cluster, even if another
  # cluster expects one of its members at this address, or the other founders haven't joined. As a
  # flag, it applies to one start only.
  #new_cluster: false

  # If true, protected mode is off: clients on other machines are served even if the default user has
  # no password. A node with host opens listen and stats_listen to other machines even without
  # requirepass and admin_token. The startup notices about these unprotected ports are suppressed.
  #insecure: false

  # ---- Storage ----

  # The datastore of this node. host:port:weight or /path/to.sock:weight is a Redis or Memcached
  # server, with an optional name for the statistics; the weight has no effect and may be omitted.
  # rediss://host:port is a server with TLS. embedded keeps the data in this process,
  # embedded:/path/to.db also in a file. With workers, list one server for each.
  servers: embedded

  # Number of processes that serve clients; auto is one for each core. Each worker stores a share of
  # this node's keys in its own embedded engine or server. Raise it to use more cores. More than one
  # worker requires Linux, and with host also a data file.
  #workers: 1

  # Protocol of the clients and the datastore: 0 or redis, 1 or memcached.
  #data_store: 0

  # Connections to the datastore. Each client uses one of them, which keeps its requests in order.
  # Raise it for a datastore with several threads. With Redis one is usually fastest, because more
  # requests share a system call.
  #datastore_connections: 1

  # If true, connections to the datastore open at startup; if false, at the first request.
  #preconnect: true

  # User name for a Redis server with access control lists.
  #datastore_user:

  # Password for the Redis server, sent on every new connection.
  #datastore_password:

  # Database number to select in the Redis server. Clients see it as database 0, and can't select
  # others.
  #datastore_database: 0

  # Number of databases that Redis clients can select, numbered from 0. It must be the same on all
  # nodes. A Redis server needs one more, because its last database is reserved for Dynomite; by
  # default it has 16. auto is 16 for the embedded engine, on a standalone node or in a cluster that
  # it founds with host and standalone_port, and otherwise 15.
  #databases: auto

  # When the embedded engine fsyncs its data file, like appendfsync in Redis. Acknowledged writes
  # always survive a crash of the process; the values differ for power failures. full fsyncs before it
  # acknowledges a write, and loses nothing; normal may lose the writes of the last second; off may
  # lose more.
  #data_store_sync: normal

  # Maximum memory for the keys of the embedded engine; 0 for no limit. With host, or with a data file
  # and noeviction, the default follows the memory limit of the container or service.
  # data_store_maxmemory_policy selects what happens at the limit.
  #data_store_maxmemory: 0

  # Which keys the embedded engine evicts at data_store_maxmemory, as in Redis. With noeviction and a
  # data file, the least recently used Redis values become cold: they are kept only in the file. When
  # no more memory can be freed, commands that add data are refused. With host, a new Memcached
  # cluster defaults to allkeys-lru.
  #data_store_maxmemory_policy: noeviction

  # ---- Ring ----

  # The datacenter of this node. Each datacenter stores all keys, with one replica per rack. With
  # host, the default is the datacenter of the node that it joins, or dc1 in a new cluster.
  #datacenter: localdc

  # The rack of this node. Each rack stores every key once, divided among its nodes by their tokens.
  # Make each rack a failure domain, such as an availability zone. With host, the cluster chooses the
  # rack by default.
  #rack: localrack

  # The positions of this node on the ring of its rack: an integer, a comma-separated list or a YAML
  # list. A node owns the keys that hash to its token, or between the previous token and its own.
  # dynomite --generate-tokens N prints tokens for N equal shares. Required if the node has peers,
  # except with host, where the cluster assigns them.
  #tokens: 0

  # The tokens of each worker; the first entry must equal tokens. Without this option, the workers
  # divide the node's ranges equally, and those ranges can't change. dynomite ring plan prints the
  # value to use. It requires enable_gossip.
  #worker_tokens:

  # Hash function that maps keys to tokens. It must be the same on all nodes; changing it assigns
  # almost every key to another node. redis_slots places keys by the slots of Redis Cluster, and
  # implies hash_tag: {}; C Dynomite doesn't support it. With host and the Redis protocol, the default
  # is redis_slots.
  #hash: murmur

  # Two characters, such as {}. If a key contains both, only the part between them is hashed, so that
  # related keys are on the same node. It must be the same on all nodes. With host, the default is {}.
  #hash_tag:

  # Key prefixes, such as rq:. If a key has one of them, only the prefix is hashed, so all keys with
  # that prefix are on the same node. Use it for applications that use keys together but can't add a
  # hash tag to them. It must be the same on all nodes; C Dynomite doesn't have it.
  #hash_tag_prefixes:

  # If true, the cluster learns which keys are used together by scripts and transactions, and keeps
  # them on one node of each rack. If it is false on any member, these groups are dissolved. It needs
  # data_store: redis and replication: ordered. With host, the default is true.
  #auto_keep_together: false

  # If true, MGET, MSET, DEL, UNLINK, EXISTS and TOUCH are atomic at quorum levels even if their keys
  # are on different nodes, and a pipeline adds to a list, sorted set or stream only after it has
  # stored its earlier values. False makes such an MSET or DEL faster. Give all nodes the same value.
  # With host, the default is true.
  #atomic_commands: false

  # If true, all writes of a pipeline take effect in order even if their keys are on different nodes,
  # and multi-key commands such as MGET, MSET and DEL are atomic at every level. Pipelines that span
  # several nodes become much slower.
  #strict_order: false

  # Applies where a script can access only one node of its rack: with replication: leaderless,
  # datastore_database or C Dynomite nodes. If false, a script fails when it accesses an undeclared
  # key, unless that key has the hash tag of a declared key. If true, the script uses a private copy
  # of the key, which other commands can't see.
  #script_private_copies: false

  # ---- Consistency ----

  # What a read returns. dc_one: the value of a single replica. dc_quorum: the latest value; a
  # majority of the racks in the local datacenter must be up. dc_safe_quorum: like dc_quorum, but
  # never uses the read_lease; with leaderless replication, see docs/deployments/leaderless.md.
  # dc_each_safe_quorum: also sees the latest writes of all other datacenters, and needs a majority in
  # each. Raise it to read the latest writes; lower it to reduce latency and to keep reading while
  # racks are down. With host, the default is dc_quorum.
  #read_consistency: dc_one

  # How many replicas must have a write before it is acknowledged. dc_one: one. dc_quorum and
  # dc_safe_quorum: a majority of the racks in the local datacenter. dc_each_safe_quorum: a majority
  # in every datacenter. The write always goes to every rack of every datacenter. Raise it so that
  # acknowledged writes survive the loss of nodes; lower it to reduce latency and to keep writing
  # while racks are down. With host, the default is dc_quorum.
  #write_consistency: dc_one

  # With host, a primary answers reads at dc_quorum without asking its followers, while they have
  # promised to elect no other. That assumes that no node's clock runs a quarter slower than another's
  # (docs/concepts/guarantees.md). Writes and dc_safe_quorum never depend on it. It is true in
  # clusters that were founded with version 0.7 or later.
  #read_lease: false

  # How writes reach the replicas. ordered: a primary executes the writes and sends them to its
  # followers through a replication log, so the replicas agree. It needs the embedded engine, Redis
  # 7.0 or Memcached 1.6 on all nodes. leaderless: the node that a client is connected to sends each
  # write to every rack in parallel. That saves a round trip, but replicas can diverge
  # (docs/deployments/leaderless.md). A cluster with C Dynomite nodes is always leaderless. In front
  # of a Memcached server, the default is leaderless, except with host, which requires ordered.
  #replication: ordered

  # Accepted for C Dynomite's configuration files, but has no effect: there is no read repair. Use
  # replication: ordered or dynomite verify --repair.
  #read_repairs_enabled: false

  # ---- Timeouts and failures ----

  # With replication: ordered, how long a primary may be silent before the other replicas fail over.
  # If it refuses connections, they fail over at once. Raise it if load causes needless failovers;
  # writes then wait longer when a machine fails.
  #primary_timeout: 1000 # ms

  # With host, a node that is stuck for this long logs the request that it runs and exits, so that its
  # supervisor restarts it. auto is 2 minutes, or 4 times lua-time-limit if that is longer, and never
  # if scripts have no limit. Raise it if single commands take longer.
  #watchdog_timeout: auto

  # How long a request waits for the datastore; for another node it waits slightly longer. Lower it to
  # report a stuck datastore sooner; if it is too low, slow commands fail.
  #timeout: 5000 # ms

  # If true, a datastore or peer is ejected after server_failure_limit consecutive failures: until it
  # responds again, requests go to another replica or fail immediately instead of after the timeout.
  #auto_eject_hosts: true

  # Interval between probes of an ejected datastore, and the longest delay between two attempts to
  # connect to it. Lower it to use a recovered datastore sooner.
  #server_retry_timeout: 10000 # ms

  # Consecutive failures (timeouts and failed connection attempts) before auto_eject_hosts ejects a
  # datastore or peer. Raise it to tolerate brief failures; lower it to fail over sooner.
  #server_failure_limit: 3

  # ---- Limits ----

  # Maximum number of connected clients. Additional clients receive an error. The node accepts fewer
  # if its process runs out of file descriptors (ulimit -n). 0: limited only by file descriptors.
  #client_connections: 10000

  # The node closes clients that are idle for this long and aren't waiting for a reply, like the
  # timeout option of Redis. Set it if clients leave unused connections open. 0: never.
  #client_idle_timeout: 0 # ms

  # Maximum requests per second for each client (client_identity) on this node, or on each of its
  # workers. Requests above the limit wait. Set it so that one application can't starve the others. 0:
  # no limit.
  #client_rate_limit: 0

  # How connections are grouped into clients for client_rate_limit and for statistics: by name (CLIENT
  # SETNAME), user, or IP address. A connection without a name is identified by its user, and one of
  # the default user by its address. Clients choose their names, so use user or address to enforce the
  # limit.
  #client_identity: name

  # Limits for clients that don't read their replies (normal) or messages (pubsub), as in Redis: for
  # each class a hard limit, a soft limit and a number of seconds. The node closes a client whose
  # unread bytes exceed the hard limit, or exceed the soft limit for that many seconds. A single reply
  # may be larger. Raise it for deep pipelines with large replies or bursts of messages; a slow client
  # then uses more memory. 0: no limit.
  #client_output_buffer_limit: normal 64mb 16mb 60 pubsub 32mb 8mb 60

  # Connections that the operating system queues until the node accepts them. Raise it if many clients
  # connect at the same time.
  #backlog: 512

  # Maximum size of a value, and of a request without its command and key. Larger requests get an
  # error. Raise it for larger values; a single client can then use more memory.
  #max_request_bytes: 64mb

  # Memory for the buffers of all connections, at least max_request_bytes. When it is used up, large
  # requests and replies wait, and the node closes the clients that have the most unread replies.
  # Raise it for many clients with large values. auto is half of the JavaScript heap limit, at most
  # 256mb.
  #buffer_budget: auto

  # Maximum number of unanswered requests of one client; then the node stops reading from it until
  # some are answered. Raise it for deeper pipelines; lower it to share the node more evenly among
  # clients.
  #max_client_pending: 4096

  # If true, requests wait up to about 1 ms under heavy load, so that many clients share the messages
  # between nodes and the writes to the data file. This saves CPU time and raises the peak throughput.
  # Turn it off for the lowest median latency. With host, the default is true.
  #coalesce_requests: false

  # Maximum number of unanswered requests on one connection to the datastore or a peer. Additional
  # requests fail immediately as overloaded. Raise it to absorb bursts; lower it to use less memory
  # when the other side is slow.
  #max_link_pending: 65536

  # With leaderless replication, the maximum number of writes that a node in the state WRITES_ONLY
  # defers until it resumes. The node misses writes beyond this limit. Raise it if clients write a lot
  # while you copy the data.
  #max_held_writes: 1000000

  # Memory for the deferred writes of max_held_writes. Each takes its own size and about 400 bytes.
  #max_held_bytes: 256mb

  # If true on any node, the cluster version doesn't rise when all nodes run a new release, so each
  # can still return to the previous one. dynomite finish-upgrade raises it.
  #hold_upgrade: false

  # Maximum bytes per second that this node, or each of its workers, sends for resyncs and ring
  # changes. While client latency is more than twice as high as before, the node throttles the
  # transfer, down to an eighth of this rate; the latency of nodes with fewer than 100 requests per
  # second is ignored. Raise it to move keys faster; it must be well above the rate at which clients
  # write.
  #copy_rate: 32mb

  # Disk space that this node, or each of its workers, uses for the writes that another datacenter
  # hasn't received. Beyond it, that datacenter gets the values of the changed keys instead, which can
  # lose increments. Set it to the rate of writes times the longest outage; a write takes about 100
  # bytes more than its command.
  #backlog_size: 1gb

  # Memory that this node, or each of its workers, uses for the times of the keys that have changed
  # while another datacenter is behind. Beyond backlog_size, they let the later write win. A key takes
  # 90 bytes and its name. 0 means a quarter of the heap limit: about 1 GB, or less with under 8 GB of
  # memory.
  #backlog_memory: 0

  # ---- Access ----

  # Password that clients must send before any other command: Redis clients with AUTH, Memcached
  # clients with SASL PLAIN (binary protocol) or a first `set` whose value is `user password`. It is
  # independent of datastore_password.
  #requirepass:

  # File with the users of Redis clients, in the format of Redis' ACL files. It is read at startup and
  # by ACL LOAD, and written by ACL SAVE. Changes that clients make to users are stored next to it, in
  # FILE.changes.
  #aclfile:

  # If true, clients can send DEBUG to the datastore of the node that they are connected to. It is
  # meant for tests: DEBUG can block or crash the datastore. A Redis server must allow it too, with
  # its option enable-debug-command.
  #enable_debug_command: false

  # Token for the stats port, sent as Authorization: Bearer TOKEN. It is required for paths that
  # change the node or show details. If it isn't set, only clients on this machine can use these
  # paths. docs/reference/http.md lists them.
  #admin_token:

  # ---- Encryption ----

  # Certificate of this node in PEM format, followed by any intermediate CA certificates. The node
  # presents it to clients, other nodes and the datastore. SIGHUP reloads all certificate files.
  #tls_cert_file:

  # Private key of tls_cert_file in PEM format, without a passphrase.
  #tls_key_file:

  # CA certificates for clients. If this option is set, clients of listen_tls need a certificate
  # signed by one of these CAs.
  #tls_client_ca_file:

  # CA certificates for nodes. If this option is set, nodes connect to each other with TLS 1.3, and
  # each node needs a certificate for its host in dyn_seeds, signed by one of these CAs. Use a CA that
  # signs nothing else. It requires secure_server_option: all. dynomite --generate-cluster --tls
  # writes the files.
  #tls_ca_file:

  # Which connections between nodes are encrypted: none, those between racks, those between
  # datacenters, or all. It must be the same on all nodes. With all, a node accepts no other
  # connections.
  #secure_server_option: none

  # Private RSA key that all nodes share. Without tls_ca_file, nodes with the same key recognize each
  # other by it and use TLS 1.3; connections to C Dynomite use its own encryption, which is weak. C
  # Dynomite needs a key of 1024 bits.
  #pem_key_file: conf/dynomite.pem

  # If true, a node with tls_ca_file also accepts connections without TLS, and secure_server_option
  # may have any value. Set it while you replace C Dynomite nodes or nodes without certificates.
  #allow_c_peers: false

  # Size of C Dynomite's buffers. It must match the setting of the C nodes, because they encrypt one
  # buffer at a time. It has no other effect.
  #mbuf_size: 16384

  # CA certificates for a datastore with TLS (rediss:// in servers). On Debian, the public CA
  # certificates are in /etc/ssl/certs/ca-certificates.crt.
  #datastore_tls_ca_file:

  # If true, the stats port uses HTTPS. It requires tls_cert_file.
  #stats_tls: false

  # ---- Peers and gossip ----

  # The other nodes, each as host:port:rack:datacenter:tokens with the port of its dyn_listen. A node
  # with workers has a range of ports, such as 8201-8204 for four. A node ignores its own line, so all
  # nodes can share one list. A host name that can't be resolved is retried later.
  #dyn_seeds:

  # Where the node finds peers besides dyn_seeds, at startup and while it runs. simple_provider:
  # nowhere. florida_provider: an HTTP service. dns_provider: TXT, A or AAAA records. file_provider:
  # the file dyn_seed_file. Environment variables configure the first two services;
  # docs/deployments/static.md lists them.
  #dyn_seed_provider: simple_provider

  # File for file_provider, with lines as in dyn_seeds, or one line with | between the nodes. The node
  # watches it for changes. Replace it atomically: write a new file and rename it.
  #dyn_seed_file:

  # Ids of data that this node should accept even though it was written by another node, with another
  # hash, or in another cluster. A node that refuses its data prints the id. If the cluster already
  # has data, that replaces the adopted keys. See docs/concepts/map.md.
  #adopt_data:

  # If true, the node accepts data loss in order to start: it replaces a lost member even if
  # acknowledged writes are lost, drops any keys that it had before it joined, and uses the intact
  # part of a damaged data file. Set it for one start, or permanently for a cache. As a flag, it
  # applies to one start only.
  #lose_keys: false

  # State of the node after startup, until an operator changes it on the stats port. With replication:
  # ordered, an empty or stale node catches up automatically and needs no special state. With
  # leaderless, use standby so that no client reads from such a node before you have copied the data.
  # docs/operate/failures.md describes the states.
  #start_state: normal

  # Connections to each peer in the same datacenter. Raise it only if one connection can't carry the
  # traffic.
  #local_peer_connections: 1

  # Connections to each peer in another datacenter. Raise it if the distance limits the throughput of
  # one connection.
  #remote_peer_connections: 1

  # Maximum message rate on one connection to a peer in another datacenter. Lower it to save
  # bandwidth; replication then falls behind under load. 0: unlimited.
  #conn_msg_rate: 50000 # messages/s

  # If true, nodes exchange the list of nodes and their states. dyn_seeds then needs only a few nodes;
  # nodes can join, move, be replaced and leave while the others run; and requests avoid nodes that
  # are down. C Dynomite nodes don't take part: list them in dyn_seeds of every node, and keep their
  # own gossip off. With host, gossip is always on.
  #enable_gossip: false

  # Interval between gossip rounds, and between requests to the seeds provider. Lower it to detect
  # changes sooner, at the cost of more traffic. With host, the default is 1000 ms.
  #gos_interval: 30000 # ms

  # Phi at which the failure detector considers a silent node down. At 8 that takes about 18 times the
  # usual interval between its heartbeats. Raise it for fewer false alarms on unreliable networks;
  # lower it to detect failures sooner.
  #gos_phi_threshold: 8

  # With gossip, how long a node may be down before it is removed from the ring. The next node of its
  # rack then owns its range. With replication: ordered, the new owner resyncs the keys from the other
  # racks; if those have no quorum without the failed node, it stays until an operator removes it.
  # Lower it if failed nodes aren't replaced. 0: never, which is the default with host.
  #gos_forget_after: 259200000 # ms

  # Which environment variables have the public name and address of this host. aws:
  # EC2_PUBLIC_HOSTNAME, EC2_PUBLIC_IPV4 and EC2_LOCAL_IPV4. Any other value: PUBLIC_HOSTNAME,
  # PUBLIC_IPV4 and LOCAL_IPV4. The node uses them to find itself among the seeds, and announces them
  # by gossip.
  #env: aws

  # ---- Monitoring ----

  # Commands that run longer than this are added to the slow log (SLOWLOG GET, or /slowlog on the
  # stats port). 0: all requests, -1: none.
  #slowlog_log_slower_than: 10000 # µs

  # Maximum length of the slow log. Each entry takes up to 4 KB.
  #slowlog_max_len: 128

  # One in this many client requests is sampled to find the most requested keys (/hotkeys on the stats
  # port). Lower it to find them sooner, at the cost of CPU time. 1: every request, 0: none.
  #hotkeys_sample_every: 256

  # One in this many client requests is traced with OpenTelemetry, with a span for each node and
  # datastore involved. Lower it for more traces, at the cost of CPU time. 0: none. Set OTEL_DENO=true
  # in the environment to export the traces; for an executable, when it is compiled.
  #trace_sample_every: 0

  # ---- Logging ----

  # Format of log lines. json is one object per line with time (ISO 8601, UTC), level, category,
  # message, and the fields of the message, such as peer, rack or reason.
  #log_format: text

  # If true, the node logs each administrative command of a client, such as CONFIG SET, ACL SETUSER or
  # FLUSHALL, even if it is then refused. The line has the client's user and address, but no
  # passwords.
  #log_admin_commands: false
