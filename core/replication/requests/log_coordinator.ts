/**
 * Routes clients' requests to the primary of their replica set. A request that got lost is sent again, and another
 * replica relays it if this node can't reach the primary.
 */
import { BinaryReader } from "../../lib/binary_codec.ts";
import { copyRange, NO_BYTES } from "../../lib/bytes.ts";
import { Consistency } from "../../consistency.ts";
import { type ClientCommand, CommandKind, type EntryId, isBlocking } from "../../effects/effect.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import { textOf } from "../log/entry_log.ts";
import { KnownPrimary } from "../replica/known_primary.ts";
import type { LogNode, LogReplicaSet } from "../log_node.ts";
import type { LogReplica } from "../replica/log_replica.ts";
import type { LogRequest, Message, Outcome } from "../messages/messages.ts";
import { OwnVote } from "./own_vote.ts";
import { BatchedSink, type LogRequestSink, PendingRequest, type WaitingCommand } from "./pending_request.ts";
import { BatchedReply } from "./batched_reply.ts";
import { BatchedRequest } from "./batched_request.ts";
import { BatchedRequests, type TakenRequest } from "./batched_requests.ts";
import { ReplicaStatuses } from "./replica_statuses.ts";
import { Relay } from "./relay.ts";
import { failureOf, forgotten, noLog, type Refusal, stopped } from "./request_failures.ts";

type Replies = Message & { type: "replies" };

/** Before a refused request is sent again, ms. */
const RETRY_DELAY = 3;
const RETRY: Outcome = { type: "retry" };
/** Attempts of a read that only one replica can answer. In each of them it waits for its entry. */
const READ_ATTEMPTS = 5;

export class LogCoordinator {
  readonly known: KnownPrimary;
  /** Undefined on a node without a replica of the replica set. */
  replica: LogReplica | undefined;
  readonly #node: LogNode;
  readonly #replicaSet: LogReplicaSet;
  readonly statuses: ReplicaStatuses;
  readonly vote: OwnVote;
  readonly #pending = new Map<number | string, PendingRequest>();
  readonly batched: BatchedRequests;
  /** Number of batched requests that are sent again. Later ones wait for them. */
  retriedBatched = 0;
  /** Those that were refused. They are sent together. */
  #refusedBatched = 0;
  /** The batched request that is being received. */
  readonly #request = new BatchedRequest();
  /** The last write that this node acknowledged to a client. Its reads at `dc_one` include it. */
  lastWrite: EntryId | undefined;
  /** When a replica was last up. */
  #upAt: number;
  /** When the primary last said that the requests of this node have to wait. */
  #busyAt = -Infinity;
  /** When it last sent replies. */
  #repliedAt = -Infinity;

  constructor(node: LogNode, replicaSet: LogReplicaSet) {
    this.#node = node;
    this.#replicaSet = replicaSet;
    this.known = new KnownPrimary(node);
    this.vote = new OwnVote(node, this);
    this.batched = new BatchedRequests(node, this);
    this.statuses = new ReplicaStatuses(node, this);
    this.#upAt = node.now;
  }

  /** This node's replica has every write that the node has acknowledged to clients. */
  get readsHere(): boolean {
    return this.replica !== undefined && !this.#node.isDatastoreDown && this.replica.reads.canRead(this.lastWrite);
  }
  get replicaSet(): LogReplicaSet {
    return this.#replicaSet;
  }

  /** Runs a client's command. Returns its id, for `cancel`. `reader`: the replica that answers a read at `dc_one`. */
  submit(command: ClientCommand, level: Consistency, sink: LogRequestSink, reader?: number): RequestId {
    const isLocalRead = command.kind === CommandKind.Read && level === Consistency.One;
    const id = this.#node.nextRequestId();
    const pending = new PendingRequest(id, command, level, sink, isLocalRead, this.#node, reader);
    if (reader === undefined && isLocalRead && this.replica !== undefined && !this.#node.isDatastoreDown) {
      this.replica.reads.read(command, this.lastWrite, {
        replied: (reply) => sink.replied(reply, undefined),
        failed: () => {
          pending.isLocalRead = false;
          this.#accept(pending);
        },
      });
    } else this.#accept(pending);
    return id;
  }
  /**
   * Ends a command that waits (`CommandKind.Block`). Its sink then gets the reply: an empty one, unless the command got
   * something at the same time.
   */
  cancel(id: RequestId): void {
    const pending = this.#pending.get(this.#keyOf(id));
    if (pending === undefined || !isBlocking(pending.command.kind)) return;
    if (pending.target === undefined && !pending.isRetry) {
      // No primary has seen it.
      this.#remove(this.#keyOf(id), pending);
      return pending.sink.replied(NO_BYTES, undefined);
    }
    pending.command = { ...pending.command, kind: CommandKind.Cancel, awaited: [] };
    pending.deadline = this.#node.now + this.#node.timings.requestTimeout;
    // If the primary doesn't know that it waits, another attempt may still arrive.
    pending.isRetry ||= !pending.isBlocked;
    this.#send(pending);
  }
  #accept(pending: PendingRequest): void {
    this.#add(pending);
    this.#send(pending);
  }
  #add(pending: PendingRequest): void {
    this.#pending.set(this.#keyOf(pending.id), pending);
    pending.bytes = pending.command.bytes.length;
    this.#node.requestBytes += pending.bytes;
  }
  #remove(key: number | string, pending: PendingRequest): void {
    this.#pending.delete(key);
    this.#free(pending);
    if (!pending.wasBatched) return;
    if (pending.isRefused) this.#refusedBatched--;
    if (--this.retriedBatched === 0) this.batched.resume();
    else this.#resendRefused();
  }
  #free(pending: PendingRequest): void {
    this.#node.requestBytes -= pending.bytes;
    pending.bytes = 0;
  }
  /** Sends a batched request again like any other. Returns it. */
  #adopt({ request: { id, level, command }, sink, target, peer, sentAt }: TakenRequest): PendingRequest {
    const pending = new PendingRequest(
      id,
      command,
      level,
      new BatchedSink(this.#node, sink, target),
      false,
      this.#node,
    );
    pending.target = peer;
    pending.attempt = peer === undefined ? 0 : 1;
    pending.sentAt = sentAt;
    pending.deadline = sentAt + this.#node.timings.requestTimeout;
    pending.wasBatched = true;
    this.retriedBatched++;
    this.#add(pending);
    return pending;
  }
  /** Sends a batched request that has no target. */
  resendBatched(request: TakenRequest): void {
    this.#send(this.#adopt(request));
  }
  /** Requests of this node have numbers of their own. */
  #keyOf(id: RequestId): number | string {
    return id.origin === this.#node.origin ? id.number : textOf(id);
  }

  #send(pending: PendingRequest): void {
    // Earlier requests of the same client go first.
    if (pending.wasBatched) this.batched.sendNew();
    else this.batched.sendAll();
    const { now } = this.#node;
    const isSilent = !pending.isBlocked && this.#silenceSince(pending.sentAt) > this.#retryAfter;
    pending.isBlocked = false;
    const silent = isSilent ? pending.target : undefined;
    pending.target = undefined;
    pending.sentAt = now;
    pending.attempt++;
    if (pending.isLocalRead) this.#sendRead(pending);
    else this.#route(pending, silent);
  }
  #sendRead(pending: PendingRequest): void {
    const node = this.#node;
    const target = pending.reader ?? this.#replicaSet.replicas.find((replica) => !node.isDown(replica));
    if (target === undefined) return;
    pending.target = target;
    const { id, attempt, command } = pending;
    const message = { type: "read", id, attempt, after: this.lastWrite, command } as const;
    if (target === node.self) this.onRead(target, message);
    else node.send(target, this.#replicaSet, message);
  }
  /**
   * Sends it to the primary. If this node can't reach the primary, or the primary didn't reply (`silent`), another
   * replica relays it.
   */
  #route(pending: PendingRequest, silent: number | undefined): void {
    const { known, replica } = this;
    const { replicas } = this.#replicaSet;
    const node = this.#node;
    const { id, attempt, level, isRetry, command } = pending;
    let isRelayed = false;
    let target = known.peer;
    if (replica?.isPrimary) target = node.self;
    else if (silent !== undefined && silent === target) {
      target = replicas.find((peer) => peer !== silent && peer !== node.self && !node.isDown(peer)) ?? silent;
      isRelayed = target !== silent;
    } else if (known.live === undefined) {
      isRelayed = known.relay !== undefined && !node.isDown(known.relay);
      target = isRelayed ? known.relay : undefined;
      if (target === undefined && replica !== undefined && !node.isDatastoreDown) return replica.election.start();
      target ??= replicas.find((peer) => peer !== node.self && !node.isDown(peer));
    }
    if (target === undefined) return;
    pending.target = target;
    const request = { type: "request", id, attempt, level, isRetry, isRelayed, command } as const;
    if (target === node.self) replica!.primary.execute(target, request);
    else node.send(target, this.#replicaSet, request);
  }
  /** A request without a reply is sent again after this time, ms. */
  get #retryAfter(): number {
    return this.#node.timings.requestTimeout / 5;
  }

  /**
   * How long a request that was sent at `sentAt` has waited in vain, ms. The primary replies in order: while it replies
   * to earlier ones, that counts up to the timeout only.
   */
  readonly #silenceSince = (sentAt: number): number => {
    const { now, timings: { requestTimeout } } = this.#node;
    return now - Math.max(sentAt, this.#busyAt, Math.min(this.#repliedAt, sentAt + requestTimeout));
  };
  /** The time for which they have waited doesn't count. */
  onBusy(): void {
    this.#busyAt = this.#node.now;
  }
  /** Sends requests again whose node is lost, silent or no longer the primary. Gives up those past their deadline. */
  resend(isLost: (peer: number) => boolean = () => false): void {
    if (this.known.peer !== undefined && this.#node.isTransferring(this.known.peer)) this.onBusy();
    this.batched.sendNew();
    for (const request of this.batched.takeOverdue(this.#retryAfter, this.#silenceSince, isLost)) this.#adopt(request);
    const { now, self, timings } = this.#node;
    if (this.#replicaSet.replicas.some((replica) => !this.#node.isDown(replica))) this.#upAt = now;
    if (this.#pending.size === 0) return;
    const isOutage = now - this.#upAt > timings.outageWait;
    for (const [key, pending] of [...this.#pending]) {
      const { target } = pending;
      const isSilent = !pending.isBlocked && this.#silenceSince(pending.sentAt) > this.#retryAfter;
      if (
        this.#silenceSince(pending.deadline - timings.requestTimeout) > timings.requestTimeout ||
        (isOutage && target === undefined)
      ) this.#fail(key, pending);
      else if (pending.isRefused) continue;
      else if (
        target === undefined || (target !== self && (isLost(target) || isSilent))
      ) {
        pending.isRetry ||= target !== undefined;
        this.#send(pending);
      }
    }
  }

  #fail(
    key: number | string,
    pending: PendingRequest,
    refusal: Refusal = { unable: [], mayBeDone: pending.mayBeDone },
  ): void {
    this.#remove(key, pending);
    const { command, level, sink } = pending;
    sink.failed(failureOf(command, level, this.#replicaSet, this.known.peer, this.#node, refusal));
  }

  /** Takes the requests of this node's clients that wait for a key, to have them wait in another log. */
  takeWaiting(): WaitingCommand[] {
    const taken: WaitingCommand[] = [];
    for (const [key, pending] of this.#pending) {
      const { id, command, level, sink } = pending;
      if (!isBlocking(command.kind) || id.origin !== this.#node.origin) continue;
      this.#remove(key, pending);
      taken.push({ id, command: { ...command, kind: CommandKind.Block }, level, sink });
    }
    return taken;
  }
  /** Fails all requests. */
  stop(): void {
    for (const request of this.batched.takeAll()) this.#adopt(request);
    for (const [key, pending] of [...this.#pending]) {
      this.#remove(key, pending);
      pending.sink.failed(pending.mayBeDone ? stopped : noLog);
    }
  }

  // ---- The primary
  opened(peer: number): void {
    this.statuses.forget(peer);
    this.replica?.opened(peer);
    this.resend((node) => node === peer);
  }

  // ---- Messages
  /** The node that runs batched requests; undefined if it is unknown or down. */
  get batchedTarget(): number | undefined {
    return this.replica?.isPrimary === true ? this.#node.self : this.known.live;
  }
  send(to: number, message: Message): void {
    this.#node.send(to, this.#replicaSet, message);
  }
  onRequests(from: number, { origin, first, requests: { bytes, start, end } }: Message & { type: "requests" }): void {
    const input = new BinaryReader(bytes, start, end);
    for (let number = first; input.offset < end; number++) {
      this.onRequest(from, this.#request.read(origin, number, input));
    }
  }
  /** The request may be a batched one, and borrowed. */
  onRequest(from: number, request: LogRequest): void {
    const { replica, known } = this;
    if (replica === undefined) return;
    if (replica.isPrimary) return replica.primary.execute(from, request);
    const { id, attempt, command, level } = request;
    if (known.live === undefined) replica.election.start();
    else if (request.isRelayed && !this.#pending.has(this.#keyOf(id))) {
      const pending = new PendingRequest(id, command, level, new Relay(this, from, id, attempt), false, this.#node);
      pending.isRetry = true;
      return this.#accept(pending);
    }
    this.answer(from, id, attempt, { type: "refused" });
  }
  onRead(from: number, { id, attempt, after, command }: Message & { type: "read" }): void {
    const failed = () => this.answer(from, id, attempt, RETRY);
    if (this.replica === undefined) return failed();
    const replied = (reply: Uint8Array) =>
      this.answer(from, id, attempt, { type: "done", reply, entry: undefined, missingVote: undefined });
    this.replica.reads.read(command, after, { replied, failed });
  }
  /** Tells a node what became of its request. */
  answer(to: number, id: RequestId, attempt: number, outcome: Outcome): void {
    if (to === this.#node.self) return this.#complete(to, id, attempt, outcome);
    const primary = this.known.live === undefined ? undefined : this.#replicaSet.replicas.indexOf(this.known.live);
    this.#node.send(to, this.#replicaSet, { type: "reply", id, attempt, outcome, primary });
  }
  /** Sends replies to batched requests. */
  answerBatched(to: number, replies: Replies): void {
    if (to === this.#node.self) this.onReplies(to, replies);
    else this.send(to, replies);
  }
  onReplies(from: number, replies: Replies): void {
    // Otherwise another process had this address.
    if (replies.origin !== this.#node.batchedOrigin) return;
    if (this.vote.completes(replies.missingVote)) return this.#useReplies(from, replies);
    const kept = { ...replies, replies: copyRange(replies.replies) };
    this.vote.wait(replies.missingVote, () => this.#useReplies(from, kept), () => this.#retryAll(from, kept));
  }
  #useReplies(from: number, replies: Replies): void {
    this.#repliedAt = this.#node.now;
    this.#noteWrite(replies.entry);
    this.batched.onReplies(from, replies);
  }
  #retryAll(from: number, { origin, replies: { bytes, start, end } }: Replies): void {
    const input = new BinaryReader(bytes, start, end);
    const reply = new BatchedReply();
    while (input.offset < end) this.#complete(from, { origin, number: reply.read(input).number }, 1, RETRY);
  }
  /** The reply to a batched request that may have been sent again. */
  onLateReply(from: number, number: number, reply: Uint8Array, { origin, entry }: Replies): void {
    this.#complete(from, { origin, number }, 1, { type: "done", reply, entry, missingVote: undefined });
  }
  onReply(from: number, { id, attempt, outcome, primary }: Message & { type: "reply" }): void {
    const peer = primary === undefined ? undefined : this.#replicaSet.replicas[primary];
    if (outcome.type !== "done" && this.replica === undefined && peer !== undefined && peer !== from) {
      this.known.peer = peer;
      this.known.relay = from;
    }
    this.#complete(from, id, attempt, outcome);
  }

  #complete(from: number, id: RequestId, attempt: number, outcome: Outcome): void {
    const key = this.#keyOf(id);
    const pending = this.#pending.get(key) ?? this.#takeBatched(id, from);
    if (pending === undefined || pending.target !== from) return;
    // Otherwise a long pipeline that was sent again would be sent once more, and so on, before its turn has come.
    if (outcome.type === "done" && pending.wasBatched) this.#repliedAt = this.#node.now;
    if (!this.#node.rules.isLatestAttempt(attempt, pending.attempt)) return;
    if (outcome.type === "done") {
      const latest = pending.attempt;
      const isCurrent = () => this.#pending.has(key) && pending.attempt === latest;
      this.vote.wait(
        outcome.missingVote,
        () => isCurrent() && this.#finish(key, pending, outcome),
        () => isCurrent() && this.#retryLater(key, pending),
      );
    } else if (outcome.type === "waiting") {
      pending.isBlocked = true;
      this.#free(pending);
      pending.command = { ...pending.command, kind: CommandKind.BlockAgain };
      pending.sink.waits?.();
    } else if (outcome.type === "unknown") {
      this.#remove(key, pending);
      pending.sink.failed(forgotten);
    } else if (outcome.type === "unavailable") {
      const unable = outcome.unable.map((replica) => this.#replicaSet.replicas[replica]!);
      this.#fail(key, pending, { unable, mayBeDone: pending.isRetry });
    } else this.#retryLater(key, pending, outcome.type === "retry");
  }
  #takeBatched({ origin, number }: RequestId, from: number): PendingRequest | undefined {
    const request = origin === this.#node.batchedOrigin ? this.batched.take(number, from) : undefined;
    return request && this.#adopt(request);
  }
  #finish(key: number | string, pending: PendingRequest, { reply, entry }: Outcome & { type: "done" }): void {
    this.#remove(key, pending);
    this.#noteWrite(entry);
    pending.sink.replied(reply, entry);
  }
  #noteWrite(entry: EntryId | undefined): void {
    const last = this.lastWrite;
    const isOlder = last !== undefined && entry?.epoch === last.epoch && entry.position < last.position;
    if (entry !== undefined && !isOlder) this.lastWrite = entry;
  }
  #retryLater(key: number | string, pending: PendingRequest, mayBeDone = true): void {
    pending.isRetry ||= mayBeDone;
    if (pending.reader !== undefined && pending.attempt === READ_ATTEMPTS) return this.#fail(key, pending);
    // The replica lacks the entry that the read must follow. The primary has it.
    pending.isLocalRead = pending.reader !== undefined;
    pending.target = undefined;
    if (pending.wasBatched) {
      pending.isRefused = true;
      this.#refusedBatched++;
      return this.#resendRefused();
    }
    this.#node.after(RETRY_DELAY, () => {
      if (pending.target === undefined && this.#pending.has(key)) this.#send(pending);
    });
  }
  /** Sends the refused requests again when all those before them have replies, so that they keep their order. */
  #resendRefused(): void {
    if (this.#refusedBatched === 0 || this.#refusedBatched < this.retriedBatched) return;
    this.#node.after(RETRY_DELAY, () => {
      if (this.#refusedBatched === 0 || this.#refusedBatched < this.retriedBatched) return;
      const refused = [...this.#pending.values()].filter(({ isRefused }) => isRefused);
      refused.sort((a, b) => a.id.number - b.id.number);
      this.#refusedBatched = 0;
      for (const pending of refused) pending.isRefused = false;
      for (const pending of refused) this.#send(pending);
    });
  }
}
