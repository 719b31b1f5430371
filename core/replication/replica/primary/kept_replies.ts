/**
 * Decides which replies the log keeps for retries. Every replica stores a kept reply, and a write of a few bytes, such
 * as GETEX, can have one of any size. In place of another, the entry has `DROPPED`: a retry then finds that the write
 * has run, and gets an error.
 */
import { EffectKind } from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import { equalBytes } from "../../../lib/bytes.ts";
import { Reply } from "../../../pipeline/reply.ts";
import type { LogSizes } from "../../cluster/log_sizes.ts";

/** No datastore's reply and no `Answer` begins with this byte. */
export const DROPPED_BYTES: Uint8Array = Uint8Array.of(255);
const DROPPED = Reply.of(DROPPED_BYTES);
/** A reply up to this size is always kept. */
export const SMALL_REPLY_BYTES = 64 * 1024;
/** Of the larger ones that have removed nothing, `LogSizes.inFlight` bytes are kept per period. */
const PERIOD_MS = 4_000;

export function isDropped(reply: Uint8Array): boolean {
  return equalBytes(reply, 0, reply.length, DROPPED_BYTES);
}

interface Node {
  readonly now: number;
  readonly sizes: Pick<LogSizes, "log" | "inFlight">;
  readonly mayDropReplies: boolean;
}

export class KeptReplies {
  /** The bytes of the kept replies that needn't have been, less those that have been paid off since. */
  #debt = 0;
  #debtAt = 0;

  /** Returns what to log for a reply that isn't small. `isStep`: without it, the other shards' replies are lost too. */
  choose(reply: Reply, effects: EffectList, isStep: boolean, node: Node): Reply {
    const { length } = reply;
    if (!node.mayDropReplies) return reply;
    const { now, sizes: { log, inFlight } } = node;
    // The log would drop the entry at once.
    if (length > log) return DROPPED;
    if (isStep || mayRemoveData(effects)) return reply;
    this.#debt = Math.max(0, this.#debt - inFlight * (now - this.#debtAt) / PERIOD_MS);
    this.#debtAt = now;
    if (this.#debt >= inFlight) return DROPPED;
    this.#debt += length;
    return reply;
  }
}

/** True if the reply may have the last copy of a value, as that of a pop does. */
function mayRemoveData(effects: EffectList): boolean {
  for (effects.rewind(); effects.next();) {
    const { kind } = effects;
    if (kind !== EffectKind.Expiry && kind !== EffectKind.Commutative && kind !== EffectKind.Add) return true;
  }
  return false;
}
