import type { EntryId } from "../../effects/effect.ts";
import type { EpochStart } from "../../effects/log_entry.ts";
import { datacenterOf, REPLICAS_MAX } from "../epochs.ts";

/** In place of a position: the log has this epoch, and all earlier ones of its datacenter. */
const COMPLETE = 2 ** 48;

/**
 * Which entries a log has: for each epoch, of all datacenters, the last position. The entries of an epoch get into
 * every log in their order, so it has all earlier ones, too.
 *
 * Of each datacenter it remembers the latest epochs, and that the log has everything before them. That stays so when
 * entries are removed: otherwise, other datacenters would send the old ones again.
 */
export class VersionVector {
  /** Epochs that are remembered for each datacenter. The simulator uses less. */
  static epochsMax = 64;

  readonly #last = new Map<number, number>();
  /** By datacenter: the latest epoch that is COMPLETE. */
  readonly #complete = new Map<number, number>();
  /**
   * The epoch of the newest entry, and its last position. That gets into the map later: the next entry mostly follows.
   */
  #epoch = -1;
  #position = 0;

  constructor(ids: Iterable<EntryId> = []) {
    this.addAll(ids);
  }

  clear(): void {
    this.#last.clear();
    this.#complete.clear();
    this.#epoch = -1;
  }
  add({ epoch, position }: EntryId): void {
    if (position === COMPLETE) this.#completeUpTo(epoch);
    else this.addEntry(epoch, position);
  }
  addEntry(epoch: number, position: number): void {
    if (epoch !== this.#epoch && !this.#begin(epoch)) return;
    if (position > this.#position) this.#position = position;
  }
  /** Returns false if the epoch is complete. */
  #begin(epoch: number): boolean {
    const all = this.#all;
    const last = all.get(epoch);
    if (last === undefined) {
      if (this.#isComplete(epoch)) return false;
      all.set(epoch, 0);
      if (all.size >= VersionVector.epochsMax) this.#forgetOldest(datacenterOf(epoch));
      if (!all.has(epoch)) return false;
    }
    this.#epoch = epoch;
    this.#position = last ?? 0;
    return true;
  }
  get #all(): Map<number, number> {
    if (this.#epoch >= 0) this.#last.set(this.#epoch, this.#position);
    return this.#last;
  }
  addAll(ids: Iterable<EntryId>): void {
    for (const id of ids) this.add(id);
  }
  has({ epoch, position }: EntryId): boolean {
    // Complete epochs are older than all entries on their way.
    if (position === COMPLETE) return true;
    if (epoch === this.#epoch) return this.#position >= position;
    const last = this.#last.get(epoch);
    return last === undefined ? this.#isComplete(epoch) : last >= position;
  }
  /** The last position of an epoch, or a later one; 0 if it has none. */
  lastOf(epoch: number): number {
    return this.#all.get(epoch) ?? (this.#isComplete(epoch) ? COMPLETE : 0);
  }
  /** The last entry of each epoch. */
  get ids(): readonly EntryId[] {
    // A replica in front of a Redis server asks twice in every tick.
    const ids: EntryId[] = this.#complete.size === 0 ? [] : [...this.complete];
    this.#last.forEach((position, epoch) =>
      ids.push({ epoch, position: epoch === this.#epoch ? this.#position : position })
    );
    return ids;
  }

  /** What it has besides the epochs that it remembers. */
  get complete(): readonly EntryId[] {
    return [...this.#complete.values()].map((epoch) => ({ epoch, position: COMPLETE }));
  }
  #isComplete(epoch: number): boolean {
    return this.#complete.size > 0 && epoch <= (this.#complete.get(datacenterOf(epoch)) ?? -1);
  }
  #completeUpTo(epoch: number): void {
    if (this.#isComplete(epoch)) return;
    const datacenter = datacenterOf(epoch);
    this.#complete.set(datacenter, epoch);
    for (const other of this.#all.keys()) {
      if (other > epoch || datacenterOf(other) !== datacenter) continue;
      this.#last.delete(other);
      if (other === this.#epoch) this.#epoch = -1;
    }
  }
  /**
   * Of this datacenter only: the epoch of another one may be older, and still last. With as many epochs as it remembers,
   * there are no earlier ones, or an earlier version of this program has forgotten them.
   */
  #forgetOldest(datacenter: number): void {
    const epochs = [...this.#last.keys()].filter((epoch) => datacenterOf(epoch) === datacenter);
    if (epochs.length < VersionVector.epochsMax) return;
    const oldest = Math.min(...epochs);
    this.#completeUpTo(epochs.length > VersionVector.epochsMax ? oldest : previous(oldest));
  }
}

/** The number before an epoch that belongs to the same datacenter. */
function previous(epoch: number): number {
  return epoch - REPLICAS_MAX;
}

/**
 * The position up to which another datacenter has everything that this one logged. `log` is that of a primary. Both of
 * these are lower bounds:
 *
 * - where the first entry that it lacks can be. One that was merged, from an epoch that this log didn't follow, can be
 *   anywhere;
 * - the last entry of a full epoch that it has: such an epoch sends the whole log in order.
 */
export function sharedEnd(
  log: { readonly epochs: readonly EpochStart[]; readonly end: number; readonly version: VersionVector },
  version: VersionVector,
): number {
  const { epochs } = log;
  const datacenter = datacenterOf(epochs.at(-1)!.epoch);
  const reached = (index: number) => {
    if (index < 0) return 0;
    const { epoch, start } = epochs[index]!;
    return Math.min(Math.max(start, version.lastOf(epoch)), epochs[index + 1]?.start ?? log.end);
  };
  let beforeLacked = log.end;
  for (const id of log.version.ids) {
    if (datacenterOf(id.epoch) !== datacenter || version.has(id)) continue;
    beforeLacked = Math.min(beforeLacked, reached(epochs.findLastIndex(({ epoch }) => epoch === id.epoch)));
  }
  // Of the epochs that this log has forgotten, the other one may lack any entry.
  const isForgottenHere = ({ epoch }: EntryId) =>
    datacenterOf(epoch) === datacenter && version.lastOf(epoch) < COMPLETE;
  if (log.version.complete.some(isForgottenHere)) beforeLacked = 0;
  const lastFull = epochs.findLastIndex(({ epoch, start, isDegraded }) => !isDegraded && version.lastOf(epoch) > start);
  return Math.max(beforeLacked, reached(lastFull));
}
