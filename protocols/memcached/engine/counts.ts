/** The outcomes of the commands that an engine has run for clients, under memcached's names. */
import type { Engine } from "../../../core/storage/embedded/engine.ts";

export function createCounts() {
  return {
    cmd_set: 0,
    total_items: 0,
    store_too_large: 0,
    cas_hits: 0,
    cas_misses: 0,
    cas_badval: 0,
    delete_hits: 0,
    delete_misses: 0,
    incr_hits: 0,
    incr_misses: 0,
    decr_hits: 0,
    decr_misses: 0,
    touch_hits: 0,
    touch_misses: 0,
  };
}
export type Counts = ReturnType<typeof createCounts>;

export function countArithmetic(counts: Counts, increments: boolean, isFound: boolean): void {
  if (increments) counts[isFound ? "incr_hits" : "incr_misses"]++;
  else counts[isFound ? "decr_hits" : "decr_misses"]++;
}

/** The engine's reply to `stats`. */
export function statLinesOf(engine: Engine, counts: Counts): string[] {
  const { arena, eviction, expiry, settings, usage } = engine;
  const figures = {
    ...counts,
    cmd_get: usage.hits + usage.misses,
    cmd_touch: counts.touch_hits + counts.touch_misses,
    get_hits: usage.hits,
    get_misses: usage.misses,
    curr_items: engine.dataset(0).index.size(),
    bytes: arena.usedBytes,
    limit_maxbytes: settings.values.maxmemory,
    evictions: eviction.evicted,
    reclaimed: expiry.expired,
  };
  return [...Object.entries(figures).map(([name, value]) => `STAT ${name} ${value}`), "END"];
}
