/**
 * The members of sorted sets (named_elements.ts). A pack has names and scores in the order of the set. Larger sets are
 * tables with an index (scored_tables.ts).
 */
import { compareBytes, copyBytes } from "../../../lib/bytes.ts";
import type { Arena } from "./arena.ts";
import { NamedElements } from "./named_elements.ts";
import { Packer, readNumber, skipPacked, Unpacker } from "./packed.ts";
import { Packs } from "./packs.ts";
import { ScoredTables } from "./scored_tables.ts";

/** The limits of a pack. A table becomes a pack again when it has shrunk to half as many members. */
const [MEMBERS_MAX, NAME_BYTES_MAX] = [128, 126];

export class ScoredSets extends NamedElements {
  /** Also builds the sets whose members arrive without an order. `tidy` gives such a set its final form. */
  readonly large: ScoredTables;
  readonly #score = new Packer();
  /** Reads names while the caller may hold another one. */
  readonly #other = new Unpacker();
  readonly #movedName = new Uint8Array(NAME_BYTES_MAX);
  /** The number of members before the offset that `#seek` has returned. */
  #rank = 0;
  /** The pack that is being read, or 0 for a table; the rank to read next; and the entries up to that rank. */
  #readPack = 0;
  #readRank = 0;
  readonly #readEntries = new Uint16Array(MEMBERS_MAX + 1);

  constructor(arena: Arena) {
    const large = new ScoredTables(arena);
    super(arena, large.members, new Packs(arena, { hasValues: true }));
    this.large = large;
  }

  // ---- Members
  scoreOf(set: number, member: number): number {
    if (!this.isPacked(set)) return this.large.scoreOf(member);
    return readNumber(this.arena.bytesOf(set), this.packs.valueAt(set, member));
  }
  /** Adds a member with a new name. */
  add(set: number, score: number, bytes: Uint8Array, start = 0, end: number = bytes.length): number {
    if (this.isPacked(set)) {
      if (this.packs.size(set) < MEMBERS_MAX && end - start <= NAME_BYTES_MAX) {
        const entry = this.#seek(set, score, false, bytes, start, end);
        return this.packs.insert(set, entry, this.packer.set(bytes, start, end), this.#score.setNumber(score));
      }
      set = this.#unpack(set);
    }
    this.large.add(set, score, bytes, start, end);
    return set;
  }
  setScore(set: number, member: number, score: number): number {
    if (this.isPacked(set)) {
      const { bytes, start, end } = this.name(set, member, this.#other);
      const length = copyBytes(bytes, start, end, this.#movedName, 0);
      return this.add(this.packs.remove(set, member), score, this.#movedName, 0, length);
    }
    this.large.setScore(set, member, score);
    return set;
  }
  remove(set: number, member: number): number {
    if (this.isPacked(set)) return this.packs.remove(set, member);
    this.large.remove(set, member);
    return this.#afterRemoval(set, 1);
  }
  /** Removes the `count` members from `rank` on. */
  removeRange(set: number, rank: number, count: number): number {
    if (this.isPacked(set)) return this.packs.remove(set, this.at(set, rank), count);
    this.large.removeRange(set, rank, count);
    return this.#afterRemoval(set, count);
  }

  // ---- Order
  /** The number of members before this one. */
  rankOf(set: number, member: number): number {
    if (!this.isPacked(set)) return this.large.rankOf(set, member);
    let rank = 0;
    for (let entry = this.packs.start; entry < member; entry = this.packs.skip(set, entry)) rank++;
    return rank;
  }
  /** The number of members with a lower score, or also those with the same one if `isAfter`. */
  rankOfScore(set: number, score: number, isAfter: boolean): number {
    if (!this.isPacked(set)) return this.large.rankOfScore(set, score, isAfter);
    this.#seek(set, score, isAfter, undefined, 0, 0);
    return this.#rank;
  }
  /** Returns the rank of a name in a set whose members all have the same score. */
  rankOfName(set: number, name: Uint8Array, isAfter: boolean): number {
    if (!this.isPacked(set)) return this.large.rankOfName(set, name, isAfter);
    this.#seek(set, this.scoreAt(set, 0), isAfter, name, 0, name.length);
    return this.#rank;
  }
  /** The member with this rank, which exists. */
  at(set: number, rank: number): number {
    return this.isPacked(set) ? this.packs.skip(set, this.packs.start, rank) : this.large.at(set, rank);
  }
  scoreAt(set: number, rank: number): number {
    return this.scoreOf(set, this.at(set, rank));
  }

  /**
   * `next` and `previous` then return the members from this rank on, or before it, and 0 at the end. Another set may
   * get members meanwhile.
   */
  read(set: number, rank: number): void {
    this.#readPack = this.isPacked(set) ? set : 0;
    if (this.#readPack === 0) return this.large.read(set, rank);
    this.#readEntries[this.#readRank = 0] = this.packs.start;
    for (let i = 0; i < rank; i++) this.next();
  }
  next(): number {
    const pack = this.#readPack;
    if (pack === 0) return this.large.next();
    const entry = this.#readEntries[this.#readRank]!;
    if (entry === this.packs.end(pack)) return 0;
    this.#readEntries[++this.#readRank] = this.packs.skip(pack, entry);
    return entry;
  }
  previous(): number {
    if (this.#readPack === 0) return this.large.previous();
    return this.#readRank === 0 ? 0 : this.#readEntries[--this.#readRank]!;
  }
  visit(set: number, visit: (member: number) => boolean | void): void {
    if (this.isPacked(set)) return this.visitPacked(set, visit);
    this.large.read(set, 0);
    for (let member = this.large.next(); member !== 0 && !visit(member);) member = this.large.next();
  }

  // ---- Whole sets
  copy(set: number): number {
    return this.isPacked(set) ? this.packs.from(this.packs.contentOf(set)) : this.large.copy(set);
  }
  free(set: number, _cursor = 0, count = Infinity): number {
    if (!this.isPacked(set)) return this.large.free(set, count);
    this.arena.free(set);
    return 0;
  }
  relocate(set: number, cursor: number, count: number): number {
    return this.isPacked(set) ? 0 : this.large.relocate(set, cursor, count);
  }
  /** Packs a set if it fits. */
  tidy(set: number): number {
    const { packs, tables } = this;
    if (this.isPacked(set) || this.size(set) > MEMBERS_MAX) return set;
    const members = this.all(set);
    if (members.some((member) => tables.nameEnd(member) - tables.nameStart(member) > NAME_BYTES_MAX)) return set;
    let pack = packs.create();
    for (const member of members) {
      const name = this.packer.set(tables.bytesOf(member), tables.nameStart(member), tables.nameEnd(member));
      pack = packs.insert(pack, packs.end(pack), name, this.#score.setNumber(this.large.scoreOf(member)));
    }
    this.large.free(set);
    return pack;
  }
  #unpack(pack: number): number {
    const set = this.large.create();
    this.visitPacked(pack, (entry) => {
      const { bytes, start, end } = this.name(pack, entry, this.#other);
      this.large.append(set, this.scoreOf(pack, entry), bytes, start, end);
    });
    this.arena.free(pack);
    return set;
  }
  #afterRemoval(set: number, removed: number): number {
    const size = this.large.size(set);
    return size <= MEMBERS_MAX / 2 && size + removed > MEMBERS_MAX / 2 ? this.tidy(set) : set;
  }
  protected tableOf(set: number): number {
    return this.large.tableOf(set);
  }

  /** The offset before or after the members of a pack with this score, or with this score and `name[start, end)`. */
  #seek(pack: number, score: number, isAfter: boolean, name: Uint8Array | undefined, start: number, end: number) {
    const bytes = this.arena.bytesOf(pack);
    const base = this.arena.startOf(pack);
    const other = this.#other;
    let offset = base + this.packs.start;
    let rank = 0;
    for (const size = this.packs.size(pack); rank < size; rank++) {
      const valueAt = skipPacked(bytes, offset);
      const found = readNumber(bytes, valueAt);
      if (found > score) break;
      if (found === score) {
        if (name !== undefined) other.read(bytes, offset);
        const order = name === undefined ? 0 : compareBytes(other.bytes, name, other.start, other.end, start, end);
        if (order > 0 || (order === 0 && !isAfter)) break;
      }
      offset = skipPacked(bytes, valueAt);
    }
    this.#rank = rank;
    return offset - base;
  }
}
