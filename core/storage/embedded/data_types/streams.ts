/**
 * Streams: entries in the order of their ids. A stream can be empty.
 *
 *     stream    groups (consumer_groups.ts) | entries (stream_entries.ts) | last id | highest deleted id |
 *               entries ever added | producers (producers.ts)
 */
import { integer } from "../../../lib/binary_codec.ts";
import { ByteWriter, copyRange } from "../../../lib/bytes.ts";
import type { ValueWriter } from "../../../pipeline/reply_writer.ts";
import type { Changes } from "../file/changes.ts";
import type { Keyspace } from "../keyspace.ts";
import type { Arena } from "../memory/arena.ts";
import { relocateBoth, type ValueType } from "../memory/value_type.ts";
import { ConsumerGroups, GROUPS } from "./consumer_groups.ts";
import {
  advanceId,
  appendIdBytes,
  copyId,
  ID_WORDS,
  IdFormatter,
  idOfWords,
  IdOrder,
  readIdBytes,
  setId,
} from "./id_order.ts";
import { End } from "./packed_list.ts";
import { PRODUCERS, Producers } from "./producers.ts";
import { ENTRIES, type EntryReader, StreamEntries } from "./stream_entries.ts";
import { LAST_ID, type StreamId, type StreamMetadata } from "./stream_id.ts";

export interface StreamEntry {
  readonly id: StreamId;
  /** Names and values in turn. */
  readonly fields: readonly Uint8Array[];
}
/** Consecutive entries of the stream with the key `id`. It is valid until entries are added or removed. */
export interface EntryRun {
  readonly id: number;
  /** The number of entries before the one that is read first. */
  readonly index: number;
  readonly count: number;
  readonly step: 1 | -1;
}

/** The least that an id takes in a reply, and a field besides its content. */
export const ID_REPLY_BYTES = 9;
const FIELD_REPLY_BYTES = 6;

/** Words of a stream. */
const Stream = { LastId: 2, DeletedId: 2 + ID_WORDS, Added: 2 + 2 * ID_WORDS } as const;
const STREAM_BYTES = 4 * (PRODUCERS + 1);

/** `id` is the key's id. A caller that adds or removes entries has to update the key's count. */
export class Streams implements ValueType {
  readonly groups: ConsumerGroups;
  readonly producers: Producers;
  readonly #arena: Arena;
  readonly #keyspace: Keyspace;
  readonly #ids: IdOrder;
  readonly #entries: StreamEntries;
  readonly #id = new Int32Array(ID_WORDS);
  /** The fields of the entry that is inserted next. */
  readonly #fields = new ByteWriter();
  readonly #formatter = new IdFormatter();
  readonly #scratch = new ByteWriter();

  constructor(arena: Arena, keyspace: Keyspace) {
    this.#arena = arena;
    this.#keyspace = keyspace;
    this.#ids = new IdOrder(arena);
    this.#entries = new StreamEntries(arena);
    this.groups = new ConsumerGroups(arena, keyspace);
    this.producers = new Producers(arena, keyspace);
  }

  metadata(id: number): StreamMetadata {
    return this.#metadataOf(this.#keyspace.valueOf(id));
  }
  lastId(id: number): StreamId {
    return this.#ids.read(this.#keyspace.valueOf(id), Stream.LastId);
  }
  writeLastId(id: number, out: ValueWriter): void {
    this.#writeId(this.#readLastId(id), out);
  }
  countAdded(id: number): number {
    return this.#arena.getDouble(this.#keyspace.valueOf(id), Stream.Added);
  }
  setMetadata(id: number, metadata: StreamMetadata): void {
    if (this.#keyspace.undo.covers(id)) this.#saveMetadata(id);
    this.#setMetadata(this.#keyspace.valueOf(id), metadata);
    this.#keyspace.changes.streamMetadata(id, metadata);
  }

  // ---- Entries
  /** Adds a field to the entry that is inserted next: a name or a value. */
  addField(bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    integer.write(end - start, this.#fields);
    this.#fields.copy(bytes, start, end);
  }
  /** Inserts an entry with an id above all that the stream has had. */
  insert(id: number, entryId: StreamId): void {
    this.insertEncoded(id, setId(entryId, this.#id), this.#fields.bytes, 0, this.#fields.length);
    this.#fields.reset();
  }
  /** Inserts an entry whose id follows from the time, in wall ms. Returns false if the stream has no ids left. */
  insertAt(id: number, time: number): boolean {
    const isPossible = advanceId(this.#readLastId(id), time);
    if (isPossible) this.insertEncoded(id, this.#id, this.#fields.bytes, 0, this.#fields.length);
    this.#fields.reset();
    return isPossible;
  }
  /** Inserts an entry as the data file has it, and makes its id the stream's last id. */
  insertEncoded(id: number, entryId: Int32Array, bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    const arena = this.#arena;
    const { undo, readers, changes } = this.#keyspace;
    const stream = this.#keyspace.valueOf(id);
    if (undo.covers(id)) this.#saveInsertion(id);
    copyId(entryId, 0, arena.wordsOf(stream), arena.firstWordOf(stream) + Stream.LastId);
    readers.of(id)?.onSplice(End.Left, this.#open(id).countBelow(entryId), 0, 1);
    this.#entries.open(stream).insert(entryId, bytes, start, end);
    arena.setDouble(stream, Stream.Added, arena.getDouble(stream, Stream.Added) + 1);
    changes.entry(id, entryId, bytes, start, end);
  }
  /** Returns true if the entry existed. */
  remove(id: number, entryId: StreamId): boolean {
    const index = this.countBelow(id, entryId);
    if (!this.#entries.isFound) return false;
    this.#remove(id, index, 1);
    this.#keyspace.changes.removeEntry(id, entryId);
    return true;
  }
  /** Removes the first `count` entries. */
  removeFirst(id: number, count: number): void {
    if (count === 0) return;
    this.#remove(id, 0, count);
    this.#keyspace.changes.removeFirstEntries(id, count);
  }
  #remove(id: number, index: number, count: number): void {
    if (this.#keyspace.undo.covers(id)) this.#saveEntries(id, index, count);
    this.#keyspace.readers.of(id)?.onSplice(End.Left, index, count, 0);
    this.#open(id).remove(index, count);
  }

  has(id: number, entryId: StreamId): boolean {
    this.countBelow(id, entryId);
    return this.#entries.isFound;
  }
  /** The number of entries with a lower id. */
  countBelow(id: number, entryId: StreamId): number {
    return this.#open(id).countBelow(setId(entryId, this.#id));
  }
  /** The id of the first entry; 0 if the stream is empty. */
  firstId(id: number): StreamId {
    const entries = this.#open(id);
    return entries.length === 0 ? 0n : idOfWords(entries.at(0).id);
  }
  /** The id of the last entry; 0 if the stream is empty. */
  topId(id: number): StreamId {
    const entries = this.#open(id);
    return entries.length === 0 ? 0n : idOfWords(entries.lastId());
  }
  /** Up to `limit` entries (negative for all) from `first` to `last`, beginning at the end if `isBackward`. */
  range(id: number, first: StreamId, last: StreamId, limit: number, isBackward = false): EntryRun {
    const entries = this.#entries;
    const from = this.countBelow(id, first);
    const to = last === LAST_ID
      ? entries.length
      : (last === first ? from : this.countBelow(id, last)) + Number(entries.isFound);
    const count = Math.max(0, limit < 0 ? to - from : Math.min(limit, to - from));
    return { id, index: isBackward ? to - 1 : from, count, step: isBackward ? -1 : 1 };
  }
  /** The `count` entries after the first `index`. */
  slice(id: number, index: number, count: number): EntryRun {
    return { id, index, count, step: 1 };
  }

  /** `visit` must not use another method of the streams. */
  forEach({ id, index, count, step }: EntryRun, visit: (entry: EntryReader) => void): void {
    const entries = this.#open(id);
    for (; count > 0; count--, index += step) visit(entries.at(index));
  }
  idsOf(run: EntryRun): StreamId[] {
    const ids: StreamId[] = [];
    this.forEach(run, ({ id }) => ids.push(idOfWords(id)));
    return ids;
  }
  /** Returns copies of entries. */
  read(run: EntryRun): StreamEntry[] {
    const copies: StreamEntry[] = [];
    this.forEach(run, (entry) => {
      const fields = Array.from({ length: entry.fieldCount }, () => copyRange(entry.nextField()).bytes);
      copies.push({ id: idOfWords(entry.id), fields });
    });
    return copies;
  }
  /** Writes an array for each entry: its id, its fields, and `extraElements` that the caller adds. */
  write({ id, index, count, step }: EntryRun, out: ValueWriter, extraElements = 0): void {
    const entries = this.#open(id);
    for (; count > 0; count--, index += step) {
      const entry = entries.at(index);
      out.array(2 + extraElements);
      this.#writeId(entry.id, out);
      out.array(entry.fieldCount);
      for (let left = entry.fieldCount; left > 0; left--) {
        const { bytes, start, end } = entry.nextField();
        out.bulk(bytes, start, end);
      }
    }
  }

  /** The least that `write` writes, in bytes. */
  replyBytesOf({ id, index, count, step }: EntryRun): number {
    const entries = this.#open(id);
    let bytes = count * ID_REPLY_BYTES;
    for (; count > 0; count--, index += step) {
      const entry = entries.at(index);
      for (let left = entry.fieldCount; left > 0; left--) {
        const { start, end } = entry.nextField();
        bytes += FIELD_REPLY_BYTES + end - start;
      }
    }
    return bytes;
  }

  /** Estimates the memory of all entries from `samples` blocks (0 for all). */
  bytesOf(id: number, samples: number): number {
    return this.#open(id).estimateBytes(samples);
  }

  // ---- ValueType
  create(): number {
    const stream = this.#arena.allocate(STREAM_BYTES);
    const start = this.#arena.startOf(stream);
    this.#arena.bytesOf(stream).fill(0, start, start + STREAM_BYTES);
    this.#entries.create(stream);
    return stream;
  }
  record(id: number): void {
    const { changes } = this.#keyspace;
    this.recordEntries(this.slice(id, 0, this.#open(id).length), changes);
    this.recordMetadata(id, changes);
  }
  recordEntries(run: EntryRun, changes: Changes): void {
    const fields = this.#scratch;
    this.forEach(run, (entry) => {
      fields.reset();
      entry.copyFields(fields);
      changes.entry(run.id, entry.id, fields.bytes, 0, fields.length);
    });
  }
  /** Records everything but the entries. */
  recordMetadata(id: number, changes: Changes): void {
    changes.streamMetadata(id, this.metadata(id));
    this.groups.record(id, changes);
    this.producers.record(id, changes);
  }
  copy(value: number): number {
    const copy = this.#arena.duplicate(value);
    this.#entries.open(copy).unshare();
    this.#arena.set(copy, GROUPS, 0);
    this.#arena.set(copy, PRODUCERS, 0);
    this.groups.copy(value, copy);
    this.producers.copy(value, copy);
    return copy;
  }
  relocate(id: number, cursor: number, count: number): number {
    this.#keyspace.records.relocateValue(id);
    const stream = this.#keyspace.valueOf(id);
    const others = (cursor: number) =>
      relocateBoth(
        cursor,
        (slot) => this.#entries.open(stream).relocate(slot, count),
        (position) => this.producers.relocate(stream, position),
      );
    return relocateBoth(cursor, others, (cursor) => this.groups.relocate(stream, cursor, count));
  }
  free(value: number, _cursor = 0, count = Infinity): number {
    const entries = this.#entries.open(value);
    entries.remove(0, Math.min(count, entries.length));
    if (entries.length > 0) return entries.length;
    this.#arena.free(this.#arena.get(value, ENTRIES));
    this.groups.free(value);
    this.producers.free(value);
    this.#arena.free(value);
    return 0;
  }

  #metadataOf(stream: number): StreamMetadata {
    return {
      lastId: this.#ids.read(stream, Stream.LastId),
      deletedId: this.#ids.read(stream, Stream.DeletedId),
      added: this.#arena.getDouble(stream, Stream.Added),
    };
  }
  #setMetadata(stream: number, { lastId, deletedId, added }: StreamMetadata): void {
    this.#ids.write(stream, lastId, Stream.LastId);
    this.#ids.write(stream, deletedId, Stream.DeletedId);
    this.#arena.setDouble(stream, Stream.Added, added);
  }

  #open(id: number): StreamEntries {
    return this.#entries.open(this.#keyspace.valueOf(id));
  }
  #readLastId(id: number): Int32Array {
    const stream = this.#keyspace.valueOf(id);
    copyId(this.#arena.wordsOf(stream), this.#arena.firstWordOf(stream) + Stream.LastId, this.#id, 0);
    return this.#id;
  }
  #writeId(entryId: Int32Array, out: ValueWriter): void {
    const text = this.#formatter.format(entryId);
    out.bulk(text.bytes, 0, text.length);
  }

  // ---- Steps for the undo log
  /** Copies the words as they are, which saves each XADD their conversion to ids. */
  #saveMetadata(id: number): void {
    const { undo } = this.#keyspace;
    const stream = this.#keyspace.valueOf(id);
    const start = this.#arena.startOf(stream);
    const saved = undo.save(this.#arena.bytesOf(stream), start + 4 * Stream.LastId, start + 4 * PRODUCERS);
    undo.add(id, () => {
      this.#arena.bytesOf(stream).set(undo.saved(saved), start + 4 * Stream.LastId);
      this.#keyspace.changes.streamMetadata(id, this.metadata(id));
    });
  }
  #saveInsertion(id: number): void {
    this.#saveMetadata(id);
    this.#keyspace.undo.add(id, () => this.remove(id, this.topId(id)));
  }
  #saveEntries(id: number, index: number, count: number): void {
    this.#saveMetadata(id);
    const { undo, undo: { offset } } = this.#keyspace;
    const saved = this.#scratch;
    this.forEach(this.slice(id, index, count), (entry) => {
      saved.reset();
      appendIdBytes(entry.id, saved);
      entry.copyFields(saved);
      undo.save(saved.bytes, 0, saved.length);
    });
    undo.add(id, () => {
      const next = undo.reader(offset);
      for (let i = 0; i < count; i++) {
        const bytes = next();
        this.insertEncoded(id, readIdBytes(bytes, 0, this.#id), bytes, 4 * ID_WORDS);
      }
    });
  }
}
