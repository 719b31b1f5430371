/**
 * Backpressure on a primary: defers requests while followers lag, or while their coordinator has many unread replies.
 *
 *     request --> bulk_writers.ts (some clients wait) --> deferred_requests.ts (whole nodes wait) --> execution
 */
import { BulkWriters } from "./bulk_writers.ts";
import type { Followers } from "./followers.ts";
import { DeferredRequests } from "./deferred_requests.ts";
import type { SharedReplica } from "../base/shared.ts";
import type { LogRequest } from "../../messages/messages.ts";
import { keepRequest } from "../../messages/batched_request.ts";
import type { PrimaryReplies } from "./primary_replies.ts";

/** A reply above this size triggers a check of its coordinator's backlog of replies. */
const LARGE_REPLY_BYTES = 64 * 1024;
/** How often a coordinator with a full backlog is checked again, in ms. */
const CHECK_MS = 5;

export class FlowControl {
  readonly #replica: SharedReplica;
  readonly #followers: Followers;
  readonly #replies: PrimaryReplies;
  readonly #execute: (from: number, request: LogRequest) => void;
  readonly #deferred = new DeferredRequests();
  readonly #bulk: BulkWriters;
  /** True while a check of the full backlogs is scheduled. */
  #isChecking = false;

  constructor(
    replica: SharedReplica,
    followers: Followers,
    replies: PrimaryReplies,
    execute: (from: number, request: LogRequest) => void,
  ) {
    this.#replica = replica;
    this.#followers = followers;
    this.#replies = replies;
    this.#execute = execute;
    this.#bulk = new BulkWriters(replica, (from, request) => {
      if (!this.#defers(from, request)) execute(from, request);
    });
  }

  /** Defers the request if necessary, and returns true if it did. The request is borrowed. */
  holds(from: number, request: LogRequest): boolean {
    return (this.#bulk.isActive && this.#bulk.holds(from, request)) || this.#defers(from, request);
  }
  #defers(from: number, request: LogRequest): boolean {
    const deferred = this.#deferred;
    if (!deferred.isActive || !deferred.holds(from)) return false;
    deferred.add(from, keepRequest(request));
    return true;
  }
  /** Called for each reply that is queued for the coordinator `to`. */
  replied(to: number, byteCount: number): void {
    if (byteCount <= LARGE_REPLY_BYTES || this.#hasRoom(to, 1)) return;
    this.#deferred.setFull(to, true);
    this.#checkLater();
  }
  #hasRoom(to: number, share: number): boolean {
    const { node } = this.#replica;
    const unsentBytes = to === node.self ? 0 : node.links.unsentBytes(to);
    return this.#replies.bytesTo(to) + unsentBytes <= share * node.sizes.inFlight;
  }
  #checkLater(): void {
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.#replica.node.after(CHECK_MS, () => {
      this.#isChecking = false;
      for (const node of this.#deferred.full) if (this.#hasRoom(node, 1 / 2)) this.#deferred.setFull(node, false);
      if (this.#deferred.isAnyFull) this.#checkLater();
      this.#release();
    });
  }
  /** To be called at the end of each tick. */
  flush(): void {
    if (this.#followers.isBehind || this.#deferred.isActive) this.#release();
    const { isAnyBehind } = this.#followers;
    if (isAnyBehind || this.#bulk.isActive) this.#bulk.release(isAnyBehind);
  }
  #release(): void {
    const { log, node: { sizes } } = this.#replica;
    this.#deferred.isBehind = this.#followers.isBehind;
    const { bytes } = log;
    this.#deferred.release((from, request) => {
      this.#execute(from, request);
      // Send these entries to the followers before executing more requests.
      if (log.bytes - bytes > sizes.portion) this.#deferred.isBehind = true;
    });
  }
  /**
   * Sends `busy` to coordinators whose requests are waiting, so that they don't retry. `others` are the coordinators
   * that wait for locks. To be called every heartbeat interval.
   */
  report(others: readonly number[]): void {
    const { coordinator, node } = this.#replica;
    if (this.#bulk.isActive) {
      this.#bulk.tick(node.timings.heartbeatInterval);
      this.#replica.scheduleFlush();
      others = [...others, ...this.#bulk.nodes];
    }
    const behind = this.#followers.areMoving ? this.#replies.waitingNodes : [];
    for (const to of new Set([...this.#deferred.nodes, ...behind, ...others])) {
      if (to === node.self) coordinator.onBusy();
      else this.#replica.send(to, { type: "busy" });
    }
  }

  /** Ends all backpressure, and returns the requests that were deferred. */
  end(): readonly (readonly [from: number, request: LogRequest])[] {
    this.#deferred.isBehind = false;
    for (const from of this.#deferred.full) this.#deferred.setFull(from, false);
    const requests = [...this.#deferred.takeAll(), ...this.#bulk.takeAll()];
    this.#bulk.release(false);
    return requests;
  }
  /** Removes and returns the deferred requests of a peer that is down or has reconnected. */
  lost(peer: number): readonly (readonly [from: number, request: LogRequest])[] {
    if (!this.#deferred.isActive && !this.#bulk.isActive) return [];
    this.#deferred.setFull(peer, false);
    return [...this.#deferred.takeAll(peer), ...this.#bulk.takeAll(peer)];
  }
}
