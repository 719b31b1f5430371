/**
 * Consecutive entries of a stream in one block of the arena. Names and values are packed (memory/packed.ts), and other
 * numbers have 7 bits per byte.
 *
 *     block    offset of the first entry | of the last one | of the end | number of names | names | entries
 *     entry    size and flags | id | values, or the number of names, and names and values in turn
 *     id       milliseconds since the base id, and sequence; or all 16 bytes
 *
 * The names are those of the entry that the block was created for. No entry depends on another, so removing one only
 * closes its gap. Outside of a block, the _fields_ of an entry are its names and values in turn, each with its length.
 */
import { BinaryReader, integer, sizeOfInteger } from "../../../lib/binary_codec.ts";
import { type ByteRange, type ByteWriter, NO_BYTES } from "../../../lib/bytes.ts";
import type { Arena } from "../memory/arena.ts";
import { Packer, skipPacked, Unpacker } from "../memory/packed.ts";
import { compareIds, ID_WORDS, readIdBytes, writeIdBytes } from "./id_order.ts";

/** A block is searched from its start. These are the limits of Redis' nodes. */
const ENTRIES_MAX = 100;
const BYTES_MAX = 4096;

const Block = { First: 0, Last: 1, End: 2 } as const;
const NAMES_AT = 12;
const Flag = { OwnNames: 1, WholeId: 2 } as const;
const FLAGS_END = 4;
/** The parts of an id that isn't stored whole are below this. */
const PART_END = 2 ** 30;

/** Reads and changes the block that was opened last. Offsets are relative to the block. */
export class StreamBlock {
  /** Changing the block can move it. */
  handle = 0;
  /** The caller sets the block's base id. */
  readonly base = new Int32Array(ID_WORDS);
  /** The id of the entry that was read last, and the number of its names and values. */
  readonly id: Int32Array = new Int32Array(ID_WORDS);
  fieldCount = 0;

  readonly #arena: Arena;
  #bytes = NO_BYTES;
  #start = 0;
  /** The offsets of the first `#known` entries. */
  readonly #offsets = new Int32Array(ENTRIES_MAX + 1);
  #known = 0;
  /** Where reading continues in `#bytes`, and where the next shared name is; 0 if the entry has its own. */
  #cursor = 0;
  #nameCursor = 0;
  #isAtName = true;
  readonly #unpacker = new Unpacker();
  readonly #packer = new Packer();
  readonly #input = new BinaryReader(NO_BYTES);
  /** What `#measure` has found. */
  #pairs = 0;
  #nameBytes = 0;
  #valueBytes = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  open(handle: number): void {
    this.handle = handle;
    this.#bytes = this.#arena.bytesOf(handle);
    this.#start = this.#arena.startOf(handle);
    this.#known = 0;
  }

  // ---- Reading
  /** Goes to an entry, whose names and values `nextField` then returns. */
  read(position: number): void {
    const flags = this.#readId(this.#offsetOf(position));
    this.#isAtName = true;
    this.#nameCursor = 0;
    if ((flags & Flag.OwnNames) !== 0) return void (this.fieldCount = 2 * this.#readNumber());
    const values = this.#cursor;
    this.fieldCount = 2 * this.#readNameCount();
    this.#nameCursor = this.#cursor;
    this.#cursor = values;
  }
  /** The result is borrowed until the next call. */
  nextField(): ByteRange {
    const field = this.#unpacker;
    if (this.#isAtName && this.#nameCursor !== 0) this.#nameCursor = field.read(this.#bytes, this.#nameCursor);
    else this.#cursor = field.read(this.#bytes, this.#cursor);
    this.#isAtName = !this.#isAtName;
    return field;
  }
  /** Appends the fields of the entry that was just read. */
  copyFields(out: ByteWriter): void {
    for (let left = this.fieldCount; left > 0; left--) {
      const { bytes, start, end } = this.nextField();
      integer.write(end - start, out);
      out.copy(bytes, start, end);
    }
  }
  /** Sets `id` to that of the last entry. */
  readLastId(): void {
    this.#readId(this.#get(Block.Last));
  }
  /** How many of the block's `count` entries have a lower id. Sets `id` to that of the next one, or of the last. */
  countBelow(id: Int32Array, count: number): number {
    this.readLastId();
    const order = compareIds(this.id, 0, id, 0);
    if (order <= 0) return order < 0 ? count : count - 1;
    for (let position = 0;; position++) {
      this.#readId(this.#offsetOf(position));
      if (compareIds(this.id, 0, id, 0) >= 0) return position;
    }
  }

  #offsetOf(position: number): number {
    const offsets = this.#offsets;
    if (this.#known === 0) offsets[this.#known++] = this.#get(Block.First);
    for (; this.#known <= position; this.#known++) {
      this.#cursor = this.#start + offsets[this.#known - 1]!;
      const size = Math.floor(this.#readNumber() / FLAGS_END);
      offsets[this.#known] = this.#cursor - this.#start + size;
    }
    return offsets[position]!;
  }
  /** Returns the entry's flags. */
  #readId(offset: number): number {
    const { id, base } = this;
    this.#cursor = this.#start + offset;
    const flags = this.#readNumber() & FLAGS_END - 1;
    if ((flags & Flag.WholeId) !== 0) {
      readIdBytes(this.#bytes, this.#cursor, id);
      this.#cursor += 4 * ID_WORDS;
    } else {
      id[0] = base[0]!;
      id[1] = base[1]! + this.#readNumber();
      id[2] = 0;
      id[3] = this.#readNumber();
    }
    return flags;
  }
  #readNameCount(): number {
    this.#cursor = this.#start + NAMES_AT;
    return this.#readNumber();
  }
  #readNumber(): number {
    const byte = this.#bytes[this.#cursor++]!;
    return byte < 128 ? byte : this.#readLongNumber(byte);
  }
  #readLongNumber(byte: number): number {
    let value = byte & 127;
    for (let factor = 128; byte > 127; factor *= 128) {
      byte = this.#bytes[this.#cursor++]!;
      value += (byte & 127) * factor;
    }
    return value;
  }

  // ---- Changes
  /** Creates a block for the entry with the base id, and the fields `bytes[start, end)`. */
  create(bytes: Uint8Array, start: number, end: number): void {
    this.#measure(bytes, start, end, 0);
    const first = NAMES_AT + sizeOfInteger(this.#pairs) + this.#nameBytes;
    const head = this.#headOf(this.base, true);
    this.open(this.#arena.allocate(first + entryBytes(head)));
    this.#set(Block.First, first);
    this.#cursor = this.#start + NAMES_AT;
    this.#writeNumber(this.#pairs);
    this.#pack(bytes, start, end, true, false);
    this.#writeEntry(first, head, this.base, bytes, start, end);
  }
  /** Appends an entry to the block's `count` entries. Returns false if it is full. */
  append(count: number, id: Int32Array, bytes: Uint8Array, start: number, end: number): boolean {
    const offset = this.#get(Block.End);
    const head = this.#headOf(id, this.#measure(bytes, start, end, this.#readNameCount()));
    const needed = offset + entryBytes(head);
    if (count === ENTRIES_MAX || needed > BYTES_MAX) {
      this.#resize(offset);
      return false;
    }
    if (needed > this.#arena.sizeOf(this.handle)) this.#resize(Math.min(needed + (needed >> 1), BYTES_MAX));
    this.#writeEntry(offset, head, id, bytes, start, end);
    return true;
  }
  /** Removes some entries, but not all. */
  remove(position: number, count: number): void {
    const from = this.#offsetOf(position);
    const to = this.#offsetOf(position + count);
    const end = this.#get(Block.End);
    this.#set(Block.Last, to === end ? this.#offsetOf(position - 1) : this.#get(Block.Last) - (to - from));
    this.#bytes.copyWithin(this.#start + from, this.#start + to, this.#start + end);
    this.#known = position;
    const left = end - (to - from);
    this.#set(Block.End, left);
    if (2 * left < this.#arena.sizeOf(this.handle)) this.#resize(left);
  }

  /** Finds the size of some fields. Returns true if they have the `nameCount` names at the cursor. */
  #measure(bytes: Uint8Array, start: number, end: number, nameCount: number): boolean {
    const input = this.#input.set(bytes, start, end);
    let isShared = true;
    for (this.#pairs = this.#nameBytes = this.#valueBytes = 0; input.offset < end; this.#pairs++) {
      const name = this.#nextInput();
      this.#nameBytes += name.size;
      isShared &&= this.#pairs < nameCount && name.isAt(this.#bytes, this.#cursor);
      if (isShared) this.#cursor = skipPacked(this.#bytes, this.#cursor);
      this.#valueBytes += this.#nextInput().size;
    }
    return isShared && this.#pairs === nameCount;
  }
  /** The size and the flags of the entry that was measured. */
  #headOf(id: Int32Array, isShared: boolean): number {
    const delta = id[1]! - this.base[1]! >>> 0;
    const isWhole = id[0] !== this.base[0] || delta >= PART_END || id[2] !== 0 || id[3]! >>> 0 >= PART_END;
    const idBytes = isWhole ? 4 * ID_WORDS : sizeOfInteger(delta) + sizeOfInteger(id[3]!);
    const size = idBytes + this.#valueBytes + (isShared ? 0 : sizeOfInteger(this.#pairs) + this.#nameBytes);
    return FLAGS_END * size + (isWhole ? Flag.WholeId : 0) + (isShared ? 0 : Flag.OwnNames);
  }
  #writeEntry(offset: number, head: number, id: Int32Array, bytes: Uint8Array, start: number, end: number): void {
    this.#cursor = this.#start + offset;
    this.#writeNumber(head);
    if ((head & Flag.WholeId) !== 0) this.#cursor = writeIdBytes(id, this.#bytes, this.#cursor);
    else {
      this.#writeNumber(id[1]! - this.base[1]! | 0);
      this.#writeNumber(id[3]!);
    }
    const hasNames = (head & Flag.OwnNames) !== 0;
    if (hasNames) this.#writeNumber(this.#pairs);
    this.#pack(bytes, start, end, hasNames, true);
    this.#set(Block.Last, offset);
    this.#set(Block.End, this.#cursor - this.#start);
  }
  #pack(bytes: Uint8Array, start: number, end: number, withNames: boolean, withValues: boolean): void {
    const input = this.#input.set(bytes, start, end);
    for (let isName = true; input.offset < end; isName = !isName) {
      if (isName ? withNames : withValues) this.#cursor = this.#nextInput().write(this.#bytes, this.#cursor);
      else input.take(integer.read(input));
    }
  }
  #nextInput(): Packer {
    const input = this.#input;
    return this.#packer.set(input.bytes, input.take(integer.read(input)), input.offset);
  }
  #writeNumber(value: number): void {
    for (; value > 127; value = Math.floor(value / 128)) this.#bytes[this.#cursor++] = value | 128;
    this.#bytes[this.#cursor++] = value;
  }

  #resize(bytes: number): void {
    this.open(this.#arena.resize(this.handle, bytes));
  }
  #get(word: number): number {
    return this.#arena.get(this.handle, word);
  }
  #set(word: number, value: number): void {
    this.#arena.set(this.handle, word, value);
  }
}

function entryBytes(head: number): number {
  return sizeOfInteger(head) + Math.floor(head / FLAGS_END);
}
