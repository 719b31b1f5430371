/**
 * One run: a cluster, its clients, faults, and checks. The seed decides everything.
 *
 * - No acknowledged write is lost, and no request is done twice.
 * - Each element is popped once, each lock has one holder, INCR returns no number twice.
 * - Quorum reads never go back in time.
 * - No request stays unanswered without a fault.
 * - In the end all copies are equal, in all datacenters.
 */
import type { LogReplicaSet } from "../../../core/replication/log_node.ts";
import { textOf } from "../../../core/replication/log/entry_log.ts";
import { datacenterOf } from "../../../core/replication/epochs.ts";
import { VersionVector } from "../../../core/replication/log/version_vector.ts";
import { Cluster } from "./cluster.ts";
import { format } from "./data.ts";
import { Faults } from "./faults.ts";
import { startResets } from "./resets.ts";
import { type Settings, settingsOf } from "./settings.ts";
import { type Figures, SharedWork } from "./clients.ts";
import { Leases } from "./leases.ts";
import { Streams } from "./streams.ts";
import { LAST_REQUEST, Workload } from "./workload.ts";

const REPLICA_SETS = [0, 1];
const END = 15000;
const PROBLEMS_MAX = 20;
/** So that most runs with several datacenters have more. */
const EPOCHS_MAX = 10;

export interface Result extends Figures {
  readonly settings: Settings;
  readonly problems: readonly string[];
  /** Time of the first one, ms; undefined if there is none. */
  readonly failedAt: number | undefined;
  /** Equal runs have equal traces. */
  readonly trace: number;
  readonly messages: number;
  /** From the repair of all faults until all replicas were equal, in steps of 100 ms. */
  readonly equalAfter: number;
}

export interface RunOptions {
  readonly settings?: Settings;
  /** Sees the cluster before it starts. */
  readonly inspect?: (cluster: Cluster) => void;
}

export function simulate(seed: number, options: RunOptions = {}): Result {
  const { settings = settingsOf(seed), inspect } = options;
  VersionVector.epochsMax = EPOCHS_MAX;
  const cluster = new Cluster(seed, settings);
  const { network, replicaSets, ids } = cluster;
  inspect?.(cluster);
  const problems: string[] = [];
  let failedAt: number | undefined;
  const problem = (text: string) => {
    failedAt ??= network.now;
    if (problems.length < PROBLEMS_MAX) problems.push(text);
  };
  const figures: Figures = { answered: 0, unanswered: 0, slowest: 0 };
  let equalAfter = Infinity;
  const result = () => ({
    settings,
    problems,
    failedAt,
    trace: network.trace,
    messages: network.messages,
    ...figures,
    equalAfter,
  });

  const workloads: Workload[] = [];
  const faults = new Faults(cluster, (id) => {
    for (const workload of workloads) workload.onCrash(id);
  });
  for (const id of REPLICA_SETS) {
    const shared = new SharedWork();
    const report = (text: string) => problem(`replica set ${id}: ${text}`);
    for (const datacenter of replicaSets.keys()) {
      workloads.push(new Workload(cluster, faults, id, datacenter, shared, figures, report));
    }
  }
  const leases = settings.hasExpiry ? REPLICA_SETS.map((id) => new Leases(cluster, id)) : [];
  const streams = settings.hasStreams ? REPLICA_SETS.map((id) => new Streams(cluster, id)) : [];
  try {
    for (const id of ids) cluster.start(id);
    for (const workload of [...workloads, ...leases, ...streams]) workload.start();
    if (settings.hasResets) { for (const id of REPLICA_SETS) startResets(cluster, id); }
    faults.start();
    network.runUntil(LAST_REQUEST + 1000);
    faults.repair();
    const repairedAt = network.now;
    const areEqual = () => REPLICA_SETS.every((id) => findDifference(cluster, id) === undefined);
    while (network.now < END) {
      network.runUntil(network.now + 100);
      if (!areEqual()) equalAfter = Infinity;
      else if (equalAfter === Infinity) equalAfter = network.now - repairedAt;
      // They stay equal for a while.
      else if (network.now - repairedAt - equalAfter > 1000) break;
    }
  } catch (error) {
    // An assertion of the program failed.
    problem((error as Error).stack ?? String(error));
    return result();
  }

  for (const id of REPLICA_SETS) {
    const difference = findDifference(cluster, id);
    if (difference !== undefined) problem(`replica set ${id}: ${difference}`);
    for (const [datacenter, logs] of replicaSets.entries()) {
      const { data } = cluster.datastoreOf(logs[id]!.replicas[0]!).storedOf(id);
      for (const workload of workloads) {
        const isHere = faults.keepsCounts || workload.datacenter === datacenter;
        if (difference === undefined && workload.replicaSet === id && isHere) workload.check(data);
      }
      const lost = difference === undefined && faults.keepsExactlyOnce ? leases[id]?.check(data) : undefined;
      if (lost !== undefined) problem(`replica set ${id}: ${lost}`);
      const lacking = difference === undefined && faults.keepsAdded ? streams[id]?.check(data) : undefined;
      if (lacking !== undefined) problem(`replica set ${id}: ${lacking}`);
      checkLog(cluster, logs[id]!, problem);
    }
  }
  return result();
}

/** All replicas of a replica set have the same data, and the logs of all datacenters the same entries. */
function findDifference(cluster: Cluster, replicaSet: number): string | undefined {
  const copies = cluster.replicaSets.map((logs) =>
    logs[replicaSet]!.replicas.map((node) => cluster.datastoreOf(node).storedOf(replicaSet).data)
  );
  const groups = copies.map((some) => new Set(some.map(format)));
  if (copies.length > 1) groups.push(new Set(groups.flatMap((group) => [...group])));
  for (const group of groups) {
    const [a, b] = [...group].map((text) => text.split(" "));
    if (b !== undefined) return `replicas differ: ${difference(a!, b)} | ${difference(b, a!)}`;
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
function checkLog(
  { nodes }: Cluster,
  { id: replicaSet, replicas, datacenter }: LogReplicaSet,
  problem: (text: string) => void,
): void {
  const { log } = nodes.get(replicas[0]!)!.replicaOf(replicaSet);
  const requests = new Set<string>();
  const ids = new Set<string>();
  for (const { request, id: { epoch, position }, effects } of log.slice(log.after)) {
    const id = `${epoch}:${position}`;
    if (ids.has(id)) problem(`entry ${id} was logged twice`);
    ids.add(id);
    if (request === undefined || effects.length === 0 || datacenterOf(epoch) !== datacenter) continue;
    const text = textOf(request);
    if (requests.has(text)) problem(`request ${text} was done twice, again as entry ${id}`);
    requests.add(text);
  }
}
