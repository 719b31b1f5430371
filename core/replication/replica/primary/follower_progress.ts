/** What a primary knows about one follower (followers.ts). */
import type { FollowerPace } from "./follower_pace.ts";
import type { Resync } from "./resync.ts";

/** What the last round has done for a follower. From `Blocked` on, each state is worse than the one before. */
export const Delivery = {
  /** It was sent the round and all entries, or it has just joined. */
  Sent: 0,
  /** No majority needed it. It gets the entries with a later round. */
  Skipped: 1,
  /** It has been sent all entries, but its window was too full for the round. */
  Blocked: 2,
  /** Its window was too full for some entries. */
  Lagging: 3,
  /** It lags by more than the largest window and one message, or unsent entries hold up its resync. */
  Behind: 4,
  /** It needs a resync, which is postponed. It is sent nothing until it joins again. */
  Postponed: 5,
} as const;
export type Delivery = typeof Delivery[keyof typeof Delivery];

/** What a follower counts as, according to its last acknowledgement. */
export const Standing = {
  /** It may lack keys or entries. */
  Incomplete: 0,
  /** It has all keys of a shard that is moving to it, and no vote. */
  Learner: 1,
  Voter: 2,
} as const;
export type Standing = typeof Standing[keyof typeof Standing];

export class FollowerProgress {
  readonly peer: number;
  delivery: Delivery = Delivery.Sent;
  standing: Standing = Standing.Incomplete;
  /** The last entry that was sent. */
  sent: number;
  /** It only logs the entries up to this position, because its data has them or gets them in a resync. */
  applyAfter = 0;
  /** When it was last sent a round. */
  sentAt = -Infinity;
  /** True if it has coordinated a request of the next round. */
  isCoordinator = false;
  /** Upper bound on the bytes of unacknowledged entries. It is recomputed when it reaches the limit. */
  inFlight = 0;
  /**
   * The bytes by which the follower may be behind without throttling writes. It starts at what the follower missed
   * before it joined, and shrinks by half of all that is sent. So clients can write at half of its speed meanwhile.
   */
  allowance = 0;
  /** Its unsent bytes when it began to throttle writes; Infinity if it doesn't throttle them. */
  throttlesFrom = Infinity;
  /** When the follower last received or acknowledged data. Sampled at each heartbeat. */
  movedAt = 0;
  /** At the last heartbeat: its position, and the total sent on its link. */
  notedEnd: number;
  notedBytes = 0;
  // The last position that the follower has acknowledged.
  end = 0;
  round = -1;
  remembersRequests = false;
  /** The positions in its last `shared` message. */
  shared = 0;
  received = 0;
  /** Positions of unsent entries with large requests that the follower's own node coordinated, and so already has. */
  readonly own = new Set<number>();
  /** The follower's resync, if it needed one. */
  readonly copy: Resync | undefined;

  readonly pace: FollowerPace;

  constructor(peer: number, sent: number, copy: Resync | undefined, pace: FollowerPace) {
    this.peer = peer;
    this.sent = this.notedEnd = sent;
    this.copy = copy;
    this.pace = pace;
  }

  get canVote(): boolean {
    return this.standing === Standing.Voter;
  }
  /** True if it must be sent a round as soon as its window has room. */
  get isOwedRound(): boolean {
    return this.delivery >= Delivery.Blocked && this.delivery !== Delivery.Postponed;
  }
  get hasUnsent(): boolean {
    return this.delivery >= Delivery.Lagging;
  }
  get isBehind(): boolean {
    return this.delivery >= Delivery.Behind;
  }
}
