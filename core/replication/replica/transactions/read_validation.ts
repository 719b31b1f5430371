/**
 * The primary's side of a validated read (docs/internals/transactions.md): it tells whether keys have changed since a
 * position of its log. The index for that is built from the log when such a read arrives, so writes don't pay for it.
 */
import type { ReadCondition } from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import { Reply, type ReplySink } from "../../../pipeline/reply.ts";
import { Answer, replyOf } from "./steps.ts";
import { fnv1a } from "../../../lib/fnv1a.ts";

/** The reply to a read whose condition doesn't hold, or wasn't checked. */
export const CHANGED = Reply.of(replyOf(Answer.Changed));
/** Indexing more entries for one read would cost more than repeating the read. */
const ENTRIES_MAX = 2048;
/** The index starts over when it has this many keys. */
const KEYS_MAX = 32 * 1024;

export function isChanged({ bytes, start }: Reply): boolean {
  return bytes[start] === 0;
}

/** A key's hash in a `ReadCondition`. It is part of the protocol between nodes. A collision only repeats a read. */
export function conditionHashOf(bytes: Uint8Array, start: number, end: number): number {
  const hash = fnv1a(bytes, start, end);
  return (hash ^ hash >>> 28) & 0xfffffff;
}

/** Wraps the sink of a read that is sent without its condition, as retries are. */
export function unvalidated(sink: ReplySink): ReplySink {
  return {
    onReply: (target) => sink.onReply(target, CHANGED),
    onFailure: (target, failure) => sink.onFailure(target, failure),
  };
}

interface IndexedLog {
  readonly epoch: { readonly epoch: number };
  readonly after: number;
  readonly end: number;
  operationsAt(position: number): EffectList;
}

export class ReadValidator {
  /** The position of each key's last change, by hash. It covers the entries in `(#after, #end]` of `#epoch`. */
  readonly #changes = new Map<number, number>();
  #epoch = NaN;
  #after = 0;
  #end = 0;

  /** True if the keys certainly haven't changed. The log must have the entries of all commands before the read. */
  holds({ since: { epoch, position }, hashes }: ReadCondition, log: IndexedLog): boolean {
    if (epoch !== log.epoch.epoch) return false;
    if (position === log.end) return true;
    const oldest = Math.max(log.after, log.end - ENTRIES_MAX);
    if (epoch !== this.#epoch || this.#end < oldest || this.#changes.size > KEYS_MAX) {
      if (position < oldest) return false;
      this.#changes.clear();
      this.#epoch = epoch;
      this.#after = this.#end = position;
    }
    while (this.#end < log.end && this.#changes.size <= KEYS_MAX) this.#index(log.operationsAt(++this.#end));
    if (position < this.#after || this.#end !== log.end) return false;
    for (const hash of hashes) if ((this.#changes.get(hash) ?? 0) > position) return false;
    return true;
  }
  #index(operations: EffectList): void {
    while (operations.next()) {
      if (operations.hasKeys) operations.forEachKey(this.#add);
      else this.#after = this.#end;
    }
  }
  readonly #add = (_database: number, bytes: Uint8Array, start: number, end: number): void =>
    void this.#changes.set(conditionHashOf(bytes, start, end), this.#end);
}
