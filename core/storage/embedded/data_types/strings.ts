/** Strings. Commands on the hot path read and write them where they are, without a copy. */
import { ByteWriter, copyBytes, NO_BYTES } from "../../../lib/bytes.ts";
import type { Keyspace } from "../keyspace.ts";
import { type KeyRecords, SHORT_BYTES_MAX } from "../memory/key_records.ts";
import { KeyType } from "../schema.ts";
import { forEachDifference } from "./bitmaps.ts";

/** Longest string: Redis' default of `proto-max-bulk-len`. */
export const STRING_BYTES_MAX = 512 * 1024 * 1024;

/** While memory is full, a read loads a cold string back only if its previous use was this recent. */
const RECENT_SECONDS = 10;
/** A longer string isn't loaded or copied for a command that needs little of it. */
const LARGE_BYTES = 16 * 1024;

/** How a string was written, which determines its encoding in Redis (OBJECT ENCODING). */
export const StringForm = {
  /** Written as a whole: Redis stores an integer as a number. */
  Written: 0,
  /** Changed in place, by APPEND or SETBIT for example: Redis stores bytes. */
  Changed: 1,
  /** The result of INCRBYFLOAT: Redis stores text, even for an integer. */
  Text: 2,
} as const;
export type StringForm = typeof StringForm[keyof typeof StringForm];

export class Strings {
  readonly #keyspace: Keyspace;
  readonly #records: KeyRecords;
  readonly #digits = new ByteWriter(32);

  constructor(keyspace: Keyspace, records: KeyRecords) {
    this.#keyspace = keyspace;
    this.#records = records;
  }

  // ---- Borrowed: the string `id` is `bytesOf[startOf, startOf + keyspace.count)` until something is changed.
  bytesOf(id: number): Uint8Array {
    return this.#records.stringBytes(id);
  }
  startOf(id: number): number {
    return this.#records.stringStart(id);
  }

  /** Reads the string last found from the data file, if it is cold and should stay cold. */
  readIfCold(id: number): Uint8Array | undefined {
    const records = this.#records;
    if (!records.isCold(id)) return undefined;
    const { idleSeconds, count } = this.#keyspace;
    return idleSeconds >= RECENT_SECONDS && records.lacksRoom!(count) ? records.readCold(id) : undefined;
  }

  /** Borrows the bytes `[start, end)` of a string, as far as it has them. A large cold string stays cold. */
  range(id: number, start: number, end: number): Uint8Array {
    const records = this.#records;
    const length = id === 0 ? 0 : records.sizeOf(id);
    end = Math.min(end, length);
    if (start >= end) return NO_BYTES;
    if (length > LARGE_BYTES && records.isCold(id) && (2 * (end - start) < length || records.lacksRoom!(length))) {
      return records.readCold(id, start, end);
    }
    const first = this.startOf(id);
    return this.bytesOf(id).subarray(first + start, first + end);
  }

  /** Returns the value, borrowed; undefined if the key doesn't exist. Throws WRONGTYPE. */
  view(key: Uint8Array): Uint8Array | undefined {
    const id = this.#keyspace.find(key, KeyType.String);
    if (id === 0) return undefined;
    const start = this.startOf(id);
    return this.bytesOf(id).subarray(start, start + this.#keyspace.count);
  }
  /** Returns a copy; undefined if the key doesn't exist. Throws WRONGTYPE. */
  get(key: Uint8Array): Uint8Array | undefined {
    const id = this.#keyspace.find(key, KeyType.String);
    return id === 0 ? undefined : this.copy(id);
  }
  /** Returns a copy of the string. A cold string stays cold. */
  copy(id: number): Uint8Array {
    if (this.#records.isCold(id)) return this.#records.readCold(id);
    const start = this.startOf(id);
    return this.bytesOf(id).slice(start, start + this.#records.sizeOf(id));
  }

  /** Replaces a key of any type. `expiresAt`: wall ms, 0 for never. */
  set(key: Uint8Array, value: Uint8Array, expiresAt = 0): void {
    this.setRange(key, 0, key.length, value, 0, value.length, expiresAt);
  }
  /** Like `set`, for the key `name[nameStart, nameEnd)` and the value `bytes[start, end)`. */
  setRange(
    name: Uint8Array,
    nameStart: number,
    nameEnd: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    expiresAt = 0,
  ): void {
    const keyspace = this.#keyspace;
    let id = keyspace.findRange(name, nameStart, nameEnd);
    // The undo log keeps a removed key without copying it.
    if (id !== 0 && (keyspace.type !== KeyType.String || (keyspace.count > LARGE_BYTES && keyspace.undo.isActive))) {
      keyspace.remove(id);
      id = 0;
    }
    if (id === 0) id = keyspace.createRange(name, nameStart, nameEnd, KeyType.String, end - start, expiresAt);
    else if (keyspace.expiresAt !== expiresAt) keyspace.setExpiry(id, expiresAt);
    const index = this.#write(id, bytes, start, end, StringForm.Written);
    const records = this.#records;
    if (end - start > SHORT_BYTES_MAX && records.lacksRoom?.(0)) records.makeCold(id, records.file!.addressOf(index));
  }

  /** Replaces a key of any type and keeps its expiry. */
  setKeepingExpiry(key: Uint8Array, value: Uint8Array): void {
    this.#keyspace.find(key);
    this.set(key, value, this.#keyspace.expiresAt);
  }

  /** Changes the value of the string `id` and keeps its expiry. */
  update(id: number, value: Uint8Array, form: StringForm): void {
    this.#write(id, value, 0, value.length, form);
  }

  /** Updates the string `id`; with id 0, creates it. Returns its id. */
  store(key: Uint8Array, id: number, value: Uint8Array, form: StringForm): number {
    if (id === 0) return this.create(key, value, form);
    this.update(id, value, form);
    return id;
  }

  /** Like `store`, for a value that may resemble the old one: the file gets only the parts that differ. */
  revise(key: Uint8Array, id: number, value: Uint8Array): void {
    const { records, changes, undo } = this.#keyspace;
    const length = id === 0 ? 0 : records.sizeOf(id);
    // The file has no change that shortens a string.
    if (length === 0 || length > value.length || records.isCold(id)) {
      return void this.store(key, id, value, StringForm.Changed);
    }
    if (undo.covers(id)) this.#saveString(id);
    if (changes.count()) {
      const record = (start: number, end: number) => changes.stringPart(id, start, value.subarray(start, end));
      forEachDifference(this.range(id, 0, length), value, record);
      // Even an empty part sets the form.
      record(length, value.length);
    }
    records.writeString(id, value, 0, value.length, StringForm.Changed);
  }

  /** Creates a key that doesn't exist. Returns its id. */
  create(key: Uint8Array, value: Uint8Array, form: StringForm): number {
    const id = this.#keyspace.createRange(key, 0, key.length, KeyType.String, value.length);
    this.#write(id, value, 0, value.length, form);
    return id;
  }

  /** Creates a key that doesn't exist, whose value is in the file: see `KeyRecords`. Returns its id. */
  createCold(key: Uint8Array, form: StringForm, length: number, address: number): number {
    const id = this.#keyspace.createRange(key, 0, key.length, KeyType.String, 0);
    this.#write(id, NO_BYTES, 0, 0, form);
    this.#records.makeCold(id, address, length);
    return id;
  }

  /**
   * Writes `patch` into the string `id` from `offset` on; with id 0, into a new one. The string becomes longer if
   * necessary, with zeros between its old end and the patch. Returns its id.
   */
  patch(key: Uint8Array, id: number, offset: number, patch: Uint8Array): number {
    const records = this.#records;
    const form = StringForm.Changed;
    if (id === 0) id = this.create(key, NO_BYTES, form);
    const length = records.sizeOf(id);
    if (this.#keyspace.undo.covers(id)) this.#savePart(id, offset, patch.length);
    if (offset + patch.length > length) records.extendString(id, offset + patch.length);
    const bytes = records.stringBytes(id);
    const start = records.stringStart(id);
    if (offset > length) bytes.fill(0, start + length, start + offset);
    copyBytes(patch, 0, patch.length, bytes, start + offset);
    records.setForm(id, form);
    this.#keyspace.changes.stringPart(id, offset, patch);
    return id;
  }

  /** Makes a string one of at least `length` bytes, in the form `Changed`, and returns its id. */
  reserve(key: Uint8Array, id: number, length: number): number {
    const isReady = id !== 0 && length <= this.#records.sizeOf(id) && this.#records.formOf(id) === StringForm.Changed;
    return isReady ? id : this.patch(key, id, length, NO_BYTES);
  }

  /** Writes an integer to the string `id`; with id 0, to a new one with the name `name[start, end)`. */
  writeInteger(id: number, name: Uint8Array, start: number, end: number, value: number | bigint): void {
    const digits = this.#digits;
    digits.clear();
    digits.decimal(value);
    if (id === 0) id = this.#keyspace.createRange(name, start, end, KeyType.String, digits.length);
    this.#write(id, digits.bytes, 0, digits.length, StringForm.Written);
  }

  /** Returns the index of the string in the changes of the tick. */
  #write(id: number, bytes: Uint8Array, start: number, end: number, form: StringForm): number {
    if (this.#keyspace.undo.covers(id)) this.#saveString(id);
    this.#records.writeString(id, bytes, start, end, form);
    return this.#keyspace.changes.string(id, form, this.#keyspace.index.expiryOf(id), bytes, start, end);
  }

  // ---- Steps for the undo log
  #saveString(id: number): void {
    const { undo, records } = this.#keyspace;
    const [form, length] = [records.formOf(id) as StringForm, records.sizeOf(id)];
    if (records.isCold(id)) {
      const address = records.addressOf(id);
      return undo.add(id, () => {
        records.makeCold(id, address, length);
        this.update(id, records.readCold(id), form);
      });
    }
    const saved = undo.save(this.bytesOf(id), this.startOf(id), this.startOf(id) + length);
    undo.add(id, () => this.update(id, undo.saved(saved), form));
  }
  #savePart(id: number, offset: number, count: number): void {
    const { undo, records } = this.#keyspace;
    const [form, length, start] = [records.formOf(id) as StringForm, records.sizeOf(id), this.startOf(id)];
    const from = Math.min(offset, length);
    const saved = undo.save(this.bytesOf(id), start + from, start + Math.min(offset + count, length));
    undo.add(id, () => {
      // The file has no change that shortens a string, and a loop of APPEND mustn't write it whole at each step.
      if (offset + count > length || form !== StringForm.Changed) this.#keyspace.lifecycle.recordAnew(id);
      else this.#keyspace.changes.stringPart(id, from, undo.saved(saved));
      this.bytesOf(id).set(undo.saved(saved), this.startOf(id) + from);
      this.#keyspace.setLength(id, length);
      records.setForm(id, form);
    });
  }
}
