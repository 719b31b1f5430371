/**
 * Sorted sets. Their members are stored by memory/scored_sets.ts.
 *
 * Every range, whether of ranks, scores or names, is selected first, and then read, removed or copied:
 *
 *     sortedSets.selectScores(id, range);
 *     sortedSets.read(id);
 *     for (let member = sortedSets.next(); member !== 0; member = sortedSets.next()) ...
 */
import { compareBytes } from "../../../lib/bytes.ts";
import type { Changes } from "../file/changes.ts";
import type { Keyspace } from "../keyspace.ts";
import type { Arena } from "../memory/arena.ts";
import { ScoredSets } from "../memory/scored_sets.ts";
import { KeyType } from "../schema.ts";
import { Collection } from "./collection.ts";

/** A range of ZRANGE BYSCORE. */
export interface ScoreRange {
  readonly min: number;
  readonly max: number;
  readonly minExcluded: boolean;
  readonly maxExcluded: boolean;
}

/** One end of a `NameRange`. */
export interface NameBound {
  readonly value: Uint8Array;
  readonly excluded: boolean;
  /** -1: below every member; 1: above every member; 0: at `value`. */
  readonly infinite: -1 | 0 | 1;
}

/** A range of ZRANGE BYLEX. */
export interface NameRange {
  readonly min: NameBound;
  readonly max: NameBound;
}

export class SortedSets extends Collection<ScoredSets> {
  /** The selected members: the rank of the first one, and their number. */
  from = 0;
  count = 0;
  /** True if the selected members are read from the highest rank to the lowest. */
  isDescending = false;
  #left = 0;

  constructor(arena: Arena, keyspace: Keyspace) {
    super(new ScoredSets(arena), keyspace);
  }

  /** Returns the id of the sorted set, 0 if it doesn't exist; `keyspace.count` is then its size. Throws WRONGTYPE. */
  find(key: Uint8Array): number {
    return this.keyspace.find(key, KeyType.SortedSet);
  }

  // ---- Members
  /** The member with the name `bytes[start, end)`. Returns 0 if it doesn't exist or `id` is 0. */
  member(id: number, bytes: Uint8Array, start = 0, end: number = bytes.length): number {
    return id === 0 ? 0 : this.elements.find(this.keyspace.valueOf(id), bytes, start, end);
  }
  /** Returns undefined if the member doesn't exist or `id` is 0. */
  score(id: number, name: Uint8Array): number | undefined {
    const member = this.member(id, name);
    return member === 0 ? undefined : this.scoreOf(id, member);
  }
  scoreOf(id: number, member: number): number {
    return this.elements.scoreOf(this.keyspace.valueOf(id), member);
  }
  hasEqualScores(id: number): boolean {
    const set = this.keyspace.valueOf(id);
    return this.elements.scoreAt(set, 0) === this.elements.scoreAt(set, this.elements.size(set) - 1);
  }
  /** The member with this rank, which exists. */
  at(id: number, rank: number): number {
    return this.elements.at(this.keyspace.valueOf(id), rank);
  }
  /** The number of members before this one. */
  rank(id: number, member: number): number {
    return this.elements.rankOf(this.keyspace.valueOf(id), member);
  }

  /** Adds a member that doesn't exist. */
  add(id: number, score: number, bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    if (this.keyspace.undo.covers(id)) this.#saveAdded(id, bytes, start, end);
    this.keyspace.readers.of(id)?.onElement(bytes.subarray(start, end));
    this.keyspace.setValue(id, this.elements.add(this.keyspace.valueOf(id), withoutSign(score), bytes, start, end));
    this.keyspace.changes.score(id, score, bytes, start, end);
  }
  setScore(id: number, member: number, score: number): void {
    if (this.keyspace.undo.covers(id)) this.#saveMembers(id, [member]);
    this.keyspace.readers.of(id)?.onElement(this.nameOf(id, member).slice());
    this.recordElement(id, member, this.keyspace.changes, withoutSign(score));
    this.keyspace.setValue(id, this.elements.setScore(this.keyspace.valueOf(id), member, withoutSign(score)));
  }
  /** Returns true if the member existed. */
  delete(id: number, name: Uint8Array): boolean {
    const member = this.member(id, name);
    if (member !== 0) this.remove(id, member);
    return member !== 0;
  }
  remove(id: number, member: number): void {
    if (this.keyspace.undo.covers(id)) this.#saveMembers(id, [member]);
    this.recordRemoval(id, member);
    this.keyspace.setValue(id, this.elements.remove(this.keyspace.valueOf(id), member));
  }

  // ---- Ranges
  /**
   * Selects `count` members from the one with the rank `from` on. If `isDescending`, ranks begin at the highest score.
   */
  select(id: number, from: number, count: number, isDescending = false): void {
    this.isDescending = isDescending;
    this.count = count;
    this.from = isDescending && count > 0 ? this.elements.size(this.keyspace.valueOf(id)) - from - count : from;
  }
  selectScores(id: number, { min, max, minExcluded, maxExcluded }: ScoreRange, isDescending = false): void {
    const set = this.keyspace.valueOf(id);
    this.isDescending = isDescending;
    this.from = this.elements.rankOfScore(set, withoutSign(min), minExcluded);
    this.count = Math.max(0, this.elements.rankOfScore(set, withoutSign(max), !maxExcluded) - this.from);
  }
  selectNames(id: number, { min, max }: NameRange, isDescending = false): void {
    const set = this.keyspace.valueOf(id);
    const { elements } = this;
    const size = elements.size(set);
    this.isDescending = isDescending;
    this.from = this.count = 0;
    if (min.infinite > 0 || max.infinite < 0) return;
    if (!this.hasEqualScores(id)) return this.#selectByWalk(set, min, max);
    this.from = min.infinite < 0 ? 0 : elements.rankOfName(set, min.value, min.excluded);
    const end = max.infinite > 0 ? size : elements.rankOfName(set, max.value, !max.excluded);
    this.count = Math.max(0, end - this.from);
  }
  /**
   * Reduces the selection to `limit` members (negative for all), after `offset` others. A negative offset skips all.
   */
  limit(offset: number, limit: number): void {
    const skipped = offset < 0 ? this.count : Math.min(offset, this.count);
    const count = limit < 0 ? this.count - skipped : Math.min(limit, this.count - skipped);
    this.from += this.isDescending ? this.count - skipped - count : skipped;
    this.count = count;
  }

  /** `next` then returns the selected members, and 0 at the end. Another sorted set may change meanwhile. */
  read(id: number): void {
    this.#left = this.count;
    if (this.count === 0) return;
    this.elements.read(this.keyspace.valueOf(id), this.isDescending ? this.from + this.count : this.from);
  }
  next(): number {
    if (this.#left === 0) return 0;
    this.#left--;
    return this.isDescending ? this.elements.previous() : this.elements.next();
  }

  removeSelected(id: number): void {
    if (this.count === 0) return;
    this.keyspace.load(id);
    if (this.keyspace.undo.covers(id)) this.#saveSelected(id);
    if (this.keyspace.changes.count() || this.keyspace.readers.of(id) !== undefined) {
      this.read(id);
      for (let member = this.next(); member !== 0; member = this.next()) this.recordRemoval(id, member);
    }
    this.keyspace.setValue(id, this.elements.removeRange(this.keyspace.valueOf(id), this.from, this.count));
  }
  /** Returns a set with the selected members, which belongs to no key yet. */
  copySelected(id: number): number {
    const { elements } = this;
    const copy = elements.large.create();
    this.isDescending = false;
    this.read(id);
    for (let member = this.next(); member !== 0; member = this.next()) {
      const { bytes, start, end } = elements.name(this.keyspace.valueOf(id), member);
      elements.large.append(copy, this.scoreOf(id, member), bytes, start, end);
    }
    return copy;
  }

  /**
   * Replaces `key` by a set that belongs to no key yet; removes it if the set is empty. Returns the number of members.
   */
  store(key: Uint8Array, set: number): number {
    const size = this.elements.size(set);
    this.keyspace.replace(key, KeyType.SortedSet, this.elements.tidy(set), size);
    return size;
  }

  /**
   * Ranges of names are only defined if all scores are equal. Otherwise Redis starts at the first member in the range,
   * in the order of the sorted set, and ends before the next one that isn't. This does the same.
   */
  #selectByWalk(set: number, min: NameBound, max: NameBound): void {
    const { elements, isDescending } = this;
    const size = elements.size(set);
    const isAbove = (member: number) =>
      min.infinite < 0 || compareBytes(elements.name(set, member).view(), min.value) >= (min.excluded ? 1 : 0);
    const isBelow = (member: number) =>
      max.infinite > 0 || compareBytes(elements.name(set, member).view(), max.value) <= (max.excluded ? -1 : 0);
    if (!isAbove(elements.at(set, size - 1)) || !isBelow(elements.at(set, 0))) return;
    const [isFirst, isInside] = isDescending ? [isBelow, isAbove] : [isAbove, isBelow];
    const next = () => isDescending ? elements.previous() : elements.next();
    elements.read(set, isDescending ? size : 0);
    let skipped = 0;
    let member = next();
    for (; member !== 0 && !isFirst(member); member = next()) skipped++;
    for (; member !== 0 && isInside(member); member = next()) this.count++;
    this.from = isDescending ? size - skipped - this.count : skipped;
  }

  recordElement(id: number, member: number, changes: Changes, score: number = this.scoreOf(id, member)): void {
    const { bytes, start, end } = this.elements.name(this.keyspace.valueOf(id), member);
    changes.score(id, score, bytes, start, end);
  }

  // ---- Steps for the undo log
  #saveAdded(id: number, bytes: Uint8Array, start: number, end: number): void {
    const { undo } = this.keyspace;
    const saved = undo.save(bytes, start, end);
    undo.add(id, () => this.remove(id, this.member(id, undo.saved(saved))));
  }
  #saveSelected(id: number): void {
    this.read(id);
    this.#saveMembers(id, Array.from({ length: this.count }, () => this.next()));
  }
  #saveMembers(id: number, members: readonly number[]): void {
    const { undo, undo: { offset } } = this.keyspace;
    const scores = members.map((member) => this.scoreOf(id, member));
    for (const member of members) undo.save(this.nameOf(id, member));
    undo.add(id, () => {
      const next = undo.reader(offset);
      for (const score of scores) {
        const name = next();
        const member = this.member(id, name);
        if (member === 0) this.add(id, score, name);
        else this.setScore(id, member, score);
      }
    });
  }
}

/** Turns -0 into 0, which are equal in the order of scores. */
function withoutSign(score: number): number {
  return score + 0;
}
