import type { RequestId } from "../../effects/log_entry.ts";

const BLOCK_ENTRIES = 256;

/** The entries in `(after, end]` have no requests of an origin with numbers outside `[min, max]`. */
interface Block {
  readonly after: number;
  end: number;
  min: number;
  max: number;
}

/**
 * Narrows the search for a request in a replication log to a few blocks of entries. A process numbers its requests in
 * ascending order, so the ranges of numbers in its blocks hardly overlap. An index of each of a million requests would
 * keep clients waiting while it is built.
 */
export class RequestRanges {
  readonly #byOrigin = new Map<number, Block[]>();

  /** `position` must be the highest so far. */
  add(origin: number, number: number, position: number): void {
    let blocks = this.#byOrigin.get(origin);
    if (blocks === undefined) this.#byOrigin.set(origin, blocks = []);
    const last = blocks.at(-1);
    if (last === undefined || position - last.after > BLOCK_ENTRIES) {
      blocks.push({ after: position - 1, end: position, min: number, max: number });
      return;
    }
    last.end = position;
    last.min = Math.min(last.min, number);
    last.max = Math.max(last.max, number);
  }
  /** The blocks that may have the request, oldest first. */
  blocksOf({ origin, number }: RequestId): readonly Block[] {
    return this.#byOrigin.get(origin)?.filter(({ min, max }) => min <= number && number <= max) ?? [];
  }
  /** Forgets the blocks that end at or before `position`. */
  drop(position: number): void {
    for (const [origin, blocks] of this.#byOrigin) {
      const kept = blocks.findIndex(({ end }) => end > position);
      if (kept < 0) this.#byOrigin.delete(origin);
      else blocks.splice(0, kept);
    }
  }
}
