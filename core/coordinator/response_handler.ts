/**
 * Combines the replies of several replicas into one.
 *
 *     replica 0 ... n-1  ->  onReply or onFailure, once each  ->  one reply or failure  ->  sink
 *                                                             '->  after the last one: back to the pool
 *
 * It answers as soon as the consistency level is met, or can no longer be met. It reports each replica that missed a
 * write, even after the answer. It has no timer: links fail requests that are late.
 */
import { assert } from "../lib/assert.ts";
import { Consistency } from "../pipeline/consistency.ts";
import type { Pool } from "../lib/pool.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Replica } from "../contracts/replica.ts";
import { type Failure, failureFrom, FailureKind, type Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import { noMemory, type ReplyBudget, ReplyBuffer } from "../pipeline/reply_buffer.ts";
import { QuorumTracker } from "./quorum/quorum_tracker.ts";
import { ReplicaFailures } from "../replication/requests/replica_failures.ts";
import type { ReplicaPlan } from "./quorum/replica_plan.ts";
import { Verdict } from "./quorum/vote.ts";
import type { WriteBatch, WritesInFlight } from "./quorum/writes_in_flight.ts";
import { Access, type Command } from "../pipeline/request.ts";
import type { Stats } from "../stats/stats.ts";

export interface ResponseHandlerParts {
  readonly protocol: Protocol;
  readonly stats: Stats;
  readonly pool: Pool<ResponseHandler>;
  readonly memory: ReplyBudget;
  readonly writes: WritesInFlight;
  /** Called when a replica has missed a write that others have, or may have. */
  onMissedWrite(replica: Replica, failure: Failure): void;
}

/** A special value for the preferred target, after it has failed or was slow: any reply will do. */
const ANY = -1;
const NO_REPLICAS: readonly Replica[] = [];

export class ResponseHandler implements ReplySink {
  readonly #parts: ResponseHandlerParts;
  #sink: ReplySink | undefined;
  #sinkTarget = 0;
  #command: Command | undefined;
  #isWrite = false;
  #batch: WriteBatch | undefined;
  /** Target i is `#replicas[#nodes[i]]`. */
  #replicas: readonly Replica[] = NO_REPLICAS;
  #nodes = new Int32Array(8);
  #targetCount = 0;
  #outstanding = 0;
  /** The client has its reply, or gets it when all local replicas have replied. */
  #isAnswered = false;
  /** How many of the first targets, the local replicas, have to reply before the client gets its reply. */
  #localCount = 0;
  #awaited = 0;
  /** The final reply, while it waits for the local replicas. */
  #decided: ReplyBuffer | undefined;
  /** Counts the replies at a quorum level; undefined at `dc_one`. */
  #quorum: QuorumTracker | undefined;
  #ownQuorum: QuorumTracker | undefined;
  /**
   * At DC_ONE: the target whose reply is the answer, and the first reply of another one, which is the answer if that
   * one fails.
   */
  #preferred = 0;
  readonly #other: ReplyBuffer;
  /** `#other` is only touched if this is set: with thousands of requests in flight each object is a cache miss. */
  #hasOther = false;
  /** The failures so far at `dc_one`. */
  #failures: ReplicaFailures | undefined;
  #ownFailures: ReplicaFailures | undefined;
  /** A replica has carried out the write. */
  #isAccepted = false;
  /** Replicas that refused the write before another one accepted it. */
  readonly #refusals: { readonly target: number; readonly failure: Failure }[] = [];

  constructor(parts: ResponseHandlerParts) {
    this.#parts = parts;
    this.#other = new ReplyBuffer(parts.memory);
  }

  /**
   * Expects a reply from each target of `plan`. `sink` gets the combined one, for `sinkTarget`. With `awaitsLocal`,
   * that waits until every local replica has replied or failed, whatever the level.
   */
  begin(
    plan: ReplicaPlan,
    replicas: readonly Replica[],
    command: Command,
    sink: ReplySink,
    sinkTarget: number,
    awaitsLocal = false,
  ): void {
    const { count, nodes, votes } = plan;
    assert(count > 0, "a request is sent to a replica");
    this.#sink = sink;
    this.#sinkTarget = sinkTarget;
    this.#command = command;
    this.#isWrite = command.access === Access.Write;
    this.#batch = this.#isWrite ? this.#parts.writes.begin() : undefined;
    this.#replicas = replicas;
    if (this.#nodes.length < count) this.#nodes = new Int32Array(count * 2);
    for (let i = 0; i < count; i++) this.#nodes[i] = nodes[i]!;
    this.#outstanding = count;
    this.#localCount = 0;
    if (awaitsLocal) { while (this.#localCount < count && votes[this.#localCount] === 0) this.#localCount++; }
    this.#awaited = this.#localCount;
    this.#isAnswered = false;
    this.#isAccepted = false;
    this.#preferred = plan.preferred;
    this.#hasOther = false;
    this.#failures = undefined;
    this.#targetCount = count;
    this.#quorum = undefined;
    if (plan.level === Consistency.One) return;
    this.#quorum = this.#ownQuorum ??= new QuorumTracker(this.#parts.memory);
    this.#quorum.begin(plan);
  }

  onReply(target: number, reply: Reply): boolean {
    this.#outstanding--;
    if (target < this.#localCount) this.#awaited--;
    if (this.#isWrite) {
      if (reply.kind === ReplyKind.Error) this.#refused(target, failureFrom(reply));
      else if (!this.#isAccepted) this.#accepted();
    }
    const isUsed = !this.#isAnswered && this.#count(target, reply);
    this.#finish();
    return isUsed;
  }

  onFailure(target: number, failure: Failure): void {
    this.#outstanding--;
    if (target < this.#localCount) this.#awaited--;
    if (this.#isWrite) {
      if (failure.kind === FailureKind.Unavailable) this.#refused(target, failure);
      // A deferred write isn't missed: the replica will run it.
      else if (failure.kind !== FailureKind.Deferred) this.#missed(target, failure);
    }
    if (!this.#isAnswered) this.#countFailure(target, failure);
    this.#finish();
  }

  onSlow(target: number): undefined {
    // At DC_ONE the other replicas were sent the write too: the first good reply is the answer from now on.
    if (this.#quorum !== undefined || this.#isAnswered || target !== this.#preferred) return;
    this.#preferred = ANY;
    if (this.#hasOther && this.#other.kind !== ReplyKind.Error) this.#answer(this.#other);
  }

  /** Returns whether the reply was the answer, or counted for it. */
  #count(target: number, reply: Reply): boolean {
    const quorum = this.#quorum;
    if (quorum !== undefined) {
      const hasVote = quorum.reply(target, reply, this.#command!, this.#parts.protocol);
      if (quorum.verdict !== Verdict.Open) this.#conclude(quorum, reply);
      return hasVote;
    }
    if (target === this.#preferred || this.#preferred === ANY || this.#outstanding === 0) {
      this.#answer(reply);
      return true;
    }
    if (!this.#hasOther) this.#hasOther = this.#other.store(reply.bytes, reply.start, reply.end, reply.kind);
    return false;
  }

  #countFailure(target: number, failure: Failure): void {
    const quorum = this.#quorum;
    if (quorum !== undefined) {
      quorum.failure(target, failure, this.#replicaOf(target));
      if (quorum.verdict !== Verdict.Open) this.#conclude(quorum);
      return;
    }
    if (this.#failures === undefined) {
      this.#failures = this.#ownFailures ??= new ReplicaFailures();
      this.#failures.clear();
    }
    this.#failures.add(this.#replicaOf(target), failure);
    const isPreferred = target === this.#preferred;
    if (this.#hasOther && (isPreferred || this.#outstanding === 0)) this.#answer(this.#other);
    else if (this.#outstanding === 0) {
      this.#fail(this.#failures.explain({ isWrite: this.#isWrite, needed: 1, total: this.#targetCount }));
    } else if (isPreferred) this.#preferred = ANY;
  }

  /** The quorum has a verdict. `last` is the reply that led to it, if it was one. */
  #conclude(quorum: QuorumTracker, last?: Reply): void {
    const { stats, protocol } = this.#parts;
    if (quorum.verdict !== Verdict.Agreed) {
      if (this.#isWrite) stats.client_non_quorum_w_responses++;
      else stats.client_non_quorum_r_responses++;
    }
    const { answer } = quorum;
    const reply = answer?.restore(last, this.#command!, protocol);
    if (reply !== undefined) this.#answer(reply);
    else this.#fail(answer === undefined ? quorum.explain(this.#isWrite) : noMemory);
    quorum.clear();
  }

  #answer(reply: Reply): void {
    this.#isAnswered = true;
    if (this.#awaited > 0) {
      const decided = new ReplyBuffer(this.#parts.memory);
      if (decided.store(reply.bytes, reply.start, reply.end, reply.kind)) return void (this.#decided = decided);
    }
    this.#sink!.onReply(this.#sinkTarget, reply);
  }

  #fail(failure: Failure): void {
    this.#isAnswered = true;
    this.#sink!.onFailure(this.#sinkTarget, failure);
  }

  /**
   * A replica that refuses a write which another accepts has missed it: it may be out of memory, or not know a script.
   */
  #refused(target: number, failure: Failure): void {
    if (this.#isAccepted) this.#missed(target, failure);
    else this.#refusals.push({ target, failure });
  }
  #accepted(): void {
    this.#isAccepted = true;
    for (const { target, failure } of this.#refusals) this.#missed(target, failure);
  }
  #missed(target: number, failure: Failure): void {
    this.#parts.onMissedWrite(this.#replicaOf(target), failure);
  }
  #replicaOf(target: number): Replica {
    return this.#replicas[this.#nodes[target]!]!;
  }

  /** Returns to the pool after the last reply. */
  #finish(): void {
    assert(this.#outstanding >= 0, "each replica replies once");
    if (this.#awaited === 0 && this.#decided !== undefined) {
      this.#sink!.onReply(this.#sinkTarget, this.#decided);
      this.#decided.clear();
      this.#decided = undefined;
    }
    if (this.#outstanding > 0) return;
    assert(this.#isAnswered, "the last reply decides");
    this.#batch?.end();
    this.#sink = undefined;
    this.#replicas = NO_REPLICAS;
    if (this.#refusals.length > 0) this.#refusals.length = 0;
    if (this.#hasOther) this.#other.clear();
    this.#parts.pool.release(this);
  }
}
