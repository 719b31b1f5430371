/**
 * Writes to a hash whose last field is just expiring. If the field has gone first, the write creates a new hash, which
 * lacks the old one's expiry time. No event says so, and a restore, or a follower whose clock is behind, may see the
 * other order. So the primary logs such a hash as it logs an expired key (reported_keys.ts). For a follower that is
 * late, see hash_times.ts.
 *
 * As in expiring_keys.ts, the times come from the effects, and are kept by a hash of their keys. Those from before the
 * replica became the primary are missed, and so are those whose slot was reused.
 */
import type { EffectList } from "../../../core/effects/effect_list.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import { equalsIgnoreCase } from "../../../core/lib/bytes.ts";
import { integerAt, ReplyCursor } from "../wire/reply_cursor.ts";
import { hashOfKey } from "./recent_overwrites.ts";

/** A write is answered at most this long after it has run. */
const NEAR_MS = 250;
/** The server's clock differs by at most this much. */
const SKEW_MS = 20;
/** Redis keeps a hash until it gets around to removing the expired fields. */
const REMOVED_MS_MAX = 60_000;
const LETTER_H = 0x68;
const SLOT_BITS = 19;
/** A key has one slot for the times of each period of 256 ms, and one for the time that was set last. */
const PERIOD_BITS = 8;
const LAST_FIELD = 2 ** 30;

/** A larger hash can't have begun a moment ago, and is too costly to log. */
export const NEW_FIELDS_MAX = 512;

type Report = (database: number, bytes: Uint8Array, start: number, end: number) => void;

export class EndingHashes {
  /** The lower 32 bits of expiry times (Unix ms). Allocated at the first check. */
  #times: Int32Array | undefined;
  readonly #cursor = new ReplyCursor();

  /** Takes the effects of a write that has just been answered, and reports the hashes that may have ended before it. */
  check(effects: EffectList, now: number, report: Report): void {
    const times = this.#times ??= new Int32Array(1 << SLOT_BITS);
    for (effects.rewind(); effects.next();) {
      if (!effects.hasKeys || effects.start === effects.end || effects.database === LOCKS_DATABASE) continue;
      const { bytes } = effects;
      const cursor = this.#cursor.beginAt(bytes, effects.start);
      const { count } = cursor;
      const { start, end } = cursor.next();
      if (count < 3 || equalsIgnoreCase(bytes, start, end, "hdel")) continue;
      const key = hashOfKey(0, bytes, cursor.next().start, cursor.end);
      if (equalsIgnoreCase(bytes, start, end, "hpexpireat")) this.#add(key, integerAt(bytes, cursor.next().start) | 0);
      else if (effects.readsOtherKeys) {
        // RENAME and COPY pass the time on, and fail at a follower whose hash has ended.
        const last = times[slotOf(key, LAST_FIELD)]!;
        if (last !== 0) this.#add(hashOfKey(0, bytes, cursor.next().start, cursor.end), last);
        if (this.#mayHaveEnded(key, now | 0, false)) effects.forEachKey(report);
      } else if ((bytes[start]! | 32) === LETTER_H && this.#mayHaveEnded(key, now | 0, true)) {
        effects.forEachKey(report);
      }
    }
  }
  #add(key: number, time: number): void {
    this.#times![slotOf(key, LAST_FIELD)] = this.#times![slotOf(key, time >> PERIOD_BITS)] = time;
  }
  /** `isWritten`: the hash itself will be logged, and not only a copy of it. */
  #mayHaveEnded(key: number, now: number, isWritten: boolean): boolean {
    const times = this.#times!;
    const lastSlot = slotOf(key, LAST_FIELD);
    const lastAge = times[lastSlot] === 0 ? Infinity : now - times[lastSlot]! | 0;
    // A hash whose fields keep being renewed doesn't end.
    if (lastAge < -NEAR_MS) return false;
    let isNear = lastAge < REMOVED_MS_MAX && this.#take(lastSlot, now, isWritten);
    for (let period = now - NEAR_MS >> PERIOD_BITS; period <= now + NEAR_MS >> PERIOD_BITS; period++) {
      const slot = slotOf(key, period);
      if (times[slot] !== 0 && Math.abs(now - times[slot]! | 0) <= NEAR_MS) isNear = this.#take(slot, now, isWritten);
    }
    return isNear;
  }
  /** Forgets a time that has surely passed: the value that is logged now is from after it. */
  #take(slot: number, now: number, isWritten: boolean): true {
    if (isWritten && (now - this.#times![slot]! | 0) > SKEW_MS) this.#times![slot] = 0;
    return true;
  }
}

function slotOf(key: number, kind: number): number {
  return Math.imul(key ^ Math.imul(kind, 0x85ebca6b), 0x9e3779b1) >>> 32 - SLOT_BITS;
}
