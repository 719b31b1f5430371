/** The metrics of `/metrics` that show how close a node is to its limits. A figure that it lacks is left out. */
import { ReplyKind } from "../pipeline/reply.ts";
import type { DataUsage } from "../contracts/capacity.ts";
import { within } from "../system/clock.ts";
import type { AdminNode } from "./admin_node.ts";
import type { MetricsText } from "./metrics_text.ts";

/** A server that hangs must not cost a scrape its other metrics. */
const SERVER_WAIT_MS = 500;
const FSYNC_SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

const usageMetrics: Readonly<Record<keyof DataUsage, readonly [name: string, help: string]>> = {
  keys: ["keys", "Keys in this node's datastore."],
  usedBytes: ["data_memory_bytes", "Memory that counts toward maxmemory."],
  limitBytes: ["maxmemory_bytes", "The datastore's memory limit; 0 for none."],
  unevictableBytes: ["data_unevictable_bytes", "Estimated memory that the datastore can't free at its limit."],
  coldBytes: ["data_cold_bytes", "Size of the values that are only in the data file."],
  fileBytes: ["data_file_bytes", "Size of the data file."],
  hits: ["keyspace_hits_total", "Keys that reads have found in this node's datastore."],
  misses: ["keyspace_misses_total", "Keys that reads haven't found in this node's datastore."],
  evicted: ["evicted_keys_total", "Keys that this node's datastore has evicted."],
};

/** Returns undefined if the server doesn't answer in time. */
export async function findUsage({ dataStore, parts, clock }: AdminNode): Promise<DataUsage | undefined> {
  if (dataStore.usage !== undefined) return dataStore.usage();
  const codec = parts.protocol.server.usage;
  if (codec === undefined || !dataStore.up) return undefined;
  let usage: DataUsage | undefined;
  const { promise, resolve } = Promise.withResolvers<void>();
  dataStore.send(codec.query(), {
    onReply(_, reply) {
      if (reply.kind !== ReplyKind.Error) usage = codec.read(reply);
      resolve();
      return true;
    },
    onFailure: () => resolve(),
  }, 0);
  await within(promise, SERVER_WAIT_MS, clock);
  return usage;
}

export function writeCapacity({ dataStore, parts }: AdminNode, usage: DataUsage | undefined, out: MetricsText): void {
  const add = (name: string, help: string, value = NaN) => {
    const type = name.endsWith("_total") ? "counter" : "gauge";
    if (Number.isFinite(value)) out.family(`dynomite_${name}`, type, help).add(value);
  };
  for (const [field, [name, help]] of Object.entries(usageMetrics)) add(name, help, usage?.[field as keyof DataUsage]);
  const { disk, expiresAt } = parts.readCapacity?.() ?? {};
  if (disk?.limitBytes) {
    add("disk_size_bytes", "Size of the data file's disk.", disk.limitBytes);
    add("disk_free_bytes", "Disk space that is left until writes are refused.", disk.limitBytes - disk.usedBytes);
  }
  if (expiresAt !== undefined) {
    add("certificate_expiry_timestamp_seconds", "When the first of the node's certificates expires.", expiresAt / 1000);
  }
  if (dataStore.fsyncUs === undefined) return;
  out.family("dynomite_fsync_seconds", "histogram", "Duration of the data file's fsyncs.")
    .addHistogram(dataStore.fsyncUs, FSYNC_SECONDS, 1e6);
}

/** True if a node refuses writes for lack of memory. Peers don't report the memory of their servers. */
export function isFull({ insight, dataStore }: AdminNode, usage: DataUsage | undefined): boolean {
  if (dataStore.usage === undefined && usage?.limitBytes && usage.unevictableBytes >= usage.limitBytes) return true;
  return insight.isMemoryFull();
}
