/**
 * Moves orphaned keys, which this node stores but doesn't own, to their owners (replication/membership/keyspace.ts). If
 * the owner has a different value, both are kept, and the orphan is renamed.
 */
import { Consistency } from "../pipeline/consistency.ts";
import type { ClusterView } from "../coordinator/cluster_view.ts";
import { LogReceiver } from "../coordinator/log_primary.ts";
import type { KeyName } from "../effects/effect.ts";
import { decode, decodeLatin1, encodeLatin1 } from "../lib/bytes.ts";
import type { Request } from "../pipeline/request.ts";
import { hasCopy, type ReplicaSet } from "../ring/replica_set.ts";
import { sleep } from "../system/clock.ts";
import { type ClusterCopies, CopyError } from "./cluster_copies.ts";
import { type LogRepairParts, repairThroughLog } from "./log_repair.ts";

const DUPLICATE_PREFIX = "dynomite:duplicate:";
const PAGE_KEYS = 1024;
const KEYS_AT_ONCE = 16;

export interface PrivateCopiesParts extends LogRepairParts {
  readonly copies: ClusterCopies;
  readonly databases: number;
  cluster(): ClusterView;
  replicaSetOf(name: KeyName): ReplicaSet;
}

/**
 * Copies the orphaned keys to their shards, and returns their number. It deletes nothing, and can be repeated. Throws a
 * CopyError if a node doesn't answer.
 */
export async function movePrivateCopies(parts: PrivateCopiesParts): Promise<number> {
  const { copies, databases, cluster, replicaSetOf, logger } = parts;
  if (!cluster().partitioned || cluster().topology.local.tokens.length === 0) return 0;
  await awaitLatestWrites(0, parts);
  const counts = { count: 0, duplicates: 0, example: "" };
  const moveOne = async (name: KeyName) => {
    counts.count++;
    const duplicate = await move(name, parts);
    if (duplicate !== undefined && counts.duplicates++ === 0) counts.example = decode(encodeLatin1(duplicate));
  };
  const sizes = await Promise.all(Array.from({ length: databases }, (_, database) => copies.countKeys(0, database)));
  for (const database of sizes.keys().filter((database) => sizes[database]! > 0)) {
    let cursor: string | undefined;
    do {
      const page = await copies.list(0, database, cursor, PAGE_KEYS);
      const names = page.keys.map((key) => ({ database, key: decodeLatin1(key) })).filter((name) =>
        !hasCopy(replicaSetOf(name))
      );
      while (names.length > 0) await Promise.all(names.splice(0, KEYS_AT_ONCE).map(moveOne));
      cursor = page.cursor;
      // The embedded engine answers at once, and clients would wait for the whole scan.
      if (cursor !== undefined) await sleep(0, parts.clock);
    } while (cursor !== undefined);
  }
  if (counts.count > 0) logger.notice("moved {count} orphaned keys to their shards", counts);
  if (counts.duplicates > 0) {
    logger.warn(
      "{duplicates} orphaned keys had a different value in their shard, and were renamed to " +
        `${DUPLICATE_PREFIX}*, such as {example}`,
      counts,
    );
  }
  return counts.count;
}

/** Returns the new name of a key that existed twice. */
async function move(name: KeyName, parts: PrivateCopiesParts): Promise<string | undefined> {
  const { copies, clock, cluster, replicaSetOf } = parts;
  const { codec } = copies;
  const { database } = name;
  const bytes = encodeLatin1(name.key);
  const [dump, timeToLive] = await Promise.all(
    [codec.dump(bytes), codec.timeToLive(bytes)].map((read) => copies.run(0, database, read)),
  );
  const write = (key: string, request: Request) => {
    const { id, nearest: [owner] } = replicaSetOf({ database, key });
    const log = cluster().logs[id];
    return log === undefined
      ? copies.run(owner!, database, request)
      : copies.ask(new LogReceiver(parts, log, Consistency.Quorum), 0, database, request);
  };
  /** Returns false if the key exists. */
  const create = async (key: string) => {
    const request = codec.create(encodeLatin1(key), dump!, timeToLive!, clock.wall());
    return request === undefined || codec.readCount(await write(key, request)) > 0;
  };
  if (await create(name.key)) return undefined;
  // The key exists at its owner, usually because another rack has moved the same orphan first.
  const { id, local } = replicaSetOf(name);
  const owner = local.find((node) => cluster().replicas[node]!.up) ?? local[0]!;
  const log = cluster().logs[id];
  if (log !== undefined) await repairThroughLog(name, log, parts);
  await awaitLatestWrites(owner, parts);
  const [own, other] = await Promise.all(
    [0, owner].map(async (node) => (await copies.read(node, [name], async () => {}))[0]!.digest?.value),
  );
  if (own === undefined || own === other) return undefined;
  const duplicate = `${DUPLICATE_PREFIX}${own.toString(16).slice(-8)}:${name.key}`;
  await create(duplicate);
  return duplicate;
}

function awaitLatestWrites(node: number, { router, cluster }: PrivateCopiesParts): Promise<void> {
  return new Promise((resolve, reject) => {
    if (cluster().logs.length === 0) return resolve();
    router.awaitLatestWrites(
      [node],
      Consistency.Quorum,
      (failure) => failure === undefined ? resolve() : reject(new CopyError(node, String(failure))),
    );
  });
}
