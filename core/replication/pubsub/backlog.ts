/**
 * The recent messages of one replication log. Every replica keeps them, so that it can continue to serve subscribers if
 * it becomes the primary. They outlast their entries, which one large value can push out of the log.
 */
import { isInheritance } from "../cluster/epochs.ts";
import type { EntryId } from "../../effects/effect.ts";
import { assert } from "../../lib/assert.ts";
import { Deque } from "../../lib/deque.ts";
import { VersionVector } from "../log/version_vector.ts";
import type { Dependency } from "../messages/packets.ts";

const KEEP_MS = 30_000;
/** Messages that a failover or a burst may still need can use this many times the usual memory. */
const BURST_MS = 3_000;
const BURST_FACTOR = 4;
/** The share of the usual memory that a log can keep during its outage. The node's other logs need the rest. */
const HELD_SHARE = 1 / 4;

/** The messages of one entry. */
export interface Logged {
  readonly position: number;
  readonly id: EntryId;
  readonly isRepliedEarly: boolean;
  readonly dependencies: readonly Dependency[];
  readonly frames: readonly Uint8Array[];
  readonly bytes: number;
  /** When they were published, and when this replica got them. Monotonic ms. */
  readonly publishedAt: number;
  readonly addedAt: number;
}

/** Shared by the backlogs of a node. */
export interface BacklogMemory {
  bytes: number;
  readonly bytesMax: number;
}

export class Backlog {
  /** The index of the first item. An item keeps its index. */
  start = 0;
  /** The item before the first one, unless its entry has been discarded. */
  lastDropped: Pick<Logged, "position" | "id"> | undefined;
  readonly #memory: BacklogMemory;
  readonly #items = new Deque<Logged>();
  /** The entries whose messages are unknown, and when the last of them was published. */
  readonly #unknown = new VersionVector();
  #unknownAt = -Infinity;
  #bytes = 0;
  #heldAt = -Infinity;

  constructor(memory: BacklogMemory) {
    this.#memory = memory;
  }

  get end(): number {
    return this.start + this.#items.length;
  }
  at(index: number): Logged | undefined {
    return this.#items.at(index - this.start);
  }
  /** The entries of the log whose messages are unknown. Some may have been discarded since. */
  unknownOf(log: VersionVector): EntryId[] {
    return this.#unknown.ids.map(({ epoch, position }) => ({ epoch, position: Math.min(position, log.lastOf(epoch)) }))
      .filter(({ position }) => position > 0);
  }
  /**
   * True if the backlog has all messages of the log that the cursor lacks, or without one, all since the given time.
   */
  reaches(log: VersionVector, cursor: VersionVector | undefined, since: number): boolean {
    return cursor === undefined ? this.#unknownAt < since : this.unknownOf(log).every((id) => cursor.has(id));
  }
  /** The index after the item with this id, or else the first one. */
  indexAfter(id: EntryId | undefined): number {
    let index = id === undefined ? this.start : this.end;
    const isMatch = ({ epoch, position }: EntryId) => epoch === id!.epoch && position === id!.position;
    while (index > this.start && !isMatch(this.at(index - 1)!.id)) index--;
    return index;
  }
  /** Lowers the log's `version`, so that it excludes the items from this index on. */
  versionBefore(index: number, version: readonly EntryId[]): EntryId[] {
    const ends = new Map<number, number>();
    for (let i = this.end - 1; i >= index; i--) ends.set(this.at(i)!.id.epoch, this.at(i)!.id.position - 1);
    return version.map(({ epoch, position }) => ({ epoch, position: ends.get(epoch) ?? position }));
  }

  add(item: Logged): void {
    this.#items.push(item);
    this.#bytes += item.bytes;
    this.#memory.bytes += item.bytes;
    this.trim(item.addedAt);
  }
  /** Keeps the last items as if they were added now, even if other logs fill the memory. */
  hold(now: number): void {
    this.#heldAt = now;
  }
  trim(now: number): void {
    const memory = this.#memory;
    for (let item; (item = this.#items.at(0)) !== undefined; this.start++) {
      if (now - this.#heldAt < KEEP_MS && this.#bytes <= HELD_SHARE * memory.bytesMax) return;
      const ageMs = now - item.addedAt;
      const bytesMax = memory.bytesMax * (ageMs < BURST_MS ? BURST_FACTOR : 1);
      if (ageMs < KEEP_MS && memory.bytes <= bytesMax) return;
      this.#items.shift();
      this.#release(item);
      this.addUnknown([item.id], item.publishedAt);
      this.lastDropped = { position: item.position, id: item.id };
    }
  }
  /** Removes the items after this position of the log. */
  truncate(position: number): void {
    const items = this.#items;
    if (position < (this.lastDropped?.position ?? 0)) this.lastDropped = undefined;
    while (items.length > 0 && items.at(items.length - 1)!.position > position) {
      this.#release(items.at(items.length - 1)!);
      items.truncate(items.length - 1);
    }
  }
  #release({ bytes }: Logged): void {
    this.#bytes -= bytes;
    this.#memory.bytes -= bytes;
    assert(this.#memory.bytes >= 0, "the backlogs release no more memory than they have taken");
  }
  addUnknown(version: readonly EntryId[], publishedAt: number): void {
    const entries = version.filter((id) => !isInheritance(id));
    this.#unknown.addAll(entries);
    if (entries.length > 0) this.#unknownAt = Math.max(this.#unknownAt, publishedAt);
  }
}
