/**
 * Counts the writes of this datacenter that another datacenter hasn't received. Each entry is read once when it is new,
 * and once when the other datacenter has it.
 */
import type { EntryLog } from "../../log/entry_log.ts";

export class BacklogCounter {
  /** `#count` covers the entries in `(#after, #end]`. */
  #after = 0;
  #end = 0;
  #count = 0;

  /** Returns how many entries following `after` originated in this datacenter. Dropped entries always count. */
  count(log: Pick<EntryLog, "end" | "countOf">, after: number, isOwn: (epoch: number) => boolean): number {
    const isContinued = after >= this.#after && after <= this.#end && this.#end <= log.end;
    if (isContinued) {
      this.#count += log.countOf(this.#end, log.end, isOwn) - log.countOf(this.#after, after, isOwn);
    } else this.#count = log.countOf(after, log.end, isOwn);
    this.#after = after;
    this.#end = log.end;
    return this.#count = Math.max(0, this.#count);
  }
}
