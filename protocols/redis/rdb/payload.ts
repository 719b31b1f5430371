/**
 * The payload of DUMP and RESTORE, in the format of Redis' RDB files: a key can be copied between this engine and a
 * Redis server in either direction.
 *
 *     type | value | RDB version (2 bytes) | CRC-64 of all that (8 bytes)
 *
 * The engine writes the plain types, which every Redis since 4.0 reads. Hashes with expiring fields use the type of
 * Redis 7.4. Arrays, and streams with released entries or idempotent producers, use the types of 8.8. The compact types
 * are read, but never written. The format is defined by `rdb.c` of Redis and of Valkey. Valkey numbers its versions
 * from 80 on.
 */
import { type ByteRange, ByteWriter, decode, equalBytes } from "../../../core/lib/bytes.ts";
import type { StreamId } from "../../../core/storage/embedded/data_types/stream_id.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import {
  type DumpedValue,
  readStreamState,
  readValue,
  type StreamState,
} from "../../../core/storage/embedded/values.ts";
import { readArray, writeArray } from "./array.ts";
import { crc64 } from "./crc64.ts";
import {
  BadPayload,
  PayloadReader,
  stringWriter,
  writeLength,
  writeScore,
  writeString,
  writeTime,
} from "./encoding.ts";
import { readIntegerSet, readListpack } from "./listpack.ts";
import {
  type Entries,
  entriesOf,
  needsLatestForm,
  readStream,
  StreamForm,
  writeNodes,
  writeStreamState,
} from "./stream.ts";
import { readZiplist, readZipmap } from "./ziplist.ts";

/** Types of values, named as in `rdb.h`. */
export const Type = {
  String: 0,
  List: 1,
  Set: 2,
  Hash: 4,
  SortedSet: 5,
  IntegerSet: 11,
  HashListpack: 16,
  SortedSetListpack: 17,
  Quicklist: 18,
  SetListpack: 20,
  Module: 7,
  /** Before Redis 7.0. */
  SortedSetOfTexts: 3,
  HashZipmap: 9,
  ListZiplist: 10,
  SortedSetZiplist: 12,
  HashZiplist: 13,
  QuicklistOfZiplists: 14,
  PlainStream: 15,
  Stream: 19,
  /** A stream with the active time of each consumer. */
  StreamOfActive: 21,
  /** A stream with the ids of idempotent producers. */
  StreamOfProducers: 26,
  /** A stream with pending entries that consumers have released (XNACK). */
  StreamOfReleased: 27,
  /** Hashes with fields that expire. */
  ValkeyHash: 22,
  ExpiringHash: 24,
  ExpiringHashListpack: 25,
  Array: 28,
} as const;

export const streamForms: Readonly<Record<number, StreamForm>> = {
  [Type.PlainStream]: StreamForm.Plain,
  [Type.Stream]: StreamForm.Counted,
  [Type.StreamOfActive]: StreamForm.Active,
  [Type.StreamOfProducers]: StreamForm.Producers,
  [Type.StreamOfReleased]: StreamForm.Released,
};

/** The RDB version of Redis 7.0, in which payloads are written. */
export const VERSION = 10;
/** The RDB version of Redis 7.4, the first with fields that expire. */
export const FIELD_EXPIRY_VERSION = 12;
/** The RDB version of Redis 8.8, the first with arrays, and with entries that consumers have released. */
export const LATEST_VERSION = 14;
/** The first RDB version that is specific to Valkey. */
export const VALKEY_VERSION = 80;
export const FOOTER_BYTES = 10;
const USUAL_ELEMENT_BYTES = 24;
/** A node of a quicklist that is one large element instead of a listpack. */
const PLAIN_NODE = 1;

/** Special length bytes of a score in text form, and the values that they stand for. */
export const scoresWithoutText: Readonly<Record<number, number>> = { 253: NaN, 254: Infinity, 255: -Infinity };

/** True for RDB versions up to those of Redis 8.8 and Valkey 9.1. */
export function isKnownVersion(version: number): boolean {
  return version <= LATEST_VERSION || version === VALKEY_VERSION;
}

/** Returns false if the payload is damaged or comes from a later version of Redis. A checksum of 0 means none. */
export function hasValidFooter(payload: Uint8Array): boolean {
  const footer = payload.length - FOOTER_BYTES;
  if (footer < 0 || !isKnownVersion(versionOf(payload))) return false;
  if (payload.subarray(footer + 2).every((byte) => byte === 0)) return true;
  return equalBytes(payload, footer + 2, payload.length, crc64(payload.subarray(0, footer + 2)));
}

/** The version in the footer; 0 if there is none. */
export function versionOf(payload: Uint8Array): number {
  const footer = payload.length - FOOTER_BYTES;
  return footer < 0 ? 0 : payload[footer]! + 256 * payload[footer + 1]!;
}

/** Returns the payload of the key that `dataset.keyspace` has found last. */
export function dumpFound(dataset: Dataset): Uint8Array {
  const { keyspace: { type, count } } = dataset;
  // A buffer that grows is copied.
  const out = new ByteWriter(2 * FOOTER_BYTES + (type === KeyType.String ? count : USUAL_ELEMENT_BYTES * count));
  writeFooter(0, out, writeFound(dataset, out));
  return out.bytes.subarray(0, out.length);
}

/**
 * Like `writeTypeAndBody`, for the key that `dataset.keyspace` has found last. Clients wait meanwhile, so the common
 * types are written without a copy of each element.
 */
export function writeFound(dataset: Dataset, out: ByteWriter): number {
  const { keyspace, keyspace: { id, type, count, records }, lists, sets, hashes, sortedSets, streams } = dataset;
  const strings = stringWriter(out);
  const writeRange = ({ bytes, start, end }: ByteRange) => strings.bulk(bytes, start, end);
  const begin = (type: number) => {
    out.byte(type);
    writeLength(count, out);
  };
  if (type === KeyType.String && !records.isCold(id)) {
    begin(Type.String);
    out.copy(records.stringBytes(id), records.stringStart(id), records.stringStart(id) + count);
  } else if (type === KeyType.List) {
    begin(Type.List);
    lists.write(id, count, 0, count - 1, strings);
  } else if (type === KeyType.Set) {
    begin(Type.Set);
    const value = keyspace.valueOf(id);
    sets.elements.visit(value, (member) => writeRange(sets.elements.name(value, member)));
  } else if (type === KeyType.Hash && !records.hasExpiringFields(id)) {
    begin(Type.Hash);
    hashes.writeAll(id, true, true, strings);
  } else if (type === KeyType.Hash && count === records.sizeOf(id)) {
    const first = hashes.nextExpiry(id);
    out.byte(Type.ExpiringHash);
    writeTime(first, out);
    writeLength(count, out);
    hashes.elements.visit(keyspace.valueOf(id), (field) => {
      writeFieldTime(hashes.expiryOf(id, hashes.nameOf(id, field)), first, out);
      hashes.writeName(id, field, strings);
      hashes.writeValue(id, field, strings);
    });
    return FIELD_EXPIRY_VERSION;
  } else if (type === KeyType.SortedSet) {
    begin(Type.SortedSet);
    const [value, { elements }] = [keyspace.valueOf(id), sortedSets];
    elements.visit(value, (member) => {
      writeRange(elements.name(value, member));
      writeScore(elements.scoreOf(value, member), out);
    });
  } else if (type === KeyType.Stream) {
    const entries: Entries = (visit) => streams.forEach(streams.slice(id, 0, count), visit);
    return writeStream(readStreamState(dataset, id), entries, count, streams.firstId(id), out);
  } else return writeTypeAndBody(readValue(dataset), out);
  return VERSION;
}

/** Appends the payload of a value to `out`. Valkey has a type of its own for hashes whose fields expire. */
export function writePayload(value: DumpedValue, out: ByteWriter, isForValkey = false): void {
  const start = out.length;
  const version = writeTypeAndBody(value, out, isForValkey);
  writeFooter(start, out, version);
}

/** Appends a payload without its footer. Returns the RDB version for the footer. */
export function writeTypeAndBody(value: DumpedValue, out: ByteWriter, isForValkey = false): number {
  const { type, elements, scores, fieldExpiries, stream } = value;
  if (fieldExpiries?.some((time) => time > 0)) return writeExpiringHash(elements, fieldExpiries, isForValkey, out);
  switch (type) {
    case KeyType.String:
      out.byte(Type.String);
      writeString(elements[0]!, out);
      break;
    case KeyType.List:
    case KeyType.Set:
      out.byte(type === KeyType.List ? Type.List : Type.Set);
      writeLength(elements.length, out);
      for (const element of elements) writeString(element, out);
      break;
    case KeyType.Hash:
      out.byte(Type.Hash);
      writeLength(elements.length / 2, out);
      for (const element of elements) writeString(element, out);
      break;
    case KeyType.SortedSet:
      out.byte(Type.SortedSet);
      writeLength(elements.length, out);
      for (const [i, member] of elements.entries()) {
        writeString(member, out);
        writeScore(scores[i]!, out);
      }
      break;
    case KeyType.Stream: {
      const { entries } = stream!;
      return writeStream(stream!, entriesOf(entries), entries.length, entries[0]?.id ?? 0n, out);
    }
    case KeyType.Array:
      out.byte(Type.Array);
      writeArray(value, out);
      return LATEST_VERSION;
    default:
      throw new BadPayload("a Memcached item has no payload");
  }
  return VERSION;
}

function writeStream(state: StreamState, entries: Entries, length: number, firstId: StreamId, out: ByteWriter): number {
  const isLatestForm = needsLatestForm(state);
  out.byte(isLatestForm ? Type.StreamOfReleased : Type.Stream);
  const nodes = new ByteWriter();
  writeLength(writeNodes(entries, nodes), out);
  out.copy(nodes.bytes, 0, nodes.length);
  writeStreamState(state, length, firstId, out, isLatestForm);
  return isLatestForm ? LATEST_VERSION : VERSION;
}

function writeExpiringHash(
  elements: readonly Uint8Array[],
  times: readonly number[],
  isForValkey: boolean,
  out: ByteWriter,
): number {
  const first = times.reduce((min, time) => time > 0 ? Math.min(min, time) : min, Infinity);
  out.byte(isForValkey ? Type.ValkeyHash : Type.ExpiringHash);
  if (!isForValkey) writeTime(first, out);
  writeLength(times.length, out);
  for (const [i, time] of times.entries()) {
    if (!isForValkey) writeFieldTime(time, first, out);
    writeString(elements[2 * i]!, out);
    writeString(elements[2 * i + 1]!, out);
    if (isForValkey) writeTime(time === 0 ? -1 : time, out);
  }
  return isForValkey ? VALKEY_VERSION : FIELD_EXPIRY_VERSION;
}

/** Writes when a field expires (0 for never), given the earliest time of its hash. */
export function writeFieldTime(time: number, first: number, out: ByteWriter): void {
  writeLength(time === 0 ? 0 : time - first + 1, out);
}

/** Ends the payload that begins at `start`. */
export function writeFooter(start: number, out: ByteWriter, version: number = VERSION): void {
  out.byte(version);
  out.byte(0);
  out.copy(crc64(out.bytes.subarray(start, out.length)));
}

/** Reads a payload with a valid footer. Throws `BadPayload`. The elements share its memory. */
export function readPayload(payload: Uint8Array): DumpedValue {
  const reader = new PayloadReader(payload.subarray(0, payload.length - FOOTER_BYTES));
  const value = decodeValue(reader, versionOf(payload) >= VALKEY_VERSION);
  if (reader.offset !== reader.bytes.length) throw new BadPayload("trailing bytes after the value");
  const isEmpty = value.type !== KeyType.String && value.stream === undefined && value.elements.length === 0;
  if (isEmpty || (value.type === KeyType.Hash && value.elements.length % 2 !== 0)) throw new BadPayload("no elements");
  return value;
}

/** The types whose value is only a sequence of strings, and how each is read. */
const stringSequences: Readonly<Record<number, readonly [KeyType, (reader: PayloadReader) => Uint8Array[]]>> = {
  [Type.String]: [KeyType.String, (reader) => [reader.string()]],
  [Type.List]: [KeyType.List, (reader) => reader.strings(reader.length())],
  [Type.ListZiplist]: [KeyType.List, (reader) => readZiplist(reader.string())],
  [Type.QuicklistOfZiplists]: [KeyType.List, (reader) => reader.strings(reader.length()).flatMap(readZiplist)],
  [Type.Quicklist]: [KeyType.List, readQuicklist],
  [Type.Set]: [KeyType.Set, (reader) => reader.strings(reader.length())],
  [Type.IntegerSet]: [KeyType.Set, (reader) => readIntegerSet(reader.string())],
  [Type.SetListpack]: [KeyType.Set, (reader) => readListpack(reader.string())],
  [Type.Hash]: [KeyType.Hash, (reader) => reader.strings(2 * reader.length())],
  [Type.HashListpack]: [KeyType.Hash, (reader) => readListpack(reader.string())],
  [Type.HashZipmap]: [KeyType.Hash, (reader) => readZipmap(reader.string())],
  [Type.HashZiplist]: [KeyType.Hash, (reader) => readZiplist(reader.string())],
};

function decodeValue(reader: PayloadReader, isOfValkey: boolean): DumpedValue {
  const type = reader.byte();
  const sequence = stringSequences[type];
  if (sequence !== undefined) return { type: sequence[0], elements: sequence[1](reader), scores: [] };
  switch (type) {
    case Type.SortedSet:
      return readSortedSet(reader, () => reader.view(8).getFloat64(0, true));
    case Type.SortedSetOfTexts:
      return readSortedSet(reader, readTextScore);
    case Type.SortedSetZiplist:
    case Type.SortedSetListpack: {
      const pairs = (type === Type.SortedSetZiplist ? readZiplist : readListpack)(reader.string());
      if (pairs.length % 2 !== 0) throw new BadPayload("a member without a score");
      const scores = pairs.filter((_, i) => i % 2 === 1).map(readScore);
      return { type: KeyType.SortedSet, elements: pairs.filter((_, i) => i % 2 === 0), scores };
    }
    case Type.Array:
      return readArray(reader);
    case Type.ValkeyHash:
    case Type.ExpiringHash:
    case Type.ExpiringHashListpack:
      if ((type === Type.ValkeyHash) !== isOfValkey) throw new BadPayload("an unknown type");
      return readExpiringHash(reader, type);
    default:
      if (streamForms[type] === undefined) throw new BadPayload("an unknown type");
      return { type: KeyType.Stream, elements: [], scores: [], stream: readStream(reader, streamForms[type]) };
  }
}

function readQuicklist(reader: PayloadReader): Uint8Array[] {
  return Array.from({ length: reader.count() }, () => readQuicklistNode(reader)).flat();
}
export function readQuicklistNode(reader: PayloadReader): Uint8Array[] {
  return reader.length() === PLAIN_NODE ? [reader.string()] : readListpack(reader.string());
}
function readTextScore(reader: PayloadReader): number {
  const length = reader.byte();
  return scoresWithoutText[length] ?? readScore(reader.take(length));
}

function readSortedSet(reader: PayloadReader, nextScore: (reader: PayloadReader) => number): DumpedValue {
  const elements: Uint8Array[] = [];
  const scores: number[] = [];
  for (let count = reader.length(); count > 0; count--) {
    elements.push(reader.string());
    scores.push(nextScore(reader));
  }
  if (scores.some(Number.isNaN)) throw new BadPayload("a score that isn't a number");
  return { type: KeyType.SortedSet, elements, scores };
}

function readExpiringHash(reader: PayloadReader, type: number): DumpedValue {
  const elements: Uint8Array[] = [];
  const fieldExpiries: number[] = [];
  if (type === Type.ExpiringHashListpack) {
    reader.time();
    const listpack = readListpack(reader.string());
    if (listpack.length % 3 !== 0) throw new BadPayload("a field without an expiry time");
    for (let i = 0; i < listpack.length; i += 3) {
      elements.push(listpack[i]!, listpack[i + 1]!);
      fieldExpiries.push(readScore(listpack[i + 2]!));
    }
  } else if (type === Type.ValkeyHash) {
    for (let count = reader.length(); count > 0; count--) {
      elements.push(reader.string(), reader.string());
      fieldExpiries.push(Math.max(0, reader.time()));
    }
  } else {
    // Times are written as the distance to the first one, plus 1.
    const first = reader.time();
    for (let count = reader.length(); count > 0; count--) {
      const distance = reader.length();
      elements.push(reader.string(), reader.string());
      fieldExpiries.push(distance === 0 ? 0 : first + distance - 1);
    }
  }
  if (!fieldExpiries.every((time) => Number.isInteger(time) && time >= 0)) {
    throw new BadPayload("an invalid expiry time");
  }
  // Valkey allows later times than the engine stores (expire_time.ts).
  const clamped = fieldExpiries.map((time) => Math.min(time, Number.MAX_SAFE_INTEGER));
  return { type: KeyType.Hash, elements, scores: [], fieldExpiries: clamped };
}

function readScore(text: Uint8Array): number {
  const score = decode(text);
  const value = Number(score.replace(/^(-?)inf$/, "$1Infinity"));
  if (score === "" || Number.isNaN(value)) throw new BadPayload("a score that isn't a number");
  return value;
}
