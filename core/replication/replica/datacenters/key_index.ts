/**
 * An index of the recent changes to each key in the replication log, with which received entries are compared
 * (recent_changes.ts, which also defines the terms).
 *
 * It doesn't have to cover the whole log. It is extended backwards only as far as the received entries require, which is
 * usually the replication delay between the datacenters.
 */
import { decodeLatin1, equalBytes } from "../../../lib/bytes.ts";
import { isAtNote, isNote } from "../../../effects/conditions.ts";
import {
  CONTINUES_KEY,
  continuesKey,
  type Effect,
  EffectKind,
  type EntryId,
  EVICTED,
  isSnapshot,
  marksExpired,
} from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import type { LogReplicaSet } from "../../cluster/log_types.ts";
import { nameOf } from "../../log/entry_log.ts";
import { PLACEHOLDER_TIMESTAMP, TIMESTAMPS_PER_MS, wallTimeOf } from "../../log/hybrid_clock.ts";
import { type Expiration, type KeyChanges, NEVER, newer, type Time, timeOf } from "../../log/key_changes.ts";
import type { KeyNames } from "../../log/key_names.ts";
import { databasesOf, isFlush, mayNameSum, namesOf, sumOf } from "../../log/merge.ts";
import { NO_RECORD } from "../../log/name_table.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { sharedEnd, type VersionVector } from "../../log/version_vector.ts";
import type { LogProtocol } from "../base/log_node.ts";
import { CHAIN_MAX, ChangeChains, Flag } from "./change_chains.ts";
import { Rank } from "../../log/ranks.ts";
import { Flushes, Swaps } from "./whole_databases.ts";

/**
 * Once the log has dropped most of the indexed entries, the index is reset if it has more keys than this, and more than
 * twice as many as the log has entries.
 */
const NAMES_MAX = 300_000;
/** The index is then also reset if it has more records than this (change_chains.ts). */
const RECORDS_MAX = NAMES_MAX * CHAIN_MAX;
/**
 * The clock skew between datacenters that merging allows for. Changes to a key that are less than this far apart may
 * have been concurrent. For example, if two datacenters XADD to the same stream, no stream entry is lost as long as
 * their clocks differ by less than this.
 */
export const SKEW_MS = 10_000;
export const SKEW = SKEW_MS * TIMESTAMPS_PER_MS;
/** A key with this many changes in the index is busy. */
const BUSY_CHANGES = 4096;
/** A longer backlog is indexed in steps of this many entries. In one go, it would stall each new primary in turn. */
export const STEP_ENTRIES = 5000;

/** What the index reports when it finds a server's expirations and lost writes. */
export interface KeyIndexParts extends Pick<KeyNames, "deleteCommand">, Pick<LogProtocol, "keysOf" | "parts"> {
  /** Called when a key has expired here, but may still exist in `datacenter`. */
  onExpiredEarly(name: string, datacenter: number): void;
  onConflict(name: string, rank: number): void;
  /** True if entries that the log has dropped may be newer than some that are to come, and an index this large may stay. */
  needsDropped?(bytes: number): boolean;
}

export class KeyIndex {
  readonly flushes: Flushes = new Flushes();
  readonly swaps: Swaps = new Swaps();
  /** The positions of the entries that change whole databases. */
  keyless: number[] = [];
  readonly busy: Set<string> = new Set();
  /** The time of the newest change to any key. */
  last = NEVER;
  /** The newest of all keys' `KeyChanges.conditioned`, and of their `KeyChanges.read`. */
  conditioned = NEVER;
  read = NEVER;
  /** Up to this timestamp, values may include changes that a resync has brought, and whose entries are missing. */
  copiedAt = 0;
  /** True if there are at least two other datacenters. */
  readonly hasThird: boolean;
  /** True between the steps of `catchUp`. */
  isBehind = false;
  readonly #log: StoredLog;
  readonly #datacenter: number;
  readonly #parts: KeyIndexParts;
  #keys = new ChangeChains();
  /** By epoch, the position in an entry's ID after which its indexed entries only settle keys. */
  readonly #lastChanges = new Map<number, number>();
  /** By epoch of another datacenter: its last entry that an earlier primary has got as a resync's values. */
  readonly #copied = new Map<number, number>();
  /** The index covers the entries in `(#after, #end]`. */
  #after = 0;
  #end = 0;
  #removedCount = 0;
  /** The entries up to `#after`, once they have been needed. */
  #unindexed: readonly EntryId[] | undefined;
  /** All entries that aren't in the index are older than this timestamp. */
  #since = Infinity;

  constructor(log: StoredLog, { datacenter, remote }: LogReplicaSet, parts: KeyIndexParts) {
    this.#log = log;
    this.#datacenter = datacenter;
    this.#parts = parts;
    this.hasThird = new Set(remote.map(({ datacenter }) => datacenter)).size > 1;
  }

  /** Empties the index. Call when the log may have changed other than by appending. */
  reset(): void {
    this.#begin(this.#log.end);
    this.#since = Infinity;
  }
  #begin(position: number): void {
    this.#keys = new ChangeChains();
    this.#removedCount = 0;
    this.flushes.clear();
    this.swaps.clear();
    this.#lastChanges.clear();
    this.#copied.clear();
    this.busy.clear();
    this.keyless = [];
    this.#unindexed = undefined;
    this.last = this.conditioned = this.read = NEVER;
    this.isBehind = false;
    this.#after = this.#end = position;
  }

  /** Empties the index once compaction has removed most of its entries. Until then, their positions are gaps. */
  onRemoved(count: number): void {
    const log = this.#log;
    this.#removedCount += count;
    if (this.#removedCount > 0 && log.forward(log.oldest, this.#removedCount) === log.end && this.#mayReset) {
      this.reset();
    }
  }
  get #mayReset(): boolean {
    return this.#parts.needsDropped?.(this.#keys.bytes) !== true;
  }

  /** The result is valid until more entries are indexed. */
  get(name: string): KeyChanges | undefined {
    const key = this.#keys.findName(name, false);
    return key === NO_RECORD ? undefined : this.#keys.get(key);
  }
  /** Like `get`, but adds a missing key. */
  changesOf(name: string): KeyChanges {
    return this.#keys.get(this.#keys.findName(name, true));
  }
  /** Like `changesOf`, but the key keeps this object until the index is emptied. */
  pin(name: string): KeyChanges {
    return this.#keys.pin(this.#keys.findName(name, true));
  }
  /** Returns the object that the key keeps, if it has one. */
  pinned(name: string): KeyChanges | undefined {
    return this.#keys.pinned(this.#keys.findName(name, false));
  }
  /** The memory outside the heap, and the number of `KeyChanges` in it. */
  get usage(): { readonly bytes: number; readonly objects: number } {
    return { bytes: this.#keys.bytes, objects: this.#keys.objectCount };
  }
  /** The position of the last indexed entry. */
  get end(): number {
    return this.#end;
  }
  /** The position after which the indexed entries begin. */
  get start(): number {
    return this.#after;
  }
  /** The entries that are missing in the index aren't newer than this timestamp. */
  get since(): number {
    const { oldest, archiveBase, newestTimestamp } = this.#log;
    return Math.max(archiveBase.timestamp, this.#after <= oldest ? 0 : Math.min(this.#since, newestTimestamp));
  }
  /** The last of those entries in each epoch. */
  get unindexed(): readonly EntryId[] {
    const log = this.#log;
    if (this.#after <= log.oldest) return log.archiveBase.version;
    return this.#unindexed ??= log.baseAt(this.#after, log.archiveBase, log.oldest).version;
  }
  /**
   * True if the data may have a change that is neither in `version` nor in the log. Snapshots don't count. Otherwise those that cross
   * could push each other out of a small log, and none would ever be adopted.
   */
  hasDroppedOthers(version: VersionVector): boolean {
    if (this.#copied.entries().some(([epoch, position]) => !version.has({ epoch, position }))) return true;
    return this.#log.archiveBase.version.some(({ epoch, position }) =>
      !version.has({ epoch, position: Math.min(position, this.#lastChanges.get(epoch) ?? position) })
    );
  }
  /** True if the index has all entries from `timestamp` on. */
  reaches(timestamp: number): boolean {
    return this.#after === 0 || this.#since <= timestamp;
  }

  /** Notes that the key's value may have differed between datacenters at `timestamp`. */
  setMixed(name: string, timestamp: number): void {
    this.#keys.setMixed(this.#keys.findName(name, true), timestamp);
  }
  /** Indexes another datacenter's expiration that isn't in the log yet. */
  expire(name: string, expiration: Expiration): void {
    this.#keys.expire(this.#keys.findName(name, true), expiration, false);
  }
  /** Indexes an entry that isn't in the log yet. */
  add(entry: Entry): void {
    const time = timeOf(entry);
    this.last = newer(this.last, time);
    this.#keys.trim();
    for (const effect of entry.effects) {
      if (isFlush(effect)) this.flushes.add(databasesOf(effect)[0], time);
      else if (effect.keys.length === 0) this.swaps.add(effect, time);
      if (isSnapshot(effect)) continue;
      if (effect.readsOtherKeys) this.#addReads(effect, time, 0);
      for (const name of namesOf(effect)) {
        const key = this.#keys.findName(name, true);
        if (isNote(effect)) {
          this.#addCondition(key, time);
          continue;
        }
        const flags = this.#flagsOf(effect.kind, continuesKey(effect), effect.bytes, 0);
        this.#addKey(key, effect.kind, flags, sumOf(effect), time, 0);
        if (effect.kind === EffectKind.Expiry) this.#keys.setExpiry(key, Number(effect.elements[0]), time);
      }
    }
  }
  readonly #addLogged = (
    effects: EffectList,
    timestamp: number,
    epoch: number,
    position: number,
    firstAt: number,
  ): void => {
    const time = { timestamp, epoch };
    this.last = newer(this.last, time);
    this.#keys.trim();
    if (timestamp === PLACEHOLDER_TIMESTAMP) {
      this.copiedAt = Math.max(this.copiedAt, this.last.timestamp);
      // This primary knows which keys its own resyncs have changed (copied_keys.ts).
      if (position <= this.#log.epoch.start && datacenterOf(epoch) !== this.#datacenter) {
        this.#copied.set(epoch, firstAt);
      }
    }
    let isAtFront = true;
    let mayChange = timestamp === PLACEHOLDER_TIMESTAMP;
    while (effects.next()) {
      const { kind } = effects;
      mayChange ||= kind !== EffectKind.Exact || !effects.hasElements;
      isAtFront &&= kind === EffectKind.Exact;
      if (effects.readsOtherKeys && kind !== EffectKind.Exact) this.#addReads(effects.current, time, position);
      if (!effects.hasKeys) {
        const database = effects.hasElements ? Number(effects.firstElement) : undefined;
        if (kind === EffectKind.Overwrite) this.flushes.add(database, time);
        else if (effects.hasElements) this.swaps.add(effects.current, time);
        if (kind !== EffectKind.Exact) this.keyless.push(position);
      } else if (isAtFront && !effects.hasElements) this.#addExpired(effects, time, position);
      else if (isAtNote(effects)) {
        effects.forEachKey((database, bytes, start, end) =>
          this.#addCondition(this.#keys.find(database, bytes, start, end, true), time)
        );
      } else if (effects.hasElements && marksExpired(kind, effects.firstElement)) {
        this.#addRemoval(effects, time, position);
      } else if (kind !== EffectKind.Exact || !effects.hasElements) {
        const sum = mayNameSum(kind) ? effects.firstElement : "";
        const continues = kind === EffectKind.Commutative && effects.hasElements && sum === CONTINUES_KEY;
        const expiresAt = kind === EffectKind.Expiry ? Number(effects.firstElement) : undefined;
        const flags = this.#flagsOf(kind, continues, effects.bytes, effects.start);
        effects.forEachKey((database, bytes, start, end) => {
          const key = this.#keys.find(database, bytes, start, end, true);
          this.#addKey(key, kind, flags, sum, time, position);
          if (expiresAt !== undefined) this.#keys.setExpiry(key, expiresAt, time);
        });
      } else if (effects.firstElement !== EVICTED) {
        effects.forEachKey((database, bytes, start, end) => {
          const key = this.#keys.find(database, bytes, start, end, false);
          if (key !== NO_RECORD) this.#keys.addSnapshot(key, position, this.#log.oldest);
        });
      }
    }
    if (mayChange || !this.#lastChanges.has(epoch)) this.#lastChanges.set(epoch, firstAt);
  };
  #addCondition(key: number, time: Time): void {
    this.#keys.setConditioned(key, time);
    this.conditioned = newer(this.conditioned, time);
  }
  #addReads(effect: Effect, time: Time, position: number): void {
    for (const { database, key } of this.#parts.keysOf(effect)) {
      this.#keys.addMention(this.#keys.findName(nameOf(database, key), true), time, position, this.#log.oldest);
    }
    this.read = newer(this.read, time);
  }
  /** The effect's command begins at `start`. */
  #flagsOf(kind: EffectKind, continues: boolean, bytes: Uint8Array, start: number): number {
    if (kind === EffectKind.Overwrite && this.#parts.parts?.isDeletion?.(bytes, start) === true) return Flag.Deletes;
    return continues ? Flag.Continues : Flag.None;
  }
  /** Indexes an embedded engine's removal of an expired key or of expired fields. */
  #addRemoval(effects: EffectList, time: Time, position: number): void {
    const { id } = this.#log.headAt(position);
    const isOwn = datacenterOf(id.epoch) === this.#datacenter;
    effects.forEachKey((database, bytes, start, end) => {
      const key = this.#keys.find(database, bytes, start, end, true);
      if (effects.kind !== EffectKind.Overwrite) {
        return this.#addKey(key, EffectKind.Other, Flag.None, "", time, position);
      }
      this.#keys.expire(key, { id, time, isCertain: isOwn }, isOwn);
      this.#keys.addMention(key, undefined, position, this.#log.oldest);
    });
  }
  /**
   * Indexes keys that a Redis server has expired on its own. They are logged as `Exact` effects at the start of an
   * entry, each of which deletes the key or sets it to its remaining value. Other datacenters don't receive these
   * effects, so a change from them that arrives later can create the key again.
   *
   * An `Exact` effect with an empty command has another meaning: the key may have been changed by writes whose entries
   * were lost in a restart.
   */
  #addExpired(effects: EffectList, time: Time, position: number): void {
    const isLost = effects.start === effects.end;
    effects.forEachKey((database, bytes, start, end) => {
      const found = this.#keys.find(database, bytes, start, end, false);
      const changes = found === NO_RECORD ? undefined : this.#keys.get(found);
      // A server expires keys lazily, so it may have noticed the expiry only when another datacenter's change arrived.
      // That change either recreated the key or failed to extend its TTL. In both cases, the values now
      // differ.
      if (changes?.isOnlyOf(time.epoch, time.timestamp - SKEW) === false) {
        const name = this.#keys.nameOf(found);
        const deletion = this.#parts.deleteCommand?.({ database, key: decodeLatin1(bytes, start, end) });
        const isCreated = deletion !== undefined &&
          !equalBytes(deletion.bytes, deletion.start, deletion.end, effects.bytes, effects.start, effects.end);
        if (isCreated || changes.expiresAt > wallTimeOf(time.timestamp)) {
          if (isLost) this.#parts.onConflict(name, Rank.Unknown);
          else this.#parts.onExpiredEarly(name, datacenterOf(changes.written.epoch));
        }
      }
      const key = this.#keys.find(database, bytes, start, end, true);
      this.#addKey(key, isLost ? EffectKind.Other : EffectKind.Exact, Flag.EndsExpiry, "", time, position);
      if (isLost) return;
      this.#keys.expire(key, { id: this.#log.headAt(position).id, time, isCertain: false }, true);
      this.#keys.addMention(key, undefined, position, this.#log.oldest);
    });
  }
  /** Indexes a change to a key. `position` is 0 if the change isn't in the log yet. */
  #addKey(key: number, kind: EffectKind, flags: number, sum: string, time: Time, position: number): void {
    const changes = this.#keys.add(key, kind, flags, sum, time, position, this.#log.oldest);
    if (changes === undefined) return;
    if (changes.sums.length + changes.ordered.length === BUSY_CHANGES) this.busy.add(this.#keys.nameOf(key));
  }
  /** Indexes the log's new entries. It is called often, so that no burst of work is due when a partition heals. */
  advance(countMax = Infinity): void {
    const log = this.#log;
    if (this.#end < log.oldest) this.reset();
    this.#keys.trim();
    const end = log.forward(this.#end, countMax);
    log.forEachEffects(this.#end, end, this.#addLogged);
    this.#end = end;
    this.isBehind = end < log.end;
    if (this.keyless[0]! <= log.oldest) this.keyless = this.keyless.filter((position) => position > log.oldest);
  }
  /** Takes a step toward covering a long backlog, which merging will need whole. Returns false if none is due. */
  catchUp(): boolean {
    const { oldest, after, archiveBase } = this.#log;
    if (oldest < after && (this.#after > oldest || this.#end < oldest)) {
      this.#begin(oldest);
      this.#since = archiveBase.timestamp + 1;
    } else if (!this.isBehind) return false;
    this.advance(STEP_ENTRIES);
    return true;
  }
  includeLast(count: number): void {
    this.include(Infinity, this.#log.end - count);
  }
  /** Indexes all entries that aren't in `version`. Those of a third datacenter can be anywhere in the log. */
  includeOthers(version: VersionVector): void {
    const log = this.#log;
    this.include(Infinity, sharedEnd(log, version));
    while (this.hasThird && this.#after > log.oldest) {
      if (this.unindexed.every((id) => version.has(id))) return;
      this.include(Infinity, this.#after - 1, false);
    }
  }
  /** True if the index is large, and describes mostly entries that the log has dropped. */
  get #isOversized(): boolean {
    const { end, oldest } = this.#log;
    if (oldest - this.#after <= end - oldest) return false;
    return this.#keys.keyCount > Math.max(NAMES_MAX, 2 * (end - oldest)) || this.#keys.recordCount > RECORDS_MAX;
  }
  /** Indexes all entries that may be newer than `timestamp`, and those after `position`. */
  include(timestamp: number, position: number, mayReset = true): void {
    const log = this.#log;
    if (mayReset && this.#isOversized && this.#mayReset) this.reset();
    this.advance();
    let after = this.#after;
    while ((this.#since > timestamp || after > position) && after > log.oldest) {
      const entry = log.headAt(after);
      if (log.isNewestAt(entry, after)) this.#since = entry.timestamp;
      after = log.previous(after);
    }
    if (after === this.#after) return;
    // At least double the indexed range, so that a few rebuilds are enough to cover the whole log.
    this.#begin(Math.max(log.oldest, Math.min(after, 2 * this.#after - log.end)));
    this.advance();
  }
}
