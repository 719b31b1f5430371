/**
 * Reports replication to operators: exchanges replica lag with the peers, builds the cluster-wide status for the stats
 * port, and writes configuration changes to the node log.
 */
import type { EntryId } from "../../../effects/effect.ts";
import type { Logger } from "../../../system/logger.ts";
import type { LogReport, ReplicaSetReport } from "../../../frontend/node_view.ts";
import { type Topology, type TopologyNode } from "../../../ring/topology.ts";
import { describeAutomatic } from "../../../contracts/automatic_groups.ts";
import { automaticOf, describeGroup, isTogether } from "../../../contracts/key_groups.ts";
import { addressOf } from "../../../system/transport.ts";
import {
  type ClusterConfig,
  includesPlace,
  isAgreed,
  isOneRack,
  isOneRange,
  Phase,
  promotesLearners,
} from "../../cluster/cluster_config.ts";
import { warnOfLeaderless } from "../../membership/roster_reports.ts";
import type { ElectionHealth } from "../../replica/base/log_node.ts";
import { membersOf } from "../../cluster/log_types.ts";
import type { RunningLogs } from "../running_logs.ts";
import type { ResyncReports } from "./resync_reports.ts";
import type { Progress, ReplicaSetProgress } from "../../messages/messages.ts";
import { progressOf } from "./progress.ts";
import type { VoteReports } from "./vote_reports.ts";
import type { LogTable } from "../log_table.ts";

/** The maximum number of entry ids in one log line. */
const IDS_SHOWN = 20;
/** How often a node sends its progress report to its peers, in ms. */
const INTERVAL = 1000;

interface ReceivedProgress {
  readonly led: ReadonlySet<number>;
  readonly replicaSets: readonly ReplicaSetProgress[];
}

export class LogReports {
  /** Each peer's last report on the shards whose primary it is. */
  readonly #received = new Map<number, ReceivedProgress>();
  #sentAt = -Infinity;
  #hasSentLag = false;
  /** The ids of the shards whose primary is this node, as last sent to the peers. */
  #sentLed = "";

  /** `send` does nothing if there is no connection to the peer. */
  constructor(
    readonly send: (peer: number, progress: Progress) => void,
    readonly resyncs: ResyncReports,
    readonly votes: VoteReports,
  ) {}

  receive(peer: number, { led, replicaSets }: Progress): void {
    const known = led === undefined ? this.#received.get(peer)?.led : new Set(led);
    this.#received.set(peer, { led: known ?? new Set(), replicaSets });
  }
  /** True if the peer has reported that it is the primary of this log, and has no majority. */
  lacksMajority(peer: number, id: number): boolean {
    return this.#received.get(peer)?.replicaSets.some(({ replicaSet, isDegraded }) =>
      isDegraded && replicaSet === id
    ) === true;
  }
  /** Discards the report of a peer that is down or has reconnected. */
  forget(peer: number): void {
    this.#received.delete(peer);
    this.#sentLed = "";
  }

  /** Sends the lag of this node's followers to all `peers`. Call it a few times per second. */
  share({ table, node: { now } }: RunningLogs, ids: readonly number[], peers: readonly number[]): void {
    if (now - this.#sentAt < INTERVAL) return;
    this.#sentAt = now;
    const replicaSets = this.#led(table, ids);
    const led = ids.filter((id) => table.coordinatorOf(id)?.replica?.isPrimary);
    this.resyncs.update(
      replicaSets,
      (id) => membersOf(table.coordinatorOf(id)!.replicaSet),
      (peer) => led.some((id) => table.coordinatorOf(id)!.replica!.primary.followers.has(peer)),
      now,
    );
    this.votes.reportRollback(table.replicas);
    this.votes.update(led.map((id) => table.coordinatorOf(id)!.replica!), now);
    const isKnown = led.join() === this.#sentLed;
    // When the last follower has caught up, one empty list is still sent to clear the previous report.
    if (replicaSets.length === 0 && !this.#hasSentLag && isKnown) return;
    this.#hasSentLag = replicaSets.length > 0;
    this.#sentLed = led.join();
    for (const peer of peers) this.send(peer, { type: "progress", led: isKnown ? undefined : led, replicaSets });
  }
  #led(table: LogTable, ids: readonly number[]): ReplicaSetProgress[] {
    return ids.flatMap((id) => {
      const replica = table.coordinatorOf(id)?.replica;
      return (replica?.isPrimary && progressOf(replica)) || [];
    });
  }

  /** A replica that was cut off may still claim the role, so the claim of a healthy one takes precedence. */
  #findRemotePrimary(peers: readonly number[], id: number, health: ElectionHealth): number | undefined {
    const claiming = peers.filter((peer) => this.#received.get(peer)?.led.has(id));
    return claiming.find((peer) =>
      health.isReachable(peer) && !health.isOnProbation(peer) && !this.lacksMajority(peer, id)
    ) ?? claiming[0];
  }

  /** Builds the status of all shards. `ids` has the log ids, indexed by `ReplicaSet.id`. */
  report(
    { table, node: { self, counters, health } }: RunningLogs,
    ids: readonly number[],
    { nodes, groups }: Topology,
    numberOf: (node: TopologyNode) => number,
  ): LogReport {
    const indexes = new Map(nodes.map((node) => [numberOf(node), node.index]));
    const replicas = ids.map((id) => table.coordinatorOf(id)?.replica).filter((replica) => replica !== undefined);
    const own = this.#led(table, ids);
    const lags = own.flatMap(({ followers }) => followers);
    const sum = (values: readonly number[]) => values.reduce((total, value) => total + value, 0);
    return {
      ...counters,
      replicaSetsLed: replicas.filter(({ isPrimary }) => isPrimary).length,
      replicaSetsDegraded: own.filter(({ isDegraded }) => isDegraded).length,
      entryBytes: sum(replicas.map(({ log }) => log.bytes)),
      keyNames: sum(replicas.map(({ log }) => log.nameCount)),
      openTransactions: sum(replicas.map(({ primary }) => primary.transactions.count)),
      lagEntries: Math.max(0, ...lags.map(({ entries }) => entries)),
      lagMs: Math.max(0, ...lags.map(({ ms }) => ms)),
      datacenterLagMs: Math.max(
        0,
        ...replicas.map(({ isPrimary, datacenters }) => isPrimary ? datacenters.shipping.lagMs : 0),
      ),
      replicaSets: ids.flatMap((id, replicaSet) => {
        const log = table.coordinatorOf(id)!.replicaSet;
        const datacenters = Map.groupBy(log.remote, ({ datacenter }) => datacenter);
        const report = (peers: readonly number[], primary: number | undefined): ReplicaSetReport => {
          const known = primary === self ? own : this.#received.get(primary ?? -1)?.replicaSets;
          const progress = known?.find((progress) => progress.replicaSet === id);
          return {
            replicaSet,
            primary: indexes.get(primary ?? -1),
            isDegraded: progress?.isDegraded === true,
            replicas: peers.map((peer, replica) => ({
              node: indexes.get(peer)!,
              lag: progress?.followers.find((lag) => lag.replica === replica),
            })),
          };
        };
        const others = [...datacenters.values()].map((replicas) => replicas.map(({ peer }) => peer));
        return [
          // The learners of a regrouping would look like replicas that have lost their keys.
          report(groups?.nextAutomatic ? log.replicas : membersOf(log), table.primaryOf(id)),
          ...others.map((peers) => report(peers, this.#findRemotePrimary(peers, id, health))),
        ];
      }),
    };
  }
}

/** Logs the change from `last` to `config`, whose topologies are `before` and `now`. */
export function reportConfigChange(
  config: ClusterConfig,
  last: ClusterConfig,
  before: Topology,
  now: Topology,
  logger: Logger,
): void {
  const namesOf = (nodes: readonly TopologyNode[]) => [...new Set(nodes.map(addressOf))].sort().join(", ");
  const lost = before.voters.filter((node) =>
    includesPlace(config.excluded, node) && !includesPlace(config.next, node)
  );
  if (isAgreed(last) && lost.length > 0) {
    logger.warn("{nodes} removed while down; any unreplicated writes are lost", { nodes: namesOf(lost) });
  }
  if (isAgreed(last) && !isOneRange(config.next ?? config.ring)) reportAutomatic(config, last, logger);
  if (config.next !== undefined) {
    const learners = now.replicaSets.replicaSets.flatMap(({ learners = [] }) => learners);
    const nodes = namesOf(learners.map((node) => now.nodes[node]!)) || "their next replicas";
    logger.notice("moving keys to {nodes}; their current replicas serve them meanwhile", { nodes });
  } else if (promotesLearners(last, config) && last.groups?.moving !== undefined) {
    const { moving } = last.groups;
    const state = isTogether(config.groups, moving) ? "now" : "no longer";
    logger.notice("{keys} are {state} kept together", { keys: describeGroup(moving.name), state });
  } else if (promotesLearners(last, config)) {
    logger.notice("the keys have moved; requests use the new ring", {});
  } else if (last.next !== undefined) {
    logger.notice("ring change cancelled: the keys stay with their current replicas", {});
  } else if (config.phase === Phase.None && config.ring.length > 0) {
    logger.notice("the cluster is a single rack: replication factor 1, no replication log", {});
  } else if (config.phase === Phase.None && last.phase === Phase.None) {
    warnOfLeaderless(logger);
  } else if (config.phase === Phase.None) {
    logger.notice("switched to leaderless replication: each write is sent to all replicas", {});
  } else if (isOneRack(config.ring)) {
    logger.notice("cross-shard request: replication log enabled until there has been none for 10 minutes", {});
  } else {
    logger.notice("ordered replication is active: writes go through the primary of their key", {});
  }
}

function reportAutomatic(config: ClusterConfig, last: ClusterConfig, logger: Logger): void {
  const namesOf = ({ groups }: ClusterConfig) => new Set(automaticOf(groups).map(describeAutomatic));
  for (const keys of namesOf(last).difference(namesOf(config))) {
    logger.notice("the automatic group {keys} has ended", { keys });
  }
  for (const keys of namesOf(config).difference(namesOf(last))) {
    logger.notice("the keys {keys} are now kept together, because requests use them together", { keys });
  }
}

export function reportDiscarded(ids: readonly EntryId[], logger: Logger): void {
  const shown = ids.slice(0, IDS_SHOWN).map(({ epoch, position }) => `${epoch}/${position}`).join(", ");
  logger.warn("discarded {count} writes of a former primary, which were never acknowledged: {ids}", {
    count: ids.length,
    ids: ids.length > IDS_SHOWN ? `${shown} and ${ids.length - IDS_SHOWN} more` : shown,
  });
}
