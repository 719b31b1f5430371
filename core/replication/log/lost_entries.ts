/**
 * Recovery from log entries that were lost although the data contains their effects: a server executed the writes, and
 * its node was killed before logging them. The writes may have been acknowledged, so their positions must count in
 * every later election. A replica that becomes the primary fills these positions with placeholders, and then logs the
 * current values of the affected keys:
 *
 *     former epoch                  new epoch
 *     entry  entry  (lost) (lost) | values  entry
 *
 * A *placeholder* only occupies the position of a lost entry, and is recognized by `PLACEHOLDER_TIMESTAMP`. It changes
 * no data, so a log that contains one must also contain the values that follow it.
 */
import { type Effect, EffectKind, type KeyName } from "../../effects/effect.ts";
import { NO_BYTES } from "../../lib/bytes.ts";
import { PLACEHOLDER_TIMESTAMP } from "./hybrid_clock.ts";
import { namesOf } from "./merge.ts";
import type { StoredLog } from "./stored_log.ts";
import { VersionVector } from "./version_vector.ts";

/** Appends placeholders up to the position that the data has reached. The last one names the keys. */
export function addPlaceholders(log: StoredLog): void {
  const { dataEnd } = log;
  for (let position = log.end + 1; position <= dataEnd; position++) {
    log.append({
      id: { epoch: log.epochsUpTo(position - 1).at(-1)!.epoch, position },
      timestamp: PLACEHOLDER_TIMESTAMP,
      effects: position === dataEnd && !log.hasUnknownWrites ? log.uncertainKeys.map(mentionOf) : [],
      operations: [],
      isRepliedEarly: false,
      request: undefined,
      isRetry: false,
      reply: NO_BYTES,
    });
  }
}
function mentionOf({ database, key }: KeyName): Effect {
  return { kind: EffectKind.Exact, database, keys: [key], elements: [], bytes: NO_BYTES, readsOtherKeys: false };
}

/**
 * Forces a full resync of all other replicas, by restarting the log after a position that no other log has. A new
 * primary does this if it can't tell which keys the lost entries changed.
 */
export function restartLog(log: StoredLog, timestamp: number): void {
  const next = log.nextId();
  const version = new VersionVector([...log.version.ids, ...log.sent(0), next]);
  log.uncertainKeys = [];
  log.replaceAfter(next.position, { version: version.ids, timestamp });
}

/**
 * The timestamp of the first entry after the last placeholder; 0 if there is none. Requests older than this may have
 * been executed without a record in the log.
 */
export function timeOfPlaceholders(log: StoredLog): number {
  const last = log.epochs.findLast(({ start }) => start < log.end && isPlaceholder(log, start));
  for (let position = (last?.start ?? log.end) + 1; position <= log.end; position++) {
    const { timestamp } = log.headAt(position);
    if (timestamp !== PLACEHOLDER_TIMESTAMP) return timestamp;
  }
  return 0;
}

/** The keys, as `database:key`, that are named by placeholders after the position `after`. */
export function keysOfPlaceholders(log: StoredLog, after: number): string[] {
  return log.epochs.filter(({ start }) => start > after && isPlaceholder(log, start, log.oldest))
    .flatMap(({ start }) => log.at(start).effects.flatMap(namesOf));
}

/**
 * Moves `end` back past any placeholders directly before it. A log that is truncated must not end in placeholders,
 * because it would lose the values that follow them.
 */
export function beforePlaceholders(log: StoredLog, end: number): number {
  while (isPlaceholder(log, end)) end--;
  return end;
}

/** Looks only at the entries after `after`, which by default are those in memory. */
function isPlaceholder(log: StoredLog, position: number, after = log.after): boolean {
  if (position <= after) return false;
  const { id, timestamp } = log.headAt(position);
  return timestamp === PLACEHOLDER_TIMESTAMP && log.isFirstAt(id, position);
}
