/**
 * What a log remembers of each key once it has lost entries that another datacenter is missing: when the key was last
 * overwritten or deleted, and whether this datacenter changed it. A resync sends the changed keys, and the times decide
 * whose value wins (replica/datacenters/copied_keys.ts).
 *
 * The table describes the entries up to `end`, and is complete for those after `after`. Of earlier entries, it knows
 * only that none is newer than `forgottenAt`. So a recorded time is never too late, but may be too early.
 */
import {
  BinaryReader,
  type Codec,
  FIXED_BYTES,
  integer,
  latin1,
  readFixed,
  writeFixed,
} from "../../lib/binary_codec.ts";
import { ByteWriter, decodeLatin1 } from "../../lib/bytes.ts";
import { type Effect, EffectKind, type EntryId, marksExpired } from "../../effects/effect.ts";
import { EffectList } from "../../effects/effect_list.ts";
import { addEffects, addOperations, epochOf, positionOf, timestampOf } from "../../effects/entry_codec.ts";
import { entryId } from "../../effects/log_codec.ts";

/** Identifies an entry, and orders it among those of all datacenters. */
export interface Stamp extends EntryId {
  readonly timestamp: number;
}
export const NO_STAMP: Stamp = { timestamp: 0, epoch: 0, position: 0 };

export function isLater(a: Omit<Stamp, "position">, b: Stamp): boolean {
  return a.timestamp > b.timestamp || (a.timestamp === b.timestamp && a.epoch > b.epoch);
}

/** Positions are those of this log, and 0 stands for none. */
export interface KeyRecord {
  /** The newest overwrite or deletion, by any datacenter. */
  overwrite: Stamp;
  /** The timestamp of the newest change of any kind. */
  changedAt: number;
  /** Writes whose entries were lost in a crash may have changed the key until this timestamp. */
  uncertainAt: number;
  /** The positions of this datacenter's first and last change. */
  firstOwn: number;
  lastOwn: number;
  /** The positions of this datacenter's last snapshot, and of its last request for one. */
  settled: number;
  requested: number;
  /** The position of the last entry that concerns the key. */
  last: number;
}

const NO_RECORD: KeyRecord = {
  overwrite: NO_STAMP,
  changedAt: 0,
  uncertainAt: 0,
  firstOwn: 0,
  lastOwn: 0,
  settled: 0,
  requested: 0,
  last: 0,
};

/** The maximum number of keys per replica set. */
export const KEY_TIMES_MAX = 200_000;
/** The fraction of a full table that is forgotten at once. */
const FORGOTTEN_PART = 1 / 8;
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

export class KeyTimes {
  after: number;
  end: number;
  forgottenAt: number;
  /** The id of the entry at `end`, which ties a stored table to its log. */
  lastId: EntryId = NO_STAMP;
  /** By `database:key`. */
  readonly records: Map<string, KeyRecord> = new Map();
  readonly #sizeMax: number;
  readonly #effects = new EffectList();

  /** Begins after the entry at `after`. No entry up to there is newer than `timestamp`. */
  constructor(after = 0, timestamp = 0, sizeMax = KEY_TIMES_MAX) {
    this.after = this.end = after;
    this.forgottenAt = timestamp;
    this.#sizeMax = sizeMax;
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

  /** Adds the next entry of the log, which is borrowed. */
  add(bytes: Uint8Array, offset: number, isOwn: boolean): void {
    const timestamp = timestampOf(bytes, offset);
    const stamp = { timestamp, epoch: epochOf(bytes, offset), position: positionOf(bytes, offset) };
    this.lastId = stamp;
    this.end++;
    const effects = this.#effects;
    effects.borrow(bytes);
    addEffects(bytes, offset, effects);
    if (effects.isEmpty) this.addCopies(bytes, offset);
    else for (effects.rewind(); effects.next();) this.#addEffect(effects, stamp, isOwn);
    if (this.records.size > this.#sizeMax) this.#forgetOldest();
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
      if (stamp !== undefined) this.#update(operations, (record) => addChange(record, stamp, true));
    }
  }
  #addEffect(effect: EffectList, stamp: Stamp, isOwn: boolean): void {
    const { kind, hasElements } = effect;
    // FLUSHALL and SWAPDB change keys that the table doesn't have.
    if (!effect.hasKeys) return void (isOwn && this.#forget(this.end, stamp.timestamp));
    if (hasElements && marksExpired(kind, effect.firstElement)) return;
    if (kind === EffectKind.Exact && hasElements) {
      const field = effect.firstElement === REQUEST ? "requested" : "settled";
      if (isOwn) this.#update(effect, (record) => record[field] = this.end);
      return;
    }
    // An `Exact` effect without a command names a key that a lost entry may have changed.
    if (kind === EffectKind.Exact && effect.start < effect.end) return;
    this.#update(effect, (record) => {
      addChange(record, stamp, kind === EffectKind.Overwrite);
      if (kind === EffectKind.Exact) record.uncertainAt = Math.max(record.uncertainAt, stamp.timestamp);
      if (isOwn) record.firstOwn ||= this.end;
      if (isOwn) record.lastOwn = this.end;
    });
  }
  #update(effect: EffectList, change: (record: KeyRecord) => void): void {
    effect.forEachKey((database, bytes, start, end) => {
      const name = `${database}:${decodeLatin1(bytes, start, end)}`;
      let record = this.records.get(name);
      if (record === undefined) {
        record = { ...NO_RECORD };
        this.records.set(name, record);
      }
      record.last = this.end;
      change(record);
    });
  }
  #forgetOldest(): void {
    const positions = Float64Array.from(this.records.values(), ({ last }) => last).sort();
    const limit = positions[positions.length - Math.ceil(this.#sizeMax * (1 - FORGOTTEN_PART)) - 1]!;
    for (const [name, { last, changedAt }] of this.records) {
      if (last > limit) continue;
      this.records.delete(name);
      this.#forget(last, changedAt);
    }
  }

  /** The known keys that this datacenter has changed or settled after `position`. */
  namesAfter(position: number, field: "lastOwn" | "settled"): Set<string> {
    const names = new Set<string>();
    for (const [name, record] of this.records) if (record[field] > position) names.add(name);
    return names;
  }
  encode(): Uint8Array {
    const out = new ByteWriter();
    keyTimes.write(this, out);
    return out.bytes.subarray(0, out.length);
  }
  static decode(bytes: Uint8Array): KeyTimes {
    return keyTimes.read(new BinaryReader(bytes));
  }
  /** Returns a table that can be continued without changing this one. */
  clone(): KeyTimes {
    const times = new KeyTimes(this.after, this.forgottenAt, this.#sizeMax);
    Object.assign(times, { end: this.end, lastId: this.lastId });
    for (const [name, record] of this.records) times.records.set(name, { ...record });
    return times;
  }
}

function addChange(record: KeyRecord, stamp: Stamp, isOverwrite: boolean): void {
  record.changedAt = Math.max(record.changedAt, stamp.timestamp);
  if (isOverwrite && isLater(stamp, record.overwrite)) record.overwrite = stamp;
}

const RECORD_FIELDS = 10;

/** The form of a table in its file, and in a `catchup`. */
export const keyTimes: Codec<KeyTimes> = {
  write({ after, end, forgottenAt, lastId, records }, out) {
    for (const number of [after, end, forgottenAt, records.size]) integer.write(number, out);
    entryId.write(lastId, out);
    const put = (number: number) => {
      writeFixed(number, out.bytes, out.length);
      out.length += FIXED_BYTES;
    };
    for (const [name, { overwrite, changedAt, uncertainAt, firstOwn, lastOwn, settled, requested, last }] of records) {
      latin1.write(name, out);
      out.reserve(RECORD_FIELDS * FIXED_BYTES);
      const { timestamp, epoch, position } = overwrite;
      [timestamp, epoch, position, changedAt, uncertainAt, firstOwn, lastOwn, settled, requested, last].forEach(put);
    }
  },
  read(input) {
    const times = new KeyTimes(integer.read(input));
    times.end = integer.read(input);
    times.forgottenAt = integer.read(input);
    const count = integer.read(input);
    times.lastId = entryId.read(input);
    const next = () => readFixed(input.bytes, input.take(FIXED_BYTES));
    for (let i = 0; i < count; i++) {
      times.records.set(latin1.read(input), {
        overwrite: { timestamp: next(), epoch: next(), position: next() },
        changedAt: next(),
        uncertainAt: next(),
        firstOwn: next(),
        lastOwn: next(),
        settled: next(),
        requested: next(),
        last: next(),
      });
    }
    return times;
  },
};
