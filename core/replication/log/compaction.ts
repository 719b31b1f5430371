/**
 * One pass that removes entries from a backlog (survivors.ts), so that it grows with the data and not with the traffic.
 * It reads a segment in each step: first forwards, and then backwards, when it joins what is left of neighbors.
 *
 * Entries keep their positions, ids and timestamps, so they are shipped and merged like any others. The last entry of
 * each epoch in a segment stays, if only as a gap, because version vectors must reach it.
 *
 * A pass that *thins* also removes messages, and the changes to keys with a home. The rest of such a segment is marked as
 * incomplete. A datacenter that receives it starts a repair, and disconnects its subscribers.
 */
import {
  endOfEntry,
  EntryFlags,
  epochOf,
  hasFlag,
  positionOf,
  setFlag,
  timestampOf,
  writeGap,
} from "../../effects/entry_codec.ts";
import { ByteWriter } from "../../lib/bytes.ts";
import type { ArchivedBytes } from "../../system/log_archive.ts";
import type { Amount, EntrySegment, EntryStore } from "./entry_store.ts";
import { Fate, type SurvivorRules, Survivors } from "./survivors.ts";

/** A segment that is at least half full is rewritten only if that frees this fraction of it. */
const GAIN_MIN = 1 / 8;
/** The positions of a segment must fit into 32 bits. */
const POSITIONS_MAX = 2 ** 31;

export interface CompactionRules extends SurvivorRules {
  readonly thins: boolean;
}

/** The entries that are left of consecutive segments. */
export interface Compacted {
  readonly after: number;
  /** The position of each entry, minus `after`. */
  readonly positions: Uint32Array<ArrayBuffer>;
  readonly bytes: Uint8Array;
  /** The entries that have replaced the missing ones are at this position or before it. */
  readonly basis: number;
}

/** What is left of one segment. */
interface Rest {
  readonly segment: EntrySegment;
  readonly after: number;
  readonly out: ByteWriter;
  readonly positions: readonly number[];
  readonly merged: Amount;
}

export class Compaction {
  removedCount = 0;
  readonly #entries: EntryStore;
  readonly #unread: EntrySegment[];
  /** For the first segments of `#unread`: 1 for each entry that may create a part of a value. */
  readonly #creators: Uint8Array[] = [];
  readonly #basis: number;
  readonly #thins: boolean;
  readonly #survivors: Survivors;
  readonly #store: (compacted: Compacted) => ArchivedBytes | undefined;
  /** The neighbors that will be joined, oldest first. */
  #rests: Rest[] = [];
  #restBytes = 0;

  constructor(
    entries: EntryStore,
    segments: readonly EntrySegment[],
    rules: CompactionRules,
    store: (compacted: Compacted) => ArchivedBytes | undefined,
  ) {
    this.#entries = entries;
    this.#unread = [...segments];
    this.#basis = segments.at(-1)?.end ?? 0;
    this.#thins = rules.thins;
    this.#survivors = new Survivors(rules);
    this.#store = store;
  }

  /** Returns false if the pass is over. The log may change between two steps. Throws if the archive is damaged. */
  step(): boolean {
    if (this.#creators.length < this.#unread.length) {
      this.#creators.push(this.#creatorsOf(this.#unread[this.#creators.length]!));
      return true;
    }
    const [segment, creators] = [this.#unread.pop(), this.#creators.pop()];
    if (segment === undefined || !this.#entries.has(segment)) {
      this.#write();
      return false;
    }
    const [rest, { segmentBytes }] = [this.#restOf(segment, creators!), this.#entries];
    const { length } = rest.out;
    const isAlone = length >= segmentBytes / 2 && length > segment.length * (1 - GAIN_MIN);
    const span = (this.#rests.at(-1)?.segment.end ?? 0) - segment.after;
    if (isAlone || this.#restBytes + length > segmentBytes || span > POSITIONS_MAX) this.#write();
    if (isAlone) this.#leave(rest);
    else {
      this.#rests.unshift(rest);
      this.#restBytes += length;
    }
    return true;
  }

  #creatorsOf(segment: EntrySegment): Uint8Array {
    const creators = new Uint8Array(segment.entryCount);
    if (!this.#entries.has(segment) || segment.end <= this.#entries.oldest) return creators;
    const { bytes } = this.#entries.segmentOf(segment.end).out;
    const first = segment.indexOf(Math.max(segment.after, this.#entries.oldest) + 1);
    for (let index = first; index < creators.length; index++) {
      creators[index] = Number(this.#survivors.createsParts(bytes, segment.offsets[index]!));
    }
    return creators;
  }
  #restOf(segment: EntrySegment, creators: Uint8Array): Rest {
    const after = Math.max(segment.after, this.#entries.oldest);
    const { bytes } = this.#entries.segmentOf(segment.end).out;
    const kept: { readonly index: number; readonly isGap: boolean }[] = [];
    const lastOfEpoch = new Map<number, number>();
    const merged = { bytes: 0, count: 0 };
    let isIncomplete = false;
    for (let index = segment.entryCount - 1, first = segment.indexOf(after + 1); index >= first; index--) {
      const offset = segment.offsets[index]!;
      const fate = this.#survivors.fateOf(bytes, offset, creators[index] === 1);
      const stays = fate === Fate.Needed || (fate === Fate.Repairable && !this.#thins);
      const [epoch, position] = [epochOf(bytes, offset), positionOf(bytes, offset)];
      const isLast = position > (lastOfEpoch.get(epoch) ?? -1);
      if (isLast) lastOfEpoch.set(epoch, position);
      if (stays) this.#survivors.keep(bytes, offset);
      if (stays || isLast) kept.push({ index, isGap: !stays });
      isIncomplete ||= (fate === Fate.Repairable && !stays) || hasFlag(bytes, offset, EntryFlags.Incomplete);
      if (fate !== Fate.Needed) continue;
      merged.bytes += endOfEntry(bytes, offset) - offset;
      merged.count++;
    }
    const out = new ByteWriter();
    for (const { index, isGap } of kept.reverse()) {
      const [offset, start] = [segment.offsets[index]!, out.length];
      if (isGap) writeGap(out, epochOf(bytes, offset), positionOf(bytes, offset), timestampOf(bytes, offset));
      else out.copy(bytes, offset, endOfEntry(bytes, offset));
      if (isIncomplete) setFlag(out.bytes, start, EntryFlags.Incomplete);
    }
    return { segment, after, out, positions: kept.map(({ index }) => segment.positionAt(index)), merged };
  }
  /** Leaves a segment as it is. What a thinning pass has left would stay in the next one, too. */
  #leave({ segment, merged }: Rest): void {
    segment.merged = this.#thins ? { bytes: segment.length, count: segment.entryCount } : merged;
  }

  /** Replaces the segments of `#rests` with one. */
  #write(): void {
    const entries = this.#entries;
    const rests = this.#rests.filter(({ segment, after }) => entries.has(segment) && after >= entries.oldest);
    const out = new ByteWriter(this.#restBytes);
    [this.#rests, this.#restBytes] = [[], 0];
    const [first] = rests;
    if (first === undefined) return;
    if (rests.length === 1 && first.out.length === first.segment.length) return this.#leave(first);
    for (const rest of rests) out.copy(rest.out.bytes, 0, rest.out.length);
    const [{ after }, bytes] = [first, out.bytes.subarray(0, out.length)];
    const positions = Uint32Array.from(rests.flatMap(({ positions }) => positions), (position) => position - after);
    const archived = this.#store({ after, positions, bytes, basis: this.#basis });
    if (archived === undefined) return void (this.#unread.length = 0);
    const offsets = new Uint32Array(positions.length);
    for (let index = 1; index < offsets.length; index++) offsets[index] = endOfEntry(bytes, offsets[index - 1]!);
    const segments = rests.map(({ segment }) => segment);
    const sumOf = (field: keyof Amount) => rests.reduce((sum, { merged }) => sum + merged[field], 0);
    const segment = entries.replace(segments, { after, offsets, positions, archived });
    this.#leave({ ...first, segment, merged: { bytes: sumOf("bytes"), count: sumOf("count") } });
    this.removedCount += segments.reduce((sum, { entryCount }) => sum + entryCount, -positions.length);
  }
}
