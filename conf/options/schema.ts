/**
 * How each configuration option is parsed: its name in files, its type and its default. The parser, `--help`, the
 * tables of docs/reference/options.md, the annotated sample file and CONFIG GET are derived from this table.
 *
 * To add an option, add its row here and its field with the description to conf.ts, run `deno task docs`, and pass its
 * value to the node in conf/setup. If it belongs to the cluster, list it in cluster_options.ts.
 */
import { linkSecurities } from "../../core/contracts/link_security.ts";
import { hashByName, type HashName } from "../../core/ring/hash/mod.ts";
import type { Conf, Values } from "./conf.ts";
import { commaList, deprecated, type Group, group, list, onlyItem, type Option, scalar } from "./option.ts";
import {
  anyAddress,
  autoOr,
  bearerToken,
  boolean,
  byteSize,
  consistency,
  dataStoreAddress,
  duration,
  hashTag,
  integer,
  locationName,
  mergedKeys,
  oneOf,
  outputLimits,
  peerAddress,
  peerAddresses,
  seedAddress,
  tcpAddress,
  text,
  textLike,
  tokenList,
  workerCount,
} from "./value_types.ts";

/** C Dynomite stores numbers as signed 32-bit integers. */
const INT_MAX = 2147483647;

const hashNames = Object.keys(hashByName) as HashName[];

const evictionPolicies = [
  "noeviction",
  "allkeys-lru",
  "allkeys-lfu",
  "allkeys-random",
  "volatile-lru",
  "volatile-lfu",
  "volatile-random",
  "volatile-ttl",
] as const;

const seedProviders = ["simple_provider", "florida_provider", "dns_provider", "file_provider"] as const;

export const options = {
  ...group("Addresses", {
    listen: scalar("listen", anyAddress),
    listenTls: scalar("listen_tls", tcpAddress),
    announcedListen: scalar("announced_listen", tcpAddress),
    announcedListenTls: scalar("announced_listen_tls", tcpAddress),
    redisCluster: scalar("redis_cluster", boolean, { default: "false" }),
    redisClusterPortOffset: scalar("redis_cluster_port_offset", integer(0, 65534), { default: "10000" }),
    standalonePort: scalar("standalone_port", boolean, { default: "false" }),
    sentinelPortOffset: scalar("sentinel_port_offset", integer(0, 65534), { default: "0" }),
    sentinelMasters: list("sentinel_masters", text),
    sentinelSpread: scalar("sentinel_spread", boolean, { default: "false" }),
    dynListen: scalar("dyn_listen", tcpAddress),
    statsListen: scalar("stats_listen", tcpAddress, { default: "0.0.0.0:22222" }),
  }),
  ...group("Joining", {
    host: scalar("host", peerAddress),
    join: commaList("join", peerAddresses),
    secret: scalar("secret", textLike("16 or more characters without spaces", /^\S{16,}$/), { secret: true }),
    copies: scalar("copies", integer(1, 7), { default: "3" }),
    spare: scalar("spare", boolean, { default: "false" }),
    replaceAfterMs: scalar("replace_after", duration(0, INT_MAX), { default: "0" }),
    newCluster: scalar("new_cluster", boolean, { default: "false" }),
    insecure: scalar("insecure", boolean, { default: "false" }),
  }),
  ...group("Storage", {
    server: onlyItem("servers", dataStoreAddress),
    workers: scalar("workers", workerCount, { default: "1" }),
    dataStore: scalar("data_store", oneOf(["redis", "memcached"], { "0": "redis", "1": "memcached" }), {
      default: "0",
    }),
    datastoreConnections: scalar("datastore_connections", integer(1, 255), { default: "1", zeroIsUnset: true }),
    preconnect: scalar("preconnect", boolean, { default: "true" }),
    datastoreUser: scalar("datastore_user", text),
    datastorePassword: scalar("datastore_password", text, { secret: true }),
    datastoreDatabase: scalar("datastore_database", integer(0, 65535), { default: "0" }),
    databases: scalar("databases", autoOr(integer(1, 1024)), { default: "auto" }),
    dataStoreSync: scalar("data_store_sync", oneOf(["full", "normal", "off"]), { default: "full" }),
    maxMemoryBytes: scalar("data_store_maxmemory", byteSize(0, 1024 ** 4), { default: "0" }),
    maxMemoryPolicy: scalar("data_store_maxmemory_policy", oneOf(evictionPolicies), { default: "noeviction" }),
  }),
  ...group("Ring", {
    datacenter: scalar("datacenter", locationName, { default: "localdc" }),
    rack: scalar("rack", locationName, { default: "localrack" }),
    tokens: commaList("tokens", tokenList, { default: "0" }),
    workerTokens: list("worker_tokens", tokenList),
    hash: scalar("hash", oneOf(hashNames), { default: "murmur" }),
    hashTag: scalar("hash_tag", hashTag),
    hashTagPrefixes: list("hash_tag_prefixes", text),
    autoKeepTogether: scalar("auto_keep_together", boolean, { default: "false" }),
    merge: commaList("merge", mergedKeys, { isLater: true }),
    atomicCommands: scalar("atomic_commands", boolean, { default: "true" }),
    strictOrder: scalar("strict_order", boolean, { default: "false" }),
    scriptPrivateCopies: scalar("script_private_copies", boolean, { default: "false" }),
  }),
  ...group("Consistency", {
    readConsistency: scalar("read_consistency", consistency, { default: "dc_quorum" }),
    writeConsistency: scalar("write_consistency", consistency, { default: "dc_quorum" }),
    readLease: scalar("read_lease", boolean, { default: "false" }),
    replication: scalar("replication", oneOf(["auto", "leaderless", "ordered"]), { default: "auto" }),
    readRepairsEnabled: scalar("read_repairs_enabled", boolean, { default: "false" }),
  }),
  ...group("Timeouts and failures", {
    primaryTimeoutMs: scalar("primary_timeout", duration(100, 60_000), { default: "1000" }),
    watchdogTimeoutMs: scalar("watchdog_timeout", autoOr(duration(1000, INT_MAX)), { default: "auto" }),
    timeoutMs: scalar("timeout", duration(1, INT_MAX), { default: "5000", zeroIsUnset: true }),
    autoEjectHosts: scalar("auto_eject_hosts", boolean, { default: "true" }),
    serverRetryTimeoutMs: scalar("server_retry_timeout", duration(1, INT_MAX), { default: "10000", zeroIsUnset: true }),
    serverFailureLimit: scalar("server_failure_limit", integer(1, INT_MAX), { default: "3", zeroIsUnset: true }),
  }),
  ...group("Limits", {
    clientConnections: scalar("client_connections", integer(0, INT_MAX), { default: "10000" }),
    clientIdleTimeoutMs: scalar("client_idle_timeout", duration(0, INT_MAX), { default: "0" }),
    clientRateLimit: scalar("client_rate_limit", integer(0, INT_MAX), { default: "0" }),
    clientIdentity: scalar("client_identity", oneOf(["name", "user", "address"]), { default: "name" }),
    clientOutputLimits: scalar("client_output_buffer_limit", outputLimits, {
      default: "normal 64mb 16mb 60 pubsub 32mb 8mb 60",
    }),
    backlog: scalar("backlog", integer(1, 65535), { default: "512", zeroIsUnset: true }),
    maxRequestBytes: scalar("max_request_bytes", byteSize(1024, 512 * 1024 ** 2), { default: "64mb" }),
    maxItemBytes: scalar("max_item_bytes", byteSize(1024, 512 * 1024 ** 2), { default: "1mb", isLater: true }),
    bufferBudgetBytes: scalar("buffer_budget", autoOr(byteSize(1024 ** 2, 1024 ** 4)), { default: "auto" }),
    maxClientPending: scalar("max_client_pending", integer(1, 1048576), { default: "4096" }),
    coalesceRequests: scalar("coalesce_requests", boolean, { default: "false" }),
    maxLinkPending: scalar("max_link_pending", integer(1, 16777216), { default: "65536" }),
    maxHeldWrites: scalar("max_held_writes", integer(1, 16777216), { default: "1000000" }),
    maxHeldBytes: scalar("max_held_bytes", byteSize(1024 ** 2, 1024 ** 4), { default: "256mb" }),
    holdUpgrade: scalar("hold_upgrade", boolean, { default: "false" }),
    copyRate: scalar("copy_rate", byteSize(1024, 1024 ** 4), { default: "32mb" }),
    backlogBytes: scalar("backlog_size", byteSize(0, 1024 ** 4), { default: "0" }),
    backlogMemoryBytes: scalar("backlog_memory", byteSize(0, 1024 ** 4), { default: "0" }),
  }),
  ...group("Access", {
    requirepass: scalar("requirepass", text, { secret: true }),
    aclFile: scalar("aclfile", text),
    enableDebugCommand: scalar("enable_debug_command", boolean, { default: "false" }),
    adminToken: scalar("admin_token", bearerToken, { secret: true }),
  }),
  ...group("Encryption", {
    tlsCertFile: scalar("tls_cert_file", text),
    tlsKeyFile: scalar("tls_key_file", text),
    tlsClientCaFile: scalar("tls_client_ca_file", text),
    tlsCaFile: scalar("tls_ca_file", text),
    secureServerOption: scalar("secure_server_option", oneOf(linkSecurities), { default: "none" }),
    pemKeyFile: scalar("pem_key_file", text, { default: "conf/dynomite.pem" }),
    allowLegacyPeers: scalar("allow_c_peers", boolean, { default: "false" }),
    mbufSize: scalar("mbuf_size", integer(512, 512000, 16), { default: "16384", zeroIsUnset: true }),
    datastoreCaFile: scalar("datastore_tls_ca_file", text),
    statsTls: scalar("stats_tls", boolean, { default: "false" }),
  }),
  ...group("Peers and gossip", {
    dynSeeds: list("dyn_seeds", seedAddress),
    dynSeedProvider: scalar("dyn_seed_provider", oneOf(seedProviders), { default: "simple_provider" }),
    dynSeedFile: scalar("dyn_seed_file", text),
    adoptData: list("adopt_data", textLike("the id of a node: 16 hexadecimal digits", /^[0-9a-f]{16}$/)),
    loseKeys: scalar("lose_keys", boolean, { default: "false" }),
    startState: scalar("start_state", oneOf(["normal", "standby", "writes_only"]), { default: "normal" }),
    localPeerConnections: scalar("local_peer_connections", integer(1, 255), { default: "1", zeroIsUnset: true }),
    remotePeerConnections: scalar("remote_peer_connections", integer(1, 255), { default: "1", zeroIsUnset: true }),
    connMsgRate: scalar("conn_msg_rate", { ...integer(0, INT_MAX), unit: "messages/s" }, { default: "50000" }),
    enableGossip: scalar("enable_gossip", boolean, { default: "false" }),
    gossipIntervalMs: scalar("gos_interval", duration(100, INT_MAX), { default: "30000", zeroIsUnset: true }),
    phiThreshold: scalar("gos_phi_threshold", integer(3, 30), { default: "8" }),
    forgetAfterMs: scalar("gos_forget_after", duration(0, INT_MAX), { default: "259200000" }),
    env: scalar("env", text, { default: "aws" }),
  }),
  ...group("Monitoring", {
    slowlogSlowerThanUs: scalar("slowlog_log_slower_than", duration(-1, INT_MAX, "µs"), { default: "10000" }),
    slowlogLengthMax: scalar("slowlog_max_len", integer(0, 1_000_000), { default: "128" }),
    hotkeysSampleEvery: scalar("hotkeys_sample_every", integer(0, 1_000_000), { default: "256" }),
    traceSampleEvery: scalar("trace_sample_every", integer(0, 1_000_000), { default: "0" }),
  }),
  ...group("Logging", {
    logFormat: scalar("log_format", oneOf(["text", "json"]), { default: "text" }),
    logAdminCommands: scalar("log_admin_commands", boolean, { default: "false" }),
  }),
  ...group("Deprecated", {
    redis: deprecated("redis", boolean, "use data_store instead: 0 for true, 1 for false"),
    statsInterval: deprecated(
      "stats_interval",
      integer(0, INT_MAX),
      "no effect: statistics are computed for each request",
    ),
    maxMsgs: deprecated(
      "max_msgs",
      integer(100000, 1000000),
      "no effect: see max_client_pending and max_link_pending",
      { zeroIsUnset: true },
    ),
    distribution: deprecated("distribution", text, "no effect: keys are always distributed by token"),
    serverConnections: deprecated("server_connections", text, "no effect: see datastore_connections"),
    dynReadTimeout: deprecated("dyn_read_timeout", integer(0, INT_MAX), "no effect, as in C Dynomite: see timeout"),
    dynWriteTimeout: deprecated("dyn_write_timeout", integer(0, INT_MAX), "no effect, as in C Dynomite: see timeout"),
    dynConnections: deprecated(
      "dyn_connections",
      integer(0, INT_MAX),
      "no effect, as in C Dynomite: see local_peer_connections and remote_peer_connections",
    ),
    dynPort: deprecated("dyn_port", integer(0, 65535), "no effect, as in C Dynomite: dyn_listen has the port"),
    dynSecureListen: deprecated("dyn_secure_listen", tcpAddress, "no effect: see secure_server_option"),
    reconKeyFile: deprecated("recon_key_file", text, "no effect, as in C Dynomite"),
    reconIvFile: deprecated("recon_iv_file", text, "no effect, as in C Dynomite"),
  }),
} satisfies { readonly [F in ConfField]: Option<Conf[F]> };

export type { Conf, Values };

/** The fields of `Conf` that are options. */
export type ConfField = Exclude<keyof Conf, "poolName" | "sources" | "workerServers" | "dataPath">;

type OptionRow = readonly [field: string, option: Option<unknown> & { readonly group: Group }];

/** All options with the names of their fields, in the order of the documentation. */
export const optionRows: readonly OptionRow[] = Object.entries(options);

/** The option that files call `key`. */
export function findOption(key: string): OptionRow | undefined {
  return optionRows.find(([, option]) => option.key === key);
}
