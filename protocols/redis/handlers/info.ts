/**
 * The INFO fields that the engine knows, which are all that scripts get. For clients, the coordinator adds the rest.
 */
import type { JobRuns } from "../../../core/stats/job_runs.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import type { Call } from "./call.ts";

const sections: Readonly<Record<string, (engine: Engine, call: Call) => readonly string[]>> = {
  Server: (_, { dialects }) => dialects.announced.version.entries.map((entry) => entry.join(":")),
  Memory: (
    { arena, peakBytes, defragmentation, lazyRemoval, unfreedCount, cachedScripts, libraries, settings, scriptBytes },
  ) => [
    `used_memory:${arena.usedBytes}`,
    `used_memory_peak:${Math.max(peakBytes, arena.usedBytes)}`,
    ...scriptMemory(scriptBytes()),
    `maxmemory:${settings.values.maxmemory}`,
    `maxmemory_policy:${settings.policy}`,
    `allocator_allocated:${arena.reservedBytes - arena.freeBytes}`,
    `allocator_active:${arena.reservedBytes}`,
    `allocator_frag_ratio:${
      (arena.reservedBytes / (arena.reservedBytes - arena.freeBytes || Infinity) || 1).toFixed(2)
    }`,
    `allocator_frag_bytes:${arena.freeBytes}`,
    `active_defrag_running:${defragmentation.isRunning ? 1 : 0}`,
    `lazyfree_pending_objects:${unfreedCount}`,
    `lazyfreed_objects:${lazyRemoval.freed}`,
    `number_of_cached_scripts:${cachedScripts}`,
    `number_of_libraries:${libraries.codes().length}`,
  ],
  Stats: ({ expiry, eviction, evictedScripts, usage, arena }) => [
    `expired_keys:${expiry.expired}`,
    `expired_subkeys:${expiry.expiredFields}`,
    `evicted_keys:${eviction.evicted}`,
    `evicted_scripts:${evictedScripts}`,
    `active_defrag_hits:${arena.relocations}`,
    `keyspace_hits:${usage.hits}`,
    `keyspace_misses:${usage.misses}`,
    // The engine saves without forking.
    "total_forks:0",
    "latest_fork_usec:0",
    // MIGRATE is refused.
    "migrate_cached_sockets:0",
  ],
  Persistence: ({ file, changeCount, savedAt, isFull, clock }) => [
    // A data file already contains every acknowledged write.
    `rdb_changes_since_last_save:${file === undefined ? changeCount : 0}`,
    `rdb_bgsave_in_progress:${file?.saves.isRunning ? 1 : 0}`,
    `rdb_last_save_time:${Math.floor(savedAt / 1000)}`,
    `rdb_last_bgsave_status:${file?.saves.runs.hasFailed ? "err" : "ok"}`,
    `rdb_saves:${file?.saves.runs.count ?? 0}`,
    ...durations("rdb", "bgsave", file?.saves.runs, clock.now()),
    `rdb_last_load_keys_loaded:${file?.loadedKeys ?? 0}`,
    `aof_enabled:${file === undefined ? 0 : 1}`,
    `aof_rewrite_in_progress:${file?.compactionPauseMs === undefined ? 0 : 1}`,
    // BGREWRITEAOF begins at once.
    "aof_rewrite_scheduled:0",
    `aof_rewrites:${file?.compactions.count ?? 0}`,
    ...durations("aof", "rewrite", file?.compactions, clock.now()),
    `aof_last_bgrewrite_status:${file?.compactions.hasFailed ? "err" : "ok"}`,
    `aof_last_write_status:${file?.condition.problem === undefined && !isFull ? "ok" : "err"}`,
    ...file === undefined ? [] : [`aof_current_size:${file.segments.bytes}`],
  ],
  Keyspace: ({ datasets, clock }) =>
    datasets.filter(({ index }) => index.size() > 0).map(({ number, index }) =>
      `db${number}:keys=${index.size()},expires=${index.countExpiring()},` +
      `avg_ttl=${index.queue.averageTtl(clock.wall())},subexpiry=${index.countExpiringHashes()}`
    ),
};

function scriptMemory({ texts, scripts, functions }: ReturnType<Engine["scriptBytes"]>): string[] {
  return [
    `used_memory_lua:${scripts}`,
    `used_memory_vm_eval:${scripts}`,
    `used_memory_vm_functions:${functions}`,
    `used_memory_vm_total:${scripts + functions}`,
    `used_memory_scripts_eval:${texts}`,
  ];
}

/** The seconds that the last run took, and that the current one has taken; -1 if there is none. */
function durations(prefix: string, job: string, runs: JobRuns | undefined, now: number): string[] {
  const { lastMs, startedAt } = runs ?? {};
  return [
    `${prefix}_last_${job}_time_sec:${lastMs === undefined ? -1 : Math.floor(lastMs / 1000)}`,
    `${prefix}_current_${job}_time_sec:${startedAt === undefined ? -1 : Math.floor((now - startedAt) / 1000)}`,
  ];
}

/** `INFO [section ...]` */
export function info(call: Call): void {
  const wanted = Array.from({ length: call.argCount - 1 }, (_, i) => call.word(i + 1));
  const wantsAll = wanted.length === 0 || wanted.some((word) => /^(all|default|everything)$/.test(word));
  const texts = Object.entries(sections)
    .filter(([name]) => wantsAll || wanted.includes(name.toLowerCase()))
    .map(([name, read]) => [`# ${name}`, ...read(call.engine, call), ""].join("\r\n"));
  call.out.bulkText(texts.join("\r\n"));
}
