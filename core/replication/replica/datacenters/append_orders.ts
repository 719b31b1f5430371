/**
 * Decides whether a position in a stream means the same here as in another datacenter. With one producing datacenter it
 * always does. With several, an entry that arrives late gets a new ID, so the entries before an ID can differ:
 *
 *     dc1    a at 5, then b at 10               its group must not advance to 10, because no consumer got a
 *     dc2    b at 10, then a at 10-1            a consumer reads b, and its group advances to 10
 *
 * The order is the same again once the datacenters have logged their adoption of a snapshot that lacks the entries of
 * at most one of them. Until then, a group doesn't follow the reads of other datacenters, so each value skips nothing,
 * whichever wins.
 *
 * To keep that rare, a datacenter refuses additions once it knows that another one is adding entries. So two add entries
 * only until they hear of each other.
 *
 * Like the index that it belongs to, this is a cache of the log.
 */
import { EffectKind, type EntryId, isSnapshot } from "../../../effects/effect.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import type { PartCodec } from "../../../effects/parts.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import { toKeyName } from "../../log/entry_log.ts";
import { TIMESTAMPS_PER_MS, wallTimeOf } from "../../log/hybrid_clock.ts";
import { isNewer, type KeyChanges, NEVER, newer, type Time, timeOf } from "../../log/key_changes.ts";
import { namesOf } from "../../log/merge.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import { versionOf, type VersionVector } from "../../log/version_vector.ts";
import type { KeyIndex } from "./key_index.ts";
import { adoptedIn, isRequest } from "../../log/ranks.ts";

const SNAPSHOTS_MAX = 8;
/** A datacenter stays a stream's producer for this long after its last addition. */
export const PRODUCER_MS = 5000;

interface Snapshot {
  readonly id: EntryId;
  readonly version: VersionVector;
  /** By datacenter, since which timestamp its value has the snapshot's order. */
  readonly heldSince: Map<number, number>;
}
export interface Append {
  readonly id: EntryId;
  readonly time: Time;
  readonly seenBy: boolean[];
}

export class AppendOrder {
  /** The log position up to which it has the key's entries. */
  end = 0;
  readonly #name: string;
  readonly #codec: PartCodec | undefined;
  /** The last append of each datacenter. */
  readonly #appends = new Map<number, Append>();
  /** The datacenters that have appended to the value, or replaced it. */
  readonly #sources = new Set<number>();
  /** The snapshots that decide the order, oldest first. */
  #snapshots: Snapshot[] = [];

  constructor(name: string, codec: PartCodec | undefined) {
    this.#name = name;
    this.#codec = codec;
  }

  /** Records an entry. It may be recorded again. */
  add(entry: Entry): void {
    this.addChanges(entry);
    this.addSnapshots(entry);
  }
  /** Entries may come in any order. */
  addChanges(entry: Entry): void {
    const [{ id }, datacenter, time] = [entry, datacenterOf(entry.id.epoch), timeOf(entry)];
    for (const effect of entry.effects) {
      if (isSnapshot(effect) || !namesOf(effect).includes(this.#name)) continue;
      if (this.#codec?.roleOf?.(effect) === "append") {
        this.#sources.add(datacenter);
        if (!this.hasAppendAfter(entry)) this.#appends.set(datacenter, { id, time, seenBy: [] });
        this.#snapshots = this.#snapshots.filter((other) => this.#decides(other));
        return;
      }
      if (effect.kind === EffectKind.Overwrite || effect.readsOtherKeys) this.#sources.add(datacenter);
    }
  }
  /** True if this entry or a later one of its datacenter has added to the stream. */
  hasAppendAfter(entry: Pick<Entry, "id" | "timestamp">): boolean {
    const last = this.#appends.get(datacenterOf(entry.id.epoch));
    return last !== undefined && !isNewer(timeOf(entry), last.time);
  }
  /** Entries must come in the order of the log. */
  addSnapshots({ id, timestamp, effects }: Entry): void {
    const datacenter = datacenterOf(id.epoch);
    for (const effect of effects) {
      if (!isSnapshot(effect) || !namesOf(effect).includes(this.#name)) continue;
      const adopted = adoptedIn(effect);
      if (adopted !== undefined) this.#addAdoption(adopted, datacenter, timestamp);
      else if (!isRequest(effect)) {
        this.#addSnapshot({ id, version: versionOf(effect), heldSince: new Map([[datacenter, timestamp]]) });
      }
    }
  }
  #addSnapshot(snapshot: Snapshot): void {
    if (this.#find(snapshot.id) !== undefined || !this.#decides(snapshot)) return;
    this.#snapshots[Math.min(this.#snapshots.length, SNAPSHOTS_MAX - 1)] = snapshot;
  }
  #find({ epoch, position }: EntryId): Snapshot | undefined {
    return this.#snapshots.find(({ id }) => id.epoch === epoch && id.position === position);
  }
  /** The datacenter now has the order of that snapshot, and of those that its sender had. */
  #addAdoption(id: EntryId, datacenter: number, timestamp: number): void {
    const adopted = this.#find(id);
    for (const snapshot of this.#snapshots) {
      const { heldSince } = snapshot;
      const isHeld = snapshot === adopted ||
        (adopted?.version.has(snapshot.id) === true && heldSince.has(datacenterOf(id.epoch)));
      if (!isHeld) heldSince.delete(datacenter);
      else if (!heldSince.has(datacenter)) heldSince.set(datacenter, timestamp);
    }
  }
  #decides({ version }: Snapshot): boolean {
    return this.#appends.values().filter(({ id }) => !version.has(id)).toArray().length <= 1;
  }

  /** True if the entry's datacenter had this append. `isKnown` can miss that, so its answers are remembered. */
  wasSeen(append: Append, { id }: Entry, isKnown: (id: EntryId) => boolean): boolean {
    return append.seenBy[datacenterOf(id.epoch)] ||= isKnown(append.id);
  }

  /** True if the key may have entries that don't come from `datacenter`. */
  hasOtherSource(datacenter: number): boolean {
    return this.#sources.size > (this.#sources.has(datacenter) ? 1 : 0);
  }
  /**
   * True if another datacenter has added an entry after the wall time `since`. Of two that have added entries at about the same time,
   * the first in the order of their numbers counts as the producer.
   */
  hasOtherProducer(datacenter: number, since: number): boolean {
    const own = this.#appends.get(datacenter)?.time.timestamp ?? -Infinity;
    return this.#appends.entries().some(([other, { time: { timestamp } }]) => {
      const yields = other > datacenter && own > timestamp - PRODUCER_MS * TIMESTAMPS_PER_MS;
      return other !== datacenter && wallTimeOf(timestamp) > since && !yields;
    });
  }
  /** The last append of each other datacenter. */
  appendsOfOthers(datacenter: number): Append[] {
    return [...this.#appends].flatMap(([other, append]) => other === datacenter ? [] : append);
  }
  /** True if the entry's datacenter had the entries in the order that they have in `datacenter`. */
  isSharedBy({ id, timestamp }: Entry, datacenter: number): boolean {
    return this.#appends.size <= 1 ||
      this.#snapshots.some(({ heldSince }) =>
        heldSince.has(datacenter) && timestamp > (heldSince.get(datacenterOf(id.epoch)) ?? Infinity)
      );
  }
}

export class AppendOrders {
  readonly #orders = new WeakMap<KeyChanges, AppendOrder>();

  constructor(
    readonly log: StoredLog,
    readonly index: KeyIndex,
    readonly codec: PartCodec | undefined,
  ) {}

  /** Adds an entry that isn't logged yet to the key's order, if it has one. */
  add(name: string, entry: Entry): void {
    this.find(name)?.add(entry);
  }
  /** Undefined unless the key is a stream that another datacenter has recently changed. */
  find(name: string): AppendOrder | undefined {
    const changes = this.index.pinned(name);
    return changes && this.#orders.get(changes);
  }
  /** True if another datacenter has added to the key's current value within `PRODUCER_MS`. */
  hasOtherProducer(name: string, datacenter: number, wallMs: number): boolean {
    if (this.find(name) === undefined) return false;
    const { index } = this;
    if (!index.isBehind) index.advance();
    const replaced = newer(index.get(name)?.overwritten ?? NEVER, index.flushes.of(toKeyName(name).database));
    const since = Math.max(wallTimeOf(replaced.timestamp), wallMs - PRODUCER_MS);
    return this.find(name)?.hasOtherProducer(datacenter, since) === true;
  }
  /** Returns the order of a key's logged entries, and of the entries `unlogged`. */
  of(name: string, unlogged: readonly Entry[] = []): AppendOrder {
    const { log } = this;
    const changes = this.index.pin(name);
    const known = this.#orders.get(changes);
    const order = known ?? new AppendOrder(name, this.codec);
    const after = Math.max(order.end, log.oldest);
    // Only a datacenter's last addition matters, so a busy stream's entries needn't be read.
    for (const position of changes.changesAfter(after).reverse()) {
      if (!order.hasAppendAfter(log.headAt(position))) order.addChanges(log.at(position));
    }
    for (const position of changes.snapshotsAfter(after)) order.addSnapshots(log.at(position));
    order.end = this.index.end;
    if (known !== undefined) return order;
    for (const entry of unlogged) order.add(entry);
    this.#orders.set(changes, order);
    return order;
  }
}
