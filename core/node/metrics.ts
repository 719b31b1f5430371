/** The counters, histograms and samples of a node, and the memory that it uses besides its data. */
import type { Coordinator } from "../coordinator/coordinator.ts";
import type { Peers } from "../net/peers.ts";
import type { NodeOptions, NodeParts } from "./options.ts";
import type { BufferUsage, MetricsView } from "../frontend/node_view.ts";
import type { Replication } from "../replication/replication.ts";
import type { MissedWrites } from "../coordinator/quorum/missed_writes.ts";
import { CommandStats } from "../stats/command_stats.ts";
import { HotKeys } from "../stats/hot_keys.ts";
import { Measures } from "../stats/measures.ts";
import { SlowLog } from "../stats/slow_log.ts";
import { Stats } from "../stats/stats.ts";

interface MeasuredNode {
  readonly options: NodeOptions;
  readonly parts: NodeParts;
  readonly coordinator: Pick<Coordinator, "commandCounts">;
  readonly logs: Pick<Replication, "status">;
  readonly peers: Pick<Peers, "clearStats">;
  readonly missedWrites: Pick<MissedWrites, "reset">;
}

export class NodeMetrics implements MetricsView {
  /** Counters of requests from clients, and of requests from peers. */
  readonly stats: Stats = new Stats();
  readonly peerStats: Stats = new Stats();
  readonly measures: Measures;
  readonly commandStats: CommandStats;
  readonly slowLog: SlowLog;
  readonly hotKeys: HotKeys;
  readonly #node: MeasuredNode;

  constructor(node: MeasuredNode) {
    const { options, parts: { protocol, clock, tick, random, dataStore } } = this.#node = node;
    this.measures = new Measures(dataStore.hop);
    this.commandStats = new CommandStats(protocol.commands);
    this.slowLog = new SlowLog(protocol, clock, tick, options.slowLog);
    this.hotKeys = new HotKeys(protocol, clock, random, options.hotKeys);
  }

  get logBytes(): number {
    return this.#node.logs.status.replicas.reduce((sum, { log }) => sum + log.allocatedBytes, 0);
  }
  get buffers(): BufferUsage {
    return this.#node.parts.backpressure.usage;
  }
  reset(): void {
    this.stats.clear();
    this.peerStats.clear();
    this.#node.coordinator.commandCounts.fill(0);
    this.commandStats.reset();
    this.slowLog.resetTotals();
    this.measures.clear();
    this.#node.parts.dataStore.stats.clear();
    this.#node.parts.dataStore.resetStats?.();
    this.#node.peers.clearStats();
    this.#node.missedWrites.reset();
  }
}
