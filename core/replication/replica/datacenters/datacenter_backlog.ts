/**
 * Measures the entries of one datacenter, the *origin*, that another one hasn't received. They arrive there in the order
 * of this log, so the first that is missing divides it. Each entry is read at most a few times.
 */
import type { EntryId } from "../../../effects/effect.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import type { EntryLog } from "../../log/entry_log.ts";

/** One call of `advance` reads at most this many entries. */
const STEP_ENTRIES = 20_000;

export interface Amount {
  readonly writes: number;
  readonly bytes: number;
}

type Log = Pick<EntryLog, "after" | "oldest" | "end" | "forward" | "headAt" | "amountOf" | "backlogBytes">;

export class BacklogCounter {
  /** The receiver has the origin's entries up to this position. */
  after = 0;
  readonly #log: Log;
  readonly #origin: number;
  /** Dropped entries aren't read to count them: they are assumed to be those of this datacenter. */
  readonly #countsDropped: boolean;
  #counted = { after: 0, end: 0, writes: 0, bytes: 0 };

  constructor(log: Log, origin: number, isOwn: boolean) {
    this.#log = log;
    this.#origin = origin;
    this.#countsDropped = isOwn;
  }

  /** Moves `after` to the first missing entry, which is known to follow the position `floor`. */
  advance(floor: number, isReceived: (id: EntryId) => boolean): void {
    const log = this.#log;
    this.after = Math.max(this.after, floor);
    if (this.after < log.oldest) return;
    for (let left = STEP_ENTRIES; left > 0 && this.after < log.end; left--) {
      const next = log.forward(this.after);
      const { id } = log.headAt(next);
      if (datacenterOf(id.epoch) === this.#origin && !isReceived(id)) return;
      this.after = next;
    }
  }
  /** The origin's entries that follow `after`. */
  count(): Amount {
    const amount = this.#recount();
    this.#counted = { after: this.after, end: this.#log.end, ...amount };
    return amount;
  }
  #recount(): Amount {
    const [{ after }, { after: inMemory, end }, last] = [this, this.#log, this.#counted];
    const hasLeftArchive = last.after < inMemory && after >= inMemory;
    if (after >= last.end || hasLeftArchive) return this.#measure(after, end);
    const share = (after - last.after) / (last.end - last.after);
    const gone = after >= inMemory
      ? this.#measure(last.after, after)
      : { writes: Math.floor(share * last.writes), bytes: Math.floor(share * last.bytes) };
    const added = this.#measure(last.end, end);
    const sumOf = (field: keyof Amount) => Math.max(0, last[field] - gone[field]) + added[field];
    return { writes: sumOf("writes"), bytes: sumOf("bytes") };
  }
  #measure(after: number, end: number): Amount {
    const log = this.#log;
    const first = Math.min(end, Math.max(after, log.after));
    const { writes, bytes } = log.amountOf(first, end, (epoch) => datacenterOf(epoch) === this.#origin);
    if (first === after || !this.#countsDropped) return { writes, bytes };
    return { writes: writes + first - after, bytes: bytes + log.backlogBytes(after) - log.backlogBytes(first) };
  }
}
