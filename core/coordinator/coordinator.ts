/**
 * Takes every request, and sends it where its plan says.
 *
 *     submit -> Planner.plan -> Log       LogRouter -> the primary, or this node's replica      -> ReplyQueue
 *                            -> One       Replica.execute or send                               -> ReplyQueue
 *                            -> Several   Replica.send -> ResponseHandler (leaderless)          -> ReplyQueue
 *                            -> Split     each part has its own plan -> MergedReply             -> ReplyQueue
 *                            -> Validate, Lock   atomic/: the same, as one atomic command       -> ReplyQueue
 *                            -> Span      spanning/: the primaries of several logs, with locks  -> ReplyQueue
 *                            -> EachLog, EachRack   to every primary or rack -> MergedReply     -> ReplyQueue
 *                            -> Latest    LatestRead: a rack that has the latest writes         -> ReplyQueue
 *                            -> Scan      ScanCall: the node that the cursor names              -> ReplyQueue
 *                            -> Notify    Protocol.answer, Replica.send -> MergedReply          -> ReplyQueue
 *                            -> Answer, Refuse   Protocol.answer, or a failure                  -> ReplyQueue
 *
 * Log is the default for a key with several replicas; core/replication/ carries such a request to its primary. Requests
 * that other nodes forward without a log come through here, too. Transactions and blocking commands go to the primary
 * of their keys (`Command.byPrimary`).
 *
 * Nothing here awaits: what has to wait continues in a callback. The plan and the response handlers are reused, and
 * keys are offsets.
 */
import { assert } from "../lib/assert.ts";
import { ByteWriter } from "../lib/bytes.ts";
import type { Clock } from "../system/clock.ts";
import { Consistency } from "../pipeline/consistency.ts";
import { describeClient, describeFlush, isFlush, swappedBy } from "../pipeline/flushes.ts";
import type { NodeView } from "../frontend/node_view.ts";
import { Pool } from "../lib/pool.ts";
import { After, type Protocol } from "../frontend/protocol.ts";
import { Failure, Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import { type ReplyBudget, ReplyBuffer } from "../pipeline/reply_buffer.ts";
import type { ReplyQueue, RetryingSink } from "../frontend/reply_queue.ts";
import { type Replica, SendFlags } from "../contracts/replica.ts";
import { Access, Request, Routing, Scope, Span } from "../pipeline/request.ts";
import type { Client, Permit, RequestSink } from "../frontend/request_sink.ts";
import type { PrivateCopies, ScriptContext } from "../contracts/spanning.ts";
import type { Stats } from "../stats/stats.ts";
import { WatchedKeys } from "../frontend/watched_keys.ts";
import { AtomicCommands } from "./atomic/atomic_commands.ts";
import { BlockedClient, type BlockedClientParts } from "./blocked_client.ts";
import { type ClusterView, isUnready, viewAtHome } from "./cluster_view.ts";
import { requestHandovers } from "./handover.ts";
import { HeldMessages } from "./held_messages.ts";
import { HomeCopies } from "./home_copies.ts";
import { flushHomes } from "./home_flush.ts";
import type { HomeRoutes, Route } from "./home_routes.ts";
import { waitForCopies } from "./copies_wait.ts";
import type { StateChanges } from "../contracts/cluster_state.ts";
import { StateRequests } from "./state_requests.ts";
import { DatacenterReads } from "./datacenter_reads.ts";
import { LatestRead, type Reader } from "./latest_read.ts";
import { tellAll } from "./datastore_messages.ts";
import { LogPrimary } from "./log_primary.ts";
import { LocalReader } from "./local_reader.ts";
import { commandOf } from "../replication/messages/batched_request.ts";
import { LogReply } from "../replication/requests/pending_request.ts";
import { countParts, MergedReply, type MergedReplyParts } from "./merged_reply.ts";
import { PeerQueries } from "./peer_queries.ts";
import { Action, Plan, type Planner } from "./planner.ts";
import { QueryReply, type SendPart } from "./query.ts";
import { ReadRetries, type RetryTimes } from "./read_retries.ts";
import { isOutOfOrder, type PipelineSampler, RequestOrder } from "./request_order.ts";
import type { RequestTracing } from "./request_tracing.ts";
import { WritesInFlight } from "./quorum/writes_in_flight.ts";
import { ResponseHandler, type ResponseHandlerParts } from "./response_handler.ts";
import { ScanCall, type SendStep } from "./scan.ts";
import { sendToAll } from "./send_to_all.ts";
import type { SpanParts } from "./spanning/ranges.ts";
import { SpanningPrimary } from "./spanning/spanning_primary.ts";
import { pass } from "./spanning/spanning_request.ts";
import { untilReady } from "./spanning/until_ready.ts";
import { beginSnapshots, locksAllKeys, runOnAllKeys, untilLockable } from "./spanning/whole_keyspace.ts";
import { type Relay, relayToAll } from "./subscriber_answers.ts";
import { countsApart, TransactionReply } from "./transaction_reply.ts";
import { TryParts, TryQueue } from "./spanning/try_queue.ts";
import { waitForSync } from "./sync_wait.ts";
import { UnloggedMessages } from "./unlogged_messages.ts";

/** Maximum number of idle objects in each pool. */
const POOL_MAX = 16 * 1024;
/** A scratch buffer that has grown above this is freed. */
const SCRATCH_BYTES_MAX = 64 * 1024;
const LOCAL_FIRST = [0, 1];
const SEVERAL_LOGS: readonly Action[] = [Action.Split, Action.Validate, Action.Lock, Action.EachLog];

export interface CoordinatorParts {
  readonly protocol: Protocol;
  readonly node: NodeView;
  readonly stats: Stats;
  /** The memory budget for replies that are buffered until other replies arrive. */
  readonly memory: ReplyBudget;
  /** The limit of a reply that is put together from those of several shards. */
  readonly replyBytesMax: number;
  readonly tracing: RequestTracing;
  /** The time limits for reads that are retried on other replicas. */
  readonly times?: RetryTimes;
  /** What the coordinator needs for shards with a replication log. */
  readonly logs?: Pick<SpanParts, "router" | "random" | "partitioner" | "limitMs" | "stepBytesMax" | "advice">;
  readonly sampler?: PipelineSampler | undefined;
  readonly privateCopies?: PrivateCopies | undefined;
  /** Called with each database of a client's SWAPDB. */
  onSwap?(database: number): void;
  readonly state?: StateChanges | undefined;
  /** Called when a replica has missed a write that others may have. */
  onMissedWrite(replica: Replica, failure: Failure): void;
}

export class Coordinator implements RequestSink {
  /** The cluster view with which new requests are planned. */
  cluster: ClusterView;
  /** Undefined while no key has a home, and in the coordinators for other datacenters. */
  homes: HomeRoutes | undefined = undefined;
  /** Requests by command id. */
  readonly commandCounts: Float64Array;
  readonly retries: ReadRetries;
  readonly writes: WritesInFlight = new WritesInFlight();
  /** Buffers for the reply queues of all connections. */
  readonly earlyReplies: Pool<ReplyBuffer>;
  readonly #parts: CoordinatorParts;
  readonly #planner: Planner;
  /** The coordinator for this node's own datacenter. */
  readonly #own: Coordinator;
  /** Those for the others by their names: for requests without merged keys, and with them. */
  readonly #remote = new Map<string, Coordinator>();
  readonly #mixed = new Map<string, Coordinator>();
  readonly #homeCopies: HomeCopies | undefined;
  readonly #handlers: Pool<ResponseHandler>;
  readonly #merged: Pool<MergedReply>;
  readonly #logs: SpanParts | undefined;
  readonly #localReader: LocalReader | undefined;
  readonly #datacenterReads: DatacenterReads | undefined;
  readonly #stateRequests: StateRequests | undefined;
  readonly #order: RequestOrder;
  readonly #held: HeldMessages;
  readonly #unlogged: UnloggedMessages;
  readonly #blockedParts: BlockedClientParts;
  readonly #scriptContext: ScriptContext | undefined;
  readonly #queries: PeerQueries | undefined;
  readonly #tries: TryParts | undefined;
  readonly #atomic: AtomicCommands | undefined;
  readonly #plan = new Plan();
  /** The plan of a part of a split request, while `#plan` is that of the whole. */
  readonly #partPlan = new Plan();
  readonly #part: Request;
  readonly #scratch = new ByteWriter(1024);
  readonly #reply = new Reply();
  /** Unix time in ms, and the tick in which it was read. */
  #wall = 0;
  #wallReadAt = NaN;

  constructor(cluster: ClusterView, planner: Planner, parts: CoordinatorParts, own?: Coordinator, usesMerged = true) {
    this.cluster = cluster;
    this.#own = own ?? this;
    this.#planner = planner;
    this.#parts = parts;
    const { protocol, stats, memory, replyBytesMax, times, onMissedWrite } = parts;
    this.commandCounts = own?.commandCounts ?? new Float64Array(protocol.commands.length);
    const retries = this.retries = own?.retries ?? new ReadRetries(protocol, stats, times);
    this.#handlers = new Pool(() => new ResponseHandler(handlerParts), POOL_MAX);
    const { writes } = this;
    const handlerParts: ResponseHandlerParts = { protocol, stats, memory, writes, onMissedWrite, pool: this.#handlers };
    this.#merged = new Pool(() => new MergedReply(mergedParts), POOL_MAX);
    const mergedParts: MergedReplyParts = { protocol, memory, replyBytesMax, retries, pool: this.#merged };
    this.earlyReplies = new Pool(() => new ReplyBuffer(memory), POOL_MAX);
    this.#part = new Request(protocol.commands[0]!);
    this.#order = new RequestOrder(protocol, planner, {
      sampler: parts.sampler,
      pubsub: parts.node.pubsub,
      homes: () => this.#own.homes,
    });
    this.#held = new HeldMessages(protocol, parts.node.pubsub, this.#merged, () => this.cluster);
    this.#unlogged = new UnloggedMessages(protocol, parts.node.pubsub);
    const { clock, logger } = parts.node;
    this.#blockedParts = { codec: protocol.blocking!, clock, findPrimary: this.#findPrimary };
    this.#queries = protocol.spanning && new PeerQueries(protocol.spanning, clock);
    this.#scriptContext = parts.logs && {
      clock,
      logger,
      tags: parts.logs.partitioner,
      away: () => this.#own.homes?.awayFrom(parts.logs!.router.home, usesMerged),
      hasOneRange: () => !this.cluster.partitioned,
      hasOneKeyspace: () => this.cluster.keyspace !== "private",
      refusesPrivateCopies: () =>
        parts.privateCopies === "refused" || (parts.privateCopies !== "allowed" && parts.node.ring.hasLegacyPeers),
      sendToAll: (request, onSuccess) => sendToAll(request, this.cluster, this.#logs!.router, onSuccess),
    };
    this.#logs = parts.logs && {
      ...parts.logs,
      protocol,
      clock,
      logger,
      stats,
      replyBytesMax,
      databases: parts.node.options.databases,
      cluster: () => this.cluster,
      countReceivers: (message) => this.#queries!.countReceivers(message, parts.node.pubsub, this.cluster),
      // This sends this node's tracking clients one invalidation, instead of one per cached key.
      onFlush: () => parts.node.tracking.emptied(),
      logsMessages: () => parts.node.pubsub.intake?.ordersWrites === true,
      holdAbroad: (messages) => parts.node.pubsub.intake!.holdAbroad(messages),
      publish: (message) => {
        parts.node.pubsub.publish(message);
        return relayToAll(message, this.#relay);
      },
    };
    this.#homeCopies = own === undefined ? this.#logs && new HomeCopies(this.#logs, planner) : own.#homeCopies;
    this.#tries = protocol.spanning && this.#logs &&
      new TryParts(this.#logs, planner, this.#scriptContext!, (plan) => this.#primaryOf(plan), {
        routes: () => this.#own.homes,
        copies: this.#homeCopies!,
        partsAt: ({ route, isMixed }) => this.#own.#at(route, isMixed).#tries!,
      });
    this.#atomic = this.#logs &&
      new AtomicCommands({ span: this.#logs, planner, send: this.#sendDeferred }, this.#merged);
    this.#datacenterReads = this.#logs && new DatacenterReads(this.#logs, planner);
    this.#stateRequests = this.#logs && parts.state && new StateRequests({
      state: parts.state,
      node: parts.node,
      router: this.#logs.router,
      cluster: () => this.cluster,
      submit: (request, client) => this.submit(request, client),
      submitLocally: (request, { replies }) => {
        this.commandCounts[request.command.id]!++;
        this.cluster.replicas[0]!.send(request, replies, replies.push(request.quiet));
      },
    });
    this.#localReader = this.#logs && new LocalReader(this.#logs, times?.tick);
  }

  /** Pooled objects: how many were made since the start, and how many are idle. */
  get pooled(): { readonly created: number; readonly idle: number } {
    const pools = [this.#handlers, this.#merged, this.earlyReplies];
    const sum = (value: (pool: typeof pools[number]) => number) =>
      pools.reduce((total, pool) => total + value(pool), 0);
    return { created: sum(({ created }) => created), idle: sum(({ idleCount }) => idleCount) };
  }

  /** Plans all later requests with this view. */
  useCluster(cluster: ClusterView): void {
    this.cluster = cluster;
    for (const [home, coordinator] of [...this.#remote, ...this.#mixed]) {
      coordinator.cluster = viewAtHome(cluster, home);
    }
  }
  #at(route: Route, isMixed = false): Coordinator {
    if (route === undefined) return this;
    const known = isMixed ? this.#mixed : this.#remote;
    let coordinator = known.get(route);
    if (coordinator === undefined) {
      const logs = { ...this.#parts.logs!, router: this.#parts.logs!.router.to!(route, isMixed) };
      coordinator = new Coordinator(
        viewAtHome(this.cluster, route),
        this.#planner,
        { ...this.#parts, logs },
        this,
        isMixed,
      );
      known.set(route, coordinator);
    }
    return coordinator;
  }

  mustWait(request: Request, client: Client): boolean {
    return this.#order.mustWait(request, client, this.cluster);
  }
  awaitsPeers(request: Request, client: Client): boolean {
    // Even with a single shard, a script's text tells whether it counts the subscribers of other nodes.
    const { logs, topology } = this.cluster;
    const needsScripts = request.command.scripts !== undefined &&
      ((logs.length > 0 && topology.nodes.length > 1) || this.#knowsScripts(request));

    if (needsScripts && this.#queries?.awaitsScripts(request, client, this.cluster, this.homes !== undefined)) {
      return true;
    }
    return this.#unlogged.awaitsEarlier(request, client, this.cluster);
  }
  awaitsDatacenters(request: Request, client: Client, isFollowed: boolean): boolean | Failure {
    return this.#datacenterReads?.awaits(request, client, isFollowed, this.cluster) ?? false;
  }
  awaitsHomes(request: Request, client: Client, isFollowed: boolean): boolean | Failure {
    return this.homes !== undefined && this.#homeCopies!.awaits(request, client, isFollowed, this.homes);
  }
  awaitsTurn(request: Request, client: Client): boolean | Failure | Permit {
    return this.#stateRequests?.awaits(request, client) ?? false;
  }
  fail(request: Request, client: Client, failure: Failure): void {
    this.commandCounts[request.command.id]!++;
    if (client.session.localOnly) this.#answer(request, client, this.cluster, failure);
    else refuse(request, client, failure, client.replies, client.replies.push(request.quiet));
  }

  submit(received: Request, client: Client): void {
    if (this.homes !== undefined && this.#submitToHomes(received, client, this.homes)) return;
    this.commandCounts[received.command.id]!++;
    const { tracing } = this.#parts;
    const request = received.command.scripts === undefined ? received : this.#withScript(received, client);
    const isTraced = request.scope === Scope.Ring && --tracing.countdown === 0;
    const cluster = isTraced ? tracing.begin(request, client, this.cluster) : this.cluster;
    const plan = this.#plan;
    const { replies } = client;
    replies.order.isExclusive = request.command.spans === Span.Nodes && cluster.topology.nodes.length > 1;
    if (cluster.logs.length > 0 || request.command.access === Access.Write) {
      this.#order.begin(request, client, cluster, this.#own !== this);
    }
    if (replies.order.tries !== undefined) {
      return replies.order.tries.add(request, replies, replies.push(request.quiet));
    }
    if (request.command.publishesTo !== undefined && this.#held.take(request, client)) return;
    this.#planner.plan(request, client.session, cluster, plan);
    if (
      request.command.routing === Routing.AllNodes && plan.action !== Action.Answer && plan.action !== Action.Refuse
    ) {
      const [planner, { session }] = [this.#planner, client];
      if (isFlush(request.command)) this.#recordFlush(request, client);
      if (plan.action !== Action.Span && this.#logs && locksAllKeys(this.#logs, planner, request, session)) {
        return void this.#withAllKeys(request, replies, (parts, copy) => runOnAllKeys(parts, planner, copy, session));
      }
    }
    switch (plan.action) {
      case Action.Answer:
        if (request.command.publishesTo !== undefined && this.#mayHearItself(client)) {
          return this.#notify(request, client, plan);
        }
        return request.command.subscribes || request.command.changesUsers
          ? this.#answerWhenKnown(request, client, cluster)
          : this.#askOrAnswer(request, client, cluster);
      case Action.Notify:
        return this.#notify(request, client, plan);
      case Action.Split:
        return this.#split(request, client, cluster, plan);
      case Action.Validate:
        return this.#order.sent(request, plan, replies, this.#atomic!.validate(request, client, plan));
      case Action.Lock:
        return this.#atomic!.lock(request, client, plan);
      case Action.EachLog:
        return this.#sendToEachLog(request, cluster, replies, plan);
      case Action.EachRack:
        return this.#sendToEachRack(request, replies, plan);
      case Action.Scan: {
        const { level } = plan;
        if (this.#logs?.protocol.spanning?.beginsSnapshot(request)) {
          return void this.#withAllKeys(request, replies, (parts, copy) => beginSnapshots(parts, copy, level));
        }
        const number = replies.push(request.quiet);
        this.#scan(request, plan, replies, number);
        return this.#order.sent(request, plan, replies, number);
      }
      case Action.Refuse:
        return refuse(request, client, plan.failure, replies, replies.push(request.quiet));
      default: {
        if (request.command.byPrimary === "block") return this.#block(request, client, this.#primaryOf(plan));
        const isDeferred = cluster.partitioned && request.command.access === Access.Write &&
          replies.order.routeWrite(plan.owner);
        if (isDeferred) this.#atomic?.deferWrites(request, client);
        const { deferred } = replies.order.current;
        if (request.command.isBrief === true && deferred === undefined && this.#runAtOnce(request, plan, replies)) {
          return;
        }
        const number = replies.push(request.quiet);
        if (isTried(plan)) return TryQueue.begin(this.#tries!, client, request, replies, number);
        if (request.command.byPrimary !== undefined || plan.action === Action.Span) {
          this.#sendToPrimary(request, client, plan, replies, number);
        } else if (deferred === undefined) this.#send(request, plan, replies, number);
        else deferred.add(request, plan.owner, number);
        // A datastore in memory has replied by now.
        if (replies.count > 0 && cluster.logs.length > 0) this.#order.sent(request, plan, replies, number);
        return;
      }
    }
  }

  /** Returns false if the request is for this datacenter alone. */
  #submitToHomes(request: Request, client: Client, homes: HomeRoutes): boolean {
    const routes = homes.splitRoutesOf(request, client);
    if (routes !== undefined) return (this.#splitByHome(request, client, routes), true);
    const route = homes.flushRoutesOf(request, client) ?? homes.take(request, client);
    if (route === undefined) return false;
    if (route instanceof Failure) this.fail(request, client, route);
    else if (typeof route !== "string") this.#flushHomes(request, client, route);
    else if (client.replies.order.mixedRoute !== route || !homes.usesKeys(request, client)) {
      this.#at(route).submit(request, client);
    } else this.#homeCopies!.submitMixed(request, client, route, () => this.#at(route, true).submit(request, client));
    return true;
  }
  #flushHomes(borrowed: Request, client: Client, routes: readonly Route[]): void {
    const homes = routes.map((route) => this.#at(route, true).#logs!);
    this.commandCounts[borrowed.command.id]!++;
    this.#recordFlush(borrowed, client);
    client.replies.order.beginWrite();
    const flush = (own: SpanParts, request: Request) => flushHomes(own, homes, this.#planner, request, client.session);
    void this.#withAllKeys(borrowed, client.replies, flush);
  }

  #recordFlush(request: Request, { remote, session }: Client): void {
    const { command, database, scope } = request;
    if (scope !== Scope.Ring) return;
    const text = `received ${describeFlush(command, database)}`;
    this.#parts.node.eventLog.record("flush", text, describeClient(remote, session));
    for (const swapped of swappedBy(request)) this.#parts.onSwap?.(swapped);
  }

  /** Returns the form in which a script request is sent, adapted to the client's user and to a sharded keyspace. */
  #withScript(received: Request, { session, replies }: Client): Request {
    const { users, spanning } = this.#parts.protocol;
    const watcher = users?.announce(received, session);
    if (watcher !== undefined) replies.watch(watcher);
    const request = users?.forUser(received, session, this.#parts.node) ?? received;
    if (spanning === undefined || request.scope !== Scope.Ring || this.#scriptContext === undefined) return request;
    if (this.#knowsScripts(request)) return spanning.forAnyOwner(request, session, this.#scriptContext);
    return this.cluster.logs.length > 0 ? spanning.forAnyPrimary(request, session) : request;
  }

  /** True if this node needs the text of the request's scripts, to tell which keys they use. */
  #knowsScripts(request: Request): boolean {
    return this.cluster.partitioned || this.#planner.needsGuard?.(request) === true;
  }

  /** Lets the local datastore execute a brief request. Returns false if it can't. */
  #runAtOnce(request: Request, plan: Plan, replies: ReplyQueue): boolean {
    const { action, replicas, candidates } = plan;
    const isNext = replies.count === 0;
    if (request.quiet !== 0 || (action === Action.Log && (!isNext || replies.framed))) return false;
    let outcome: Reply | Failure | undefined;
    if (action === Action.Log) outcome = this.#localReader!.readAtOnce(request, plan);
    else if (action === Action.One && candidates.length === 1) outcome = replicas[candidates[0]!]!.execute?.(request);
    if (outcome === undefined) return false;
    if (outcome instanceof Failure) replies.onFailure(replies.push(), outcome);
    else if (isNext) replies.replyAtOnce(outcome);
    else replies.onReply(replies.push(), outcome);
    return true;
  }

  /** Sends a request to one or several replicas. `sink` gets one reply, for `target`. */
  #send(request: Request, plan: Plan, sink: RetryingSink, target: number): void {
    const { replicas, flags } = plan;
    if (plan.action === Action.Log) return this.#sendToLog(request, plan, sink, target);
    if (plan.action === Action.Latest) return this.#sendLatest(request, plan.level, plan.readers, sink, target);
    if (plan.action === Action.One) {
      const { candidates, first } = plan;
      if (candidates.length > 1) sink.setRetry(target, this.retries.add(request, candidates, first, replicas));
      return replicas[candidates[first]!]!.send(request, sink, target, flags);
    }
    const { several } = plan;
    const { count, nodes } = several;
    const { stats } = this.#parts;
    stats.remote_peer_failover_requests += several.failovers;
    stats.remote_peer_unreachable_requests += several.unreachable;
    const handler = this.#handlers.acquire();
    handler.begin(several, replicas, request.command, sink, target, plan.awaitsLocal);
    const { expiresFrom } = request.command;
    if (expiresFrom !== undefined && request.argCount >= expiresFrom) return this.#sendExpiring(request, plan, handler);
    for (let i = 0; i < count; i++) replicas[nodes[i]!]!.send(request, handler, i, flags | several.flags[i]!);
  }

  readonly #sendDeferred = (request: Request, { session, replies }: Client, number: number): void => {
    const plan = this.#plan;
    const owner = this.#planner.replicaSetOf(request, request.keyArg, this.cluster);
    this.#planner.planPart(request, owner, session, this.cluster, plan);
    if (plan.action === Action.Refuse) replies.onFailure(number, plan.failure);
    else this.#send(request, plan, replies, number);
  };

  /** A read at `dc_one` uses the replica of this node, if it has one. Other requests go to the primary. */
  #sendToLog(request: Request, plan: Plan, sink: RetryingSink, target: number): void {
    const { router, protocol } = this.#logs!;
    const { log, level } = plan;
    if (!isOutOfOrder(request, level)) return router.send(log, request, level, sink, target);
    // A long script in the embedded engine has to be announced to the peers, which only the log can do.
    const mayPause = request.command.scripts === "run" && router.allRollBack();
    const candidates = mayPause ? undefined : this.#localReader!.candidatesOf(plan);
    if (candidates === undefined) {
      if (router.readsAtPrimary(log)) return router.send(log, request, level, sink, target);
      // Another replica answers, or this one as soon as it has the latest write.
      return void router.submit(log, commandOf(request), level, new LogReply(protocol, sink, target));
    }
    sink.setRetry(target, this.retries.add(request, LOCAL_FIRST, 0, candidates));
    candidates[0]!.send(request, sink, target);
  }

  /**
   * Sends a write with absolute expiry times from this node's clock, so that the key expires at the same moment on all
   * replicas, even if the write arrives late.
   */
  #sendExpiring(request: Request, { replicas, several, flags }: Plan, sink: ReplySink): void {
    const expiry = this.#parts.protocol.expiry!;
    const now = this.#wallTime();
    const write = expiry.withAbsoluteTimes(request, now);
    for (let i = 0; i < several.count; i++) {
      const replica = replicas[several.nodes[i]!]!;
      // C Dynomite passes requests to its datastore unchanged, which may be too old for absolute times.
      const sent = replica.legacy === true ? expiry.withRelativeTimes(request, now) : write;
      replica.send(sent, sink, i, flags | several.flags[i]!);
    }
  }

  /** Reads the wall clock once per tick, because a read costs a third as much as converting the expiry times. */
  #wallTime(): number {
    const { node, times } = this.#parts;
    const tick = times?.tick.now ?? NaN;
    if (tick !== this.#wallReadAt) this.#wall = Math.floor(node.clock.wall());
    this.#wallReadAt = tick;
    return this.#wall;
  }

  #askOrAnswer(request: Request, client: Client, cluster: ClusterView): void {
    if (request.command.asksDatastores === true && this.#ask(request, client, cluster)) return;
    this.#answer(request, client, cluster);
  }
  /** Answers a request on this node, in its turn. A transaction that it executes fails with `failure`, if given. */
  #answer(request: Request, client: Client, cluster: ClusterView, failure?: Failure): void {
    const { protocol, node } = this.#parts;
    const { replies } = client;
    // In a transaction only the answer shows how the request is counted.
    const isNext = replies.count === 0 && !replies.framed && !client.session.localOnly;
    const out = isNext ? replies.out : this.#scratch;
    if (!isNext) out.clear();
    const start = out.length;
    // Reading the clock would take longer than a brief command.
    const clock: Clock | undefined = !isNext || request.command.untimed ? undefined : node.clock;
    const since = clock?.now() ?? 0;
    const after = protocol.answer(request, client, node, out);
    if (after === After.Execute) return this.#execute(request, client, cluster, failure);
    if (isNext) {
      replies.answered(start, ((clock?.now() ?? 0) - since) * 1000);
      replies.out.scheduleFlush();
    } else {
      const number = after === After.Queued ? replies.pushQueued() : replies.push();
      const kind = protocol.isError(out.bytes, 0, out.length) ? ReplyKind.Error : ReplyKind.Value;
      replies.onReply(number, this.#reply.set(out.bytes, 0, out.length, kind));
      this.#shrinkScratch();
    }
    if (after === After.Close || after === After.Drop) client.end(after);
  }

  /** Executes the client's transaction, which is planned like a request with all of its keys. */
  #execute(request: Request, client: Client, cluster: ClusterView, failure?: Failure): void {
    const { protocol, node } = this.#parts;
    const { replies, session } = client;
    const transaction = protocol.transactions!.take(session);
    const whole = transaction.request;
    whole.copyOrigin(request);
    replies.order.beginWrite();
    replies.order.isExclusive = transaction.hasOwnReplies && !countsApart(transaction, node);
    whole.isRecorded = replies.order.records(whole.command.access === Access.Write);
    const number = replies.push(request.quiet, transaction.text);
    const sink = new TransactionReply(transaction, protocol, client, node, number, this.#relay);
    if (transaction.messages.length > 0) sink.countReceivers(this.#logs!.countReceivers);
    client.queuedBytes = 0;
    // A client that sends a whole transaction at once gets all replies at once, as from Redis.
    if (replies.count === 1) replies.out.delayFlush();
    const isLocal = transaction.isLocal && client.watchedKeys === undefined;
    if (isLocal && failure === undefined) return void sink.finish(undefined);
    const plan = this.#plan;
    if (failure === undefined) this.#planner.plan(whole, session, cluster, plan);
    else plan.refuse(failure);
    if (isTried(plan)) return TryQueue.begin(this.#tries!, client, whole, sink, 0);
    if (plan.action === Action.Refuse) refuse(whole, client, plan.failure, sink, 0);
    else this.#sendToPrimary(whole, client, plan, sink, 0);
    if (cluster.partitioned) replies.order.routeWrite(plan.owner);
    this.#order.sent(whole, plan, replies, number);
  }

  /** The replica that executes a request with `Command.byPrimary`. */
  #primaryOf({ action, replicas, candidates, first, log, level }: Plan): Replica {
    if (action === Action.Log) return new LogPrimary(this.#logs!, log, level);
    if (action === Action.Span) return new SpanningPrimary(this.#logs!, level);
    assert(action === Action.One, "a key has one primary");
    return replicas[candidates[first]!]!;
  }

  #block(request: Request, client: Client, primary: Replica): void {
    // A forwarded request is moved by its own coordinator when the ring changes.
    const isOwnClient = request.scope === Scope.Ring;
    client.replies.block(request, isOwnClient ? new BlockedClient(this.#blockedParts, client, primary) : primary);
  }
  /** Plans a blocked request again after a change of the ring, or of a home. */
  readonly #findPrimary = (request: Request, client: Client): Replica | Failure => {
    const route = this.#own.homes?.routeOf(request, client);
    if (route instanceof Failure) return route;
    const plan = new Plan();
    this.#planner.plan(request, client.session, this.cluster, plan);
    return plan.action === Action.Refuse ? plan.failure : this.#own.#at(route, true).#primaryOf(plan);
  };

  /** Sends a WATCH, a transaction or a request for several logs. The first two use the link for watched keys. */
  #sendToPrimary(request: Request, client: Client, plan: Plan, sink: ReplySink, target: number): void {
    const primary = this.#primaryOf(plan);
    const { watchedKeys } = client;
    const spans = plan.action === Action.Span || (plan.keys.count > 0 && watchedKeys?.reaches(primary) === false);
    const runsAtCoordinator = plan.action === Action.Span && plan.runsAtCoordinator;
    // The watched keys can be in different shards than the transaction's keys.
    const maySpan = plan.action === Action.Span ||
      (watchedKeys !== undefined && request.command.byPrimary === "transaction" && this.cluster.logs.length > 0);
    const mustWait = ((spans || maySpan) && client.replies.hasEarlier) ||
      (spans && isUnready(this.cluster, runsAtCoordinator));
    if (mustWait && request.scope === Scope.Ring) {
      return void this.#sendWhenReady(request.copy(), { spans, runsAtCoordinator }, client, sink, target);
    }
    if (request.command.byPrimary === "watch") {
      return (client.watchedKeys ??= new WatchedKeys()).add(request, primary, sink, target);
    }
    // The primaries don't know that later requests follow this one.
    if (maySpan) client.replies.order.isExclusive = true;
    if (request.command.byPrimary === undefined) return primary.send(request, sink, target);
    if (watchedKeys === undefined) return primary.send(request, sink, target, plan.flags);
    client.watchedKeys = undefined;
    // Without keys of its own a transaction goes where the watched keys are.
    watchedKeys.execute(request, plan.keys.count === 0 ? undefined : primary, sink, target);
  }
  async #sendWhenReady(
    request: Request,
    { spans, runsAtCoordinator }: { readonly spans: boolean; readonly runsAtCoordinator: boolean },
    client: Client,
    sink: ReplySink,
    target: number,
  ): Promise<void> {
    const { replies, replies: { order } } = client;
    order.isExclusive = true;
    // The transaction's steps would overtake earlier requests that a primary has refused.
    if (replies.hasEarlier) await replies.untilOnlyNewest();
    order.awaitsCluster = spans && isUnready(this.cluster, runsAtCoordinator);
    const failure = order.awaitsCluster ? await untilReady(this.#logs!, runsAtCoordinator) : undefined;
    order.awaitsCluster = false;
    const plan = new Plan();
    if (failure === undefined) this.#planner.plan(request, client.session, this.cluster, plan);
    else plan.refuse(failure);
    // The request has its place among the replies, so it stays a transaction even if there is a cheaper way by now.
    if (SEVERAL_LOGS.includes(plan.action)) [plan.action, plan.runsAtCoordinator] = [Action.Span, runsAtCoordinator];
    if (plan.action === Action.Refuse) refuse(request, client, plan.failure, sink, target);
    else this.#sendToPrimary(request, client, plan, sink, target);
  }

  /**
   * Answers once the other nodes know what the client subscribes to or caches, so that it misses no later message. A
   * change of users waits in the same way.
   */
  #answerWhenKnown(request: Request, client: Client, cluster: ClusterView): void {
    const { node } = this.#parts;
    const { replies } = client;
    const barrier = replies.pushBarrier();
    this.#askOrAnswer(request, client, cluster);
    const whenKnown = () => node.keyChanges.whenReady(replies, barrier);
    if (request.command.changesUsers) node.settings.users.whenKnown(replies, barrier);
    else if (node.pubsub.intake === undefined) whenKnown();
    else node.pubsub.intake.whenListening(whenKnown);
  }

  /** Sends a request about subscribers to the other nodes that may have some. Returns how many. */
  readonly #relay: Relay = (request, sink, target) => {
    const concerned = this.cluster.replicas.filter((replica) => replica.wants?.(request));
    for (const replica of concerned) replica.send(request, sink, target, SendFlags.Subscribers);
    return concerned.length;
  };

  #mayHearItself(client: Client): boolean {
    return !client.session.localOnly && this.#parts.node.pubsub.isSubscriber(client);
  }
  /** Answers a request about subscribers together with the other nodes that have some. */
  #notify(request: Request, client: Client, { replicas, several }: Plan): void {
    const { protocol, node } = this.#parts;
    const { replies } = client;
    const out = this.#scratch;
    out.clear();
    // A client that subscribes to its own message gets the reply first, as since Redis 7.2.
    replies.order.beginMessage();
    const number = replies.push(request.quiet);
    protocol.answer(request, client, node, out);
    if (out.length > 0 && protocol.isError(out.bytes, 0, out.length)) {
      return void replies.onReply(number, this.#reply.set(out.bytes, 0, out.length, ReplyKind.Error));
    }
    const merged = this.#merged.acquire();
    merged.beginOptional(replies, number, request, several.count + 1);
    merged.onReply(0, this.#reply.set(out.bytes, 0, out.length, ReplyKind.Value));
    this.#shrinkScratch();
    for (let i = 0; i < several.count; i++) {
      replicas[several.nodes[i]!]!.send(request, merged, i + 1, several.flags[i]);
    }
  }

  /** Asks the datastores what the answer to a request depends on. Returns false if it depends on nothing. */
  #ask(request: Request, client: Client, cluster: ClusterView): boolean {
    const { protocol, node } = this.#parts;
    if (protocol.handover?.isRequest(request)) return requestHandovers(request, client, cluster.logs, this.#logs);
    if (request.command.awaitsCopies === true) {
      const sync = client.session.localOnly ? undefined : protocol.copiesWait?.readSync(request, node);
      if (sync === undefined) return waitForCopies(request, client, cluster.logs, this.#logs);
      waitForSync(request, sync, client, { node, router: this.#logs?.router, cluster: () => this.cluster });
      return true;
    }
    const query = protocol.ask?.(request, client, node);
    if (query === undefined) return false;
    const { replies, session } = client;
    if (query.relayed !== undefined && request.scope === Scope.Ring) tellAll(query.relayed, cluster, replies);
    const origin = new Request(request.command);
    origin.copyOrigin(request);
    const plan = this.#plan;
    const send: SendPart = ({ request: asked, isLocal, keyArg }, sink, part) => {
      asked.copyOrigin(origin);
      const owner = keyArg && origin.scope === Scope.Ring &&
        this.#planner.replicaSetOf(asked, keyArg, cluster).nearest[0];
      if (owner) return cluster.replicas[owner]!.send(asked, sink, part, SendFlags.None);
      if (isLocal) asked.scope = Scope.Node;
      this.#planner.plan(asked, session, cluster, plan);
      const { replicas, candidates, first, flags, readers } = plan;
      if (plan.action === Action.One) replicas[candidates[first]!]!.send(asked, sink, part, flags);
      else if (plan.action === Action.Scan) this.#scan(asked, plan, sink, part);
      // Use `dc_one`, because INFO must work without a quorum.
      else if (plan.action === Action.Latest) this.#sendLatest(asked, Consistency.One, readers, sink, part);
      else sink.onFailure(part, plan.failure);
    };
    const number = replies.push(request.quiet);
    new QueryReply(query, protocol, replies, number, send).begin();
    if (request.command.spans === Span.Keys && cluster.logs.length > 0) this.#order.sentToRack(replies, number);
    return true;
  }

  /** Sends a part to each shard in each datacenter. `routes` has an element for each key. */
  #splitByHome(request: Request, client: Client, routes: readonly (Route | Failure)[]): void {
    const failure = routes.find((route) => route instanceof Failure);
    if (failure !== undefined) return this.fail(request, client, failure);
    const [{ cluster }, plan] = [this, this.#plan];
    const { keys, replicaSets } = plan;
    this.commandCounts[request.command.id]!++;
    this.#order.begin(request, client, cluster);
    keys.clear();
    this.#parts.protocol.findKeys(request, keys);
    if (plan.partOf.length < keys.count) plan.partOf = new Int32Array(keys.args.length);
    replicaSets.length = 0;
    const senders: Coordinator[] = [];
    for (let i = 0; i < keys.count; i++) {
      const [owner, sender] = [
        this.#planner.replicaSetOf(request, keys.args[i]!, cluster),
        this.#at(routes[i] as Route),
      ];
      const part = replicaSets.findIndex((other, part) => other === owner && senders[part] === sender);
      plan.partOf[i] = part < 0 ? replicaSets.push(owner) - 1 : part;
      senders[plan.partOf[i]!] = sender;
    }
    this.#split(request, client, cluster, plan, senders);
  }
  /** Sends each group of keys to its own replicas. */
  #split(request: Request, client: Client, cluster: ClusterView, plan: Plan, senders?: readonly Coordinator[]): void {
    const { replies, session, stats } = client;
    const { protocol } = this.#parts;
    const { keys, partOf, replicaSets } = plan;
    countParts(request, replicaSets.length, stats);
    const merged = this.#merged.acquire();
    const number = replies.push(request.quiet);
    merged.begin(replies, number, request, plan);
    const part = this.#part;
    const partPlan = this.#partPlan;
    const out = this.#scratch;
    for (let i = 0; i < replicaSets.length; i++) {
      out.clear();
      protocol.split.writePart(request, keys, partOf, i, part, out);
      part.bytes = out.bytes;
      part.copyOrigin(request);
      this.#planner.planPart(part, replicaSets[i]!, session, cluster, partPlan);
      if (partPlan.action === Action.Refuse) merged.onFailure(i, partPlan.failure);
      else (senders?.[i] ?? this).#send(part, partPlan, merged, i);
    }
    this.#order.sent(request, partPlan, replies, number);
    this.#shrinkScratch();
  }

  #sendToEachLog(request: Request, { logs }: ClusterView, replies: ReplyQueue, plan: Plan): void {
    const number = replies.push(request.quiet);
    const merged = this.#merged.acquire();
    merged.beginAll(replies, number, request, logs.length);
    for (let i = 0; i < logs.length; i++) this.#logs!.router.send(logs[i]!, request, plan.level, merged, i);
    this.#order.sent(request, plan, replies, number);
  }
  /** What a cross-shard request needs that has no client. */
  get spanParts(): SpanParts | undefined {
    return this.#logs;
  }
  /** Answers a request that locks all keys. `run` gets a copy of it, once no other request of the client is pending. */
  async #withAllKeys(
    borrowed: Request,
    replies: ReplyQueue,
    run: (parts: SpanParts, request: Request) => Promise<Reply | Failure>,
  ): Promise<void> {
    const [request, number, { order }] = [borrowed.copy(), replies.push(borrowed.quiet), replies];
    order.isExclusive = true;
    if (replies.hasEarlier) await replies.untilOnlyNewest();
    order.awaitsCluster = this.cluster.logs.length === 0;
    const failure = await untilLockable(this.#logs!);
    order.awaitsCluster = false;
    pass(failure ?? await run(this.#logs!, request), replies, number);
  }

  #sendToEachRack(request: Request, replies: ReplyQueue, { replicas, several, flags }: Plan): void {
    const { count, nodes } = several;
    const merged = this.#merged.acquire();
    merged.beginAll(replies, replies.push(request.quiet), request, count);
    for (let i = 0; i < count; i++) replicas[nodes[i]!]!.send(request, merged, i, flags);
  }

  /** Sends a SCAN to the node that its cursor names. */
  #scan(request: Request, { scan, awaitsLatest, level, replicas }: Plan, sink: ReplySink, target: number): void {
    const send: SendStep = (part, node, call) => {
      const replica = replicas[node]!;
      if (awaitsLatest) this.#sendLatest(part, level, [{ replica, nodes: [node] }], call, 0);
      else replica.send(part, call, 0, SendFlags.None);
    };
    new ScanCall(this.#parts.protocol.scan!, request, scan, send, sink, target).send();
  }
  #sendLatest(request: Request, level: Consistency, readers: readonly Reader[], sink: ReplySink, target: number): void {
    new LatestRead(this.#logs!.router, request, level, readers, sink, target).send();
  }

  #shrinkScratch(): void {
    if (this.#scratch.bytes.length > SCRATCH_BYTES_MAX) this.#scratch.bytes = new Uint8Array(1024);
  }
}

function isTried({ action, runsAtCoordinator, keys }: Plan): boolean {
  return action === Action.Span && runsAtCoordinator && keys.hasScript;
}

function refuse({ command }: Request, client: Client, failure: Failure, sink: ReplySink, target: number): void {
  if (command.byPrimary === "watch") (client.watchedKeys ??= new WatchedKeys()).fail(failure);
  else if (command.byPrimary === "transaction") client.unwatch();
  sink.onFailure(target, failure);
}
