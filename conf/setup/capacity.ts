/** Reads the capacity of this node from its machine. */
import { statfsSync } from "node:fs";
import { dirname } from "node:path";
import type { Capacity } from "../../core/capacity.ts";
import type { DataStore } from "../../core/datastore.ts";
import { EmbeddedDataStore } from "../../core/storage/embedded/mod.ts";
import type { Conf } from "../schema.ts";

export function readCapacity({ server }: Conf, dataStore: DataStore, expiresAt: number | undefined): Capacity {
  if (!(dataStore instanceof EmbeddedDataStore) || server.kind !== "embedded") return { expiresAt };
  const { usedBytes, limitBytes } = dataStore.cacheFigures();
  const makesRoom = server.path !== undefined || dataStore.engine.settings.policy !== "noeviction";
  const isFull = !dataStore.diskIsFull && dataStore.memoryRefusal() !== undefined;
  const disk = server.path === undefined ? undefined : readDisk(dirname(server.path), dataStore.diskIsFull);
  return { memory: { usedBytes, limitBytes, makesRoom, isFull }, disk, expiresAt };
}

/** Counts as `df` does: without the blocks that are reserved for root. */
function readDisk(folder: string, isFull: boolean): Capacity["disk"] {
  if (Deno.permissions.querySync({ name: "sys", kind: "statfs" }).state !== "granted") return undefined;
  try {
    const { bsize, blocks, bfree, bavail } = statfsSync(folder);
    return { usedBytes: (blocks - bfree) * bsize, limitBytes: (blocks - bfree + bavail) * bsize, isFull };
  } catch {
    return undefined;
  }
}
