/** How full an engine is, for its metrics. */
import type { DataUsage } from "../../contracts/capacity.ts";
import type { Dataset } from "./dataset.ts";
import type { Engine } from "./engine.ts";

/** The order of a table is that of its hashes, so its first keys are a fair sample. */
const SAMPLED_KEYS = 256;
const SAMPLED_ELEMENTS = 5;
/** What a cold key takes besides its record: its bucket, and the address of its value. */
const COLD_KEY_BYTES = 16;

export function usageOf(engine: Engine): DataUsage {
  const { arena: { usedBytes }, usage: { hits, misses }, eviction: { evicted }, settings, file, parts } = engine;
  return {
    keys: engine.keyCount,
    usedBytes,
    limitBytes: settings.values.maxmemory,
    unevictableBytes: Math.min(usedBytes, estimateUnevictable(engine)),
    ...file && { coldBytes: parts.records.coldBytes, fileBytes: file.segments.bytes },
    hits,
    misses,
    evicted,
  };
}

function estimateUnevictable({ settings: { policy }, file, datasets, eviction }: Engine): number {
  if (policy.startsWith("allkeys")) return 0;
  if (eviction.isExhausted || (policy === "noeviction" && file === undefined)) return Infinity;
  const bytesOf = ({ index, keyspace: { records }, encodings }: Dataset, id: number) => {
    if (policy !== "noeviction" && index.expiryOf(id) !== 0) return 0;
    const canLeave = records.isCold(id) || (policy === "noeviction" && records.canBecomeCold(id));
    return canLeave
      ? records.arena.sizeOf(id) + COLD_KEY_BYTES
      : encodings.bytesOf(id, records.typeOf(id), SAMPLED_ELEMENTS);
  };
  let total = 0;
  for (const dataset of datasets) {
    let [bytes, count] = [0, 0];
    dataset.listing.scanIds(0, SAMPLED_KEYS, (id) => {
      bytes += bytesOf(dataset, id);
      count++;
    });
    if (count > 0) total += Math.round(bytes / count * dataset.index.size());
  }
  return total;
}
