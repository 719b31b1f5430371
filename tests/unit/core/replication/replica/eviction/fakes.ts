/** A replica and its memory, whose state the tests of eviction set directly. */
import { EffectKind } from "../../../../../../core/effects/effect.ts";
import { EffectList } from "../../../../../../core/effects/effect_list.ts";
import type { DatastoreMemory, KeySample, RangeMemory } from "../../../../../../core/effects/replica_memory.ts";
import { encode } from "../../../../../../core/lib/bytes.ts";
import type { Message } from "../../../../../../core/replication/messages/messages.ts";
import { RoleKind } from "../../../../../../core/replication/replica/base/role.ts";
import type { EvictingReplica } from "../../../../../../core/replication/replica/eviction/evictor.ts";
import { SpacedSlices } from "../../../../../../core/system/slices.ts";
import { SimClock } from "../../../../../support/sim_clock.ts";
import { TIMINGS } from "../../health/timings.ts";

/** The size of each key, and of each entry of the log. */
export const KEY_BYTES = 100;
const DELETION = EffectList.of([
  { kind: EffectKind.Overwrite, bytes: encode("DEL k"), database: 0, keys: ["k"], elements: [], readsOtherKeys: false },
]);

/** Node 0, which is the primary of epoch 1. */
export class FakeReplica implements EvictingReplica {
  readonly clock = new SimClock(0);
  readonly peers = [1, 2];
  readonly replicaSet = { learners: [] as number[], remote: [] as { peer: number; datacenter: number }[] };
  readonly unsentBytes = new Map<number, number>();
  readonly down = new Set<number>();
  readonly node: EvictingReplica["node"];
  readonly log = {
    after: 0,
    end: 10,
    epoch: { epoch: 1, start: 0, isDegraded: false },
    bytesBetween: (after: number, end: number) => KEY_BYTES * (end - after),
  };
  readonly known: { live: number | undefined } = { live: 1 };
  readonly role: { kind: RoleKind } = { kind: RoleKind.Primary };
  readonly coordinator = { isFrozen: false };
  readonly primary = { mayEvict: true, logEvictions: () => void this.log.end++ };
  readonly sent: [peer: number, message: Message][] = [];
  flushCount = 0;
  statusCount = 0;

  constructor() {
    const { clock } = this;
    this.node = {
      self: 0,
      get now() {
        return clock.now();
      },
      timings: TIMINGS,
      isDown: (peer) => this.down.has(peer),
      links: { unsentBytes: (peer) => this.unsentBytes.get(peer) ?? 0 },
      after: (ms, task) => void clock.after(ms, task),
      evictionSlices: new SpacedSlices(clock),
    };
  }
  get isPrimary(): boolean {
    return this.role.kind === RoleKind.Primary;
  }
  send(peer: number, message: Message): void {
    this.sent.push([peer, message]);
  }
  scheduleFlush(): void {
    this.flushCount++;
  }
  votesChanged(): void {
    this.statusCount++;
  }
}

/** 64 keys of rank 5. Each step evicts one, and the supply never ends. */
export class FakeRange implements RangeMemory {
  isWhole = false;
  share = 1 / 4;
  evictedBytes = 0;
  dataBytes = 5000;
  ceiling = Infinity;
  onEvict = () => {};
  reads: Uint8Array | undefined;
  readonly counted: Uint8Array[] = [];

  setCeiling(bytes: number): void {
    this.ceiling = bytes;
  }
  listReads(): Uint8Array | undefined {
    return this.reads;
  }
  countReads(reads: Uint8Array): void {
    this.counted.push(reads);
  }
  sample(): KeySample {
    return { keys: [{ rank: 5, bytes: KEY_BYTES }], keyCount: 64 };
  }
  evict(_bytes: number, rankMax: number): EffectList {
    if (rankMax < 5) return new EffectList();
    this.evictedBytes += KEY_BYTES;
    this.onEvict();
    return DELETION;
  }
}

export class FakeMemory implements DatastoreMemory {
  limitBytes = 6400;
  usedBytes = 1000;
  evictsAt = 6000;
  readonly isRefusing = false;
  peerLimit = Infinity;
  excessBytes = 0;
  overflowBytes = 0;
  notesReads = false;

  setPeerLimit(bytes: number): void {
    this.peerLimit = bytes;
  }
  postponeEvictions(): void {}
  noteReads(isWanted: boolean): void {
    this.notesReads = isWanted;
  }
  measureExcess(): number {
    return this.excessBytes;
  }
  measureOverflow(): number {
    return this.overflowBytes;
  }
  relieve(): boolean {
    return false;
  }
}
