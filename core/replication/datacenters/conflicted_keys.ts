/**
 * Keys that may differ between datacenters: two of them changed such a key at the same time, and the result depends on
 * the order, as with two RPUSH, or two HSET of the same field. Each datacenter has applied them as they arrived.
 *
 * The first datacenter settles them. Its primary logs a snapshot: the value of the key, and which entries it includes.
 * Another datacenter takes the value when it has these entries, too, and no other change of the key. If it has others,
 * it asks for the next snapshot: that comes behind them. With three datacenters, it also asks when it gets two changes
 * in another order than the first one.
 *
 *     dc1    RPUSH k a             RPUSH k b    snapshot: a b
 *     dc2    RPUSH k b    RPUSH k a                            k is a b
 */
import { NO_BYTES } from "../../lib/bytes.ts";
import { type Effect, EffectKind, type EntryId, type KeyName } from "../../effects/effect.ts";
import { EffectList } from "../../effects/effect_list.ts";
import { Applying, Copying } from "../replica/datastore_link.ts";
import { isClientKey, nameOf, toKeyName } from "../log/entry_log.ts";
import type { SharedReplica } from "../replica/shared.ts";
import type { Primary } from "../replica/primary.ts";
import type { RecentChanges } from "./recent_changes.ts";
import { datacenterOf, FIRST_DATACENTER } from "../epochs.ts";
import { isOrdered, isSnapshot, namesOf, SNAPSHOT_REQUEST, sumOf } from "../log/merge.ts";
import { VersionVector } from "../log/version_vector.ts";

interface SettlingReplica extends SharedReplica {
  readonly primary: Pick<Primary, "append">;
  readonly datacenters: {
    readonly changes: Pick<RecentChanges, "hasOthers">;
    readonly copied: { includedIn(name: string): readonly EntryId[] };
    readonly streams: { receivedFrom(datacenter: number): VersionVector; readonly takeSnapshots: boolean };
  };
}

/** From a conflict to the snapshot, ms. Other changes may still be on their way. */
const PAUSE = 500;
/** A datacenter asks for a snapshot that hasn't come after this time: a new primary of the first may not know of it. */
const REMINDER = 3000;
/** Rate at which the values of a key are sent again and again, bytes/ms. */
const RATE = 1000;
/** More keys are left to a comparison of all copies (verify/auto_repair.ts). */
const KEYS_MAX = 100_000;
const TOO_MANY = `over ${KEYS_MAX} keys have conflicts between datacenters`;
const KEYS_AT_ONCE = 16;
/** Entries that a new primary searches in each heartbeat interval for keys that aren't settled. */
const SEARCHED_AT_ONCE = 5_000;
/** In this many last entries, a new primary settles all derived keys: the log doesn't tell which ones may differ. */
const DERIVED_MAX = 20_000;

/** The changes of a key that a new primary has found since its last snapshot. Overwrites don't count. */
interface Found {
  /** Of the oldest change. */
  readonly epoch: number;
  /** They are of several datacenters, or one has overtaken another. */
  readonly isMixed: boolean;
  /** The order matters for one of them. */
  readonly hasOrdered: boolean;
  /** The name of the sum of the oldest change. */
  readonly sum: string;
}
/** A snapshot follows. */
const SETTLED: Found = { epoch: -1, isMixed: false, hasOrdered: false, sum: "" };

interface Snapshot {
  readonly value: Effect;
  /** The entries that it includes. */
  readonly version: VersionVector;
}

export class ConflictedKeys {
  readonly #replica: SettlingReplica;
  /** When their snapshots are due. */
  readonly #due = new Map<string, number>();
  /** The requests for snapshots that haven't come, oldest first. */
  readonly #requested = new Map<string, { readonly id: EntryId; readonly time: number }>();
  /** When the next snapshot of a large value may follow. */
  readonly #notBefore = new Map<string, number>();
  #isCopying = false;
  /** There are requests for which no other datacenter has been asked to stand in. */
  #hasNewRequests = false;
  /** The last snapshots from the first datacenter that may still be taken. */
  readonly #received = new Map<string, Snapshot>();
  /** The last keys that have had a snapshot, oldest first. */
  readonly #settled = new Set<string>();
  /** Earlier primaries may have left something unsettled in the entries up to this position. */
  #unsearched = 0;
  /** For the keys of the searched entries. */
  readonly #found = new Map<string, Found>();

  constructor(replica: SettlingReplica) {
    this.#replica = replica;
  }
  /**
   * This replica has become the primary. Its predecessor may have left something unsettled. What it had noted itself in
   * an earlier epoch stays due.
   */
  begin(): void {
    for (const name of this.#requested.keys()) this.settle(name, REMINDER);
    this.#requested.clear();
    this.#notBefore.clear();
    this.#received.clear();
    this.#isCopying = false;
    this.#found.clear();
    this.#unsearched = this.#replica.log.end;
    this.#search();
  }
  /** The newest entries come first, so what a snapshot has settled is known. */
  #search(): void {
    const { log, replicaSet } = this.#replica;
    const found = this.#found;
    const end = Math.max(log.oldest, this.#unsearched - SEARCHED_AT_ONCE);
    for (let position = this.#unsearched; position > end; position--) {
      const { id, effects, operations } = log.at(position);
      const datacenter = datacenterOf(id.epoch);
      // The value of a snapshot that was taken.
      const isTaken = effects.length === 0 && !this.#settles;
      if (isTaken) { for (const name of operations.flatMap(namesOf)) found.set(name, SETTLED); }
      const isOwn = datacenter === replicaSet.datacenter;
      const isDivergent = isOwn && !log.isFirstAt(id, position);
      let hasExpired = true;
      for (const effect of effects) {
        // The keys that a server has deleted by itself come first.
        hasExpired &&= effect.kind === EffectKind.Exact;
        const needsOrder = isOrdered(effect) || hasExpired;
        for (const name of namesOf(effect)) {
          const later = found.get(name);
          if (later === SETTLED) continue;
          // The snapshot that a third datacenter asks for can have arrived before its request.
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
            found.set(name, { epoch: id.epoch, isMixed, hasOrdered, sum });
          }
        }
      }
    }
    this.#unsearched = end;
    if (end === log.oldest) found.clear();
  }

  add(name: string): void {
    const { replicaSet: { remote } } = this.#replica;
    // Of two datacenters, both notice it. With three, the first one may have got all changes in their order.
    const isNoticed = !this.#settles && remote.every(({ datacenter }) => datacenter === remote[0]!.datacenter);
    this.settle(name, isNoticed ? REMINDER : PAUSE);
  }
  /** Logs a snapshot of the key after `ms`, or asks for one. */
  settle(name: string, ms = PAUSE): void {
    if (this.#due.has(name) || !isClientKey(name)) return;
    if (this.#due.size === KEYS_MAX) return this.#replica.node.onMayDiffer(TOO_MANY);
    this.#due.set(name, Math.max(this.#replica.node.now + ms, this.#notBefore.get(name) ?? 0));
  }
  /** Settles the keys that this datacenter has. */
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
  /** The log doesn't name the keys that a copy leaves to settle, so the next primary wouldn't find them. */
  copyEnded(): void {
    if (this.#due.size > 0) this.#replica.node.onMayDiffer("keys have changed on both sides of a long outage");
  }

  /** True if the values of this datacenter win in a repair. `mayStandIn`: also while all earlier ones are down. */
  decides(mayStandIn: boolean): boolean {
    const { replicaSet: { remote, datacenter: own }, node } = this.#replica;
    return this.#settles ||
      (mayStandIn && remote.every(({ datacenter, peer }) => datacenter > own || node.isDown(peer)));
  }
  /**
   * Logs the value of a key whose copies differ. Followers get it in the order of the log, and other datacenters as a
   * snapshot, so no write is lost. Returns false if this replica can't do that now.
   */
  repair(key: KeyName, to: { readonly followers: boolean; readonly datacenters: boolean }): boolean {
    const { datastore, log, node, coordinator, datacenters: { streams } } = this.#replica;
    const { epoch, isDegraded } = log.epoch;
    const canLog = () =>
      this.#replica.isPrimary && log.epoch.epoch === epoch && !coordinator.isFrozen && !node.isChangingRing;
    if (isDegraded || !canLog()) return false;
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

  received(value: Effect, datacenter: number): void {
    if (value.elements[0] === SNAPSHOT_REQUEST) return void (this.#settles && this.add(namesOf(value)[0]!));
    if (datacenter === this.#replica.replicaSet.datacenter) return;
    // Another datacenter has stood in for this one. Its snapshot may have crossed one of this datacenter.
    if (this.#settles) return this.settle(namesOf(value)[0]!);
    const snapshot = { value: { ...value, elements: [] }, version: versionOf(value) };
    if (this.#received.size === KEYS_MAX) return this.#replica.node.onMayDiffer(TOO_MANY);
    const name = namesOf(value)[0]!;
    this.#gotValue(name);
    this.#received.set(name, snapshot);
  }
  /**
   * The key has got a copy of the value of a datacenter, and has no other changes. That of the first one is as good as a
   * snapshot. Another one may not have taken the last snapshot yet.
   */
  copied(name: string, datacenter: number): void {
    if (datacenter === FIRST_DATACENTER) this.#gotValue(name);
    else if (this.#settled.has(name)) this.settle(name);
  }
  #noteSettled(name: string): void {
    this.#settled.delete(name);
    if (this.#settled.add(name).size > KEYS_MAX) this.#settled.delete(this.#settled.values().next().value!);
  }
  /** A value of the first datacenter has arrived. */
  #gotValue(name: string): void {
    this.#noteSettled(name);
    this.#received.delete(name);
    this.#due.delete(name);
    this.#requested.delete(name);
  }

  /** Called every heartbeat interval on the primary. */
  tick(): void {
    // Then the log has all changes of the data.
    if (this.#unsearched > this.#replica.log.oldest) this.#search();
    if (this.#received.size > 0) this.#replica.datastore.whenAnswered(() => this.#takeValues());
    this.#remind();
    this.#settle();
    if (this.#hasNewRequests && this.#requested.size > 0) this.#findStandIn();
  }
  /** While the first datacenter is down, a repair makes the others equal. */
  #findStandIn(): void {
    const { replicaSet: { remote }, node } = this.#replica;
    const up = remote.filter(({ peer }) => !node.isDown(peer));
    if (up.length === 0 || up.some(({ datacenter }) => datacenter === FIRST_DATACENTER)) return;
    this.#hasNewRequests = false;
    node.onMayDiffer("keys have conflicts while the first datacenter is down");
  }
  /** Settles keys without the usual pauses. Returns true, and does nothing, if none is left. */
  hurry(): boolean {
    const pending = this.#due.size + this.#requested.size + this.#received.size;
    if (pending === 0 && !this.#isCopying && this.#unsearched <= this.#replica.log.oldest) return true;
    for (const name of this.#due.keys()) this.#due.set(name, 0);
    this.tick();
    return false;
  }
  /** Repeats unanswered requests that the first datacenter has received: it can lose them in a takeover. */
  #remind(): void {
    const { datacenters: { streams }, node: { now } } = this.#replica;
    for (const [name, { id, time }] of this.#requested) {
      if (now - time < REMINDER || !streams.receivedFrom(FIRST_DATACENTER).has(id)) break;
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
        if (!isRefused) return this.#log([], values);
        // The datastore has no room now.
        for (const name of values.flatMap(namesOf)) this.settle(name);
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
    this.#hasNewRequests = true;
    const request = {
      bytes: bytes.slice(start, end),
      database,
      keys: [key],
      elements: [SNAPSHOT_REQUEST],
      readsOtherKeys: false,
    };
    this.#log([{ ...request, kind: EffectKind.Exact }], []);
  }
  #settle(): void {
    const { datastore, log, node: { now } } = this.#replica;
    for (const [name, time] of this.#notBefore) if (time <= now) this.#notBefore.delete(name);
    // Values may include entries that only a full epoch can confirm.
    if (this.#due.size === 0 || this.#isCopying || log.epoch.isDegraded) return;
    // The keys stay due until the other datacenters have been upgraded.
    if (!this.#replica.datacenters.streams.takeSnapshots) return;
    const names: string[] = [];
    for (const [name, time] of this.#due) {
      if (time <= now && names.push(name) === KEYS_AT_ONCE) break;
    }
    if (names.length === 0) return;
    for (const name of names) this.#due.delete(name);
    if (!this.#settles) return names.forEach((name) => this.#request(name));
    this.#isCopying = true;
    const { epoch } = log.epoch;
    datastore.copyKeys(
      names.map(toKeyName),
      new Copying((values) => {
        if (!this.#replica.isPrimary || log.epoch.epoch !== epoch) return;
        this.#isCopying = false;
        for (const value of values) {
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

function textOf({ epoch, position }: EntryId): string {
  return `${epoch}:${position}`;
}
function versionOf({ elements }: Effect): VersionVector {
  return new VersionVector(elements.map((text) => {
    const [epoch, position] = text.split(":").map(Number);
    return { epoch: epoch!, position: position! };
  }));
}
