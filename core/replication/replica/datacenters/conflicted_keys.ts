/**
 * Conflict resolution between active-active datacenters. A key is *conflicted* if two datacenters changed it
 * concurrently and the result depends on the order, as with two RPUSHes, or two HSETs of the same field. Each
 * datacenter has applied the changes in arrival order, so their values may differ.
 *
 * The first datacenter (by name) *settles* the key. Its primary logs a *snapshot*: the key's value, and the entries
 * that the value includes. Another datacenter adopts the value once it has the same entries, and no other change to the
 * key. If it has other changes, it requests a new snapshot, which will include them. With three datacenters, it also
 * requests one when it receives two changes in a different order than the first datacenter.
 *
 *     dc1    RPUSH k a             RPUSH k b    snapshot: a b
 *     dc2    RPUSH k b    RPUSH k a                            k is a b
 *
 * A key has *expired early* if it expired here before a change from another datacenter arrived, which may have renewed
 * it. The primary then asks that datacenter for a snapshot. Until the snapshot arrives, the first datacenter doesn't
 * settle the key.
 *
 * An *effect* is a write in the deterministic form in which it is logged: a successful `SET k v NX` becomes `SET k v`.
 */
import { assert } from "../../../lib/assert.ts";
import { NO_BYTES } from "../../../lib/bytes.ts";
import { type Effect, EffectKind, type EntryId, isExpired, type KeyName } from "../../../effects/effect.ts";
import { EffectList } from "../../../effects/effect_list.ts";
import { Applying, Copying } from "../base/datastore_link.ts";
import { isClientKey, nameOf, toKeyName } from "../../log/entry_log.ts";
import type { SharedReplica } from "../base/shared.ts";
import type { Primary } from "../primary/primary.ts";
import type { RecentChanges } from "./recent_changes.ts";
import { datacenterOf, FIRST_DATACENTER } from "../../cluster/epochs.ts";
import { isOrdered, isSnapshot, namesOf, SNAPSHOT_REQUEST, sumOf, versionOf } from "../../log/merge.ts";
import { VersionVector } from "../../log/version_vector.ts";
import { ProtocolLevel } from "../../cluster/protocol_level.ts";

interface SettlingReplica extends SharedReplica {
  readonly primary: Pick<Primary, "append">;
  readonly datacenters: {
    readonly changes: Pick<RecentChanges, "hasOthers" | "hasOtherWrites">;
    readonly copied: { includedIn(name: string): readonly EntryId[] };
    readonly streams: { receivedFrom(datacenter: number): VersionVector; readonly takeSnapshots: boolean };
  };
}

/** Delay from a conflict to its snapshot, in ms, because more changes may be in flight. */
const PAUSE = 500;
/**
 * A datacenter requests a snapshot that hasn't arrived after this many ms: a new primary in the first datacenter may
 * not know of the conflict.
 */
const REMINDER = 3000;
/** Rate limit for repeated snapshots of one key, in bytes per ms. */
const RATE = 1000;
/** Maximum number of tracked keys. Any more are left to a full repair (verify/auto_repair.ts). */
const KEYS_MAX = 100_000;
const TOO_MANY = `over ${KEYS_MAX} keys have conflicts between datacenters`;
const KEYS_AT_ONCE = 16;
/** Number of entries that a new primary searches for unsettled keys per heartbeat interval. */
const SEARCHED_AT_ONCE = 5_000;
/**
 * A new primary settles every key that was computed from other keys, like the destination of SUNIONSTORE, within this
 * many recent entries. The log doesn't show whether the source keys were equal in all datacenters at the time.
 */
const DERIVED_MAX = 20_000;

/**
 * Summary of the changes to a key since its last snapshot, as found by a new primary's search. Overwrites don't count.
 */
interface Found {
  /** The epoch of the oldest change. */
  readonly epoch: number;
  /**
   * True if the changes come from several datacenters, or if a change of a later epoch was logged before a change of an
   * earlier epoch.
   */
  readonly isMixed: boolean;
  /** True if the order matters for at least one change. */
  readonly hasOrdered: boolean;
  /** The family of commuting changes (the *sum*) that the oldest change belongs to. */
  readonly sum: string;
  /** The timestamp of the oldest change. */
  readonly timestamp: number;
  /** True if the oldest change is a server's notification that the key has expired. */
  readonly isReport: boolean;
}
/** Marks a key that has a snapshot later in the log. */
const SETTLED: Found = { epoch: -1, isMixed: false, hasOrdered: false, sum: "", timestamp: 0, isReport: false };

interface Snapshot {
  readonly value: Effect;
  /** The entries that the value includes. */
  readonly version: VersionVector;
}

export class ConflictedKeys {
  readonly #replica: SettlingReplica;
  /** The keys to settle, each with the time at which its snapshot is due. */
  readonly #due = new Map<string, number>();
  /** The unanswered snapshot requests, oldest first. */
  readonly #requested = new Map<string, { readonly id: EntryId; readonly time: number }>();
  /** The keys that expired early here, each with the datacenter that may still have the value. */
  readonly #expiredEarly = new Map<string, number>();
  /** The early-expired keys that the entries now being applied will restore. */
  readonly #restoring = new Set<string>();
  /** The keys in `#due` whose snapshot another datacenter has requested, because they expired early there. */
  readonly #wanted = new Set<string>();
  /** When the next snapshot of a large value may follow. */
  readonly #notBefore = new Map<string, number>();
  #isCopying = false;
  /**
   * True if this datacenter has requested snapshots since `#findStandIn` last started a repair. Such a repair resolves
   * the conflicts while the first datacenter is down, and so can't answer.
   */
  #hasNewRequests = false;
  /** The latest received snapshot of each key that is still waiting to be adopted. */
  readonly #received = new Map<string, Snapshot>();
  /** The most recently settled keys, oldest first. */
  readonly #settled = new Set<string>();
  /** Earlier primaries may have left something unsettled in the entries up to this position. */
  #unsearched = 0;
  /** What the search has found so far for each key. */
  readonly #found = new Map<string, Found>();

  constructor(replica: SettlingReplica) {
    this.#replica = replica;
  }
  /**
   * Called when this replica becomes the primary. Starts searching the log for conflicts that its predecessor left
   * unsettled. Conflicts that it had noted itself in an earlier epoch stay due.
   */
  begin(): void {
    for (const name of this.#requested.keys()) this.settle(name, REMINDER);
    this.#requested.clear();
    this.#restoring.clear();
    this.#notBefore.clear();
    this.#received.clear();
    this.#isCopying = false;
    this.#found.clear();
    this.#unsearched = this.#replica.log.end;
    this.#search();
  }
  /**
   * Searches the next batch of entries for unsettled conflicts. It goes backwards, so a snapshot is seen before the
   * changes that it settled.
   */
  #search(): void {
    const { log, replicaSet } = this.#replica;
    const found = this.#found;
    const end = Math.max(log.oldest, this.#unsearched - SEARCHED_AT_ONCE);
    for (let position = this.#unsearched; position > end; position--) {
      const { id, effects, operations, timestamp } = log.at(position);
      const datacenter = datacenterOf(id.epoch);
      // An entry without effects holds the values of adopted snapshots.
      const isTaken = effects.length === 0 && !this.#settles;
      if (isTaken) { for (const name of operations.flatMap(namesOf)) found.set(name, SETTLED); }
      const isOwn = datacenter === replicaSet.datacenter;
      const isDivergent = isOwn && !log.isFirstAt(id, position);
      let hasExpired = true;
      for (const effect of effects) {
        // If a Redis server has expired keys on its own, they are logged as `Exact` effects at the start of an entry.
        hasExpired &&= effect.kind === EffectKind.Exact;
        const needsOrder = isOrdered(effect) || hasExpired;
        for (const name of namesOf(effect)) {
          const later = found.get(name);
          if (later === SETTLED) continue;
          const isReport = hasExpired && effect.bytes.length > 0 && !isSnapshot(effect);
          if (later !== undefined && (isReport || (isExpired(effect) && later.timestamp <= timestamp))) {
            if (datacenterOf(later.epoch) !== datacenter) this.expiredEarly(name, datacenterOf(later.epoch));
          } else if (later?.isReport && !isOwn && effect.kind === EffectKind.Expiry) {
            this.expiredEarly(name, datacenter);
          }
          const asked = askedDatacenter(effect);
          if (asked !== undefined) {
            if (isOwn) this.expiredEarly(name, asked);
            else this.received(effect, datacenter);
            continue;
          }
          // The snapshot that a third datacenter asks for may have arrived before its request.
          if (effect.elements[0] === SNAPSHOT_REQUEST && isSnapshot(effect) && !this.#settles) {
            if (isOwn) this.settle(name, REMINDER);
            continue;
          }
          if (isSnapshot(effect)) {
            this.received(effect, datacenter);
            // Another datacenter may not have had the snapshot when it changed the key.
            if (later?.hasOrdered && (later.isMixed || datacenterOf(later.epoch) !== replicaSet.datacenter)) {
              this.add(name);
            }
            found.set(name, SETTLED);
          } else if (isDivergent || (effect.readsOtherKeys && !isOwn && log.end - position < DERIVED_MAX)) {
            this.settle(name);
          } else if (needsOrder || effect.kind === EffectKind.Commutative) {
            const isOvertaken = later !== undefined && later.epoch < id.epoch;
            const isMixed = later !== undefined &&
              (later.isMixed || isOvertaken || datacenterOf(later.epoch) !== datacenter);
            const sum = sumOf(effect);
            const hasOrdered = needsOrder || (later !== undefined && (later.hasOrdered || later.sum !== sum));
            if (isMixed && hasOrdered) this.add(name);
            found.set(name, { epoch: id.epoch, isMixed, hasOrdered, sum, timestamp, isReport });
          }
        }
      }
    }
    this.#unsearched = end;
    if (end === log.oldest) found.clear();
  }

  add(name: string): void {
    const { replicaSet: { remote } } = this.#replica;
    // With two datacenters, the first one notices the conflict too, and sends a snapshot without being asked, so this
    // one can wait longer. With three, the first may have received the changes in an order that shows no conflict.
    const isNoticed = !this.#settles && remote.every(({ datacenter }) => datacenter === remote[0]!.datacenter);
    this.settle(name, isNoticed ? REMINDER : PAUSE);
  }
  /** Logs a snapshot of the key after `ms`, or asks for one. */
  settle(name: string, ms = PAUSE): void {
    if (this.#due.has(name) || !isClientKey(name)) return;
    if (this.#due.size === KEYS_MAX) return this.#replica.node.onMayDiffer(TOO_MANY);
    this.#due.set(name, Math.max(this.#replica.node.now + ms, this.#notBefore.get(name) ?? 0));
  }
  /** Notes that a key has expired here, but may still exist in `datacenter`. */
  expiredEarly(name: string, datacenter: number): void {
    this.#restoring.delete(name);
    this.settle(name);
    const hasRoom = this.#due.has(name) && this.#expiredEarly.size < KEYS_MAX;
    if (hasRoom && this.#canAsk(datacenter)) this.#expiredEarly.set(name, datacenter);
  }
  /** False if `datacenter` isn't another datacenter, or has a replica that is known to be too old to answer. */
  #canAsk(datacenter: number): boolean {
    const { replicaSet: { remote }, node } = this.#replica;
    const replicas = remote.filter((other) => other.datacenter === datacenter);
    return replicas.length > 0 &&
      replicas.every(({ peer }) =>
        node.understands(peer, ProtocolLevel.Detailed) || !node.understands(peer, ProtocolLevel.First)
      );
  }
  /** Settles all keys of the range that exist in this datacenter. */
  async settleAll(): Promise<void> {
    const { node, replicaSet } = this.#replica;
    node.onMayDiffer("two datacenters have swapped or flushed databases at the same time");
    let cursor: string | undefined;
    do {
      const page = await node.keys.scan(replicaSet.id, cursor, SEARCHED_AT_ONCE);
      for (const { database, key } of page.keys) this.settle(nameOf(database, key));
      cursor = page.cursor;
    } while (cursor !== undefined && this.#due.size < KEYS_MAX);
  }
  /**
   * Requests a repair if a resync has left keys to settle. The log doesn't name them, so the next primary wouldn't find
   * them.
   */
  copyEnded(): void {
    if (this.#due.size > 0) this.#replica.node.onMayDiffer("keys have changed on both sides of a long outage");
  }

  /**
   * True if this datacenter's values win in a repair: it is the first, or `mayStandIn` is set and all datacenters
   * before it are down.
   */
  decides(mayStandIn: boolean): boolean {
    const { replicaSet: { remote, datacenter: own }, node } = this.#replica;
    return this.#settles ||
      (mayStandIn && remote.every(({ datacenter, peer }) => datacenter > own || node.isDown(peer)));
  }
  /**
   * Logs the value of a key whose replicas differ. Followers receive it in log order, and other datacenters as a
   * snapshot, so no write is lost. Returns false if this replica can't do that now.
   */
  repair(key: KeyName, to: { readonly followers: boolean; readonly datacenters: boolean }): boolean {
    const { datastore, log, node, coordinator, datacenters: { streams } } = this.#replica;
    const { epoch, isDegraded } = log.epoch;
    const canLog = () =>
      this.#replica.isPrimary && log.epoch.epoch === epoch && !coordinator.isFrozen && !node.isChangingRing;
    if (isDegraded || !canLog() || this.#expiredEarly.has(nameOf(key.database, key.key))) return false;
    const copied = (values: readonly Effect[]) => {
      if (!canLog()) return;
      if (to.followers) this.#log([], values);
      if (to.datacenters && streams.takeSnapshots) { for (const value of values) this.#logSnapshot(value); }
    };
    node.after(0, () => datastore.inOrder(() => void (canLog() && datastore.copyKeys([key], new Copying(copied)))));
    return true;
  }

  get #settles(): boolean {
    return this.#replica.replicaSet.datacenter === FIRST_DATACENTER;
  }

  /**
   * Handles a snapshot, or a request for one, in an entry that is being merged. Returns the value to apply if the key
   * expired early here. It is applied in stream order, so the other datacenter may keep changing the key. Call
   * `applied` afterwards.
   */
  merge(value: Effect, datacenter: number): readonly Effect[] {
    const { log, datacenters: { changes, copied } } = this.#replica;
    const name = namesOf(value)[0]!;
    if (value.elements[0] === SNAPSHOT_REQUEST || this.#expiredEarly.get(name) !== datacenter) {
      this.received(value, datacenter);
      return [];
    }
    const version = versionOf(value);
    const snapshot = { value: { ...value, elements: [] }, version };
    const isComparable = version.ids.every((id) => datacenterOf(id.epoch) === datacenter || log.has(id)) &&
      [...log.archiveBase.version, ...copied.includedIn(name)].every((id) => version.has(id));
    if (changes.hasOtherWrites(name, version)) this.#endExpiredEarly(name);
    else if (isComparable) {
      this.#restoring.add(name);
      return [snapshot.value];
    } else if (this.#received.size < KEYS_MAX) this.#received.set(name, snapshot);
    return [];
  }
  /** Called when the datastore has applied or refused the last merged entries. */
  applied(isRefused: boolean): void {
    if (this.#restoring.size === 0) return;
    if (!isRefused) { for (const name of this.#restoring) this.#endExpiredEarly(name); }
    this.#restoring.clear();
  }
  /**
   * Stops treating a key as expired early. It is then settled as usual, because two datacenters may have adopted each
   * other's values.
   */
  #endExpiredEarly(name: string): void {
    if (!this.#expiredEarly.delete(name)) return;
    this.#requested.delete(name);
    this.#received.delete(name);
    this.settle(name, this.#settles ? PAUSE : REMINDER);
  }

  received(value: Effect, datacenter: number): void {
    const name = namesOf(value)[0]!;
    const asked = askedDatacenter(value);
    if (asked !== undefined) {
      if (asked !== this.#replica.replicaSet.datacenter) return;
      this.settle(name, 0);
      return void (this.#due.has(name) && this.#wanted.add(name));
    }
    if (value.elements[0] === SNAPSHOT_REQUEST) return void (this.#settles && this.add(name));
    if (datacenter === this.#replica.replicaSet.datacenter) return;
    // Another datacenter has settled the key in place of this one. The snapshots of both may have crossed in flight.
    if (this.#settles) return this.settle(name);
    const snapshot = { value: { ...value, elements: [] }, version: versionOf(value) };
    if (this.#received.size === KEYS_MAX) return this.#replica.node.onMayDiffer(TOO_MANY);
    this.#gotValue(name);
    this.#received.set(name, snapshot);
  }
  /**
   * Called when a resync has given a key the value from `datacenter`, and the key has no other changes. The first
   * datacenter's value is as good as a snapshot. Any other datacenter may not have adopted the latest snapshot yet.
   */
  copied(name: string, datacenter: number): void {
    if (datacenter === FIRST_DATACENTER) this.#gotValue(name);
    else if (this.#settled.has(name)) this.settle(name);
  }
  #noteSettled(name: string): void {
    this.#settled.delete(name);
    if (this.#settled.add(name).size > KEYS_MAX) this.#settled.delete(this.#settled.values().next().value!);
  }
  /** Marks a key as settled, because the first datacenter's value has arrived. */
  #gotValue(name: string): void {
    this.#noteSettled(name);
    this.#received.delete(name);
    this.#expiredEarly.delete(name);
    if (!this.#wanted.has(name)) this.#due.delete(name);
    this.#requested.delete(name);
  }

  /** Called every heartbeat interval on the primary. */
  tick(): void {
    assert(this.#due.size <= KEYS_MAX && this.#received.size <= KEYS_MAX, "the tracked conflicts are bounded");
    // Snapshots are adopted only when the datastore is idle, because the log then has every change to the data.
    if (this.#unsearched > this.#replica.log.oldest) this.#search();
    if (this.#received.size > 0) this.#replica.datastore.whenAnswered(() => this.#takeValues());
    this.#remind();
    this.#settle();
    if (this.#hasNewRequests && this.#requested.size > 0) this.#findStandIn();
  }
  /** Requests a repair while the first datacenter is down, so that the remaining datacenters converge. */
  #findStandIn(): void {
    const { replicaSet: { remote }, node } = this.#replica;
    const up = remote.filter(({ peer }) => !node.isDown(peer));
    if (up.length === 0 || up.some(({ datacenter }) => datacenter === FIRST_DATACENTER)) return;
    this.#hasNewRequests = false;
    node.onMayDiffer("keys have conflicts while the first datacenter is down");
  }
  /** Settles keys without the usual delays. Returns true if there was nothing left to settle. */
  settleNow(): boolean {
    const pending = this.#due.size + this.#requested.size + this.#received.size;
    if (pending === 0 && !this.#isCopying && this.#unsearched <= this.#replica.log.oldest) return true;
    for (const name of this.#due.keys()) this.#due.set(name, 0);
    this.tick();
    return false;
  }
  /** Repeats snapshot requests that were received but not answered, because a failover there can lose them. */
  #remind(): void {
    const { datacenters: { streams }, node: { now } } = this.#replica;
    for (const [name, { id, time }] of this.#requested) {
      if (now - time < REMINDER || !streams.receivedFrom(this.#expiredEarly.get(name) ?? FIRST_DATACENTER).has(id)) {
        break;
      }
      this.#requested.delete(name);
      this.settle(name, 0);
    }
  }
  #takeValues(): void {
    const { log, isPrimary, datastore, datacenters: { changes, copied } } = this.#replica;
    if (!isPrimary) return;
    const values: Effect[] = [];
    for (const [name, { value, version }] of this.#received) {
      if (!version.ids.every((id) => log.has(id))) continue;
      this.#received.delete(name);
      const hasOthers = changes.hasOthers(name, version) || !copied.includedIn(name).every((id) => version.has(id));
      if (hasOthers) this.#request(name);
      else values.push(value);
    }
    if (values.length === 0) return;
    datastore.apply(
      EffectList.of(values),
      new Applying((isRefused) => {
        const names = values.flatMap(namesOf);
        // The datastore has no room now.
        if (isRefused) return names.forEach((name) => this.settle(name));
        for (const name of names) this.#endExpiredEarly(name);
        this.#log([], values);
      }),
    );
  }
  /** Asks for another snapshot. */
  #request(name: string): void {
    const { database, key } = toKeyName(name);
    const { log, node } = this.#replica;
    const { bytes, start, end } = node.keys.existsCommand({ database, key });
    this.#requested.delete(name);
    if (this.#requested.size < KEYS_MAX) this.#requested.set(name, { id: log.nextId(), time: node.now });
    else node.onMayDiffer(TOO_MANY);
    this.#hasNewRequests = !this.#settles;
    const asked = this.#expiredEarly.get(name);
    const request = {
      bytes: bytes.slice(start, end),
      database,
      keys: [key],
      elements: asked === undefined ? [SNAPSHOT_REQUEST] : [SNAPSHOT_REQUEST, String(asked)],
      readsOtherKeys: false,
    };
    this.#log([{ ...request, kind: EffectKind.Exact }], []);
  }
  #settle(): void {
    const { datastore, log, node: { now } } = this.#replica;
    for (const [name, time] of this.#notBefore) if (time <= now) this.#notBefore.delete(name);
    // A primary that was elected without a majority sends no snapshots, because its values may include entries that a
    // later election discards.
    if (this.#due.size === 0 || this.#isCopying || log.epoch.isDegraded) return;
    // The keys stay due until the other datacenters have been upgraded.
    if (!this.#replica.datacenters.streams.takeSnapshots) return;
    const names: string[] = [];
    for (const [name, time] of this.#due) {
      if (time <= now && names.push(name) === KEYS_AT_ONCE) break;
    }
    if (names.length === 0) return;
    for (const name of names) {
      this.#due.delete(name);
      const asked = this.#expiredEarly.get(name);
      if (asked !== undefined && !this.#canAsk(asked)) this.#expiredEarly.delete(name);
    }
    const wanted = new Set(names.filter((name) => this.#wanted.delete(name)));
    const sends = (name: string) => wanted.has(name) || (this.#settles && !this.#expiredEarly.has(name));
    for (const name of names) if (!sends(name) || this.#expiredEarly.has(name)) this.#request(name);
    if (!names.some(sends)) return;
    this.#isCopying = true;
    const { epoch } = log.epoch;
    datastore.copyKeys(
      names.filter(sends).map(toKeyName),
      new Copying((values) => {
        if (!this.#replica.isPrimary || log.epoch.epoch !== epoch) return;
        this.#isCopying = false;
        for (const value of values.filter((value) => sends(namesOf(value)[0]!))) {
          this.#notBefore.set(namesOf(value)[0]!, now + PAUSE + value.bytes.length / RATE);
          this.#logSnapshot(value);
        }
      }),
    );
  }
  #logSnapshot(value: Effect): void {
    const { log, datacenters: { copied } } = this.#replica;
    const name = namesOf(value)[0]!;
    const elements = new VersionVector([...log.version.ids, ...copied.includedIn(name)]).ids.map(textOf);
    this.#noteSettled(name);
    this.#log([{ ...value, kind: EffectKind.Exact, elements }], []);
  }
  #log(effects: readonly Effect[], operations: readonly Effect[]): void {
    const { log, primary, node: { timestamps } } = this.#replica;
    primary.append({
      id: log.nextId(),
      timestamp: timestamps.next(),
      effects,
      operations,
      isRepliedEarly: false,
      request: undefined,
      isRetry: false,
      reply: NO_BYTES,
    });
  }
}

/** If the effect requests the value of a key that expired early, returns the datacenter that is asked. */
function askedDatacenter(effect: Effect): number | undefined {
  const [first, datacenter] = effect.elements;
  return isSnapshot(effect) && first === SNAPSHOT_REQUEST && datacenter !== undefined ? Number(datacenter) : undefined;
}
function textOf({ epoch, position }: EntryId): string {
  return `${epoch}:${position}`;
}
