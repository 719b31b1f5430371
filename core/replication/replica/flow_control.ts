/** Decides on a primary which requests wait until others have taken what they were sent (held_requests.ts). */
import type { Followers } from "./followers.ts";
import { HeldRequests } from "./held_requests.ts";
import type { SharedReplica } from "./shared.ts";
import type { LogRequest } from "../messages/messages.ts";
import { keepRequest } from "../requests/batched_request.ts";
import type { PrimaryReplies } from "./primary_replies.ts";

/** A node that gets a reply of this size may have many of them to read. */
const LARGE_REPLY_BYTES = 64 * 1024;
/** Interval at which such a node is checked, ms. */
const CHECK_MS = 5;

export class FlowControl {
  readonly #replica: SharedReplica;
  readonly #followers: Followers;
  readonly #replies: PrimaryReplies;
  readonly #execute: (from: number, request: LogRequest) => void;
  readonly #held = new HeldRequests();
  /** Nodes with many unread replies will be checked. */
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
  }

  /** Returns true if the request has to wait. It is borrowed. */
  holds(from: number, request: LogRequest): boolean {
    const held = this.#held;
    if (!held.isActive || !held.holds(from)) return false;
    held.add(from, keepRequest(request));
    return true;
  }
  /** The node gets a reply. */
  replied(to: number, byteCount: number): void {
    if (byteCount <= LARGE_REPLY_BYTES || this.#hasRoom(to, 1)) return;
    this.#held.setFull(to, true);
    this.#checkLater();
  }
  #hasRoom(to: number, share: number): boolean {
    const { node } = this.#replica;
    const unsentBytes = to === node.self ? 0 : node.unsentBytes(to);
    return this.#replies.bytesTo(to) + unsentBytes <= share * node.sizes.inFlight;
  }
  #checkLater(): void {
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.#replica.node.after(CHECK_MS, () => {
      this.#isChecking = false;
      for (const node of this.#held.full) if (this.#hasRoom(node, 1 / 2)) this.#held.setFull(node, false);
      if (this.#held.isAnyFull) this.#checkLater();
      this.#release();
    });
  }
  /** To be called at the end of each tick. */
  flush(): void {
    if (this.#followers.isBehind || this.#held.isActive) this.#release();
  }
  #release(): void {
    const { log, node: { sizes } } = this.#replica;
    this.#held.isBehind = this.#followers.isBehind;
    const { bytes } = log;
    this.#held.release((from, request) => {
      this.#execute(from, request);
      // The followers get these first.
      if (log.bytes - bytes > sizes.portion) this.#held.isBehind = true;
    });
  }
  /** Tells the nodes whose requests wait that they aren't lost. `others`: those that wait for locks. */
  report(others: readonly number[]): void {
    const { coordinator, node } = this.#replica;
    const behind = this.#followers.areMoving ? this.#replies.waitingNodes : [];
    for (const to of new Set([...this.#held.nodes, ...behind, ...others])) {
      if (to === node.self) coordinator.onBusy();
      else this.#replica.send(to, { type: "busy" });
    }
  }

  /** Nothing waits any more. Returns the requests that did. */
  end(): readonly (readonly [from: number, request: LogRequest])[] {
    this.#held.isBehind = false;
    for (const from of this.#held.full) this.#held.setFull(from, false);
    return this.#held.takeAll();
  }
  /** Returns the requests of a node that is lost. */
  lost(peer: number): readonly (readonly [from: number, request: LogRequest])[] {
    if (!this.#held.isActive) return [];
    this.#held.setFull(peer, false);
    return this.#held.takeAll(peer);
  }
}
