/**
 * Runs a client's scripts that may use undeclared keys (docs/internals/scripts.md):
 *
 *     try at the owner --- done ---> reply
 *            |---------- undone ---> cross-shard transaction ---> reply
 *            '-- a key with another home ---> the same in that datacenter
 *
 * Invariant: the client has nothing in flight but the head of this queue, so a script that runs again keeps its place.
 * A pipeline stays fast because consecutive requests for one owner share a try.
 */
import { AwayFailure } from "../../contracts/away_keys.ts";
import { HOLD_MS, type HomeRule } from "../../contracts/homes.ts";
import type { Replica } from "../../contracts/replica.ts";
import type { ScriptContext, TryCodec, TryOutcome } from "../../contracts/spanning.ts";
import { decodeLatin1 } from "../../lib/bytes.ts";
import type { Consistency } from "../../pipeline/consistency.ts";
import { Failure, Reply, type ReplySink } from "../../pipeline/reply.ts";
import { KeyList, type Request, Routing } from "../../pipeline/request.ts";
import type { Client } from "../../frontend/request_sink.ts";
import type { WatchedKeys } from "../../frontend/watched_keys.ts";
import type { ReplicaSet } from "../../ring/replica_set.ts";
import { AWAY_ACTION } from "../../replication/requests/request_failures.ts";
import { sleep } from "../../system/clock.ts";
import { isUnready } from "../cluster_view.ts";
import type { HomeCopies } from "../home_copies.ts";
import { type HomeRoutes, isMoving, type ScriptRoute } from "../home_routes.ts";
import { Action, differentOwners, Plan, type Planner } from "../planner.ts";
import { exceedsLimits } from "./attempt.ts";
import type { SpanParts } from "./ranges.ts";
import { type ScriptHint, ScriptHints } from "./script_hints.ts";
import { pass } from "./spanning_request.ts";
import { CHECK_MS, untilReady } from "./until_ready.ts";

/** Limits for the requests that share a try. The queue takes no more once it has twice as much. */
const SHARED_MAX = 64;
const SHARED_BYTES_MAX = 256 * 1024;
/** How often a request is tried again with a key at which it was undone. */
const MET_KEYS_MAX = 2;
/** A request can meet a merged key, a home and a second home, and each again after a move. */
const MOVES_MAX = 8;

/** What a script needs to run in another datacenter. */
export interface ScriptHomes {
  routes(): HomeRoutes | undefined;
  readonly copies: HomeCopies;
  partsAt(route: ScriptRoute): TryParts;
}

/** What the queues of all clients share. */
export class TryParts {
  readonly hints = new ScriptHints();
  readonly plan = new Plan();
  readonly keys = new KeyList();
  readonly codec: TryCodec;

  constructor(
    readonly span: SpanParts,
    readonly planner: Planner,
    readonly scripts: ScriptContext,
    readonly primaryOf: (plan: Plan) => Replica,
    readonly homes: ScriptHomes,
  ) {
    this.codec = span.protocol.spanning!.tries;
  }
}

interface Entry {
  readonly request: Request;
  readonly sink: ReplySink;
  readonly target: number;
  /** Undefined for a command without a script. */
  readonly hint: ScriptHint | undefined;
  /** `alone`: it shares no try. `skipped`: its hint has sent it to a transaction. `undone`: a try has. */
  state: "new" | "alone" | "skipped" | "undone";
  /** The keys at which it was undone although a try may still succeed. */
  readonly metKeys: Uint8Array[];
  /** The rules of the keys for which it has changed its datacenter (`HomeRoutes.routeOfScript`), and where it is now. */
  metRules?: readonly (HomeRule | undefined)[];
  moved?: ScriptRoute;
  moveCount: number;
}

export class TryQueue {
  /** Those of the datacenter that the queue began with. */
  readonly #first: TryParts;
  readonly #client: Client;
  /** The requests without a reply, oldest first. */
  readonly #entries: Entry[] = [];
  #sentCount = 0;
  #bytes = 0;
  /** What the client watches, if the queue has its transaction. It then has nothing else. */
  readonly #watchedKeys: WatchedKeys | undefined;

  private constructor(parts: TryParts, client: Client, watchedKeys: WatchedKeys | undefined) {
    this.#first = parts;
    this.#client = client;
    this.#watchedKeys = watchedKeys;
  }

  /** Starts a queue with the client's newest request, which is borrowed. */
  static begin(parts: TryParts, client: Client, request: Request, sink: ReplySink, target: number): void {
    const { replies } = client;
    const isTransaction = request.command.byPrimary === "transaction";
    const queue = new TryQueue(parts, client, isTransaction ? client.watchedKeys : undefined);
    queue.add(request, sink, target);
    if (replies.hasEarlier) return void replies.untilOnlyNewest().then(queue.#next);
    if (!isTransaction) replies.order.tries = queue;
    if (replies.order.isFollowed) queueMicrotask(queue.#next);
    else queue.#next();
  }

  /** Those of the datacenter that runs the oldest request. */
  get #parts(): TryParts {
    const moved = this.#entries[0]?.moved;
    return moved === undefined ? this.#first : this.#first.homes.partsAt(moved);
  }

  /** True if the client's next request may be added. Otherwise it has to wait until the queue is empty. */
  accepts(request: Request): boolean {
    const { planner, span, codec } = this.#parts;
    const { scripts, routing, byPrimary, cursorArg, namesDatabases } = request.command;
    if (this.#entries.length >= 2 * SHARED_MAX || this.#bytes >= 2 * SHARED_BYTES_MAX) return false;
    if (scripts === "run") return planner.runsAtCoordinator(request, span.cluster());
    if (routing !== Routing.Owner || byPrimary !== undefined || cursorArg !== undefined || namesDatabases) return false;
    const script = this.#entries.findLast(({ hint }, i) => hint !== undefined && i >= this.#sentCount);
    return script?.state === "new" && codec.combines(script.request, request, this.#hasRollback) &&
      this.#ownerOf(script) === planner.replicaSetOf(request, request.keyArg, span.cluster());
  }
  /** `request` is borrowed. */
  add(request: Request, sink: ReplySink, target: number): void {
    const { hints, codec, span } = this.#first;
    const script = codec.scriptOf(request);
    const hint = script === undefined ? undefined : hints.of(script, span.cluster().topology);
    const state = this.#watchedKeys === undefined && hint?.skipsNext() ? "skipped" : "new";
    const copy = request.copy();
    // No later write is in flight that a repetition could see.
    copy.isRecorded = false;
    this.#entries.push({ request: copy, sink, target, hint, state, metKeys: [], moveCount: 0 });
    this.#bytes += copy.end;
    this.#client.replies.order.isExclusive = true;
  }

  /** Until the keyspace is whole, only a tag proves that no other node has a private copy of a key. */
  get #hasRollback(): boolean {
    const { span } = this.#parts;
    return span.cluster().keyspace === "whole" && span.router.allRollBack();
  }
  #ownerOfKey(key: Uint8Array, { database }: Request): ReplicaSet {
    const { span } = this.#parts;
    return span.cluster().topology.replicaSetOf(span.partitioner.tokenOf(key, 0, key.length, database));
  }
  /** True if a try at `owner` may use the key. */
  #isAt(owner: ReplicaSet | undefined, key: Uint8Array, request: Request): boolean {
    return this.#ownerOfKey(key, request) === owner && !this.#parts.scripts.away?.()?.has(key, request.database);
  }
  /** Where the request is tried; undefined if it names keys of several owners. */
  #ownerOf({ request, hint, metKeys }: Entry): ReplicaSet | undefined {
    const { keys, planner, span } = this.#parts;
    const cluster = span.cluster();
    keys.clear();
    span.protocol.findKeys(request, keys);
    if (!keys.complete) return undefined;
    if (keys.count === 0) return this.#ownerOfKey(metKeys[0] ?? hint?.keys[0] ?? request.arg(0), request);
    const owner = planner.replicaSetOf(request, keys.args[0]!, cluster);
    for (let i = 1; i < keys.count; i++) {
      if (planner.replicaSetOf(request, keys.args[i]!, cluster) !== owner) return undefined;
    }
    return owner;
  }
  #levelOf({ request }: Entry): Consistency {
    return this.#parts.planner.levelOf(request, this.#client.session);
  }

  readonly #next = (): void => {
    const [first] = this.#entries;
    if (first === undefined || this.#hasLostWatches) return;
    const [{ router, clock }, { replies }] = [this.#parts.span, this.#client];
    // A ring change waits only for the requests that its logs have. One that is sent later would fail when they end.
    replies.order.awaitsCluster = router.hasPausedClients && !replies.closed;
    if (replies.order.awaitsCluster) clock.after(CHECK_MS, this.#next);
    else if (!this.#try(first)) void this.#runAsPlanned(first);
  };
  /** True if the client has disconnected before its transaction, which then mustn't run. */
  get #hasLostWatches(): boolean {
    return this.#watchedKeys !== undefined && this.#client.replies.closed;
  }

  /** Sends a try that begins with the oldest request. Returns false if there can be none. */
  #try(first: Entry): boolean {
    const { span, planner, plan, codec, scripts, primaryOf } = this.#parts;
    const cluster = span.cluster();
    const hasPrimaries = cluster.logs.length > 0 || cluster.hasLogsOnDemand;
    const owner = hasPrimaries && (first.state === "new" || first.state === "alone") && this.#ownerOf(first);
    const hasRollback = this.#hasRollback;
    if (!owner || (first.hint === undefined && !hasRollback)) return false;
    const shared = this.#findShared(first, owner, hasRollback);
    const keys = hasRollback || cluster.keyspace !== "whole"
      ? []
      : [...shared.flatMap(({ metKeys }) => metKeys), ...first.hint!.keys]
        .filter((key) => this.#isAt(owner, key, first.request));
    const built = codec.build(shared.map(({ request }) => request), { hasRollback, keys, scripts });
    planner.planPart(first.request, owner, this.#client.session, cluster, plan);
    if (built === undefined || (plan.action !== Action.Log && plan.action !== Action.One)) return false;
    const sink = sinkOf((outcome) => this.#tried(shared, outcome instanceof Failure ? outcome : built.read(outcome)));
    this.#sentCount = shared.length;
    if (this.#watchedKeys === undefined) primaryOf(plan).send(built.request, sink, 0);
    const { changedReply } = span.protocol.transactions!;
    return this.#watchedKeys?.tryAt(primaryOf(plan), built.request, sink, changedReply) ?? true;
  }
  #findShared(first: Entry, owner: ReplicaSet, hasRollback: boolean): Entry[] {
    let bytes = 0;
    const end = this.#entries.findIndex((entry, i) => {
      bytes += entry.request.end;
      if (i === 0) return false;
      return i === SHARED_MAX || bytes > SHARED_BYTES_MAX || first.state !== "new" || entry.state !== "new" ||
        this.#ownerOf(entry) !== owner || this.#levelOf(entry) !== this.#levelOf(first) ||
        !this.#parts.codec.combines(first.request, entry.request, hasRollback);
    });
    return this.#entries.slice(0, end < 0 ? undefined : end);
  }

  #tried(shared: readonly Entry[], outcome: TryOutcome | Failure): void {
    if (outcome instanceof Failure && this.#followsFailure(shared[0]!, outcome)) return;
    if (outcome instanceof Failure) return this.#finish(shared.map(() => outcome));
    if (outcome.type === "done") {
      for (const { hint, metKeys } of shared) hint?.succeeded(metKeys);
      return this.#finish(outcome.replies);
    }
    if (outcome.type === "undone" && this.#meetsHome(shared, outcome.index, outcome.key)) return;
    if (outcome.type === "undone") this.#undone(shared[outcome.index]!, outcome.key);
    else for (const entry of shared) entry.state = entry.state === "new" ? "alone" : "undone";
    queueMicrotask(this.#next);
  }
  /** Returns false unless the key can't be used in this datacenter. */
  #meetsHome([first, ...others]: readonly Entry[], index: number, key: Uint8Array | undefined): boolean {
    const [{ scripts, homes }, { database }] = [this.#parts, first!.request];
    if (key === undefined || !scripts.away?.()?.has(key, database)) return false;
    if (index === 0) return this.#follow(first!, [homes.routes()!.ruleOf({ key: decodeLatin1(key), database })]);
    // The requests before it run here first.
    others[index - 1]!.state = "alone";
    queueMicrotask(this.#next);
    return true;
  }
  /** Returns false unless the oldest request has failed for the home of a key, and goes there. */
  #followsFailure(entry: Entry, failure: Failure): boolean {
    if (failure instanceof AwayFailure) return this.#follow(entry, [failure.rule]);
    // Its keys have moved while it was queued.
    return failure.action === AWAY_ACTION && this.#follow(entry, []);
  }
  /** Sends the oldest request to where it can also use the keys of these rules. Returns false if it has to stay. */
  #follow(entry: Entry, rules: readonly (HomeRule | undefined)[]): boolean {
    const met = entry.metRules = [...entry.metRules ?? [], ...rules];
    if (this.#watchedKeys !== undefined || ++entry.moveCount > MOVES_MAX) return false;
    void this.#move(entry, met).then((failure) => failure === undefined ? this.#next() : this.#finish([failure]));
    return true;
  }
  async #move(entry: Entry, met: readonly (HomeRule | undefined)[]): Promise<Failure | undefined> {
    const [{ homes: { routes, copies }, span: { clock } }, { replies: { order } }] = [this.#first, this.#client];
    const route = () => {
      const [homes, { request }] = [routes(), entry];
      const rules = met.map((rule) => rule && homes?.latestOf(rule));
      return homes?.routeOfScript(request, this.#client, rules) ?? { route: undefined, isMixed: false };
    };
    let moved = route();
    // Like any request for moving keys, it waits, and the move doesn't wait for it.
    for (const end = clock.now() + HOLD_MS; isMoving(moved) && clock.now() < end; moved = route()) {
      order.awaitsMove = true;
      await sleep(CHECK_MS, clock);
    }
    order.awaitsMove = false;
    if (moved instanceof Failure) return moved;
    Object.assign(entry, { moved, state: "alone" });
    order.writeRoute = moved.route;
    return moved.isMixed ? await copies.send(moved.route!) : undefined;
  }
  /**
   * Another try is worth it if the key is where that would run: a script without declared keys follows its first key,
   * and a guard doesn't recognize all keys of its node.
   */
  #undone(entry: Entry, key: Uint8Array | undefined): void {
    this.#parts.span.stats.undone_scripts++;
    const triesAgain = key !== undefined && entry.metKeys.push(key) <= MET_KEYS_MAX &&
      this.#isAt(this.#ownerOf(entry), key, entry.request);
    // Without a log, a try ends the WATCH, so the transaction has to start the logs for the client's next one.
    if (triesAgain && this.#watchedKeys === undefined) return;
    entry.state = "undone";
    entry.hint?.missed();
  }

  /** Runs a script as a cross-shard transaction, and another command at its owner. */
  async #runAsPlanned(entry: Entry): Promise<void> {
    const { span, planner, plan, primaryOf } = this.#parts;
    const { session, replies: { order } } = this.#client;
    const { request } = entry;
    this.#sentCount = 1;
    if (planner.runsAtCoordinator(request, span.cluster()) && isUnready(span.cluster(), true)) {
      order.awaitsCluster = true;
      const failure = await untilReady(span, true);
      order.awaitsCluster = false;
      if (failure !== undefined) return this.#finish(this.#entries.map(() => failure));
      if (this.#hasLostWatches) return;
    }
    planner.plan(request, session, span.cluster(), plan);
    if (plan.action === Action.Refuse) return this.#finish([plan.failure]);
    if (plan.action === Action.Several) return this.#finish([differentOwners]);
    const sink = sinkOf((outcome) => {
      if (outcome instanceof Failure && this.#followsFailure(entry, outcome)) return;
      if (entry.state !== "skipped" || !exceedsLimits(outcome)) return this.#finish([outcome]);
      entry.state = "alone";
      queueMicrotask(this.#next);
    });
    if (this.#watchedKeys === undefined) primaryOf(plan).send(request, sink, 0);
    else this.#watchedKeys.execute(request, primaryOf(plan), sink, 0);
  }

  /** Answers the oldest requests. A reply can make the client submit its next one. */
  #finish(outcomes: readonly (Reply | Failure)[]): void {
    const [{ moved }, outcome] = [this.#entries[0]!, outcomes[0]!];
    if (!moved?.isMixed || outcome instanceof Failure) return this.#answer(outcomes);
    const kept = Reply.of(outcome.copyBytes(), outcome.kind);
    void this.#first.homes.copies.fetch(moved.route!).then((failure) => this.#answer([failure ?? kept]));
  }
  #answer(outcomes: readonly (Reply | Failure)[]): void {
    const finished = this.#entries.splice(0, outcomes.length);
    this.#sentCount = 0;
    if (this.#entries.length === 0) this.#client.replies.order.tries = undefined;
    else queueMicrotask(this.#next);
    if (this.#watchedKeys !== undefined) this.#client.unwatch();
    for (const [i, { request, sink, target }] of finished.entries()) {
      this.#bytes -= request.end;
      pass(outcomes[i]!, sink, target);
    }
  }
}

function sinkOf(take: (outcome: Reply | Failure) => void): ReplySink {
  return {
    onReply(_, reply) {
      take(reply);
      return true;
    },
    onFailure: (_, failure) => take(failure),
  };
}
