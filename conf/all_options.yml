# Every option with its description. To set an option that is commented out, remove the # in front of
# it; the value shown is the default.
dyn_o_mite:
  # ---- Addresses ----

  # Address for clients: 0.0.0.0 for every interface, a path for a unix socket, or none. Required
  # without listen_tls or host. With host, the default is port 8102, which is open to other machines
  # only with requirepass, aclfile or insecure.
  listen: 127.0.0.1:8102

  # Address for clients that use TLS, beside listen or instead of it. It requires tls_cert_file.
  #listen_tls:

  # Address that SENTINEL and CLUSTER announce instead of listen, behind NAT or a container's port
  # mapping.
  #announced_listen:

  # Address that is announced instead of listen_tls; by default, with the host of announced_listen.
  # Use a name that is in the certificate.
  #announced_listen_tls:

  # Answers CLUSTER, so that Redis Cluster clients discover all nodes and fail over. With host and the
  # Redis protocol, the default is true.
  #redis_cluster: false

  # Added to the client ports to get the ports for cluster clients. With 0, no client gets MOVED, and
  # every node answers DBSIZE, KEYS and SCAN for all keys.
  #redis_cluster_port_offset: 10000

  # Makes the client ports look like a standalone Redis, so that libraries don't restrict themselves
  # to database 0 and keys of one slot. Cluster clients must then start at the cluster port.
  #standalone_port: false

  # If above 0, it is added to the client ports to get ports on which the node is only a sentinel.
  # StackExchange.Redis and Lettuce need that.
  #sentinel_port_offset: 0

  # Names that SENTINEL MASTERS lists instead of mymaster. Clients that query a master by name can use
  # any.
  #sentinel_masters:

  # Each node reports itself as the master, which spreads Sentinel clients over the nodes. Leave it
  # false for clients that query several sentinels, such as Redisson.
  #sentinel_spread: false

  # Address for other nodes; with host, on its port by default. It gives access to all data, so
  # without secret, tls_ca_file, allow_c_peers or insecure, it admits only this machine, and with a
  # password no peer at all.
  dyn_listen: 127.0.0.1:8101

  # Address of the HTTP server for metrics and admin requests. With host, the default is open to other
  # machines only with admin_token or insecure.
  stats_listen: 127.0.0.1:22222

  # ---- Joining ----

  # The name at which other nodes reach this one, by default on port 8101. The node then founds or
  # joins a standard cluster (docs/start/cluster.md).
  #host:

  # Nodes of the cluster to join. Without it, a new node founds a cluster. New nodes that all list
  # each other found one together.
  #join:

  # Authenticates nodes and encrypts their connections, so it gives access to all data. With host, a
  # founder generates one if it is missing. C Dynomite doesn't support it.
  #secret:

  # With host, the replication factor: new nodes start new racks until their datacenter has this many.
  #copies: 3

  # With host, a new node stores no keys, and waits for dynomite replace or replace_after.
  #spare: false

  # How long a member must be down before this spare replaces it; 0 for never. Set it well above the
  # duration of a restart, because a replacement needs a full resync.
  #replace_after: 0 # ms

  # With host, founds a cluster, or stays alone, even if another cluster expects a member at this
  # address, or the other founders haven't joined. As a flag, it applies to one start only.
  #new_cluster: false

  # Serves other machines without a credential: clients without requirepass, the stats port of a node
  # with host without admin_token, and peers without secret or tls_ca_file.
  #insecure: false

  # ---- Storage ----

  # The datastore: a Redis or Memcached server, one per worker, or the embedded engine, which without
  # a path has its data only in memory. The default with host is embedded:dynomite.db. A server's
  # weight is optional and has no effect; its name appears in the statistics. rediss:// uses TLS.
  servers: embedded:dynomite.db

  # Number of processes that serve clients, each with a share of the keys; auto is one per core. More
  # than one requires Linux, and with host a data file.
  #workers: 1

  # Protocol of the clients and the datastore: 0 or redis, 1 or memcached.
  #data_store: 0

  # Connections to the server; each client uses one of them. Raise it only for a server with several
  # threads.
  #datastore_connections: 1

  # Connects to the server at startup instead of at the first request.
  #preconnect: true

  # User name for a Redis server with access control lists.
  #datastore_user:

  # Password for the Redis server.
  #datastore_password:

  # Database to use in the Redis server. Clients see it as database 0, and can't select others.
  #datastore_database: 0

  # Number of databases; it must be the same on all nodes. A Redis server needs one more, which the
  # node reserves. auto is 16 for the embedded engine without seeds or gossip, or in a cluster founded
  # with host and standalone_port, and otherwise 15.
  #databases: auto

  # When the data file, or the append-only file of a Redis server, is fsynced. With full, a write is
  # acknowledged when it is fsynced, at dc_quorum by a majority. normal can lose the last second's
  # writes when several machines lose power, or the only one. off can lose more.
  #data_store_sync: full

  # Memory for the keys of the embedded engine; 0 for no limit. With host, or with a data file and
  # noeviction, the default follows the memory limit of the container or service.
  #data_store_maxmemory: 0

  # Which keys are evicted at data_store_maxmemory, as in Redis. With noeviction, the least recently
  # used Redis values stay only in the data file. With host, a new Memcached cluster defaults to
  # allkeys-lru.
  #data_store_maxmemory_policy: noeviction

  # ---- Ring ----

  # The datacenter of this node. With host, the default is that of the node that it joins, or dc1.
  #datacenter: localdc

  # The rack of this node. Make each rack a failure domain, such as an availability zone. With host,
  # the cluster chooses one by default.
  #rack: localrack

  # The positions of this node on its rack's ring; see dynomite --generate-tokens. Required with
  # peers, except with host.
  #tokens: 0

  # The tokens of each worker, as dynomite ring plan prints them; the first entry must equal tokens.
  # Without it, the workers divide the node's token ranges equally, and those can't change. It
  # requires enable_gossip.
  #worker_tokens:

  # Maps keys to tokens, and must be the same on all nodes. redis_slots uses the slots of Redis
  # Cluster, and implies hash_tag: {}; C Dynomite lacks it. With host and the Redis protocol, it is
  # the default.
  #hash: murmur

  # If a key contains both characters, only the part between them is hashed, so related keys share a
  # shard. It must be the same on all nodes. With host, the default is {}.
  #hash_tag:

  # Key prefixes, such as rq:, whose keys share a shard, for applications that can't add a hash tag.
  # It must be the same on all nodes; C Dynomite lacks it.
  #hash_tag_prefixes:

  # Learns which keys are used together, and keeps them on one shard. If it is false on any member,
  # these groups are dissolved. It needs the Redis protocol and ordered replication. With host, the
  # default is true.
  #auto_keep_together: false

  # The keys that every datacenter reads and writes itself, as in dynomite merge. The node adds a rule
  # for each entry that has none. Removing an entry leaves its rule.
  #merge:

  # Makes MGET, MSET, DEL, UNLINK, EXISTS and TOUCH atomic across shards at quorum levels, and keeps a
  # pipeline's writes in order. False is faster. Give all nodes the same value.
  #atomic_commands: true

  # Extends the promises of atomic_commands to dc_one, and orders Memcached's writes across shards.
  # Those pipelines become much slower.
  #strict_order: false

  # With leaderless replication or datastore_database, a script that uses a key of another shard gets
  # a private copy, which other commands can't see, instead of an error.
  #script_private_copies: false

  # ---- Consistency ----

  # What a read returns. dc_one: one replica's value, even while racks are down. dc_quorum: the latest
  # value, if a majority of the local racks is up. dc_safe_quorum: the same, but never with
  # read_lease. dc_each_safe_quorum: also the latest writes of all other datacenters. While the ring
  # has a C Dynomite node, the default is dc_one.
  #read_consistency: dc_quorum

  # Which replicas must have a write before it is acknowledged. dc_one: one, so a failover can lose
  # it. dc_quorum and dc_safe_quorum: a majority of the local racks. dc_each_safe_quorum: a majority
  # in every datacenter. While the ring has a C Dynomite node, the default is dc_one.
  #write_consistency: dc_quorum

  # A primary answers reads at dc_quorum without asking its followers. That assumes that no node's
  # clock runs a quarter slower than another's: a primary whose machine was paused can return outdated
  # values.
  #read_lease: false

  # With ordered, a primary sends the writes to its followers. With leaderless, the client's node
  # sends them to every rack, which is faster, but replicas can diverge. host requires ordered. With
  # auto, a new cluster is ordered, and a leaderless one stays so. A reload can change it to ordered.
  #replication: auto

  # No effect; accepted for C Dynomite's files. Use replication: ordered or dynomite verify --repair.
  #read_repairs_enabled: false

  # ---- Timeouts and failures ----

  # How long a primary may be silent before the other replicas fail over. Raise it if load causes
  # needless failovers; requests then wait longer when a machine fails.
  #primary_timeout: 1000 # ms

  # A node that is stuck for this long logs its request and exits, so that its service manager
  # restarts it. auto is 2 minutes, or 4 times lua-time-limit if that is longer, and never if scripts
  # have no limit.
  #watchdog_timeout: auto

  # How long a request waits for the datastore, and slightly longer for another node. Lower it to
  # report a stuck datastore sooner; if it is too low, slow commands fail.
  #timeout: 5000 # ms

  # Ejects a server or peer after server_failure_limit consecutive failures. Until it responds again,
  # requests use another replica or fail at once.
  #auto_eject_hosts: true

  # Interval between probes of an ejected server, and the longest delay between attempts to connect.
  # Lower it to use a recovered server sooner.
  #server_retry_timeout: 10000 # ms

  # Consecutive timeouts or failed connections before a server or peer is ejected. Raise it to
  # tolerate brief failures; lower it to fail over sooner.
  #server_failure_limit: 3

  # ---- Limits ----

  # Maximum number of clients; more get an error. 0: as many as there are file descriptors.
  #client_connections: 10000

  # Closes clients that are idle for this long and await no reply, like timeout in Redis. 0: never.
  #client_idle_timeout: 0 # ms

  # Requests per second for each client (client_identity) at each node or worker. Requests above it
  # wait. 0: no limit.
  #client_rate_limit: 0

  # Groups connections into clients for client_rate_limit and statistics. name (CLIENT SETNAME) falls
  # back to the user, and the default user to the IP address. Clients choose their names, so use user
  # or address to enforce the limit.
  #client_identity: name

  # Closes a client whose unread replies (normal) or messages (pubsub) exceed the hard limit, or the
  # soft limit for that many seconds, as in Redis. A single reply may be larger. Raise it for deep
  # pipelines or bursts of messages. 0: no limit.
  #client_output_buffer_limit: normal 64mb 16mb 60 pubsub 32mb 8mb 60

  # Connections that the system queues until the node accepts them. Raise it if many clients connect
  # at once.
  #backlog: 512

  # Maximum size of a value, and of a request without its command and key. A higher limit lets each
  # client use more memory.
  #max_request_bytes: 64mb

  # Maximum size of a Memcached item in the embedded engine, like `memcached -I`. The primary's limit
  # decides, so give all nodes the same, and none may run 0.7.
  #max_item_bytes: 1mb

  # Memory for the buffers of all connections, at least max_request_bytes. When it is used up, large
  # requests and replies wait, and the clients with the most unread replies are closed. auto is half
  # of the JavaScript heap limit, at most 256mb.
  #buffer_budget: auto

  # Unanswered requests at which the node stops reading from a client. Raise it for deeper pipelines;
  # lower it to share the node more evenly.
  #max_client_pending: 4096

  # Under heavy load, requests wait up to about 1 ms to share messages and file writes, and writes up
  # to 15 ms to share an fsync. That raises the peak throughput, but can raise the latency. With host,
  # the default is true.
  #coalesce_requests: false

  # Unanswered requests on one connection to a server or peer; more fail as overloaded. Raise it to
  # absorb bursts; lower it to save memory.
  #max_link_pending: 65536

  # With leaderless replication, the writes that a node in the state WRITES_ONLY defers. It misses any
  # beyond that.
  #max_held_writes: 1000000

  # Memory for the deferred writes of max_held_writes. Each takes its own size and about 400 bytes.
  #max_held_bytes: 256mb

  # If true on any node, the cluster version rises only at dynomite finish-upgrade, so nodes can
  # return to the previous release.
  #hold_upgrade: false

  # Bytes per second that each node or worker sends for resyncs and ring changes; keep it well above
  # the clients' write rate. It drops to as little as an eighth while a node with 100 or more requests
  # per second has twice its usual latency.
  #copy_rate: 32mb

  # Disk space per node or worker for the writes that another datacenter lacks. It never takes more
  # than half of the free disk. 0: no other limit with merged keys, and 1 GB without them, in a cache
  # or without a data file.
  #backlog_size: 0

  # Memory per node or worker for merging those writes, which take 32 bytes each. 0: a quarter of the
  # heap limit.
  #backlog_memory: 0

  # ---- Access ----

  # Password of clients. Redis clients send it with AUTH, and Memcached clients with SASL PLAIN or a
  # first `set` whose value is `user password`.
  #requirepass:

  # File of users, in the format of Redis. It is read at startup and by ACL LOAD, and written by ACL
  # SAVE. Runtime changes are stored in FILE.changes.
  #aclfile:

  # Allows DEBUG, for tests; it can block or crash the node's datastore. A Redis server also needs
  # enable-debug-command.
  #enable_debug_command: false

  # Token for the stats port's operator paths (docs/reference/http.md), sent as Authorization: Bearer
  # TOKEN. Without it, only this machine can use them.
  #admin_token:

  # ---- Encryption ----

  # This node's certificate in PEM format, followed by any intermediate ones. It is presented to
  # clients, peers and the server.
  #tls_cert_file:

  # Private key of tls_cert_file in PEM format, without a passphrase.
  #tls_key_file:

  # Clients of listen_tls need a certificate signed by one of these CAs.
  #tls_client_ca_file:

  # Peers use TLS 1.3, and each needs a certificate for its host in dyn_seeds, signed by one of these
  # CAs. Use a CA that signs nothing else. It requires secure_server_option: all.
  #tls_ca_file:

  # Which connections between nodes are encrypted: none, those between racks or datacenters, or all.
  # With all, no others are accepted. It must be the same on all nodes.
  #secure_server_option: none

  # Private RSA key that all nodes share, which authenticates their TLS 1.3 connections if tls_ca_file
  # isn't set. C Dynomite needs 1024 bits, and uses its own weak encryption.
  #pem_key_file: conf/dynomite.pem

  # Accepts peers that don't authenticate, even with tls_ca_file, so every program that reaches
  # dyn_listen can read and change all data. Set it while the ring has C Dynomite, or nodes that lack
  # certificates.
  #allow_c_peers: false

  # Must match the setting of any C Dynomite nodes, because they encrypt one buffer at a time.
  #mbuf_size: 16384

  # CA certificates for a rediss:// server. Debian's public ones are in
  # /etc/ssl/certs/ca-certificates.crt.
  #datastore_tls_ca_file:

  # The stats port uses HTTPS. It requires tls_cert_file.
  #stats_tls: false

  # ---- Peers and gossip ----

  # The other nodes, with the port of their dyn_listen, or a range such as 8201-8204 for workers. A
  # node ignores its own line, and retries a name that can't be resolved.
  #dyn_seeds:

  # Where the node finds peers besides dyn_seeds: nowhere (simple_provider), at an HTTP service
  # (florida_provider), in DNS (dns_provider), or in dyn_seed_file (file_provider).
  #dyn_seed_provider: simple_provider

  # File of seeds for file_provider, which the node watches. To change it, write a new file and rename
  # it.
  #dyn_seed_file:

  # Ids of refused data that this node should accept. If the cluster has data, that replaces the
  # adopted keys. See docs/concepts/map.md.
  #adopt_data:

  # Accepts data loss in order to start: the node replaces a lost member even if writes are lost,
  # drops the keys that it had before it joined, and uses the intact part of a damaged file. As a
  # flag, it applies to one start only; a cache can set it permanently.
  #lose_keys: false

  # State of the node after startup: normal, writes_only, or standby, which keeps clients from a
  # leaderless node until you have filled it.
  #start_state: normal

  # Connections to each peer in the same datacenter. Raise it only if one can't carry the traffic.
  #local_peer_connections: 1

  # Connections to each peer in another datacenter. Raise it if the distance limits the throughput of
  # one.
  #remote_peer_connections: 1

  # Maximum message rate on one connection to a peer in another datacenter. Lower it to save
  # bandwidth; replication then falls behind under load. 0: unlimited.
  #conn_msg_rate: 50000 # messages/s

  # Nodes exchange their addresses and states, so dyn_seeds needs only a few of them. C Dynomite nodes
  # don't take part. With host, gossip is always on.
  #enable_gossip: false

  # Interval between gossip rounds, and between queries of the seeds provider. Lower it to detect
  # changes sooner, at the cost of traffic. With host, the default is 1000 ms.
  #gos_interval: 30000 # ms

  # Phi at which gossip considers a silent node down; 8 takes about 18 intervals. Raise it for fewer
  # false alarms; lower it to detect failures sooner.
  #gos_phi_threshold: 8

  # With gossip, a node that is down for this long is removed from the ring. With ordered replication,
  # that needs a quorum of the other racks. 0: never, which is the default with host.
  #gos_forget_after: 259200000 # ms

  # Selects the variables with the public name and address of this host (docs/deployments/static.md):
  # those with the prefix EC2_ for aws, and those without for any other value.
  #env: aws

  # ---- Monitoring ----

  # Commands that run longer than this are added to the slow log. 0: all requests, -1: none.
  #slowlog_log_slower_than: 10000 # µs

  # Maximum length of the slow log. Each entry takes up to 4 KB.
  #slowlog_max_len: 128

  # One in this many requests is sampled for /hotkeys. Lower it to find hot keys sooner, at the cost
  # of CPU time. 0: none.
  #hotkeys_sample_every: 256

  # One in this many requests is traced with OpenTelemetry, if OTEL_DENO is set
  # (docs/operate/monitoring.md). Lower values cost CPU time. 0: none.
  #trace_sample_every: 0

  # ---- Logging ----

  # Either text or json. With json, each line has time (ISO 8601, UTC), level, category, message, and
  # fields such as peer or reason.
  #log_format: text

  # Logs each administrative command, such as CONFIG SET or FLUSHALL, with the client's user and
  # address, even if it is refused. Passwords are left out.
  #log_admin_commands: false
