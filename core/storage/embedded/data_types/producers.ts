/**
 * What a stream remembers of idempotent producers: for each, the tags of its last messages, with the ids assigned to
 * those messages. Redis calls a tag an idempotent ID. Its age follows from the id.
 *
 *     producers   table of producers | cursor of the sweep | limits and counters
 *     producer    name | table of tags | oldest tag | newest tag
 *     tag         name | next newer tag | id
 */
import type { Changes } from "../file/changes.ts";
import type { Keyspace } from "../keyspace.ts";
import type { Arena } from "../memory/arena.ts";
import { HashTable } from "../memory/hash_table.ts";
import { ID_WORDS, IdOrder } from "./id_order.ts";
import { millisecondsOf, type ProducerMetadata, type StreamId, type StreamProducers } from "./stream_id.ts";

/** The word of a stream with its producers; 0 if it never had any. */
export const PRODUCERS = 4 + 2 * ID_WORDS;

export const defaultMetadata: ProducerMetadata = { seconds: 100, tagsMax: 100, added: 0, duplicates: 0 };

const All = { Table: 0, Cursor: 1, Seconds: 2, TagsMax: 3, Added: 4, Duplicates: 6 } as const;
const ALL_BYTES = 32;
/** The words of a producer, after the hash table's fields. */
const Producer = { Tags: 3, Oldest: 4, Newest: 5, Name: 6 } as const;
const Tag = { Newer: 3, Id: 4, Name: 4 + ID_WORDS } as const;
/** With each message, the old tags of this many producers are removed, so that inactive producers take no memory. */
const SWEPT_PRODUCERS = 2;
const RELOCATED_PRODUCERS = 4;

/** `id` is that of the stream's key. */
export class Producers {
  readonly #arena: Arena;
  readonly #keyspace: Keyspace;
  readonly #ids: IdOrder;
  readonly #producers: HashTable;
  readonly #tags: HashTable;

  constructor(arena: Arena, keyspace: Keyspace) {
    this.#arena = arena;
    this.#keyspace = keyspace;
    this.#ids = new IdOrder(arena);
    this.#producers = new HashTable(arena, 4 * Producer.Name);
    this.#tags = new HashTable(arena, 4 * Tag.Name);
  }

  metadata(id: number): ProducerMetadata {
    return this.#metadataOf(this.#allOf(id));
  }
  /** Sets the limits and counters. Changing a limit removes all tags. */
  setMetadata(id: number, metadata: ProducerMetadata): void {
    if (this.#keyspace.undo.covers(id)) this.#saveMetadata(id, metadata);
    const stream = this.#keyspace.valueOf(id);
    const { seconds, tagsMax } = this.metadata(id);
    if (metadata.seconds !== seconds || metadata.tagsMax !== tagsMax) this.free(stream);
    this.#setMetadata(this.#open(stream), metadata);
    this.#keyspace.changes.producerMetadata(id, metadata);
  }

  /** The id of the message with this tag; undefined if it is unknown. */
  find(id: number, producer: Uint8Array, tag: Uint8Array): StreamId | undefined {
    const all = this.#allOf(id);
    const found = all === 0 ? 0 : this.#producers.findNamed(this.#arena.get(all, All.Table), producer);
    const record = found === 0 ? 0 : this.#tags.findNamed(this.#arena.get(found, Producer.Tags), tag);
    return record === 0 ? undefined : this.#ids.read(record, Tag.Id);
  }
  /** The number of tags of each producer that has any at `now`. It doesn't depend on how far the sweep has come. */
  countTags(id: number, now: number): number[] {
    const arena = this.#arena;
    const all = this.#allOf(id);
    return (all === 0 ? [] : this.#list(all))
      .filter((producer) => !this.#isOld(all, arena.get(producer, Producer.Newest), now))
      .map((producer) => this.#sizeOf(producer) - this.#countOld(all, producer, now));
  }
  /** Removes the tags of this producer that are too old at `now` (wall ms), and those of some others. */
  sweep(id: number, producer: Uint8Array, now: number): void {
    const arena = this.#arena;
    const all = this.#allOf(id);
    if (all === 0) return;
    const table = arena.get(all, All.Table);
    const names = [producer];
    const visit = (record: number) => void names.push(this.#producers.nameOf(record).slice());
    arena.set(all, All.Cursor, this.#producers.scan(table, arena.get(all, All.Cursor), SWEPT_PRODUCERS, visit));
    for (const name of names) {
      const record = this.#producers.findNamed(table, name);
      const count = record === 0 ? 0 : this.#countOld(all, record, now);
      if (count > 0) this.removeOldest(id, name, count);
    }
  }
  /** Adds a tag that the producer doesn't have. Beyond the limit, it replaces the oldest one. */
  add(id: number, producer: Uint8Array, tag: Uint8Array, entry: StreamId): void {
    if (this.#keyspace.undo.covers(id)) this.#saveProducer(id, producer.slice(), 1, 1);
    this.#add(this.#open(this.#keyspace.valueOf(id)), producer, tag, entry);
    this.#keyspace.changes.tag(id, producer, tag, entry);
  }
  removeOldest(id: number, producer: Uint8Array, count: number): void {
    if (this.#keyspace.undo.covers(id)) this.#saveProducer(id, producer.slice(), count, 0);
    const all = this.#allOf(id);
    this.#removeOldest(all, this.#producers.findNamed(this.#arena.get(all, All.Table), producer), count);
    this.#keyspace.changes.removeTags(id, producer, count);
  }

  /** Returns a copy of the stream's producers; undefined if it never had any. */
  read(id: number): StreamProducers | undefined {
    return this.#read(this.#allOf(id));
  }

  // ---- For `Streams` as a ValueType
  record(id: number, changes: Changes): void {
    const found = this.read(id);
    if (found === undefined) return;
    changes.producerMetadata(id, found);
    for (const { name, tags } of found.producers) for (const [tag, entry] of tags) changes.tag(id, name, tag, entry);
  }
  copy(source: number, target: number): void {
    const found = this.#read(this.#arena.get(source, PRODUCERS));
    if (found === undefined) return;
    const all = this.#open(target);
    this.#setMetadata(all, found);
    for (const { name, tags } of found.producers) for (const [tag, entry] of tags) this.#add(all, name, tag, entry);
  }
  /** Like `ValueType.relocate`, for a few producers. */
  relocate(stream: number, cursor: number): number {
    const arena = this.#arena;
    const all = arena.relocateAt(stream, PRODUCERS);
    if (all === 0) return 0;
    const table = arena.relocateAt(all, All.Table);
    return this.#producers.relocate(table, cursor, RELOCATED_PRODUCERS, (record) => {
      const producer = this.#producers.relocateRecord(table, record);
      const tags = arena.relocateAt(producer, Producer.Tags);
      this.#tags.relocate(tags, 0, Infinity, () => {});
      let last = producer;
      for (let word: number = Producer.Oldest; arena.get(last, word) !== 0; word = Tag.Newer) {
        const tag = this.#tags.relocateRecord(tags, arena.get(last, word));
        arena.set(last, word, tag);
        last = tag;
      }
      arena.set(producer, Producer.Newest, last);
    });
  }
  free(stream: number): void {
    const arena = this.#arena;
    const all = arena.get(stream, PRODUCERS);
    if (all === 0) return;
    for (const producer of this.#list(all)) this.#removeOldest(all, producer, Infinity);
    this.#producers.free(arena.get(all, All.Table));
    arena.free(all);
    arena.set(stream, PRODUCERS, 0);
  }

  #allOf(id: number): number {
    return this.#arena.get(this.#keyspace.valueOf(id), PRODUCERS);
  }
  /** Returns the producers of a stream, which are created if it has none. */
  #open(stream: number): number {
    const arena = this.#arena;
    if (arena.get(stream, PRODUCERS) === 0) {
      const all = arena.allocate(ALL_BYTES);
      arena.set(all, All.Table, this.#producers.create());
      arena.set(all, All.Cursor, 0);
      this.#setMetadata(all, defaultMetadata);
      arena.set(stream, PRODUCERS, all);
    }
    return arena.get(stream, PRODUCERS);
  }
  #metadataOf(all: number): ProducerMetadata {
    const arena = this.#arena;
    return all === 0 ? defaultMetadata : {
      seconds: arena.get(all, All.Seconds),
      tagsMax: arena.get(all, All.TagsMax),
      added: arena.getDouble(all, All.Added),
      duplicates: arena.getDouble(all, All.Duplicates),
    };
  }
  #setMetadata(all: number, { seconds, tagsMax, added, duplicates }: ProducerMetadata): void {
    const arena = this.#arena;
    arena.set(all, All.Seconds, seconds);
    arena.set(all, All.TagsMax, tagsMax);
    arena.setDouble(all, All.Added, added);
    arena.setDouble(all, All.Duplicates, duplicates);
  }
  #isOld(all: number, tag: number, now: number): boolean {
    return millisecondsOf(this.#ids.read(tag, Tag.Id)) <= now - 1000 * this.#arena.get(all, All.Seconds);
  }
  #countOld(all: number, producer: number, now: number): number {
    let count = 0;
    let tag = this.#arena.get(producer, Producer.Oldest);
    for (; tag !== 0 && this.#isOld(all, tag, now); tag = this.#arena.get(tag, Tag.Newer)) count++;
    return count;
  }
  #sizeOf(producer: number): number {
    return producer === 0 ? 0 : this.#tags.size(this.#arena.get(producer, Producer.Tags));
  }
  #list(all: number): number[] {
    return this.#producers.all(this.#arena.get(all, All.Table));
  }
  #read(all: number): StreamProducers | undefined {
    if (all === 0) return undefined;
    const producers = this.#list(all)
      .map((producer) => ({ name: this.#producers.nameOf(producer).slice(), tags: this.#tagsOf(producer) }));
    return { ...this.#metadataOf(all), producers };
  }

  #tagsOf(producer: number, limit = Infinity): [Uint8Array, StreamId][] {
    const tags: [Uint8Array, StreamId][] = [];
    let tag = producer === 0 ? 0 : this.#arena.get(producer, Producer.Oldest);
    for (; tag !== 0 && tags.length < limit; tag = this.#arena.get(tag, Tag.Newer)) {
      tags.push([this.#tags.nameOf(tag).slice(), this.#ids.read(tag, Tag.Id)]);
    }
    return tags;
  }
  #add(all: number, name: Uint8Array, tagName: Uint8Array, entry: StreamId): void {
    const arena = this.#arena;
    const table = arena.get(all, All.Table);
    let producer = this.#producers.findNamed(table, name);
    if (producer === 0) {
      producer = this.#producers.addNamed(table, name);
      arena.set(producer, Producer.Tags, this.#tags.create());
    }
    const tags = arena.get(producer, Producer.Tags);
    const tag = this.#tags.addNamed(tags, tagName);
    arena.set(tag, Tag.Newer, 0);
    this.#ids.write(tag, entry, Tag.Id);
    if (this.#tags.size(tags) === 1) arena.set(producer, Producer.Oldest, tag);
    else arena.set(arena.get(producer, Producer.Newest), Tag.Newer, tag);
    arena.set(producer, Producer.Newest, tag);
    if (this.#tags.size(tags) > arena.get(all, All.TagsMax)) this.#removeOldest(all, producer, 1);
  }
  /** The producer is removed with its last tag. */
  #removeOldest(all: number, producer: number, count: number): void {
    const arena = this.#arena;
    const tags = arena.get(producer, Producer.Tags);
    for (let left = Math.min(count, this.#tags.size(tags)); left > 0; left--) {
      const tag = arena.get(producer, Producer.Oldest);
      arena.set(producer, Producer.Oldest, arena.get(tag, Tag.Newer));
      this.#tags.remove(tags, tag);
      arena.free(tag);
    }
    if (this.#tags.size(tags) > 0) return;
    this.#tags.free(tags);
    this.#producers.remove(arena.get(all, All.Table), producer);
    arena.free(producer);
  }

  // ---- Steps for the undo log
  #saveMetadata(id: number, { seconds, tagsMax }: ProducerMetadata): void {
    if (this.#allOf(id) === 0) return this.#saveAbsence(id);
    const old = this.metadata(id);
    if (old.seconds !== seconds || old.tagsMax !== tagsMax) {
      for (const { name } of this.read(id)!.producers) this.#saveProducer(id, name, Infinity, 0);
    }
    this.#keyspace.undo.add(id, () => this.setMetadata(id, old));
  }
  /** A change is about to remove at most the `removed` oldest tags, and to add `added` ones. */
  #saveProducer(id: number, name: Uint8Array, removed: number, added: number): void {
    if (this.#allOf(id) === 0) return this.#saveAbsence(id);
    const find = () => this.#producers.findNamed(this.#arena.get(this.#allOf(id), All.Table), name);
    const oldest = this.#tagsOf(find(), removed);
    const kept = this.#sizeOf(find()) - oldest.length;
    this.#keyspace.undo.add(id, () => {
      const tags = this.#tagsOf(find());
      const end = tags.length - added;
      if (tags.length > 0) this.removeOldest(id, name, tags.length);
      for (const [tag, entry] of [...oldest, ...tags.slice(end - kept, end)]) this.add(id, name, tag, entry);
    });
  }
  #saveAbsence(id: number): void {
    this.#keyspace.undo.add(id, () => {
      this.free(this.#keyspace.valueOf(id));
      this.#keyspace.lifecycle.recordAnew(id);
    });
  }
}
