/** A coordinator's parts for three ranges, whose primaries the test plays. Keys begin with their range: a, b or c. */
import { type ClusterMode, type ClusterView, createClusterView } from "../../../../../core/coordinator/cluster_view.ts";
import type { LogRouter } from "../../../../../core/coordinator/log_router.ts";
import { MergedReply } from "../../../../../core/coordinator/merged_reply.ts";
import { Plan, Planner } from "../../../../../core/coordinator/planner.ts";
import type { SpanParts } from "../../../../../core/coordinator/spanning/ranges.ts";
import { type ClientCommand, StepKind } from "../../../../../core/effects/effect.ts";
import { ReplyQueue } from "../../../../../core/frontend/reply_queue.ts";
import type { Client } from "../../../../../core/frontend/request_sink.ts";
import { decode, encode } from "../../../../../core/lib/bytes.ts";
import { Pool } from "../../../../../core/lib/pool.ts";
import { Consistency } from "../../../../../core/pipeline/consistency.ts";
import { Failure, Reply, type ReplySink } from "../../../../../core/pipeline/reply.ts";
import type { Request } from "../../../../../core/pipeline/request.ts";
import { CHANGED } from "../../../../../core/replication/replica/transactions/read_validation.ts";
import type { LogRequestSink } from "../../../../../core/replication/requests/pending_request.ts";
import { Partitioner } from "../../../../../core/ring/partitioner.ts";
import { buildTopology, type TopologyNode } from "../../../../../core/ring/topology.ts";
import { Stats } from "../../../../../core/stats/stats.ts";
import { silentLogger } from "../../../../../core/system/logger.ts";
import { SeededRandom } from "../../../../../core/system/random.ts";
import { RedisProtocol } from "../../../../../protocols/redis/protocol/mod.ts";
import { spanningCodec } from "../../../../../protocols/redis/protocol/spanning_codec.ts";
import { clientView } from "../../../../support/client_view.ts";
import { CollectedOutput } from "../../../../support/collected_output.ts";
import { queueParts } from "../../../../support/queue_parts.ts";
import { redisRequest } from "../../../../support/redis_request.ts";
import { replyMemory } from "../../../../support/reply_memory.ts";
import { settled } from "../../../../support/settled.ts";
import { SimClock } from "../../../../support/sim_clock.ts";

const protocol = new RedisProtocol();
protocol.spanning = spanningCodec(protocol, unused, () => 1000);

export const requestOf = (line: string): Request => redisRequest(...line.split(" "));
/** The contents of RESP frames, without their lengths. */
function wordsOf(frames: string): string {
  return frames.split("\r\n").filter((line) => /^[^*$]/.test(line)).join(" ");
}
export function lineOf({ bytes, start, end }: Pick<Request, "bytes" | "start" | "end">): string {
  return wordsOf(decode(bytes, start, end));
}

/** With the default tokens, each node owns the keys that begin with one letter. */
export function clusterOf(mode: Partial<ClusterMode> = {}, letters = "abc"): ClusterView {
  const nodes = [...letters].map((name) => (
    { name, host: name, port: 8101, rack: "rack", datacenter: "dc", tokens: [name.charCodeAt(0)] }
  ));
  const replicas = nodes.map(({ name }) => ({ name, up: true, legacy: false, send() {} }));
  const topology = buildTopology(1, nodes[0]!, nodes.slice(1));
  const whole: ClusterMode = { ids: nodes.map((_, i) => 10 + i), readsAtPrimaries: "everywhere", ...mode };
  return createClusterView(topology, replicas, protocol, replyMemory(), whole);
}

interface ReadPart {
  readonly line: string;
  readonly database: number;
  readonly hashes: readonly number[];
  readonly sink: ReplySink;
  readonly target: number;
}

export class FakeRouter implements LogRouter {
  canHandOver = true;
  hasPausedClients = false;
  readonly blockedReason = undefined;
  readonly keyspaceBlockedReason = "";
  nodeWithoutLocks: TopologyNode | undefined;
  spanningCount = 0;
  /** The keys of each transaction, in the order in which the transactions began. */
  readonly #keys = new Map<string, string[]>();
  /** The commands that were sent outside of transactions. */
  readonly unlocked: string[] = [];
  /** The parts of validated reads that have no reply yet. */
  readonly reads: ReadPart[] = [];
  /** Returns the error or failure for a command, if it is to have one. */
  refuse: (line: string, isStep: boolean) => string | Failure | undefined = () => undefined;
  #delayed: (() => void)[] | undefined;
  /** The replies of prepared commands, by log and transaction. */
  readonly #prepared = new Map<string, string>();

  get transactions(): string[] {
    return [...this.#keys.values()].map((keys) => keys.toSorted().join(" "));
  }
  /** Delays all replies to `submit`, until the returned function is called. */
  delay(): () => void {
    const delayed: (() => void)[] = this.#delayed = [];
    return () => {
      this.#delayed = undefined;
      for (const reply of delayed) reply();
    };
  }

  submit(log: number, command: ClientCommand, _level: Consistency, sink: LogRequestSink): undefined {
    const { step } = command;
    const line = lineOf(command);
    if (step === undefined) this.unlocked.push(line);
    else {
      const { transaction, keys } = step;
      this.#keys.set(transaction, [...this.#keys.get(transaction) ?? [], ...keys.map(({ key }) => key)]);
    }
    const id = `${log} ${step?.transaction}`;
    if (step?.kind === StepKind.Prepare) this.#prepared.set(id, replyTo(line));
    const outcome = this.refuse(line, step !== undefined) ??
      (step?.kind === StepKind.Finish ? this.#prepared.get(id)! : replyTo(line));
    const reply = () =>
      outcome instanceof Failure ? sink.failed(outcome) : sink.replied(encode(outcome), { epoch: 1, position: 1 });
    if (this.#delayed === undefined) reply();
    else this.#delayed.push(reply);
  }
  sendValidated(
    _log: number,
    part: Request,
    hashes: readonly number[],
    _: Consistency,
    sink: ReplySink,
    target: number,
  ) {
    this.reads.push({ line: lineOf(part), database: part.database, hashes, sink, target });
  }
  /** Answers the oldest part that reads `key` first. */
  answer(key: string, outcome: "valid" | "changed" | Failure = "valid"): void {
    const index = this.reads.findIndex(({ line }) => line.split(" ")[1] === key);
    if (index < 0) throw new Error(`no read of ${key} is in flight`);
    const { line, sink, target } = this.reads.splice(index, 1)[0]!;
    if (outcome instanceof Failure) sink.onFailure(target, outcome);
    else sink.onReply(target, outcome === "changed" ? CHANGED : Reply.of(encode(replyTo(line))));
  }

  findNodeWithoutLocks(): TopologyNode | undefined {
    return this.nodeWithoutLocks;
  }
  noteSpanning(): void {
    this.spanningCount++;
  }
  readonly isPausedAlone = () => false;
  readonly seemsUnavailable = () => false;
  readonly send = unused;
  readonly readsHere = unused;
  readonly beginLeasedRead = unused;
  readonly readsAtPrimary = unused;
  readonly awaitLatestWrites = unused;
  readonly cancel = unused;
  readonly allRollBack = unused;
  readonly pause = unused;
}

function unused(): never {
  throw new Error("atomic commands don't call this");
}

/** The reply of a datastore in which every key exists, and has its name in capitals as its value. */
function replyTo(line: string): string {
  const [name, ...args] = line.split(" ");
  if (name === "MULTI") {
    const commands = line.split(/ \d+ (?=[A-Z])/).slice(1);
    return `*${commands.length}\r\n${commands.map(replyTo).join("")}`;
  }
  if (name === "MGET") {
    return `*${args.length}\r\n${args.map((key) => `$${key.length}\r\n${key.toUpperCase()}\r\n`).join("")}`;
  }
  return name === "DEL" || name === "EXISTS" ? `:${args.length}\r\n` : "+OK\r\n";
}

export type TestClient = Client & {
  /** The contents of the replies since the last call. */
  take(): string;
};

export class FakeNode implements SpanParts {
  readonly router = new FakeRouter();
  readonly protocol = protocol;
  readonly clock = new SimClock();
  readonly logger = silentLogger;
  readonly random = new SeededRandom(1);
  readonly partitioner = new Partitioner((bytes, start) => bytes[start]!);
  readonly stats = new Stats();
  readonly advice = { add() {} };
  readonly databases = 16;
  readonly stepBytesMax = Infinity;
  readonly limitMs = () => 1000;
  readonly logsMessages = () => false;
  readonly publish = unused;
  readonly countReceivers = unused;
  readonly onFlush = unused;
  readonly replyBytesMax = Infinity;
  view = clusterOf();
  readonly cluster = () => this.view;
  readonly planner: Planner;
  readonly #queueParts = queueParts(protocol);
  readonly merged: Pool<MergedReply> = new Pool(
    () =>
      new MergedReply({
        protocol,
        pool: this.merged,
        memory: replyMemory(),
        replyBytesMax: Infinity,
        retries: this.#queueParts.retries,
      }),
    100,
  );

  constructor(isStrict = false) {
    const levels = { read: Consistency.Quorum, write: Consistency.Quorum };
    this.planner = new Planner(protocol, this.partitioner, levels, isStrict, () => "validation");
  }

  connect(): TestClient {
    const out = new CollectedOutput();
    return {
      ...clientView(protocol.createSession(true)),
      replies: new ReplyQueue(out, { onSpace() {} }, this.#queueParts),
      stats: this.stats,
      watchedKeys: undefined,
      receivedBytes: 0,
      end() {},
      take() {
        const { sent } = out;
        out.clear();
        return wordsOf(sent);
      },
    };
  }
  plan(request: Request, { session }: Client): Plan {
    const plan = new Plan();
    this.planner.plan(request, session, this.view, plan);
    return plan;
  }
  /** Ends the pause of a ring change, and lets its waiters notice that. */
  async resume(): Promise<void> {
    this.router.hasPausedClients = false;
    this.clock.advance(this.clock.nextInMs);
    await settled();
  }
}
