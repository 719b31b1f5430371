/**
 * In containers of about 1 to 6 GB, the default of `data_store_maxmemory` leaves no room for full buffers. A lower
 * default would refuse the writes of nodes that already hold that much. So the engine frees memory earlier, and still
 * refuses writes only at the default. The table in docs/operate/sizing.md follows from this budget, in MB:
 *
 *     container   keys   gaps   buffers   waiting replies   replication logs   runtime and heap
 *           768    168     21       192                48                 48                291
 *         1,024    340     43       256                64                 64                257
 *         2,048  1,190    149       256               128                 64                261
 *         4,096  2,900    363       256               256                 64                257
 */
import type { SoftLimit } from "../../core/storage/embedded/eviction.ts";
import { memoryDefaults, WORKER_BYTES } from "../options/settings.ts";

const MB = 2 ** 20;
const RUNTIME_BYTES = 257 * MB;
/** The gaps between keys, as a fraction of the keys. */
const GAPS_PART = 1 / 8;

/** The soft limit of each worker; undefined if the default fits in the container. */
export function softLimitOf(containerBytes: number, workers: number): SoftLimit | undefined {
  const defaultBytes = Number(memoryDefaults(containerBytes, String(workers)).data_store_maxmemory ?? 0);
  const buffers = Math.min(256 * MB, containerBytes / 4);
  const replies = containerBytes / 16;
  const logs = Math.min(64 * MB, containerBytes / 16);
  const rest = containerBytes - buffers - replies - logs - RUNTIME_BYTES - (workers - 1) * WORKER_BYTES;
  const bytes = Math.max(rest / (1 + GAPS_PART), containerBytes / 8);
  if (defaultBytes === 0 || bytes >= defaultBytes) return undefined;
  return { maxmemory: Math.ceil(defaultBytes / workers), bytes: Math.floor(bytes / workers) };
}
