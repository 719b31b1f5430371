/**
 * The INFO fields that the engine knows, which are all that scripts get. For clients, the coordinator adds the rest.
 */
import type { Engine } from "../../../../core/storage/embedded/engine.ts";
import type { Call } from "../call.ts";

const sections: Readonly<Record<string, (engine: Engine, call: Call) => readonly string[]>> = {
  Server: (_, { dialects }) => dialects.announced.version.entries.map((entry) => entry.join(":")),
  Memory: ({ arena, defragmentation, lazyRemoval, unfreedCount, cachedScripts, libraries, settings }) => [
    `used_memory:${arena.usedBytes}`,
    `maxmemory:${settings.values.maxmemory}`,
    `maxmemory_policy:${settings.policy}`,
    `allocator_frag_bytes:${arena.freeBytes}`,
    `active_defrag_running:${defragmentation.isRunning ? 1 : 0}`,
    `lazyfree_pending_objects:${unfreedCount}`,
    `lazyfreed_objects:${lazyRemoval.freed}`,
    `number_of_cached_scripts:${cachedScripts}`,
    `number_of_libraries:${libraries.codes().length}`,
  ],
  Stats: ({ expiry, eviction, usage }) => [
    `expired_keys:${expiry.expired}`,
    `expired_subkeys:${expiry.expiredFields}`,
    `evicted_keys:${eviction.evicted}`,
    `keyspace_hits:${usage.hits}`,
    `keyspace_misses:${usage.misses}`,
    // The engine saves without forking.
    "total_forks:0",
    "latest_fork_usec:0",
    // MIGRATE is refused.
    "migrate_cached_sockets:0",
  ],
  Persistence: ({ file, changeCount, savedAt, isFull }) => [
    // A data file already contains every acknowledged write.
    `rdb_changes_since_last_save:${file === undefined ? changeCount : 0}`,
    `rdb_bgsave_in_progress:${file?.syncs.isSaving ? 1 : 0}`,
    `rdb_last_save_time:${Math.floor(savedAt / 1000)}`,
    `rdb_last_bgsave_status:${file?.syncs.hasSaveFailed ? "err" : "ok"}`,
    `aof_enabled:${file === undefined ? 0 : 1}`,
    `aof_rewrite_in_progress:${file?.compactionPauseMs === undefined ? 0 : 1}`,
    `aof_last_write_status:${file?.condition.problem === undefined && !isFull ? "ok" : "err"}`,
    ...file === undefined ? [] : [`aof_current_size:${file.segments.bytes}`],
  ],
  Keyspace: ({ datasets }) =>
    datasets.filter(({ index }) => index.size() > 0).map(({ number, index }) =>
      `db${number}:keys=${index.size()},expires=${index.countExpiring()},avg_ttl=0,` +
      `subexpiry=${index.countExpiringHashes()}`
    ),
};

/** `INFO [section ...]` */
export function info(call: Call): void {
  const wanted = Array.from({ length: call.argCount - 1 }, (_, i) => call.word(i + 1));
  const wantsAll = wanted.length === 0 || wanted.some((word) => /^(all|default|everything)$/.test(word));
  const texts = Object.entries(sections)
    .filter(([name]) => wantsAll || wanted.includes(name.toLowerCase()))
    .map(([name, read]) => [`# ${name}`, ...read(call.engine, call), ""].join("\r\n"));
  call.out.bulkText(texts.join("\r\n"));
}
