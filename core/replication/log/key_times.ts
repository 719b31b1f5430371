/**
 * What a log remembers of each key once it has lost entries that another datacenter is missing: when the key was last
 * overwritten or deleted, and whether this datacenter changed it. A resync sends the changed keys, and the times decide
 * whose value wins (replica/datacenters/copied_keys.ts).
 *
 * The table describes the entries up to `end`, and is complete for those after `after`. Of earlier entries, it knows
 * only that none is newer than `forgottenAt`. So a recorded time is never too late, but may be too early. A table that
 * has run out of memory *skips* new keys from then on, and stays exact for those that it has.
 *
 * Records merge in any order, and any number of times. So a table can be stored and sent in *parts* while it changes:
 * the parts describe at least the entries that the table had when the first one was written.
 */
import { FIXED_BYTES, readFixed } from "../../lib/binary_codec.ts";
import type { ByteWriter } from "../../lib/bytes.ts";
import { isAtNote } from "../../effects/conditions.ts";
import { type Effect, EffectKind, type EntryId, EVICTED, marksExpired } from "../../effects/effect.ts";
import { EffectList } from "../../effects/effect_list.ts";
import {
  addEffects,
  addOperations,
  EntryFlags,
  epochOf,
  hasFlag,
  positionOf,
  timestampOf,
} from "../../effects/entry_codec.ts";
import type { Flush, TimesHead } from "../messages/times_parts.ts";
import { isNewer } from "./key_changes.ts";
import { NameTable, NO_RECORD, type TableMemory } from "./name_table.ts";

/** Identifies an entry, and orders it among those of all datacenters. */
export interface Stamp extends EntryId {
  readonly timestamp: number;
}
export const NO_STAMP: Stamp = { timestamp: 0, epoch: 0, position: 0 };

/** The newest of `flushes` that has emptied the database of the key `database:key`, or `NO_STAMP`. */
export function flushOf(flushes: readonly Flush[], name: string): Stamp {
  let last = NO_STAMP;
  for (const flush of flushes) {
    if ((flush.database === undefined || flush.database === parseInt(name)) && isNewer(flush, last)) last = flush;
  }
  return last;
}
/** Returns the last flush of each database. */
export function withFlush(flushes: readonly Flush[], added: Flush): readonly Flush[] {
  const old = flushes.find(({ database }) => database === added.database);
  return old !== undefined && !isNewer(added, old) ? flushes : [...flushes.filter((other) => other !== old), added];
}

/** Positions are those of this log, and 0 stands for none. */
export interface KeyRecord {
  /** The newest overwrite or deletion, by any datacenter. */
  readonly overwrite: Stamp;
  /** The timestamp of the newest change of any kind. */
  readonly changedAt: number;
  /** Writes whose entries were lost in a crash may have changed the key until this timestamp. */
  readonly uncertainAt: number;
  /** The positions of this datacenter's first and last change. */
  readonly firstOwn: number;
  readonly lastOwn: number;
  /** The positions of this datacenter's last snapshot, and of its last request for one. */
  readonly settled: number;
  readonly requested: number;
}
/** The order of a record's fields in files and messages. */
const Field = {
  timestamp: 0,
  epoch: 1,
  position: 2,
  changedAt: 3,
  uncertainAt: 4,
  firstOwn: 5,
  lastOwn: 6,
  settled: 7,
  requested: 8,
} as const;
const FIELD_COUNT = 9;

const STAMP_PREFIX = "@";
/** The first element of an effect that requests a snapshot. merge.ts can't be imported, because it needs the log. */
const REQUEST = "?";

/** Marks the value from a resync with the overwrite on which it is based, so that the log keeps that time. */
export function withStamp(copy: Effect, { timestamp, epoch, position }: Stamp): Effect {
  return timestamp === 0 ? copy : { ...copy, elements: [`${STAMP_PREFIX}${timestamp} ${epoch} ${position}`] };
}
function stampOf({ kind, firstElement }: EffectList): Stamp | undefined {
  if (kind !== EffectKind.Overwrite || !firstElement.startsWith(STAMP_PREFIX)) return undefined;
  const [timestamp, epoch, position] = firstElement.slice(STAMP_PREFIX.length).split(" ").map(Number);
  return { timestamp: timestamp!, epoch: epoch!, position: position! };
}

export class KeyTimes implements TimesHead {
  after: number;
  end: number;
  forgottenAt: number;
  lastId: EntryId = NO_STAMP;
  skippedEnd = 0;
  skippedAt = 0;
  flushes: readonly Flush[] = [];
  flushed = 0;
  hasRequests = false;
  readonly #table: NameTable;
  /** The records that have changed since `takeChanged` returned them. Undefined unless the table is stored. */
  readonly #changed: number[] | undefined;
  readonly #effects = new EffectList();

  /** Begins after the entry at `after`. No entry up to there is newer than `timestamp`. */
  constructor(after = 0, timestamp = 0, memory?: TableMemory, isStored = false) {
    this.after = this.end = after;
    this.forgottenAt = timestamp;
    this.#table = new NameTable(FIELD_COUNT, memory);
    this.#changed = isStored ? [] : undefined;
  }
  /** To be called when the table isn't continued any more. */
  release(): void {
    this.#table.release();
  }
  /** The number of keys. */
  get size(): number {
    return this.#table.size;
  }
  get bytes(): number {
    return this.#table.bytes;
  }
  get isEmpty(): boolean {
    return this.size + this.flushes.length + this.skippedEnd === 0;
  }
  /** The table has every key that an entry after this position names. */
  get namesAfter(): number {
    return Math.max(this.after, this.skippedEnd);
  }
  get head(): TimesHead {
    const { after, end, forgottenAt, lastId, skippedEnd, skippedAt, flushes, flushed, hasRequests } = this;
    return { after, end, forgottenAt, lastId, skippedEnd, skippedAt, flushes, flushed, hasRequests };
  }

  /** Skips the entries up to `position`, of which none is newer than `timestamp`. */
  skipTo(position: number, timestamp: number): void {
    this.end = Math.max(this.end, position);
    this.#forget(position, timestamp);
  }
  #forget(position: number, timestamp: number): void {
    this.after = Math.max(this.after, position);
    this.forgottenAt = Math.max(this.forgottenAt, timestamp);
  }
  #skip(position: number, timestamp: number): void {
    this.skippedEnd = Math.max(this.skippedEnd, position);
    this.skippedAt = Math.max(this.skippedAt, timestamp);
  }

  // ---- Entries
  /** Adds the next entry of the log, which is borrowed. */
  add(bytes: Uint8Array, offset: number, isOwn: boolean, position: number = this.end + 1): void {
    const timestamp = timestampOf(bytes, offset);
    const stamp = { timestamp, epoch: epochOf(bytes, offset), position: positionOf(bytes, offset) };
    this.lastId = stamp;
    this.end = position;
    if (hasFlag(bytes, offset, EntryFlags.Incomplete)) this.#forget(position, timestamp);
    const effects = this.#effects;
    effects.borrow(bytes);
    addEffects(bytes, offset, effects);
    if (effects.isEmpty) this.addCopies(bytes, offset);
    else {
      // An overwrite with a condition can still fail, so it counts as any other change.
      let hasCondition = false;
      for (effects.rewind(); effects.next();) {
        this.#addEffect(effects, stamp, isOwn, hasCondition ||= isAtNote(effects));
      }
    }
  }
  /** Adds only the values that an entry has adopted in a resync. Such an entry has no effects. */
  addCopies(bytes: Uint8Array, offset: number): void {
    const operations = this.#effects;
    operations.borrow(bytes);
    addEffects(bytes, offset, operations);
    if (!operations.isEmpty) return;
    addOperations(bytes, offset, operations);
    for (operations.rewind(); operations.next();) {
      const stamp = operations.hasElements ? stampOf(operations) : undefined;
      if (stamp !== undefined) this.#update(operations, stamp, (record) => this.#addChange(record, stamp, true));
    }
  }
  #addEffect(effect: EffectList, stamp: Stamp, isOwn: boolean, hasCondition: boolean): void {
    const { kind, hasElements } = effect;
    if (!effect.hasKeys && kind === EffectKind.Overwrite) {
      const database = hasElements ? Number(effect.firstElement) : undefined;
      this.flushes = withFlush(this.flushes, { ...stamp, database });
      if (isOwn) this.flushed = this.end;
      return;
    }
    // SWAPDB changes keys that the table doesn't have.
    if (!effect.hasKeys) return void (isOwn && this.#forget(this.end, stamp.timestamp));
    if (hasElements && marksExpired(kind, effect.firstElement)) return;
    if (kind === EffectKind.Exact && hasElements) {
      if (!isOwn || effect.firstElement === EVICTED) return;
      const field = effect.firstElement === REQUEST ? Field.requested : Field.settled;
      this.hasRequests ||= field === Field.requested;
      return this.#update(effect, stamp, (record) => this.#raise(record, field, this.end));
    }
    // An `Exact` effect without a command names a key that a lost entry may have changed.
    if (kind === EffectKind.Exact && effect.start < effect.end) return;
    this.#update(effect, stamp, (record) => {
      this.#addChange(record, stamp, kind === EffectKind.Overwrite && !hasCondition);
      if (kind === EffectKind.Exact) this.#raise(record, Field.uncertainAt, stamp.timestamp);
      if (isOwn) this.#addOwn(record, this.end, this.end);
    });
  }
  #update(effect: EffectList, { timestamp }: Stamp, change: (record: number) => void): void {
    effect.forEachKey((database, bytes, start, end) => {
      const record = this.#table.find(database, bytes, start, end, this.skippedEnd === 0);
      if (record === NO_RECORD) return this.#skip(this.end, timestamp);
      this.#touch(record);
      change(record);
    });
  }
  #touch(record: number): void {
    if (this.#changed !== undefined && this.#table.mark(record, true)) this.#changed.push(record);
  }
  #raise(record: number, field: number, value: number): void {
    if (value > this.#table.get(record, field)) this.#table.set(record, field, value);
  }
  #addChange(record: number, stamp: Stamp, isOverwrite: boolean): void {
    this.#raise(record, Field.changedAt, stamp.timestamp);
    if (!isOverwrite || !isNewer(stamp, this.#overwriteOf(record))) return;
    this.#table.set(record, Field.timestamp, stamp.timestamp);
    this.#table.set(record, Field.epoch, stamp.epoch);
    this.#table.set(record, Field.position, stamp.position);
  }
  #addOwn(record: number, first: number, last: number): void {
    if (first < (this.#table.get(record, Field.firstOwn) || Infinity)) this.#table.set(record, Field.firstOwn, first);
    this.#raise(record, Field.lastOwn, last);
  }

  // ---- Keys, as `database:key`
  get(name: string): KeyRecord | undefined {
    const record = this.#table.findName(name);
    return record === NO_RECORD ? undefined : this.#recordAt(record);
  }
  /** The key's last overwrite, deletion or flush. */
  overwriteOf(name: string): Stamp {
    const record = this.#table.findName(name);
    const [own, flush] = [record === NO_RECORD ? NO_STAMP : this.#overwriteOf(record), flushOf(this.flushes, name)];
    return isNewer(flush, own) ? flush : own;
  }
  /** Yields once for each key: its name if it passes `test`, and otherwise undefined. The table may grow meanwhile. */
  *walk(test: (record: KeyRecord) => boolean): Generator<string | undefined, void> {
    const table = this.#table;
    for (let record = table.next(NO_RECORD); record !== NO_RECORD; record = table.next(record)) {
      yield test(this.#recordAt(record)) ? table.nameOf(record) : undefined;
    }
  }
  /** Like `walk`, all at once. */
  names(test: (record: KeyRecord) => boolean): Set<string> {
    return new Set(this.walk(test).filter((name) => name !== undefined));
  }
  #overwriteOf(record: number): Stamp {
    const table = this.#table;
    return {
      timestamp: table.get(record, Field.timestamp),
      epoch: table.get(record, Field.epoch),
      position: table.get(record, Field.position),
    };
  }
  #recordAt(record: number): KeyRecord {
    const table = this.#table;
    return {
      overwrite: this.#overwriteOf(record),
      changedAt: table.get(record, Field.changedAt),
      uncertainAt: table.get(record, Field.uncertainAt),
      firstOwn: table.get(record, Field.firstOwn),
      lastOwn: table.get(record, Field.lastOwn),
      settled: table.get(record, Field.settled),
      requested: table.get(record, Field.requested),
    };
  }

  // ---- Parts
  /** Returns a function that writes the next records, until `out` has about `bytesMax`. It returns false at the end. */
  reader(): (out: ByteWriter, bytesMax: number) => boolean {
    const table = this.#table;
    let last = NO_RECORD;
    return (out, bytesMax) => {
      for (let record = table.next(last); record !== NO_RECORD; record = table.next(last = record)) {
        if (out.length >= bytesMax) return true;
        table.write(record, out);
      }
      return false;
    };
  }
  /** Writes changed records, until `out` has about `bytesMax`. Returns them, for `keepChanged` if they aren't stored. */
  takeChanged(out: ByteWriter, bytesMax: number): number[] {
    const taken: number[] = [];
    while (this.changedCount > 0 && out.length < bytesMax) {
      const record = this.#changed!.pop()!;
      this.#table.mark(record, false);
      this.#table.write(record, out);
      taken.push(record);
    }
    return taken;
  }
  keepChanged(records: readonly number[]): void {
    for (const record of records) this.#touch(record);
  }
  get changedCount(): number {
    return this.#changed?.length ?? 0;
  }
  /** Merges the records of a table that describes this log up to `end`. Throws `BinaryError`. */
  merge(records: Uint8Array, end: number, areStored = false): void {
    this.#table.read(records, () => this.skippedEnd === 0, (record, offset) => {
      const field = (index: number) => readFixed(records, offset + index * FIXED_BYTES);
      if (record === NO_RECORD) return this.#skip(Math.max(1, end), field(Field.changedAt));
      if (!areStored) this.#touch(record);
      const overwrite = {
        timestamp: field(Field.timestamp),
        epoch: field(Field.epoch),
        position: field(Field.position),
      };
      this.#addChange(record, overwrite, true);
      if (field(Field.lastOwn) > 0) this.#addOwn(record, field(Field.firstOwn), field(Field.lastOwn));
      for (const index of MAXIMA) this.#raise(record, index, field(index));
    });
  }
  /** Becomes the table whose records have all been merged into this empty one. */
  restore(head: TimesHead): void {
    const { skippedEnd, skippedAt } = this;
    Object.assign(this, head);
    this.#skip(skippedEnd, skippedAt);
  }
  /** Extends the table backwards, once it has merged all records of the primary's table. */
  extend(head: TimesHead): void {
    this.flushes = head.flushes.reduce(withFlush, this.flushes);
    this.flushed = Math.max(this.flushed, head.flushed);
    this.hasRequests ||= head.hasRequests;
    if (this.after > head.end || head.after > this.after) return;
    this.after = head.after;
    this.forgottenAt = head.forgottenAt;
    // A later entry may have added a key here that the primary has skipped.
    this.#forget(head.skippedEnd, head.skippedAt);
  }
}
const MAXIMA = [Field.changedAt, Field.uncertainAt, Field.settled, Field.requested];
