/**
 * The role of a replica in its shard.
 *
 *               hears a primary            gets `catchup`
 *     Alone ---------------------> Joining --------------> Follower
 *
 *     any role  --- wins an election ---------------------> Primary
 *     any role  --- hears a better primary ---------------> Joining
 *     any role  --- is refused, or loses its datastore ---> Alone
 *
 * There is no candidate role. A follower remains a follower while it holds an election (election.ts), because its
 * primary may come back. A primary holds an election to replace its own epoch.
 */
import { assert } from "../../../lib/assert.ts";

export const RoleKind = {
  /** The replica takes part in no epoch. */
  Alone: 0,
  /** The replica has asked the epoch's primary for the entries that it is missing (catch_up.ts). */
  Joining: 1,
  Follower: 2,
  Primary: 3,
} as const;
export type RoleKind = typeof RoleKind[keyof typeof RoleKind];

const NO_EPOCH = -1;

export class Role {
  #kind: RoleKind = RoleKind.Alone;
  #epoch = NO_EPOCH;

  get kind(): RoleKind {
    return this.#kind;
  }
  /** The epoch that the replica takes part in, as primary or follower; -1 for none. */
  get joinedEpoch(): number {
    return this.#kind >= RoleKind.Follower ? this.#epoch : NO_EPOCH;
  }
  is(kind: RoleKind, epoch: number): boolean {
    return this.#kind === kind && this.#epoch === epoch;
  }

  becomeAlone(): void {
    this.#kind = RoleKind.Alone;
    this.#epoch = NO_EPOCH;
  }
  becomeJoining(epoch: number): void {
    assert(this.#kind !== RoleKind.Primary, "a primary steps down before it joins another one");
    this.#kind = RoleKind.Joining;
    this.#epoch = epoch;
  }
  becomeFollower(): void {
    assert(this.#kind === RoleKind.Joining, "a replica joins an epoch before it follows it");
    this.#kind = RoleKind.Follower;
  }
  becomePrimary(epoch: number): void {
    this.#kind = RoleKind.Primary;
    this.#epoch = epoch;
  }
}
