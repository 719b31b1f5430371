/**
 * The payload of DUMP and RESTORE, in the format of Redis' RDB files: a key can be copied between this engine and a
 * Redis server in either direction.
 *
 *     type | value | RDB version (2 bytes) | CRC-64 of all that (8 bytes)
 *
 * Written are the plain types, which every Redis since 4.0 reads, and for hashes whose fields expire that of Redis
 * 7.4. Arrays, and streams with released entries or idempotent producers, have those of 8.8. The compact types are
 * read only.
 * The format is defined by `rdb.c` of Redis and of Valkey. Valkey numbers its versions from 80 on.
 */
import { ByteWriter, equalBytes } from "../../../../core/lib/bytes.ts";
import { KeyType } from "../../../../core/storage/embedded/schema.ts";
import { readArray, writeArray } from "./array.ts";
import { writeCrc64 } from "./crc64.ts";
import { PayloadReader, writeLength, writeString, writeTime } from "./encoding.ts";
import { BadPayload, readIntegerSet, readListpack } from "./listpack.ts";
import type { DumpedValue } from "../../../../core/storage/embedded/values.ts";
import { needsLatestForm, readStream, StreamForm, writeStream } from "./stream.ts";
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
  /** A stream with the time when a consumer last got something. */
  StreamOfActive: 21,
  /** A stream with the ids of idempotent producers. */
  StreamOfProducers: 26,
  /** A stream with pending entries that consumers have given back. */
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
/** That of Redis 7.4, the first with fields that expire. */
export const FIELD_EXPIRY_VERSION = 12;
/** That of Redis 8.8, the first with arrays, and with entries that consumers have released. */
export const LATEST_VERSION = 14;
/** The first version of Valkey that isn't one of Redis. */
export const VALKEY_VERSION = 80;
/** The newest whose types are known: Redis 8.8, Valkey 9.1. */
const VERSION_MAX = 14;
const VALKEY_VERSION_MAX = 80;
export const FOOTER_BYTES = 10;
/** A node of a quicklist that is one large element instead of a listpack. */
const PLAIN_NODE = 1;

/** In place of the length of a score that is a text. */
export const scoresWithoutText: Readonly<Record<number, number>> = { 253: NaN, 254: Infinity, 255: -Infinity };

export function isKnownVersion(version: number): boolean {
  return version <= (version < VALKEY_VERSION ? VERSION_MAX : VALKEY_VERSION_MAX);
}

/** Returns false if the payload is damaged or comes from a later version of Redis. */
export function hasValidFooter(payload: Uint8Array): boolean {
  const footer = payload.length - FOOTER_BYTES;
  if (footer < 0 || !isKnownVersion(versionOf(payload))) return false;
  const checksum = new Uint8Array(8);
  writeCrc64(payload, 0, footer + 2, checksum, 0);
  return equalBytes(payload, footer + 2, payload.length, checksum);
}

/** The version in the footer; 0 if there is none. */
export function versionOf(payload: Uint8Array): number {
  const footer = payload.length - FOOTER_BYTES;
  return footer < 0 ? 0 : payload[footer]! + 256 * payload[footer + 1]!;
}

/** Appends the payload of a value to `out`. Valkey has a type of its own for hashes whose fields expire. */
export function writePayload(value: DumpedValue, out: ByteWriter, isForValkey = false): void {
  const { type, elements, scores, fieldExpiries, stream } = value;
  if (fieldExpiries?.some((time) => time > 0)) return writeExpiringHash(elements, fieldExpiries, isForValkey, out);
  const start = out.length;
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
        out.reserve(8);
        new DataView(out.bytes.buffer).setFloat64(out.length, scores[i]!, true);
        out.length += 8;
      }
      break;
    case KeyType.Stream: {
      const isLatestForm = needsLatestForm(stream!);
      out.byte(isLatestForm ? Type.StreamOfReleased : Type.Stream);
      writeStream(stream!, out, isLatestForm);
      return writeFooter(start, out, isLatestForm ? LATEST_VERSION : VERSION);
    }
    case KeyType.Array:
      out.byte(Type.Array);
      writeArray(value, out);
      return writeFooter(start, out, LATEST_VERSION);
    default:
      throw new BadPayload("a Memcached item has no payload");
  }
  writeFooter(start, out);
}

function writeExpiringHash(
  elements: readonly Uint8Array[],
  times: readonly number[],
  isForValkey: boolean,
  out: ByteWriter,
): void {
  const start = out.length;
  const first = times.reduce((min, time) => time > 0 ? Math.min(min, time) : min, Infinity);
  out.byte(isForValkey ? Type.ValkeyHash : Type.ExpiringHash);
  if (!isForValkey) writeTime(first, out);
  writeLength(times.length, out);
  for (const [i, time] of times.entries()) {
    if (!isForValkey) writeLength(time === 0 ? 0 : time - first + 1, out);
    writeString(elements[2 * i]!, out);
    writeString(elements[2 * i + 1]!, out);
    if (isForValkey) writeTime(time === 0 ? -1 : time, out);
  }
  writeFooter(start, out, isForValkey ? VALKEY_VERSION : FIELD_EXPIRY_VERSION);
}

/** Ends the payload that begins at `start`. */
export function writeFooter(start: number, out: ByteWriter, version: number = VERSION): void {
  out.byte(version);
  out.byte(0);
  out.reserve(8);
  writeCrc64(out.bytes, start, out.length, out.bytes, out.length);
  out.length += 8;
}

/** Reads a payload with a valid footer. Throws `BadPayload`. The elements share its memory. */
export function readPayload(payload: Uint8Array): DumpedValue {
  const reader = new PayloadReader(payload.subarray(0, payload.length - FOOTER_BYTES));
  const value = readValue(reader, versionOf(payload) >= VALKEY_VERSION);
  if (reader.offset !== reader.bytes.length) throw new BadPayload("bytes behind the value");
  const isEmpty = value.type !== KeyType.String && value.stream === undefined && value.elements.length === 0;
  if (isEmpty || (value.type === KeyType.Hash && value.elements.length % 2 !== 0)) throw new BadPayload("no elements");
  return value;
}

function readValue(reader: PayloadReader, isOfValkey: boolean): DumpedValue {
  const withoutScores = (type: KeyType, elements: readonly Uint8Array[]) => ({ type, elements, scores: [] });
  const type = reader.byte();
  switch (type) {
    case Type.String:
      return withoutScores(KeyType.String, [reader.string()]);
    case Type.List:
      return withoutScores(KeyType.List, reader.strings(reader.length()));
    case Type.Set:
      return withoutScores(KeyType.Set, reader.strings(reader.length()));
    case Type.Hash:
      return withoutScores(KeyType.Hash, reader.strings(2 * reader.length()));
    case Type.SortedSet:
    case Type.SortedSetOfTexts:
      return readSortedSet(reader, type === Type.SortedSet ? readBinaryScore : readTextScore);
    case Type.IntegerSet:
      return withoutScores(KeyType.Set, readIntegerSet(reader.string()));
    case Type.SetListpack:
      return withoutScores(KeyType.Set, readListpack(reader.string()));
    case Type.HashListpack:
      return withoutScores(KeyType.Hash, readListpack(reader.string()));
    case Type.HashZipmap:
      return withoutScores(KeyType.Hash, readZipmap(reader.string()));
    case Type.HashZiplist:
      return withoutScores(KeyType.Hash, readZiplist(reader.string()));
    case Type.ListZiplist:
      return withoutScores(KeyType.List, readZiplist(reader.string()));
    case Type.QuicklistOfZiplists:
      return withoutScores(KeyType.List, reader.strings(reader.length()).flatMap(readZiplist));
    case Type.SortedSetZiplist:
    case Type.SortedSetListpack: {
      const pairs = (type === Type.SortedSetZiplist ? readZiplist : readListpack)(reader.string());
      if (pairs.length % 2 !== 0) throw new BadPayload("a member without a score");
      const scores = pairs.filter((_, i) => i % 2 === 1).map(readScore);
      return { type: KeyType.SortedSet, elements: pairs.filter((_, i) => i % 2 === 0), scores };
    }
    case Type.Quicklist: {
      const elements: Uint8Array[] = [];
      for (let nodes = reader.length(); nodes > 0; nodes--) {
        const isPlain = reader.length() === PLAIN_NODE;
        const node = reader.string();
        if (isPlain) elements.push(node);
        else for (const element of readListpack(node)) elements.push(element);
      }
      return withoutScores(KeyType.List, elements);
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
      return { ...withoutScores(KeyType.Stream, []), stream: readStream(reader, streamForms[type]) };
  }
}

function readBinaryScore(reader: PayloadReader): number {
  const score = reader.take(8);
  return new DataView(score.buffer, score.byteOffset).getFloat64(0, true);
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
  const score = new TextDecoder().decode(text);
  const value = Number(score.replace(/^(-?)inf$/, "$1Infinity"));
  if (score === "" || Number.isNaN(value)) throw new BadPayload("a score that isn't a number");
  return value;
}
