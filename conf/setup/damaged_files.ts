/**
 * What a node does with a data file that it can't repair from memory (core/storage/embedded/file/repair.ts). If other
 * racks have its keys, it moves the file aside and gets a full resync. Otherwise it needs `lose_keys` to start.
 */
import type { DataStore } from "../../core/contracts/datastore.ts";
import { CONNECT_TIMEOUT_MS } from "../../core/net/upstream_connection.ts";
import type { Node } from "../../core/node/node.ts";
import { majority } from "../../core/pipeline/consistency.ts";
import { type NodeDescription, sharesToken } from "../../core/ring/topology.ts";
import { FileDamage } from "../../core/storage/embedded/file/damage.ts";
import { deleteIntactSegments, discardFile, salvageFile } from "../../core/storage/embedded/file/salvage.ts";
import { EmbeddedDataStore } from "../../core/storage/embedded/mod.ts";
import { damagedPath } from "../../core/system/data_file_names.ts";
import type { FileSystem } from "../../core/system/file_system.ts";
import { type Logger, messageOf } from "../../core/system/logger.ts";
import type { Transport } from "../../core/system/transport.ts";
import type { Conf } from "../options/schema.ts";

const SPACE_CHECK_MS = 1000;

interface Rack {
  readonly datacenter: string;
  readonly rack: string;
}
export function isReplicaRack(own: Rack, other: Rack): boolean {
  return other.datacenter === own.datacenter && other.rack !== own.rack;
}

export interface DamageParts {
  readonly files: FileSystem;
  readonly logger: Logger;
  /** True if other replicas are available for a full resync. */
  canResync(): Promise<boolean>;
}

/** Opens the datastore. Replaces a damaged file first if that is allowed, and otherwise throws. */
export async function openOrReplace(open: () => DataStore, conf: Conf, parts: DamageParts): Promise<DataStore> {
  try {
    return open();
  } catch (error) {
    await replaceDamagedFile(error, conf, parts);
    return open();
  }
}

async function replaceDamagedFile(error: unknown, { server, loseKeys }: Conf, parts: DamageParts): Promise<void> {
  const { files, logger } = parts;
  const damage = FileDamage.causing(error);
  if (damage === undefined || server.kind !== "embedded" || server.path === undefined) throw error;
  if (await parts.canResync()) {
    logger.error("{damage}; moved the data files to {folder} for a full resync from the other replicas", {
      damage: damage.message,
      folder: discardFile(files, server.path, damage),
    });
  } else if (loseKeys) {
    logger.error(
      "{damage}; starting with the intact part, so keys may be missing or outdated. The files are in {folder}",
      {
        damage: damage.message,
        folder: salvageFile(files, server.path),
      },
    );
  } else {
    throw new Error(
      `${messageOf(error)}: restore all files from a backup, add --lose-keys to start with their intact part, ` +
        "or move them away to start without data",
      { cause: damage },
    );
  }
}

/**
 * For a static node: true if the other racks that accept connections are all of them, or a majority of the datacenter.
 * `seeds` may have newer addresses than `replicas`. A node that waits for this has no peer port, so nodes that are all
 * damaged never form an empty cluster.
 */
export async function areReplicasUp(
  replicas: readonly NodeDescription[],
  seeds: readonly NodeDescription[],
  transport: Transport,
): Promise<boolean> {
  const reach = async ({ host, port }: NodeDescription) =>
    (await transport.connect({ kind: "tcp", host, port }, CONNECT_TIMEOUT_MS)).close();
  const reachPlace = (node: NodeDescription) =>
    Promise.any([node, ...seeds.filter((seed) => sharesToken(seed, node))].map(reach));
  const racks = [...Map.groupBy(replicas, ({ rack }) => rack).values()];
  const results = await Promise.allSettled(racks.map((nodes) => Promise.all(nodes.map(reachPlace))));
  const upCount = results.filter(({ status }) => status === "fulfilled").length;
  return upCount > 0 && upCount >= Math.min(racks.length, majority(racks.length + 1));
}

/** Stops the node if its engine abandons a damaged data file. Returns a function that stops watching. */
export function watchFiles(node: Node, dataStore: DataStore, files: FileSystem, onDamage?: () => void): () => void {
  if (!(dataStore instanceof EmbeddedDataStore) || dataStore.engine.file === undefined) return () => {};
  const { engine, engine: { file } } = dataStore;
  file.repair.host = {
    hasReplicas: () =>
      node.logs.hasLogs && node.topology.nodes.some((other) => isReplicaRack(node.topology.local, other)),
    onAbandoned: (damage) =>
      queueMicrotask(() => {
        onDamage?.();
        node.map.stop(`${damage.message}; the node has to restart to get the data from other replicas`);
      }),
  };
  if (files.stat(damagedPath(file.path)) === undefined) return () => {};
  const stop = node.clock.every(SPACE_CHECK_MS, () => {
    // Once keys arrive, the cluster has agreed that it doesn't need this node's old data.
    if (!file.space.isFull || engine.keyCount === 0) return;
    stop();
    try {
      for (const folder of deleteIntactSegments(files, file.path)) {
        node.logger.warn("the disk is full: deleted {folder}, whose data the other replicas have", { folder });
      }
    } catch (error) {
      node.logger.warn("failed to delete replaced data files: {reason}", { reason: messageOf(error) });
    }
  });
  return stop;
}
