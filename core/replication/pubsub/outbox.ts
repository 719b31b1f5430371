/**
 * The records for one node. An outbox numbers them, and keeps them until they are acknowledged or
 * exceed its bounds. When acknowledgements stop, it probes the direct link and relays, and continues on the route that
 * answers first.
 */
import type { MessageRoute } from "../../contracts/message_delivery.ts";
import { assert } from "../../lib/assert.ts";
import { Deque } from "../../lib/deque.ts";
import { Failure, FailureKind, noSink, type ReplySink } from "../../pipeline/reply.ts";
import type { Request } from "../../pipeline/request.ts";
import {
  type Ack,
  ALL_NODES,
  type Batch,
  bytesOf,
  type DeliveryRecord,
  isWrite,
  OVERHEAD_BYTES,
  type RecordOf,
} from "../messages/packets.ts";
import { type DeliveryNode, type PeerCondition, TICK_MS } from "./delivery_node.ts";
import type { WriteCauses } from "./write_causes.ts";

const PROBE_MS = 250;
const RELAYS_PER_PROBE = 2;
/** How often a relayed outbox tries the direct link, and a node that is down is probed. */
const RETRY_MS = 1_000;
/** Bytes per ms that any working link is assumed to carry. */
const RATE_MIN = 2_000;
const KEEP_MS = 60_000;
/** In units of `primary_timeout`. The table of health usually ends the wait earlier. */
const WAIT_TIMEOUTS = 2;
/** Publishers don't wait for this many for a shaky node, or one on probation that has stalled for half a timeout. */
const DISTRUST_TIMEOUTS = 20;
const RESET_TIMEOUTS = 5;
// Shares of `DeliveryNode.bytesMax`:
const WINDOW_SHARE = 1 / 16;
const THROTTLE_SHARE = 1 / 4;

const cutOff = new Failure(
  FailureKind.NoQuorum,
  "Dynomite",
  "This node is cut off from most of its datacenter, so the message may not reach all subscribers",
);

export interface OutboxNode extends DeliveryNode {
  /** The time at the start of the tick, which is cheaper than the clock. */
  readonly now: number;
  /** True just after a pause of this process, when announcements of subscriptions may be unread. */
  readonly hasPaused: boolean;
  /** The number of outboxes that share the memory for nodes which are behind. */
  readonly behindCount: number;
  readonly causes: WriteCauses;
  transmit(peer: number, route: number, batch: Batch): void;
  /** Called when an idle outbox gets a record. It then needs ticks. */
  wake(): void;
  onBusy(outbox: { throttles(): boolean }): void;
}

interface Queued {
  readonly record: DeliveryRecord;
  readonly bytes: number;
  readonly at: number;
}
interface Publisher {
  readonly number: number;
  readonly sink: ReplySink;
  readonly target: number;
  readonly estimate: number;
}

export class Outbox implements MessageRoute {
  /** The receiver, once it is known. */
  process: number | undefined;
  wantsAllUntil = -Infinity;
  readonly #peer: number;
  readonly #node: OutboxNode;
  /** The records after `#base`. Those up to `#sent` are in flight. */
  readonly #queue = new Deque<Queued>();
  #base = 0;
  #sent = 0;
  #bytes = 0;
  #bytesInFlight = 0;
  #received = 0;
  #lastMessage = 0;
  #lost: { readonly number: number; readonly at: number } | undefined;
  readonly #publishers = new Deque<Publisher>();
  #dependenciesVersion = 0;
  /** The numbers of the barriers whose writes aren't known yet, in order. They and all later records stay unsent. */
  readonly #unfilled = new Set<number>();
  #round = 0;
  #writesVersion = 0;
  /** The peer itself, or a relay. */
  #route: number;
  /** `behind`: it has kept publishers waiting for too long. `cutOff`: it is this node that has failed. */
  #state: PeerCondition | "behind" | "cutOff" = "healthy";
  #judgedAt = -Infinity;
  #distrust: { readonly process: number | undefined; readonly until: number } | undefined;
  #stalledMs = 0;
  #unprobedMs = 0;
  #probe = 0;
  /** Answers to the probes up to this one are out of date. */
  #settledProbe = 0;
  #isScheduled = false;

  constructor(peer: number, node: OutboxNode) {
    this.#peer = this.#route = peer;
    this.#node = node;
  }

  get #end(): number {
    return this.#base + this.#queue.length;
  }
  get isIdle(): boolean {
    return this.#received === this.#end;
  }
  get wantsAll(): boolean {
    return this.#node.hasPaused || this.#route !== this.#peer || this.#node.now < this.wantsAllUntil;
  }
  get isAwaited(): boolean {
    const now = this.#node.clock.now();
    if (now - this.#judgedAt > 2 * TICK_MS) this.#judge(now);
    return this.#state === "healthy";
  }
  get hasRoom(): boolean {
    return this.#bytes < WINDOW_SHARE * this.#node.bytesMax &&
      (this.#queue.length === 0 || this.#stalledMs < this.#node.timeoutMs);
  }
  throttles(): boolean {
    return this.#publishers.length > 0 && this.#bytes > THROTTLE_SHARE * this.#node.bytesMax;
  }

  send({ bytes, start, end }: Request, sink: ReplySink, target: number, estimate: number): void {
    const { isAwaited } = this;
    if (this.#state === "cutOff" && sink !== noSink) return sink.onFailure(target, cutOff);
    this.#pushBarriers();
    this.push({ type: "message", frame: bytes.slice(start, end), ageMs: 0 });
    this.#lastMessage = this.#end;
    if (sink === noSink) return this.#addDependency(this.#end);
    this.#publishers.push({ number: this.#end, sink, target, estimate });
    if (!isAwaited) this.#releasePublishers();
    else if (this.throttles()) this.#node.onBusy(this);
  }
  /** Waits like the publisher of the last message. */
  whenDelivered(): Promise<void> | undefined {
    return this.#lastMessage > this.#received ? this.whenAcknowledged() : undefined;
  }
  whenAcknowledged(): Promise<void> | undefined {
    if (this.isIdle || !this.isAwaited) return undefined;
    const { promise, resolve } = Promise.withResolvers<void>();
    const settle = () => {
      resolve();
      return true;
    };
    this.#publishers.push({
      number: this.#end,
      sink: { onReply: settle, onFailure: settle },
      target: 0,
      estimate: 0,
    });
    return promise;
  }
  /** Makes later messages follow those that the peer may not have yet. */
  addUnacknowledged(): void {
    if (this.#lastMessage > this.#received) this.#addDependency(this.#lastMessage);
  }
  /** False while a node of the previous release might wait for dependencies in the wrong order. */
  get #isOrdered(): boolean {
    return !this.#node.cluster.isRemote(this.#peer) || this.#node.cluster.ordersDatacenters;
  }
  #pushBarriers(): void {
    const { dependencies: all, cluster, causes, process } = this.#node;
    const { ordersDatacenters } = cluster;
    const needsRound = ordersDatacenters && cluster.isRemote(this.#peer) && cluster.mergesKeys;
    if (needsRound) this.#awaitRound();
    else if (ordersDatacenters) causes.note();
    if (this.#dependenciesVersion === all.version) return;
    const dependencies = all.since(this.#dependenciesVersion).filter((dependency) => {
      const { source, receiver } = dependency;
      if (isWrite(dependency)) return !needsRound;
      return receiver === ALL_NODES || (receiver === this.process && source !== process);
    });
    this.#dependenciesVersion = all.version;
    if (dependencies.length > 0 && this.#isOrdered) this.push({ type: "barrier", dependencies });
  }
  #awaitRound(): void {
    const { causes, dependencies: all } = this.#node;
    if (this.#round === causes.round) return;
    this.#round = causes.round;
    const fill = this.#pushUnfilled();
    causes.afterRound(() => {
      fill(this.#writesVersion);
      this.#writesVersion = all.version;
    });
  }
  /** Makes all later messages for the peer, from any source, follow the writes that are known when the result is called. */
  reserveBarrier(): () => void {
    const fill = this.#pushUnfilled();
    this.process ??= this.#node.cluster.lastProcessOf(this.#peer);
    this.#addDependency(this.#end);
    return () => fill(0);
  }
  /** The result gives the barrier the writes after a version of the dependencies. */
  #pushUnfilled(): (version: number) => void {
    const barrier: RecordOf<"barrier"> = { type: "barrier", dependencies: [] };
    this.push(barrier);
    const number = this.#end;
    this.#unfilled.add(number);
    return (version) => {
      barrier.dependencies = this.#node.dependencies.since(version).filter(isWrite);
      this.#unfilled.delete(number);
      this.#schedule();
    };
  }
  push(record: DeliveryRecord): void {
    if (this.isIdle) this.#node.wake();
    const bytes = record.type === "message"
      ? record.frame.length + OVERHEAD_BYTES
      : bytesOf(record.type === "entry" ? record.frames : []);
    this.#queue.push({ record, bytes, at: this.#node.clock.now() });
    this.#bytes += this.#chargeFor(bytes);
    this.#schedule();
  }
  /** A few messages of any size fit. */
  #chargeFor(bytes: number): number {
    return Math.min(bytes, Math.ceil(THROTTLE_SHARE * this.#node.bytesMax));
  }
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#node.cluster.schedule(this);
  }

  flush(): void {
    this.#isScheduled = false;
    const now = this.#node.clock.now();
    const after = this.#sent;
    const records: DeliveryRecord[] = [];
    const end = (this.#unfilled.values().next().value ?? this.#end + 1) - 1;
    while (this.#sent < end && this.#bytesInFlight < WINDOW_SHARE * this.#node.bytesMax) {
      const { record, bytes, at } = this.#queue.at(this.#sent++ - this.#base)!;
      if (record.type === "message") record.ageMs = Math.floor(now - at);
      this.#bytesInFlight += bytes;
      records.push(record);
    }
    if (records.length > 0) this.#transmit(this.#route, after, records, 0);
    this.#dropExcess(now);
  }
  #transmit(route: number, after: number, records: readonly DeliveryRecord[], probe: number): void {
    const lost = this.#lost && { ...this.#lost, ageMs: Math.floor(this.#node.clock.now() - this.#lost.at) };
    this.#node.transmit(this.#peer, route, { base: this.#base, lost, after, records, probe });
  }
  /** Waiting publishers are throttled instead. */
  #dropExcess(now: number): void {
    const { bytesMax, behindCount } = this.#node;
    const limit = this.#state === "healthy" ? bytesMax : bytesMax / Math.max(1, behindCount);
    const end = Math.min(this.#end, (this.#publishers.at(0)?.number ?? Infinity) - 1);
    while (this.#base < end && (this.#bytes > limit || now - this.#queue.at(0)!.at > KEEP_MS)) {
      const { record, at } = this.#shift();
      if (record.type === "message") this.#lost = { number: this.#base, at };
    }
  }
  #shift(): Queued {
    const queued = this.#queue.shift()!;
    this.#bytes -= this.#chargeFor(queued.bytes);
    if (++this.#base <= this.#sent) this.#bytesInFlight -= queued.bytes;
    else this.#sent = this.#base;
    assert(this.#bytes >= 0 && this.#bytesInFlight >= 0, "an outbox releases no more bytes than it has queued");
    return queued;
  }

  onAck({ received, delivered, counts, probe }: Ack, route: number): void {
    if (received > this.#end || delivered > received) return;
    const hasMoved = received > this.#received;
    this.#received = Math.max(this.#received, received);
    // The peer has these messages, so their publishers needn't wait while it holds them back.
    if (delivered < received) this.#addDependency(received);
    while (this.#base < received) this.#shift();
    if (received >= (this.#lost?.number ?? Infinity)) this.#lost = undefined;
    // A late answer through a relay must not divert an outbox that is moving again.
    if (probe > this.#settledProbe && (route === this.#peer || this.#stalledMs > 0)) this.#resendOn(route);
    if (hasMoved) this.#stalledMs = 0;
    if (this.#state !== "healthy") this.#judge(this.#node.clock.now());
    for (let i = 0; (this.#publishers.at(0)?.number ?? Infinity) <= received;) {
      const { number, sink, target } = this.#publishers.shift()!;
      while (i < counts.length && counts[i]! < number) i += 2;
      this.#node.codec.reply(counts[i] === number ? counts[i + 1] ?? 0 : 1, sink, target);
    }
    assert(this.#base <= this.#sent && this.#sent <= this.#end, "only queued records are in flight");
    if (this.#sent < this.#end) this.#schedule();
  }
  #resendOn(route: number): void {
    this.#settledProbe = this.#probe;
    this.#route = route;
    this.#sent = this.#base;
    this.#bytesInFlight = 0;
  }
  /** To be called for a new connection in either direction, since packets may have been lost with the last one. */
  opened(): void {
    if (!this.isIdle || this.#route !== this.#peer) this.#sendProbes([this.#peer]);
  }

  tick(): void {
    const { cluster, timeoutMs, clock } = this.#node;
    this.#stalledMs += TICK_MS;
    this.#unprobedMs += TICK_MS;
    this.#judge(clock.now());
    this.#dropExcess(clock.now());
    if (this.#overdueMs < PROBE_MS) {
      if (this.#route !== this.#peer && this.#unprobedMs >= RETRY_MS) this.#sendProbes([this.#peer]);
    } else if (this.#unprobedMs >= (this.#state === "down" ? RETRY_MS : PROBE_MS)) {
      const relays = cluster.relaysTo(this.#peer);
      const chosen = relays.filter((_, i) => (i + this.#probe * RELAYS_PER_PROBE) % relays.length < RELAYS_PER_PROBE);
      this.#sendProbes([this.#peer, ...chosen]);
      if (this.#overdueMs > RESET_TIMEOUTS * timeoutMs) cluster.resetLink(this.#peer);
    }
  }
  /** True while `tick` has something to do. */
  get needsTicks(): boolean {
    return !this.isIdle || this.#route !== this.#peer;
  }
  get #overdueMs(): number {
    return this.#stalledMs - this.#bytesInFlight / RATE_MIN;
  }
  #sendProbes(routes: readonly number[]): void {
    this.#unprobedMs = 0;
    this.#probe++;
    for (const route of routes) this.#transmit(route, this.#base, [], this.#probe);
  }

  /** To be called regularly: a failing peer is shaky only now and then, and an idle outbox would miss that. */
  watchPeer(now: number): void {
    if (this.#end > 0 && this.#node.cluster.isShaky(this.#peer)) this.#beginDistrust(now);
  }
  #beginDistrust(now: number): void {
    this.process ??= this.#node.cluster.lastProcessOf(this.#peer);
    this.#distrust = { process: this.process, until: now + DISTRUST_TIMEOUTS * this.#node.timeoutMs };
  }
  #judge(now: number): void {
    const { cluster, timeoutMs } = this.#node;
    const condition = cluster.conditionOf(this.#peer);
    if (this.isIdle) this.#stalledMs = 0;
    this.#judgedAt = now;
    this.process ??= cluster.lastProcessOf(this.#peer);
    if (cluster.isShaky(this.#peer) || (this.#overdueMs > timeoutMs / 2 && cluster.isOnProbation(this.#peer))) {
      this.#beginDistrust(now);
    }
    const isDistrusted = this.#distrust !== undefined && now < this.#distrust.until &&
      this.#distrust.process === this.process;
    const isOverdue = this.#overdueMs > WAIT_TIMEOUTS * timeoutMs;
    // A reply without the peer relies on the other nodes learning its dependency, and dependencies travel only on
    // direct links.
    if (condition === "down") this.#state = cluster.isCutOff || cluster.isInMinority ? "cutOff" : "down";
    else if (condition === "healthy" && !isDistrusted && !isOverdue) this.#state = "healthy";
    else if (cluster.isInMinority || cluster.doubtsMost) this.#state = isOverdue ? "cutOff" : "healthy";
    else this.#state = condition === "unhealthy" ? "unhealthy" : "behind";
    if (this.#state !== "healthy") this.#releasePublishers();
  }
  /** Answers the publishers without the peer. All other nodes learn what it has yet to deliver. */
  #releasePublishers(): void {
    const { cluster, codec } = this.#node;
    if (this.#publishers.length === 0) return;
    if (this.#state !== "cutOff" && this.#lastMessage > this.#received) {
      this.#addDependency(this.#lastMessage);
      cluster.shareDependencies();
    }
    for (let next; (next = this.#publishers.shift()) !== undefined;) {
      if (this.#state === "cutOff") next.sink.onFailure(next.target, cutOff);
      else codec.reply(this.#state === "down" ? 0 : next.estimate, next.sink, next.target);
    }
  }
  #addDependency(position: number): void {
    const { dependencies, process } = this.#node;
    if (this.process === undefined || !this.#isOrdered) return;
    dependencies.add({ source: process, receiver: this.process, epoch: 0, position });
  }
  /** Gives up all records, because one of the two nodes has left. */
  discard(): void {
    this.#state = "down";
    this.#releasePublishers();
    this.#dropExcess(Infinity);
    this.#received = this.#end;
    this.#route = this.#peer;
  }
}
