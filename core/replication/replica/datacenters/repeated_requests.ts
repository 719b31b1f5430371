/**
 * Deduplicates requests that another datacenter executed twice. In a split brain at `dc_one`, both primaries can
 * execute the same request. Their datacenter keeps one of the two entries, but other datacenters may receive both.
 *
 * An entry's *effects* are the deterministic commands that describe what a write did on its original primary. Its
 * *operations* are the commands that this log's replicas apply. They differ if the entry was merged into newer data.
 */
import { equalBytes } from "../../../lib/bytes.ts";
import { type Effect, EffectKind } from "../../../effects/effect.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { textOf } from "../../log/entry_log.ts";
import { namesOf, withoutExact } from "../../log/merge.ts";
import type { StoredLog } from "../../log/stored_log.ts";

/**
 * Removes the operations from received entries that duplicate an earlier entry. Their effects stay, because a third
 * datacenter may not have the earlier entry. `settle` is called with the keys of each request that was executed twice.
 */
export function withoutRepeated(
  log: StoredLog,
  entries: readonly Entry[],
  settle: (names: readonly string[]) => void,
): readonly Entry[] {
  const mayRepeat = (entry: Entry) => mayBeRepeated(log, entry);
  if (!entries.some(mayRepeat)) return entries;
  const earlier = new Map<string, readonly Effect[]>();
  return entries.map((entry) => {
    const { request, effects } = entry;
    if (request === undefined || effects.length === 0) return entry;
    const first = earlier.get(textOf(request)) ?? (mayRepeat(entry) ? loggedEffects(log, entry) : undefined);
    earlier.set(textOf(request), effects);
    if (first === undefined) return entry;
    settle(withoutExact([...first, ...effects]).flatMap(namesOf));
    return repeats(withoutExact(first), withoutExact(effects)) ? { ...entry, operations: [] } : entry;
  });
}

/** True if another entry may have the same request. */
export function mayBeRepeated(log: StoredLog, { request, isRetry, isRepliedEarly }: Entry): boolean {
  return request !== undefined && isRepliedEarly && (isRetry || log.wasRetried(request));
}

/**
 * The logged effects of the entry's request. Undefined if the request isn't in the log; empty if its entry was dropped.
 */
function loggedEffects(log: StoredLog, { request }: Entry): readonly Effect[] | undefined {
  const position = log.findRequest(request!)?.position;
  if (position === undefined) return undefined;
  return position > log.oldest ? log.at(position).effects : [];
}

/** True if both lists make the same change. Overwrites never do, because they are ordered by their timestamps. */
function repeats(first: readonly Effect[], second: readonly Effect[]): boolean {
  return first.length === second.length &&
    first.every(({ kind, bytes }, i) =>
      kind !== EffectKind.Overwrite && equalBytes(bytes, 0, bytes.length, second[i]!.bytes)
    );
}
