/** What one replica knows of the other replicas' memory, and of its primary's coldest keys. */
import type { DatastoreMemory, KeySample, RangeMemory } from "../../../effects/replica_memory.ts";
import type { MemoryStatus, Message } from "../../messages/messages.ts";
import { RoleKind } from "../base/role.ts";
import { type EvictingReplica, Evictor } from "./evictor.ts";
import { ReadSharing } from "./read_sharing.ts";

type Sample = Message & { type: "sample" };

/** How long a node waits for a shard's sample before the other shards make room, in units of `primaryTimeout`. */
const PATIENCE_TIMEOUTS = 2;
const EARLY_SAMPLES_MAX = 16;
const NO_LIMIT: MemoryStatus = { evictsAt: 0, shardBytes: 0, overflowBytes: 0 };
const NO_KEYS: KeySample = { keys: [], keyCount: 0 };

interface PeerMemory {
  readonly status: MemoryStatus;
  /** The peer is full until this node's data has shrunk to this size, or it reports again. */
  ceiling: number;
  /** This node's memory when the peer was last up. */
  ownBytes: number;
}

export class ShardMemory {
  readonly evictor: Evictor;
  readonly reads: ReadSharing;
  /** What this replica reports of its node. */
  status: MemoryStatus | undefined;
  /** The memory that this node may use for the sake of the other replicas. */
  peerLimit = Infinity;
  readonly #replica: EvictingReplica;
  readonly #range: RangeMemory;
  readonly #memory: DatastoreMemory;
  readonly #peers = new Map<number, PeerMemory>();
  #ownLimit: number;
  #sample: KeySample | undefined;
  /** Samples that lack keys whose deletions this replica has yet to apply. They would make other shards look colder. */
  #early: Sample[] = [];
  #awaitedSince = -Infinity;
  #heardAt = -Infinity;
  #askedAt = -Infinity;

  constructor(replica: EvictingReplica, range: RangeMemory, memory: DatastoreMemory) {
    this.#replica = replica;
    this.#range = range;
    this.#memory = memory;
    this.#ownLimit = memory.limitBytes;
    this.evictor = new Evictor(replica, range);
    this.reads = new ReadSharing(replica, range);
  }

  /** True if this node's reads may matter to another replica, because a node of the shard has a memory limit. */
  get sharesReads(): boolean {
    return (this.#memory.limitBytes > 0 || this.#peers.size > 0) && this.reads.isPossible;
  }

  // ---- Limits
  report(evictsAt: number, overflowBytes: number): void {
    const last = this.status ?? NO_LIMIT;
    const shardBytes = evictsAt && Math.ceil(evictsAt * this.#range.share);
    if (evictsAt === last.evictsAt && shardBytes === last.shardBytes && overflowBytes === last.overflowBytes) return;
    this.status = evictsAt + overflowBytes === 0 ? undefined : { evictsAt, shardBytes, overflowBytes };
    this.#replica.votesChanged();
  }
  onStatus(from: number, status: MemoryStatus | undefined): void {
    if (!this.#replica.peers.includes(from)) return;
    this.#checkOwnLimit();
    if (status === undefined) this.#peers.delete(from);
    else {
      const ceiling = status.overflowBytes > 0 ? this.#range.dataBytes - status.overflowBytes : Infinity;
      this.#peers.set(from, { status, ceiling, ownBytes: this.#memory.usedBytes });
    }
    this.#applyLimits();
  }
  /** To be called every heartbeat interval. */
  tick(): void {
    this.evictor.tick();
    this.reads.send();
    if (this.#peers.size === 0) return;
    this.#checkOwnLimit();
    this.#applyLimits();
  }
  /** A new limit is usually the whole cluster's, so it outdates the reports. A peer that stays full reports again. */
  #checkOwnLimit(): void {
    if (this.#ownLimit === this.#memory.limitBytes) return;
    this.#ownLimit = this.#memory.limitBytes;
    for (const [peer, known] of this.#peers) {
      if (this.#replica.node.isDown(peer)) this.#peers.delete(peer);
      else known.ceiling = Infinity;
    }
  }
  #applyLimits(): void {
    let [limit, ceiling] = [Infinity, Infinity];
    for (const [peer, known] of this.#peers) {
      const isDown = this.#replica.node.isDown(peer);
      if (!isDown) {
        known.ownBytes = this.#memory.usedBytes;
        ceiling = Math.min(ceiling, known.ceiling);
      }
      const { evictsAt, shardBytes } = known.status;
      if (evictsAt === 0) continue;
      if (this.#range.isWhole) limit = Math.min(limit, evictsAt);
      // The peer can't ask for evictions, and will have to apply all that it has missed.
      else if (isDown) limit = Math.min(limit, Math.max(Math.ceil(shardBytes / this.#range.share), known.ownBytes));
    }
    this.peerLimit = limit;
    this.#range.setCeiling(ceiling);
  }

  // ---- Evictions
  onSample(sample: Sample): void {
    this.#heardAt = this.#replica.node.now;
    if (this.#early.length === EARLY_SAMPLES_MAX) this.#early.pop();
    this.#early.push(sample);
    this.#replica.scheduleFlush();
  }
  /** The sample of this shard's keys; undefined while the node should wait for one. `ask` must follow. */
  findSample(): KeySample | undefined {
    const { log, isPrimary, node: { now, timings: { primaryTimeout } } } = this.#replica;
    if (now - this.#askedAt > primaryTimeout) {
      this.#sample = undefined;
      this.#early = [];
      this.#awaitedSince = now;
    }
    if (isPrimary) {
      this.#heardAt = now;
      return this.#sample = this.evictor.sample;
    }
    const reached = this.#early.findLastIndex(({ end }) => end <= log.end);
    if (reached >= 0) this.#sample = this.#early.splice(0, reached + 1).at(-1);
    const since = this.#sample === undefined ? this.#awaitedSince : this.#heardAt;
    return now - since > PATIENCE_TIMEOUTS * primaryTimeout ? NO_KEYS : this.#sample;
  }
  /** Asks the primary to evict keys. A request for 0 bytes only renews the sample. */
  ask(bytes: number, rankMax: number): void {
    const { log, node, known, role, isPrimary, coordinator } = this.#replica;
    if (bytes === 0 && node.now - this.#askedAt < node.timings.heartbeatInterval / 2) return;
    this.#askedAt = node.now;
    if (coordinator.isFrozen) return;
    const request = { type: "evict", epoch: log.epoch.epoch, after: log.end, bytes, rankMax } as const;
    if (isPrimary) this.evictor.request(node.self, request);
    else if (role.kind === RoleKind.Follower && known.live !== undefined) this.#replica.send(known.live, request);
  }
}
