/**
 * Records the changes of one database for the data file. Each method of `Keyspace` and data_types/ that changes
 * something calls the method here that describes what it has done:
 *
 *     this.#changes.field(id, name, value);
 *
 * `id` is that of the key, which must exist: a change that removes or renames it is recorded before it is made. An
 * engine in memory has no file; then a call only counts. Bytes are borrowed.
 *
 * Reading a file calls the same methods of the data types with recording off. Copying a key to the end of the file
 * writes its full state as a sequence of the same changes. So these changes must be enough to create each key.
 *
 * Invariant: a key's full state begins with `string`, `item` or `create`, which replace what the key was before.
 */
import { appendIdBytes, ID_WORDS, setId } from "../data_types/id_order.ts";
import type {
  Consumer,
  ConsumerGroup,
  PendingEntry,
  ProducerMetadata,
  StreamId,
  StreamMetadata,
} from "../data_types/stream_id.ts";
import { STAGING_DATABASE } from "../large/value_readers.ts";
import { hashOf } from "../memory/hash.ts";
import type { KeyType } from "../schema.ts";
import { ACTIVE_TIME_OFFSET, ChangeBuffer, ChangeKind, FIELD_PLACE_TIME } from "./change_buffer.ts";

/** What the file needs to know about keys. Implemented by `KeyRecords`. */
export interface RecordedKeys {
  /** Appends the name of the key, prefixed with its length. */
  writeName(id: number, buffer: ChangeBuffer): void;
  hashOf(id: number): number;
  /** The segment of the file with the key's last full state: 8 bits that are stored with the key. 0 at first. */
  segmentOf(id: number): number;
  setSegment(id: number, segment: number): void;
}

export class Changes {
  /** Number of keys whose last full state is in a segment, by its number. */
  readonly liveKeys = new Int32Array(256);
  readonly #buffer: ChangeBuffer;
  readonly #database: number;
  readonly #keys: RecordedKeys;
  readonly #entryId = new Int32Array(ID_WORDS);

  /** `database` is the database number. */
  constructor(buffer: ChangeBuffer, database: number, keys: RecordedKeys) {
    this.#buffer = buffer;
    this.#database = database;
    this.#keys = keys;
  }

  get hasFile(): boolean {
    return this.#buffer.hasFile;
  }
  /**
   * Counts a change, and returns whether it must be recorded: not without a data file, nor while the file is loading.
   * Lets callers skip expensive encoding.
   */
  count(): boolean {
    this.#buffer.count++;
    return this.#buffer.isRecording;
  }

  // ---- Keys
  /**
   * The string, new or changed, is `bytes[start, end)`. `expiresAt`: wall ms, 0 for never. Returns the index of its
   * length in the buffer.
   */
  string(
    id: number,
    form: number,
    expiresAt: number,
    bytes: Uint8Array,
    start = 0,
    end: number = bytes.length,
  ): number {
    if (!this.#beginState(id, ChangeKind.String)) return 0;
    this.#buffer.out.byte(form);
    const index = this.#buffer.out.length;
    this.#buffer.bytes(bytes, start, end);
    if (expiresAt !== 0) this.expire(id, expiresAt);
    return index;
  }
  /** The string has `bytes` from `offset` on: APPEND, SETRANGE and SETBIT. The rest is as before, or 0. */
  stringPart(id: number, offset: number, bytes: Uint8Array): void {
    if (!this.#begin(id, ChangeKind.StringPart)) return;
    this.#buffer.number(offset);
    this.#buffer.bytes(bytes);
  }
  /** A new collection, without elements. */
  create(id: number, type: KeyType, expiresAt: number): void {
    if (!this.#beginState(id, ChangeKind.Create)) return;
    this.#buffer.out.byte(type);
    if (expiresAt !== 0) this.expire(id, expiresAt);
  }
  /**
   * The full state of a collection, in the form of these changes: with no `bytes`, it is up to the caller to add it.
   * Returns its index in the buffer.
   */
  state(id: number, bytes: Uint8Array): number {
    this.#useSegment(id, this.#buffer.segment);
    this.#select(id);
    const index = this.#buffer.out.length;
    this.#buffer.out.copy(bytes);
    return index;
  }
  /** A Memcached item, new or changed. */
  item(id: number, flags: number, marks: number, cas: number, expiresAt: number, value: Uint8Array): void {
    if (!this.#beginState(id, ChangeKind.Item)) return;
    this.#buffer.number(flags);
    this.#buffer.number(marks);
    this.#buffer.number(cas);
    this.#buffer.bytes(value);
    if (expiresAt !== 0) this.expire(id, expiresAt);
  }
  /** Records a key's expiry time; 0 for never. */
  expire(id: number, expiresAt: number): void {
    if (this.#begin(id, ChangeKind.Expire)) this.#buffer.time(expiresAt);
  }
  /** Call before a key is removed, for any reason. */
  remove(id: number): void {
    if (this.#buffer.hasFile) this.liveKeys[this.#keys.segmentOf(id)]!--;
    if (this.#begin(id, ChangeKind.Remove)) this.#buffer.deselect();
  }
  /** A key is back after `remove`. Its full state has to follow in the same tick. */
  revive(id: number): void {
    if (this.#buffer.hasFile) this.liveKeys[this.#keys.segmentOf(id)]!++;
  }
  /** Call before a key is renamed to `newName`, which must be free. If the key's id changes, copy its segment. */
  rename(id: number, newName: Uint8Array): void {
    if (!this.#begin(id, ChangeKind.Rename)) return;
    this.#buffer.bytes(newName);
    this.#buffer.keys.add(hashOf(newName));
    this.#buffer.deselect();
  }
  /** Call before a key moves to another database. If the key's id changes, copy its segment. */
  move(id: number, target: Changes): void {
    this.#handOver(id, target);
    if (!this.#begin(id, ChangeKind.Move)) return;
    this.#buffer.number(target.#database);
    this.#buffer.deselect();
  }
  /** Call before a staged key becomes the key `name` of another database. */
  install(id: number, target: Changes, name: Uint8Array): void {
    this.#handOver(id, target);
    if (this.#begin(id, ChangeKind.Install)) target.#endInstall(name);
  }
  #endInstall(name: Uint8Array): void {
    this.#buffer.number(this.#database);
    this.#buffer.unsharedBytes(name);
    this.#buffer.keys.add(hashOf(name));
    this.#buffer.deselect();
  }
  #handOver(id: number, target: Changes): void {
    const segment = this.#keys.segmentOf(id);
    this.liveKeys[segment]!--;
    target.liveKeys[segment]!++;
  }
  /** Appends a part of a live copy. Compaction stages it under the empty name, and only in the file. */
  stagePart(part: Uint8Array): void {
    const buffer = this.#buffer;
    buffer.selectDatabase(STAGING_DATABASE);
    buffer.deselect();
    buffer.out.byte(ChangeKind.Key);
    buffer.number(0);
    buffer.out.copy(part);
  }
  /** Directly after the last `stagePart`: the parts, which began in `segment`, are the key's full state. */
  installParts(id: number, name: Uint8Array, segment: number): void {
    this.#buffer.out.byte(ChangeKind.Install);
    this.#endInstall(name);
    this.#useSegment(id, segment);
  }
  /** All keys are removed at once, without a call of `remove`. */
  clear(): void {
    this.liveKeys.fill(0);
    this.#beginDatabase(ChangeKind.Clear);
  }
  /** The keys of an encoded `KeySelection` are removed. `discard` follows for each, at any later time. */
  removeRanges(selection: Uint8Array): void {
    if (this.#beginDatabase(ChangeKind.RemoveRanges)) this.#buffer.unsharedBytes(selection);
  }
  /** Call before freeing a key whose removal is already recorded. */
  discard(id: number): void {
    if (this.#buffer.hasFile) this.liveKeys[this.#keys.segmentOf(id)]!--;
  }
  /** All keys are exchanged with those of another database. */
  swap(other: Changes): void {
    const liveKeys = this.liveKeys.slice();
    this.liveKeys.set(other.liveKeys);
    other.liveKeys.set(liveKeys);
    if (this.#beginDatabase(ChangeKind.Swap)) this.#buffer.number(other.#database);
  }

  // ---- Elements of hashes, sets and sorted sets
  /** A field of a hash, new or changed. */
  field(
    id: number,
    name: Uint8Array,
    nameStart: number,
    nameEnd: number,
    value: Uint8Array,
    start: number,
    end: number,
  ): void {
    if (!this.#begin(id, ChangeKind.Field)) return;
    this.#buffer.bytes(name, nameStart, nameEnd);
    this.#buffer.bytes(value, start, end);
  }
  /** When a field expires; 0 for never. `field` doesn't change that. */
  fieldExpiry(id: number, name: Uint8Array, expiresAt: number): void {
    if (!this.#begin(id, ChangeKind.FieldExpiry)) return;
    this.#buffer.time(expiresAt);
    this.#buffer.bytes(name);
  }
  /** The last field of a hash has moved before the field `later`, which expires at `expiresAt`. */
  fieldPlace(id: number, later: Uint8Array, expiresAt: number): void {
    this.fieldExpiry(id, later, FIELD_PLACE_TIME);
    this.fieldExpiry(id, later, expiresAt);
  }
  /** A new member of a set. */
  member(id: number, bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    if (this.#begin(id, ChangeKind.Member)) this.#buffer.bytes(bytes, start, end);
  }
  /** A member of a sorted set, new or with a new score. */
  score(id: number, score: number, bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    if (!this.#begin(id, ChangeKind.Score)) return;
    this.#buffer.double(score);
    this.#buffer.bytes(bytes, start, end);
  }
  removeElement(id: number, bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    if (this.#begin(id, ChangeKind.RemoveElement)) this.#buffer.bytes(bytes, start, end);
  }

  // ---- Lists. `end` is 0 for the left one, 1 for the right one.
  push(id: number, end: number, bytes: Uint8Array, start = 0, stop: number = bytes.length): void {
    if (!this.#begin(id, ChangeKind.Push)) return;
    this.#buffer.out.byte(end);
    this.#buffer.bytes(bytes, start, stop);
  }
  pop(id: number, end: number, count: number): void {
    if (!this.#begin(id, ChangeKind.Pop)) return;
    this.#buffer.out.byte(end);
    this.#buffer.number(count);
  }
  setElement(id: number, index: number, value: Uint8Array): void {
    if (!this.#begin(id, ChangeKind.SetElement)) return;
    this.#buffer.number(index);
    this.#buffer.bytes(value);
  }
  /** `value` was inserted before or after the first element that equals `pivot`. */
  insertElement(id: number, pivot: Uint8Array, before: boolean, value: Uint8Array): void {
    if (!this.#begin(id, ChangeKind.InsertElement)) return;
    this.#buffer.out.byte(before ? 1 : 0);
    this.#buffer.bytes(pivot);
    this.#buffer.bytes(value);
  }
  /** The first `count` elements that equal `value` were removed, beginning at `end`. */
  removeEqual(id: number, value: Uint8Array, count: number, end: number): void {
    if (!this.#begin(id, ChangeKind.RemoveEqual)) return;
    this.#buffer.out.byte(end);
    this.#buffer.number(count);
    this.#buffer.bytes(value);
  }
  /** Only the elements from index `from` to `to` stay, inclusive. */
  trim(id: number, from: number, to: number): void {
    if (!this.#begin(id, ChangeKind.Trim)) return;
    this.#buffer.number(from);
    this.#buffer.number(to);
  }

  // ---- Arrays
  /** An element, new or changed. */
  position(id: number, position: bigint, value: Uint8Array): void {
    if (!this.#begin(id, ChangeKind.Position)) return;
    this.#buffer.bigInteger(position);
    this.#buffer.bytes(value);
  }
  removePositions(id: number, first: bigint, last: bigint): void {
    if (!this.#begin(id, ChangeKind.RemovePositions)) return;
    this.#buffer.bigInteger(first);
    this.#buffer.bigInteger(last);
  }
  nextPosition(id: number, position: bigint): void {
    if (this.#begin(id, ChangeKind.NextPosition)) this.#buffer.bigInteger(position);
  }

  // ---- Streams
  /** A new stream entry. `bytes[start, end)` holds its fields, each with its length. */
  entry(id: number, entry: Int32Array, bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    if (!this.#begin(id, ChangeKind.Entry)) return;
    appendIdBytes(entry, this.#buffer.out);
    this.#buffer.fields(bytes, start, end);
  }
  removeEntry(id: number, entry: StreamId): void {
    if (this.#begin(id, ChangeKind.RemoveEntry)) this.#streamId(entry);
  }
  removeFirstEntries(id: number, count: number): void {
    if (this.#begin(id, ChangeKind.RemoveFirstEntries)) this.#buffer.number(count);
  }
  streamMetadata(id: number, { lastId, deletedId, added }: StreamMetadata): void {
    if (!this.#begin(id, ChangeKind.StreamMetadata)) return;
    this.#streamId(lastId);
    this.#streamId(deletedId);
    this.#buffer.number(added);
  }
  group(id: number, { name, lastId, readCount }: ConsumerGroup): void {
    if (!this.#begin(id, ChangeKind.Group)) return;
    this.#buffer.bytes(name);
    this.#streamId(lastId);
    this.#buffer.number(readCount === undefined ? 0 : readCount + 1);
  }
  /** A group is removed with its consumers and pending entries. */
  removeGroup(id: number, group: Uint8Array): void {
    if (this.#begin(id, ChangeKind.RemoveGroup)) this.#buffer.bytes(group);
  }
  consumer(id: number, group: Uint8Array, { name, seenAt, activeAt }: Consumer): void {
    if (activeAt !== seenAt) this.#consumerTime(id, group, name, ACTIVE_TIME_OFFSET + activeAt);
    this.#consumerTime(id, group, name, seenAt);
  }
  #consumerTime(id: number, group: Uint8Array, name: Uint8Array, time: number): void {
    if (!this.#begin(id, ChangeKind.Consumer)) return;
    this.#buffer.bytes(group);
    this.#buffer.bytes(name);
    this.#buffer.time(time);
  }
  /** A consumer is removed with its pending entries. */
  removeConsumer(id: number, group: Uint8Array, name: Uint8Array): void {
    if (!this.#begin(id, ChangeKind.RemoveConsumer)) return;
    this.#buffer.bytes(group);
    this.#buffer.bytes(name);
  }
  /** A pending entry, new or changed. */
  pending(id: number, group: Uint8Array, { id: entry, consumer, deliveredAt, deliveries }: PendingEntry): void {
    if (!this.#begin(id, consumer === undefined ? ChangeKind.Released : ChangeKind.Pending)) return;
    this.#buffer.bytes(group);
    this.#streamId(entry);
    if (consumer !== undefined) this.#buffer.bytes(consumer);
    this.#buffer.time(deliveredAt);
    this.#buffer.number(deliveries);
  }
  removePending(id: number, group: Uint8Array, entry: StreamId): void {
    if (!this.#begin(id, ChangeKind.RemovePending)) return;
    this.#buffer.bytes(group);
    this.#streamId(entry);
  }

  producerMetadata(id: number, { seconds, tagsMax, added, duplicates }: ProducerMetadata): void {
    if (!this.#begin(id, ChangeKind.ProducerMetadata)) return;
    for (const value of [seconds, tagsMax, added, duplicates]) this.#buffer.number(value);
  }
  tag(id: number, producer: Uint8Array, tag: Uint8Array, entry: StreamId): void {
    if (!this.#begin(id, ChangeKind.Tag)) return;
    this.#buffer.bytes(producer);
    this.#buffer.bytes(tag);
    this.#streamId(entry);
  }
  /** The `count` oldest tags of a producer were removed. */
  removeTags(id: number, producer: Uint8Array, count: number): void {
    if (!this.#begin(id, ChangeKind.RemoveTags)) return;
    this.#buffer.bytes(producer);
    this.#buffer.number(count);
  }
  #streamId(entry: StreamId): void {
    appendIdBytes(setId(entry, this.#entryId), this.#buffer.out);
  }

  /** Begins a change of a key. Returns false if nothing is recorded. */
  #begin(id: number, kind: ChangeKind): boolean {
    const buffer = this.#buffer;
    buffer.count++;
    if (!buffer.isRecording) return false;
    this.#select(id);
    buffer.out.byte(kind);
    return true;
  }
  #select(id: number): void {
    if (!this.#buffer.select(this.#database, id)) return;
    this.#keys.writeName(id, this.#buffer);
    this.#buffer.keys.add(this.#keys.hashOf(id));
  }
  /** Begins the full state of a key. */
  #beginState(id: number, kind: ChangeKind): boolean {
    const { hasFile, segment } = this.#buffer;
    if (hasFile) this.#useSegment(id, segment);
    return this.#begin(id, kind);
  }
  #useSegment(id: number, segment: number): void {
    const before = this.#keys.segmentOf(id);
    if (before === segment) return;
    if (before !== 0) this.liveKeys[before]!--;
    this.liveKeys[segment]!++;
    this.#keys.setSegment(id, segment);
  }
  #beginDatabase(kind: ChangeKind): boolean {
    const buffer = this.#buffer;
    buffer.count++;
    if (!buffer.isRecording) return false;
    buffer.keys.addAll();
    buffer.selectDatabase(this.#database);
    buffer.deselect();
    buffer.out.byte(kind);
    return true;
  }
}
