/**
 * Lets two datacenters work out which log entries the other one is missing. Their logs have the same entries in
 * different orders, so a single offset, as in Redis replication, isn't enough. Instead, each entry is identified by the
 * epoch (the term of a primary) and the position at which it was first logged. The vector `{7: 120, 9: 300}` means: all
 * entries of epoch 7 up to position 120, and all entries of epoch 9 up to position 300.
 */
import type { Effect, EntryId } from "../../effects/effect.ts";
import type { EpochStart } from "../../effects/log_entry.ts";
import { datacenterOf, REPLICAS_MAX } from "../cluster/epochs.ts";

/** A special position: the log has all of this epoch, and all earlier epochs of the same datacenter. */
const COMPLETE = 2 ** 48;

/**
 * Describes which entries a replication log contains: the last position of each epoch, across all datacenters. The
 * entries of an epoch enter every log in order, so the last position implies all earlier ones.
 *
 * Only the latest epochs of each datacenter are listed; earlier epochs are marked as complete. They stay complete when
 * entries are removed, or else other datacenters would resend old entries.
 */
export class VersionVector {
  /** Number of epochs that are listed per datacenter. The simulator lowers it. */
  static epochsMax = 64;

  readonly #last = new Map<number, number>();
  /** By datacenter: the latest epoch that is COMPLETE. */
  readonly #complete = new Map<number, number>();
  /**
   * The epoch of the newest entry, and its last position. The map is updated lazily, because the next entry usually has
   * the same epoch.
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
    // This id isn't a real entry, but another vector's marker for its complete epochs. Those epochs are older than any
    // entry that is still being replicated, so they count as present.
    if (position === COMPLETE) return true;
    if (epoch === this.#epoch) return this.#position >= position;
    const last = this.#last.get(epoch);
    return last === undefined ? this.#isComplete(epoch) : last >= position;
  }
  /** The last position of an epoch; `COMPLETE` if the epoch is complete, and 0 if the log has no entry of it. */
  lastOf(epoch: number): number {
    return this.#all.get(epoch) ?? (this.#isComplete(epoch) ? COMPLETE : 0);
  }
  /** The last entry of each epoch. */
  get ids(): readonly EntryId[] {
    // Hot path: a replica in front of a Redis server calls this twice per tick.
    const ids: EntryId[] = this.#complete.size === 0 ? [] : [...this.complete];
    this.#last.forEach((position, epoch) =>
      ids.push({ epoch, position: epoch === this.#epoch ? this.#position : position })
    );
    return ids;
  }

  /** The latest complete epoch of each datacenter. */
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
   * Marks the oldest epochs of one datacenter as complete. Other datacenters are left alone, because their current
   * epoch may be older still. With exactly `epochsMax` epochs, either there are no earlier ones or a stored
   * vector lacks them.
   */
  #forgetOldest(datacenter: number): void {
    const epochs = [...this.#last.keys()].filter((epoch) => datacenterOf(epoch) === datacenter);
    if (epochs.length < VersionVector.epochsMax) return;
    const oldest = Math.min(...epochs);
    this.#completeUpTo(epochs.length > VersionVector.epochsMax ? oldest : previous(oldest));
  }
}

/** A lower epoch number that belongs to the same datacenter. */
function previous(epoch: number): number {
  return epoch - REPLICAS_MAX;
}

/**
 * The position up to which another datacenter, whose log is described by `version`, has everything that this datacenter
 * logged. `log` must be a primary's. The result is the higher of two lower bounds:
 *
 * - the position before the first entry that the other datacenter may be missing. An entry that was merged from an
 *   epoch which this log didn't follow can be anywhere;
 * - the last entry that it has of a full (majority-elected) epoch, because such an epoch sends the whole log in order.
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
  // The other datacenter may be missing any entry of the epochs that this log no longer lists.
  const isForgottenHere = ({ epoch }: EntryId) =>
    datacenterOf(epoch) === datacenter && version.lastOf(epoch) < COMPLETE;
  if (log.version.complete.some(isForgottenHere)) beforeLacked = 0;
  const lastFull = epochs.findLastIndex(({ epoch, start, isDegraded }) => !isDegraded && version.lastOf(epoch) > start);
  return Math.max(beforeLacked, reached(lastFull));
}

/** The entries that a snapshot includes. */
export function versionOf({ elements }: Effect): VersionVector {
  return new VersionVector(
    elements.filter((text) => text.includes(":")).map((text) => {
      const [epoch, position] = text.split(":").map(Number);
      return { epoch: epoch!, position: position! };
    }),
  );
}
