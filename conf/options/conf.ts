/**
 * The options, as programs see them. A comment that begins with the name of an option is also its description in
 * `--help`, the manual and all_options.yml: it says in whole sentences what the option does, and the effect of raising
 * and lowering it. schema.ts has the defaults and the valid values.
 */
import type { Consistency } from "../../core/pipeline/consistency.ts";
import type { OutputLimits } from "../../core/pipeline/output_limits.ts";
import type { Address } from "../../core/system/transport.ts";
import type { DataStoreAddress, SeedAddress } from "./value_types.ts";

/** A complete, valid configuration: one field per option that isn't deprecated. */
export type Conf = {
  /** The name at the top of the file, usually `dyn_o_mite`. The statistics use it as a key. */
  readonly poolName: string;
  /** Where the program has found each option that doesn't have its default, such as `flag`. */
  readonly sources?: Readonly<Record<string, string>> | undefined;
  /** All entries of `servers`, if it has several: one for each worker. `server` is the first. */
  readonly workerServers?: readonly DataStoreAddress[] | undefined;
  /**
   * `listen`: Address for clients. 0.0.0.0 listens on every interface; a path that starts with / is a unix socket; none
   * disables the port. Required unless listen_tls or host is set. With host, the default is port 8102, which is open to
   * other machines only if requirepass, aclfile or insecure is set.
   */
  readonly listen: Address | undefined;
  /**
   * `listen_tls`: Address for clients that use TLS, in addition to listen or instead of it. It requires tls_cert_file.
   */
  readonly listenTls: Address | undefined;
  /**
   * `announced_listen`: Address that the node announces to clients that can't use the address of listen: behind NAT, or
   * if a container publishes another port. Clients query it with SENTINEL and CLUSTER.
   */
  readonly announcedListen: Address | undefined;
  /**
   * `announced_listen_tls`: Address that the node announces to TLS clients in place of listen_tls. Use a name that is
   * in the certificate. Without this option, the node announces the host of announced_listen, if that is set.
   */
  readonly announcedListenTls: Address | undefined;
  /**
   * `redis_cluster`: If true, the node answers CLUSTER, so that Redis Cluster clients discover all nodes and fail over
   * between them. Other clients aren't affected. With hash: redis_slots, cluster clients also save a hop. With host and
   * the Redis protocol, the default is true.
   */
  readonly redisCluster: boolean;
  /**
   * `redis_cluster_port_offset`: With redis_cluster, the node also listens on the ports of listen and listen_tls plus
   * this number. It directs cluster clients there to distinguish them from other clients. The offset is added to
   * announced ports too. With 0 there are no such ports: no client gets MOVED, and every node answers DBSIZE, KEYS and
   * SCAN for all keys.
   */
  readonly redisClusterPortOffset: number;
  /**
   * `standalone_port`: With redis_cluster, the ports of listen and listen_tls present a standalone Redis, and cluster
   * clients must start at the cluster port. Otherwise, libraries and tools that detect the mode restrict themselves to
   * database 0 and to keys of one slot.
   */
  readonly standalonePort: boolean;
  /**
   * `sentinel_port_offset`: If above 0, the node also listens on the ports of listen and listen_tls plus this number.
   * On those ports it identifies itself as a sentinel, as StackExchange.Redis requires, and subscribers receive only
   * sentinel messages, as Lettuce expects. The offset is added to announced ports too.
   */
  readonly sentinelPortOffset: number;
  /**
   * `sentinel_masters`: Master names that SENTINEL MASTERS lists, for clients such as redis-py that look for the
   * cluster there. Without this option, the name is mymaster. Clients that query a master by name can use any name.
   */
  readonly sentinelMasters: readonly string[];
  /**
   * `sentinel_spread`: If true, each node reports itself as the master, which spreads Sentinel clients over the nodes.
   * If false, all nodes report the same master. Leave it false for clients that query several sentinels, such as
   * Redisson.
   */
  readonly sentinelSpread: boolean;
  /**
   * `dyn_listen`: Address for other nodes; without it the node can't have peers. It gives access to all data: keep it
   * on a private network, or set secret or tls_ca_file. With host, the node listens on the port of host by default.
   */
  readonly dynListen: Address | undefined;
  /**
   * `stats_listen`: Address of the HTTP server for statistics, metrics and admin commands. With host, the default is
   * open to other machines only if admin_token or insecure is set.
   */
  readonly statsListen: Address;
  /**
   * `host`: The name by which other nodes reach this node; the port is 8101 by default. If it is set, the node founds
   * or joins a cluster that assigns racks and tokens automatically, and several options have safer defaults: see
   * docs/start/cluster.md.
   */
  readonly host: (Address & { readonly kind: "tcp" }) | undefined;
  /**
   * `join`: The hosts of one or more nodes of the cluster to join. Without this option, a new node founds a cluster.
   * New nodes that all list each other found a single cluster together.
   */
  readonly join: readonly Address[] | undefined;
  /**
   * `secret`: Shared secret with which nodes authenticate each other and encrypt their connections. It gives access to
   * all data. If it isn't set, a node with host generates one when it founds a cluster. C Dynomite doesn't support it.
   */
  readonly secret: string | undefined;
  /**
   * `copies`: The replication factor of a cluster with host: the number of racks in a datacenter, each of which stores
   * every key once. A new node starts a new rack until its datacenter has this many, and otherwise joins the rack with
   * the fewest nodes.
   */
  readonly copies: number;
  /**
   * `spare`: If true, a new node with host stores no keys, and waits to replace a member. That happens on dynomite
   * replace, or automatically with replace_after.
   */
  readonly spare: boolean;
  /**
   * `replace_after`: How long a member must be down before this spare replaces it. Set it well above the duration of a
   * restart, because a replacement needs a full resync. 0: wait for dynomite replace.
   */
  readonly replaceAfterMs: number;
  /**
   * `new_cluster`: If true, a node with host founds a cluster, or remains a single-node cluster, even if another
   * cluster expects one of its members at this address, or the other founders haven't joined. As a flag, it applies to
   * one start only.
   */
  readonly newCluster: boolean;
  /**
   * `insecure`: If true, protected mode is off: clients on other machines are served even if the default user has no
   * password. A node with host opens listen and stats_listen to other machines even without requirepass and
   * admin_token. The startup notices about these unprotected ports are suppressed.
   */
  readonly insecure: boolean;
  /**
   * `servers`: The datastore of this node. host:port:weight or /path/to.sock:weight is a Redis or Memcached server,
   * with an optional name for the statistics; the weight has no effect and may be omitted. rediss://host:port is a
   * server with TLS. embedded keeps the data in this process, embedded:/path/to.db also in a file. With workers, list
   * one server for each.
   */
  readonly server: DataStoreAddress;
  /**
   * `workers`: Number of processes that serve clients; auto is one for each core. Each worker stores a share of this
   * node's keys in its own embedded engine or server. Raise it to use more cores. More than one worker requires Linux,
   * and with host also a data file.
   */
  readonly workers: number;
  /** `data_store`: Protocol of the clients and the datastore: 0 or redis, 1 or memcached. */
  readonly dataStore: "redis" | "memcached";
  /**
   * `datastore_connections`: Connections to the datastore. Each client uses one of them, which keeps its requests in
   * order. Raise it for a datastore with several threads. With Redis one is usually fastest, because more requests
   * share a system call.
   */
  readonly datastoreConnections: number;
  /** `preconnect`: If true, connections to the datastore open at startup; if false, at the first request. */
  readonly preconnect: boolean;
  /** `datastore_user`: User name for a Redis server with access control lists. */
  readonly datastoreUser: string | undefined;
  /** `datastore_password`: Password for the Redis server, sent on every new connection. */
  readonly datastorePassword: string | undefined;
  /**
   * `datastore_database`: Database number to select in the Redis server. Clients see it as database 0, and can't select
   * others.
   */
  readonly datastoreDatabase: number;
  /**
   * `databases`: Number of databases that Redis clients can select, numbered from 0. It must be the same on all nodes.
   * A Redis server needs one more, because its last database is reserved for Dynomite; by default it has 16. auto is
   * 16 for the embedded engine, on a standalone node or in a cluster that it founds with host and standalone_port, and
   * otherwise 15.
   */
  readonly databases: number;
  /**
   * `data_store_sync`: When the embedded engine fsyncs its data file, like appendfsync in Redis. Acknowledged writes
   * always survive a crash of the process; the values differ for power failures. full fsyncs before it acknowledges a
   * write, and loses nothing; normal may lose the writes of the last second; off may lose more.
   */
  readonly dataStoreSync: "full" | "normal" | "off";
  /**
   * `data_store_maxmemory`: Maximum memory for the keys of the embedded engine; 0 for no limit. With host, or with a
   * data file and noeviction, the default follows the memory limit of the container or service.
   * data_store_maxmemory_policy selects what happens at the limit.
   */
  readonly maxMemoryBytes: number;
  /**
   * `data_store_maxmemory_policy`: Which keys the embedded engine evicts at data_store_maxmemory, as in Redis. With
   * noeviction and a data file, the least recently used Redis values become cold: they are kept only in the file. When
   * no more memory can be freed, commands that add data are refused. With host, a new Memcached cluster defaults to
   * allkeys-lru.
   */
  readonly maxMemoryPolicy:
    | "noeviction"
    | "allkeys-lru"
    | "allkeys-lfu"
    | "allkeys-random"
    | "volatile-lru"
    | "volatile-lfu"
    | "volatile-random"
    | "volatile-ttl";
  /**
   * `datacenter`: The datacenter of this node. Each datacenter stores all keys, with one replica per rack. With host,
   * the default is the datacenter of the node that it joins, or dc1 in a new cluster.
   */
  readonly datacenter: string;
  /**
   * `rack`: The rack of this node. Each rack stores every key once, divided among its nodes by their tokens. Make each
   * rack a failure domain, such as an availability zone. With host, the cluster chooses the rack by default.
   */
  readonly rack: string;
  /**
   * `tokens`: The positions of this node on the ring of its rack: an integer, a comma-separated list or a YAML list. A
   * node owns the keys that hash to its token, or between the previous token and its own. dynomite --generate-tokens N
   * prints tokens for N equal shares. Required if the node has peers, except with host, where the cluster assigns them.
   */
  readonly tokens: readonly number[];
  /**
   * `worker_tokens`: The tokens of each worker; the first entry must equal tokens. Without this option, the workers
   * divide the node's ranges equally, and those ranges can't change. dynomite ring plan prints the value to use. It
   * requires enable_gossip.
   */
  readonly workerTokens: readonly (readonly number[])[];
  /**
   * `hash`: Hash function that maps keys to tokens. It must be the same on all nodes; changing it assigns almost every
   * key to another node. redis_slots places keys by the slots of Redis Cluster, and implies hash_tag: {}; C Dynomite
   * doesn't support it. With host and the Redis protocol, the default is redis_slots.
   */
  readonly hash:
    | "one_at_a_time"
    | "md5"
    | "crc16"
    | "crc32"
    | "crc32a"
    | "fnv1_64"
    | "fnv1a_64"
    | "fnv1_32"
    | "fnv1a_32"
    | "hsieh"
    | "murmur"
    | "jenkins"
    | "murmur3"
    | "redis_slots";
  /**
   * `hash_tag`: Two characters, such as {}. If a key contains both, only the part between them is hashed, so that
   * related keys are on the same node. It must be the same on all nodes. With host, the default is {}.
   */
  readonly hashTag: string | undefined;
  /**
   * `hash_tag_prefixes`: Key prefixes, such as rq:. If a key has one of them, only the prefix is hashed, so all keys
   * with that prefix are on the same node. Use it for applications that use keys together but can't add a hash tag to
   * them. It must be the same on all nodes; C Dynomite doesn't have it.
   */
  readonly hashTagPrefixes: readonly string[];
  /**
   * `auto_keep_together`: If true, the cluster learns which keys are used together by scripts and transactions, and
   * keeps them on one node of each rack. If it is false on any member, these groups are dissolved. It needs
   * data_store: redis and replication: ordered. With host, the default is true.
   */
  readonly autoKeepTogether: boolean;
  /**
   * `atomic_commands`: If true, MGET, MSET, DEL, UNLINK, EXISTS and TOUCH are atomic at quorum levels even if their
   * keys are on different nodes, and a pipeline adds to a list, sorted set or stream only after it has stored its
   * earlier values. False makes such an MSET or DEL faster. Give all nodes the same value. With host, the default is
   * true.
   */
  readonly atomicCommands: boolean;
  /**
   * `strict_order`: If true, all writes of a pipeline take effect in order even if their keys are on different nodes,
   * and multi-key commands such as MGET, MSET and DEL are atomic at every level. Pipelines that span several nodes
   * become much slower.
   */
  readonly strictOrder: boolean;
  /**
   * `script_private_copies`: Applies where a script can access only one node of its rack: with replication: leaderless,
   * datastore_database or C Dynomite nodes. If false, a script fails when it accesses an undeclared key, unless that
   * key has the hash tag of a declared key. If true, the script uses a private copy of the key, which other commands
   * can't see.
   */
  readonly scriptPrivateCopies: boolean;
  /**
   * `read_consistency`: What a read returns. dc_one: the value of a single replica. dc_quorum: the latest value; a
   * majority of the racks in the local datacenter must be up. dc_safe_quorum: like dc_quorum, but never uses the
   * read_lease; with leaderless replication, see docs/deployments/leaderless.md. dc_each_safe_quorum: also sees the latest
   * writes of all other datacenters, and needs a majority in each. Raise it to read the latest writes; lower it to reduce
   * latency and to keep reading while racks are down. With host, the default is dc_quorum.
   */
  readonly readConsistency: Consistency;
  /**
   * `write_consistency`: How many replicas must have a write before it is acknowledged. dc_one: one. dc_quorum and
   * dc_safe_quorum: a majority of the racks in the local datacenter. dc_each_safe_quorum: a majority in every
   * datacenter. The write always goes to every rack of every datacenter. Raise it so that acknowledged writes survive
   * the loss of nodes; lower it to reduce latency and to keep writing while racks are down. With host, the default is
   * dc_quorum.
   */
  readonly writeConsistency: Consistency;
  /**
   * `read_lease`: With host, a primary answers reads at dc_quorum without asking its followers, while they have promised
   * to elect no other. That assumes that no node's clock runs a quarter slower than another's
   * (docs/concepts/guarantees.md). Writes and dc_safe_quorum never depend on it. It is true in clusters that were founded
   * with version 0.7 or later.
   */
  readonly readLease: boolean;
  /**
   * `replication`: How writes reach the replicas. ordered: a primary executes the writes and sends them to its
   * followers through a replication log, so the replicas agree. It needs the embedded engine, Redis 7.0 or Memcached
   * 1.6 on all nodes. leaderless: the node that a client is connected to sends each write to every rack in parallel.
   * That saves a round trip, but replicas can diverge (docs/deployments/leaderless.md). A cluster with C Dynomite nodes is
   * always leaderless. In front of a Memcached server, the default is leaderless, except with host, which requires
   * ordered.
   */
  readonly replication: "leaderless" | "ordered";
  /**
   * `primary_timeout`: With replication: ordered, how long a primary may be silent before the other replicas fail over.
   * If it refuses connections, they fail over at once. Raise it if load causes needless failovers; writes then wait
   * longer when a machine fails.
   */
  readonly primaryTimeoutMs: number;
  /**
   * `watchdog_timeout`: With host, a node that is stuck for this long logs the request that it runs and exits, so that
   * its supervisor restarts it. auto is 2 minutes, or 4 times lua-time-limit if that is longer, and never if scripts have
   * no limit. Raise it if single commands take longer.
   */
  readonly watchdogTimeoutMs: number;
  /**
   * `read_repairs_enabled`: Accepted for C Dynomite's configuration files, but has no effect: there is no read repair.
   * Use replication: ordered or dynomite verify --repair.
   */
  readonly readRepairsEnabled: boolean;
  /**
   * `timeout`: How long a request waits for the datastore; for another node it waits slightly longer. Lower it to
   * report a stuck datastore sooner; if it is too low, slow commands fail.
   */
  readonly timeoutMs: number;
  /**
   * `auto_eject_hosts`: If true, a datastore or peer is ejected after server_failure_limit consecutive failures: until
   * it responds again, requests go to another replica or fail immediately instead of after the timeout.
   */
  readonly autoEjectHosts: boolean;
  /**
   * `server_retry_timeout`: Interval between probes of an ejected datastore, and the longest delay between two attempts
   * to connect to it. Lower it to use a recovered datastore sooner.
   */
  readonly serverRetryTimeoutMs: number;
  /**
   * `server_failure_limit`: Consecutive failures (timeouts and failed connection attempts) before auto_eject_hosts
   * ejects a datastore or peer. Raise it to tolerate brief failures; lower it to fail over sooner.
   */
  readonly serverFailureLimit: number;
  /**
   * `client_connections`: Maximum number of connected clients. Additional clients receive an error. The node accepts
   * fewer if its process runs out of file descriptors (ulimit -n). 0: limited only by file descriptors.
   */
  readonly clientConnections: number;
  /**
   * `client_idle_timeout`: The node closes clients that are idle for this long and aren't waiting for a reply, like the
   * timeout option of Redis. Set it if clients leave unused connections open. 0: never.
   */
  readonly clientIdleTimeoutMs: number;
  /**
   * `client_rate_limit`: Maximum requests per second for each client (client_identity) on this node, or on each of its
   * workers. Requests above the limit wait. Set it so that one application can't starve the others. 0: no limit.
   */
  readonly clientRateLimit: number;
  /**
   * `client_identity`: How connections are grouped into clients for client_rate_limit and for statistics: by name
   * (CLIENT SETNAME), user, or IP address. A connection without a name is identified by its user, and one of the
   * default user by its address. Clients choose their names, so use user or address to enforce the limit.
   */
  readonly clientIdentity: "name" | "user" | "address";
  /**
   * `client_output_buffer_limit`: Limits for clients that don't read their replies (normal) or messages (pubsub), as in
   * Redis: for each class a hard limit, a soft limit and a number of seconds. The node closes a client whose unread
   * bytes exceed the hard limit, or exceed the soft limit for that many seconds. A single reply may be larger. Raise it
   * for deep pipelines with large replies or bursts of messages; a slow client then uses more memory. 0: no limit.
   */
  readonly clientOutputLimits: OutputLimits;
  /**
   * `backlog`: Connections that the operating system queues until the node accepts them. Raise it if many clients
   * connect at the same time.
   */
  readonly backlog: number;
  /**
   * `max_request_bytes`: Maximum size of a value, and of a request without its command and key. Larger requests get an
   * error. Raise it for larger values; a single client can then use more memory.
   */
  readonly maxRequestBytes: number;
  /**
   * `buffer_budget`: Memory for the buffers of all connections, at least max_request_bytes. When it is used up, large
   * requests and replies wait, and the node closes the clients that have the most unread replies. Raise it for many
   * clients with large values. auto is half of the JavaScript heap limit, at most 256mb.
   */
  readonly bufferBudgetBytes: number;
  /**
   * `max_client_pending`: Maximum number of unanswered requests of one client; then the node stops reading from it
   * until some are answered. Raise it for deeper pipelines; lower it to share the node more evenly among clients.
   */
  readonly maxClientPending: number;
  /**
   * `coalesce_requests`: If true, requests wait up to about 1 ms under heavy load, so that many clients share the
   * messages between nodes and the writes to the data file. This saves CPU time and raises the peak throughput. Turn it
   * off for the lowest median latency. With host, the default is true.
   */
  readonly coalesceRequests: boolean;
  /**
   * `max_link_pending`: Maximum number of unanswered requests on one connection to the datastore or a peer. Additional
   * requests fail immediately as overloaded. Raise it to absorb bursts; lower it to use less memory when the other side
   * is slow.
   */
  readonly maxLinkPending: number;
  /**
   * `max_held_writes`: With leaderless replication, the maximum number of writes that a node in the state WRITES_ONLY
   * defers until it resumes. The node misses writes beyond this limit. Raise it if clients write a lot while you copy
   * the data.
   */
  readonly maxHeldWrites: number;
  /**
   * `max_held_bytes`: Memory for the deferred writes of max_held_writes. Each takes its own size and about 400 bytes.
   */
  readonly maxHeldBytes: number;
  /**
   * `hold_upgrade`: If true on any node, the cluster version doesn't rise when all nodes run a new release, so each can
   * still return to the previous one. dynomite finish-upgrade raises it.
   */
  readonly holdUpgrade: boolean;
  /**
   * `copy_rate`: Maximum bytes per second that this node, or each of its workers, sends for resyncs and ring changes.
   * While client latency is more than twice as high as before, the node throttles the transfer, down to an eighth of
   * this rate; the latency of nodes with fewer than 100 requests per second is ignored. Raise it to move keys faster;
   * it must be well above the rate at which clients write.
   */
  readonly copyRate: number;
  /**
   * `backlog_size`: Disk space that this node, or each of its workers, uses for the writes that another datacenter
   * hasn't received. Beyond it, that datacenter gets the values of the changed keys instead, which can lose increments.
   * Set it to the rate of writes times the longest outage; a write takes about 100 bytes more than its command.
   */
  readonly backlogBytes: number;
  /**
   * `backlog_memory`: Memory that this node, or each of its workers, uses for the times of the keys that have changed
   * while another datacenter is behind. Beyond backlog_size, they let the later write win. A key takes 90 bytes and its
   * name. 0 means a quarter of the heap limit: about 1 GB, or less with under 8 GB of memory.
   */
  readonly backlogMemoryBytes: number;
  /**
   * `requirepass`: Password that clients must send before any other command: Redis clients with AUTH, Memcached clients
   * with SASL PLAIN (binary protocol) or a first `set` whose value is `user password`. It is independent of
   * datastore_password.
   */
  readonly requirepass: string | undefined;
  /**
   * `aclfile`: File with the users of Redis clients, in the format of Redis' ACL files. It is read at startup and by
   * ACL LOAD, and written by ACL SAVE. Changes that clients make to users are stored next to it, in FILE.changes.
   */
  readonly aclFile: string | undefined;
  /**
   * `enable_debug_command`: If true, clients can send DEBUG to the datastore of the node that they are connected to. It
   * is meant for tests: DEBUG can block or crash the datastore. A Redis server must allow it too, with its option
   * enable-debug-command.
   */
  readonly enableDebugCommand: boolean;
  /**
   * `admin_token`: Token for the stats port, sent as Authorization: Bearer TOKEN. It is required for paths that change
   * the node or show details. If it isn't set, only clients on this machine can use these paths. docs/reference/http.md
   * lists them.
   */
  readonly adminToken: string | undefined;
  /**
   * `tls_cert_file`: Certificate of this node in PEM format, followed by any intermediate CA certificates. The node
   * presents it to clients, other nodes and the datastore. SIGHUP reloads all certificate files.
   */
  readonly tlsCertFile: string | undefined;
  /** `tls_key_file`: Private key of tls_cert_file in PEM format, without a passphrase. */
  readonly tlsKeyFile: string | undefined;
  /**
   * `tls_client_ca_file`: CA certificates for clients. If this option is set, clients of listen_tls need a certificate
   * signed by one of these CAs.
   */
  readonly tlsClientCaFile: string | undefined;
  /**
   * `tls_ca_file`: CA certificates for nodes. If this option is set, nodes connect to each other with TLS 1.3, and each
   * node needs a certificate for its host in dyn_seeds, signed by one of these CAs. Use a CA that signs nothing else.
   * It requires secure_server_option: all. dynomite --generate-cluster --tls writes the files.
   */
  readonly tlsCaFile: string | undefined;
  /**
   * `secure_server_option`: Which connections between nodes are encrypted: none, those between racks, those between
   * datacenters, or all. It must be the same on all nodes. With all, a node accepts no other connections.
   */
  readonly secureServerOption: "none" | "rack" | "datacenter" | "all";
  /**
   * `pem_key_file`: Private RSA key that all nodes share. Without tls_ca_file, nodes with the same key recognize each
   * other by it and use TLS 1.3; connections to C Dynomite use its own encryption, which is weak. C Dynomite needs a
   * key of 1024 bits.
   */
  readonly pemKeyFile: string;
  /**
   * `allow_c_peers`: If true, a node with tls_ca_file also accepts connections without TLS, and secure_server_option
   * may have any value. Set it while you replace C Dynomite nodes or nodes without certificates.
   */
  readonly allowLegacyPeers: boolean;
  /**
   * `mbuf_size`: Size of C Dynomite's buffers. It must match the setting of the C nodes, because they encrypt one
   * buffer at a time. It has no other effect.
   */
  readonly mbufSize: number;
  /**
   * `datastore_tls_ca_file`: CA certificates for a datastore with TLS (rediss:// in servers). On Debian, the public CA
   * certificates are in /etc/ssl/certs/ca-certificates.crt.
   */
  readonly datastoreCaFile: string | undefined;
  /** `stats_tls`: If true, the stats port uses HTTPS. It requires tls_cert_file. */
  readonly statsTls: boolean;
  /**
   * `dyn_seeds`: The other nodes, each as host:port:rack:datacenter:tokens with the port of its dyn_listen. A node with
   * workers has a range of ports, such as 8201-8204 for four. A node ignores its own line, so all nodes can share one
   * list. A host name that can't be resolved is retried later.
   */
  readonly dynSeeds: readonly SeedAddress[];
  /**
   * `dyn_seed_provider`: Where the node finds peers besides dyn_seeds, at startup and while it runs. simple_provider:
   * nowhere. florida_provider: an HTTP service. dns_provider: TXT, A or AAAA records. file_provider: the file
   * dyn_seed_file. Environment variables configure the first two services; docs/deployments/static.md lists them.
   */
  readonly dynSeedProvider: "simple_provider" | "florida_provider" | "dns_provider" | "file_provider";
  /**
   * `dyn_seed_file`: File for file_provider, with lines as in dyn_seeds, or one line with | between the nodes. The node
   * watches it for changes. Replace it atomically: write a new file and rename it.
   */
  readonly dynSeedFile: string | undefined;
  /**
   * `adopt_data`: Ids of data that this node should accept even though it was written by another node, with another
   * hash, or in another cluster. A node that refuses its data prints the id. If the cluster already has data, that
   * replaces the adopted keys. See docs/concepts/map.md.
   */
  readonly adoptData: readonly string[];
  /**
   * `lose_keys`: If true, the node accepts data loss in order to start: it replaces a lost member even if acknowledged
   * writes are lost, drops any keys that it had before it joined, and uses the intact part of a damaged data file. Set
   * it for one start, or permanently for a cache. As a flag, it applies to one start only.
   */
  readonly loseKeys: boolean;
  /**
   * `start_state`: State of the node after startup, until an operator changes it on the stats port. With replication:
   * ordered, an empty or stale node catches up automatically and needs no special state. With leaderless, use standby
   * so that no client reads from such a node before you have copied the data. docs/operate/failures.md describes the
   * states.
   */
  readonly startState: "normal" | "standby" | "writes_only";
  /**
   * `local_peer_connections`: Connections to each peer in the same datacenter. Raise it only if one connection can't
   * carry the traffic.
   */
  readonly localPeerConnections: number;
  /**
   * `remote_peer_connections`: Connections to each peer in another datacenter. Raise it if the distance limits the
   * throughput of one connection.
   */
  readonly remotePeerConnections: number;
  /**
   * `conn_msg_rate`: Maximum message rate on one connection to a peer in another datacenter. Lower it to save
   * bandwidth; replication then falls behind under load. 0: unlimited.
   */
  readonly connMsgRate: number;
  /**
   * `enable_gossip`: If true, nodes exchange the list of nodes and their states. dyn_seeds then needs only a few nodes;
   * nodes can join, move, be replaced and leave while the others run; and requests avoid nodes that are down. C
   * Dynomite nodes don't take part: list them in dyn_seeds of every node, and keep their own gossip off. With host,
   * gossip is always on.
   */
  readonly enableGossip: boolean;
  /**
   * `gos_interval`: Interval between gossip rounds, and between requests to the seeds provider. Lower it to detect
   * changes sooner, at the cost of more traffic. With host, the default is 1000 ms.
   */
  readonly gossipIntervalMs: number;
  /**
   * `gos_phi_threshold`: Phi at which the failure detector considers a silent node down. At 8 that takes about 18 times
   * the usual interval between its heartbeats. Raise it for fewer false alarms on unreliable networks; lower it to
   * detect failures sooner.
   */
  readonly phiThreshold: number;
  /**
   * `gos_forget_after`: With gossip, how long a node may be down before it is removed from the ring. The next node of
   * its rack then owns its range. With replication: ordered, the new owner resyncs the keys from the other racks; if
   * those have no quorum without the failed node, it stays until an operator removes it. Lower it if failed nodes
   * aren't replaced. 0: never, which is the default with host.
   */
  readonly forgetAfterMs: number;
  /**
   * `env`: Which environment variables have the public name and address of this host. aws: EC2_PUBLIC_HOSTNAME,
   * EC2_PUBLIC_IPV4 and EC2_LOCAL_IPV4. Any other value: PUBLIC_HOSTNAME, PUBLIC_IPV4 and LOCAL_IPV4. The node uses
   * them to find itself among the seeds, and announces them by gossip.
   */
  readonly env: string;
  /**
   * `slowlog_log_slower_than`: Commands that run longer than this are added to the slow log (SLOWLOG GET, or /slowlog
   * on the stats port). 0: all requests, -1: none.
   */
  readonly slowlogSlowerThanUs: number;
  /** `slowlog_max_len`: Maximum length of the slow log. Each entry takes up to 4 KB. */
  readonly slowlogLengthMax: number;
  /**
   * `hotkeys_sample_every`: One in this many client requests is sampled to find the most requested keys (/hotkeys on
   * the stats port). Lower it to find them sooner, at the cost of CPU time. 1: every request, 0: none.
   */
  readonly hotkeysSampleEvery: number;
  /**
   * `trace_sample_every`: One in this many client requests is traced with OpenTelemetry, with a span for each node and
   * datastore involved. Lower it for more traces, at the cost of CPU time. 0: none. Set OTEL_DENO=true in the
   * environment to export the traces; for an executable, when it is compiled.
   */
  readonly traceSampleEvery: number;
  /**
   * `log_format`: Format of log lines. json is one object per line with time (ISO 8601, UTC), level, category, message,
   * and the fields of the message, such as peer, rack or reason.
   */
  readonly logFormat: "text" | "json";
  /**
   * `log_admin_commands`: If true, the node logs each administrative command of a client, such as CONFIG SET, ACL
   * SETUSER or FLUSHALL, even if it is then refused. The line has the client's user and address, but no passwords.
   */
  readonly logAdminCommands: boolean;
};

/** The values parsed so far. Fields with an invalid value are missing. */
export type Values = { [F in keyof Conf]?: Conf[F] };
