/**
 * The fields of hashes (named_elements.ts), in the order in which they were added. A larger hash is a block with a hash
 * table, and its first and last record. A record:
 *
 *     next in the table | hash | name length | value length | earlier field | later field | name | value
 *
 * Fields that expire are also in a set with their times, so that the others need no room for one.
 */
import type { ValueWriter } from "../../../pipeline/reply_writer.ts";
import type { Arena } from "./arena.ts";
import { hashOf } from "./hash.ts";
import { HashTable } from "./hash_table.ts";
import { NamedElements } from "./named_elements.ts";
import { Packer, Unpacker } from "./packed.ts";
import { PACK_BYTES_MAX, Packs } from "./packs.ts";
import { TimedNames } from "./timed_names.ts";
import { relocateBoth } from "./value_type.ts";

/** The words of a hash. A pack has only `Times`. */
const Word = { Table: 0, Times: 1, First: 2, Last: 3 } as const;
const HASH_BYTES = 16;
/** The words of a record after `Link`. */
const Field = { ValueLength: 3, Earlier: 4, Later: 5 } as const;
const NAME_AT = 24;
/** The limits of a pack. Beside a longer field, a record's overhead hardly counts. */
const [FIELDS_MAX, FIELD_BYTES_MAX] = [512, 1024];
/** A table becomes a pack again when it has shrunk to this size. */
const REPACKED_FIELDS = 128;

export class FieldMaps extends NamedElements {
  readonly times: TimedNames;
  readonly #valuePacker = new Packer();
  readonly #value = new Unpacker();

  constructor(arena: Arena) {
    super(arena, new HashTable(arena, NAME_AT), new Packs(arena, { hasValues: true, ownerWords: 1 }));
    this.times = new TimedNames(arena);
  }

  /** A set of `times`. */
  timesOf(hash: number): number {
    return this.arena.get(hash, Word.Times);
  }
  setTimes(hash: number, times: number): void {
    this.arena.set(hash, Word.Times, times);
  }

  /** Returns the value of a field, which is borrowed until the next call. */
  value(hash: number, field: number): Unpacker {
    const { arena } = this;
    if (this.isPacked(hash)) this.#value.read(arena.bytesOf(hash), this.packs.valueAt(hash, field));
    else {
      const start = this.tables.nameEnd(field);
      this.#value.set(arena.bytesOf(field), start, start + arena.get(field, Field.ValueLength));
    }
    return this.#value;
  }
  /** The field after `field`, or the first one for 0. Returns 0 at the end. */
  next(hash: number, field: number): number {
    const { arena, packs } = this;
    if (!this.isPacked(hash)) return field === 0 ? arena.get(hash, Word.First) : arena.get(field, Field.Later);
    const next = field === 0 ? packs.start : packs.skip(hash, field);
    return next < packs.end(hash) ? next : 0;
  }
  /** The record before this one; 0 at the start. */
  previous(record: number): number {
    return this.arena.get(record, Field.Earlier);
  }
  visit(hash: number, visit: (field: number) => boolean | void): void {
    for (let field = this.next(hash, 0); field !== 0 && !visit(field);) field = this.next(hash, field);
  }
  /** Writes all names and values of a pack in turn. */
  writePack(pack: number, out: Pick<ValueWriter, "bulk">): void {
    const bytes = this.arena.bytesOf(pack);
    const base = this.arena.startOf(pack);
    const element = this.#value;
    for (let offset = base + this.packs.start, end = base + this.packs.end(pack); offset < end;) {
      offset = element.read(bytes, offset);
      out.bulk(element.bytes, element.start, element.end);
    }
  }

  // ---- Changes
  /** Sets the field `name[nameStart, nameEnd)` to `bytes[start, end)`. */
  put(
    hash: number,
    name: Uint8Array,
    nameStart: number,
    nameEnd: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): number {
    const { arena, packs, tables } = this;
    if (this.isPacked(hash)) {
      const field = packs.find(hash, this.packer.set(name, nameStart, nameEnd));
      const value = this.#valuePacker.set(bytes, start, end);
      const size = this.packer.size + value.size;
      if (size <= FIELD_BYTES_MAX && packs.end(hash) + size <= PACK_BYTES_MAX) {
        if (field !== 0) return packs.setValue(hash, field, value);
        if (packs.size(hash) < FIELDS_MAX) return packs.insert(hash, packs.end(hash), this.packer, value);
      }
      hash = this.unpack(hash);
    }
    const nameHash = hashOf(name, nameStart, nameEnd);
    const valueAt = NAME_AT + nameEnd - nameStart;
    const length = end - start;
    let record = tables.find(this.tableOf(hash), nameHash, name, nameStart, nameEnd);
    if (record === 0) {
      record = tables.addNew(this.tableOf(hash), nameHash, name, nameStart, nameEnd, length);
      this.#link(hash, arena.get(hash, Word.Last), record);
      this.#link(hash, record, 0);
    } else if (arena.get(record, Field.ValueLength) !== length) {
      record = this.#relink(hash, record, tables.resize(this.tableOf(hash), record, valueAt + length));
    }
    arena.set(record, Field.ValueLength, length);
    arena.write(record, valueAt, bytes, start, end);
    return hash;
  }
  /** With `keepsRecords`, a table isn't converted, so its other fields stay valid. */
  remove(hash: number, field: number, keepsRecords: boolean): number {
    const { arena } = this;
    if (this.isPacked(hash)) return this.packs.remove(hash, field);
    this.tables.remove(this.tableOf(hash), field);
    this.#link(hash, arena.get(field, Field.Earlier), arena.get(field, Field.Later));
    arena.free(field);
    return !keepsRecords && this.#shouldPack(hash) ? this.#convert(hash, this.create()) : hash;
  }
  /** Moves the last field before another one. The hash keeps its handle. */
  moveLast(hash: number, later: number): void {
    const { arena } = this;
    if (this.isPacked(hash)) return this.packs.moveLast(hash, later);
    const last = arena.get(hash, Word.Last);
    this.#link(hash, arena.get(last, Field.Earlier), 0);
    this.#link(hash, arena.get(later, Field.Earlier), last);
    this.#link(hash, last, later);
  }

  // ---- Whole hashes
  override create(): number {
    const pack = this.packs.create();
    this.setTimes(pack, 0);
    return pack;
  }
  unpack(pack: number): number {
    return this.#convert(pack, this.#createTable());
  }
  copy(hash: number): number {
    const { packs } = this;
    const copy = this.isPacked(hash) ? packs.from(packs.contentOf(hash)) : this.#putAll(hash, this.#createTable());
    this.setTimes(copy, this.times.copy(this.timesOf(hash)));
    return copy;
  }
  free(hash: number, cursor = 0, count = Infinity): number {
    if (!this.isPacked(hash) && this.tableOf(hash) !== 0) {
      const next = this.tables.freeAll(this.tableOf(hash), cursor, count);
      if (next !== 0) return next;
      this.arena.set(hash, Word.Table, 0);
    }
    const left = this.times.free(this.timesOf(hash), 0, count);
    if (left === 0) this.arena.free(hash);
    return left;
  }
  relocate(hash: number, cursor: number, count: number): number {
    const { arena, tables } = this;
    const table = this.isPacked(hash) ? 0 : arena.relocateAt(hash, Word.Table);
    const move = (record: number) => this.#relink(hash, record, tables.relocateRecord(table, record));
    return relocateBoth(
      cursor,
      (cursor) => table === 0 ? 0 : tables.relocate(table, cursor, count, move),
      (cursor) => this.times.relocate(arena.relocateAt(hash, Word.Times), cursor, count),
    );
  }
  override bytesOf(hash: number, samples: number): number {
    return super.bytesOf(hash, samples) + this.times.bytesOf(this.timesOf(hash), samples);
  }

  protected tableOf(hash: number): number {
    return this.arena.get(hash, Word.Table);
  }
  #createTable(): number {
    const hash = this.arena.allocate(HASH_BYTES);
    this.arena.set(hash, Word.Table, this.tables.create());
    this.#link(hash, 0, 0);
    return hash;
  }
  #shouldPack(hash: number): boolean {
    if (this.size(hash) !== REPACKED_FIELDS) return false;
    // A record is larger than its packed form.
    const sizes = this.all(hash).map((record) => this.arena.sizeOf(record));
    return Math.max(...sizes) <= FIELD_BYTES_MAX && sizes.reduce((sum, size) => sum + size) <= PACK_BYTES_MAX / 2;
  }
  #convert(hash: number, target: number): number {
    target = this.#putAll(hash, target);
    this.setTimes(target, this.timesOf(hash));
    this.setTimes(hash, 0);
    this.free(hash);
    return target;
  }
  #putAll(hash: number, target: number): number {
    this.visit(hash, (field) => {
      const [name, value] = [this.name(hash, field), this.value(hash, field)];
      target = this.put(target, name.bytes, name.start, name.end, value.bytes, value.start, value.end);
    });
    return target;
  }

  /** Updates the neighbors of a record that may have moved. Returns `moved`. */
  #relink(hash: number, record: number, moved: number): number {
    if (moved === record) return moved;
    this.#link(hash, this.arena.get(moved, Field.Earlier), moved);
    this.#link(hash, moved, this.arena.get(moved, Field.Later));
    return moved;
  }
  /** Makes two records neighbors. 0 stands for the start or the end of the hash. */
  #link(hash: number, earlier: number, later: number): void {
    if (earlier === 0) this.arena.set(hash, Word.First, later);
    else this.arena.set(earlier, Field.Later, later);
    if (later === 0) this.arena.set(hash, Word.Last, earlier);
    else this.arena.set(later, Field.Earlier, earlier);
  }
}
