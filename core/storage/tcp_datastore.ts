/** A Redis or Memcached server as the local datastore, over TCP or a unix socket. */
import { ShardSubscriptions } from "./shard_subscriptions.ts";
import type { Clock } from "../system/clock.ts";
import { ChangeKind, type CursorPeers, type DataStore, type SnapshotService } from "../contracts/datastore.ts";
import type { ExpiryCodec, ServerTimes } from "../contracts/expiry_codec.ts";
import type { ServerSyncControl } from "../contracts/server_sync.ts";
import { Throttled } from "../net/backpressure.ts";
import {
  DATASTORE_IDLE_MS,
  type Link,
  type LinkKind,
  type SessionEnd,
  type UpstreamParts,
  type UpstreamPoolOptions,
} from "../net/upstream_options.ts";
import { UpstreamPool } from "../net/upstream_pool.ts";
import type { Credentials, Protocol } from "../frontend/protocol.ts";
import { Failure, Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import { HopStats } from "../stats/hop_stats.ts";
import { DatastoreStats } from "../stats/upstream_stats.ts";
import type { LogDatastore } from "../effects/replica_datastore.ts";
import { ServerClock } from "./server_clock.ts";
import { patienceFor, type ServerWork } from "./server_work.ts";
import { MessageOrder } from "./message_order.ts";
import { DatastoreSubscription, type SubscriptionOptions } from "./datastore_subscription.ts";

/** What replicas use of the datastore that they are stored in. */
export interface ServerHost extends UpstreamPoolOptions {
  readonly stats: DatastoreStats;
  readonly hop: HopStats;
  /** When the server has sent something over another connection, monotonic ms. */
  heardAt(): number;
  /** What the server has to do for the other connections. */
  readonly otherWork: Readonly<ServerWork>;
  /**
   * Sends a request over a connection for clients; with `isBrief`, over one that is closed afterwards. Returns the
   * reply, copied; undefined after a failure.
   */
  ask(request: Request, isBrief?: boolean): Promise<Reply | undefined>;
  /** See `DatastoreStatus.askCpuMs`. */
  readonly askCpuMs?: () => Promise<number | undefined>;
}
export interface ServerReplicas extends LogDatastore {
  readonly isStarted: boolean;
  /** Deletes the journal, which no longer matches the data. Undefined if there is none. */
  readonly deleteRequest?: Request | undefined;
  /** Undefined for a cache. */
  readonly syncs?: ServerSyncControl;
  /** What a request counts as; undefined if it is brief. */
  workOf?(request: Request): keyof ServerWork | undefined;
  /** A client has changed settings of the server. */
  onSettings?(): void;
  close(): Promise<void>;
}
export interface ReplicationOptions {
  /** Takes note of the code that a request loads (SCRIPT LOAD), or removes. */
  readonly scripts?: { learn(request: Request): void };
  open(host: ServerHost): ServerReplicas;
}

/** Translates scan cursors, so that a server never receives a cursor that another process issued. */
export interface CursorTags extends CursorPeers {
  /**
   * Takes a request with `Command.cursorArg`. Returns it for the server, and a sink that adapts the reply for `sink`.
   */
  adapt(request: Request, sink: ReplySink): readonly [Request, ReplySink];
  /** Invalidates earlier cursors, because the server may have restarted. */
  renew(): void;
}

/** How long startup waits for the server to report whether it runs in cluster mode. */
const CLUSTER_QUERY_MS = 1_000;
/** Delay before an unused journal is deleted. It lets the node learn whether its peers use ordered replication. */
const FORGET_MS = 10_000;

export class TcpDataStore extends UpstreamPool implements DataStore {
  declare readonly stats: DatastoreStats;
  readonly #clock: Clock;
  readonly #protocol: Pick<Protocol, "server">;
  readonly #expiry: ExpiryCodec | undefined;
  /** True once the protocol's initial queries have been sent to the server. */
  #isKnown = false;
  /**
   * True once the server was asked whether it supports absolute expiry times. Until it confirms, it gets relative
   * times.
   */
  #hasAsked = false;
  #convertsTimes: boolean;
  readonly #serverClock: ServerClock;
  #isMeasuring = false;

  sessions = 0;
  onMessage: ((message: Request, isUnlogged?: boolean) => void) | undefined;
  onMessagesLost: (() => void) | undefined;
  readonly shardListener: ShardSubscriptions | undefined;
  onChanges: ((changes: Request) => void) | undefined;
  snapshots: SnapshotService | undefined;
  cursors: CursorTags | undefined;
  readonly reportChanges: ((isWanted: boolean) => void) | undefined;
  #changes: DatastoreSubscription | undefined;
  readonly #preconnects: boolean;
  readonly #unwatch: Request | undefined;
  readonly #subscription: DatastoreSubscription | undefined;
  readonly logDatastore: ServerReplicas | undefined;
  readonly #scripts: ReplicationOptions["scripts"];
  #cancelForget: (() => void) | undefined;
  readonly #work: ServerWork = { slowCalls: 0, linearCalls: 0 };
  readonly #timeoutMs: number;
  /** The next request has been through `intercept`. */
  #isResending = false;

  /**
   * `name` comes from the configuration. Pass `subscription` for a datastore that publishes messages, and `replication`
   * for a datastore that supports ordered replication.
   */
  constructor(
    readonly name: string,
    options: UpstreamPoolOptions,
    parts: UpstreamParts,
    protocol: Pick<Protocol, "commands" | "expiry" | "server">,
    subscription?: SubscriptionOptions,
    replication?: ReplicationOptions,
  ) {
    super(options, parts, new DatastoreStats(protocol.commands.length), new HopStats());
    const { expiry } = this.#protocol = protocol;
    this.#clock = parts.clock;
    this.#expiry = expiry;
    this.#serverClock = new ServerClock(parts.clock);
    this.#timeoutMs = options.timeoutMs;
    this.#convertsTimes = expiry?.supportQuery !== undefined;
    this.#preconnects = options.preconnect;
    this.#unwatch = options.kind.unwatch;
    const replies = {
      areDue: () => this.busyLinks.length > 0,
      wait: (onArrived: () => void) => this.#awaitReplies(onArrived),
    };
    const codec = subscription?.protocol.pubsub?.datastoreMessages;
    let origin: "logged" | "unlogged" | "end" = "end";
    const order = new MessageOrder(replies, (message) => {
      const mark = codec?.markOf(message);
      if (mark !== undefined) origin = mark;
      else if (origin !== "logged") this.onMessage?.(message, origin === "unlogged");
    });
    this.shardListener = codec && new ShardSubscriptions((name, isWanted, sink) => {
      const request = codec.shardRequest(name, isWanted);
      if (request !== undefined) this.#subscription!.send(request, sink);
      return request !== undefined;
    });
    let wasUp: boolean | undefined;
    this.#subscription = subscription && new DatastoreSubscription({
      ...options,
      ...subscription,
      warning: "messages published in datastore {datastore} don't reach clients: {reason}",
      datastoreIsUp: () => this.up,
      onMessage: (message) => order.add(message),
      onSweep: () => this.shardListener?.retry(),
      onInterruption: (isUp) => {
        origin = "end";
        this.shardListener?.reset(isUp);
        // Clients may have subscribed again in between.
        if (isUp ? wasUp === false : wasUp) this.onMessagesLost?.();
        if (isUp || wasUp) wasUp = isUp;
      },
    }, parts);
    const messages = subscription?.protocol.pubsub?.datastoreChanges;
    if (subscription !== undefined && messages !== undefined) {
      const create = () =>
        new DatastoreSubscription({
          ...options,
          ...subscription,
          messages,
          warning: "changes of keys in datastore {datastore} don't reach clients: {reason}",
          datastoreIsUp: () => this.up,
          onMessage: (changes) => this.onChanges?.(changes),
          onInterruption: () => this.onChanges?.(messages.build(ChangeKind.Unknown)),
        }, parts);
      this.reportChanges = (isWanted) => {
        if (isWanted === (this.#changes !== undefined)) return;
        const before = this.#changes;
        this.#changes = isWanted ? create() : undefined;
        void (this.#changes?.start() ?? before?.close());
      };
    }
    const { stats, hop } = this;
    this.#scripts = replication?.scripts;
    const others = { heardAt: () => this.lastByteAt, otherWork: this.#work, askCpuMs: this.#askCpuMs };
    this.logDatastore = replication?.open({ ...options, ...others, stats, hop, ask: this.#ask });
  }
  readonly #ask = async (request: Request, isBrief = false): Promise<Reply | undefined> => {
    const link = isBrief ? this.openLink(request.replyFormat, 0) : undefined;
    if (link instanceof Failure) return undefined;
    const reply = await new Promise<Reply | undefined>((resolve) =>
      (link ?? this).send(request, {
        onReply(_, { bytes, start, end, kind }) {
          resolve(Reply.of(bytes.slice(start, end), kind));
          return true;
        },
        onFailure: () => resolve(undefined),
      }, 0)
    );
    await link?.close?.();
    return reply;
  };
  readonly #askCpuMs = async (): Promise<number | undefined> => {
    const { cpuTime } = this.#protocol.server;
    const reply = cpuTime && await this.#ask(cpuTime.query());
    const ms = reply === undefined ? NaN : cpuTime!.readMs(reply);
    return Number.isFinite(ms) ? ms : undefined;
  };

  get neededEvents(): string {
    return this.logDatastore?.isStarted === true ? "Exe" : "";
  }
  get reportsChanges(): boolean {
    return this.#changes?.up === true;
  }

  /** Calls `onArrived` once every busy link has answered one more request, or has failed. */
  #awaitReplies(onArrived: () => void): void {
    const links = this.busyLinks;
    let left = links.length;
    const settle = () => {
      if (--left === 0) onArrived();
      return false;
    };
    // UNWATCH changes nothing on a link that many clients share.
    for (const link of links) link.send(this.#unwatch!, { onReply: settle, onFailure: settle }, 0);
  }

  override async start(): Promise<void> {
    await Promise.all([super.start(), this.#preconnects ? this.#subscription?.start() : undefined]);
    const problem = await this.#readClusterMode();
    if (problem === undefined) return;
    await this.close();
    throw new Error(problem);
  }
  /** Returns why the node can't use the server. Undefined if it can, or if the server isn't reachable yet. */
  #readClusterMode(): Promise<string | undefined> {
    const { clusterMode } = this.#protocol.server;
    const isUp = this.links[0]!.some(({ up }) => up);
    if (clusterMode === undefined || !isUp) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const cancel = this.#clock.after(CLUSTER_QUERY_MS, () => resolve(undefined));
      const settle = (problem?: string) => {
        cancel();
        resolve(problem);
        return true;
      };
      this.send(clusterMode.query, {
        onReply: (_, reply) => settle(clusterMode.read(reply)),
        onFailure: () => void settle(),
      }, 0);
    });
  }
  override onUp(link: Link): void {
    super.onUp(link);
    // Ask before the first client request: a time in the past has no exact relative form, and its key would exist for 1
    // ms.
    this.#askForSupport();
    this.#measureClock();
    this.#sendQueries();
    this.#subscription?.connectNow();
    this.#changes?.connectNow();
    if (this.#cancelForget !== undefined) return;
    this.#cancelForget = this.#clock.after(FORGET_MS, () => this.#forgetLogs());
  }
  /** Deletes the server's journal if the node doesn't use it: after unlogged writes, it no longer matches the data. */
  #forgetLogs(): void {
    const { logDatastore } = this;
    if (logDatastore?.deleteRequest === undefined || logDatastore.isStarted) return;
    const retry = () => void (this.#cancelForget = undefined);
    // A server that refuses this can't read a journal either, but the next server on this address may.
    const onReply = (_: number, { kind }: Reply) => {
      if (kind === ReplyKind.Error) retry();
      return true;
    };
    this.send(logDatastore.deleteRequest, { onReply, onFailure: retry }, 0);
  }
  override async close(): Promise<void> {
    this.#cancelForget?.();
    this.snapshots?.close();
    await Promise.all([super.close(), this.#subscription?.close(), this.#changes?.close(), this.logDatastore?.close()]);
  }

  protected override intercept(request: Request, sink: ReplySink, target: number, flags: number): boolean {
    if (this.#isResending) return this.#isResending = false;
    if (request.command.cursorArg !== undefined && this.cursors !== undefined) {
      this.#resend(...this.cursors.adapt(request, sink), target, flags);
      return true;
    }
    if (request.command.interrupts === true) {
      this.#interrupt(request, sink, target, flags);
      return true;
    }
    if (request.command === this.snapshots?.command) {
      sink.onReply(target, this.snapshots.answer(request));
      return true;
    }
    if (request.command.ignoresDatabase === true) this.#scripts?.learn(request);
    const work = this.logDatastore?.isStarted === true ? this.logDatastore.workOf?.(request) : undefined;
    if (work !== undefined) {
      this.#work[work]++;
      this.#resend(request, new SlowReply(sink, () => this.#work[work]--, work !== "slowCalls"), target, flags);
      return true;
    }
    if (request.command === this.#protocol.server.settingsCommand && this.logDatastore?.isStarted === true) {
      this.#resend(request, new SlowReply(sink, () => this.logDatastore!.onSettings?.()), target, flags);
      return true;
    }
    const { expiresFrom } = request.command;
    // Without an expiry time there is nothing to convert: most SETs. Reading the clock would take longer than the rest.
    if (expiresFrom === undefined || request.argCount < expiresFrom) return false;
    const expiry = this.#expiry!;
    if (expiry.serverTimes?.hasAbsoluteTime(request)) {
      this.#resend(this.#forServerClock(request, expiry.serverTimes), sink, target, flags);
      return true;
    }
    if (!this.#convertsTimes) return false;
    const converted = expiry.withRelativeTimes(request, Math.floor(this.#clock.wall()));
    if (converted === request) return false;
    this.send(converted, sink, target, flags);
    this.#askForSupport();
    return true;
  }

  protected override get patienceMs(): number {
    return patienceFor({ slowCalls: 0, linearCalls: this.#work.linearCalls }, this.#timeoutMs);
  }

  #resend(request: Request, sink: ReplySink, target: number, flags: number): void {
    this.#isResending = true;
    this.send(request, sink, target, flags);
  }

  /**
   * Sends an interrupting command, such as SCRIPT KILL, over a new link. The request to be interrupted blocks its own
   * link, and may have caused the pool to eject the datastore.
   */
  #interrupt(request: Request, sink: ReplySink, target: number, flags: number): void {
    const link = this.openLink(request.replyFormat, 0, true);
    if (link instanceof Failure) return sink.onFailure(target, link);
    link.send(request, sink, target, flags);
    link.release();
  }

  /** Relative times are right by any clock, so the server gets them unless its clock is known to be right. */
  #forServerClock(write: Request, times: ServerTimes): Request {
    const { isCurrent, offsetMs } = this.#serverClock;
    if (!isCurrent) this.#measureClock();
    return isCurrent && offsetMs === 0 ? write : times.convert(write, this.#clock.wall(), offsetMs);
  }
  #measureClock(): void {
    const times = this.#expiry?.serverTimes;
    if (times === undefined || this.#isMeasuring || this.#serverClock.isCurrent) return;
    this.#isMeasuring = true;
    const askedAt = this.#clock.now();
    void this.#ask(times.query()).then((reply) => {
      this.#isMeasuring = false;
      this.#serverClock.measured(askedAt, reply === undefined ? NaN : times.read(reply), times.lagMs);
    });
  }

  #askForSupport(): void {
    if (this.#hasAsked || !this.#convertsTimes) return;
    this.#hasAsked = true;
    this.send(this.#expiry!.supportQuery!, this.#onSupport, 0);
  }
  readonly #onSupport: ReplySink = {
    onReply: (_, reply) => {
      this.#convertsTimes = !this.#expiry!.isSupported(reply);
      return true;
    },
    onFailure: () => this.#hasAsked = false,
  };

  #sendQueries(): void {
    if (this.#isKnown) return;
    this.#isKnown = true;
    this.sessions++;
    for (const { request, learn } of this.#protocol.server.queries) {
      this.send(request, {
        onReply: (_, reply) => {
          learn(reply);
          return true;
        },
        onFailure: () => this.#isKnown = false,
      }, 0);
    }
  }

  /** Forgets what is known about the server, which may come back as another version. */
  override onDown(link: Link, end: SessionEnd): void {
    // The other kinds say nothing about the server's process.
    if (end.kind !== "reset" && end.kind !== "unsupported" && end.kind !== "missing") this.cursors?.renew();
    this.#isKnown = false;
    this.#hasAsked = false;
    this.#serverClock.measured(0, NaN);
    this.#convertsTimes = this.#expiry?.supportQuery !== undefined;
    super.onDown(link, end);
  }
}

/** Passes on the reply to a request that can take long. */
class SlowReply implements ReplySink {
  readonly #sink: ReplySink;
  readonly #done: () => void;

  /** `isHedged`: false for a request that would only block the next server, too. */
  constructor(sink: ReplySink, done: () => void, readonly isHedged = true) {
    this.#sink = sink;
    this.#done = done;
  }
  onReply(target: number, reply: Reply): boolean {
    this.#done();
    return this.#sink.onReply(target, reply);
  }
  onFailure(target: number, failure: Failure): void {
    this.#done();
    this.#sink.onFailure(target, failure);
  }
  onSlow(target: number): ReplySink | undefined {
    const other = this.isHedged ? this.#sink.onSlow?.(target) : undefined;
    return other && new SlowReply(other, this.#done);
  }
}

/** How often the datastore is asked if it can serve: without requests nothing else would show it. */
const PROBE_MS = 1_000;

/**
 * The links to a datastore that speaks `protocol`. `replyBytesMax` is the maximum size of one reply, `databaseCount`
 * the number of databases that clients can select.
 */
export function datastoreLinks(
  protocol: Protocol,
  credentials: Credentials,
  replyBytesMax: number,
  databaseCount = 1,
): LinkKind {
  return {
    source: "Storage",
    replyFormats: protocol.replyFormats,
    usualFormats: protocol.usualFormats,
    databaseCount,
    createFraming: (format, database) => ({
      parser: protocol.createReplyParser(replyBytesMax),
      numbered: false,
      replyId: 0,
      readOutage: (error) => protocol.readOutage(error),
      handshake: protocol.server.handshake(format, database === 0 ? credentials : { ...credentials, database }),
      transactions: protocol.transactions,
      database,
      writeProbe(_id, out) {
        for (const probe of protocol.server.probes) out.copy(probe);
        return protocol.server.probes.length;
      },
    }),
    unwatch: protocol.transactions?.unwatch,
    throttles: Throttled.All,
    queuesUntilConnected: true,
    coalesces: true,
    probeAfterMs: DATASTORE_IDLE_MS,
    probeMs: PROBE_MS,
  };
}
