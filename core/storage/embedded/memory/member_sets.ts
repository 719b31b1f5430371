/**
 * The members of sets (named_elements.ts).
 *
 * As in Redis, a set of few, short members has an order of its own: that in which they were added, except that the
 * integers before the first other member are sorted. Any other set has the order of its table, which follows from the
 * names; up to `INTEGERS_MAX` members, its leading integers are sorted too. A set that shrinks keeps that order.
 *
 * Invariant: adding the members in their order to an empty set gives a set that behaves the same from then on. So
 * replicas agree, whether they have seen each write, or got the key from a file, a resync or RESTORE.
 */
import { parseInteger } from "../numbers.ts";
import type { Arena } from "./arena.ts";
import { hashOf } from "./hash.ts";
import { HashTable, Link } from "./hash_table.ts";
import { NamedElements } from "./named_elements.ts";
import { isNegativeTag, isNumberTag, type Packer, skipPacked, Unpacker } from "./packed.ts";
import { Packs } from "./packs.ts";

const NAME_AT = 12;
/** The limits of a pack, which are Redis' defaults. They decide the order, so all replicas need the same. */
const [MEMBERS_MAX, MEMBER_BYTES_MAX, INTEGERS_MAX] = [128, 64, 512];

/** The flag of a pack says that not all members are integers. */
export class MemberSets extends NamedElements {
  /** Reads members during a conversion, while the caller may hold another name. */
  readonly #converted = new Unpacker();

  constructor(arena: Arena) {
    super(arena, new HashTable(arena, NAME_AT), new Packs(arena, { hasValues: false }));
  }

  /** True if the order can depend on how the set came about. */
  hasOwnOrder(set: number): boolean {
    return this.isPacked(set) ? this.packs.hasFlag(set) : this.#fitsPack(set);
  }
  /** True if the pack stays one when it gets a member of this length, other than an integer. */
  hasRoom(pack: number, length: number): boolean {
    return this.packs.size(pack) < MEMBERS_MAX && length <= MEMBER_BYTES_MAX;
  }

  /** Adds a new member. */
  add(set: number, bytes: Uint8Array, start = 0, end: number = bytes.length): number {
    const { packs, tables } = this;
    if (!this.isPacked(set) && tables.size(set) < MEMBERS_MAX && this.#fitsPack(set)) set = this.#pack(set);
    if (this.isPacked(set)) {
      const name = this.packer.set(bytes, start, end);
      if (!packs.hasFlag(set) && isNumberTag(name.tag) && packs.size(set) < INTEGERS_MAX) {
        return packs.insert(set, this.#seekInteger(set, name), name);
      }
      if (this.hasRoom(set, end - start)) {
        packs.setFlag(set);
        return packs.insert(set, packs.end(set), name);
      }
      set = this.unpack(set);
    }
    tables.addNew(set, hashOf(bytes, start, end), bytes, start, end, 0);
    return set;
  }
  remove(set: number, member: number): number {
    if (this.isPacked(set)) {
      const isFirstText = this.packs.hasFlag(set) && this.#firstText(set) === member;
      set = this.packs.remove(set, member);
      // The integers that followed it have become leading ones.
      return isFirstText && this.#firstText(set) !== member ? this.#pack(set) : set;
    }
    this.tables.remove(set, member);
    this.arena.free(member);
    return this.tables.size(set) === MEMBERS_MAX / 2 && this.#fitsPack(set) ? this.#pack(set) : set;
  }
  /** Converts a pack, which loses its order. */
  unpack(pack: number): number {
    const table = this.tables.create();
    this.visitPacked(pack, (entry) => {
      const { bytes, start, end } = this.name(pack, entry, this.#converted);
      this.tables.addNew(table, hashOf(bytes, start, end), bytes, start, end, 0);
    });
    this.arena.free(pack);
    return table;
  }

  visit(set: number, visit: (member: number) => boolean | void): void {
    const { tables } = this;
    if (this.isPacked(set)) return this.visitPacked(set, visit);
    let record = tables.first(set);
    if (tables.size(set) <= INTEGERS_MAX) {
      const integers: { record: number; value: number | bigint }[] = [];
      for (; record !== 0; record = tables.next(set, record)) {
        const value = parseInteger(tables.bytesOf(record), tables.nameStart(record), tables.nameEnd(record));
        if (value === undefined) break;
        integers.push({ record, value });
      }
      if (integers.sort((a, b) => a.value < b.value ? -1 : 1).some(({ record }) => visit(record))) return;
    }
    while (record !== 0 && !visit(record)) record = tables.next(set, record);
  }
  copy(set: number): number {
    return this.isPacked(set) ? this.packs.from(this.packs.contentOf(set)) : this.tables.copy(set);
  }
  free(set: number, cursor = 0, count = Infinity): number {
    if (!this.isPacked(set)) return this.tables.freeAll(set, cursor, count);
    this.arena.free(set);
    return 0;
  }
  relocate(set: number, cursor: number, count: number): number {
    const { tables } = this;
    return this.isPacked(set) ? 0 : tables.relocate(set, cursor, count, (record) => tables.relocateRecord(set, record));
  }

  protected tableOf(set: number): number {
    return set;
  }
  protected override findPacked(pack: number, name: Packer): number {
    const { arena, packs } = this;
    if (packs.hasFlag(pack)) return packs.find(pack, name);
    if (!isNumberTag(name.tag)) return 0;
    const entry = this.#seekInteger(pack, name);
    return entry < packs.end(pack) && name.isAt(arena.bytesOf(pack), arena.startOf(pack) + entry) ? entry : 0;
  }
  /** The offset at which an integer belongs in a pack of integers. */
  #seekInteger(pack: number, name: Packer): number {
    const bytes = this.arena.bytesOf(pack);
    const base = this.arena.startOf(pack);
    const end = base + this.packs.end(pack);
    let offset = base + this.packs.start;
    let left = this.packs.size(pack);
    // Larger integers are wider. Walk to the widest ones, which are usually most, and bisect those.
    for (; left > 0 && name.isAbove(bytes, offset); left--) {
      const width = skipPacked(bytes, offset) - offset;
      if (offset + left * width === end && !isNegativeTag(bytes[offset]!)) {
        for (let half = left >> 1; half > 0; left -= half, half = left >> 1) {
          if (name.isAbove(bytes, offset + half * width)) offset += half * width;
        }
      }
      offset += width;
    }
    return offset - base;
  }
  /** The first member that isn't an integer; 0 if there is none. */
  #firstText(pack: number): number {
    const bytes = this.arena.bytesOf(pack);
    const base = this.arena.startOf(pack);
    for (let entry = this.packs.start; entry < this.packs.end(pack); entry = this.packs.skip(pack, entry)) {
      if (!isNumberTag(bytes[base + entry]!)) return entry;
    }
    return 0;
  }
  #fitsPack(table: number): boolean {
    const { tables, arena } = this;
    if (tables.size(table) > MEMBERS_MAX) return false;
    let record = tables.first(table);
    while (record !== 0 && arena.get(record, Link.NameLength) <= MEMBER_BYTES_MAX) record = tables.next(table, record);
    return record === 0;
  }
  /** Replaces a set that fits in a pack by a new pack. */
  #pack(set: number): number {
    let pack = this.create();
    this.visit(set, (member) => {
      const { bytes, start, end } = this.name(set, member, this.#converted);
      pack = this.add(pack, bytes, start, end);
    });
    this.free(set);
    return pack;
  }
}
