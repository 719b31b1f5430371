/**
 * Routes clients' requests to the primary of their replica set. A request that got lost is sent again, and another
 * replica relays it if this node can't reach the primary (relay.ts).
 *
 * The commands that a client sends without waiting must run in their order. On one link they do. So a request is
 * deferred while an earlier one is on another route, or has been refused. If that one then waits for a lock, it defers
 * only the requests of its own client.
 */
import { BinaryReader } from "../../lib/binary_codec.ts";
import { copyRange, NO_BYTES } from "../../lib/bytes.ts";
import { Consistency } from "../../consistency.ts";
import {
  type ClientCommand,
  CommandKind,
  emptyCommand,
  type EntryId,
  isBlocking,
  NO_CLIENT,
} from "../../effects/effect.ts";
import { noEntries } from "../../effects/entry_codec.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import { textOf } from "../log/entry_log.ts";
import { GAP } from "../replica/followers.ts";
import { withOwn } from "../replica/own_values.ts";
import { KnownPrimary } from "../replica/known_primary.ts";
import type { LogNode, LogReplicaSet } from "../log_node.ts";
import type { LogReplica } from "../replica/log_replica.ts";
import type { LogRequest, Message, Outcome } from "../messages/messages.ts";
import { ProtocolLevel } from "../messages/protocol_level.ts";
import { OwnVote } from "./own_vote.ts";
import { LogReply, type LogRequestSink, PendingRequest, type WaitingCommand } from "./pending_request.ts";
import { BatchedReply } from "./batched_reply.ts";
import { BatchedRequest } from "./batched_request.ts";
import { BatchedRequests, type TakenRequest } from "./batched_requests.ts";
import { ReplicaStatuses } from "./replica_statuses.ts";
import { ReturnedRequests } from "./returned_requests.ts";
import { Relay, relayTimeout } from "./relay.ts";
import { cutOff, failureOf, forgotten, locked, noLog, type Refusal, stopped } from "./request_failures.ts";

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
  readonly returned: ReturnedRequests = new ReturnedRequests();
  /** See `RunningLogs.freeze`. */
  isFrozen = false;
  /** Number of requests that later ones mustn't overtake (`PendingRequest.isOrdered`). */
  orderedCount = 0;
  /** How many of them are deferred. */
  #deferredCount = 0;
  /** Those of them that wait for a lock at the primary. */
  readonly #queued = new Set<PendingRequest>();
  /** One timer sends them. With more, each attempt that is refused at once would multiply the timers. */
  #isDeferredScheduled = false;
  /** The node that the last of them was sent to. */
  #orderedTarget: number | undefined;
  /** The requests that this node relays for others. */
  readonly #relayed: Relay;
  /** `known.relay`, from the moment when the requests on the lost link were sent there. */
  #relayPeer: number | undefined;
  /** The batched request that is being received. */
  readonly #request = new BatchedRequest();
  /** The last write that this node acknowledged to a client. Its reads at `dc_one` include it. */
  lastWrite: EntryId | undefined;
  /** The primary has been asked for a later one. */
  #isReplacing = false;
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
    this.#relayed = new Relay(node, this);
    this.batched = new BatchedRequests(node, this);
    this.statuses = new ReplicaStatuses(node, this);
    this.#upAt = node.now;
  }

  /** This node's replica has every write that the node has acknowledged to clients. */
  get readsHere(): boolean {
    return this.replica !== undefined && !this.#node.isDatastoreDown && this.replica.reads.canRead(this.lastWrite);
  }
  /** See `LogRouter`. */
  get readsAtPrimary(): boolean {
    return this.replica === undefined && this.orderedCount === 0 && this.known.live !== undefined;
  }
  /** No request is in flight, except for those that wait for a key. */
  get isIdle(): boolean {
    return this.batched.isEmpty && this.#pending.values().every(({ isBlocked }) => isBlocked);
  }
  get replicaSet(): LogReplicaSet {
    return this.#replicaSet;
  }

  /** Runs a client's command. Returns its id, for `cancel`. `reader`: the replica that answers a read at `dc_one`. */
  submit(command: ClientCommand, level: Consistency, sink: LogRequestSink, reader?: number): RequestId {
    const isLocalRead = command.kind === CommandKind.Read && level === Consistency.One && command.client !== NO_CLIENT;
    const id = this.#node.nextRequestId();
    const pending = new PendingRequest(id, command, level, sink, isLocalRead, this.#node, reader);
    const { replica } = this;
    // Without a link to the primary, this node's replica would wait in vain for the entries that it lacks.
    if (isLocalRead && replica !== undefined && this.#relay !== undefined && !this.readsHere) {
      if (reader === this.#node.self) {
        sink.failed(cutOff);
        return id;
      }
      pending.isLocalRead = reader !== undefined;
      this.#accept(pending);
    } else if (reader === undefined && isLocalRead && replica !== undefined && !this.#node.isDatastoreDown) {
      replica.reads.read(command, this.lastWrite, {
        replied: (reply) => sink.replied(reply, undefined),
        failed: () => {
          pending.isLocalRead = false;
          this.#replaceLostWrite();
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
    if (!pending.isDeferred) this.#send(pending, this.#silentTarget(pending));
  }
  /** Sends a new request behind all earlier ones. */
  #accept(pending: PendingRequest): void {
    const { batched } = this;
    pending.order = batched.nextNumber - 0.5;
    batched.sendNew();
    if (pending.isLocalRead || pending.command.client === NO_CLIENT) {
      this.#add(pending);
      return this.#send(pending);
    }
    const target = this.batchedTarget;
    const mustWait = this.orderedCount > 0 &&
      (this.#deferredCount > 0 || this.#orderedTarget !== (target ?? this.#relay));
    for (const request of batched.takeUnsent()) {
      if (mustWait) this.#defer(this.#adopt(request));
      else this.sendAlone(request);
    }
    this.#add(pending);
    if (mustWait || target === undefined) this.#keepOrder(pending);
    if (mustWait) this.#defer(pending);
    else this.#send(pending);
    this.passQueued();
  }
  /** Has new requests sent with the deferred ones, if they would otherwise wait for the lock of another client. */
  passQueued(): void {
    if (this.#queued.size === 0) return;
    for (const request of this.batched.takeUnsent()) this.#defer(this.#adopt(request));
    this.#sendDeferred();
  }
  #keepOrder(pending: PendingRequest): void {
    if (pending.isOrdered || pending.command.client === NO_CLIENT) return;
    pending.isOrdered = true;
    this.orderedCount++;
    this.#orderedTarget = undefined;
  }
  #defer(pending: PendingRequest): void {
    this.#queued.delete(pending);
    if (!pending.isDeferred) this.#deferredCount++;
    pending.isDeferred = true;
  }
  /** Later requests needn't wait for this one any more. */
  #release(pending: PendingRequest): void {
    if (!pending.isOrdered) return;
    this.#queued.delete(pending);
    if (pending.isDeferred) this.#deferredCount--;
    pending.isOrdered = pending.isDeferred = false;
    if (--this.orderedCount === 0) this.batched.resume();
    else this.#sendDeferred();
  }
  #add(pending: PendingRequest): void {
    this.#pending.set(this.#keyOf(pending.id), pending);
    pending.bytes = pending.command.bytes.length;
    this.#node.requestBytes += pending.bytes;
  }
  #remove(key: number | string, pending: PendingRequest): void {
    this.#pending.delete(key);
    this.#free(pending);
    this.#release(pending);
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
      new LogReply(this.#node, sink, target),
      false,
      this.#node,
    );
    pending.target = peer;
    pending.attempt = peer === undefined ? 0 : 1;
    pending.sentAt = pending.openSince = sentAt;
    pending.deadline = sentAt + this.#node.timings.requestTimeout;
    pending.order = id.number;
    this.#keepOrder(pending);
    this.#add(pending);
    return pending;
  }
  /** Sends a batched request in a message of its own. */
  sendAlone(request: TakenRequest): void {
    this.#send(this.#adopt(request));
  }
  /** Batched requests are numbered separately. */
  #keyOf(id: RequestId): number | string {
    return id.origin === this.#node.origin ? id.number : textOf(id);
  }

  #send(pending: PendingRequest, silent?: number): void {
    if (!pending.isRetry || pending.isBlocked) pending.openSince = this.#node.now;
    pending.isBlocked = false;
    this.#queued.delete(pending);
    pending.target = undefined;
    pending.sentAt = this.#node.now;
    pending.attempt++;
    if (pending.isOrdered) this.#orderedTarget = undefined;
    if (pending.isLocalRead) this.#sendRead(pending);
    else this.#route(pending, silent);
  }
  /** The node that has had the request for too long. */
  #silentTarget({ isBlocked, sentAt, target }: PendingRequest): number | undefined {
    return !isBlocked && this.#silenceSince(sentAt) > this.#retryAfter ? target : undefined;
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
      if (this.awaitsElection) return replica!.election.start();
      target = this.#relay;
      isRelayed = target !== undefined;
      target ??= replicas.find((peer) => peer !== node.self && !node.isDown(peer));
    }
    if (target === undefined) return;
    pending.target = target;
    if (pending.isOrdered) this.#orderedTarget = target;
    if (isRelayed) pending.relayedAt = node.now;
    const since = isRetry ? Math.max(0, Math.floor(node.timestamps.wall - (node.now - pending.openSince))) : undefined;
    const request = { type: "request", id, attempt, level, isRetry, isRelayed, command, since } as const;
    if (target === node.self) replica!.primary.execute(target, request);
    else this.sendRequest(target, request);
  }
  sendRequest(to: number, request: LogRequest): void {
    const { since, command: { client, deadline, isRecorded = false } } = request;
    if (client !== undefined && this.#node.understands(to, ProtocolLevel.Detailed)) {
      return this.send(to, { ...request, type: "detailed", since, isRecorded, client, deadline });
    }
    if (isRecorded && this.#node.understands(to, ProtocolLevel.Recorded)) {
      return this.send(to, { ...request, type: "recorded", since });
    }
    const isDated = since !== undefined && this.#node.understands(to, ProtocolLevel.DatedRetries);
    this.send(to, isDated ? { ...request, type: "retry", since } : request);
  }
  /** The replica that relays all requests, because this node can't reach the primary. */
  get #relay(): number | undefined {
    const peer = this.#relayPeer;
    return peer === undefined || this.batchedTarget !== undefined || this.#node.isDown(peer) ? undefined : peer;
  }
  /** True if requests wait until this node's replica has found a primary, or a relay. */
  get awaitsElection(): boolean {
    return this.replica !== undefined && !this.#node.isDatastoreDown && this.batchedTarget === undefined &&
      this.#relay === undefined;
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
    this.#relayed.onBusy();
  }
  /** Sends requests again whose node is lost, silent or no longer the primary. Gives up those past their deadline. */
  resend(isLost: (peer: number) => boolean = () => false): void {
    const { known } = this;
    const node = this.#node;
    const { now, timings } = node;
    if (known.live !== undefined) known.relay = undefined;
    const relay = this.#relayPeer = known.relay;
    const peer = relay ?? known.peer;
    if (peer !== undefined && node.isTransferring(peer)) this.onBusy();
    this.#relayed.dropLost(isLost);
    const isGone = (peer: number) => isLost(peer) || (relay !== undefined && node.isDown(peer));
    for (const request of this.batched.takeOverdue(this.#retryAfter, this.#silenceSince, isGone)) this.#adopt(request);
    if (this.#replicaSet.replicas.some((replica) => !node.isDown(replica))) this.#upAt = now;
    const isOutage = now - this.#upAt > timings.outageWait;
    const primary = this.batchedTarget;
    const lost: PendingRequest[] = [];
    for (const [key, pending] of this.#pending.size === 0 ? [] : [...this.#pending]) {
      const { target } = pending;
      if (
        this.#silenceSince(pending.deadline - timings.requestTimeout) > timings.requestTimeout ||
        (isOutage && target === undefined)
      ) this.#fail(key, pending);
      else if (pending.isDeferred) continue;
      else if (target === undefined || (target !== node.self && (isGone(target) || this.#isOverdue(pending)))) {
        pending.isRetry ||= target !== undefined;
        if (!pending.isLocalRead && !pending.isBlocked) this.#keepOrder(pending);
        lost.push(pending);
      } else if (primary !== undefined && target !== primary && !pending.isLocalRead && !pending.isBlocked) {
        // A former primary may still refuse it.
        this.#keepOrder(pending);
      }
    }
    this.#sendInOrder(lost);
    this.batched.sendNew();
  }
  #isOverdue({ isBlocked, sentAt, relayedAt }: PendingRequest): boolean {
    if (!isBlocked) return this.#silenceSince(sentAt) > this.#retryAfter;
    // As long as a relay knows a blocked request, it may cancel it. One that still waits keeps its place.
    const { now, timings } = this.#node;
    return now - sentAt > this.#retryAfter && sentAt - relayedAt < relayTimeout(timings);
  }
  /** The ordered ones all take the route of the first one. Those behind one that isn't sent now are deferred. */
  #sendInOrder(requests: PendingRequest[]): void {
    if (requests.length === 0) return;
    requests.sort((a, b) => a.order - b.order);
    const due = new Set(requests);
    // By client: the place of its first request that isn't sent now.
    const firstOther = new Map<number | undefined, number>();
    for (const other of this.#pending.values()) {
      if (!other.isOrdered || due.has(other)) continue;
      const client = this.#queued.size === 0 ? undefined : other.command.client;
      firstOther.set(client, Math.min(firstOther.get(client) ?? Infinity, other.order));
    }
    const isNext = ({ order, command: { client } }: PendingRequest) =>
      order < (firstOther.get(undefined) ?? firstOther.get(client) ?? Infinity);
    const first = requests.find(({ isOrdered }) => isOrdered);
    const silent = first && this.#silentTarget(first);
    // To send one can end an election, which sends all of them.
    const attempts = requests.map(({ attempt }) => attempt);
    for (const [i, pending] of requests.entries()) {
      const isDue = pending.attempt === attempts[i] && !pending.isDeferred;
      if (!isDue || !this.#pending.has(this.#keyOf(pending.id))) continue;
      if (!pending.isOrdered) this.#send(pending, this.#silentTarget(pending));
      else if (isNext(pending)) this.#send(pending, silent);
      else {
        pending.target = undefined;
        this.#defer(pending);
      }
    }
    this.#sendDeferred();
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
      if (!isBlocking(command.kind)) continue;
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
  onRequests(from: number, { origin, first, oldest, requests, clients }: Message & { type: "requests" }): void {
    const input = new BinaryReader(requests.bytes, requests.start, requests.end);
    const wouldOvertake = this.returned.isUnknownTo(from, origin, oldest) && this.replica?.isPrimary === true;
    for (let number = first; input.offset < input.end; number++) {
      const request = this.#request.read(origin, number, input, clients?.[number - first]);
      if (wouldOvertake) this.replica!.primary.refuseLater(from, request);
      else this.onRequest(from, request);
    }
  }
  /** The request may be a batched one, and borrowed. */
  onRequest(from: number, request: LogRequest): void {
    const { replica, known } = this;
    if (replica === undefined) return;
    if (replica.isPrimary) return replica.primary.execute(from, request);
    if (known.live === undefined) replica.election.start();
    else if (request.isRelayed) return this.#relayed.forward(from, known.live, request);
    this.answer(from, request.id, request.attempt, { type: "refused" });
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
    if (outcome.type === "refused" || outcome.type === "retry") this.returned.add(to, id);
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
  /** Without one of its requests, the replica sees a gap in the log, and joins again. */
  onAppendOwn(from: number, message: Message & { type: "appendOwn" }): void {
    const { origin, epoch, round } = message;
    const find = (number: number) =>
      origin !== this.#node.batchedOrigin
        ? undefined
        : this.batched.commandOf(number, from) ?? this.#pending.get(this.#keyOf({ origin, number }))?.command;
    const append = withOwn(message, find);
    this.replica?.follower.onAppend(
      from,
      append ?? { type: "append", epoch, after: GAP, entries: noEntries, round, isAwaited: true },
    );
  }
  onReadOwn(from: number, { id, end, at }: Message & { type: "readOwn" }): void {
    if (id.origin !== this.#node.batchedOrigin) return;
    const { replica, batched } = this;
    const command = batched.commandOf(id.number, from);
    const isEqual = command !== undefined && this.vote.completes(end) && replica!.log.end === end.position;
    const reply = isEqual ? replica!.datastore.readAt(command, at) : undefined;
    if (reply === undefined) return this.#complete(from, id, 1, RETRY);
    this.#repliedAt = this.#node.now;
    batched.onOwnReply(id.number, reply);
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
  onReply(from: number, message: Message & { type: "reply" }): void {
    const { id, attempt, outcome, primary } = message;
    const { known } = this;
    const { self, origin, batchedOrigin, isDatastoreDown } = this.#node;
    if (id.origin !== origin && id.origin !== batchedOrigin) return this.#relayed.onReply(from, message);
    const named = primary === undefined ? undefined : this.#replicaSet.replicas[primary];
    // A late reply can name this node after it has stepped down. With that hint, this node would refuse every election.
    const peer = named === self ? undefined : named;
    // A node whose replica works learns this from its elections.
    const hasReplica = this.replica !== undefined && !isDatastoreDown;
    const isHint = outcome.type !== "done" && !hasReplica && peer !== undefined && peer !== from;
    if (isHint) {
      known.peer = peer;
      known.relay = from;
    } else if (peer === undefined && from === known.relay) known.relay = this.#relayPeer = undefined;
    this.#complete(from, id, attempt, outcome);
    if (isHint && known.live === undefined && this.#relayPeer !== from) this.resend();
  }

  #complete(from: number, id: RequestId, attempt: number, outcome: Outcome): void {
    const key = this.#keyOf(id);
    const pending = this.#pending.get(key) ?? this.#takeBatched(id, from);
    if (pending === undefined || pending.target !== from) return;
    // Otherwise a long pipeline that was sent again would be sent once more, and so on, before its turn has come.
    if (outcome.type === "done" && pending.isOrdered) this.#repliedAt = this.#node.now;
    // The reply to an earlier attempt may be that of an outdated primary.
    if (attempt !== pending.attempt) return;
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
      this.#release(pending);
      pending.command = { ...pending.command, kind: CommandKind.BlockAgain };
      pending.sink.waits?.();
    } else if (outcome.type === "queued") {
      if (pending.isOrdered) this.#queued.add(pending);
      this.batched.resume();
      this.#sendDeferred();
    } else if (outcome.type === "unknown" || outcome.type === "locked") {
      this.#remove(key, pending);
      pending.sink.failed(outcome.type === "unknown" ? forgotten : locked(pending.isRetry));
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
  /**
   * A write of a former primary may never arrive, and every read would wait for it. The end of the current primary's log
   * takes its place: a replica that has reached it answers like the primary.
   */
  #replaceLostWrite(): void {
    const { lastWrite, known } = this;
    if (lastWrite === undefined || lastWrite.epoch === known.epoch || this.#isReplacing) return;
    this.#isReplacing = true;
    const done = () => void (this.#isReplacing = false);
    this.submit(emptyCommand(CommandKind.Watch), Consistency.One, { replied: done, failed: done });
  }
  #retryLater(key: number | string, pending: PendingRequest, mayBeDone = true): void {
    pending.isRetry ||= mayBeDone;
    if (pending.reader !== undefined && pending.attempt === READ_ATTEMPTS) return this.#fail(key, pending);
    // The replica lacks the entry that the read must follow. The primary has it.
    if (pending.isLocalRead) this.#replaceLostWrite();
    pending.isLocalRead = pending.reader !== undefined;
    pending.target = undefined;
    if (pending.isOrdered) {
      this.#defer(pending);
      return this.#sendDeferred();
    }
    this.#node.after(RETRY_DELAY, () => {
      if (pending.target === undefined && !pending.isDeferred && this.#pending.has(key)) this.#send(pending);
    });
  }
  /** Requests are deferred, and all other ordered ones have their replies or wait for a lock. */
  get #isDeferredDue(): boolean {
    return this.#deferredCount > 0 && this.#deferredCount + this.#queued.size === this.orderedCount;
  }
  /** Sends the deferred requests when that keeps their order. */
  #sendDeferred(): void {
    if (this.#isDeferredScheduled || !this.#isDeferredDue) return;
    this.#isDeferredScheduled = true;
    this.#node.after(RETRY_DELAY, () => {
      this.#isDeferredScheduled = false;
      if (!this.#isDeferredDue) return;
      const waiting = new Set(this.#queued.values().map(({ command }) => command.client));
      const due = [...this.#pending.values()].filter(({ isDeferred, command }) =>
        isDeferred && !waiting.has(command.client)
      );
      this.#deferredCount -= due.length;
      for (const pending of due) pending.isDeferred = false;
      this.#sendInOrder(due);
    });
  }
}
