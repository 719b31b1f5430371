/** Reads the capacity of this node from its machine. */
import type { Capacity } from "../../core/contracts/capacity.ts";
import type { DataStore } from "../../core/contracts/datastore.ts";
import { EmbeddedDataStore } from "../../core/storage/embedded/mod.ts";
import type { DiskSpace } from "../../core/storage/embedded/file/disk_space.ts";
import type { Conf } from "../options/schema.ts";

export function readCapacity(
  { server, dataStore: protocol }: Conf,
  dataStore: DataStore,
  expiresAt: number | undefined,
): Capacity {
  if (!(dataStore instanceof EmbeddedDataStore) || server.kind !== "embedded") return { expiresAt };
  const { usedBytes, limitBytes, hits, misses, evicted } = dataStore.cacheFigures();
  const hasColdValues = server.path !== undefined && protocol === "redis";
  const makesRoom = hasColdValues || dataStore.engine.settings.policy !== "noeviction";
  const isFull = !dataStore.diskIsFull &&
    (dataStore.memoryRefusal() !== undefined || dataStore.engine.eviction.wasRecentlyFull);
  const disk = dataStore.engine.file && readDisk(dataStore.engine.file.space);
  return {
    memory: { usedBytes, limitBytes, makesRoom, isFull },
    cache: { hits, misses, evicted },
    disk,
    damage: dataStore.engine.file?.repair.status,
    expiresAt,
  };
}

/** Space reserved for deletions counts as used, so that writes are refused exactly at 100%. */
function readDisk({ totalBytes, freeBytes, isFull }: DiskSpace): Capacity["disk"] {
  if (totalBytes === Infinity) return isFull ? { usedBytes: 0, limitBytes: 0, isFull } : undefined;
  return { usedBytes: totalBytes - freeBytes, limitBytes: totalBytes, isFull };
}
