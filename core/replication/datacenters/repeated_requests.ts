/**
 * At `dc_one`, both sides of a partition within a datacenter can run the same request. That datacenter keeps one of the
 * two entries, but others may have got both.
 */
import { equalBytes } from "../../lib/bytes.ts";
import { type Effect, EffectKind } from "../../effects/effect.ts";
import type { Entry } from "../../effects/log_entry.ts";
import { textOf } from "../log/entry_log.ts";
import { namesOf } from "../log/merge.ts";
import type { StoredLog } from "../log/stored_log.ts";

/**
 * Returns entries of other datacenters, without the operations of those that only repeat an earlier one. Their effects
 * stay: a third datacenter may lack the earlier one. `settle` is told the keys of each request that was run twice.
 */
export function withoutRepeated(
  log: StoredLog,
  entries: readonly Entry[],
  settle: (names: readonly string[]) => void,
): readonly Entry[] {
  const mayRepeat = ({ request, isRetry, isRepliedEarly }: Entry) =>
    request !== undefined && isRepliedEarly && (isRetry || log.wasRetried(request));
  if (!entries.some(mayRepeat)) return entries;
  const earlier = new Map<string, readonly Effect[]>();
  return entries.map((entry) => {
    const { request, effects } = entry;
    if (request === undefined || effects.length === 0) return entry;
    const first = earlier.get(textOf(request)) ?? (mayRepeat(entry) ? loggedEffects(log, entry) : undefined);
    earlier.set(textOf(request), effects);
    if (first === undefined) return entry;
    settle([...first, ...effects].flatMap(namesOf));
    return repeats(first, effects) ? { ...entry, operations: [] } : entry;
  });
}

/** Undefined if the log lacks the request; empty if its entry has left the log. */
function loggedEffects(log: StoredLog, { request }: Entry): readonly Effect[] | undefined {
  const position = log.findRequest(request!)?.position;
  if (position === undefined) return undefined;
  return position > log.oldest ? log.at(position).effects : [];
}

/** An overwrite counts by its timestamp, so the second one isn't the same change. */
function repeats(first: readonly Effect[], second: readonly Effect[]): boolean {
  return first.length === second.length &&
    first.every(({ kind, bytes }, i) =>
      kind !== EffectKind.Overwrite && equalBytes(bytes, 0, bytes.length, second[i]!.bytes)
    );
}
