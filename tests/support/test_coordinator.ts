/** A coordinator with the replicas that a test brings, and connections that submit requests to it. */
import { SystemClock } from "../../core/system/clock.ts";
import { Consistency, type Levels } from "../../core/pipeline/consistency.ts";
import { createClusterView } from "../../core/coordinator/cluster_view.ts";
import { Coordinator } from "../../core/coordinator/coordinator.ts";
import { Planner } from "../../core/coordinator/planner.ts";
import { RequestTracing } from "../../core/coordinator/request_tracing.ts";
import { silentLogger } from "../../core/system/logger.ts";
import type { Protocol } from "../../core/frontend/protocol.ts";
import { SeededRandom } from "../../core/system/random.ts";
import type { Replica } from "../../core/contracts/replica.ts";
import { hashByName } from "../../core/ring/hash/mod.ts";
import { Partitioner } from "../../core/ring/partitioner.ts";
import type { Topology } from "../../core/ring/topology.ts";
import { Stats } from "../../core/stats/stats.ts";
import { RecordingTracer } from "./recording_tracer.ts";
import { replyMemory } from "./reply_memory.ts";
import { TestNodeView } from "./test_node_view.ts";

export interface TestCoordinator {
  readonly coordinator: Coordinator;
  readonly stats: Stats;
  /** `name: reason` of each replica that missed a write. */
  readonly missed: string[];
  readonly tracing: RequestTracing;
  readonly tracer: RecordingTracer;
}

/** `replicas` are by the node's index in `topology`. */
export function testCoordinator(
  protocol: Protocol,
  topology: Topology,
  replicas: readonly Replica[],
  levels: Levels = { read: Consistency.One, write: Consistency.One },
): TestCoordinator {
  const memory = replyMemory();
  const stats = new Stats();
  const tracer = new RecordingTracer();
  const tracing = new RequestTracing({ protocol, tracer, random: new SeededRandom(1), memory, logger: silentLogger });
  const missed: string[] = [];
  const cluster = createClusterView(topology, replicas, protocol, memory);
  const planner = new Planner(protocol, new Partitioner(hashByName.murmur), levels);
  const coordinator = new Coordinator(cluster, planner, {
    protocol,
    node: new TestNodeView(new SystemClock(), silentLogger, protocol),
    stats,
    memory,
    replyBytesMax: Infinity,
    tracing,
    onMissedWrite: (replica, failure) => missed.push(`${replica.name}: ${failure}`),
  });
  return { coordinator, stats, missed, tracing, tracer };
}
