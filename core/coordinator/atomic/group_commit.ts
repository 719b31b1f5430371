/**
 * Runs commands such as MSET and DEL, whose keys are in several shards, in cross-shard transactions, and also the
 * requests of a pipeline (deferred_writes.ts). Most of a transaction's cost is per step, so the commands that arrive
 * while one runs share the next one.
 *
 * Only commands for the same shards share a transaction, so an unavailable shard fails no other command.
 */
import { type Decision, type Program, SPANNED_KEYS_MAX } from "../../contracts/spanning.ts";
import { ANY_KEY } from "../../effects/replica_datastore.ts";
import { assert } from "../../lib/assert.ts";
import type { Consistency } from "../../pipeline/consistency.ts";
import { Failure, FailureKind, Reply } from "../../pipeline/reply.ts";
import type { ReplyQueue } from "../../frontend/reply_queue.ts";
import { Access, type Request, Routing } from "../../pipeline/request.ts";
import { LOCKED_ACTION } from "../../replication/requests/request_failures.ts";
import { sleep, within } from "../../system/clock.ts";
import { Plan, type Planner } from "../planner.ts";
import type { Ranges, SpanParts } from "../spanning/ranges.ts";
import { pass, runAttempts } from "../spanning/spanning_request.ts";
import { untilReady, untilResumed } from "../spanning/until_ready.ts";

/** The size of the commands that share a transaction. A larger command gets its own. */
const GROUP_BYTES_MAX = 64 * 1024;
/** The same for pipelines, which have many more bytes for each client. */
const PIPELINE_BYTES_MAX = 192 * 1024;
/** A transaction that takes this long may be waiting for a lock, so the next one starts beside it. */
const PATIENCE_MS = 50;

/** A request that owns its bytes, and its number in the client's replies. */
export interface NumberedRequest {
  readonly request: Request;
  readonly number: number;
}
/** Requests of one client, which run in order. */
interface Batch {
  readonly replies: ReplyQueue;
  readonly requests: readonly NumberedRequest[];
  readonly bytes: number;
  /** Called in place of the replies if the transaction has changed nothing. */
  readonly onRefused?: () => void;
}

export class GroupCommit {
  readonly #span: SpanParts;
  readonly #planner: Planner;
  readonly #plan = new Plan();
  /** The batches that wait for a running transaction of their kind. Each client has at most one. */
  readonly #waiting = new Map<string, Batch[]>();

  constructor(span: SpanParts, planner: Planner) {
    this.#span = span;
    this.#planner = planner;
  }

  /** Runs a request, which is borrowed, with similar ones that follow it. The client has no other request pending. */
  begin(first: Request, level: Consistency, replies: ReplyQueue): void {
    const { order } = replies;
    const requests = [{ request: first.copy(), number: replies.push(first.quiet) }];
    order.isExclusive = true;
    if (!order.isFollowed) return this.add(replies, requests, level);
    const { access } = first.command;
    let bytes = first.end - first.start;
    order.tries = {
      accepts: (request) =>
        request.command.routing === Routing.Split && request.command.access === access &&
        bytes + request.end - request.start <= GROUP_BYTES_MAX && this.#hasSeveralKeys(request),
      add(request, _, number) {
        requests.push({ request: request.copy(), number });
        bytes += request.end - request.start;
        order.isExclusive = true;
      },
    };
    queueMicrotask(() => {
      order.tries = undefined;
      this.add(replies, requests, level);
    });
  }
  /** A malformed request counts as having one key. */
  #hasSeveralKeys(request: Request): boolean {
    const { keys } = this.#plan;
    keys.clear();
    this.#span.protocol.findKeys(request, keys);
    return keys.count > 1;
  }

  /** Runs requests of one client, and answers them. */
  add(replies: ReplyQueue, requests: readonly NumberedRequest[], level: Consistency): void {
    const batch = { replies, requests, bytes: bytesOf(requests) };
    if (batch.bytes > GROUP_BYTES_MAX) void this.#runEach(batch, level);
    else this.#queue(batch, this.#kindOf(requests, level), level);
  }
  /** Like `add`, for requests with one key each, which have these owners. */
  addPipeline(batch: Omit<Required<Batch>, "bytes">, owners: ReadonlySet<number>, level: Consistency): void {
    const { router, cluster } = this.#span;
    if (cluster().hasLogsOnDemand) router.noteSpanning();
    const { database, replyFormat } = batch.requests[0]!.request;
    const kind = `${level} pipeline ${database} ${replyFormat} ${[...owners].sort((a, b) => a - b)}`;
    this.#queue({ ...batch, bytes: bytesOf(batch.requests) }, kind, level);
  }
  #queue(batch: Batch, kind: string, level: Consistency): void {
    const waiting = this.#waiting.get(kind);
    if (waiting !== undefined) return void waiting.push(batch);
    this.#waiting.set(kind, [batch]);
    queueMicrotask(() => this.#runNext(kind, level));
  }
  #kindOf(requests: readonly NumberedRequest[], level: Consistency): string {
    const ranges: number[] = [];
    for (const { request } of requests) {
      this.#planner.split(request, this.#span.cluster(), this.#plan);
      for (const { id } of this.#plan.replicaSets) if (!ranges.includes(id)) ranges.push(id);
    }
    const { command, database, replyFormat } = requests[0]!.request;
    return `${level} ${command.access} ${database} ${replyFormat} ${ranges.sort((a, b) => a - b)}`;
  }
  async #runNext(kind: string, level: Consistency): Promise<void> {
    const waiting = this.#waiting.get(kind);
    assert(waiting !== undefined, "each kind of batch has one loop that runs it");
    while (waiting.length > 0) {
      const batches = waiting.splice(0);
      const arePipelines = batches[0]!.onRefused !== undefined;
      const groups = groupsOf(batches, arePipelines ? PIPELINE_BYTES_MAX : GROUP_BYTES_MAX);
      await within(Promise.all(groups.map((group) => this.#run(group, level))), PATIENCE_MS, this.#span.clock);
      const clientCount = waiting.length + batches.length;
      if (arePipelines && clientCount > 1) await this.#gather(waiting, clientCount);
    }
    this.#waiting.delete(kind);
  }
  /**
   * Waits for the next pipelines of the clients that were just answered, as long as they keep arriving. Otherwise busy
   * clients would fall into two groups that take turns, and pay for twice as many transactions.
   */
  async #gather(waiting: readonly Batch[], clientCount: number): Promise<void> {
    for (let seen = -1; waiting.length > seen && waiting.length < clientCount;) {
      seen = waiting.length;
      await sleep(1, this.#span.clock);
    }
  }

  async #run(group: readonly Batch[], level: Consistency): Promise<void> {
    const requests = group.flatMap(({ requests }) => requests.map(({ request }) => request));
    let outcome = await this.#untilReady(group) ?? await this.#commit(requests, level);
    const isRefused = outcome instanceof Reply || (outcome instanceof Failure && outcome.canRetry);
    if (isRefused && group[0]!.onRefused !== undefined) return group.forEach(({ onRefused }) => onRefused!());
    if (requests.length > 1 && this.#mayBeOfOne(outcome, requests[0]!)) {
      return group.forEach((batch) => void this.#runEach(batch, level));
    }
    if (outcome instanceof Reply) outcome = this.#span.protocol.spanning!.replyTo(requests[0]!, outcome);
    let index = 0;
    for (const { replies, requests } of group) {
      for (const { number } of requests) pass(Array.isArray(outcome) ? outcome[index++]! : outcome, replies, number);
    }
  }
  /** A full datastore, a locked key or a reply that is too large needn't concern the other requests. */
  #mayBeOfOne(outcome: Reply[] | Reply | Failure, { command }: Request): boolean {
    if (outcome instanceof Reply) return true;
    const isRead = command.access === Access.Read;
    if (outcome instanceof Failure) {
      return outcome.action === LOCKED_ACTION || (isRead && outcome.kind === FailureKind.Storage);
    }
    return isRead && outcome.some(({ bytes, start, end }) => this.#span.protocol.isError(bytes, start, end));
  }
  async #runEach({ replies, requests }: Batch, level: Consistency): Promise<void> {
    for (const one of requests) await this.#run([{ replies, requests: [one], bytes: one.request.end }], level);
  }
  /** Waits for the end of a ring change, and for the logs of a single rack. */
  async #untilReady(group: readonly Batch[]): Promise<Failure | undefined> {
    const span = this.#span;
    if (!span.router.hasPausedClients && span.cluster().logs.length > 0) return undefined;
    for (const { replies } of group) replies.order.awaitsCluster = true;
    await untilResumed(span, () => group.every(({ replies }) => replies.closed));
    const failure = span.cluster().logs.length === 0 ? await untilReady(span) : undefined;
    for (const { replies } of group) replies.order.awaitsCluster = false;
    return failure;
  }
  /** Returns the replies. A single reply is the error of a datastore that has refused the transaction. */
  async #commit(requests: readonly Request[], level: Consistency): Promise<Reply[] | Reply | Failure> {
    let replies: Reply[] | undefined;
    const programOf = (ranges: Ranges): Program => {
      const { keys, commands, repliesOf } = this.#span.protocol.spanning!.splitProgramOf(requests, ranges);
      const decision: Decision = { commands, messages: [], reply: (received) => (replies = repliesOf(received))[0]! };
      const locked = keys.length > SPANNED_KEYS_MAX ? [ANY_KEY] : keys;
      return { keys: locked, reads: new Map(), isBlind: true, decide: () => decision };
    };
    this.#span.stats.locked_commands += requests.length;
    const outcome = await runAttempts(this.#span, programOf, level);
    return replies ?? outcome;
  }
}

function bytesOf(requests: readonly NumberedRequest[]): number {
  return requests.reduce((sum, { request }) => sum + request.end, 0);
}
function groupsOf(batches: readonly Batch[], bytesMax: number): Batch[][] {
  const groups: Batch[][] = [];
  let room = 0;
  for (const batch of batches) {
    if (batch.bytes > room) {
      groups.push([]);
      room = bytesMax;
    }
    groups.at(-1)!.push(batch);
    room -= batch.bytes;
  }
  return groups;
}
