/**
 * The record that replica/datacenters/key_index.ts keeps for each recently changed key. When a write arrives from another
 * datacenter, the record shows whether the key has newer or concurrent changes, without a search of the log.
 */
import { EffectKind, type EntryId } from "../../effects/effect.ts";
import type { EntryHead } from "../../effects/log_entry.ts";
import { datacenterOf } from "../cluster/epochs.ts";
import { wallTimeOf } from "./hybrid_clock.ts";

/** When an entry was logged. Entries of different datacenters are merged in this order. */
export interface Time {
  readonly timestamp: number;
  readonly epoch: number;
}
export const NEVER: Time = { timestamp: -1, epoch: -1 };

export function timeOf({ timestamp, id: { epoch } }: EntryHead): Time {
  return { timestamp, epoch };
}
export function isNewer(a: Time, b: Time): boolean {
  return a.timestamp > b.timestamp || (a.timestamp === b.timestamp && a.epoch > b.epoch);
}
export function newer(a: Time, b: Time): Time {
  return isNewer(a, b) ? a : b;
}

/** True if a write belongs to the lifetime of its key that the write at `set` made end at `end`, in ms since 1970. */
export function isInLifetime(write: Time, set: Time, end: number): boolean {
  return !isNewer(write, set) || wallTimeOf(write.timestamp) <= end;
}

/** The entry that removed a key because the key had expired. */
export interface Expiration {
  readonly id: EntryId;
  readonly time: Time;
  /** True if this datacenter's embedded engine logged the expiration, so the key was certainly gone at that point. */
  readonly isCertain: boolean;
}

/** Minimum number of positions kept per key, even if the log has dropped their entries. */
const POSITIONS_MIN = 16;

/**
 * The recent history of one key, as log positions grouped by kind of change. It is used to detect conflicts between
 * datacenters. A *sum* is a family of changes that commute with each other, such as the increments of a counter.
 */
export class KeyChanges {
  changed = NEVER;
  overwritten = NEVER;
  readonly overwrites: number[] = [];
  /** Positions of changes that commute with each other. */
  readonly sums: number[] = [];
  /** The name of the sum that the last commutative change belongs to. */
  sum: string | undefined;
  /**
   * The last increment whose result depends on the order, such as INCRBYFLOAT with its rounding: the name of its sum,
   * and its time.
   */
  orderedSum: { readonly name: string; readonly time: Time } | undefined;
  /** The expiry time set by the last `EffectKind.Expiry`, in ms since 1970; 0 if unknown or overwritten. */
  expiresAt = 0;
  /** The newest expiry time, or Infinity if a newer change may have deleted the key, as a removal of elements can. */
  #lifetimeEnd = Infinity;
  #lifetimeSet = NEVER;
  /** The newest `EffectKind.Expiry`, even if the key has been overwritten since. */
  newestExpiry: { readonly expiresAt: number; readonly time: Time } | undefined;
  /** The newest change other than an expiry time, and the newest that may precede `newestExpiry`. */
  #valueChanged = NEVER;
  #beforeExpiry = NEVER;
  /** The newest write that may have begun a lifetime. */
  #newestWrite = NEVER;
  /** The newest overwrite that is a deletion, and the newest that is none. */
  deleted = NEVER;
  replaced = NEVER;
  /** The key's last expiration, unless the key has been overwritten since. */
  expiration: Expiration | undefined;
  /** The datacenters that have logged `expiration`. */
  #expiredIn: readonly number[] | undefined;
  #isChangedSince = false;
  /** The last change by a client, in the order of the log. */
  written = NEVER;
  /** Positions of changes whose order matters. */
  readonly ordered: number[] = [];
  /** The subset of `ordered` that removes elements. */
  readonly removals: number[] = [];
  /**
   * Caches for conflict checks, one each for `overwrites`, `sums` and `ordered`, indexed by datacenter. An element is
   * the log position up to which that datacenter is known to have seen those changes, so they needn't be checked again.
   */
  readonly knownOverwrites: number[] = [];
  readonly knownSums: number[] = [];
  readonly knownOrdered: number[] = [];
  /** Positions of the key's snapshots. */
  #snapshots: number[] | undefined;
  /** The newest write with a condition (effects/conditions.ts). */
  conditioned = NEVER;
  /** The newest write that has derived another key from this one. */
  read = NEVER;
  /** Positions of such writes, and of the key's expirations. */
  #mentions: number[] | undefined;
  /** The epoch of the last change, in the order of the log. */
  #epoch: number | undefined;
  /**
   * The timestamp at which the key's writer last changed, meaning that two consecutive changes came from different
   * epochs. Around that time, the key's value may have differed between datacenters.
   */
  mixedAt = -Infinity;

  /** The positions of all changes, in the order of the log. */
  get positions(): number[] {
    return [...new Set([...this.overwrites, ...this.sums, ...this.ordered])].sort((a, b) => a - b);
  }
  /** The positions of the overwrites and ordered changes after `position`, in the order of the log. */
  changesAfter(position: number): number[] {
    return tailOf([this.overwrites, this.ordered], position);
  }
  snapshotsAfter(position: number): number[] {
    return tailOf([this.#snapshots ?? []], position);
  }
  /** The positions of all changes, expirations and reads after `position`, in the order of the log. */
  positionsSince(position: number): number[] {
    return tailOf([this.overwrites, this.sums, this.ordered, this.#mentions ?? []], position);
  }
  /** The positions of the writes that have read the key, and of its expirations. */
  get mentions(): readonly number[] {
    return this.#mentions ?? [];
  }
  /** Records such an entry. `read` is its time if it has read the key, and `position` 0 if it isn't logged yet. */
  addMention(read: Time, position: number, after: number): void {
    this.read = newer(this.read, read);
    if (position > 0) addPosition(this.#mentions ??= [], position, after);
  }
  addSnapshot(position: number, after: number): void {
    addPosition(this.#snapshots ??= [], position, after);
  }
  /** True if all changes since the timestamp `since` belong to `epoch`. */
  isOnlyOf(epoch: number, since: number): boolean {
    return this.#epoch === epoch && this.mixedAt < since;
  }

  /** Records which kind of `EffectKind.Overwrite` a change is. */
  setOverwrite(isDeletion: boolean, time: Time): void {
    if (isDeletion) this.deleted = newer(this.deleted, time);
    else this.replaced = newer(this.replaced, time);
  }
  /** Records the time of an `EffectKind.Expiry`. */
  setExpiry(expiresAt: number, time: Time): void {
    if (!isNewer(this.newestExpiry?.time ?? NEVER, time)) {
      this.newestExpiry = { expiresAt, time };
      this.#beforeExpiry = this.#valueChanged;
    }
    if (isNewer(this.#lifetimeSet, time)) return;
    this.expiresAt = expiresAt;
    this.#lifetimeEnd = expiresAt;
    this.#lifetimeSet = time;
  }
  /** When the lifetime to which the newest write belongs ends, in ms since 1970; Infinity if that isn't known. */
  get lifetimeEnd(): number {
    return isInLifetime(this.#newestWrite, this.#lifetimeSet, this.#lifetimeEnd) ? this.#lifetimeEnd : Infinity;
  }
  /** True if the newest expiry time directly follows a deletion, so that it has found no key. */
  get hasVoidExpiry(): boolean {
    const { deleted, newestExpiry } = this;
    return isNewer(deleted, this.replaced) && !isNewer(this.#beforeExpiry, deleted) &&
      isNewer(newestExpiry?.time ?? NEVER, deleted);
  }
  /** True if the key has expired, and no known write can have begun another lifetime. */
  get isOver(): boolean {
    return isNewer(this.expiration?.time ?? NEVER, this.deleted) && !isNewer(this.#newestWrite, this.deleted);
  }
  expire(expiration: Expiration, isOwn: boolean): void {
    // A late expiration of an earlier lifetime says nothing about the one that has ended here.
    const isOfEarlierLifetime = isNewer(this.#lifetimeSet, expiration.time) &&
      isNewer(this.expiration?.time ?? NEVER, this.#lifetimeSet);
    if (!isOwn && isOfEarlierLifetime) return;
    if (isOwn || this.#isChangedSince || this.expiration === undefined) {
      this.expiration = expiration;
      this.#expiredIn = [];
      this.#isChangedSince = false;
    }
    const datacenter = datacenterOf(expiration.id.epoch);
    if (!this.#expiredIn!.includes(datacenter)) this.#expiredIn = [...this.#expiredIn!, datacenter];
  }
  /** The last expiration, unless `datacenter` has logged it too. */
  expirationWithout(datacenter: number): Expiration | undefined {
    return this.#expiredIn?.includes(datacenter) ? undefined : this.expiration;
  }

  /** True if a change commutes with the changes in `sums`. */
  commutes(kind: EffectKind, sum: string): boolean {
    return kind === EffectKind.Commutative && (this.sum ?? sum) === sum;
  }

  /**
   * Records a change. `sum` names the sum that it adds to, or is empty. `position` is 0 if the change isn't logged yet.
   * The log has dropped its entries up to `after`. See `continuesKey` for `continues`.
   */
  add(kind: EffectKind, sum: string, time: Time, position: number, after: number, continues = false): void {
    this.changed = newer(this.changed, time);
    if ((this.#epoch ?? time.epoch) !== time.epoch) this.mixedAt = this.changed.timestamp;
    this.#epoch = time.epoch;
    if (kind === EffectKind.Overwrite) this.overwritten = newer(this.overwritten, time);
    if (kind === EffectKind.Overwrite) this.expiresAt = 0;
    if (kind === EffectKind.Other && sum !== "") this.orderedSum = { name: sum, time };
    if (kind === EffectKind.Exact) return;
    if (kind !== EffectKind.Expiry) {
      this.#valueChanged = newer(this.#valueChanged, time);
      if (!isNewer(time, this.newestExpiry?.time ?? NEVER)) this.#beforeExpiry = newer(this.#beforeExpiry, time);
    }
    const mayEnd = kind === EffectKind.Overwrite || kind === EffectKind.Remove || kind === EffectKind.Other;
    if (mayEnd && !isNewer(this.#lifetimeSet, time)) {
      this.#lifetimeEnd = Infinity;
      this.#lifetimeSet = time;
    }
    if (kind === EffectKind.Overwrite && !isNewer(this.overwritten, time)) this.expiration = undefined;
    this.written = time;
    if (!continues) this.#newestWrite = newer(this.#newestWrite, time);
    this.#isChangedSince = true;
    if (position === 0) return;
    const positions = kind === EffectKind.Overwrite
      ? this.overwrites
      : this.commutes(kind, sum)
      ? this.sums
      : this.ordered;
    if (kind === EffectKind.Commutative) this.sum = sum;
    addPosition(positions, position, after);
    if (kind === EffectKind.Remove) addPosition(this.removals, position, after);
  }
}

function tailOf(lists: readonly (readonly number[])[], position: number): number[] {
  const tails = lists.flatMap((positions) =>
    positions.slice(positions.findLastIndex((other) => other <= position) + 1)
      .filter((one, i, tail) => one !== tail[i - 1])
  );
  return [...new Set(tails)].sort((a, b) => a - b);
}

function addPosition(positions: number[], position: number, after: number): void {
  positions.push(position);
  const half = positions.length >> 1;
  if (half > POSITIONS_MIN && positions[half]! <= after) positions.splice(0, half);
}
