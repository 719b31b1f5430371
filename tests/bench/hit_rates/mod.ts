/**
 * `deno task bench hit_rates`: the hit rates of clusters, Memcached and Redis with equal memory. LRU counts in seconds,
 * so the rate of requests matters: a cluster and its server get each batch of keys at the same time.
 */
import { sleep } from "../../../core/system/clock.ts";
import type { BenchFlags } from "../main.ts";
import { SampleTable } from "../sample_table.ts";
import { type Cache, pairs, type Start } from "./caches.ts";
import { AFTER_FAILOVER, createLoads, MEMORY_MB, VALUE_BYTES, WARM_UP } from "./loads.ts";

const BATCH_KEYS = 100;
const QUICK_BATCHES = 3;
/** Batches begin at most this often. */
const BATCH_MS = 20;

export async function benchHitRates(flags: BenchFlags, stop: AbortSignal): Promise<string> {
  const table = new SampleTable(["cache"]);
  for (const pair of (flags.nodes.length > 0 ? flags.nodes : [3, 6]).flatMap(pairs)) {
    const isSelected = flags.contenders.some((part) => Object.keys(pair).some((name) => name.includes(part)));
    if (stop.aborted || (flags.contenders.length > 0 && !isSelected)) continue;
    try {
      for (let round = 0; round < flags.rounds; round++) await compare(pair, flags, stop, table);
    } catch (error) {
      if (!stop.aborted) throw error;
    }
  }
  return `Hits in percent, with ${MEMORY_MB} MB for each copy and values of ${VALUE_BYTES} bytes.\n\n${table}`;
}

async function compare(
  pair: Readonly<Record<string, Start>>,
  { quick, scale }: BenchFlags,
  stop: AbortSignal,
  table: SampleTable,
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const rows: { name: string; cache: Cache }[] = [];
  for (const [name, start] of Object.entries(pair)) rows.push({ name, cache: await start(stack) });
  for (const [title, reads, load] of createLoads()) {
    if (title === AFTER_FAILOVER) await Promise.all(rows.map(({ cache }) => cache.failOver?.()));
    const count = quick ? QUICK_BATCHES : scale * reads / BATCH_KEYS;
    const hits = rows.map(() => 0);
    const startedAt = performance.now();
    let batch = 0;
    for (; batch < count && !stop.aborted; batch++) {
      const keys = Array.from({ length: BATCH_KEYS }, () => load(batch / count));
      const fetches = rows.map(async ({ cache: { clients } }, i) => {
        const found = await clients[batch % clients.length]!.fetch(keys);
        hits[i]! += found;
      });
      await Promise.all([...fetches, sleep(BATCH_MS)]);
    }
    stop.throwIfAborted();
    console.error(`${title}: ${Math.round(1000 * batch * BATCH_KEYS / (performance.now() - startedAt))} reads/s`);
    if (title === WARM_UP) continue;
    rows.forEach(({ name }, i) => table.add([name], { [title]: 100 * hits[i]! / (batch * BATCH_KEYS) }));
  }
}
