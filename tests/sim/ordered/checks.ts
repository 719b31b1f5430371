/** The checks that random runs and scripts share. */
import type { LogReplicaSet } from "../../../core/replication/cluster/log_types.ts";
import { textOf } from "../../../core/replication/log/entry_log.ts";
import { datacenterOf } from "../../../core/replication/cluster/epochs.ts";
import type { Count } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import { format } from "./data.ts";
import type { Report } from "./violations.ts";

export function checkCount(key: string, value: number, { min, max }: Count, report: Report): void {
  if (value >= min && value <= max) return;
  report(value < min ? "lost-write" : "repeated-write", `${key} is ${value}, expected ${min} to ${max}`);
}

/** All replicas of a replica set have the same data, and the logs of all datacenters the same entries. */
export function findDifference(cluster: Cluster, replicaSet: number): string | undefined {
  const copies = cluster.replicaSets.map((logs) =>
    logs[replicaSet]!.replicas.map((node) => cluster.datastoreOf(node).storedOf(replicaSet).data)
  );
  const groups = copies.map((some) => new Set(some.map(format)));
  if (copies.length > 1) groups.push(new Set(groups.flatMap((group) => [...group])));
  for (const group of groups) {
    const [a, b] = [...group].map((text) => text.split(" "));
    if (b !== undefined) return `${difference(a!, b)} | ${difference(b, a!)}`;
  }
  const logs = cluster.replicaSets.map((logs) =>
    cluster.nodes.get(logs[replicaSet]!.replicas[0]!)!.replicaOf(replicaSet).log
  );
  for (const [datacenter, log] of logs.entries()) {
    const missing = logs.flatMap(({ version }) => version.ids).find((id) => !log.has(id));
    if (missing !== undefined) return `datacenter ${datacenter} lacks entry ${missing.epoch}:${missing.position}`;
  }
  return undefined;
}
function difference(one: readonly string[], other: readonly string[]): string {
  return one.filter((part) => !other.includes(part)).join(" ").slice(0, 300);
}

/**
 * No entry is logged twice, and no request of this datacenter is done twice. Another one may have done a request on
 * both sides of a partition.
 */
export function checkLog(
  { nodes }: Cluster,
  { id: replicaSet, replicas, datacenter }: LogReplicaSet,
  report: Report,
): void {
  const { log } = nodes.get(replicas[0]!)!.replicaOf(replicaSet);
  const requests = new Set<string>();
  const ids = new Set<string>();
  for (const { request, id: { epoch, position }, effects } of log.slice(log.after)) {
    const id = `${epoch}:${position}`;
    if (ids.has(id)) report("logged-twice", `entry ${id} was logged twice`);
    ids.add(id);
    if (request === undefined || effects.length === 0 || datacenterOf(epoch) !== datacenter) continue;
    const text = textOf(request);
    if (requests.has(text)) report("repeated-write", `request ${text} was done twice, again as entry ${id}`);
    requests.add(text);
  }
}
