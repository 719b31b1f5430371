/**
 * The receiving side of a resync between datacenters (datacenter_resync.ts). The value that is based on the later
 * overwrite or deletion wins (resync_times.ts). A received value doesn't include this datacenter's unreplicated changes,
 * so they are replayed on top of it. If both values are based on the same overwrite, and this log has lost its changes
 * too, the value that changed last wins.
 *
 * Without those times, below `Feature.KeyTimes` or when a log has forgotten them, the choice is a guess:
 *
 *     changed here   changed there   result
 *     no                             the received value
 *     yes            no              the local value
 *     yes            yes, unknown    the local value. It is logged again: the newest of several such
 *                                    values wins. If these entries leave the logs, too, the earlier datacenter wins
 *     unknown        yes             the received value
 *     unknown        no              the local value
 *     unknown        unknown         the value of the first datacenter
 *
 * In the last three cases, and if this log has lost entries in a restart, the datacenter that is more certain to have
 * changed the key wins (claims.ts).
 *
 * Other changes can't be merged with a value in timestamp order. A key that has such changes is treated as a conflict,
 * and settled afterwards (conflicted_keys.ts).
 *
 * A `version` (version vector) describes which entries a log has, by the last position of each primary's epoch.
 */
import { assert } from "../../../lib/assert.ts";
import { NO_BYTES } from "../../../lib/bytes.ts";
import { type Effect, type EntryId, type KeyName } from "../../../effects/effect.ts";
import { EffectList } from "../../../effects/effect_list.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { Applying, Copying } from "../base/datastore_link.ts";
import type { SharedReplica } from "../base/shared.ts";
import type { Primary } from "../primary/primary.ts";
import { isLater, KeyTimes, withStamp } from "../../log/key_times.ts";
import { laterOverwrite, ResyncTimes, Winner } from "./resync_times.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import { Claims } from "./claims.ts";
import { PLACEHOLDER_TIMESTAMP } from "../../log/hybrid_clock.ts";
import { changesAllKeys, namesOf, withoutExact, withoutExpired } from "../../log/merge.ts";
import type { Message } from "../../messages/messages.ts";
import { toKeyName } from "../../log/entry_log.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { VersionVector } from "../../log/version_vector.ts";

interface ReceivingReplica extends SharedReplica {
  readonly primary: Pick<Primary, "append">;
  readonly datacenters: {
    readonly conflicts: {
      copyEnded(): void;
      settle(name: string): void;
      copied(name: string, datacenter: number): void;
    };
  };
}

type Copied = Message & { type: "copied" };

/** Describes which entries a received value includes. */
interface Origin {
  /** The included entries. Some of them may still arrive from a third datacenter. */
  readonly version: VersionVector;
  /** A timestamp later than that of every included entry. */
  readonly timestamp: number;
}

/** The entries of this log that another datacenter was missing when it began to send its values. */
class MissingEntries {
  /** For each key, the positions of the missing entries that changed it. */
  readonly #positions = new Map<string, number[]>();
  /** The missing placeholders, for which the changed keys aren't known. */
  readonly #unknown: EntryId[] = [];
  #end = 0;
  readonly #log: StoredLog;
  readonly times: ResyncTimes;

  constructor(log: StoredLog, readonly claims: Claims) {
    this.#log = log;
    this.times = new ResyncTimes(log);
  }
  /** Adds the entries that are new in the log. */
  update(version: VersionVector): void {
    const log = this.#log;
    for (let position = Math.max(this.#end, log.oldest) + 1; position <= log.end; position++) {
      const { id, effects, timestamp } = log.at(position);
      if (version.has(id)) continue;
      if (timestamp === PLACEHOLDER_TIMESTAMP) this.#unknown.push(id);
      for (const name of effects.flatMap(namesOf)) {
        const positions = this.#positions.get(name);
        if (positions === undefined) this.#positions.set(name, [position]);
        else positions.push(position);
      }
    }
    this.#end = log.end;
    this.claims.update();
    this.times.update(version);
  }
  /** The last entry of each epoch with changes that aren't in `version`, and that this log can no longer replay. */
  unknownTo(version: VersionVector): readonly EntryId[] {
    return [...this.#log.archiveBase.version, ...this.#unknown].filter((id) => !version.has(id));
  }
  /**
   * The changes to replay on a received value, oldest first. Changes before the value's last overwrite are left out.
   */
  changesOf(name: string, version: VersionVector, overwrittenAt: number): readonly Effect[] {
    const log = this.#log;
    const positions = new Set(this.#positions.get(name)?.filter((position) => position > log.oldest));
    return [...positions].map((position) => log.at(position))
      .filter(({ id, timestamp }) => !version.has(id) && timestamp > overwrittenAt)
      .sort((a, b) => a.timestamp - b.timestamp)
      .flatMap(({ effects }) => withoutExpired(withoutExact(effects)))
      .filter((effect) => namesOf(effect).every((key) => key === name));
  }
}

export class CopiedKeys {
  readonly #replica: ReceivingReplica;
  /** The state of each running resync, by sending datacenter. */
  readonly #missing = new Map<number, MissingEntries>();
  /** For each key that has adopted a received value, what that value includes. */
  readonly #origins = new Map<string, Origin>();
  /** Keys whose local value was kept and logged again, instead of the received one. */
  readonly #kept = new Set<string>();
  /** The times of the adopted values that the log's own table doesn't have yet. Undefined until they are needed. */
  #adopted: KeyTimes | undefined;

  constructor(replica: ReceivingReplica) {
    this.#replica = replica;
  }
  /** Called when this replica becomes the primary. Forgets all resyncs, and repeats the requests that are lost. */
  clear(): void {
    this.#missing.clear();
    this.#origins.clear();
    this.#kept.clear();
    this.#adopted = undefined;
    const { log: { times, oldest }, datacenters: { conflicts } } = this.#replica;
    for (const [name, { requested, settled }] of times.records) {
      if (requested > settled && requested <= oldest) conflicts.settle(name);
    }
  }

  /** Applies a batch of received values. The datastore must have answered all earlier commands. */
  take(message: Copied, from: number, done: (isRefused: boolean) => void): void {
    const { datastore, log, datacenters, replicaSet, node } = this.#replica;
    assert(!datastore.isBusy, "values are merged only when the log has every change to the data");
    const { datacenter } = replicaSet.remote.find(({ peer }) => peer === from)!;
    const version = new VersionVector(message.version);
    const origin = { version, timestamp: message.timestamp ?? node.timestamps.next() };
    node.timestamps.observe(origin.timestamp);
    const missing = this.#missing.get(datacenter) ?? new MissingEntries(log, new Claims(log, version));
    this.#missing.set(datacenter, missing);
    missing.update(version);
    const { claims } = missing;
    const lacksThird = missing.unknownTo(version).some((id) => !this.#isOwn(id));
    const operations: Effect[] = [];
    const kept: KeyName[] = [];
    const hasDropped = this.#hasDropped(version);
    const isFirst = replicaSet.datacenter < datacenter;
    for (const [i, copy] of message.copies.entries()) {
      const name = namesOf(copy)[0]!;
      const [local, time] = [missing.times.of(name), message.times?.[i]];
      const winner = time === undefined ? Winner.Unknown : laterOverwrite(local, time, log, version);
      const isChanged = hasDropped && missing.times.hasLostChange(name);
      const isChangedThere = message.isChanged[i];
      const isChangedTwice = isChanged === true && isChangedThere !== false;
      const givesWay = this.#kept.delete(name) && isChangedTwice && !isFirst;
      let [keeps, losesChanges] = [winner === Winner.Local, false];
      if (winner === Winner.Local) losesChanges = time!.changedAt > local.timestamp;
      else if (winner === Winner.Received) losesChanges = isChanged !== false && local.changedAt > time!.timestamp;
      else if (winner === Winner.Neither && isChanged !== undefined) {
        losesChanges = isChangedTwice;
        keeps = isChanged && (!isChangedTwice || local.changedAt > time!.changedAt);
      } else {
        if (isChangedTwice && !givesWay) {
          kept.push(toKeyName(name));
          this.#kept.add(name);
        }
        const isUncertain = isChanged === undefined || (!isChanged && claims.uncertain.size > 0);
        const lead = isUncertain && message.claims !== undefined ? claims.to(name) - message.claims[i]! : 0;
        keeps = lead === 0 ? !givesWay && keepsValue(isChanged, isChangedThere, isFirst) : lead > 0;
        losesChanges = givesWay && !keeps;
      }
      if (keeps && losesChanges) datacenters.conflicts.settle(name);
      if (keeps) continue;
      const shared = version.has(local) ? local.timestamp : 0;
      const changes = missing.changesOf(
        name,
        version,
        Math.max(message.overwrittenAt[i]!, time?.timestamp ?? 0, shared),
      );
      operations.push(time === undefined ? copy : withStamp(copy, time));
      for (const effect of changes) operations.push(node.protocol.lateForm(effect));
      const lacksCopied = !this.includedIn(name).every((id) => version.has(id));
      if (changes.length > 0 || lacksThird || lacksCopied || losesChanges) datacenters.conflicts.settle(name);
      else datacenters.conflicts.copied(name, datacenter);
      this.#origins.set(name, origin);
    }
    if (kept.length > 0) datastore.copyKeys(kept, new Copying((values) => this.#append(values, [])));
    const applied = (isRefused: boolean) => {
      if (isRefused) return done(true);
      if (operations.length > 0) this.#append([], operations);
      if (this.#adopted !== undefined) log.addCopies(this.#adopted);
      if (message.isLast) this.#finish(message, datacenter);
      done(false);
    };
    if (operations.length === 0) applied(false);
    else datastore.apply(EffectList.of(operations), new Applying(applied), this.#replica.room.forDatacenters);
  }
  #append(effects: readonly Effect[], operations: readonly Effect[]): void {
    const { log, node: { timestamps } } = this.#replica;
    this.#log({ id: log.nextId(), timestamp: timestamps.next(), effects, operations });
  }
  #log(entry: Pick<Entry, "id" | "timestamp" | "effects" | "operations">): void {
    const { log, primary, isPrimary } = this.#replica;
    primary.append({ ...entry, isRepliedEarly: true, request: undefined, isRetry: false, reply: NO_BYTES });
    if (!isPrimary) log.update({ lateEntries: log.lateEntries + 1 });
  }
  /**
   * Logs a placeholder, which states that the data includes the entries of an epoch up to `id`. They won't be applied
   * again, and datacenters that are missing them receive a resync (log_streams.ts).
   */
  include(id: EntryId): void {
    if (!this.#replica.log.has(id)) this.#log({ id, timestamp: PLACEHOLDER_TIMESTAMP, effects: [], operations: [] });
  }
  /** Ends a resync, by recording in the log which entries the values include. */
  #finish({ version, hasAllKeys }: Copied, datacenter: number): void {
    for (const id of version) if (hasAllKeys || datacenterOf(id.epoch) === datacenter) this.include(id);
    this.#missing.delete(datacenter);
    this.#replica.datacenters.conflicts.copyEnded();
  }

  /** True if this log has dropped entries of this datacenter that aren't in `version`. */
  #hasDropped(version: VersionVector): boolean {
    return this.#replica.log.archiveBase.version.some((id) => this.#isOwn(id) && !version.has(id));
  }
  #isOwn({ epoch }: EntryId): boolean {
    return datacenterOf(epoch) === this.#replica.replicaSet.datacenter;
  }

  /** The entries that a key's received value includes. They may not be in the log. */
  includedIn(name: string): readonly EntryId[] {
    return this.#origins.get(name)?.version.ids ?? [];
  }
  /** Removes the operations from a received entry that resynced values include, or that a lost entry has overwritten. */
  without(entry: Entry): Entry {
    return this.#withoutIncluded(this.#withoutOverwritten(entry));
  }
  #withoutOverwritten(entry: Entry): Entry {
    const { log } = this.#replica;
    if (this.#adopted === undefined) log.addCopies(this.#adopted = new KeyTimes());
    const [adopted, { times }] = [this.#adopted, log];
    if (adopted.records.size > 0 && adopted.end <= times.end) adopted.records.clear();
    // The operations of a flush replay the later overwrites.
    if (adopted.records.size + times.records.size === 0 || entry.effects.some(changesAllKeys)) return entry;
    const stamp = { ...entry.id, timestamp: entry.timestamp };
    const isOverwritten = (name: string) =>
      [adopted, times].some(({ records }) => isLater(records.get(name)?.overwrite ?? stamp, stamp));
    const isVoid = (effect: Effect) => effect.keys.length > 0 && namesOf(effect).every(isOverwritten);
    if (!entry.operations.some(isVoid)) return entry;
    return { ...entry, operations: entry.operations.filter((effect) => !isVoid(effect)) };
  }
  #withoutIncluded(entry: Entry): Entry {
    if (this.#origins.size === 0) return entry;
    const includes = (name: string) => this.#origins.get(name)?.version.has(entry.id) === true;
    const isLate = (name: string) => entry.timestamp <= (this.#origins.get(name)?.timestamp ?? -1) && !includes(name);
    const late = withoutExact(entry.effects).flatMap(namesOf).filter(isLate);
    for (const name of late) this.#replica.datacenters.conflicts.settle(name);
    const isIncluded = (effect: Effect) => namesOf(effect).some(includes);
    if (!entry.effects.some(isIncluded)) return entry;
    return { ...entry, operations: entry.operations.filter((effect) => !isIncluded(effect)) };
  }
}

/** True if the local value wins over the received one. `isFirst` is true if this datacenter sorts before the sender. */
function keepsValue(isChanged: boolean | undefined, isChangedThere: boolean | undefined, isFirst: boolean): boolean {
  return isChanged ?? (isChangedThere === undefined ? isFirst : !isChangedThere);
}
