/**
 * Stream ids as 4 words, the highest first, which need no bigint. `IdOrder` keeps records in the order of their ids: a
 * record is a block of the arena that begins with one.
 */
import { ByteWriter } from "../../../lib/bytes.ts";
import type { Arena } from "../memory/arena.ts";
import { OrderIndex, type Target } from "../memory/order_index.ts";
import { LAST_ID, type StreamId, streamId } from "./stream_id.ts";

export const ID_WORDS = 4;

/** The sequence and the milliseconds of an id, and the same as words. */
const parts = new BigUint64Array(2);
const partWords = new Int32Array(parts.buffer);
const DASH = 45;

export function idOfWords(words: Int32Array, offset = 0): StreamId {
  for (let i = 0; i < ID_WORDS; i++) partWords[ID_WORDS - 1 - i] = words[offset + i]!;
  return streamId(parts[1]!, parts[0]!);
}
/** Returns `words`. */
export function setId(id: StreamId, words: Int32Array, offset = 0): Int32Array {
  parts[0] = id;
  parts[1] = id >> 64n;
  for (let i = 0; i < ID_WORDS; i++) words[offset + i] = partWords[ID_WORDS - 1 - i]!;
  return words;
}
export function copyId(source: Int32Array, sourceOffset: number, target: Int32Array, offset: number): void {
  for (let i = 0; i < ID_WORDS; i++) target[offset + i] = source[sourceOffset + i]!;
}
/** Negative if the first id is lower, 0 if they are equal. */
export function compareIds(a: Int32Array, aOffset: number, b: Int32Array, bOffset: number): number {
  for (let i = 0; i < ID_WORDS; i++) {
    const left = a[aOffset + i]!;
    const right = b[bOffset + i]!;
    if (left !== right) return left >>> 0 < right >>> 0 ? -1 : 1;
  }
  return 0;
}

/** Raises an id to `milliseconds-0`, or by one if it isn't lower. Returns false if it is the last possible id. */
export function advanceId(id: Int32Array, milliseconds: number): boolean {
  if (milliseconds > toNumber(id[0]!, id[1]!)) {
    id[0] = Math.floor(milliseconds / 2 ** 32);
    id[1] = milliseconds;
    id[2] = id[3] = 0;
    return true;
  }
  let last = ID_WORDS - 1;
  while (last >= 0 && id[last] === -1) last--;
  if (last < 0) return false;
  id[last]!++;
  while (++last < ID_WORDS) id[last] = 0;
  return true;
}

/** Formats ids as `milliseconds-sequence`. Those of a busy stream often share the first part. */
export class IdFormatter {
  readonly #text = new ByteWriter();
  readonly #last = new Int32Array(ID_WORDS);
  #sequenceAt = 0;

  /** The result is borrowed until the next call. */
  format(id: Int32Array): ByteWriter {
    const text = this.#text;
    if (id[1] !== this.#last[1] || id[0] !== this.#last[0] || this.#sequenceAt === 0) {
      copyId(id, 0, this.#last, 0);
      text.clear();
      writePart(id[0]!, id[1]!, text);
      text.byte(DASH);
      this.#sequenceAt = text.length;
    }
    text.length = this.#sequenceAt;
    writePart(id[2]!, id[3]!, text);
    return text;
  }
}

/** Writes an id as 16 big-endian bytes. Returns the offset after it. */
export function writeIdBytes(id: Int32Array, bytes: Uint8Array, offset: number): number {
  for (let i = 0; i < 4 * ID_WORDS; i++) bytes[offset++] = id[i >> 2]! >> 24 - 8 * (i & 3);
  return offset;
}
export function appendIdBytes(id: Int32Array, out: ByteWriter): void {
  out.reserve(4 * ID_WORDS);
  out.length = writeIdBytes(id, out.bytes, out.length);
}
/** The reverse of `writeIdBytes`. Returns `id`. */
export function readIdBytes(bytes: Uint8Array, offset: number, id: Int32Array): Int32Array {
  for (let i = 0; i < ID_WORDS; i++, offset += 4) {
    id[i] = bytes[offset]! << 24 | bytes[offset + 1]! << 16 | bytes[offset + 2]! << 8 | bytes[offset + 3]!;
  }
  return id;
}

/** Half of an id. Above 2^53 it is rounded. */
function toNumber(high: number, low: number): number {
  return (high >>> 0) * 2 ** 32 + (low >>> 0);
}
function writePart(high: number, low: number, out: ByteWriter): void {
  if (high === 0 && low >= 0) return out.decimal(low);
  const part = toNumber(high, low);
  out.decimal(part < Number.MAX_SAFE_INTEGER ? part : BigInt(high >>> 0) << 32n | BigInt(low >>> 0));
}

/** Like `OrderIndex`, one instance with one cursor serves all indexes. `word` is the offset of an id in a block. */
export class IdOrder implements Target {
  readonly order: OrderIndex;
  readonly #arena: Arena;
  /** The id that is searched. */
  readonly #id = new Int32Array(ID_WORDS);

  constructor(arena: Arena) {
    this.#arena = arena;
    this.order = new OrderIndex(arena);
  }

  read(block: number, word = 0): StreamId {
    return idOfWords(this.#arena.wordsOf(block), this.#arena.firstWordOf(block) + word);
  }
  write(block: number, id: StreamId, word = 0): void {
    setId(id, this.#arena.wordsOf(block), this.#arena.firstWordOf(block) + word);
  }

  /** Goes to the first record whose id isn't below `id`. Returns it if it has that id, else 0. */
  find(index: number, id: StreamId): number {
    setId(id, this.#id);
    return this.order.find(index, this);
  }
  /** Goes to the position of a record, which may be in another index. */
  seek(index: number, record: number): void {
    copyId(this.#arena.wordsOf(record), this.#arena.firstWordOf(record), this.#id, 0);
    this.order.seek(index, this);
  }
  /** Inserts a record that has a new id. */
  insert(index: number, record: number): void {
    this.seek(index, record);
    this.order.insert(record);
  }
  remove(index: number, record: number): void {
    this.seek(index, record);
    this.order.remove();
  }

  all(index: number): number[] {
    return this.range(index, 0n, LAST_ID, -1, () => true);
  }
  /** Up to `count` records (negative for all) with ids from `first` to `last` that `accepts` selects. */
  range(index: number, first: StreamId, last: StreamId, count: number, accepts: (record: number) => boolean): number[] {
    this.find(index, first);
    setId(last, this.#id);
    const records: number[] = [];
    while (records.length !== count) {
      const record = this.order.next();
      if (record === 0 || this.compare(record) > 0) break;
      if (accepts(record)) records.push(record);
    }
    return records;
  }

  compare(record: number): number {
    return compareIds(this.#arena.wordsOf(record), this.#arena.firstWordOf(record), this.#id, 0);
  }
}
