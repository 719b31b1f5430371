/**
 * Traces a sample of the clients' requests. A traced request is planned with replicas that report to its trace; for all
 * others tracing costs a subtraction.
 *
 *     submit -> begin -> Planner.plan -> TracedReplica.send -> Replica.send
 *                                                           -> TracedSink -> ReplyQueue
 */
import type { Logger } from "../system/logger.ts";
import type { BlockedRequest } from "../pipeline/blocked_request.ts";
import { Kinds } from "../contracts/node_state.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Random } from "../system/random.ts";
import type { DedicatedLink, Replica } from "../contracts/replica.ts";
import { type Failure, FailureKind, type Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import type { ReplyBudget } from "../pipeline/reply_buffer.ts";
import { type Request, Routing } from "../pipeline/request.ts";
import type { Client } from "../frontend/request_sink.ts";
import type { Hop, HopOutcome, HopTrace, RequestTrace, Tracer } from "../contracts/tracer.ts";
import { type ClusterView, createClusterView } from "./cluster_view.ts";

/** The countdown starts again from here while nothing is traced. */
const NEVER = 2 ** 30;

export interface TracingParts {
  readonly protocol: Protocol;
  readonly tracer: Tracer;
  readonly random: Random;
  readonly memory: ReplyBudget;
  readonly logger: Logger;
}

export class RequestTracing {
  /** Requests until the next traced one. The coordinator counts down, and calls `begin` at 0. */
  countdown = NEVER;
  readonly #parts: TracingParts;
  #sampleEvery = 0;

  constructor(parts: TracingParts) {
    this.#parts = parts;
  }

  /** One request in `sampleEvery` is traced on average; 0 for none. */
  get sampleEvery(): number {
    return this.#sampleEvery;
  }
  set sampleEvery(value: number) {
    this.#sampleEvery = value;
    this.#startCountdown();
    const { tracer, logger } = this.#parts;
    if (value === 0 || tracer.records) return;
    logger.warn(
      "trace_sample_every is {value}, but OTEL_DENO is not true in the environment: no trace is exported. " +
        "An executable needs the variable when it is compiled",
      { value },
    );
  }

  /** Starts the trace of a request. Returns the cluster to plan it with. */
  begin(request: Request, client: Client, cluster: ClusterView): ClusterView {
    this.#startCountdown();
    if (this.#sampleEvery === 0) return cluster;
    const { protocol, tracer, memory } = this.#parts;
    const trace = tracer.start({
      command: request.command.name.replace("|", " ").toUpperCase(),
      protocol: protocol.name,
      bytes: request.end - request.start,
      client: client.remote,
    });
    client.replies.watch(trace);
    const replicas = tracedReplicas(cluster, trace);
    const { ownership } = cluster;
    // Racks are made of their nodes' replicas, and only commands without a key use them.
    return request.command.routing === Routing.AllNodes
      ? {
        ...cluster,
        replicas,
        racks: createClusterView(cluster.topology, replicas, protocol, memory, { ids: [], ownership }).racks,
      }
      : { ...cluster, replicas };
  }

  /** The distance to the next traced request is random, so that periodic requests are sampled like all others. */
  #startCountdown(): void {
    const every = this.#sampleEvery;
    this.countdown = every === 0 ? NEVER : 1 + this.#parts.random.below(2 * every - 1);
  }
}

function tracedReplicas({ topology, replicas }: ClusterView, trace: RequestTrace): Replica[] {
  const { nodes, local } = topology;
  return replicas.map((replica, index) => {
    const { rack, datacenter } = nodes[index]!;
    const kind = index === 0 ? "engine" : datacenter === local.datacenter ? "peer" : "remote_peer";
    return new TracedReplica(replica, { kind, address: replica.name, rack, datacenter }, trace);
  });
}

class TracedReplica implements Replica {
  readonly name: string;
  readonly #replica: Replica;
  readonly #hop: Hop;
  readonly #trace: RequestTrace;

  constructor(replica: Replica, hop: Hop, trace: RequestTrace) {
    this.name = replica.name;
    this.#replica = replica;
    this.#hop = hop;
    this.#trace = trace;
  }
  get up(): boolean {
    return this.#replica.up;
  }
  get legacy(): boolean {
    return this.#replica.legacy === true;
  }
  get avoid(): Kinds {
    return this.#replica.avoid ?? Kinds.None;
  }
  openLink(replyFormat: number, database: number): DedicatedLink | Failure {
    return this.#replica.openLink!(replyFormat, database);
  }
  wants(request: Request): boolean {
    return this.#replica.wants?.(request) ?? false;
  }
  concerns(request: Request): boolean {
    return this.#replica.concerns?.(request) ?? false;
  }
  block(request: Request, sink: ReplySink, target: number): BlockedRequest {
    return this.#replica.block!(request, new TracedSink(sink, this.#trace.startHop(this.#hop)), target);
  }
  send(request: Request, sink: ReplySink, target: number, flags?: number): void {
    this.#replica.send(request, new TracedSink(sink, this.#trace.startHop(this.#hop)), target, flags);
  }
}

const outcomes = Object.entries(FailureKind) as readonly (readonly [HopOutcome, number])[];

class TracedSink implements ReplySink {
  #sink: ReplySink;
  readonly #hop: HopTrace;

  constructor(sink: ReplySink, hop: HopTrace) {
    this.#sink = sink;
    this.#hop = hop;
  }
  onReply(target: number, reply: Reply): boolean {
    this.#hop.end(reply.kind === ReplyKind.Error ? "error" : "ok");
    return this.#sink.onReply(target, reply);
  }
  onFailure(target: number, failure: Failure): void {
    this.#hop.end(outcomes.find(([, kind]) => kind === failure.kind)![0], failure.toString());
    this.#sink.onFailure(target, failure);
  }
  /** A hedged read has another sink from now on, but this hop still ends with its own reply. */
  onSlow(target: number): undefined {
    this.#sink = this.#sink.onSlow?.(target) ?? this.#sink;
  }
}
