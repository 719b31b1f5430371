/**
 * Names with the time at which each expires, the next one first: the fields of a hash, or the keys with such fields. A
 * set is a handle of the arena, and 0 while it is empty, so methods that change it return its handle.
 */
import type { Arena } from "./arena.ts";
import { ScoredSets } from "./scored_sets.ts";

export class TimedNames {
  readonly #sets: ScoredSets;

  constructor(arena: Arena) {
    this.#sets = new ScoredSets(arena);
  }

  size(set: number): number {
    return set === 0 ? 0 : this.#sets.size(set);
  }
  /** Wall ms; 0 if the set doesn't have the name. */
  timeOf(set: number, name: Uint8Array): number {
    const member = set === 0 ? 0 : this.#sets.find(set, name);
    return member === 0 ? 0 : this.#sets.scoreOf(set, member);
  }
  /** The earliest time; 0 if the set is empty. */
  firstTime(set: number): number {
    return set === 0 ? 0 : this.#sets.scoreAt(set, 0);
  }
  countBefore(set: number, time: number): number {
    return set === 0 ? 0 : this.#sets.rankOfScore(set, time, false);
  }
  /** Copies of up to `limit` names that expire before `time`, the next ones first. */
  before(set: number, time: number, limit: number, skipped = 0): Uint8Array[] {
    const length = Math.min(limit, this.countBefore(set, time) - skipped);
    if (length <= 0) return [];
    const sets = this.#sets;
    sets.read(set, skipped);
    return Array.from({ length }, () => sets.name(set, sets.next()).view().slice());
  }

  /** Adds a name or changes its time. The time 0 removes it. */
  set(set: number, name: Uint8Array, time: number): number {
    const sets = this.#sets;
    const member = set === 0 ? 0 : sets.find(set, name);
    if (member === 0) return time === 0 ? set : sets.add(set || sets.create(), time, name);
    if (time !== 0) return sets.setScore(set, member, time);
    return sets.size(set) > 1 ? sets.remove(set, member) : sets.free(set);
  }
  /** Removes the `count` names that expire next. */
  removeFirst(set: number, count: number): number {
    if (count === this.#sets.size(set)) return this.#sets.free(set);
    return this.#sets.removeRange(set, 0, count);
  }
  bytesOf(set: number, samples: number): number {
    return set === 0 ? 0 : this.#sets.bytesOf(set, samples);
  }
  copy(set: number): number {
    return set === 0 ? 0 : this.#sets.copy(set);
  }
  /** See `NamedElements.relocate`. */
  relocate(set: number, cursor: number, count: number): number {
    return set === 0 ? 0 : this.#sets.relocate(set, cursor, count);
  }
  /** Frees up to `count` names, like `ValueType.free`. Returns 0 when the whole set is freed. */
  free(set: number, _cursor = 0, count = Infinity): number {
    return set === 0 ? 0 : this.#sets.free(set, 0, count);
  }
}
