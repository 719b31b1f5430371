/** The running and ended logs of this node, as feeds see them. */
import { FeedGap, type FeedLogs, type LogPrefix } from "../../contracts/change_feed.ts";
import { CommandKind, emptyCommand } from "../../effects/effect.ts";
import { Consistency } from "../../pipeline/consistency.ts";
import type { TopologyNode } from "../../ring/topology.ts";
import type { LogPeers } from "../membership/log_peers.ts";
import type { LogManager } from "./log_manager.ts";
import { type ClusterConfig, Phase } from "../cluster/cluster_config.ts";
import { hasAllKeys } from "../replica/completeness.ts";
import type { LogReplica } from "../replica/log_replica.ts";
import type { RequestRouter } from "./request_router.ts";
import type { RingControl } from "./ring_control.ts";
import type { RoutingState } from "./routing_state.ts";
import { answerLogQuery, type LogAnswer, type LogQuery, never, NOT_YET } from "../feed/log_queries.ts";
import { SpooledLog, type SpoolParts } from "../feed/spooled_log.ts";

interface Dependencies {
  readonly peers: Pick<LogPeers, "numberOf">;
  readonly reconfigurator: { readonly config: Pick<ClusterConfig, "phase"> };
  readonly routing: Pick<RoutingState, "ids" | "topology">;
  readonly ring: Pick<RingControl, "allowsLogs">;
  readonly logs: Pick<LogManager, "running" | "ended">;
  readonly router: Pick<RequestRouter, "noteSpanning" | "hasPausedClients" | "submit">;
}

const readEnd = emptyCommand(CommandKind.Watch);

export class FeedSource {
  readonly #parts: Dependencies;

  constructor(parts: Dependencies) {
    this.#parts = parts;
  }

  /** Asks the primaries how far their logs are committed. A single rack has logs only while this is called. */
  async readEnds(): Promise<readonly LogPrefix[] | undefined> {
    const { router, routing, ring, reconfigurator } = this.#parts;
    if (!ring.allowsLogs) router.noteSpanning();
    if (reconfigurator.config.phase !== Phase.Running || router.hasPausedClients) return undefined;
    const ends = await Promise.all(
      [...new Set(routing.ids)].map((log) =>
        new Promise<LogPrefix | undefined>((resolve) =>
          router.submit(log, readEnd, Consistency.Quorum, {
            replied: (_, end) => resolve(end && { log, epoch: end.epoch, position: end.position }),
            failed: () => resolve(undefined),
          })
        )
      ),
    );
    return ends.every((end) => end !== undefined) ? ends : undefined;
  }

  answer(query: LogQuery, spools: SpoolParts): LogAnswer {
    const { running, ended } = this.#parts.logs;
    if (ended !== undefined) ended.hasReaders = true;
    const logOf = (id: number) => running?.table.coordinatorOf(id)?.replica?.log;
    const spooledOf = (id: number) => {
      const keeper = logOf(id)?.keeper;
      return keeper instanceof SpooledLog ? keeper : undefined;
    };
    if (query.type === "keep") {
      for (const { log: id, position } of query.prefixes) {
        const log = logOf(id);
        if (log !== undefined) (log.keeper = spooledOf(id) ?? new SpooledLog(log, spools)).onReport(position);
      }
      return NOT_YET;
    }
    try {
      return answerLogQuery(query, (id) => spooledOf(id) ?? logOf(id), ended);
    } catch (error) {
      if (!(error instanceof FeedGap)) throw error;
      return never(error.message);
    }
  }
  /** The other nodes of the datacenter that are up, beginning with the log's primary. */
  peersFor(query: LogQuery): readonly TopologyNode[] {
    const { routing: { topology }, logs, peers } = this.#parts;
    const own = topology.servedBy(topology.local.datacenter);
    const primary = query.type === "entries" ? logs.running?.table.primaryOf(query.after.log) : undefined;
    const rankOf = (node: TopologyNode) => peers.numberOf(node) === primary ? 0 : 1;
    return topology.nodes.filter((node) => node.index > 0 && topology.servedBy(node.datacenter) === own)
      .filter((node) => !this.isDown(node)).sort((a, b) => rankOf(a) - rankOf(b));
  }
  isDown(node: TopologyNode): boolean {
    return this.#parts.logs.running?.node.isDown(this.#parts.peers.numberOf(node)) !== false;
  }

  suspend(): ReturnType<FeedLogs["suspend"]> {
    const { running } = this.#parts.logs;
    const resumes: (() => void)[] = [];
    const suspend = (replica: LogReplica) =>
      new Promise<LogPrefix>((resolve, reject) => {
        const { datastore, log, role, replicaSet } = replica;
        const failed = () => reject(new Error("its data is incomplete"));
        resumes.push(datastore.suspend(() => {
          if (!hasAllKeys(replica) || role.joinedEpoch < 0 || log.uncertainKeys.length > 0) return failed();
          resolve({ log: replicaSet.id, epoch: log.epoch.epoch, position: log.end });
        }, failed));
      });
    const replicas = running?.table.replicas.filter(({ isLearner }) => !isLearner) ?? [];
    running?.wake();
    return {
      prefixes: Promise.all(replicas.map(suspend)),
      resume() {
        running?.wake();
        for (const resume of resumes.splice(0)) resume();
        for (const replica of replicas) replica.scheduleFlush();
      },
    };
  }
}
