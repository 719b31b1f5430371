/**
 * Entries that are lost although the data has their effects: a server ran the writes, and then its node was killed. They
 * may have been acknowledged, so their positions must count in every later election. A replica that becomes the primary
 * fills them with placeholders, and then logs the values of their keys:
 *
 *     former epoch                  new epoch
 *     entry  entry  (lost) (lost) | values  entry
 *
 * A placeholder changes no data. So a log that has one must also have the values behind it.
 */
import { type Effect, EffectKind, type KeyName } from "../../effects/effect.ts";
import { NO_BYTES } from "../../lib/bytes.ts";
import { STANDS_FOR_COPIES } from "./hybrid_clock.ts";
import { namesOf } from "./merge.ts";
import type { StoredLog } from "./stored_log.ts";
import { VersionVector } from "./version_vector.ts";

/** Appends placeholders up to the position that the data has reached. The last one names the keys. */
export function addPlaceholders(log: StoredLog): void {
  const { dataEnd } = log;
  for (let position = log.end + 1; position <= dataEnd; position++) {
    log.append({
      id: { epoch: log.epochsUpTo(position - 1).at(-1)!.epoch, position },
      timestamp: STANDS_FOR_COPIES,
      effects: position === dataEnd && !log.isVague ? log.uncertainKeys.map(mentionOf) : [],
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
 * For a new primary that can't name the keys: its log begins behind a position that no other log has, so all other
 * replicas copy all keys.
 */
export function restartLog(log: StoredLog, timestamp: number): void {
  const next = log.nextId();
  const version = new VersionVector([...log.version.ids, ...log.sent(0), next]);
  log.uncertainKeys = [];
  log.replaceAfter(next.position, { version: version.ids, timestamp });
}

/** The timestamp of the entry behind the last placeholder, whose request is unknown; 0 if the log has none. */
export function timeOfPlaceholders(log: StoredLog): number {
  const last = log.epochs.findLast(({ start }) => start < log.end && isPlaceholder(log, start));
  for (let position = (last?.start ?? log.end) + 1; position <= log.end; position++) {
    const { timestamp } = log.headAt(position);
    if (timestamp !== STANDS_FOR_COPIES) return timestamp;
  }
  return 0;
}

/** The keys of the placeholders behind `after`. See `nameOf`. */
export function keysOfPlaceholders(log: StoredLog, after: number): string[] {
  return log.epochs.filter(({ start }) => start > after && isPlaceholder(log, start))
    .flatMap(({ start }) => log.at(start).effects.flatMap(namesOf));
}

/** The position up to which a log can be kept if the entries behind `end` are replaced. */
export function beforePlaceholders(log: StoredLog, end: number): number {
  while (isPlaceholder(log, end)) end--;
  return end;
}

function isPlaceholder(log: StoredLog, position: number): boolean {
  if (position <= log.after) return false;
  const { id, timestamp } = log.headAt(position);
  return timestamp === STANDS_FOR_COPIES && log.isFirstAt(id, position);
}
