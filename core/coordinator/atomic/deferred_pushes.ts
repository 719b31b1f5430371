/**
 * Keeps a pipeline's push to a queue behind its earlier writes at other owners, so that no consumer gets the ID of a
 * job that isn't stored yet.
 *
 *     HSET job:1 (owner B)   RPUSH queue 1 (A)   HSET job:2 (A)   RPUSH queue 2 (A)   HSET job:3 (B)   RPUSH queue 3 (A)
 *     sent                   deferred            deferred         deferred            sent             deferred
 *
 * All requests for the queue's owner are deferred, which keeps their order. They are sent together when the other
 * requests have their replies, so a pipeline of many jobs takes two round trips.
 */
import { assert } from "../../lib/assert.ts";
import type { Client } from "../../frontend/request_sink.ts";
import { type Request, Routing } from "../../pipeline/request.ts";
import type { ReplicaSet } from "../../ring/replica_set.ts";
import type { Planner } from "../planner.ts";
import type { SpanParts } from "../spanning/ranges.ts";
import { untilResumed } from "../spanning/until_ready.ts";

/** After this many requests or deferred bytes, the client's next request waits for all replies. */
const REQUESTS_MAX = 1024;
const BYTES_MAX = 256 * 1024;

export interface PushParts {
  readonly span: SpanParts;
  readonly planner: Planner;
  /** Plans and sends a request that has this number in the client's replies. */
  send(request: Request, client: Client, number: number): void;
}

/** True for a request that goes to the owner of its only key, and needs nothing else. */
export function canDefer({ command: { routing, byPrimary, namesDatabases, scripts } }: Request): boolean {
  return routing === Routing.Owner && byPrimary === undefined && scripts === undefined && namesDatabases !== true;
}

/** True for a write that later pushes wait for. Pushes don't wait for each other, nor for writes such as EXPIRE. */
export function mayStoreJob({ command: { denyOom, enqueues, scripts } }: Request): boolean {
  return denyOom === true ? enqueues !== true : scripts === "run";
}

export class DeferredPushes {
  readonly #parts: PushParts;
  readonly #client: Client;
  /** The owner of the queue. */
  readonly #owner: ReplicaSet;
  readonly #topology: object;
  readonly #deferred: { readonly request: Request; readonly number: number }[] = [];
  /** The numbers of the requests in flight. */
  readonly #awaited: Set<number>;
  #count = 0;
  #bytes = 0;

  /** `push` is the client's next request. */
  constructor(parts: PushParts, client: Client, push: Request) {
    this.#parts = parts;
    this.#client = client;
    this.#owner = this.#ownerOf(push);
    this.#topology = parts.span.cluster().topology;
    this.#awaited = client.replies.findUnanswered();
    assert(this.#awaited.size > 0, "a push is deferred only behind a request in flight");
  }
  #ownerOf(request: Request): ReplicaSet {
    return this.#parts.planner.replicaSetOf(request, request.keyArg, this.#parts.span.cluster());
  }

  accepts(request: Request): boolean {
    const hasRoom = this.#count < REQUESTS_MAX && this.#bytes < BYTES_MAX;
    const isOpen = this.#awaited.size > 0 && this.#topology === this.#parts.span.cluster().topology;
    if (!hasRoom || !isOpen || !canDefer(request)) return false;
    return request.command.enqueues !== true || this.#ownerOf(request) === this.#owner;
  }
  /** Takes a request, which is borrowed. Returns false if the caller is to send it now. */
  defers(request: Request, owner: number, number: number): boolean {
    this.#count++;
    if (owner !== this.#owner.id) {
      this.#awaited.add(number);
      return false;
    }
    this.#deferred.push({ request: request.copy(), number });
    this.#bytes += request.end - request.start;
    return true;
  }
  onAnswered(number: number): void {
    if (this.#awaited.delete(number) && this.#awaited.size === 0) void this.#release();
  }
  async #release(): Promise<void> {
    const { span, send } = this.#parts;
    const { replies, replies: { order } } = this.#client;
    order.awaitsCluster = span.router.hasPausedClients;
    await untilResumed(span, () => replies.closed);
    order.awaitsCluster = false;
    // After a ring change, the deferred requests can have several owners.
    const owner = this.#ownerOf(this.#deferred[0]!.request);
    const other = owner === this.#owner && this.#topology === span.cluster().topology
      ? -1
      : this.#deferred.findIndex(({ request }) => this.#ownerOf(request) !== owner);
    const due = this.#deferred.splice(0, other < 0 ? Infinity : other);
    if (other < 0) order.pushes = undefined;
    else for (const { number } of due) this.#awaited.add(number);
    for (const { request, number } of due) send(request, this.#client, number);
  }
}
