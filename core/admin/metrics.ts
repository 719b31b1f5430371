/**
 * `/metrics` for Prometheus: every field of `/info` except strings and windows, and metrics with labels: latency
 * histograms by hop, requests by class and outcome, peers, the ring.
 *
 * Windows are left out because Prometheus computes quantiles from the histograms. Label values are names of nodes,
 * states and kinds, and of a limited number of clients and rules, so the number of series depends on the size of the cluster.
 */
import { formatVersion } from "../contracts/cluster_version.ts";
import { FailureKind } from "../pipeline/reply.ts";
import { Access } from "../pipeline/request.ts";
import type { DataUsage } from "../contracts/capacity.ts";
import type { RuleRow } from "../reports/admin_bodies.ts";
import { usageFields } from "../stats/client_usage.ts";
import { addressOf } from "../system/transport.ts";
import type { AdminNode } from "./admin_node.ts";
import { findUsage, isFull, writeCapacity } from "./capacity_metrics.ts";
import { ringOf } from "./cluster.ts";
import { writeDatacenters, writeRules } from "./datacenter_metrics.ts";
import { METRICS_CONTENT_TYPE, MetricsText } from "./metrics_text.ts";
import { describeRules, regionViewOf } from "./regions.ts";
import { type StatsSnapshot, takeSnapshot } from "./stats_snapshot.ts";
import type { StatField, StatUnit } from "./stat_field.ts";
import { nodeFields, poolFields, serverFields } from "./stats_table.ts";

/** Upper bounds of the histogram buckets. */
const LATENCY_SECONDS = [
  ...[0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05],
  ...[0.1, 0.25, 0.5, 1, 2.5, 5, 10],
];
const LAG_SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5];
const SIZE_BYTES = [64, 256, 1024, 4096, 16384, 65536, 262144, 1048576, 4194304, 16777216];
const MICROS = 1_000_000;

export async function metricsResponse(node: AdminNode, isOperator = false): Promise<Response> {
  const text = renderMetrics(node, isOperator, await findUsage(node));
  return new Response(text, { headers: { "content-type": METRICS_CONTENT_TYPE } });
}

export function renderMetrics(node: AdminNode, isOperator = false, usage?: DataUsage): string {
  const from = takeSnapshot(node);
  const out = new MetricsText();
  writeProcess(node, from, out);
  for (const { name, help, type, field } of tableMetrics) {
    const value = field.get(from);
    if (typeof value === "number") out.family(name, type, help).add(value * baseUnits[field.unit].factor);
  }
  writeCapacity(node, usage, out);
  writeRequests(node, out);
  writeLatencies(from, out);
  const rules = describeRules(node.homes.rules, regionViewOf(node));
  writeCluster(node, usage, rules, out);
  if (node.topology.datacenters.length > 1) writeRules(rules, isOperator, out);
  writeRepairs(node, out);
  writeUpgrade(node, out);
  writeBackup(node, out);
  if (isOperator) writeClients(node, out);
  return out.toString();
}

/** The factor to Prometheus' base unit, and the suffix of that unit. */
const baseUnits: Readonly<Record<StatUnit, { readonly factor: number; readonly suffix: string }>> = {
  count: { factor: 1, suffix: "" },
  bytes: { factor: 1, suffix: "_bytes" },
  seconds: { factor: 1, suffix: "_seconds" },
  KB: { factor: 1024, suffix: "_bytes" },
  msec: { factor: 1 / 1000, suffix: "_seconds" },
  usec: { factor: 1 / MICROS, suffix: "_seconds" },
};

interface TableMetric {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge";
  readonly field: StatField;
}

/**
 * `client_eof` becomes `dynomite_client_eof_total`; the datastore's `in_queue_bytes`, `dynomite_server_in_queue_bytes`.
 */
function metricOf(field: StatField, prefix = ""): TableMetric {
  const { name, kind, unit, doc } = field;
  let metric = `dynomite_${name.startsWith(prefix) ? "" : prefix}${name}`;
  if (kind === "timestamp") metric = `${metric.replace(/_at$/, "")}_timestamp`;
  if (!metric.endsWith(baseUnits[unit].suffix)) metric += baseUnits[unit].suffix;
  if (kind === "counter") metric += "_total";
  const help = doc.replace(/^# /, "Number of ").replace(/ in (msec|KB)\b/, "");
  return { name: metric, help, type: kind === "counter" ? "counter" : "gauge", field };
}

const isExported = ({ kind, name }: StatField) => kind !== "text" && kind !== "window" && name !== "timestamp";

/** The fields of `/info` that are metrics. */
export const tableMetrics: readonly TableMetric[] = [
  ...nodeFields.filter(isExported).map((field) => metricOf(field)),
  ...poolFields.filter(isExported).map((field) => metricOf(field)),
  ...serverFields.filter(isExported).map((field) => metricOf(field, "server_")),
];

function writeUpgrade({ logs }: AdminNode, out: MetricsText): void {
  const { version, outdated, holding } = logs.version.status;
  out.family("dynomite_cluster_version_info", "gauge", "Always 1; the label is the cluster version.")
    .add(1, { version: formatVersion(version) });
  out.family("dynomite_upgrade_outdated_nodes", "gauge", "Nodes that run an earlier release than this one.")
    .add(outdated.length);
  out.family("dynomite_upgrade_holding_nodes", "gauge", "Nodes that hold an unfinished upgrade (hold_upgrade).")
    .add(holding.length);
}

function writeBackup({ settings: { backup: { ageMs, faultAgesMs } } }: AdminNode, out: MetricsText): void {
  out.family("dynomite_backup_fault_age_seconds", "gauge", "Time since a gap or damage in the continuous backup.");
  for (const [kind, ms] of Object.entries(faultAgesMs)) out.add(ms / 1000, { kind });
  if (ageMs === undefined) return;
  out.family("dynomite_backup_age_seconds", "gauge", "Age of the newest moment that the continuous backup can restore.")
    .add(ageMs / 1000);
}

function writeProcess(node: AdminNode, { memory }: StatsSnapshot, out: MetricsText): void {
  const { processInfo, dataStore, metrics: { buffers }, options: { rack, datacenter } } = node;
  const { userSeconds, systemSeconds } = processInfo.cpu();
  out.family("dynomite_node_info", "gauge", "Always 1; the labels describe this node.")
    .add(1, { version: node.version, rack, datacenter, datastore: dataStore.name, runtime: processInfo.runtime });
  out.family("process_start_time_seconds", "gauge", "Start time of the process since epoch.")
    .add(node.startedAt / 1000);
  out.family("process_cpu_seconds_total", "counter", "CPU time used, user and system.")
    .add(userSeconds + systemSeconds);
  out.family("process_resident_memory_bytes", "gauge", "Resident memory.").add(memory.rssBytes);
  out.family("dynomite_heap_bytes", "gauge", "JavaScript heap in use.").add(memory.heapBytes);
  out.family("dynomite_heap_limit_bytes", "gauge", "Size limit of the JavaScript heap.").add(
    processInfo.heapLimitBytes,
  );
  out.family("dynomite_buffer_bytes", "gauge", "Buffers in use.").add(buffers.usedBytes);
  out.family("dynomite_buffer_limit_bytes", "gauge", "Limit for buffers (buffer_budget).").add(buffers.limitBytes);
  out.family("dynomite_waiting_reply_bytes", "gauge", "Replies in memory that wait for those of earlier requests.")
    .add(buffers.deferredReplyBytes);
  out.family("dynomite_evictions_total", "counter", "Connections closed because they held memory that others needed.")
    .add(buffers.evictions);
  out.family("dynomite_datastore_up", "gauge", "1 if the datastore is reachable, else 0.").add(dataStore.up ? 1 : 0);
}

function writeRequests(node: AdminNode, out: MetricsText): void {
  const classOf = new Map(node.parts.protocol.commands.map(({ name, access }) => [name, classNames[access]]));
  const counts = new Map(Object.values(classNames).map((name) => [name, { ok: 0, failed: 0, rejected: 0 }]));
  for (const { name, calls, failed, rejected } of node.metrics.commandStats.list()) {
    const count = counts.get(classOf.get(name)!)!;
    count.ok += calls - failed;
    count.failed += failed;
    count.rejected += rejected;
  }
  out.family(
    "dynomite_requests_total",
    "counter",
    "Client requests by class of command and outcome: ok, failed (answered with an error), rejected (not executed).",
  );
  for (const [name, outcomes] of counts) {
    for (const [outcome, count] of Object.entries(outcomes)) out.add(count, { class: name, outcome });
  }
  const { clients, inboundPeers } = node.metrics.measures;
  out.family(
    "dynomite_request_failures_total",
    "counter",
    "Error replies generated by this node, by recipient and reason.",
  );
  for (const [to, { failures }] of [["client", clients], ["peer", inboundPeers]] as const) {
    for (const [reason, kind] of Object.entries(FailureKind)) {
      out.add(failures[kind]!, { to, reason: snakeCase(reason) });
    }
  }
}

/** The prefix of the per-client metrics. */
export const CLIENT_USAGE = "dynomite_client_usage_";

function writeClients(node: AdminNode, out: MetricsText): void {
  const clients = node.clients.listUsage();
  out.family(`${CLIENT_USAGE}connections`, "gauge", "Open connections of each client (client_identity).");
  for (const { client, connections } of clients) out.add(connections, { client });
  for (const field of usageFields) {
    out.family(`${CLIENT_USAGE}${field}_total`, "counter", `Number of ${field.replace("_", " ")} of each client.`);
    for (const usage of clients) out.add(usage[field], { client: usage.client });
  }
}

/** The label of each value of `Access`. */
const classNames = { [Access.None]: "other", [Access.Read]: "read", [Access.Write]: "write" };

function snakeCase(name: string): string {
  return name.replace(/(?<!^)[A-Z]/g, "_$&").toLowerCase();
}

function writeLatencies({ measures }: StatsSnapshot, out: MetricsText): void {
  const { clients, inboundPeers, datastore, peers, remotePeers, loopLagUs } = measures;
  const upstream = [["engine", datastore], ["peer", peers], ["remote_peer", remotePeers]] as const;
  out.family(
    "dynomite_latency_seconds",
    "histogram",
    "Time from request to reply by hop: requests received from clients and inbound peers; requests sent to the engine, to " +
      "peers of this datacenter and to remote peers.",
  );
  for (const [hop, { latencyUs }] of [["client", clients], ["inbound_peer", inboundPeers], ...upstream] as const) {
    out.addHistogram(latencyUs, LATENCY_SECONDS, MICROS, { hop });
  }
  out.family("dynomite_queue_wait_seconds", "histogram", "Time that requests waited to be sent, by hop.");
  for (const [hop, { queueWaitUs }] of upstream) out.addHistogram(queueWaitUs, LATENCY_SECONDS, MICROS, { hop });
  out.family("dynomite_client_write_size_bytes", "histogram", "Size of write requests from clients.")
    .addHistogram(clients.writeBytes, SIZE_BYTES, 1);
  out.family("dynomite_event_loop_lag_seconds", "histogram", "Delay of timers because the event loop was busy.")
    .addHistogram(loopLagUs, LAG_SECONDS, MICROS);
}

function writeRepairs({ autoRepair: { isPending, runs, repairedKeys } }: AdminNode, out: MetricsText): void {
  out.family("dynomite_repair_pending", "gauge", "1 while replicas may differ and await their repair, else 0.")
    .add(isPending ? 1 : 0);
  out.family("dynomite_repair_runs_total", "counter", "Passes of the automatic repair that have begun.").add(runs);
  out.family("dynomite_repair_keys_total", "counter", "Keys that this primary has repaired automatically.").add(
    repairedKeys,
  );
}

function writeCluster(
  node: AdminNode,
  usage: DataUsage | undefined,
  rules: readonly RuleRow[],
  out: MetricsText,
): void {
  const { topology, stateOf, faultOf, clientProblems = [] } = ringOf(node);
  out.family("dynomite_requests_failing", "gauge", "1 while requests of this class fail for some keys here, else 0.");
  const failing = [...clientProblems.map(({ what }) => what), ...rules.flatMap(({ failing }) => failing)];
  for (const name of ["read", "write"]) {
    const fails = failing.includes(`${name}s`) || (name === "write" && isFull(node, usage));
    out.add(fails ? 1 : 0, { class: name });
  }
  out.family("dynomite_node_state", "gauge", "Always 1; the label is the state of this node.")
    .add(1, { state: node.states.own });
  out.family("dynomite_topology_version", "gauge", "Rises with every change of the ring.").add(topology.version);
  const peers = topology.nodes.filter((one) => one !== topology.local).map((one) => ({
    labels: { peer: addressOf(one), rack: one.rack, datacenter: one.datacenter },
    state: stateOf(one),
    isUp: node.peers.find(addressOf(one))?.up ?? false,
  }));
  out.family("dynomite_peer_up", "gauge", "1 if requests can be sent to the peer, else 0.");
  for (const { labels, isUp } of peers) out.add(isUp ? 1 : 0, labels);
  out.family("dynomite_peer_state", "gauge", "Always 1; the label is the state of the peer.");
  for (const { labels, state } of peers) out.add(1, { ...labels, state });
  out.family("dynomite_node_fault", "gauge", "1 while a node has a fault, else 0; the label is its kind, or none.");
  for (const one of topology.nodes) {
    const fault = faultOf?.(one);
    out.add(fault === undefined ? 0 : 1, { node: addressOf(one), kind: fault?.kind ?? "none" });
  }
  writeDatacenters(node, out);
  out.family("dynomite_ring_nodes", "gauge", "Number of nodes in each rack.");
  for (const { name: datacenter, racks } of topology.datacenters) {
    for (const { name: rack, nodes } of racks) out.add(nodes.length, { rack, datacenter });
  }
  out.family("dynomite_ring_ownership_ratio", "gauge", "Share of its rack's keys that a node owns, 0 to 1.");
  for (const { racks } of topology.datacenters) {
    for (const { nodes, ring, name: rack, datacenter } of racks) {
      for (const one of nodes) out.add(ring.ownership(one.index), { node: addressOf(one), rack, datacenter });
    }
  }
}
