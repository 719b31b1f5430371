/**
 * An index of the recent changes to each key in the replication log, with which received entries are compared
 * (recent_changes.ts, which also defines the terms).
 *
 * It doesn't have to cover the whole log. It is extended backwards only as far as the received entries require, which is
 * usually the replication delay between the datacenters.
 */
import { decodeLatin1, equalBytes } from "../../../lib/bytes.ts";
import { CONTINUES_KEY, continuesKey, EffectKind, type EntryId, marksExpired } from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import type { LogReplicaSet } from "../../cluster/log_types.ts";
import { nameOf } from "../../log/entry_log.ts";
import { PLACEHOLDER_TIMESTAMP, TIMESTAMPS_PER_MS, wallTimeOf } from "../../log/hybrid_clock.ts";
import { KeyChanges, NEVER, newer, type Time, timeOf } from "../../log/key_changes.ts";
import type { KeyNames } from "../../log/key_names.ts";
import { databasesOf, isFlush, isSnapshot, mayNameSum, namesOf, sumOf } from "../../log/merge.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { sharedEnd, type VersionVector } from "../../log/version_vector.ts";
import type { LogProtocol } from "../base/log_node.ts";
import { Flushes } from "./whole_databases.ts";

/** The index is reset when it has more keys than this, and more than twice as many as the log has entries. */
const NAMES_MAX = 300_000;
/**
 * The clock skew between datacenters that merging allows for. Changes to a key that are less than this far apart may
 * have been concurrent. For example, if two datacenters XADD to the same stream, no stream entry is lost as long as
 * their clocks differ by less than this.
 */
export const SKEW_MS = 10_000;
export const SKEW = SKEW_MS * TIMESTAMPS_PER_MS;
/** A key with this many changes in the index is busy. */
const BUSY_CHANGES = 4096;

/** What the index reports when it finds a server's expirations and lost writes. */
export interface KeyIndexParts extends Pick<KeyNames, "deleteCommand">, Pick<LogProtocol, "parts"> {
  /** Called when a key has expired here, but may still exist in `datacenter`. */
  onExpiredEarly(name: string, datacenter: number): void;
  /** Called when a key may be wrong here for a reason that has no time, and that other datacenters can't detect. */
  onUnnoticed(name: string): void;
}

export class KeyIndex {
  readonly flushes: Flushes = new Flushes();
  /** The positions of the entries that change whole databases. */
  keyless: number[] = [];
  readonly busy: Set<string> = new Set();
  /** The time of the newest change to any key. */
  last = NEVER;
  /** True if there are at least two other datacenters. */
  readonly hasThird: boolean;
  readonly #log: StoredLog;
  readonly #datacenter: number;
  readonly #parts: KeyIndexParts;
  readonly #keys = new Map<string, KeyChanges>();
  /** The index covers the entries in `(#after, #end]`. */
  #after = 0;
  #end = 0;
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
    this.#keys.clear();
    this.flushes.clear();
    this.busy.clear();
    this.keyless = [];
    this.#unindexed = undefined;
    this.last = NEVER;
    this.#after = this.#end = position;
  }

  get(name: string): KeyChanges | undefined {
    return this.#keys.get(name);
  }
  /** The position of the last indexed entry. */
  get end(): number {
    return this.#end;
  }
  /** True if the index has all entries from `timestamp` on. */
  reaches(timestamp: number): boolean {
    return this.#after === 0 || this.#since <= timestamp;
  }

  /** Indexes an entry that isn't in the log yet. */
  add(entry: Entry): void {
    const time = timeOf(entry);
    this.last = newer(this.last, time);
    for (const effect of entry.effects) {
      if (isFlush(effect)) this.flushes.add(databasesOf(effect)[0], time);
      if (isSnapshot(effect)) continue;
      for (const name of namesOf(effect)) {
        const changes = this.#addKey(name, effect.kind, sumOf(effect), time, 0, continuesKey(effect));
        if (effect.kind === EffectKind.Expiry) changes.setExpiry(Number(effect.elements[0]), time);
        if (effect.kind === EffectKind.Overwrite) changes.setOverwrite(this.#isDeletion(effect.bytes, 0), time);
      }
    }
  }
  readonly #addLogged = (effects: EffectList, timestamp: number, epoch: number, position: number): void => {
    const time = { timestamp, epoch };
    this.last = newer(this.last, time);
    let isAtFront = true;
    while (effects.next()) {
      const { kind } = effects;
      isAtFront &&= kind === EffectKind.Exact;
      if (!effects.hasKeys) {
        const database = effects.hasElements ? Number(effects.firstElement) : undefined;
        if (kind === EffectKind.Overwrite) this.flushes.add(database, time);
        if (kind !== EffectKind.Exact) this.keyless.push(position);
      } else if (isAtFront && !effects.hasElements) this.#addExpired(effects, time, position);
      else if (effects.hasElements && marksExpired(kind, effects.firstElement)) {
        this.#addRemoval(effects, time, position);
      } else if (kind !== EffectKind.Exact || !effects.hasElements) {
        const sum = mayNameSum(kind) ? effects.firstElement : "";
        const continues = kind === EffectKind.Commutative && effects.hasElements && sum === CONTINUES_KEY;
        const expiresAt = kind === EffectKind.Expiry ? Number(effects.firstElement) : undefined;
        effects.forEachKey((database, bytes, start, end) => {
          const name = nameOf(database, decodeLatin1(bytes, start, end));
          const changes = this.#addKey(name, kind, sum, time, position, continues);
          if (expiresAt !== undefined) changes.setExpiry(expiresAt, time);
          if (kind === EffectKind.Overwrite) changes.setOverwrite(this.#isDeletion(effects.bytes, effects.start), time);
        });
      } else {
        effects.forEachKey((database, bytes, start, end) =>
          this.get(nameOf(database, decodeLatin1(bytes, start, end)))?.addSnapshot(position, this.#log.oldest)
        );
      }
    }
  };
  #isDeletion(bytes: Uint8Array, start: number): boolean {
    return this.#parts.parts?.isDeletion?.(bytes, start) === true;
  }
  /** Indexes an embedded engine's removal of an expired key or of expired fields. */
  #addRemoval(effects: EffectList, time: Time, position: number): void {
    const { id } = this.#log.headAt(position);
    const isOwn = datacenterOf(id.epoch) === this.#datacenter;
    effects.forEachKey((database, bytes, start, end) => {
      const name = nameOf(database, decodeLatin1(bytes, start, end));
      if (effects.kind === EffectKind.Overwrite) this.changesOf(name).expire({ id, time, isCertain: isOwn }, isOwn);
      else this.#addKey(name, EffectKind.Other, "", time, position);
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
      const key = decodeLatin1(bytes, start, end);
      const name = nameOf(database, key);
      const changes = this.#keys.get(name);
      // A server expires keys lazily, so it may have noticed the expiry only when another datacenter's change arrived.
      // That change either recreated the key or failed to extend its TTL. In both cases, the values now
      // differ.
      if (changes?.isOnlyOf(time.epoch, time.timestamp - SKEW) === false) {
        const deletion = this.#parts.deleteCommand?.({ database, key });
        const isCreated = deletion !== undefined &&
          !equalBytes(deletion.bytes, deletion.start, deletion.end, effects.bytes, effects.start, effects.end);
        if (isCreated || changes.expiresAt > wallTimeOf(time.timestamp)) {
          if (isLost) this.#parts.onUnnoticed(name);
          else this.#parts.onExpiredEarly(name, datacenterOf(changes.written.epoch));
        }
      }
      const added = this.#addKey(name, isLost ? EffectKind.Other : EffectKind.Exact, "", time, position);
      added.expiresAt = 0;
      if (!isLost) added.expire({ id: this.#log.headAt(position).id, time, isCertain: false }, true);
    });
  }
  /** Indexes a change to a key. `position` is 0 if the change isn't in the log yet. */
  #addKey(name: string, kind: EffectKind, sum: string, time: Time, position: number, continues = false): KeyChanges {
    const changes = this.changesOf(name);
    changes.add(kind, sum, time, position, this.#log.oldest, continues);
    if (changes.sums.length + changes.ordered.length === BUSY_CHANGES) this.busy.add(name);
    return changes;
  }
  changesOf(name: string): KeyChanges {
    let changes = this.#keys.get(name);
    if (changes === undefined) this.#keys.set(name, changes = new KeyChanges());
    return changes;
  }
  /** Indexes the log's new entries. It is called often, so that no burst of work is due when a partition heals. */
  advance(): void {
    const log = this.#log;
    if (this.#end < log.oldest) this.reset();
    log.forEachEffects(this.#end, log.end, this.#addLogged);
    this.#end = log.end;
    if (this.keyless[0]! <= log.oldest) this.keyless = this.keyless.filter((position) => position > log.oldest);
  }
  includeLast(count: number): void {
    this.include(Infinity, this.#log.end - count);
  }
  /** Indexes all entries that aren't in `version`. Those of a third datacenter can be anywhere in the log. */
  includeOthers(version: VersionVector): void {
    const log = this.#log;
    this.include(Infinity, sharedEnd(log, version));
    while (this.hasThird && this.#after > log.oldest) {
      this.#unindexed ??= log.baseAt(this.#after, log.archiveBase, log.oldest).version;
      if (this.#unindexed.every((id) => version.has(id))) return;
      this.include(Infinity, this.#after - 1, false);
    }
  }
  /** Indexes all entries that may be newer than `timestamp`, and those after `position`. */
  include(timestamp: number, position: number, mayReset = true): void {
    const log = this.#log;
    if (mayReset && this.#keys.size > Math.max(NAMES_MAX, 2 * (log.end - log.oldest))) this.reset();
    this.advance();
    let after = this.#after;
    while ((this.#since > timestamp || after > position) && after > log.oldest) {
      const entry = log.headAt(after);
      if (entry.timestamp !== PLACEHOLDER_TIMESTAMP && log.isFirstAt(entry.id, after)) this.#since = entry.timestamp;
      after--;
    }
    if (after === this.#after) return;
    // At least double the indexed range, so that a few rebuilds are enough to cover the whole log.
    this.#begin(Math.max(log.oldest, Math.min(after, 2 * this.#after - log.end)));
    this.advance();
  }
}
