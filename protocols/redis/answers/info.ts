/**
 * INFO: the sections that Redis clients and tools read. Statistics about the data come from the datastore, and the rest
 * from this node.
 */
import type { Query, QueryPart } from "../../../core/contracts/query.ts";
import type { NodeView } from "../../../core/frontend/node_view.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { consistencyNames } from "../../../core/pipeline/consistency.ts";
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import type { SlowTotals } from "../../../core/stats/slow_log.ts";
import { usersOf } from "../acl/users.ts";
import { formatDatabaseSize, readKeyspace, readSaving } from "../commands/keyspace.ts";
import { buildRequest } from "../wire/build_request.ts";
import { RespWriter } from "../wire/encode.ts";
import type { Call } from "./call.ts";
import { isClusterClient } from "./cluster.ts";
import { modeOf, replicationInfo } from "./role.ts";

type Entries = readonly (readonly [name: string, value: string | number])[];

type Caller = Pick<Call, "client" | "node" | "table">;

interface Section {
  readonly name: string;
  /** Left out of a plain INFO, because it is long. */
  readonly isLong?: boolean;
  /** Matches the fields that are taken from the datastore, if it reports them. */
  readonly stored?: RegExp;
  /** Returns the section's fields, or undefined if they are unknown, which omits the section. */
  read(node: NodeView, caller: Caller, keyspace: Reply | undefined): Entries | undefined;
}

const sections: readonly Section[] = [
  { name: "Server", read: server },
  { name: "Clients", read: clients },
  { name: "Memory", read: memory, stored: /./ },
  { name: "Persistence", read: persistence, stored: /./ },
  {
    name: "Stats",
    read: stats,
    stored:
      /^expire|^evicted_(keys|scripts)|eviction_exceeded|^keyspace_|fork|active_defrag|^dump_payload|^migrate_cached/,
  },
  { name: "Replication", read: (_, caller) => replicationInfo(caller) },
  { name: "CPU", read: cpu },
  { name: "Modules", read: () => [], stored: /^module$/ },
  { name: "Dynomite", read: dynomite },
  { name: "Cluster", read: (_, caller) => [["cluster_enabled", isClusterClient(caller) ? 1 : 0]] },
  { name: "Keyspace", read: keyspace },
  { name: "Commandstats", isLong: true, read: commandStats },
  { name: "Errorstats", read: errorStats },
  { name: "Latencystats", isLong: true, read: latencyStats },
];

/** The sections that `INFO [section ...]` asks for. */
function sectionsOf(args: readonly string[]): readonly Section[] {
  const wanted = new Set(args.slice(1).map((name) => name.toLowerCase()));
  const all = wanted.has("all") || wanted.has("everything");
  const usual = all || wanted.size === 0 || wanted.has("default");
  return sections.filter(({ name, isLong }) => (isLong ? all : usual) || wanted.has(name.toLowerCase()));
}

/** Answers INFO. `keyspace` is the merged reply of the rack's datastores, `own` the INFO of this node's datastore. */
export function info(
  call: Caller & Pick<Call, "args" | "out">,
  keyspace?: Reply,
  own?: Reply,
  saving: readonly string[] = [],
): void {
  const { args, node, out } = call;
  const texts: string[] = [];
  const storedText = own === undefined ? "" : decode(own.bytes);
  for (const { name, read, stored } of sectionsOf(args)) {
    const known = read(node, call, keyspace);
    if (known === undefined) continue;
    const entries = stored === undefined ? known : withStored(known, readSection(storedText, name), stored);
    texts.push(
      `# ${name}\r\n${entries.map(([key, value]) => `${key}:${saving.includes(key) ? 1 : value}\r\n`).join("")}`,
    );
  }
  out.verbatim(texts.join("\r\n"));
}

/** The lines of one section in the datastore's reply to INFO. */
function readSection(text: string, name: string): Entries {
  const lines = text.split("\r\n");
  const first = lines.indexOf(`# ${name}`) + 1;
  const entries: [string, string][] = [];
  for (let i = first; first > 0 && i < lines.length && lines[i] !== ""; i++) {
    const colon = lines[i]!.indexOf(":");
    entries.push([lines[i]!.slice(0, colon), lines[i]!.slice(colon + 1)]);
  }
  return entries;
}

/** Returns the datastore's fields that match `names`, followed by the node's fields that they don't override. */
function withStored(known: Entries, stored: Entries, names: RegExp): Entries {
  const used = stored.filter(([key]) => names.test(key));
  const values = new Map(used);
  const others = known.filter(([key]) => !values.has(key)).map(([key, value]) => {
    const bytes = values.get(key.replace(/_human$/, ""));
    return [key, bytes === undefined ? value : humanBytes(Number(bytes))] as const;
  });
  return [...used, ...others];
}

/** Builds the datastore queries for INFO: only the datastores know the sizes and the memory use of the databases. */
export function askInfo(
  args: readonly string[],
  replyFormat: number,
  { client, node, table }: Caller,
): Query | undefined {
  const wanted = sectionsOf(args);
  const parts: QueryPart[] = [];
  const asksKeyspace = wanted.some(({ name }) => name === "Keyspace");
  if (asksKeyspace) {
    // The datastore may know the only database by another number (datastore_database).
    const request = node.options.databases === 1
      ? buildRequest(table.size, "DBSIZE")
      : buildRequest(table.infoKeyspace, "INFO", "keyspace");
    parts.push({ request, isLocal: false });
  }
  if (wanted.some(({ stored }) => stored !== undefined)) {
    parts.push({ request: buildRequest(table.info, "INFO"), isLocal: true });
  }
  // BGSAVE and BGREWRITEAOF go to all nodes, and clients poll these fields until all nodes have finished.
  if (wanted.some(({ name }) => name === "Persistence") && node.ring.isPartitioned && !node.ring.hasLegacyPeers) {
    parts.push({ request: buildRequest(table.infoKeyspace, "INFO", "persistence"), isLocal: false });
  }
  if (parts.length === 0) return undefined;
  return {
    parts,
    answer(replies, out) {
      const known = replies.map((reply) => reply.kind === ReplyKind.Error ? undefined : reply);
      const [keyspace, own, files] = asksKeyspace ? known : [undefined, ...known];
      info(
        { args, client, node, table, out: new RespWriter(out, replyFormat) },
        keyspace,
        own,
        files && readSaving([files]),
      );
    },
  };
}

function server(node: NodeView, caller: Caller): Entries {
  const { version, processInfo, clock, startedAt, ports: { listenAddress } } = node;
  const uptimeSeconds = Math.floor((clock.wall() - startedAt) / 1000);
  return [
    ...caller.table.version.entries,
    ["redis_git_sha1", "00000000"],
    ["redis_mode", modeOf(caller)],
    ["dynomite_version", version],
    ["os", processInfo.platform],
    ["arch_bits", 64],
    ["runtime", processInfo.runtime],
    ["process_id", processInfo.pid],
    ["run_id", processInfo.runId],
    ["tcp_port", listenAddress.kind === "tcp" ? listenAddress.port : 0],
    ["server_time_usec", Math.floor(clock.wall() * 1000)],
    ["uptime_in_seconds", uptimeSeconds],
    ["uptime_in_days", Math.floor(uptimeSeconds / 86400)],
    ["io_threads_active", 0],
  ];
}

function clients(node: NodeView): Entries {
  const { census } = node.clients;
  return [
    ["connected_clients", node.clients.count],
    ["maxclients", node.clients.capacity],
    ["client_recent_max_input_buffer", census.inputBytesMax],
    ["client_recent_max_output_buffer", census.outputBytesMax],
    ["pubsub_clients", node.pubsub.subscriberCount],
    ["watching_clients", census.watching],
    ["tracking_clients", node.tracking.counts.clients],
    ["blocked_clients", node.gate.waitingCount],
  ];
}

/** Formats a size as Redis does: `943.02K`. */
export function humanBytes(bytes: number): string {
  let unit = 0;
  for (; bytes >= 1024 && unit < 4; unit++) bytes /= 1024;
  return unit === 0 ? `${bytes}B` : `${bytes.toFixed(2)}${"BKMGT"[unit]}`;
}

/** The Memory section, which MEMORY STATS also uses. With the embedded engine, process memory includes the data. */
export function memory(
  { processInfo, metrics: { buffers, logBytes }, dataStore, clients: { census } }: NodeView,
): Entries {
  const data = dataStore.cacheFigures?.();
  const { heapBytes, externalBytes, rssBytes, peakRssBytes } = processInfo.memory();
  const used = heapBytes + externalBytes;
  const total = processInfo.systemMemoryBytes;
  return [
    ["used_memory", used],
    ["used_memory_human", humanBytes(used)],
    ["used_memory_rss", rssBytes],
    ["used_memory_rss_human", humanBytes(rssBytes)],
    ["used_memory_peak", peakRssBytes],
    ["used_memory_peak_human", humanBytes(peakRssBytes)],
    ["used_memory_peak_perc", `${(100 * used / Math.max(used, peakRssBytes)).toFixed(2)}%`],
    ...data === undefined ? [] : [["used_memory_dataset", data.usedBytes], ["maxmemory", data.limitBytes], [
      "maxmemory_human",
      humanBytes(data.limitBytes),
    ]] as const,
    ...total === undefined
      ? []
      : [["total_system_memory", total], ["total_system_memory_human", humanBytes(total)]] as const,
    ["mem_replication_log", logBytes],
    ["mem_buffers", buffers.usedBytes + buffers.deferredReplyBytes + buffers.freeBytes],
    ["mem_heap", heapBytes],
    ["mem_replication_backlog", logBytes],
    ["mem_clients_normal", census.normalBytes],
    ["mem_clients_slaves", census.replicaBytes],
    ["mem_fragmentation_ratio", (rssBytes / used).toFixed(2)],
    ["mem_fragmentation_bytes", rssBytes - used],
    ["buffer_budget_used", buffers.usedBytes],
    ["buffer_budget", buffers.limitBytes],
    ["waiting_replies", buffers.deferredReplyBytes],
    ["waiting_replies_limit", buffers.deferredReplyBytesMax],
  ];
}

/** Clients wait for `loading:0` when they connect. Only the datastore knows the other fields. */
function persistence(): Entries {
  return [["loading", 0], ["async_loading", 0]];
}

function stats(
  { metrics: { stats, measures, commandStats, slowLog }, pubsub, dataStore, tracking: { counts }, auth }: NodeView,
): Entries {
  const { latest } = measures.history;
  const data = dataStore.cacheFigures?.();
  const denials = usersOf({ auth }).log.counts;
  const kilobytes = (perSecond: number | null | undefined) => ((perSecond ?? 0) / 1024).toFixed(2);
  return [
    ["total_connections_received", stats.client_accepted],
    ["total_commands_processed", stats.client_requests],
    ["instantaneous_ops_per_sec", Math.round(latest?.requests ?? 0)],
    ["total_net_input_bytes", stats.bytes_in],
    ["total_net_output_bytes", stats.bytes_out],
    ["instantaneous_input_kbps", kilobytes(latest?.received_bytes)],
    ["instantaneous_output_kbps", kilobytes(latest?.sent_bytes)],
    ["rejected_connections", stats.client_rejected],
    ["total_reads_processed", stats.socket_reads],
    ["total_writes_processed", stats.socket_writes],
    ["sync_full", stats.sync_full],
    ["sync_partial_ok", stats.sync_partial_ok],
    ["sync_partial_err", stats.sync_partial_err],
    ...dataStore.expiredKeys === undefined ? [] : [["expired_keys", dataStore.expiredKeys] as const],
    ...data === undefined ? [] : [["evicted_keys", data.evicted] as const],
    ["evicted_clients", stats.client_evicted],
    ["client_read_requests", stats.client_read_requests],
    ["client_write_requests", stats.client_write_requests],
    ["pubsub_channels", pubsub.channels.all.size],
    ["pubsub_patterns", pubsub.patterns.all.size],
    ["pubsubshard_channels", pubsub.shardChannels.all.size],
    ["tracking_total_keys", counts.keys],
    ["tracking_total_items", counts.items],
    ["tracking_total_prefixes", counts.prefixes],
    ["client_output_buffer_limit_disconnections", stats.client_output_limit_closed],
    ["total_error_replies", [...commandStats.errors().values()].reduce((sum, count) => sum + count, 0)],
    ...slowFields("slowlog_commands", slowLog.totals),
    ["acl_access_denied_auth", denials.get("auth") ?? 0],
    ["acl_access_denied_cmd", denials.get("command") ?? 0],
    ["acl_access_denied_key", denials.get("key") ?? 0],
    ["acl_access_denied_channel", denials.get("channel") ?? 0],
    ["latency_99th_usec", measures.clients.latencyUs.percentile(0.99)],
  ];
}

function cpu({ processInfo }: NodeView): Entries {
  const { systemSeconds, userSeconds } = processInfo.cpu();
  const thread = processInfo.threadCpu?.();
  return [
    ["used_cpu_sys", systemSeconds.toFixed(6)],
    ["used_cpu_user", userSeconds.toFixed(6)],
    ["used_cpu_sys_children", "0.000000"],
    ["used_cpu_user_children", "0.000000"],
    ...thread === undefined ? [] : [["used_cpu_sys_main_thread", thread.systemSeconds.toFixed(6)], [
      "used_cpu_user_main_thread",
      thread.userSeconds.toFixed(6),
    ]] as const,
  ];
}

function dynomite(node: NodeView): Entries {
  const { dataStore, options, levels, processInfo, workers, datacenters, ring: { isPartitioned } } = node;
  const keys = dataStore.keyCount?.();
  const failing = new Set(node.insight?.findClientProblems().map(({ what }) => what));
  if (node.insight?.isMemoryFull()) failing.add("writes");
  const { heapBytes, externalBytes, rssBytes } = processInfo.memory();
  return [
    ["datastore", dataStore.name],
    ["datastore_up", dataStore.up ? 1 : 0],
    ["failing_requests", [...failing].join() || "none"],
    ...(keys === undefined ? [] : [["datastore_keys", keys] as const]),
    ["process_memory", heapBytes + externalBytes],
    ["process_memory_rss", rssBytes],
    ["rack", options.rack],
    ["datacenter", options.datacenter],
    ["partitioned", isPartitioned ? 1 : 0],
    ["read_consistency", consistencyNames[levels.read]],
    ["write_consistency", consistencyNames[levels.write]],
    ...(workers === undefined ? [] : [["workers", workers.count], ["worker", workers.number]] as const),
    ...(datacenters?.fields ?? []).map(([name, fields], i) =>
      [`other_datacenter${i}`, [["name", name], ...fields].map((field) => field.join("=")).join()] as const
    ),
  ];
}

/** Databases that clients can't select belong to Dynomite. */
function keyspace({ options: { databases } }: NodeView, _: Caller, reply: Reply | undefined): Entries | undefined {
  if (reply === undefined) return undefined;
  return [...readKeyspace([reply])].filter(([database]) => database < databases).map((
    [database, size],
  ) => [`db${database}`, formatDatabaseSize(size)]);
}

/** Times cover the whole client request, not only the datastore's part. */
function commandStats({ metrics: { commandStats, slowLog } }: NodeView): Entries {
  return commandStats.list(true).map(({ name, calls, rejected, failed, latencyUs }) => {
    const usec = Math.round(latencyUs?.sum ?? 0);
    const perCall = (calls === 0 ? 0 : usec / calls).toFixed(2);
    const counts = `rejected_calls=${rejected},failed_calls=${failed}`;
    const slow = slowLog.totalsByCommand.get(name);
    const more = slow === undefined ? "" : slowFields("slowlog", slow).map((field) => `,${field.join("=")}`).join("");
    return [`cmdstat_${name}`, `calls=${calls},usec=${usec},usec_per_call=${perCall},${counts}${more}`];
  });
}

function slowFields(prefix: string, { count, sumUs, maxUs }: SlowTotals): (readonly [string, string | number])[] {
  return [
    [`${prefix}_count`, count],
    [`${prefix}_time_ms_sum`, (sumUs / 1000).toFixed(2)],
    [`${prefix}_time_ms_max`, (maxUs / 1000).toFixed(2)],
  ];
}

function errorStats({ metrics: { commandStats } }: NodeView): Entries {
  return [...commandStats.errors()].map(([name, count]) => [`errorstat_${name}`, `count=${count}`]);
}

function latencyStats({ metrics: { commandStats } }: NodeView): Entries {
  return commandStats.list().flatMap(({ name, latencyUs }) => {
    if (latencyUs === undefined) return [];
    // p0 is the lowest value.
    const values = commandStats.percentiles.map((percent) =>
      `p${percent}=${latencyUs.percentile(percent / 100 || Number.EPSILON).toFixed(3)}`
    );
    return [[`latency_percentiles_usec_${name}`, values.join(",")]] as const;
  });
}
