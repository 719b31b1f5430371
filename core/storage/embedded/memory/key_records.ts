/**
 * The records of keys: their fields, and the values of strings.
 *
 *     next, hash, length of the name | usage | kind | value | size | expiry | name | short string
 *
 * A short string is stored inline after the name, so that GET reads one place in memory. If it grows, it moves to a
 * block of its own, whose handle `value` has. The record's handle is the key's id, which only a rename or
 * defragmentation changes.
 */
import { copyBytes } from "../../../lib/bytes.ts";
import type { ChangeBuffer } from "../file/change_buffer.ts";
import type { RecordedKeys } from "../file/changes.ts";
import { KeyType } from "../schema.ts";
import type { Arena } from "./arena.ts";
import { Link } from "./hash_table.ts";
import { USAGE_BITS, USAGE_MASK } from "./usage.ts";

/** The words of a record. */
export const KeyWord = {
  ...Link,
  /** 24 bits that say when or how often the key was used (usage.ts), then 8 bits of the file (file/changes.ts). */
  Usage: 3,
  /** 4 bits for the KeyType; the rest belongs to the type. */
  Kind: 4,
  /** The handle of a string (0 if the string is inline), or of a collection's value. */
  Value: 5,
  /** Bytes of a string, or number of elements. */
  Size: 6,
  /** Index in the queue of keys that expire (expiry_queue.ts); 0 for never. */
  Expiry: 7,
} as const;

export const KIND_BITS = 4;
export const TYPE_MASK = (1 << KIND_BITS) - 1;
/** The form of a hash that has fields with an expiry time. */
export const EXPIRING_FIELDS = 1;
/** `KeyWord.Kind` of such a hash, which is never cold. */
export const EXPIRING_HASH = KeyType.Hash | EXPIRING_FIELDS << KIND_BITS;
/** Byte offset of the name. */
export const NAME_AT = 32;
/** Longer strings get a block of their own. */
export const SHORT_BYTES_MAX = 64;
/** The size of a cold string's or collection's address in the file. */
const ADDRESS_BYTES = 8;
const STATE_BYTES = 16;
/** Larger collections stay in the memory, because the next command would have to wait for them. */
const COLD_ELEMENTS_MAX = 100_000;
/** A growing string doubles its capacity, with at most this much spare room, or a sixteenth if that is more. */
const SPARE_BYTES_MAX = 1 << 20;
/**
 * The bit of `KeyWord.Kind` that marks a cold value: it is only in the file, and `KeyWord.Value` is a block with its
 * address there. It is read back when it is needed (file/key_state.ts).
 */
const COLD = 1 << 31;
/** A string's form has two bits. The bits between them and `COLD` are its memo plus 1. */
const MEMO_SHIFT = KIND_BITS + 2;
const MEMO_MASK = ~COLD & -1 << MEMO_SHIFT;

/** Where cold values are. */
export interface ValueFile {
  /** The address that bytes at `index` of the tick's changes will have. */
  addressOf(index: number): number;
  /** Reads `length` bytes at `address`. */
  readRange(address: number, length: number): Uint8Array;
}

export class KeyRecords implements RecordedKeys {
  readonly arena: Arena;
  /** Undefined for an engine in memory. */
  file: ValueFile | undefined;
  /** Set with `file`: adds the elements in the full state of a key to a collection without elements. */
  addElements: ((database: number, id: number, state: Uint8Array) => void) | undefined;
  /** Set with `file`: true if allocating `bytes` more would force another value out of memory. */
  lacksRoom: ((bytes: number) => boolean) | undefined;
  /** Size of all cold values in the file. */
  coldBytes = 0;

  constructor(arena: Arena) {
    this.arena = arena;
  }

  /**
   * Returns a new record with the name `bytes[start, end)`. `length`: of its string; its content is undefined. `usage`:
   * a number of `Usage`.
   */
  create(
    hash: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    type: KeyType,
    length: number,
    usage: number,
  ): number {
    const { arena } = this;
    const isShort = length <= SHORT_BYTES_MAX;
    const id = arena.allocate(NAME_AT + end - start + (isShort ? length : 0));
    const words = arena.wordsOf(id);
    const first = arena.firstWordOf(id);
    words[first + KeyWord.Hash] = hash;
    words[first + KeyWord.NameLength] = end - start;
    words[first + KeyWord.Usage] = usage;
    words[first + KeyWord.Kind] = type;
    words[first + KeyWord.Value] = isShort ? 0 : arena.allocate(length);
    words[first + KeyWord.Size] = length;
    words[first + KeyWord.Expiry] = 0;
    arena.write(id, NAME_AT, bytes, start, end);
    return id;
  }

  /**
   * Returns a copy of a record with another name, and of its string if it has one. Another value, the usage and the
   * expiry are up to the caller.
   */
  copy(id: number, hash: number, name: Uint8Array): number {
    const size = this.sizeOf(id);
    const isString = this.isString(id);
    const copy = this.create(hash, name, 0, name.length, this.typeOf(id), isString ? size : 0, 0);
    if (isString) {
      const start = this.stringStart(id);
      copyBytes(this.stringBytes(id), start, start + size, this.stringBytes(copy), this.stringStart(copy));
    }
    this.arena.set(copy, KeyWord.Size, size);
    this.arena.set(copy, KeyWord.Kind, this.arena.get(id, KeyWord.Kind));
    return copy;
  }
  /** Like `copy`, but takes a long string away from the old record. */
  rename(id: number, hash: number, name: Uint8Array): number {
    if (!this.isString(id) || this.sizeOf(id) <= SHORT_BYTES_MAX) return this.copy(id, hash, name);
    const renamed = this.create(hash, name, 0, name.length, this.typeOf(id), 0, 0);
    this.moveString(id, renamed);
    return renamed;
  }
  /**
   * Replaces the string of `to`. If that of `from` has a block of its own, it isn't copied, and `from` is left empty.
   */
  moveString(from: number, to: number): void {
    const { arena } = this;
    if (arena.get(from, KeyWord.Value) === 0) {
      const start = this.stringStart(from);
      return this.writeString(to, this.stringBytes(from), start, start + this.sizeOf(from), this.formOf(from));
    }
    this.freeString(to);
    for (const word of [KeyWord.Kind, KeyWord.Value, KeyWord.Size]) arena.set(to, word, arena.get(from, word));
    arena.set(from, KeyWord.Kind, this.typeOf(from));
    arena.set(from, KeyWord.Value, 0);
    arena.set(from, KeyWord.Size, 0);
  }

  typeOf(id: number): KeyType {
    return (this.arena.get(id, KeyWord.Kind) & TYPE_MASK) as KeyType;
  }
  /** What the type has stored with `setForm`; 0 at first. */
  formOf(id: number): number {
    const kind = this.arena.get(id, KeyWord.Kind) & ~COLD;
    return ((kind & TYPE_MASK) === KeyType.String ? kind & ~MEMO_MASK : kind) >>> KIND_BITS;
  }
  setForm(id: number, form: number): void {
    this.arena.set(id, KeyWord.Kind, this.typeOf(id) | form << KIND_BITS);
  }
  sizeOf(id: number): number {
    return this.arena.get(id, KeyWord.Size);
  }

  hasExpiringFields(id: number): boolean {
    return this.arena.get(id, KeyWord.Kind) === EXPIRING_HASH;
  }

  /** True for a string, and for a Memcached item. */
  isString(id: number): boolean {
    const type = this.typeOf(id);
    return type === KeyType.String || type === KeyType.Item;
  }

  /** How recently or how often the key was used: a number of `Usage`. */
  usageOf(id: number): number {
    return this.arena.get(id, KeyWord.Usage) & USAGE_MASK;
  }
  setUsage(id: number, usage: number): void {
    const words = this.arena.wordsOf(id);
    const index = this.arena.firstWordOf(id) + KeyWord.Usage;
    words[index] = words[index]! & ~USAGE_MASK | usage;
  }

  // ---- RecordedKeys
  writeName(id: number, buffer: ChangeBuffer): void {
    buffer.bytes(this.arena.bytesOf(id), this.nameStart(id), this.nameEnd(id));
  }
  hashOf(id: number): number {
    return this.arena.get(id, KeyWord.Hash);
  }
  segmentOf(id: number): number {
    return this.arena.get(id, KeyWord.Usage) >>> USAGE_BITS;
  }
  setSegment(id: number, segment: number): void {
    const words = this.arena.wordsOf(id);
    const index = this.arena.firstWordOf(id) + KeyWord.Usage;
    words[index] = words[index]! & USAGE_MASK | segment << USAGE_BITS;
  }

  /** Memory of the record and its string. A cold value counts as if it were in memory. */
  bytesOf(id: number): number {
    const value = this.arena.get(id, KeyWord.Value);
    const bytes = this.arena.sizeOf(id);
    if (this.isCold(id)) return bytes + this.#coldBytesOf(id);
    return this.isString(id) && value !== 0 ? bytes + this.arena.sizeOf(value) : bytes;
  }

  /** Relocates the block that `KeyWord.Value` names, and returns its handle. */
  relocateValue(id: number): number {
    return this.arena.relocateAt(id, KeyWord.Value);
  }

  // ---- The name is `arena.bytesOf(id)[nameStart, nameEnd)`.
  nameStart(id: number): number {
    return this.arena.startOf(id) + NAME_AT;
  }
  nameEnd(id: number): number {
    return this.nameStart(id) + this.arena.get(id, KeyWord.NameLength);
  }
  /** Returns a copy of the key's name. */
  nameOf(id: number): Uint8Array<ArrayBuffer> {
    return this.arena.copy(id, NAME_AT, this.arena.get(id, KeyWord.NameLength));
  }

  // ---- A string is `stringBytes[stringStart, stringStart + sizeOf)`.
  stringBytes(id: number): Uint8Array<ArrayBuffer> {
    const value = this.#stringBlock(id);
    return this.arena.bytesOf(value === 0 ? id : value);
  }
  stringStart(id: number): number {
    const value = this.#stringBlock(id);
    return value === 0 ? this.nameEnd(id) : this.arena.startOf(value);
  }
  #stringBlock(id: number): number {
    const value = this.arena.get(id, KeyWord.Value);
    if (value === 0 || !this.isCold(id)) return value;
    this.writeString(id, this.readCold(id), 0, this.sizeOf(id), this.formOf(id));
    return this.arena.get(id, KeyWord.Value);
  }

  /** A number that was computed from the string, or -1. It is only in memory, and any write clears it. */
  memoOf(id: number): number {
    return ((this.arena.get(id, KeyWord.Kind) & MEMO_MASK) >> MEMO_SHIFT) - 1;
  }
  /** Does nothing if the number needs more than 25 bits. */
  setMemo(id: number, memo: number): void {
    if (memo >= MEMO_MASK >> MEMO_SHIFT) return;
    this.arena.set(id, KeyWord.Kind, this.arena.get(id, KeyWord.Kind) & ~MEMO_MASK | memo + 1 << MEMO_SHIFT);
  }

  // ---- Cold values
  isCold(id: number): boolean {
    return this.arena.get(id, KeyWord.Kind) < 0;
  }
  /**
   * True if the value can leave the memory. A string can only if it has a block of its own. Each lookup of a hash
   * whose fields expire needs their times.
   */
  canBecomeCold(id: number): boolean {
    const type = this.typeOf(id);
    if (this.isCold(id) || type === KeyType.Item || this.hasExpiringFields(id)) return false;
    if (type === KeyType.String) return this.arena.get(id, KeyWord.Value) !== 0;
    const size = this.sizeOf(id);
    return size > 0 && size <= COLD_ELEMENTS_MAX;
  }
  #coldBytesOf(id: number): number {
    return this.isString(id) ? this.sizeOf(id) : this.arena.getDouble(this.arena.get(id, KeyWord.Value), 2);
  }

  /** Marks a collection as cold. Its full state is in the data file at `address`, and is `bytes` long. */
  setState(id: number, address: number, bytes: number): void {
    const { arena } = this;
    let block = arena.get(id, KeyWord.Value);
    if (block === 0) {
      block = arena.allocate(STATE_BYTES);
      arena.set(id, KeyWord.Value, block);
      arena.set(id, KeyWord.Kind, arena.get(id, KeyWord.Kind) | COLD);
      this.coldBytes += bytes;
    }
    arena.setDouble(block, 0, address);
    arena.setDouble(block, 2, bytes);
  }
  /** Reads the state of a cold collection. */
  readState(id: number): Uint8Array {
    return this.file!.readRange(this.addressOf(id), this.#coldBytesOf(id));
  }

  /** Where a cold value is in the file. */
  addressOf(id: number): number {
    return this.arena.getDouble(this.arena.get(id, KeyWord.Value), 0);
  }
  /** Reads the string, or a part of it, but leaves it cold. */
  readCold(id: number, start = 0, end: number = this.sizeOf(id)): Uint8Array {
    const size = this.sizeOf(id);
    // Skip the length prefix, a varint.
    const lengthBytes = Math.max(1, Math.ceil((32 - Math.clz32(size)) / 7));
    return this.file!.readRange(this.addressOf(id) + lengthBytes + start, end - start);
  }
  /** Frees the string, which is in the file at `address`. */
  makeCold(id: number, address: number, size: number = this.sizeOf(id)): void {
    const { arena } = this;
    this.freeString(id);
    const block = arena.allocate(ADDRESS_BYTES);
    arena.setDouble(block, 0, address);
    arena.set(id, KeyWord.Value, block);
    arena.set(id, KeyWord.Size, size);
    arena.set(id, KeyWord.Kind, arena.get(id, KeyWord.Kind) | COLD);
    this.coldBytes += size;
  }
  /** Frees the string of a record, which is then empty, or the address of a cold value. */
  freeString(id: number): void {
    const { arena } = this;
    if (this.isCold(id)) {
      this.coldBytes -= this.#coldBytesOf(id);
      arena.set(id, KeyWord.Kind, arena.get(id, KeyWord.Kind) & ~COLD);
    }
    const value = arena.get(id, KeyWord.Value);
    if (value !== 0) arena.free(value);
    arena.set(id, KeyWord.Value, 0);
    arena.set(id, KeyWord.Size, 0);
  }

  /** Replaces a string by `bytes[start, end)`. */
  writeString(id: number, bytes: Uint8Array, start: number, end: number, form: number): void {
    const { arena } = this;
    const words = arena.wordsOf(id);
    const first = arena.firstWordOf(id);
    if (words[first + KeyWord.Kind]! < 0) this.freeString(id);
    words[first + KeyWord.Kind] = words[first + KeyWord.Kind]! & TYPE_MASK | form << KIND_BITS;
    if (words[first + KeyWord.Value] === 0 && words[first + KeyWord.Size] === end - start) {
      // The usual case: a short string that is as long as before.
      copyBytes(bytes, start, end, arena.bytesOf(id), 4 * first + NAME_AT + words[first + KeyWord.NameLength]!);
    } else {
      this.replaceString(id, end - start);
      copyBytes(bytes, start, end, this.stringBytes(id), this.stringStart(id));
    }
  }

  /** Changes the length of a string. Its content is undefined then. */
  replaceString(id: number, length: number): void {
    const { arena } = this;
    const value = arena.get(id, KeyWord.Value);
    arena.set(id, KeyWord.Size, length);
    if (value !== 0) {
      const size = arena.sizeOf(value);
      if (length <= size && 2 * length >= size) return;
      arena.free(value);
    }
    arena.set(id, KeyWord.Value, length <= this.#roomAfterName(id) ? 0 : arena.allocate(length));
  }

  /** Makes a string longer and keeps its content. The new bytes are undefined. */
  extendString(id: number, length: number): void {
    const { arena } = this;
    const value = this.#stringBlock(id);
    if (length > (value === 0 ? this.#roomAfterName(id) : arena.sizeOf(value))) {
      const bytes = length + Math.min(length, Math.max(SPARE_BYTES_MAX, length >>> 4));
      if (value === 0) {
        const start = this.nameEnd(id);
        const block = arena.allocate(bytes);
        arena.write(block, 0, arena.bytesOf(id), start, start + this.sizeOf(id));
        arena.set(id, KeyWord.Value, block);
      } else arena.set(id, KeyWord.Value, arena.resize(value, bytes));
    }
    arena.set(id, KeyWord.Size, length);
  }

  /** The maximum length of an inline string in this record. */
  #roomAfterName(id: number): number {
    return this.arena.sizeOf(id) - NAME_AT - this.arena.get(id, KeyWord.NameLength);
  }
}
