/**
 * Reads the elements that a large collection has now, while it goes on changing. An element that is about to change is
 * read out of turn, and new elements are skipped.
 */
import { decodeLatin1 } from "../../../lib/bytes.ts";
import type { Collection } from "../data_types/collection.ts";
import { End } from "../data_types/lists.ts";
import type { Dataset } from "../dataset.ts";
import { hashOf } from "../memory/hash.ts";
import { positionOf } from "../memory/hash_table.ts";
import { SteppedReader } from "./stepped_reader.ts";

/** Visits each element of a hash, set or sorted set once, in any order. */
export class FrozenElements extends SteppedReader {
  readonly #type: Collection;
  readonly #visit: (element: number) => void;
  #cursor = 0;
  /** The elements that were read out of turn, or added later. */
  readonly #skipped = new Set<string>();

  constructor(dataset: Dataset, id: number, type: Collection, visit: (element: number) => void) {
    super(dataset, id);
    this.#type = type;
    this.#visit = visit;
  }

  onElement(name: Uint8Array): void {
    if (this.#cursor === Infinity) return;
    if (positionOf(hashOf(name)) >= this.#cursor) {
      const element = this.#type.elements.find(this.#value, name);
      if (element !== 0) this.#read(element);
      this.#skipped.add(decodeLatin1(name));
    }
    // Writers help with the scan, which bounds `#skipped` even if the owner stalls.
    this.#scan(2);
  }
  step(): boolean {
    if (this.#cursor !== Infinity) this.#scan(this.stepCount);
    return this.#cursor !== Infinity;
  }
  get #value(): number {
    return this.dataset.keyspace.valueOf(this.id);
  }
  #scan(count: number): void {
    this.#cursor = this.#type.elements.scan(this.#value, this.#cursor, count, this.#read) || Infinity;
  }
  readonly #read = (element: number): void => {
    const isSkipped = this.#skipped.size > 0 && this.#skipped.has(decodeLatin1(this.#type.nameOf(this.id, element)));
    if (!isSkipped) this.#visit(element);
  };
}

/** Takes `count` elements from the current index `index` on. They are the first or the last of the unread ones. */
type RunVisitor = (index: number, count: number, end: End) => void;

/** Visits the elements of a list or stream in runs, from both ends towards the middle. */
export class FrozenSequence extends SteppedReader {
  readonly #visit: RunVisitor;
  /** The current index of the unread elements, and their number. */
  #start = 0;
  #unread = this.length;

  constructor(dataset: Dataset, id: number, visit: RunVisitor) {
    super(dataset, id);
    this.#visit = visit;
  }

  protected override willSplice(index: number, removed: number, added: number): void {
    const [left, right] = [index + removed - this.#start, this.#start + this.#unread - index];
    if (left > right) return this.#read(right, End.Right);
    this.#read(left, End.Left);
    this.#start += added - removed;
  }
  step(): boolean {
    this.#read(this.stepCount, End.Left);
    return this.#unread > 0;
  }
  #read(needed: number, end: End): void {
    if (needed <= 0 || this.#unread === 0) return;
    const count = Math.min(this.#unread, Math.max(needed, this.stepCount));
    this.#unread -= count;
    this.#visit(end === End.Left ? this.#start : this.#start + this.#unread, count, end);
    if (end === End.Left) this.#start += count;
  }
}
