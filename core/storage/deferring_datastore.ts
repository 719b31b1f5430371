/**
 * The local datastore as the node's state allows it to be used: refuses requests, or defers writes until the node
 * resumes.
 *
 *     NORMAL         everything goes to the datastore (`passesThrough`: the node then bypasses this class)
 *     STANDBY        everything is refused
 *     WRITES_ONLY    reads are refused, writes are deferred (deferred_writes.ts)
 *     RESUMING       reads are refused; deferred writes are replayed, and new writes queue behind them
 *
 * A leaderless replica has missed writes before WRITES_ONLY, or was given a copy that includes some deferred ones. So it
 * is *stale*, and stays RESUMING until it has been filled from the others (node/states.ts).
 *
 * Deferred writes never time out. A client waits for the reply unless `SendFlags.FailIfDeferred` is set: then it gets
 * the failure `writeDeferred` at once.
 *
 * Replay keeps the order of the writes: batches are sent one after the other, each over a single link. If the datastore
 * is unavailable, replay pauses and is retried.
 */
import { assert } from "../lib/assert.ts";
import type { Clock } from "../system/clock.ts";
import type { DataStore } from "../contracts/datastore.ts";
import type { Logger } from "../system/logger.ts";
import {
  kindOf,
  Kinds,
  type NodeState,
  nodeStates,
  ownRefusals,
  stateRefusal,
  writeDeferred,
} from "../contracts/node_state.ts";
import type { Outage } from "../contracts/outage.ts";
import { type DedicatedLink, type Replica, SendFlags } from "../contracts/replica.ts";
import { Failure, failureFrom, FailureKind, type Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { QueueGauges } from "../stats/upstream_stats.ts";
import { type DeferredWrite, type DeferredWriteLimits, DeferredWrites } from "./deferred_writes.ts";

/** Limits of one replay batch. */
const BATCH_COUNT_MAX = 256;
const BATCH_BYTES_MAX = 1 << 20;
/** Time until replay is retried on an unavailable datastore. */
const RETRY_MS = 250;

const unchecked = new Failure(
  FailureKind.NotConnected,
  "Storage",
  "It isn't known yet whether the data belongs to this cluster",
);

export interface DeferringParts {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called when a deferred write failed and no client is waiting for its reply. */
  onMissedWrite(failure: Failure): void;
  /** True if other nodes have replicas of this node's keys, and no log keeps them equal. */
  hasUnloggedReplicas(): boolean;
  /** Called when `state` or `passesThrough` may have changed. */
  onStateChange(): void;
}

export class DeferringDataStore implements Replica {
  readonly name: string;
  readonly #datastore: DataStore;
  readonly #parts: DeferringParts;
  readonly #writes: DeferredWrites;
  readonly #queueFull: Failure;
  #state: NodeState = "NORMAL";
  #isChecked = true;
  #isStale = false;
  /** Replayed writes without a reply. */
  #inFlight = 0;
  #cancelReplay: (() => void) | undefined;
  #closed = false;
  /** A full queue is logged once, until the next replay. */
  #loggedFull = false;
  /** The last replay found the datastore unavailable. */
  #datastoreDown = false;

  constructor(datastore: DataStore, limits: DeferredWriteLimits, parts: DeferringParts) {
    this.name = datastore.name;
    this.#datastore = datastore;
    this.#parts = parts;
    this.#writes = new DeferredWrites(limits);
    this.#queueFull = new Failure(
      FailureKind.Overloaded,
      "Dynomite",
      `The queue of deferred writes is full (limit: ${limits.count} writes, ${limits.bytes} bytes)`,
    );
  }

  /** The state that other nodes should see: NORMAL only after the replay and the fill. */
  get state(): NodeState {
    return this.#state === "NORMAL" && this.#isBehind ? "RESUMING" : this.#state;
  }
  /** The deferred writes have been replayed, and the datastore is stale until `onFilled` is called. */
  get awaitsFill(): boolean {
    return this.#isStale && this.#mayReplay && !this.#replaying;
  }
  onFilled(): void {
    this.#isStale = false;
    this.#parts.onStateChange();
  }
  /** True if this class adds nothing: no request is refused or deferred, and no write waits for replay. */
  get passesThrough(): boolean {
    const { refuses, defersWrites } = nodeStates[this.#state];
    return refuses === Kinds.None && !defersWrites && !this.#isBehind && this.#isChecked;
  }
  get #isBehind(): boolean {
    return this.#replaying || this.#isStale;
  }
  get #replaying(): boolean {
    return this.#writes.count > 0 || this.#inFlight > 0;
  }
  get deferred(): { readonly count: number; readonly bytes: number } {
    return { count: this.#writes.count, bytes: this.#writes.bytes };
  }

  get up(): boolean {
    return this.#datastore.up;
  }
  get avoid(): Kinds {
    if (this.#isBehind) return Kinds.All;
    return (nodeStates[this.#state].avoid | (this.#datastore.avoid ?? Kinds.None)) as Kinds;
  }
  /** What this node can't serve from its datastore. */
  get outage(): Outage | undefined {
    const { state } = this;
    const { refuses, defersWrites } = nodeStates[state];
    if (refuses === Kinds.None) {
      return this.#datastore.outage ?? (this.#isChecked ? undefined : { kinds: Kinds.All, failure: unchecked });
    }
    return { kinds: defersWrites ? Kinds.All : refuses, failure: ownRefusals[state], state };
  }

  /** Changes the state. Starts replay if the new state allows writes. */
  enter(state: NodeState): void {
    if (state === "STANDBY") this.#isStale = false;
    else if (this.#state === "WRITES_ONLY") this.#isStale = this.#parts.hasUnloggedReplicas();
    this.#state = state;
    if (this.#mayReplay && this.#writes.count > 0) this.#replay();
    this.#parts.onStateChange();
  }
  /** False until the node knows that the data is its own, and which ring it belongs to. Requests fail meanwhile. */
  set isChecked(isChecked: boolean) {
    if (isChecked === this.#isChecked) return;
    this.#isChecked = isChecked;
    this.#parts.onStateChange();
  }
  get #mayReplay(): boolean {
    const { refuses, defersWrites } = nodeStates[this.#state];
    return !defersWrites && (refuses & Kinds.Writes) === 0 && !this.#closed;
  }

  send(request: Request, sink: ReplySink, target: number, flags: number = SendFlags.None): void {
    const { refuses, defersWrites } = nodeStates[this.#state];
    const kind = kindOf(request.command.access);
    if ((refuses & kind) !== 0) return sink.onFailure(target, stateRefusal);
    if (!defersWrites && !this.#isChecked) return sink.onFailure(target, this.#datastore.outage?.failure ?? unchecked);
    if (!defersWrites && !this.#isBehind) return this.#datastore.send(request, sink, target, flags);
    if (kind === Kinds.Reads) return sink.onFailure(target, stateRefusal);
    const needsReply = (flags & SendFlags.FailIfDeferred) === 0;
    if (this.awaitsFill) return this.#datastore.send(request, needsReply ? sink : withoutVote(sink), target, flags);
    // During replay the reply comes soon, so every client can wait for it.
    const replySoon = !defersWrites && !this.#datastoreDown && !this.#isStale;
    const clientWaits = needsReply || replySoon;
    if (!this.#writes.push(request, clientWaits ? sink : undefined, target, flags)) {
      return this.#refuseFull(sink, target);
    }
    if (!clientWaits) sink.onFailure(target, writeDeferred);
  }

  openLink(replyFormat: number, database: number): DedicatedLink | Failure {
    return this.passesThrough ? this.#datastore.openLink!(replyFormat, database) : stateRefusal;
  }

  #refuseFull(sink: ReplySink, target: number): void {
    if (!this.#loggedFull) {
      this.#parts.logger.error("{reason}; new writes are not applied on this node", { reason: this.#queueFull.text });
    }
    this.#loggedFull = true;
    sink.onFailure(target, this.#queueFull);
  }

  /** Sends the next batch, unless one is in flight. */
  #replay(): void {
    this.#cancelReplay?.();
    this.#cancelReplay = undefined;
    if (this.#inFlight > 0 || !this.#mayReplay) return;
    this.#loggedFull = false;
    const datastoreDown = !this.#sendBatch();
    if (datastoreDown && !this.#datastoreDown) this.#releaseClients();
    this.#datastoreDown = datastoreDown;
    if (this.#inFlight > 0) return;
    if (this.#writes.count > 0) {
      this.#cancelReplay = this.#parts.clock.after(datastoreDown ? RETRY_MS : 0, () => this.#replay());
    } else this.#parts.onStateChange();
  }

  /** Returns false if the datastore is unavailable. */
  #sendBatch(): boolean {
    const { outage } = this.#datastore;
    if (outage !== undefined && (outage.kinds & Kinds.Writes) !== 0) return false;
    const { first } = this.#writes;
    let bytes = 0;
    for (let sent = 0; sent < BATCH_COUNT_MAX && bytes < BATCH_BYTES_MAX; sent++) {
      const write = this.#writes.first;
      if (write === undefined || !usesSameLink(write, first!)) break;
      const sink = new DeferredReplySink(write, this.#onReplayed);
      this.#inFlight++;
      this.#datastore.send(write.request, sink, 0, SendFlags.None);
      if (sink.rejected) {
        this.#inFlight--;
        return false;
      }
      sink.sent = true;
      this.#writes.shift();
      bytes += write.request.end;
    }
    return true;
  }

  /** The datastore is unavailable: reports `writeDeferred` to the clients that other replicas can answer. */
  #releaseClients(): void {
    for (const write of this.#writes) {
      if (write.waits || write.sink === undefined) continue;
      const { sink, target } = write;
      write.sink = undefined;
      sink.onFailure(target, writeDeferred);
    }
  }

  readonly #onReplayed = (missed: Failure | undefined): void => {
    if (missed !== undefined) this.#parts.onMissedWrite(missed);
    this.#inFlight--;
    assert(this.#inFlight >= 0, "each replayed write is answered once");
    if (this.#inFlight > 0) return;
    if (this.#writes.count > 0 && this.#mayReplay) {
      // In a later tick, so that other requests run between two batches.
      this.#cancelReplay ??= this.#parts.clock.after(0, () => this.#replay());
    } else if (this.#writes.count === 0) this.#parts.onStateChange();
  };

  close(): Promise<void> {
    this.#closed = true;
    this.#cancelReplay?.();
    this.#dropWrites();
    return this.#datastore.close();
  }
  /** The node is stopping: drops the writes that its state keeps from being replayed. */
  stop(): void {
    if (!this.#mayReplay) this.#dropWrites();
  }
  #dropWrites(): void {
    const { count } = this.#writes;
    if (count > 0) this.#parts.logger.error("dropped {count} deferred writes: the node is stopping", { count });
    for (let write = this.#writes.first; write !== undefined; write = this.#writes.first) {
      this.#writes.shift();
      if (write.sink === undefined) this.#parts.onMissedWrite(dropped);
      else write.sink.onFailure(write.target, dropped);
    }
  }
  /** The datastore's queues; deferred writes count as requests that were not sent yet. */
  queues(): QueueGauges {
    const gauges = this.#datastore.queues();
    gauges.in_queue += this.#writes.count;
    gauges.in_queue_bytes += this.#writes.bytes;
    return gauges;
  }
}

/** The reply of a stale replica may be wrong. An error is passed on, because it means that the write was missed. */
function withoutVote(sink: ReplySink): ReplySink {
  return {
    onReply(target, reply) {
      if (reply.kind === ReplyKind.Error) return sink.onReply(target, reply);
      sink.onFailure(target, writeDeferred);
      return false;
    },
    onFailure: (target, failure) => sink.onFailure(target, failure),
  };
}

/** Each reply format and database has links of its own, and two links don't keep the order. */
function usesSameLink({ request: a }: DeferredWrite, { request: b }: DeferredWrite): boolean {
  return a.replyFormat === b.replyFormat && a.linkDatabase === b.linkDatabase;
}

const dropped = new Failure(FailureKind.State, "Dynomite", "The node stopped before it ran the deferred write");

/** Takes the reply to a replayed write, and passes it on if a client still waits for it. */
class DeferredReplySink implements ReplySink {
  /** `send` has returned. */
  sent = false;
  /** The datastore didn't take the write, which therefore stays in the queue. */
  rejected = false;
  readonly #write: DeferredWrite;
  readonly #onReplayed: (missed: Failure | undefined) => void;

  /** `onReplayed` gets the failure if the write was missed and no client was told. */
  constructor(write: DeferredWrite, onReplayed: (missed: Failure | undefined) => void) {
    this.#write = write;
    this.#onReplayed = onReplayed;
  }

  onReply(_: number, reply: Reply): boolean {
    const { sink, target } = this.#write;
    if (sink === undefined) {
      // Other replicas may have accepted a write that this datastore answers with an error.
      this.#onReplayed(reply.kind === ReplyKind.Error ? failureFrom(reply) : undefined);
      return false;
    }
    const used = sink.onReply(target, reply);
    this.#onReplayed(undefined);
    return used;
  }
  onFailure(_: number, failure: Failure): void {
    if (!this.sent && (failure.kind === FailureKind.NotConnected || failure.kind === FailureKind.Overloaded)) {
      this.rejected = true;
      return;
    }
    const { sink, target } = this.#write;
    sink?.onFailure(target, failure);
    this.#onReplayed(sink === undefined ? failure : undefined);
  }
}
