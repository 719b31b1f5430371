/**
 * The options, as programs see them. A comment that begins with the name of an option is also its description in
 * `--help`, the manual and all_options.yml: it says in whole sentences what the option does, and the effect of raising
 * and lowering it. schema.ts has the defaults and the valid values.
 */
import type { HomeKeys } from "../../core/contracts/homes.ts";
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
  /** `--data` in front of a server: the node keeps the cluster's state and its backlog in files that begin with it. */
  readonly dataPath?: string | undefined;
  /**
   * `listen`: Address for clients: 0.0.0.0 for every interface, a path for a unix socket, or none. Required without
   * listen_tls or host. With host, the default is port 8102, which is open to other machines only with requirepass,
   * aclfile or insecure.
   */
  readonly listen: Address | undefined;
  /** `listen_tls`: Address for clients that use TLS, beside listen or instead of it. It requires tls_cert_file. */
  readonly listenTls: Address | undefined;
  /**
   * `announced_listen`: Address that SENTINEL and CLUSTER announce instead of listen, behind NAT or a container's port
   * mapping.
   */
  readonly announcedListen: Address | undefined;
  /**
   * `announced_listen_tls`: Address that is announced instead of listen_tls; by default, with the host of
   * announced_listen. Use a name that is in the certificate.
   */
  readonly announcedListenTls: Address | undefined;
  /**
   * `redis_cluster`: Answers CLUSTER, so that Redis Cluster clients discover all nodes and fail over. With host and the
   * Redis protocol, the default is true.
   */
  readonly redisCluster: boolean;
  /**
   * `redis_cluster_port_offset`: Added to the client ports to get the ports for cluster clients. With 0, no client gets
   * MOVED, and every node answers DBSIZE, KEYS and SCAN for all keys.
   */
  readonly redisClusterPortOffset: number;
  /**
   * `standalone_port`: Makes the client ports look like a standalone Redis, so that libraries don't restrict themselves
   * to database 0 and keys of one slot. Cluster clients must then start at the cluster port.
   */
  readonly standalonePort: boolean;
  /**
   * `sentinel_port_offset`: If above 0, it is added to the client ports to get ports on which the node is only a
   * sentinel. StackExchange.Redis and Lettuce need that.
   */
  readonly sentinelPortOffset: number;
  /**
   * `sentinel_masters`: Names that SENTINEL MASTERS lists instead of mymaster. Clients that query a master by name can
   * use any.
   */
  readonly sentinelMasters: readonly string[];
  /**
   * `sentinel_spread`: Each node reports itself as the master, which spreads Sentinel clients over the nodes. Leave it
   * false for clients that query several sentinels, such as Redisson.
   */
  readonly sentinelSpread: boolean;
  /**
   * `dyn_listen`: Address for other nodes; with host, on its port by default. It gives access to all data, so without
   * secret, tls_ca_file, allow_c_peers or insecure, it admits only this machine, and with a password no peer at all.
   */
  readonly dynListen: Address | undefined;
  /**
   * `stats_listen`: Address of the HTTP server for metrics and admin requests. With host, the default is open to other
   * machines only with admin_token or insecure.
   */
  readonly statsListen: Address;
  /**
   * `host`: The name at which other nodes reach this one, by default on port 8101. The node then founds or joins a
   * standard cluster (docs/start/cluster.md).
   */
  readonly host: (Address & { readonly kind: "tcp" }) | undefined;
  /**
   * `join`: Nodes of the cluster to join. Without it, a new node founds a cluster. New nodes that all list each other
   * found one together.
   */
  readonly join: readonly Address[] | undefined;
  /**
   * `secret`: Authenticates nodes and encrypts their connections, so it gives access to all data. With host, a founder
   * generates one if it is missing. C Dynomite doesn't support it.
   */
  readonly secret: string | undefined;
  /** `copies`: With host, the replication factor: new nodes start new racks until their datacenter has this many. */
  readonly copies: number;
  /** `spare`: With host, a new node stores no keys, and waits for dynomite replace or replace_after. */
  readonly spare: boolean;
  /**
   * `replace_after`: How long a member must be down before this spare replaces it; 0 for never. Set it well above the
   * duration of a restart, because a replacement needs a full resync.
   */
  readonly replaceAfterMs: number;
  /**
   * `new_cluster`: With host, founds a cluster, or stays alone, even if another cluster expects a member at this
   * address, or the other founders haven't joined. As a flag, it applies to one start only.
   */
  readonly newCluster: boolean;
  /**
   * `insecure`: Serves other machines without a credential: clients without requirepass, the stats port of a node with
   * host without admin_token, and peers without secret or tls_ca_file.
   */
  readonly insecure: boolean;
  /**
   * `servers`: The datastore: a Redis or Memcached server, one per worker, or the embedded engine, which without a
   * path has its data only in memory. The default with host is embedded:dynomite.db. A server's weight is optional and
   * has no effect; its name appears in the statistics. rediss:// uses TLS.
   */
  readonly server: DataStoreAddress;
  /**
   * `workers`: Number of processes that serve clients, each with a share of the keys; auto is one per core. More than
   * one requires Linux, and with host a data file.
   */
  readonly workers: number;
  /** `data_store`: Protocol of the clients and the datastore: 0 or redis, 1 or memcached. */
  readonly dataStore: "redis" | "memcached";
  /**
   * `datastore_connections`: Connections to the server; each client uses one of them. Raise it only for a server with
   * several threads.
   */
  readonly datastoreConnections: number;
  /** `preconnect`: Connects to the server at startup instead of at the first request. */
  readonly preconnect: boolean;
  /** `datastore_user`: User name for a Redis server with access control lists. */
  readonly datastoreUser: string | undefined;
  /** `datastore_password`: Password for the Redis server. */
  readonly datastorePassword: string | undefined;
  /**
   * `datastore_database`: Database to use in the Redis server. Clients see it as database 0, and can't select others.
   */
  readonly datastoreDatabase: number;
  /**
   * `databases`: Number of databases; it must be the same on all nodes. A Redis server needs one more, which the node
   * reserves. auto is 16 for the embedded engine without seeds or gossip, or in a cluster founded with host and
   * standalone_port, and otherwise 15.
   */
  readonly databases: number;
  /**
   * `data_store_sync`: When the data file, or the append-only file of a Redis server, is fsynced. With full, a write
   * is acknowledged when it is fsynced, at dc_quorum by a majority. normal can lose the last second's writes when
   * several machines lose power, or the only one. off can lose more.
   */
  readonly dataStoreSync: "full" | "normal" | "off";
  /**
   * `data_store_maxmemory`: Memory for the keys of the embedded engine; 0 for no limit. With host, or with a data file
   * and noeviction, the default follows the memory limit of the container or service.
   */
  readonly maxMemoryBytes: number;
  /**
   * `data_store_maxmemory_policy`: Which keys are evicted at data_store_maxmemory, as in Redis. With noeviction, the
   * least recently used Redis values stay only in the data file. With host, a new Memcached cluster defaults to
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
  /** `datacenter`: The datacenter of this node. With host, the default is that of the node that it joins, or dc1. */
  readonly datacenter: string;
  /**
   * `rack`: The rack of this node. Make each rack a failure domain, such as an availability zone. With host, the
   * cluster chooses one by default.
   */
  readonly rack: string;
  /**
   * `tokens`: The positions of this node on its rack's ring; see dynomite --generate-tokens. Required with peers,
   * except with host.
   */
  readonly tokens: readonly number[];
  /**
   * `worker_tokens`: The tokens of each worker, as dynomite ring plan prints them; the first entry must equal tokens.
   * Without it, the workers divide the node's token ranges equally, and those can't change. It requires enable_gossip.
   */
  readonly workerTokens: readonly (readonly number[])[];
  /**
   * `hash`: Maps keys to tokens, and must be the same on all nodes. redis_slots uses the slots of Redis Cluster, and
   * implies hash_tag: {}; C Dynomite lacks it. With host and the Redis protocol, it is the default.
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
   * `hash_tag`: If a key contains both characters, only the part between them is hashed, so related keys share a shard.
   * It must be the same on all nodes. With host, the default is {}.
   */
  readonly hashTag: string | undefined;
  /**
   * `hash_tag_prefixes`: Key prefixes, such as rq:, whose keys share a shard, for applications that can't add a hash
   * tag. It must be the same on all nodes; C Dynomite lacks it.
   */
  readonly hashTagPrefixes: readonly string[];
  /**
   * `auto_keep_together`: Learns which keys are used together, and keeps them on one shard. If it is false on any
   * member, these groups are dissolved. It needs the Redis protocol and ordered replication. With host, the default is
   * true.
   */
  readonly autoKeepTogether: boolean;
  /**
   * `merge`: The keys that every datacenter reads and writes itself, as in dynomite merge. The node adds a rule for each
   * entry that has none. Removing an entry leaves its rule.
   */
  readonly merge: readonly HomeKeys[] | undefined;
  /**
   * `atomic_commands`: Makes MGET, MSET, DEL, UNLINK, EXISTS and TOUCH atomic across shards at quorum levels, and keeps
   * a pipeline's writes in order. False is faster. Give all nodes the same value.
   */
  readonly atomicCommands: boolean;
  /**
   * `strict_order`: Extends the promises of atomic_commands to dc_one, and orders Memcached's writes across shards.
   * Those pipelines become much slower.
   */
  readonly strictOrder: boolean;
  /**
   * `script_private_copies`: With leaderless replication or datastore_database, a script that uses a key of another
   * shard gets a private copy, which other commands can't see, instead of an error.
   */
  readonly scriptPrivateCopies: boolean;
  /**
   * `read_consistency`: What a read returns. dc_one: one replica's value, even while racks are down. dc_quorum:
   * the latest value, if a majority of the local racks is up. dc_safe_quorum: the same, but never with read_lease.
   * dc_each_safe_quorum: also the latest writes of all other datacenters. While the ring has a C Dynomite node, the
   * default is dc_one.
   */
  readonly readConsistency: Consistency;
  /**
   * `write_consistency`: Which replicas must have a write before it is acknowledged. dc_one: one, so a failover can
   * lose it. dc_quorum and dc_safe_quorum: a majority of the local racks. dc_each_safe_quorum: a majority in every
   * datacenter. While the ring has a C Dynomite node, the default is dc_one.
   */
  readonly writeConsistency: Consistency;
  /**
   * `read_lease`: A primary answers reads at dc_quorum without asking its followers. That assumes that no node's clock
   * runs a quarter slower than another's: a primary whose machine was paused can return outdated values.
   */
  readonly readLease: boolean;
  /**
   * `replication`: With ordered, a primary sends the writes to its followers. With leaderless, the client's node sends
   * them to every rack, which is faster, but replicas can diverge. host requires ordered. With auto, a new
   * cluster is ordered, and a leaderless one stays so. A reload can change it to ordered.
   */
  readonly replication: "auto" | "leaderless" | "ordered";
  /**
   * `primary_timeout`: How long a primary may be silent before the other replicas fail over. Raise it if load causes
   * needless failovers; requests then wait longer when a machine fails.
   */
  readonly primaryTimeoutMs: number;
  /**
   * `watchdog_timeout`: A node that is stuck for this long logs its request and exits, so that its service manager
   * restarts it. auto is 2 minutes, or 4 times lua-time-limit if that is longer, and never if scripts have no limit.
   */
  readonly watchdogTimeoutMs: number;
  /**
   * `read_repairs_enabled`: No effect; accepted for C Dynomite's files. Use replication: ordered or dynomite verify
   * --repair.
   */
  readonly readRepairsEnabled: boolean;
  /**
   * `timeout`: How long a request waits for the datastore, and slightly longer for another node. Lower it to report a
   * stuck datastore sooner; if it is too low, slow commands fail.
   */
  readonly timeoutMs: number;
  /**
   * `auto_eject_hosts`: Ejects a server or peer after server_failure_limit consecutive failures. Until it responds
   * again, requests use another replica or fail at once.
   */
  readonly autoEjectHosts: boolean;
  /**
   * `server_retry_timeout`: Interval between probes of an ejected server, and the longest delay between attempts to
   * connect. Lower it to use a recovered server sooner.
   */
  readonly serverRetryTimeoutMs: number;
  /**
   * `server_failure_limit`: Consecutive timeouts or failed connections before a server or peer is ejected. Raise it to
   * tolerate brief failures; lower it to fail over sooner.
   */
  readonly serverFailureLimit: number;
  /** `client_connections`: Maximum number of clients; more get an error. 0: as many as there are file descriptors. */
  readonly clientConnections: number;
  /**
   * `client_idle_timeout`: Closes clients that are idle for this long and await no reply, like timeout in Redis. 0:
   * never.
   */
  readonly clientIdleTimeoutMs: number;
  /**
   * `client_rate_limit`: Requests per second for each client (client_identity) at each node or worker. Requests above
   * it wait. 0: no limit.
   */
  readonly clientRateLimit: number;
  /**
   * `client_identity`: Groups connections into clients for client_rate_limit and statistics. name (CLIENT SETNAME)
   * falls back to the user, and the default user to the IP address. Clients choose their names, so use user or address
   * to enforce the limit.
   */
  readonly clientIdentity: "name" | "user" | "address";
  /**
   * `client_output_buffer_limit`: Closes a client whose unread replies (normal) or messages (pubsub) exceed the hard
   * limit, or the soft limit for that many seconds, as in Redis. A single reply may be larger. Raise it for deep
   * pipelines or bursts of messages. 0: no limit.
   */
  readonly clientOutputLimits: OutputLimits;
  /**
   * `backlog`: Connections that the system queues until the node accepts them. Raise it if many clients connect at
   * once.
   */
  readonly backlog: number;
  /**
   * `max_request_bytes`: Maximum size of a value, and of a request without its command and key. A higher limit lets
   * each client use more memory.
   */
  readonly maxRequestBytes: number;
  /**
   * `max_item_bytes`: Maximum size of a Memcached item in the embedded engine, like `memcached -I`. The primary's limit
   * decides, so give all nodes the same, and none may run 0.7.
   */
  readonly maxItemBytes: number;
  /**
   * `buffer_budget`: Memory for the buffers of all connections, at least max_request_bytes. When it is used up, large
   * requests and replies wait, and the clients with the most unread replies are closed. auto is half of the JavaScript
   * heap limit, at most 256mb.
   */
  readonly bufferBudgetBytes: number;
  /**
   * `max_client_pending`: Unanswered requests at which the node stops reading from a client. Raise it for deeper
   * pipelines; lower it to share the node more evenly.
   */
  readonly maxClientPending: number;
  /**
   * `coalesce_requests`: Under heavy load, requests wait up to about 1 ms to share messages and file writes, and
   * writes up to 15 ms to share an fsync. That raises the peak throughput, but can raise the latency. With host, the
   * default is true.
   */
  readonly coalesceRequests: boolean;
  /**
   * `max_link_pending`: Unanswered requests on one connection to a server or peer; more fail as overloaded. Raise it to
   * absorb bursts; lower it to save memory.
   */
  readonly maxLinkPending: number;
  /**
   * `max_held_writes`: With leaderless replication, the writes that a node in the state WRITES_ONLY defers. It misses
   * any beyond that.
   */
  readonly maxHeldWrites: number;
  /**
   * `max_held_bytes`: Memory for the deferred writes of max_held_writes. Each takes its own size and about 400 bytes.
   */
  readonly maxHeldBytes: number;
  /**
   * `hold_upgrade`: If true on any node, the cluster version rises only at dynomite finish-upgrade, so nodes can return
   * to the previous release.
   */
  readonly holdUpgrade: boolean;
  /**
   * `copy_rate`: Bytes per second that each node or worker sends for resyncs and ring changes; keep it well above the
   * clients' write rate. It drops to as little as an eighth while a node with 100 or more requests per second has twice
   * its usual latency.
   */
  readonly copyRate: number;
  /**
   * `backlog_size`: Disk space per node or worker for the writes that another datacenter lacks. It never takes
   * more than half of the free disk. 0: no other limit with merged keys, and 1 GB without them, in a cache or without a
   * data file.
   */
  readonly backlogBytes: number;
  /**
   * `backlog_memory`: Memory per node or worker for merging those writes, which take 32 bytes each. 0: a quarter of
   * the heap limit.
   */
  readonly backlogMemoryBytes: number;
  /**
   * `requirepass`: Password of clients. Redis clients send it with AUTH, and Memcached clients with SASL PLAIN or a
   * first `set` whose value is `user password`.
   */
  readonly requirepass: string | undefined;
  /**
   * `aclfile`: File of users, in the format of Redis. It is read at startup and by ACL LOAD, and written by ACL SAVE.
   * Runtime changes are stored in FILE.changes.
   */
  readonly aclFile: string | undefined;
  /**
   * `enable_debug_command`: Allows DEBUG, for tests; it can block or crash the node's datastore. A Redis server also
   * needs enable-debug-command.
   */
  readonly enableDebugCommand: boolean;
  /**
   * `admin_token`: Token for the stats port's operator paths (docs/reference/http.md), sent as Authorization: Bearer
   * TOKEN. Without it, only this machine can use them.
   */
  readonly adminToken: string | undefined;
  /**
   * `tls_cert_file`: This node's certificate in PEM format, followed by any intermediate ones. It is presented to
   * clients, peers and the server.
   */
  readonly tlsCertFile: string | undefined;
  /** `tls_key_file`: Private key of tls_cert_file in PEM format, without a passphrase. */
  readonly tlsKeyFile: string | undefined;
  /** `tls_client_ca_file`: Clients of listen_tls need a certificate signed by one of these CAs. */
  readonly tlsClientCaFile: string | undefined;
  /**
   * `tls_ca_file`: Peers use TLS 1.3, and each needs a certificate for its host in dyn_seeds, signed by one of these
   * CAs. Use a CA that signs nothing else. It requires secure_server_option: all.
   */
  readonly tlsCaFile: string | undefined;
  /**
   * `secure_server_option`: Which connections between nodes are encrypted: none, those between racks or datacenters, or
   * all. With all, no others are accepted. It must be the same on all nodes.
   */
  readonly secureServerOption: "none" | "rack" | "datacenter" | "all";
  /**
   * `pem_key_file`: Private RSA key that all nodes share, which authenticates their TLS 1.3 connections if tls_ca_file
   * isn't set. C Dynomite needs 1024 bits, and uses its own weak encryption.
   */
  readonly pemKeyFile: string;
  /**
   * `allow_c_peers`: Accepts peers that don't authenticate, even with tls_ca_file, so every program that reaches
   * dyn_listen can read and change all data. Set it while the ring has C Dynomite, or nodes that lack certificates.
   */
  readonly allowLegacyPeers: boolean;
  /** `mbuf_size`: Must match the setting of any C Dynomite nodes, because they encrypt one buffer at a time. */
  readonly mbufSize: number;
  /**
   * `datastore_tls_ca_file`: CA certificates for a rediss:// server. Debian's public ones are in
   * /etc/ssl/certs/ca-certificates.crt.
   */
  readonly datastoreCaFile: string | undefined;
  /** `stats_tls`: The stats port uses HTTPS. It requires tls_cert_file. */
  readonly statsTls: boolean;
  /**
   * `dyn_seeds`: The other nodes, with the port of their dyn_listen, or a range such as 8201-8204 for workers. A node
   * ignores its own line, and retries a name that can't be resolved.
   */
  readonly dynSeeds: readonly SeedAddress[];
  /**
   * `dyn_seed_provider`: Where the node finds peers besides dyn_seeds: nowhere (simple_provider), at an HTTP service
   * (florida_provider), in DNS (dns_provider), or in dyn_seed_file (file_provider).
   */
  readonly dynSeedProvider: "simple_provider" | "florida_provider" | "dns_provider" | "file_provider";
  /**
   * `dyn_seed_file`: File of seeds for file_provider, which the node watches. To change it, write a new file and rename
   * it.
   */
  readonly dynSeedFile: string | undefined;
  /**
   * `adopt_data`: Ids of refused data that this node should accept. If the cluster has data, that replaces the adopted
   * keys. See docs/concepts/map.md.
   */
  readonly adoptData: readonly string[];
  /**
   * `lose_keys`: Accepts data loss in order to start: the node replaces a lost member even if writes are lost, drops
   * the keys that it had before it joined, and uses the intact part of a damaged file. As a flag, it applies to one
   * start only; a cache can set it permanently.
   */
  readonly loseKeys: boolean;
  /**
   * `start_state`: State of the node after startup: normal, writes_only, or standby, which keeps clients from a
   * leaderless node until you have filled it.
   */
  readonly startState: "normal" | "standby" | "writes_only";
  /**
   * `local_peer_connections`: Connections to each peer in the same datacenter. Raise it only if one can't carry the
   * traffic.
   */
  readonly localPeerConnections: number;
  /**
   * `remote_peer_connections`: Connections to each peer in another datacenter. Raise it if the distance limits the
   * throughput of one.
   */
  readonly remotePeerConnections: number;
  /**
   * `conn_msg_rate`: Maximum message rate on one connection to a peer in another datacenter. Lower it to save
   * bandwidth; replication then falls behind under load. 0: unlimited.
   */
  readonly connMsgRate: number;
  /**
   * `enable_gossip`: Nodes exchange their addresses and states, so dyn_seeds needs only a few of them. C Dynomite nodes
   * don't take part. With host, gossip is always on.
   */
  readonly enableGossip: boolean;
  /**
   * `gos_interval`: Interval between gossip rounds, and between queries of the seeds provider. Lower it to detect
   * changes sooner, at the cost of traffic. With host, the default is 1000 ms.
   */
  readonly gossipIntervalMs: number;
  /**
   * `gos_phi_threshold`: Phi at which gossip considers a silent node down; 8 takes about 18 intervals. Raise it for
   * fewer false alarms; lower it to detect failures sooner.
   */
  readonly phiThreshold: number;
  /**
   * `gos_forget_after`: With gossip, a node that is down for this long is removed from the ring. With ordered
   * replication, that needs a quorum of the other racks. 0: never, which is the default with host.
   */
  readonly forgetAfterMs: number;
  /**
   * `env`: Selects the variables with the public name and address of this host (docs/deployments/static.md): those with
   * the prefix EC2_ for aws, and those without for any other value.
   */
  readonly env: string;
  /**
   * `slowlog_log_slower_than`: Commands that run longer than this are added to the slow log. 0: all requests, -1: none.
   */
  readonly slowlogSlowerThanUs: number;
  /** `slowlog_max_len`: Maximum length of the slow log. Each entry takes up to 4 KB. */
  readonly slowlogLengthMax: number;
  /**
   * `hotkeys_sample_every`: One in this many requests is sampled for /hotkeys. Lower it to find hot keys sooner, at the
   * cost of CPU time. 0: none.
   */
  readonly hotkeysSampleEvery: number;
  /**
   * `trace_sample_every`: One in this many requests is traced with OpenTelemetry, if OTEL_DENO is set
   * (docs/operate/monitoring.md). Lower values cost CPU time. 0: none.
   */
  readonly traceSampleEvery: number;
  /**
   * `log_format`: Either text or json. With json, each line has time (ISO 8601, UTC), level, category, message, and
   * fields such as peer or reason.
   */
  readonly logFormat: "text" | "json";
  /**
   * `log_admin_commands`: Logs each administrative command, such as CONFIG SET or FLUSHALL, with the client's user and
   * address, even if it is refused. Passwords are left out.
   */
  readonly logAdminCommands: boolean;
};

/** The values parsed so far. Fields with an invalid value are missing. */
export type Values = { [F in keyof Conf]?: Conf[F] };
