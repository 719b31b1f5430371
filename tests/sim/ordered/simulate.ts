/** One random run: a cluster, its clients, faults, and the checks of violations.ts. The seed decides everything. */
import { Consistency } from "../../../core/pipeline/consistency.ts";
import { VersionVector } from "../../../core/replication/log/version_vector.ts";
import { checkLog, findDifference } from "./checks.ts";
import { type Figures, SharedWork } from "./clients.ts";
import { Cluster } from "./cluster.ts";
import { Faults } from "./faults.ts";
import { Leases } from "./leases.ts";
import { startReaders } from "./readers.ts";
import { repairDatacenters } from "./repair.ts";
import { startResets } from "./resets.ts";
import { type Settings, settingsOf } from "./settings.ts";
import { Streams } from "./streams.ts";
import type { Report, Violation } from "./violations.ts";
import { LAST_REQUEST, Workload } from "./workload.ts";

const REPLICA_SETS = [0, 1];
const END = 15000;
/** A requested repair runs at this time, after the usual settling. */
const REPAIR_AT = 11000;
const VIOLATIONS_MAX = 20;
/** So that most runs with several datacenters have more. */
const EPOCHS_MAX = 10;

export interface Result extends Figures {
  readonly settings: Settings;
  readonly violations: readonly Violation[];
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
  const violations: Violation[] = [];
  let failedAt: number | undefined;
  const report: Report = (kind, text) => {
    failedAt ??= network.now;
    if (violations.length < VIOLATIONS_MAX) violations.push({ kind, text });
  };
  const reportIn = (id: number): Report => (kind, text) => report(kind, `replica set ${id}: ${text}`);
  const figures: Figures = { answered: 0, unanswered: 0, slowest: 0 };
  let equalAfter = Infinity;
  const result = () => ({
    settings,
    violations,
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
    for (const datacenter of replicaSets.keys()) {
      workloads.push(new Workload(cluster, faults, id, datacenter, shared, figures, reportIn(id)));
    }
  }
  const leases = settings.hasExpiry ? REPLICA_SETS.map((id) => new Leases(cluster, id)) : [];
  const streams = settings.hasStreams ? REPLICA_SETS.map((id) => new Streams(cluster, id)) : [];
  try {
    for (const id of ids) cluster.start(id);
    for (const workload of [...workloads, ...leases, ...streams]) workload.start();
    if (settings.hasResets) { for (const id of REPLICA_SETS) startResets(cluster, id); }
    if (settings.hasReadLeases || (settings.syncsInBackground && settings.level === Consistency.Quorum)) {
      for (const id of REPLICA_SETS) {
        startReaders(cluster, id, reportIn(id));
      }
    }
    faults.start();
    network.clock.advanceTo(LAST_REQUEST + 1000);
    faults.repair();
    const repairedAt = network.now;
    const areEqual = () => REPLICA_SETS.every((id) => findDifference(cluster, id) === undefined);
    while (network.now < END) {
      network.clock.advance(100);
      if (cluster.awaitsRepair && network.now >= REPAIR_AT) {
        cluster.awaitsRepair = false;
        for (const id of REPLICA_SETS) repairDatacenters(cluster, id);
      }
      if (!areEqual()) equalAfter = Infinity;
      else if (equalAfter === Infinity) equalAfter = network.now - repairedAt;
      // They stay equal for a while.
      else if (network.now - repairedAt - equalAfter > 1000) break;
    }
  } catch (error) {
    report("crash", (error as Error).stack ?? String(error));
    return result();
  }

  for (const id of REPLICA_SETS) {
    const difference = findDifference(cluster, id);
    if (difference !== undefined) reportIn(id)("replicas-differ", difference);
    for (const [datacenter, logs] of replicaSets.entries()) {
      const { data } = cluster.datastoreOf(logs[id]!.replicas[0]!).storedOf(id);
      for (const workload of workloads) {
        const isHere = faults.keepsCounts || workload.datacenter === datacenter;
        if (difference === undefined && workload.replicaSet === id && isHere) workload.check(data);
      }
      const lost = difference === undefined && faults.keepsExactlyOnce ? leases[id]?.check(data) : undefined;
      if (lost !== undefined) reportIn(id)("lost-write", lost);
      const lacking = difference === undefined && faults.keepsAdded ? streams[id]?.check(data) : undefined;
      if (lacking !== undefined) reportIn(id)("lost-write", lacking);
      checkLog(cluster, logs[id]!, reportIn(id));
    }
  }
  return result();
}
