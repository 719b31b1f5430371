/**
 * The replicas that one request is sent to, and whose replies count.
 *
 *     read    dc_quorum, dc_safe_quorum           the owner in every local rack
 *             dc_each_safe_quorum                 the owner in every rack of every datacenter
 *     write   dc_one, dc_quorum, dc_safe_quorum   the owner in every local rack; in each other datacenter the owner in
 *                                                 one rack, which forwards the write to its other racks
 *             dc_each_safe_quorum                 the owner in every rack of every datacenter: a vote has to come from
 *                                                 the replica itself, not from one that forwards
 *
 * A write goes to every replica whatever the level: the level only says whose replies are awaited. A replica that is
 * down is still sent the request if it has a vote. The send fails at once, and the client's error names it.
 */
import { Consistency, majority } from "../../pipeline/consistency.ts";
import { Kinds } from "../../contracts/node_state.ts";
import { type Replica, SendFlags } from "../../contracts/replica.ts";
import type { ReplicaSet } from "../../ring/replica_set.ts";

/** A special datacenter number, for a target whose reply isn't awaited. */
export const NO_VOTE = -1;

/** Reused for every request. Targets are numbered from 0. */
export class ReplicaPlan {
  level: Consistency = Consistency.One;
  count = 0;
  /** Node (or rack) of each target. */
  nodes: Int32Array<ArrayBuffer> = new Int32Array(8);
  /** `SendFlags` of each target. */
  flags: Uint8Array<ArrayBuffer> = new Uint8Array(8);
  /** Datacenter in whose quorum each target votes: 0 is the local one. Or NO_VOTE. */
  votes: Int32Array<ArrayBuffer> = new Int32Array(8);
  /** Datacenters whose quorum is needed, and how many good replies make it. */
  voteCount = 0;
  required: Int32Array<ArrayBuffer> = new Int32Array(4);
  /** Target whose reply is the answer at DC_ONE. */
  preferred = 0;
  /** Datacenters whose preferred rack is down, so that another one forwards the write. */
  failovers = 0;
  /** Datacenters in which no rack is up. */
  unreachable = 0;

  clear(level: Consistency): void {
    this.level = level;
    this.count = 0;
    this.voteCount = 0;
    this.preferred = 0;
    this.failovers = 0;
    this.unreachable = 0;
  }

  add(node: number, flags: number, vote: number): void {
    const target = this.count++;
    if (target === this.nodes.length) this.#grow();
    this.nodes[target] = node;
    this.flags[target] = flags;
    this.votes[target] = vote;
  }

  /** Adds the replicas of one datacenter, of which a majority must answer. */
  addQuorum(nodes: readonly number[]): void {
    const vote = this.voteCount++;
    if (vote === this.required.length) this.required = enlarged(this.required, new Int32Array(2 * vote));
    this.required[vote] = majority(nodes.length);
    for (let i = 0; i < nodes.length; i++) this.add(nodes[i]!, SendFlags.None, vote);
  }

  #grow(): void {
    const capacity = 2 * this.nodes.length;
    this.nodes = enlarged(this.nodes, new Int32Array(capacity));
    this.flags = enlarged(this.flags, new Uint8Array(capacity));
    this.votes = enlarged(this.votes, new Int32Array(capacity));
  }
}

/** Plans a read at a quorum level. */
export function planQuorumRead({ local, remote }: ReplicaSet, level: Consistency, plan: ReplicaPlan): void {
  plan.clear(level);
  plan.addQuorum(local);
  if (level === Consistency.EachSafeQuorum) { for (const owners of remote) plan.addQuorum(owners); }
}

/** How far a write goes. */
export const Reach = {
  /** To the racks of this datacenter: the coordinator in another one has sent it here. */
  Datacenter: 0,
  /** To all racks; one rack of each other datacenter forwards it there. */
  Cluster: 1,
  /** To all racks, each directly: commands without a key aren't forwarded. */
  EachRack: 2,
} as const;
export type Reach = typeof Reach[keyof typeof Reach];

/** Plans a write, at any level. The shard's numbers are indexes of `replicas`. */
export function planWrite(
  { local, remote }: ReplicaSet,
  replicas: readonly Replica[],
  level: Consistency,
  reach: Reach,
  plan: ReplicaPlan,
): void {
  plan.clear(level);
  plan.addQuorum(local);
  plan.preferred = firstUp(local, replicas, Kinds.Writes);
  if (reach === Reach.Datacenter) return;
  for (let i = 0; i < remote.length; i++) {
    const owners = remote[i]!;
    if (level === Consistency.EachSafeQuorum) plan.addQuorum(owners);
    else if (reach === Reach.EachRack) { for (const owner of owners) plan.add(owner, SendFlags.None, NO_VOTE); }
    else {
      const chosen = firstUp(owners, replicas, Kinds.Writes);
      if (chosen > 0) plan.failovers++;
      else if (!replicas[owners[0]!]!.up) plan.unreachable++;
      plan.add(owners[chosen]!, SendFlags.Forward, NO_VOTE);
    }
  }
}

/**
 * Returns the index of the first of `nodes` that is up and doesn't avoid requests of this kind; else of the first that
 * is up; else 0. Indexes below `from` are passed over.
 */
export function firstUp(nodes: readonly number[], replicas: readonly Replica[], kind: Kinds, from = 0): number {
  let second = -1;
  for (let i = from; i < nodes.length; i++) {
    const replica = replicas[nodes[i]!]!;
    if (!replica.up) continue;
    const { avoid } = replica;
    if (avoid === undefined || (avoid & kind) === 0) return i;
    if (second < 0) second = i;
  }
  return Math.max(0, second);
}

function enlarged<T extends Int32Array | Uint8Array>(from: T, to: T): T {
  to.set(from);
  return to;
}
