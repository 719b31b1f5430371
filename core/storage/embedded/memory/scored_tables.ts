/**
 * The form of large sorted sets. A member is found by name in a hash table, and by score and name in an index:
 *
 *     set ---> table (hash_table.ts) ---> member: next | hash | length of the name | score | name
 *         ---> index (order_index.ts) ------^
 *
 * Sets and members are blocks of the arena. One `ScoredTables` serves all sets.
 */
import { compareBytes, NO_BYTES } from "../../../lib/bytes.ts";
import type { Arena } from "./arena.ts";
import { hashOf } from "./hash.ts";
import { HashTable, Link } from "./hash_table.ts";
import { OrderIndex, type Target } from "./order_index.ts";
import { relocateBoth } from "./value_type.ts";

/** Words of a set. */
const Set = { Table: 0, Index: 1 } as const;
const SET_BYTES = 8;
/** Words of a member, after the hash table's fields. */
const Member = { ScoreHigh: 3, ScoreLow: 4 } as const;
const NAME_AT = 20;

const double = new Float64Array(1);
/** The low and high words of `double`. */
const doubleWords = new Int32Array(double.buffer);

/**
 * A search position in the order of a set. Scores are compared as integers: their high words with a sign, the low ones
 * without. The bits of a negative double are inverted for that, because they grow with its magnitude.
 */
class ScoreTarget implements Target {
  high = 0;
  low = 0;
  /** False for the position before or after all members with the score. */
  hasName = false;
  /** True if the position is after the member with the name, not before it. */
  isAfter = false;
  readonly #arena: Arena;
  /** The name is `#bytes[#start, #end)`. */
  #bytes = NO_BYTES as Uint8Array;
  #start = 0;
  #end = 0;

  constructor(arena: Arena) {
    this.#arena = arena;
  }

  setScore(score: number): void {
    double[0] = score;
    const sign = doubleWords[1]! >> 31;
    this.high = doubleWords[1]! ^ (sign >>> 1);
    this.low = doubleWords[0]! ^ sign;
  }

  setName(bytes: Uint8Array, start: number, end: number): void {
    this.hasName = true;
    this.#bytes = bytes;
    this.#start = start;
    this.#end = end;
  }

  compare(member: number): number {
    const words = this.#arena.wordsOf(member);
    const first = this.#arena.firstWordOf(member);
    const high = words[first + Member.ScoreHigh]!;
    if (high !== this.high) return high < this.high ? -1 : 1;
    const low = words[first + Member.ScoreLow]!;
    if (low !== this.low) return low >>> 0 < this.low >>> 0 ? -1 : 1;
    const difference = this.hasName ? this.#compareName(member) : 0;
    return difference === 0 && this.isAfter ? -1 : difference;
  }

  #compareName(member: number): number {
    const start = this.#arena.startOf(member) + NAME_AT;
    const end = start + this.#arena.get(member, Link.NameLength);
    return compareBytes(this.#arena.bytesOf(member), this.#bytes, start, end, this.#start, this.#end);
  }
}

export class ScoredTables {
  /** The members by name. */
  readonly members: HashTable;
  readonly #arena: Arena;
  readonly #order: OrderIndex;
  /** Reads members while others are added. */
  readonly #reader: OrderIndex;
  readonly #target: ScoreTarget;

  constructor(arena: Arena) {
    this.#arena = arena;
    this.members = new HashTable(arena, NAME_AT);
    this.#order = new OrderIndex(arena);
    this.#reader = new OrderIndex(arena);
    this.#target = new ScoreTarget(arena);
  }

  create(): number {
    const set = this.#arena.allocate(SET_BYTES);
    this.#arena.set(set, Set.Table, this.members.create());
    this.#arena.set(set, Set.Index, this.#order.create());
    return set;
  }
  tableOf(set: number): number {
    return this.#arena.get(set, Set.Table);
  }
  size(set: number): number {
    return this.#order.length(this.#arena.get(set, Set.Index));
  }

  // ---- Members
  /** Returns the member with the name `bytes[start, end)`, 0 if there is none. */
  find(set: number, bytes: Uint8Array, start = 0, end: number = bytes.length): number {
    return this.members.find(this.tableOf(set), hashOf(bytes, start, end), bytes, start, end);
  }
  scoreOf(member: number): number {
    const high = this.#arena.get(member, Member.ScoreHigh);
    const sign = high >> 31;
    doubleWords[1] = high ^ (sign >>> 1);
    doubleWords[0] = this.#arena.get(member, Member.ScoreLow) ^ sign;
    return double[0]!;
  }

  /** Adds a member with a new name. */
  add(set: number, score: number, bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    const member = this.#create(set, score, bytes, start, end);
    this.#seek(set, member);
    this.#order.insert(member);
  }
  /** Adds a member after all others. Unless it belongs there, only `find` works until `sort` is called. */
  append(set: number, score: number, bytes: Uint8Array, start: number, end: number): void {
    this.#appendRecord(set, this.#create(set, score, bytes, start, end));
  }
  #appendRecord(set: number, member: number): void {
    this.#order.seekRank(this.#arena.get(set, Set.Index), this.size(set));
    this.#order.insert(member);
  }
  #create(set: number, score: number, bytes: Uint8Array, start: number, end: number): number {
    const member = this.members.addNew(this.tableOf(set), hashOf(bytes, start, end), bytes, start, end, 0);
    this.setUnorderedScore(member, score);
    return member;
  }
  setUnorderedScore(member: number, score: number): void {
    this.#target.setScore(score);
    this.#arena.set(member, Member.ScoreHigh, this.#target.high);
    this.#arena.set(member, Member.ScoreLow, this.#target.low);
  }
  /** Restores the order after `append` and `setUnorderedScore`. With `hasSign`, -0 stays what it is. */
  sort(set: number, hasSign: boolean): void {
    this.read(set, 0);
    const members = Array.from({ length: this.size(set) }, () => this.next());
    // Here -0 is equal to 0, unlike in a search.
    members.sort((a, b) => {
      const [score, other] = [this.scoreOf(a), this.scoreOf(b)];
      if (score !== other) return score < other ? -1 : 1;
      return this.members.compareNames(a, b);
    });
    this.#order.seekRank(this.#arena.get(set, Set.Index), 0);
    for (const member of members) {
      if (!hasSign) this.setUnorderedScore(member, this.scoreOf(member) + 0);
      this.#order.replace(member);
    }
  }
  setScore(set: number, member: number, score: number): void {
    this.#seek(set, member);
    this.#order.remove();
    this.setUnorderedScore(member, score);
    this.#seek(set, member);
    this.#order.insert(member);
  }
  remove(set: number, member: number): void {
    this.#seek(set, member);
    this.#order.remove();
    this.members.remove(this.tableOf(set), member);
    this.#arena.free(member);
  }

  // ---- Order
  /** The number of members before this one. */
  rankOf(set: number, member: number): number {
    this.#seek(set, member);
    return this.#order.rank;
  }
  /** The number of members with a lower score, or also those with the same one if `isAfter`. */
  rankOfScore(set: number, score: number, isAfter: boolean): number {
    this.#target.setScore(score);
    this.#target.hasName = false;
    this.#target.isAfter = isAfter;
    this.#order.seek(this.#arena.get(set, Set.Index), this.#target);
    return this.#order.rank;
  }
  /** Returns the rank of a name in a set whose members all have the same score. */
  rankOfName(set: number, name: Uint8Array, isAfter: boolean): number {
    const first = this.at(set, 0);
    this.#target.high = this.#arena.get(first, Member.ScoreHigh);
    this.#target.low = this.#arena.get(first, Member.ScoreLow);
    this.#target.setName(name, 0, name.length);
    this.#target.isAfter = isAfter;
    this.#order.seek(this.#arena.get(set, Set.Index), this.#target);
    return this.#order.rank;
  }
  /** The member with this rank, which exists. */
  at(set: number, rank: number): number {
    this.#order.seekRank(this.#arena.get(set, Set.Index), rank);
    return this.#order.next();
  }

  /**
   * `next` and `previous` then return the members from this rank on, or before it. Another set may change meanwhile.
   */
  read(set: number, rank: number): void {
    this.#reader.seekRank(this.#arena.get(set, Set.Index), rank);
  }
  next(): number {
    return this.#reader.next();
  }
  previous(): number {
    return this.#reader.previous();
  }

  /** Removes the `count` members from `rank` on. */
  removeRange(set: number, rank: number, count: number): void {
    const table = this.tableOf(set);
    this.read(set, rank);
    for (let i = 0; i < count; i++) {
      const member = this.#reader.next();
      this.members.remove(table, member);
      this.#arena.free(member);
    }
    this.#order.seekRank(this.#arena.get(set, Set.Index), rank);
    this.#order.remove(count);
  }

  copy(set: number): number {
    const copy = this.create();
    this.members.reserve(this.tableOf(copy), this.size(set));
    this.read(set, 0);
    for (let member = this.next(); member !== 0; member = this.next()) {
      const record = this.#arena.duplicate(member);
      this.members.add(this.tableOf(copy), record);
      this.#appendRecord(copy, record);
    }
    return copy;
  }
  /**
   * Frees up to `count` members of a set that isn't used any more, and the set with the last one. Returns how many are
   * left.
   */
  free(set: number, count = Infinity): number {
    const index = this.#arena.get(set, Set.Index);
    const length = this.#order.length(index);
    const left = Math.max(0, length - count);
    this.#order.freeRecords(index, left, length - left);
    if (left > 0) return left;
    this.members.free(this.tableOf(set));
    this.#order.free(index);
    this.#arena.free(set);
    return 0;
  }

  /** See `NamedElements.relocate`. */
  relocate(set: number, cursor: number, count: number): number {
    const table = this.#arena.relocateAt(set, Set.Table);
    const index = this.#arena.relocateAt(set, Set.Index);
    return relocateBoth(
      cursor,
      (rank) => this.#order.relocate(index, rank, count, (member) => this.members.relocateRecord(table, member)),
      (position) => this.members.relocate(table, position, count, () => {}),
    );
  }

  /** Goes to the place of the member in the order. */
  #seek(set: number, member: number): void {
    this.#target.high = this.#arena.get(member, Member.ScoreHigh);
    this.#target.low = this.#arena.get(member, Member.ScoreLow);
    const { members } = this;
    this.#target.setName(members.bytesOf(member), members.nameStart(member), members.nameEnd(member));
    this.#target.isAfter = false;
    this.#order.seek(this.#arena.get(set, Set.Index), this.#target);
  }
}
