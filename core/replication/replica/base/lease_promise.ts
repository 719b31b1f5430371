/**
 * A follower's side of the read lease (primary/read_lease.ts): for a while, its vote elects no other primary.
 *
 * A promise isn't stored. Instead, a node that starts assumes that it has just made the longest one.
 */
import type { LogTimings } from "../../cluster/log_types.ts";
import type { Message } from "../../messages/messages.ts";
import { RoleKind } from "./role.ts";
import type { SharedReplica } from "./shared.ts";

/** The longest promise. It ends long before a silent primary counts as down. */
export function promiseMsMax({ primaryTimeout }: LogTimings): number {
  return Math.floor(primaryTimeout / 4);
}

export class LeasePromise {
  readonly #replica: SharedReplica;
  /** The epoch of the primary that holds the promise, and when that ends. */
  #epoch = -1;
  #until = -Infinity;

  constructor(replica: SharedReplica) {
    this.#replica = replica;
  }

  /** How long a primary may still rely on this replica, in ms. */
  get leftMs(): number {
    const { now, startedAt, timings } = this.#replica.node;
    return Math.max(0, Math.ceil(Math.max(this.#until, startedAt + promiseMsMax(timings)) - now));
  }

  onLease(from: number, { epoch, number, ms }: Message & { type: "lease" }): void {
    const { node, log, role, known } = this.#replica;
    if (ms === 0) return void (epoch === this.#epoch && (this.#until = -Infinity));
    const follows = known.peer === from && role.is(RoleKind.Follower, epoch) && log.promised <= epoch;
    if (!follows || !log.canVote) return;
    ms = Math.min(ms, promiseMsMax(node.timings));
    this.#epoch = epoch;
    this.#until = Math.max(this.#until, node.now + ms);
    this.#replica.send(from, { type: "leased", epoch, number, ms });
  }
}
