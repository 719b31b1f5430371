import { EffectKind, type EntryId } from "../../effects/effect.ts";
import type { EntryHead } from "../../effects/log_entry.ts";
import { datacenterOf } from "../epochs.ts";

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

/** The entry that has removed a key because it had expired. */
export interface Expiration {
  readonly id: EntryId;
  readonly time: Time;
  /** The embedded engine of this datacenter has logged it, so nothing was left of the key at that point. */
  readonly isCertain: boolean;
}

/** Positions of a key that are kept, even if the log no longer has the entries. */
const POSITIONS_MIN = 16;

/** What has happened to a key: its changes, as positions in the log. */
export class KeyChanges {
  changed = NEVER;
  overwritten = NEVER;
  readonly overwrites: number[] = [];
  /** They give the same result in any order with each other. */
  readonly sums: number[] = [];
  /** The name of the sum that the last of them belongs to. */
  sum: string | undefined;
  /** The last change that added to a sum whose order matters. */
  orderedSum: { readonly name: string; readonly time: Time } | undefined;
  /** The time that the last `EffectKind.Expiry` has set, ms since 1970; 0 if it is unknown, or overwritten. */
  expiresAt = 0;
  /** The last one, unless the key was overwritten since. */
  expiration: Expiration | undefined;
  /** The datacenters that have logged that expiration, too. */
  #expiredIn: readonly number[] | undefined;
  #isChangedSince = false;
  /** The last change by a client, in the order of the log. */
  written = NEVER;
  /** Changes whose order matters. */
  readonly ordered: number[] = [];
  /** Those of them that remove elements. */
  readonly removals: number[] = [];
  /** For each datacenter, the position up to which it knew all changes of each kind when it was asked last. */
  readonly knownOverwrites: number[] = [];
  readonly knownSums: number[] = [];
  readonly knownOrdered: number[] = [];
  /** The epoch of the last change, in the order of the log. */
  #epoch: number | undefined;
  /** The newest timestamp at the time when a change last followed one of another epoch. */
  mixedAt = -Infinity;

  /** True if all changes since this timestamp are of this epoch. */
  isOnlyOf(epoch: number, since: number): boolean {
    return this.#epoch === epoch && this.mixedAt < since;
  }

  expire(expiration: Expiration, isOwn: boolean): void {
    if (isOwn || this.#isChangedSince || this.expiration === undefined) {
      this.expiration = expiration;
      this.#expiredIn = [];
      this.#isChangedSince = false;
    }
    const datacenter = datacenterOf(expiration.id.epoch);
    if (!this.#expiredIn!.includes(datacenter)) this.#expiredIn = [...this.#expiredIn!, datacenter];
  }
  /** The last expiration, unless this datacenter has logged it, too. */
  expirationWithout(datacenter: number): Expiration | undefined {
    return this.#expiredIn?.includes(datacenter) ? undefined : this.expiration;
  }

  /** True if a change gives the same result in any order with `sums`. */
  commutes(kind: EffectKind, sum: string): boolean {
    return kind === EffectKind.Commutative && (this.sum ?? sum) === sum;
  }

  /** `sum`: see `sumOf`. `position`: 0 if the log doesn't have it yet. The log has no entries up to `after`. */
  add(kind: EffectKind, sum: string, time: Time, position: number, after: number): void {
    this.changed = newer(this.changed, time);
    if ((this.#epoch ?? time.epoch) !== time.epoch) this.mixedAt = this.changed.timestamp;
    this.#epoch = time.epoch;
    if (kind === EffectKind.Overwrite) this.overwritten = newer(this.overwritten, time);
    if (kind === EffectKind.Overwrite) this.expiresAt = 0;
    if (kind === EffectKind.Other && sum !== "") this.orderedSum = { name: sum, time };
    if (kind === EffectKind.Exact) return;
    if (kind === EffectKind.Overwrite && !isNewer(this.overwritten, time)) this.expiration = undefined;
    this.written = time;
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

function addPosition(positions: number[], position: number, after: number): void {
  positions.push(position);
  const half = positions.length >> 1;
  if (half > POSITIONS_MIN && positions[half]! <= after) positions.splice(0, half);
}
