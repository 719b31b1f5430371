/**
 * Keeps a pipeline's writes in order across shards. A write that could overtake an earlier one is deferred, and so are
 * the requests after it for the same datacenter, until the earlier ones have their replies.
 *
 *     SET a1   SET b1   GET a2   SET b2   SET a3
 *     sent     |---- a run ----------|   |-----|
 *
 * A *run* has requests whose writes share a shard, and takes one round trip. Many short runs become one cross-shard
 * transaction instead: no other client can see the order of writes that take effect together.
 */
import { assert } from "../../lib/assert.ts";
import { sliceBriefly } from "../../lib/bytes.ts";
import type { Client } from "../../frontend/request_sink.ts";
import type { Consistency } from "../../pipeline/consistency.ts";
import { ANY_OWNER, type RouteOrder } from "../../pipeline/pending_order.ts";
import { Access, type Request, Routing } from "../../pipeline/request.ts";
import type { Planner } from "../planner.ts";
import type { SpanParts } from "../spanning/ranges.ts";
import { untilResumed } from "../spanning/until_ready.ts";
import type { GroupCommit, NumberedRequest } from "./group_commit.ts";

/** After this many deferred requests or bytes, the client's next request waits for all replies. */
const REQUESTS_MAX = 1024;
const BYTES_MAX = 256 * 1024;
/** A transaction takes longer than this many runs. */
const RUNS_MAX = 3;
/** The replies of a transaction are logged, and those to reads can be large. */
const READS_MAX = 128;

export interface DeferringParts {
  readonly span: SpanParts;
  readonly planner: Planner;
  readonly locked: Pick<GroupCommit, "addPipeline">;
  /** Plans and sends a request that has this number in the client's replies. */
  send(request: Request, client: Client, number: number): void;
}

/** True for a request that goes to the owner of its only key, and needs nothing else. */
export function canDefer({ command: { routing, byPrimary, namesDatabases, scripts }, argCount }: Request): boolean {
  const hasOneKey = routing === Routing.Owner || (routing === Routing.Split && argCount === 2);
  return hasOneKey && byPrimary === undefined && scripts === undefined && namesDatabases !== true;
}

export interface DeferredRequest extends NumberedRequest {
  /** The id of its key's owner. */
  owner: number;
  /** False if it must not be part of a transaction. */
  mayShare: boolean;
}

/** The number of requests in the first run. */
function countRun(deferred: readonly DeferredRequest[]): number {
  const owner = deferred.find(isWrite)?.owner;
  const next = deferred.findIndex((one) => isWrite(one) && one.owner !== owner);
  return next < 0 ? deferred.length : next;
}
/** The number of requests at the start that should become a transaction; 0 if runs are quicker. */
export function countShared(deferred: readonly DeferredRequest[]): number {
  let [count, runs, reads, bytes, owner] = [0, 0, 0, 0, -1];
  for (let i = 0; i < deferred.length && deferred[i]!.mayShare; i++) {
    const one = deferred[i]!;
    bytes += one.request.end;
    if (!isWrite(one)) reads++;
    if (bytes > BYTES_MAX || reads > READS_MAX) break;
    if (!isWrite(one)) continue;
    if (one.owner !== owner) runs++;
    owner = one.owner;
    count = i + 1;
  }
  return runs > RUNS_MAX ? count : 0;
}
function isWrite({ request }: DeferredRequest): boolean {
  return request.command.access === Access.Write;
}

export class DeferredWrites {
  readonly #parts: DeferringParts;
  readonly #client: Client;
  readonly #route: RouteOrder;
  readonly #level: Consistency;
  readonly #deferred: DeferredRequest[] = [];
  /** The numbers of the requests in flight. */
  readonly #awaited: Set<number>;
  /** The ring by which the deferred requests have their owners. */
  #topology: object;
  #bytes = 0;

  /** `level` is that of the client's writes. */
  constructor(parts: DeferringParts, client: Client, level: Consistency) {
    this.#parts = parts;
    this.#client = client;
    this.#route = client.replies.order.current;
    this.#level = level;
    this.#topology = parts.span.cluster().topology;
    this.#awaited = client.replies.order.findUnanswered();
    // The requests that have arrived with the first one are added before the release continues.
    if (this.#awaited.size === 0) void this.#release();
  }

  accepts(request: Request): boolean {
    return this.#deferred.length < REQUESTS_MAX && this.#bytes < BYTES_MAX && canDefer(request);
  }
  /** Takes a request, which is borrowed. */
  add(request: Request, owner: number, number: number): void {
    // A cursor has another form in a transaction.
    this.#deferred.push({
      request: request.copy(sliceBriefly),
      number,
      owner,
      mayShare: request.command.cursorArg === undefined,
    });
    this.#bytes += request.end - request.start;
  }
  onAnswered(number: number): void {
    if (!this.#awaited.delete(number) || this.#awaited.size > 0) return;
    if (this.#deferred.length > 0) void this.#release();
    else this.#route.deferred = undefined;
  }

  async #release(): Promise<void> {
    const { span, planner } = this.#parts;
    const route = this.#route;
    route.isPaused = span.router.hasPausedClients;
    await untilResumed(span, () => this.#client.replies.closed);
    route.isPaused = false;
    const cluster = span.cluster();
    if (this.#topology !== cluster.topology) {
      this.#topology = cluster.topology;
      for (const one of this.#deferred) one.owner = planner.replicaSetOf(one.request, one.request.keyArg, cluster).id;
    }
    const shared = planner.canLock(cluster) ? countShared(this.#deferred) : 0;
    route.expectsTransaction = shared > 0;
    if (shared > 0) this.#commit(this.#take(shared));
    else this.#send(this.#take(countRun(this.#deferred)));
  }
  #take(count: number): DeferredRequest[] {
    assert(this.#awaited.size === 0, "deferred requests follow all earlier replies");
    const taken = this.#deferred.splice(0, count);
    for (const { request, number } of taken) {
      this.#awaited.add(number);
      this.#bytes -= request.end;
    }
    return taken;
  }
  #send(run: readonly DeferredRequest[]): void {
    if (this.#deferred.length === 0) {
      this.#route.deferred = undefined;
      this.#route.writeOwner = run.find(isWrite)?.owner ?? ANY_OWNER;
    }
    for (const { request, number } of run) this.#parts.send(request, this.#client, number);
  }
  #commit(requests: readonly DeferredRequest[]): void {
    // The cause may concern only some of the requests, and each must get the reply that it would get alone.
    const onRefused = () => {
      this.#deferred.unshift(...requests.map((one) => ({ ...one, mayShare: false })));
      for (const { request } of requests) this.#bytes += request.end;
      this.#awaited.clear();
      void this.#release();
    };
    const owners = new Set(requests.map(({ owner }) => owner));
    this.#parts.locked.addPipeline({ replies: this.#client.replies, requests, onRefused }, owners, this.#level);
  }
}
