/**
 * Stores the `KeyChanges` of key_index.ts. Such an object takes about 1 KB of heap, and a backlog can have millions of
 * keys. So most keys only have a *chain* of small records outside the heap, one for each update of the object, which
 * is built from them on demand.
 *
 *     name table    key -> its chain's length and last record
 *     record        timestamp (8 bytes) | value (8) | previous record (4) | step (1) | source (3)
 *
 * A key whose chain would be about as large as the object is *pinned*: its object stays, and its chain ends.
 * Either way, `get` returns what the same updates would have made of a single object.
 */
import { assert } from "../../../lib/assert.ts";
import { EffectKind } from "../../../effects/effect.ts";
import { type Expiration, KeyChanges, newer, type Time } from "../../log/key_changes.ts";
import { NameTable, NO_RECORD } from "../../log/name_table.ts";

/** A key is pinned instead of getting more records than this. */
export const CHAIN_MAX = 32;
/** `trim` drops the objects of unpinned keys once there are this many. */
const BUILT_MAX = 1024;

const RECORD_BYTES = 24;
const PAGE_BITS = 10;
const PAGE_MASK = 2 ** PAGE_BITS - 1;
const Offset = { timestamp: 0, value: 8, previous: 16, tag: 20 } as const;
const STEP_BITS = 8;
const STEP_MASK = 2 ** STEP_BITS - 1;
const SOURCES_MAX = 2 ** (32 - STEP_BITS);
/** The name table's field is `last record * LENGTHS + length`. */
const LENGTHS = 64;
const PINNED = LENGTHS - 1;

/** What a record does. The steps below `Expiry` are changes: an `EffectKind` plus `Flag`s, at the position `value`. */
const Step = {
  /** `value` is the expiry time. */
  Expiry: 64,
  /** `value` is the position. */
  Snapshot: 65,
  Mixed: 66,
  Condition: 67,
  /** `value` is the position in the entry's ID. One more is added if it is this datacenter's own, two if certain. */
  Expiration: 68,
  /** `value` is an element of one of `knownOf`, whose index is added. The datacenter takes the timestamp's place. */
  Known: 72,
  /** `value` is the position. */
  Mention: 75,
} as const;
const KIND_MASK = 7;
export const Flag = {
  None: 0,
  /** See `continuesKey`. */
  Continues: 8,
  /** The change is an overwrite that deletes its key. */
  Deletes: 16,
  /** The key has no expiry time afterwards. */
  EndsExpiry: 32,
} as const;

/** The part that many records share. There are few epochs, and few sums. */
interface Source {
  readonly epoch: number;
  readonly sum: string;
}
const NO_TIME: Time = { timestamp: 0, epoch: 0 };

/** A `key` is the number that `find` or `findName` has returned. */
export class ChangeChains {
  /** The number of records, including those of pinned keys. */
  recordCount = 0;
  readonly #names = new NameTable(1);
  readonly #pages: DataView[] = [];
  readonly #sources: Source[] = [];
  /** The indexes in `#sources`, by epoch and sum. */
  readonly #sourceIndexes = new Map<number, Map<string, number>>();
  readonly #pinned = new Map<number, KeyChanges>();
  readonly #built = new Map<number, KeyChanges>();

  get keyCount(): number {
    return this.#names.size;
  }
  /** The number of `KeyChanges` in the heap. */
  get objectCount(): number {
    return this.#pinned.size + this.#built.size;
  }
  /** The memory outside the heap. */
  get bytes(): number {
    return this.#names.bytes + this.recordCount * RECORD_BYTES;
  }

  // ---- Lookups
  /** Returns `NO_RECORD` for a missing key, unless it `adds` it. */
  find(database: number, bytes: Uint8Array, start: number, end: number, adds: boolean): number {
    return checked(this.#names.find(database, bytes, start, end, adds), adds);
  }
  findName(name: string, adds: boolean): number {
    return checked(this.#names.findName(name, adds), adds);
  }
  nameOf(key: number): string {
    return this.#names.nameOf(key);
  }
  /** The object is valid until the next `trim`. Callers may only change its caches for conflict checks. */
  get(key: number): KeyChanges {
    let changes = this.#pinned.get(key) ?? this.#built.get(key);
    if (changes !== undefined) return changes;
    this.#built.set(key, changes = new KeyChanges());
    const chain = this.#names.get(key, 0);
    this.#replay(changes, Math.floor(chain / LENGTHS), chain % LENGTHS);
    return changes;
  }
  /** Like `get`, but the object stays valid. */
  pin(key: number): KeyChanges {
    const changes = this.get(key);
    this.#built.delete(key);
    this.#pinned.set(key, changes);
    this.#names.set(key, 0, PINNED);
    return changes;
  }
  /** Returns the key's object if it is pinned. */
  pinned(key: number): KeyChanges | undefined {
    return this.#pinned.get(key);
  }
  /** Drops the objects that can be built again, if there are many. */
  trim(): void {
    if (this.#built.size < BUILT_MAX) return;
    for (const [key, changes] of this.#built) {
      for (let index = 0; index < 3; index++) {
        // Positions that are added later are beyond what is known now.
        if (positionsOf(changes, index).length === 0) continue;
        knownOf(changes, index).forEach((end, datacenter) => this.#saveKnown(key, Step.Known + index, datacenter, end));
      }
    }
    this.#built.clear();
  }
  #saveKnown(key: number, step: number, datacenter: number, end: number): void {
    const chain = this.#names.get(key, 0);
    if (chain === PINNED) return;
    for (let record = Math.floor(chain / LENGTHS), left = chain % LENGTHS; left > 0; left--) {
      const page = this.#pages[record >>> PAGE_BITS]!;
      const offset = offsetOf(record);
      const isSame = (page.getUint32(offset + Offset.tag, true) & STEP_MASK) === step &&
        page.getFloat64(offset + Offset.timestamp, true) === datacenter;
      if (isSame) return page.setFloat64(offset + Offset.value, end, true);
      record = page.getUint32(offset + Offset.previous, true);
    }
    this.#update(key, step, { timestamp: datacenter, epoch: 0 }, end);
  }

  // ---- Updates
  /** See `KeyChanges.add`. `flags` is a sum of `Flag`s. Returns the key's object if it has one. */
  add(
    key: number,
    kind: EffectKind,
    flags: number,
    sum: string,
    time: Time,
    position: number,
    after: number,
  ): KeyChanges | undefined {
    return this.#update(key, kind | flags, time, position, sum, after);
  }
  setExpiry(key: number, expiresAt: number, time: Time): void {
    this.#update(key, Step.Expiry, time, expiresAt);
  }
  addSnapshot(key: number, position: number, after: number): void {
    this.#update(key, Step.Snapshot, NO_TIME, position, "", after);
  }
  setConditioned(key: number, time: Time): void {
    this.#update(key, Step.Condition, time, 0);
  }
  /** See `KeyChanges.addMention`. */
  addMention(key: number, read: Time | undefined, position: number, after: number): void {
    this.#update(key, Step.Mention, read ?? NO_TIME, position, "", after);
  }
  /** Raises `KeyChanges.mixedAt`. */
  setMixed(key: number, timestamp: number): void {
    this.#update(key, Step.Mixed, NO_TIME, timestamp);
  }
  expire(key: number, { id, time, isCertain }: Expiration, isOwn: boolean): void {
    assert(id.epoch === time.epoch, "an expiration has the time of its entry");
    this.#update(key, Step.Expiration + (isOwn ? 1 : 0) + (isCertain ? 2 : 0), time, id.position);
  }
  #update(key: number, step: number, time: Time, value: number, sum = "", after = 0): KeyChanges | undefined {
    const chain = this.#names.get(key, 0);
    const length = chain % LENGTHS;
    const changes = length === PINNED
      ? this.#pinned.get(key)
      : length === CHAIN_MAX
      ? this.pin(key)
      : this.#built.get(key);
    if (changes !== undefined) apply(changes, step, time, value, sum, after);
    if (length >= CHAIN_MAX) return changes;
    const record = this.recordCount++;
    const page = this.#pages[record >>> PAGE_BITS] ??= new DataView(new ArrayBuffer(RECORD_BYTES << PAGE_BITS));
    const offset = offsetOf(record);
    page.setFloat64(offset + Offset.timestamp, time.timestamp, true);
    page.setFloat64(offset + Offset.value, value, true);
    page.setUint32(offset + Offset.previous, Math.floor(chain / LENGTHS), true);
    page.setUint32(offset + Offset.tag, (this.#sourceOf(time.epoch, sum) << STEP_BITS) | step, true);
    this.#names.set(key, 0, record * LENGTHS + length + 1);
    return changes;
  }
  #sourceOf(epoch: number, sum: string): number {
    let indexes = this.#sourceIndexes.get(epoch);
    if (indexes === undefined) this.#sourceIndexes.set(epoch, indexes = new Map());
    let index = indexes.get(sum);
    if (index === undefined) indexes.set(sum, index = this.#sources.push({ epoch, sum }) - 1);
    assert(index < SOURCES_MAX, "the index has few epochs and sums");
    return index;
  }
  /** Applies the `length` records that end with `record`, oldest first. */
  #replay(changes: KeyChanges, record: number, length: number): void {
    if (length === 0) return;
    const page = this.#pages[record >>> PAGE_BITS]!;
    const offset = offsetOf(record);
    this.#replay(changes, page.getUint32(offset + Offset.previous, true), length - 1);
    const tag = page.getUint32(offset + Offset.tag, true);
    const { epoch, sum } = this.#sources[tag >>> STEP_BITS]!;
    const time = { timestamp: page.getFloat64(offset + Offset.timestamp, true), epoch };
    apply(changes, tag & STEP_MASK, time, page.getFloat64(offset + Offset.value, true), sum, 0);
  }
}

function apply(changes: KeyChanges, step: number, time: Time, value: number, sum: string, after: number): void {
  if (step < Step.Expiry) {
    const kind = (step & KIND_MASK) as EffectKind;
    changes.add(kind, sum, time, value, after, (step & Flag.Continues) !== 0);
    if (kind === EffectKind.Overwrite) changes.setOverwrite((step & Flag.Deletes) !== 0, time);
    if ((step & Flag.EndsExpiry) !== 0) changes.expiresAt = 0;
  } else if (step === Step.Expiry) changes.setExpiry(value, time);
  else if (step === Step.Snapshot) changes.addSnapshot(value, after);
  else if (step === Step.Mixed) changes.mixedAt = Math.max(changes.mixedAt, value);
  else if (step === Step.Condition) changes.conditioned = newer(changes.conditioned, time);
  else if (step === Step.Mention) changes.addMention(time, value, after);
  else if (step < Step.Known) {
    const id = { epoch: time.epoch, position: value };
    changes.expire({ id, time, isCertain: (step & 2) !== 0 }, (step & 1) !== 0);
  } else knownOf(changes, step - Step.Known)[time.timestamp] = value;
}
function positionsOf(changes: KeyChanges, index: number): readonly number[] {
  return index === 0 ? changes.overwrites : index === 1 ? changes.sums : changes.ordered;
}
function knownOf(changes: KeyChanges, index: number): number[] {
  return index === 0 ? changes.knownOverwrites : index === 1 ? changes.knownSums : changes.knownOrdered;
}
function offsetOf(record: number): number {
  return (record & PAGE_MASK) * RECORD_BYTES;
}
function checked(key: number, adds: boolean): number {
  assert(!adds || key !== NO_RECORD, "the names of the indexed keys fit into a table");
  return key;
}
