/**
 * Finds the conflicts that earlier primaries have left unsettled. It goes backwards through the log, so that a snapshot
 * is seen before the changes that it settled. A primary logs the conflicts that it finds while merging. Those that it
 * finds later, and those of a primary of 0.7, are inferred from the changes.
 *
 * The search doesn't look at parts (log/part_history.ts), so it also settles keys whose changes were merged.
 */
import { type Effect, EffectKind, type EntryId, isEvicted, isExpired, isSnapshot } from "../../../effects/effect.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import type { Clock } from "../../../system/clock.ts";
import { runSlice } from "../../../system/slices.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import { PLACEHOLDER_TIMESTAMP } from "../../log/hybrid_clock.ts";
import { isOrdered, namesOf, sumOf } from "../../log/merge.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { adoptedIn, conflictIn, isRequest, partIndexOf, Rank, readRequest, remindedIn } from "../../log/ranks.ts";
import { FoundKeys, SettledKeys } from "./searched_keys.ts";

/** The most entries that are searched per heartbeat interval, and the time limit: entries can be large. */
const SEARCHED_AT_ONCE = 5_000;
const STEP_MS = 50;
/**
 * A new primary settles every key that was computed from other keys, like the destination of SUNIONSTORE, within this
 * many recent entries. The log doesn't show whether the source keys were equal in all datacenters at the time.
 */
const DERIVED_MAX = 20_000;

export interface Findings {
  add(name: string, rank: number): void;
  expiredEarly(name: string, datacenter: number): void;
  /** Another datacenter's request that may have no answer. */
  requested(request: Effect, datacenter: number): void;
  /** Another datacenter's snapshot that wasn't adopted, for an unknown reason. */
  missed(name: string, snapshot: Effect, id: EntryId): void;
  /** The last snapshot that this datacenter has sent or adopted. */
  settledBy(name: string, snapshot: Effect, id: EntryId): void;
}

export class ConflictSearch {
  readonly #log: StoredLog;
  readonly #datacenter: number;
  readonly #findings: Findings;
  /** The entries up to this position are left. */
  #unsearched = 0;
  #found = new FoundKeys();
  /** The keys that were settled later in the log. True until the snapshot that did so is found. */
  #settled = new SettledKeys();

  constructor(log: StoredLog, datacenter: number, findings: Findings) {
    this.#log = log;
    this.#datacenter = datacenter;
    this.#findings = findings;
  }

  get isDone(): boolean {
    return this.#unsearched <= this.#log.oldest;
  }
  begin(): void {
    this.#forget();
    this.#unsearched = this.#log.end;
  }
  #forget(): void {
    this.#found = new FoundKeys();
    this.#settled = new SettledKeys();
  }
  /** Searches the next batch of entries. */
  step(clock: Pick<Clock, "now">): void {
    let left = SEARCHED_AT_ONCE;
    const examineNext = () => {
      if (this.isDone || left-- === 0) return false;
      const position = this.#unsearched;
      this.#unsearched = this.#log.previous(position);
      this.#examine(this.#log.at(position), position);
      return true;
    };
    runSlice(examineNext, clock, STEP_MS);
    if (this.isDone) this.#forget();
  }

  #examine(entry: Entry, position: number): void {
    const { effects, timestamp } = entry;
    // It has no time to compare, and the entry after it names the same keys.
    if (timestamp === PLACEHOLDER_TIMESTAMP) return;
    if (effects.length === 0) this.#examineValues(entry);
    let isAtFront = true;
    for (const effect of effects) {
      // If a Redis server has expired keys on its own, they are logged as `Exact` effects at the start of an entry.
      isAtFront &&= effect.kind === EffectKind.Exact;
      if (isEvicted(effect)) continue;
      for (const name of namesOf(effect)) {
        if (isSnapshot(effect)) this.#examineSnapshot(name, effect, entry);
        else if (!this.#settled.has(name)) this.#examineChange(name, effect, entry, position, isAtFront);
      }
    }
  }
  /** An entry without effects holds adopted values, each followed by the changes that were replayed on it. */
  #examineValues(entry: Entry): void {
    const names = entry.operations.map(namesOf);
    for (const [i, { kind }] of entry.operations.entries()) {
      for (const name of names[i]!) {
        // Unlike a snapshot, a resync's value takes these changes whatever their timestamps are (copied_keys.ts).
        const isDoubtful = kind === EffectKind.Overwrite && names[i + 1]?.includes(name);
        if (isDoubtful && !this.#settled.has(name)) this.#findings.add(name, Rank.Replayed);
        this.#settle(name, entry);
      }
    }
  }
  #settle(name: string, { timestamp }: Entry): void {
    if (this.#settled.has(name)) return;
    this.#settled.set(name, true);
    // Another datacenter may not have had the snapshot when it changed the key.
    const later = this.#found.get(name);
    if (later === undefined) return;
    if (later.oldest < timestamp) this.#findings.add(name, later.oldest);
    else if (later.hasOrdered && datacenterOf(later.epoch) !== this.#datacenter) this.#findings.add(name, Rank.Trusted);
  }
  #examineSnapshot(name: string, effect: Effect, entry: Entry): void {
    const datacenter = datacenterOf(entry.id.epoch);
    const isOwn = datacenter === this.#datacenter;
    if (!isRequest(effect)) {
      if (isOwn) this.#settle(name, entry);
      if (this.#settled.get(name) === true) this.#findings.settledBy(name, effect, entry.id);
      if (!this.#settled.has(name)) return this.#findings.missed(name, effect, entry.id);
      return void this.#settled.set(name, false);
    }
    const conflict = conflictIn(effect);
    if (conflict !== undefined) return void (isOwn && !this.#settled.has(name) && this.#findings.add(name, conflict));
    // It stands for a change that this datacenter couldn't derive (residency/barred_keys.ts).
    if (remindedIn(effect) === 0 && !this.#settled.has(name)) return this.#findings.add(name, Rank.Unknown);
    if (this.#settled.has(name) || (adoptedIn(effect) ?? remindedIn(effect) ?? partIndexOf(effect)) !== undefined) {
      return;
    }
    if (!isOwn) return this.#findings.requested(effect, datacenter);
    const { rank, asked } = readRequest(effect);
    if (rank === Rank.Expired && asked !== undefined) this.#findings.expiredEarly(name, asked);
    else this.#findings.add(name, rank);
  }
  #examineChange(
    name: string,
    effect: Effect,
    { id, timestamp, order }: Entry,
    position: number,
    isAtFront: boolean,
  ): void {
    const [log, findings] = [this.#log, this.#findings];
    const datacenter = datacenterOf(id.epoch);
    const isOwn = datacenter === this.#datacenter;
    const later = this.#found.get(name);
    const isReport = isAtFront && effect.bytes.length > 0;
    if (later !== undefined && (isReport || (isExpired(effect) && later.timestamp <= timestamp))) {
      if (datacenterOf(later.epoch) !== datacenter) findings.expiredEarly(name, datacenterOf(later.epoch));
    } else if (later?.isReport && !isOwn && effect.kind === EffectKind.Expiry) findings.expiredEarly(name, datacenter);
    if (isOwn && !log.isFirstAt(id, position)) return findings.add(name, Rank.Unknown);
    if (isOwn && order === "overtaken") findings.add(name, timestamp);
    if (effect.readsOtherKeys && !isOwn && log.end - position < DERIVED_MAX) return findings.add(name, timestamp);
    const needsOrder = isOrdered(effect) || isAtFront;
    if (!needsOrder && effect.kind !== EffectKind.Commutative) return;
    const sum = sumOf(effect);
    const isMixed = later !== undefined &&
      (later.isMixed || later.epoch < id.epoch || datacenterOf(later.epoch) !== datacenter);
    const hasOrdered = needsOrder || (later !== undefined && (later.hasOrdered || later.sum !== sum));
    const oldest = Math.min(timestamp, later?.oldest ?? Infinity);
    const ownRank = isAtFront ? Rank.Unknown : oldest < timestamp ? oldest : Rank.Trusted;
    const rank = Math.min(ownRank, later?.rank ?? Rank.Trusted);
    if (isMixed && hasOrdered) findings.add(name, rank);
    this.#found.set(name, { epoch: id.epoch, isMixed, hasOrdered, sum, timestamp, oldest, isReport, rank });
  }
}
