/**
 * A stream in the payload of DUMP: its entries in listpacks of up to 100, then its metadata and consumer groups. It is
 * written as Redis 7.0 does it, or as 8.8 if it has released entries or idempotent producers. The forms of other
 * versions are read, ignoring the active time of consumers.
 */
import { ByteWriter, decode, decodeLatin1, encode, equalBytes } from "../../../core/lib/bytes.ts";
import { appendIdBytes, ID_WORDS, setId } from "../../../core/storage/embedded/data_types/id_order.ts";
import { defaultMetadata } from "../../../core/storage/embedded/data_types/producers.ts";
import type { EntryReader } from "../../../core/storage/embedded/data_types/stream_entries.ts";
import {
  DELIVERIES_MAX,
  deliveriesOf,
  idOfBytes,
  keyOfId,
  millisecondsOf,
  type PendingEntry,
  sequenceOf,
  type StreamId,
  streamId,
  type StreamProducers,
} from "../../../core/storage/embedded/data_types/stream_id.ts";
import type { StreamEntry } from "../../../core/storage/embedded/data_types/streams.ts";
import type { DumpedGroup, DumpedStream, StreamState } from "../../../core/storage/embedded/values.ts";
import { BadPayload, type PayloadReader, writeLength, writeString, writeTime } from "./encoding.ts";
import { ListpackWriter, readListpack } from "./listpack.ts";
import { countUntil } from "./stream_lag.ts";

/** The versions of the stream encoding. Each extends the previous one. */
export const StreamForm = {
  Plain: 0,
  /** Redis 7.0. */
  Counted: 1,
  Active: 2,
  Producers: 3,
  Released: 4,
} as const;
export type StreamForm = typeof StreamForm[keyof typeof StreamForm];

const NODE_ENTRIES = 100;
const NODE_BYTES = 4096;
/** Flags of an entry in a listpack. */
const DELETED = 1;
const SAME_FIELDS = 2;
/** Marks an unknown count: -1 as an unsigned 64-bit integer. */
const UNKNOWN = 2n ** 64n - 1n;

/** True if only the encoding of Redis 8.8 can represent the stream. */
export function needsLatestForm({ groups, producers }: StreamState): boolean {
  return producers !== undefined ||
    groups.some(({ pending }) => pending.some(({ consumer }) => consumer === undefined));
}

type Entry = Omit<EntryReader, "copyFields">;
/** Visits the entries of a stream in their order. */
export type Entries = (visit: (entry: Entry) => void) => void;

export function entriesOf(entries: readonly StreamEntry[]): Entries {
  const words = new Int32Array(ID_WORDS);
  return (visit) => {
    for (const { id, fields } of entries) {
      let next = 0;
      const nextField = () => ({ bytes: fields[next]!, start: 0, end: fields[next++]!.length });
      visit({ id: setId(id, words), fieldCount: fields.length, nextField });
    }
  };
}

/** Writes entries as listpacks, and returns the number of those. */
export function writeNodes(entries: Entries, out: ByteWriter): number {
  const writer = new NodeWriter(out);
  entries((entry) => writer.add(entry));
  writer.endNode();
  return writer.nodes;
}
/** Writes what follows the entries. With `isLatestForm`, in the form of Redis 8.8. */
export function writeStreamState(
  stream: StreamState,
  length: number,
  firstId: StreamId,
  out: ByteWriter,
  isLatestForm: boolean,
): void {
  const words = new Int32Array(ID_WORDS);
  const writeIds = (entries: readonly PendingEntry[] = []) => {
    writeLength(entries.length, out);
    for (const { id } of entries) appendIdBytes(setId(id, words), out);
  };
  writeLength(length, out);
  writeId(stream.lastId, out);
  writeId(firstId, out);
  writeId(stream.deletedId, out);
  writeLength(stream.added, out);
  writeLength(stream.groups.length, out);
  for (const { name, lastId, readCount, consumers, pending } of stream.groups) {
    writeString(name, out);
    writeId(lastId, out);
    writeLength(readCount ?? UNKNOWN, out);
    writeLength(pending.length, out);
    for (const entry of pending) {
      appendIdBytes(setId(entry.id, words), out);
      writeTime(entry.consumer === undefined ? 0 : entry.deliveredAt, out);
      writeLength(deliveriesOf(entry), out);
    }
    const owned = Map.groupBy(pending, ({ consumer }) => consumer && decodeLatin1(consumer));
    writeLength(consumers.length, out);
    for (const { name, seenAt, activeAt } of consumers) {
      writeString(name, out);
      writeTime(seenAt, out);
      if (isLatestForm) writeTime(activeAt, out);
      writeIds(owned.get(decodeLatin1(name)));
    }
    if (!isLatestForm) continue;
    writeIds(owned.get(undefined)?.sort((a, b) => a.deliveredAt - b.deliveredAt));
  }
  if (isLatestForm) writeProducers(stream.producers ?? { ...defaultMetadata, producers: [] }, out);
}
function writeProducers({ seconds, tagsMax, producers, added, duplicates }: StreamProducers, out: ByteWriter): void {
  for (const number of [seconds, tagsMax, producers.length]) writeLength(number, out);
  for (const { name, tags } of producers) {
    writeString(name, out);
    writeLength(tags.length, out);
    for (const [tag, id] of tags) {
      writeString(tag, out);
      writeId(id, out);
    }
  }
  writeLength(added, out);
  writeLength(duplicates, out);
}
function writeId(id: StreamId, out: ByteWriter): void {
  writeLength(millisecondsOf(id), out);
  writeLength(sequenceOf(id), out);
}

/** Entries with the same field names as the first entry of their node omit the names. */
class NodeWriter {
  nodes = 0;
  readonly #out: ByteWriter;
  readonly #pack = new ListpackWriter();
  #count = 0;
  readonly #firstId = new Int32Array(ID_WORDS);
  #names: Uint8Array[] = [];
  /** The names and values of an entry. Field `i` is `[#offsets[i], #offsets[i + 1])`. */
  readonly #fields = new ByteWriter();
  readonly #offsets = [0];

  constructor(out: ByteWriter) {
    this.#out = out;
  }

  add(entry: Entry): void {
    const { id, fieldCount } = entry;
    const pack = this.#pack;
    const fields = this.#fields;
    const offsets = this.#offsets;
    const pairs = fieldCount >> 1;
    let isSame = pairs === this.#names.length;
    fields.clear();
    for (let i = 0; i < fieldCount; i++) {
      const { bytes, start, end } = entry.nextField();
      isSame &&= (i & 1) === 1 || equalBytes(bytes, start, end, this.#names[i >> 1]!);
      fields.copy(bytes, start, end);
      offsets[i + 1] = fields.length;
    }
    if (this.#count === 0) {
      if (!isSame) this.#keepNames(pairs);
      isSame = true;
      this.#beginNode(id);
    }
    pack.integer(isSame ? SAME_FIELDS : 0);
    this.#writeDifference(id, 0);
    this.#writeDifference(id, 2);
    if (!isSame) pack.integer(pairs);
    for (let i = isSame ? 1 : 0; i < fieldCount; i += isSame ? 2 : 1) {
      pack.string(fields.bytes, offsets[i]!, offsets[i + 1]!);
    }
    pack.integer(isSame ? pairs + 3 : fieldCount + 4);
    if (++this.#count === NODE_ENTRIES || pack.byteCount >= NODE_BYTES) this.endNode();
  }
  endNode(): void {
    if (this.#count === 0) return;
    this.#pack.replaceFirst(this.#count);
    writeLength(4 * ID_WORDS, this.#out);
    appendIdBytes(this.#firstId, this.#out);
    writeString(this.#pack.finish(), this.#out);
    this.#count = 0;
    this.nodes++;
  }

  #keepNames(length: number): void {
    const offsets = this.#offsets;
    this.#names = Array.from({ length }, (_, i) => this.#fields.bytes.slice(offsets[2 * i], offsets[2 * i + 1]));
  }
  #beginNode(id: Int32Array): void {
    const pack = this.#pack;
    this.#firstId.set(id);
    pack.begin();
    // The numbers of entries, of deleted ones, and of names.
    for (const count of [0, 0, this.#names.length]) pack.integer(count);
    for (const name of this.#names) pack.string(name, 0, name.length);
    pack.integer(0);
  }
  /** Writes the half of an id that begins at `word`, relative to the first id. */
  #writeDifference(id: Int32Array, word: number): void {
    const high = id[word]! - this.#firstId[word]!;
    const low = (id[word + 1]! >>> 0) - (this.#firstId[word + 1]! >>> 0);
    if (high === 0 && (low | 0) === low) this.#pack.integer(low | 0);
    else this.#pack.bigInteger((BigInt(high) << 32n) + BigInt(low));
  }
}

export function readStream(reader: PayloadReader, form: StreamForm): DumpedStream {
  const entries = [...readEntries(reader)];
  const storedLength = reader.length();
  if (storedLength === entries.length) return readAfterEntries(reader, form, entries);
  // Files of version 9 exist whose lengths are off after trimming, and Redis loads them.
  if (form !== StreamForm.Plain) throw new BadPayload("a stream with a wrong length");
  return { ...readAfterEntries(reader, form, entries), storedLength };
}
export function* readEntries(reader: PayloadReader): Generator<StreamEntry> {
  let lastId = 0n;
  for (let nodes = reader.length(); nodes > 0; nodes--) {
    for (const entry of readNode(idIn(reader.string()), reader.string())) {
      if (entry.id <= lastId) throw new BadPayload("entries in the wrong order");
      lastId = entry.id;
      yield entry;
    }
  }
}
/** Returns the rest of the stream. For `StreamForm.Plain`, its counters are wrong. */
export function skipStream(reader: PayloadReader, form: StreamForm): StreamState {
  for (let strings = 2 * reader.length(); strings > 0; strings--) reader.skipString();
  reader.length();
  return readAfterEntries(reader, form, []);
}
function readAfterEntries(reader: PayloadReader, form: StreamForm, entries: StreamEntry[]): DumpedStream {
  const hasCounters = form >= StreamForm.Counted;
  const lastId = readId(reader);
  let deletedId = 0n;
  let added = entries.length;
  if (hasCounters) {
    readId(reader);
    deletedId = readId(reader);
    added = reader.length();
  }
  const groups = Array.from({ length: reader.count() }, () => readGroup(reader, form));
  const producers = form >= StreamForm.Producers ? readProducers(reader) : undefined;
  if (hasCounters) return { entries, lastId, deletedId, added, groups, producers };
  const state = { lastId, deletedId, added, length: entries.length, firstId: entries[0]?.id ?? 0n };
  const counted = groups.map((group) => ({ ...group, readCount: countUntil(state, group.lastId) }));
  return { entries, lastId, deletedId, added, groups: counted };
}
function readId(reader: PayloadReader): StreamId {
  const milliseconds = reader.integer();
  return streamId(milliseconds, reader.integer());
}
function idIn(bytes: Uint8Array): StreamId {
  if (bytes.length !== 16) throw new BadPayload("an id without 16 bytes");
  return idOfBytes(bytes);
}
/** Reads the idempotent producers; undefined if the stream never had any. */
function readProducers(reader: PayloadReader): StreamProducers | undefined {
  const [seconds, tagsMax] = [reader.length(), reader.length()];
  const producers = Array.from({ length: reader.count() }, () => ({
    name: reader.string(),
    tags: Array.from({ length: reader.count() }, () => [reader.string(), readId(reader)] as const),
  }));
  const [added, duplicates] = [reader.length(), reader.length()];
  const areDistinct = (names: readonly Uint8Array[]) =>
    new Set(names.map((name) => decodeLatin1(name))).size === names.length;
  const isValid = [seconds, tagsMax].every((limit) => limit > 0 && limit < 2 ** 31) &&
    [added, duplicates].every(Number.isSafeInteger) && areDistinct(producers.map(({ name }) => name)) &&
    producers.every(({ tags }) => areDistinct(tags.map(([tag]) => tag)));
  if (!isValid) throw new BadPayload("invalid producers of a stream");
  const isUsed = added > 0 || producers.length > 0 || seconds !== defaultMetadata.seconds ||
    tagsMax !== defaultMetadata.tagsMax;
  return isUsed ? { seconds, tagsMax, producers, added, duplicates } : undefined;
}

function readGroup(reader: PayloadReader, form: StreamForm): DumpedGroup {
  const name = reader.string();
  const lastId = readId(reader);
  const count = form >= StreamForm.Counted ? reader.integer() : UNKNOWN;
  const deliveries = new Map<string, Omit<PendingEntry, "consumer">>();
  for (let left = reader.count(); left > 0; left--) {
    const id = idIn(reader.take(16));
    deliveries.set(keyOfId(id), {
      id,
      deliveredAt: reader.time(),
      deliveries: Math.min(reader.length(), DELIVERIES_MAX),
    });
  }
  const readDelivery = () => {
    const delivery = deliveries.get(keyOfId(idIn(reader.take(16))));
    if (delivery === undefined) throw new BadPayload("an entry that isn't pending");
    return delivery;
  };
  const pending: PendingEntry[] = [];
  const consumers = Array.from({ length: reader.count() }, () => {
    const [name, seenAt] = [reader.string(), reader.time()];
    const consumer = { name, seenAt, activeAt: form >= StreamForm.Active ? reader.time() : seenAt };
    for (let left = reader.count(); left > 0; left--) pending.push({ ...readDelivery(), consumer: consumer.name });
    return consumer;
  });
  const released = form >= StreamForm.Released ? reader.count() : 0;
  for (let order = 1; order <= released; order++) {
    pending.push({ ...readDelivery(), consumer: undefined, deliveredAt: order });
  }
  if (pending.length !== deliveries.size) throw new BadPayload("a pending entry without a consumer");
  return { name, lastId, readCount: count === UNKNOWN ? undefined : Number(count), consumers, pending };
}

/**
 * Converts a stream for older Redis versions, which have no idempotent producers and need a consumer for each pending
 * entry. Released entries are assigned to the first consumer, and other consumers can claim them immediately.
 */
export function inOlderForm(stream: DumpedStream): DumpedStream {
  const groups = stream.groups.map((group) => {
    if (group.pending.every(({ consumer }) => consumer !== undefined)) return group;
    const consumers = group.consumers.length > 0
      ? group.consumers
      : [{ name: encode("released"), seenAt: 0, activeAt: 0 }];
    const owned = { consumer: consumers[0]!.name, deliveredAt: 0 };
    const pending = group.pending.map((entry) => entry.consumer === undefined ? { ...entry, ...owned } : entry);
    return { ...group, consumers, pending };
  });
  return { ...stream, groups, producers: undefined };
}

function readNode(first: StreamId, bytes: Uint8Array): StreamEntry[] {
  const entries: StreamEntry[] = [];
  const elements = readListpack(bytes);
  let index = 0;
  const next = () => elements[index++] ?? fail();
  const integer = () => BigInt(decode(next()) || fail());
  const fail = (): never => {
    throw new BadPayload("a stream entry ends too early");
  };
  const total = Number(integer()) + Number(integer());
  const names = Array.from({ length: Number(integer()) }, next);
  next();
  for (let left = total; left > 0; left--) {
    const flags = Number(integer());
    const milliseconds = BigInt.asUintN(64, millisecondsOf(first) + integer());
    const id = streamId(milliseconds, BigInt.asUintN(64, sequenceOf(first) + integer()));
    const fields = (flags & SAME_FIELDS) !== 0
      ? names.flatMap((name) => [name, next()])
      : Array.from({ length: 2 * Number(integer()) }, next);
    next();
    if ((flags & DELETED) === 0) entries.push({ id, fields });
  }
  return entries;
}
