/**
 * Decides how a write from another datacenter is applied here. All datacenters accept writes and replicate them
 * asynchronously, so a remote write can arrive after newer local writes to the same key. If each datacenter simply
 * applied writes as they arrive, their values would diverge.
 *
 * So the primary keeps an index of the recent changes to each key, and compares each received write with it:
 *
 *     received write   newer local write   what is applied here
 *     SET k 1          none                SET k 1
 *     SET k 1          SET k 2             nothing, because the last writer wins
 *     SET k 1          INCR k              SET k 1, and then INCR k again
 *     INCR k           INCR k              INCR k, because the order doesn't matter
 *     RPUSH k a        RPUSH k b           RPUSH k a, and a conflict is reported
 *
 * In the last case, the two datacenters now have the elements in different orders. This file only detects that.
 * conflicted_keys.ts then *settles* the key: one datacenter sends its value, a *snapshot*, and the others adopt it.
 *
 * Terms beyond those of core/replication/README.md:
 * - The *effects* of a log entry are the deterministic commands that describe what a write did in its own datacenter.
 *   Its *operations* are the commands that are applied here: the third column above.
 * - An *overwrite* is an effect that doesn't depend on the key's previous value, such as SET or DEL.
 * - A *sum* is a family of changes that add up, such as the integer increments of a counter.
 * - A *derived* key is computed from other keys, like `d` in `SUNIONSTORE d s`.
 * - A key has *expired early* if it expired here while another datacenter's change, which may have extended its TTL,
 *   was still on its way.
 * - A `name` is a key with its database, as `database:key`. A `version` describes a set of log entries by the last
 *   position of each epoch.
 */
import { decodeLatin1, equalBytes } from "../../../lib/bytes.ts";
import {
  type Effect,
  EffectKind,
  type EntryId,
  isExpired,
  type KeyName,
  marksExpired,
} from "../../../effects/effect.ts";
import { DerivedKeys } from "../../../effects/derived_keys.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { nameOf, toKeyName } from "../../log/entry_log.ts";
import type { KeyNames } from "../../log/key_names.ts";
import { PLACEHOLDER_TIMESTAMP, TIMESTAMPS_PER_MS, wallTimeOf } from "../../log/hybrid_clock.ts";
import { type Expiration, isNewer, KeyChanges, NEVER, newer, type Time, timeOf } from "../../log/key_changes.ts";
import type { LogProtocol } from "../base/log_node.ts";
import type { LogReplicaSet } from "../../cluster/log_types.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import {
  type Change,
  changesAllKeys,
  databasesOf,
  isFlush,
  isOrdered,
  isSnapshot,
  mayNameSum,
  namesOf,
  SNAPSHOT_REQUEST,
  sumOf,
  versionOf,
  withNewer,
  withoutExact,
  withoutExpired,
} from "../../log/merge.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { sharedEnd, type VersionVector } from "../../log/version_vector.ts";
import { findDiffering, flushBefore, Flushes } from "./whole_databases.ts";

/** The index is reset when it has more keys than this, and more than twice as many as the log has entries. */
const NAMES_MAX = 300_000;
/**
 * The clock skew between datacenters that merging allows for. Changes to a key that are less than this far apart may
 * have been concurrent. For example, if two datacenters XADD to the same stream, no stream entry is lost as long as
 * their clocks differ by less than this.
 */
const SKEW_MS = 10_000;
const SKEW = SKEW_MS * TIMESTAMPS_PER_MS;

export interface RecentChangesParts extends Pick<LogProtocol, "lateForm" | "keysOf">, Pick<KeyNames, "deleteCommand"> {
  now(): number;
  /** Returns the log entries that `datacenter` has received, according to its latest acknowledgement. */
  receivedFrom(datacenter: number): VersionVector;
  /** Called when two datacenters have changed a key concurrently, and the order matters. */
  onConflict(name: string): void;
  /**
   * Called with a snapshot from another datacenter: a key's value that resolves a conflict. Returns the effects to
   * apply immediately.
   */
  onSnapshot(value: Effect, datacenter: number): readonly Effect[];
  /** Called when a key has expired here, but may still exist in `datacenter`. */
  onExpiredEarly(name: string, datacenter: number): void;
  /**
   * `removal` deletes a key or hash fields that have expired in another datacenter. Returns the effects that delete
   * only what has also expired here by `wallMs`, since a local write may have extended a TTL. Returns undefined if the
   * datastore is a server, which expires keys on its own.
   */
  expiredPart(removal: Effect, wallMs: number): readonly Effect[] | undefined;
  /**
   * Called when a key may differ between datacenters for a reason that the other datacenters can't detect. This
   * datacenter must then take the initiative to settle the key.
   */
  onUnnoticed(name: string): void;
  /** Called when any key may differ between datacenters. */
  onAllDiffer(): void;
}

/**
 * An index of the recent changes to each key in the replication log, with which `merge` compares received entries.
 *
 * The index doesn't have to cover the whole log. It is extended backwards only as far as the received entries require,
 * which is usually the replication delay between the datacenters.
 */
export class RecentChanges {
  readonly #log: StoredLog;
  readonly #replicaSet: LogReplicaSet;
  readonly #parts: RecentChangesParts;
  readonly #keys = new Map<string, KeyChanges>();
  /**
   * The entries that the running call of `merge` has handled so far, by the keys that they change. They aren't in the
   * log yet, but later entries of the same batch must be compared with them.
   */
  readonly #merged = new Map<string, Entry[]>();
  readonly #flushes = new Flushes();
  /** The time of the newest change to any key. */
  #last = NEVER;
  /** The index covers the entries in `(#after, #end]`. */
  #after = 0;
  #end = 0;
  /** All entries that aren't in the index are older than this timestamp. */
  #since = Infinity;

  /**
   * Remembers which keys were recently derived from which source keys. A change to `s` can arrive here after a
   * `SUNIONSTORE d s` that had already seen it, which leaves `d` wrong. That happens if the change comes from a third
   * datacenter, or if entries of a later epoch were sent first (`#checkOvertaken`).
   */
  readonly #derived: DerivedKeys;
  readonly #hasThird: boolean;
  /** The highest epoch among the received entries that derive a key from other keys. */
  #derivedEpoch = -1;

  constructor(log: StoredLog, replicaSet: LogReplicaSet, parts: RecentChangesParts) {
    this.#log = log;
    this.#replicaSet = replicaSet;
    this.#parts = parts;
    this.#hasThird = new Set(replicaSet.remote.map(({ datacenter }) => datacenter)).size > 1;
    this.#derived = new DerivedKeys(parts.keysOf, parts.now, SKEW_MS);
  }

  /** Empties the index. Call when the log may have changed other than by appending. */
  reset(): void {
    this.#begin(this.#log.end);
    this.#since = Infinity;
  }
  #begin(position: number): void {
    this.#keys.clear();
    this.#flushes.clear();
    this.#last = NEVER;
    this.#after = this.#end = position;
  }

  /** The timestamp of the last overwrite of a key that the log has; 0 if there is none. */
  overwrittenAt(name: string): number {
    this.#include(0, 0);
    const flushed = this.#flushes.of(toKeyName(name).database);
    return Math.max(0, flushed.timestamp, this.#keys.get(name)?.overwritten.timestamp ?? 0);
  }

  /**
   * Returns the received entries with their `operations` set to the commands that this datacenter must apply, and
   * reports any conflicts. The caller must append the returned entries to the log in the same order.
   */
  merge(entries: readonly Entry[]): readonly Entry[] {
    if (entries.length === 0) return entries;
    const merged: Entry[] = [];
    const datacenters = new Set(entries.map(({ id }) => datacenterOf(id.epoch)));
    const needsPast = (effect: Effect) =>
      effect.readsOtherKeys || (isOrdered(effect) && this.#parts.lateForm(effect) !== effect);
    const margin = entries.some(({ effects }) => effects.some(needsPast)) ? SKEW : 0;
    this.#include(
      entries.reduce((min, { timestamp }) => Math.min(min, timestamp), Infinity) - margin,
      Math.min(...datacenters.values().map((datacenter) => this.#sharedWith(datacenter))),
    );
    for (const { effects: [first] } of entries) {
      const hasValue = first !== undefined && isSnapshot(first) && first.elements[0] !== SNAPSHOT_REQUEST;
      if (hasValue) this.#include(Infinity, sharedEnd(this.#log, versionOf(first)), false);
    }
    const overwrites = lastOverwrites(entries);
    const droppedAt = this.#log.archiveBase.timestamp;
    for (const received of entries) {
      const effects = withoutExpired(received.effects);
      const entry = effects === received.effects ? received : { ...received, effects };
      const removals = entry === received ? undefined : this.#removalsOf(received);
      // The entry is older than entries that this log has already dropped. Those may have changed the same keys, and
      // can no longer be compared with it, so the keys must be settled.
      if (entry.timestamp < droppedAt) withoutExact(entry.effects).flatMap(namesOf).forEach(this.#parts.onUnnoticed);
      const operations = this.#operationsOf(this.#withoutExpiredEarly(entry), merged, overwrites);
      merged.push({ ...received, operations: removals?.concat(operations) ?? operations });
      this.#add(entry);
      for (const name of entry.effects.flatMap(namesOf)) {
        const others = this.#merged.get(name);
        if (others === undefined) this.#merged.set(name, [entry]);
        else if (others.at(-1) !== entry) others.push(entry);
      }
    }
    this.#merged.clear();
    return merged;
  }
  #operationsOf(entry: Entry, merged: readonly Entry[], overwrites: ReadonlyMap<string, Time>): readonly Effect[] {
    const [first] = entry.effects;
    if (first !== undefined && isSnapshot(first)) return this.#parts.onSnapshot(first, datacenterOf(entry.id.epoch));
    const isRecent = entry.effects.some((effect) => this.#hasNewer(effect, entry));
    const operations = isRecent ? this.#mergedWithNewer(entry, merged, overwrites) : entry.effects;
    const conflicts = new Set(entry.effects.filter((effect) => this.#conflicts(effect, entry)).flatMap(namesOf));
    for (const name of conflicts) this.#parts.onConflict(name);
    for (const effect of entry.effects) {
      if (isRecent) this.#checkOvertaken(effect, entry);
      this.#checkSources(effect, entry);
      if (changesAllKeys(effect)) this.#checkDatabases(effect, entry);
    }
    const mayBeLate = isRecent || conflicts.size > 0 ||
      entry.effects.some((effect) =>
        isOrdered(effect) && namesOf(effect).some((name) => this.#hasOtherWriter(name, entry))
      );
    if (!mayBeLate) return operations;
    return operations.map((effect) => this.#parts.lateForm(this.#inSumOfKey(effect, conflicts)));
  }
  /**
   * Keeps a received integer increment from failing on a value that has become a float. For example, another datacenter
   * runs INCR while this one runs INCRBYFLOAT on the same key. The INCR is then relabeled as a member of the sum of
   * floats, so that `lateForm` turns it into a command that works on a float. Other effects are returned unchanged.
   */
  #inSumOfKey(effect: Effect, conflicts: ReadonlySet<string>): Effect {
    if (effect.kind !== EffectKind.Commutative || conflicts.size === 0) return effect;
    const name = namesOf(effect)[0]!;
    const { orderedSum, overwritten = NEVER } = this.#keys.get(name) ?? {};
    const joins = conflicts.has(name) && orderedSum !== undefined && !isNewer(overwritten, orderedSum.time);
    return joins ? { ...effect, elements: [orderedSum.name] } : effect;
  }
  /**
   * True if the key may recently have been changed by a primary other than the one that wrote this entry. The key's
   * value here may then differ from the value that the entry was written for, even if its primary had seen that change.
   * For example, an XADD that arrives late is given a different stream ID than it had in its own datacenter.
   */
  #hasOtherWriter(name: string, { id, timestamp }: Entry): boolean {
    // The index doesn't reach back far enough to rule it out.
    if (this.#after > 0 && this.#since > timestamp - SKEW) return true;
    return this.#keys.get(name)?.isOnlyOf(id.epoch, timestamp - SKEW) === false;
  }
  /**
   * Settles a key whose changes have arrived from one datacenter in a different order than they were applied there,
   * unless the order doesn't matter. This happens when a primary is elected without a majority: it sends its own
   * entries at once, but holds back those of earlier epochs (log_streams.ts).
   */
  #checkOvertaken(effect: Effect, entry: Entry): void {
    const { epoch } = entry.id;
    for (const name of effect.kind === EffectKind.Overwrite ? [] : namesOf(effect)) {
      const changes = this.#keys.get(name);
      if (changes === undefined) continue;
      const { changed, ordered } = changes;
      const isOvertaken = changed.epoch > epoch && datacenterOf(changed.epoch) === datacenterOf(epoch);
      const isFree = effect.kind === EffectKind.Exact || changes.commutes(effect.kind, sumOf(effect));
      if (isOvertaken && (!isFree || ordered.length > 0)) this.#settle(name, entry);
    }
  }
  /**
   * Settles derived keys that may differ between datacenters. Each datacenter runs `SUNIONSTORE d s` on its own value
   * of `s`. If those values may have differed at that moment, `d` may differ too, even after `s` has converged.
   */
  #checkSources(effect: Effect, entry: Entry): void {
    const { database, keys, readsOtherKeys } = effect;
    const settle = (key: KeyName) => this.#settle(nameOf(key.database, key.key), entry);
    const mayBeLate = this.#hasThird || entry.id.epoch < this.#derivedEpoch;
    if (mayBeLate) { for (const key of keys) this.#derived.take({ database, key }).forEach(settle); }
    if (!readsOtherKeys) return;
    this.#derived.add(entry.effects.slice(entry.effects.indexOf(effect)).slice(0, 2));
    this.#derivedEpoch = Math.max(this.#derivedEpoch, entry.id.epoch);
    const isKnown = this.#knownBy(entry);
    const mayDiffer = ({ database, key }: KeyName) => {
      const changes = this.#keys.get(nameOf(database, key));
      if (changes === undefined) return false;
      const { mixedAt, overwrites, sums, ordered, knownOverwrites, knownSums, knownOrdered } = changes;
      const areKnown = (positions: number[], known: number[]) =>
        this.#areKnown(positions, known, datacenterOf(entry.id.epoch), isKnown);
      return mixedAt >= entry.timestamp - SKEW || !areKnown(overwrites, knownOverwrites) ||
        !areKnown(sums, knownSums) || !areKnown(ordered, knownOrdered);
    };
    // MOVE and COPY can involve two databases, but an effect lists the keys of only one. The key in the second database
    // is listed by the entry's next effect.
    const next = entry.effects[entry.effects.indexOf(effect) + 1];
    const others = next === undefined || next.database === database ? [] : keysIn(next);
    if ([...this.#parts.keysOf(effect), ...others].some(mayDiffer)) [...keysIn(effect), ...others].forEach(settle);
  }
  #checkDatabases(effect: Effect, entry: Entry): void {
    const log = this.#log;
    const isKnown = this.#knownBy(entry);
    const after = Math.max(log.oldest, this.#sharedWith(datacenterOf(entry.id.epoch)));
    const names = findDiffering(effect, log.slice(after).filter(({ id }) => !isKnown(id)));
    if (names === undefined) this.#parts.onAllDiffer();
    else for (const name of names) this.#settle(name, entry);
  }
  #settle(name: string, { timestamp }: Entry): void {
    this.#parts.onUnnoticed(name);
    const changes = this.#changesOf(name);
    changes.mixedAt = Math.max(changes.mixedAt, timestamp);
  }

  // ---- Expiry
  /**
   * Handles the effects by which another datacenter deleted expired keys or hash fields. Returns the deletions to apply
   * here, which leave out anything that hasn't expired here too.
   */
  #removalsOf(entry: Entry): readonly Effect[] {
    const time = timeOf(entry);
    return entry.effects.filter(isExpired).flatMap((removal) => {
      const name = namesOf(removal)[0]!;
      const changes = this.#changesOf(name);
      const { written, overwritten } = changes;
      const part = this.#parts.expiredPart(removal, wallTimeOf(entry.timestamp));
      if (removal.kind === EffectKind.Overwrite) changes.expire({ id: entry.id, time, isCertain: false }, false);
      if (!isNewer(written, overwritten)) return part ?? [];
      // This datastore is a server, whose own expirations aren't sent to other datacenters. The key was written at
      // about the time when it expired, so one datacenter may have applied that write before the expiry, and another
      // after it.
      if (part === undefined && written.timestamp > entry.timestamp - SKEW) this.#parts.onUnnoticed(name);
      // The key has a write from another datacenter that is newer than the expiration. That datacenter may have
      // received the expiration first, so that its write created the key again. Deleting the key here would then lose
      // that value.
      const writer = datacenterOf(written.epoch);
      const isOvertaken = isNewer(written, time) && writer !== this.#replicaSet.datacenter;
      if (isOvertaken && part?.length) this.#parts.onExpiredEarly(name, writer);
      return part ?? [];
    });
  }
  /**
   * Handles received changes to keys that have expired here, but may still have existed in the sender's datacenter.
   * Reports each such key to `onExpiredEarly`, and returns the entry without the changes that are certainly older than
   * the expiration.
   */
  #withoutExpiredEarly(entry: Entry): Entry {
    let { effects } = entry;
    for (const effect of entry.effects) {
      const { kind, readsOtherKeys } = effect;
      if (kind === EffectKind.Exact || (kind === EffectKind.Overwrite && !readsOtherKeys)) continue;
      for (const { database, key } of readsOtherKeys ? this.#parts.keysOf(effect) : keysIn(effect)) {
        const expiration = this.#missedExpiration(nameOf(database, key), entry);
        if (expiration === undefined) continue;
        for (const name of namesOf(effect)) this.#parts.onExpiredEarly(name, datacenterOf(entry.id.epoch));
        // Applying the change would recreate the key without a TTL.
        const isVoid = !readsOtherKeys && expiration.isCertain && isNewer(expiration.time, timeOf(entry));
        if (isVoid) effects = effects.filter((other) => other !== effect);
      }
    }
    return effects === entry.effects ? entry : { ...entry, effects };
  }
  /**
   * Returns the key's expiration if the key may still have existed in the entry's datacenter when the entry was logged.
   */
  #missedExpiration(name: string, entry: Entry): Expiration | undefined {
    const expiration = this.#keys.get(name)?.expirationWithout(datacenterOf(entry.id.epoch));
    return expiration === undefined || this.#knownBy(entry)(expiration.id) ? undefined : expiration;
  }

  // ---- Timestamp order
  #hasNewer(effect: Effect, entry: Entry): boolean {
    const time = timeOf(entry);
    return isNewer(this.#flushes.of(effect.database), time) || (changesAllKeys(effect) && isNewer(this.#last, time)) ||
      namesOf(effect).some((name) => isNewer(this.#keys.get(name)?.changed ?? NEVER, time));
  }
  #mergedWithNewer(entry: Entry, merged: readonly Entry[], overwrites: ReadonlyMap<string, Time>): readonly Effect[] {
    const time = timeOf(entry);
    return withoutExact(entry.effects).flatMap((effect) => {
      if (changesAllKeys(effect)) {
        if (!isFlush(effect)) return [effect];
        if (isNewer(this.#flushes.of(databasesOf(effect)[0]), time)) return [];
        return flushBefore(effect, time, [...this.#log.slice(this.#log.positionBefore(entry.timestamp)), ...merged]);
      }
      const flushed = this.#flushes.of(effect.database);
      const names = namesOf(effect);
      const isOverwritten = (name: string) =>
        [flushed, this.#keys.get(name)?.overwritten ?? NEVER, overwrites.get(name) ?? NEVER].some((other) =>
          isNewer(other, time)
        );
      if (names.every(isOverwritten)) return [];
      const newer = this.#newerChanges(effect.kind, names, time);
      // The newer changes are applied again after the received effect. If the key expired between them, that expiration
      // isn't repeated, so the result may be wrong. Ask the sender's datacenter for its value.
      for (const name of newer.length > 0 ? names : []) {
        if (this.#keys.get(name)?.expiration !== undefined) this.#parts.onExpiredEarly(name, datacenterOf(time.epoch));
      }
      return withNewer(effect, newer);
    });
  }
  /**
   * Returns the changes to these keys that are newer than `time`, and may have to be applied again after a received
   * effect of this kind. After an overwrite, those are all newer changes. After an `Add` such as RPUSH, they are the
   * newer removals, which may concern the added elements. Other kinds need none.
   */
  #newerChanges(kind: EffectKind, names: readonly string[], time: Time): readonly Change[] {
    if (kind !== EffectKind.Overwrite && kind !== EffectKind.Add) return [];
    const positions = new Set(names.flatMap((name) => {
      const changes = this.#keys.get(name);
      if (changes === undefined) return [];
      return kind === EffectKind.Add ? changes.removals : [...changes.overwrites, ...changes.sums, ...changes.ordered];
    }));
    const log = this.#log;
    const logged = [...positions].filter((position) =>
      position > log.oldest && isNewer(timeOf(log.headAt(position)), time)
    );
    const merged = new Set(names.flatMap((name) => this.#merged.get(name) ?? []));
    const newer = [...merged].filter((entry) => isNewer(timeOf(entry), time));
    return [...newer, ...logged.map((position) => log.at(position))].flatMap((entry) =>
      withoutExpired(withoutExact(entry.effects)).filter((effect) =>
        namesOf(effect).some((name) => names.includes(name))
      )
        .map((effect) => ({ ...timeOf(entry), effect }))
    );
  }

  // ---- Conflicts
  /**
   * True if the log has a concurrent change to the key (one that the other datacenter hadn't seen when it logged
   * `entry`), and the result depends on the order. Overwrites never conflict, because the last writer wins.
   */
  #conflicts(effect: Effect, entry: Entry): boolean {
    const { kind } = effect;
    if (kind === EffectKind.Overwrite || kind === EffectKind.Exact) return false;
    const datacenter = datacenterOf(entry.id.epoch);
    const isKnown = this.#knownBy(entry);
    return namesOf(effect).some((name) => {
      const changes = this.#keys.get(name);
      if (changes === undefined) return false;
      const areKnown = (positions: number[], known: number[]) => this.#areKnown(positions, known, datacenter, isKnown);
      if (!areKnown(changes.ordered, changes.knownOrdered)) return true;
      // Increments commute only if they neither overflow nor round. The sender has checked that for its own value of
      // the key, which proves nothing if the key has an overwrite that the sender hadn't seen.
      const isExact = changes.commutes(kind, sumOf(effect)) && areKnown(changes.overwrites, changes.knownOverwrites);
      return !isExact && !areKnown(changes.sums, changes.knownSums);
    });
  }
  /** Returns a test for the entries that the other datacenter had certainly seen when it logged the given entry. */
  #knownBy({ id: { epoch, position } }: Entry): (id: EntryId) => boolean {
    const datacenter = datacenterOf(epoch);
    const received = this.#parts.receivedFrom(datacenter);
    // The datacenter's latest acknowledgement lists the entries that it had at that moment. If the given entry isn't
    // among them, it was written later, so its writer had seen all of them. Otherwise the order is unknown.
    const hadIt = received.lastOf(epoch) < position;
    return (id) => datacenterOf(id.epoch) === datacenter || (hadIt && received.has(id));
  }
  /**
   * True if `datacenter` had seen the entries at all `positions`. `known` caches, per datacenter, how far that has been
   * verified.
   */
  #areKnown(
    positions: readonly number[],
    known: number[],
    datacenter: number,
    isKnown: (id: EntryId) => boolean,
  ): boolean {
    const after = Math.max(known[datacenter] ?? 0, this.#log.oldest);
    for (let i = positions.length - 1; i >= 0 && positions[i]! > after; i--) {
      if (!isKnown(this.#log.headAt(positions[i]!).id)) return false;
    }
    known[datacenter] = this.#end;
    return true;
  }
  /** The position up to which `datacenter` has everything that this datacenter logged. */
  #sharedWith(datacenter: number): number {
    return sharedEnd(this.#log, this.#parts.receivedFrom(datacenter));
  }
  /** True if the log may have a change of the key that isn't in `version`, which comes from another datacenter. */
  hasOthers(name: string, version: VersionVector): boolean {
    const log = this.#log;
    // `version` is missing entries that this log has dropped, possibly from a third datacenter.
    if (!log.archiveBase.version.every((id) => version.has(id))) return true;
    this.#include(Infinity, sharedEnd(log, version));
    const expiration = this.#keys.get(name)?.expiration;
    return (expiration !== undefined && !version.has(expiration.id)) || this.hasOtherWrites(name, version);
  }
  /**
   * True if the index has a client's write to the key that isn't in `version`. Unlike `hasOthers`, it can be called
   * during `merge`.
   */
  hasOtherWrites(name: string, version: VersionVector): boolean {
    const log = this.#log;
    if (this.#merged.get(name)?.some(({ id, effects }) => !version.has(id) && !effects.some(isSnapshot))) return true;
    const changes = this.#keys.get(name);
    return changes !== undefined &&
      [changes.overwrites, changes.sums, changes.ordered].some((positions) =>
        positions.findLast((position) => position > log.oldest && !version.has(log.headAt(position).id)) !== undefined
      );
  }

  // ---- The index
  /** Indexes an entry that isn't in the log yet. */
  #add(entry: Entry): void {
    const time = timeOf(entry);
    this.#last = newer(this.#last, time);
    for (const effect of entry.effects) {
      if (isFlush(effect)) this.#flushes.add(databasesOf(effect)[0], time);
      if (isSnapshot(effect)) continue;
      for (const name of namesOf(effect)) this.#addKey(name, effect.kind, sumOf(effect), time, 0);
    }
  }
  readonly #addLogged = (effects: EffectList, timestamp: number, epoch: number, position: number): void => {
    const time = { timestamp, epoch };
    this.#last = newer(this.#last, time);
    let isAtFront = true;
    while (effects.next()) {
      const { kind } = effects;
      isAtFront &&= kind === EffectKind.Exact;
      if (!effects.hasKeys) {
        const database = effects.hasElements ? Number(effects.firstElement) : undefined;
        if (kind === EffectKind.Overwrite) this.#flushes.add(database, time);
      } else if (isAtFront && !effects.hasElements) this.#addExpired(effects, time, position);
      else if (effects.hasElements && marksExpired(kind, effects.firstElement)) {
        this.#addRemoval(effects, time, position);
      } else if (kind !== EffectKind.Exact || !effects.hasElements) {
        const sum = mayNameSum(kind) ? effects.firstElement : "";
        const expiresAt = kind === EffectKind.Expiry ? Number(effects.firstElement) : undefined;
        effects.forEachKey((database, bytes, start, end) => {
          const changes = this.#addKey(nameOf(database, decodeLatin1(bytes, start, end)), kind, sum, time, position);
          if (expiresAt !== undefined) changes.expiresAt = expiresAt;
        });
      }
    }
  };
  /** Indexes an embedded engine's removal of an expired key or of expired fields. */
  #addRemoval(effects: EffectList, time: Time, position: number): void {
    const { id } = this.#log.headAt(position);
    const isOwn = datacenterOf(id.epoch) === this.#replicaSet.datacenter;
    effects.forEachKey((database, bytes, start, end) => {
      const name = nameOf(database, decodeLatin1(bytes, start, end));
      if (effects.kind === EffectKind.Overwrite) this.#changesOf(name).expire({ id, time, isCertain: isOwn }, isOwn);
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
  #addKey(name: string, kind: EffectKind, sum: string, time: Time, position: number): KeyChanges {
    const changes = this.#changesOf(name);
    changes.add(kind, sum, time, position, this.#log.oldest);
    return changes;
  }
  #changesOf(name: string): KeyChanges {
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
  }
  includeLast(count: number): void {
    this.#include(Infinity, this.#log.end - count);
  }
  /** Indexes all entries that may be newer than `timestamp`, and those after `position`. */
  #include(timestamp: number, position: number, mayReset = true): void {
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

function keysIn({ database, keys }: Effect): KeyName[] {
  return keys.map((key) => ({ database, key }));
}

/**
 * Returns the time of each key's last overwrite in a batch of received entries. Older changes to the key can be
 * skipped: the batch is applied atomically, so no client would see them. The result is empty if the batch derives a key
 * from other keys, because that may need the intermediate values.
 */
function lastOverwrites(entries: readonly Entry[]): ReadonlyMap<string, Time> {
  const times = new Map<string, Time>();
  if (entries.some(({ effects }) => effects.some(({ readsOtherKeys }) => readsOtherKeys))) return times;
  for (const entry of entries) {
    for (const effect of entry.effects) {
      if (effect.kind !== EffectKind.Overwrite || isExpired(effect)) continue;
      for (const name of namesOf(effect)) times.set(name, newer(times.get(name) ?? NEVER, timeOf(entry)));
    }
  }
  return times;
}
