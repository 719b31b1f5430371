/** Estimates what the nodes of a rack store, and how much more each shard can take. */
import type { KeyName } from "../../effects/effect.ts";
import { decodeLatin1, encodeLatin1 } from "../../lib/bytes.ts";
import type { Capacity } from "../../contracts/capacity.ts";
import type { Partitioner } from "../../ring/partitioner.ts";
import type { Topology, TopologyNode } from "../../ring/topology.ts";
import type { ClusterCopies } from "../../verify/cluster_copies.ts";

/** A sampled key, and the number and the total size of the keys that it stands for. */
export interface CountedKey extends KeyName {
  readonly keys: number;
  readonly bytes: number;
}
export interface Census {
  readonly keys: readonly CountedKey[];
  /** By `ReplicaSet.id`: the bytes that its fullest node can still take. */
  readonly free: readonly number[];
}

export interface CensusParts {
  readonly copies: ClusterCopies;
  readonly topology: Topology;
  readonly partitioner: Partitioner;
  readonly databases: number;
  capacityOf(node: TopologyNode): Capacity | undefined;
}

/** The keys that are sampled in each database of a rack, and at least at each of its nodes. */
const SAMPLE_KEYS = { rack: 256, node: 32 };
const PAGES_MAX = 4;
/** A datastore without a memory limit is assumed to have this much room. */
const UNLIMITED_BYTES = 2 * 2 ** 30;
/** A datastore that evicts or has cold values is always full. This share of its limit counts as free. */
const EVICTABLE_SHARE = 0.25;

/**
 * `known` are measured in any case, because a random sample misses the few large keys of a queue. Throws a CopyError if
 * a node doesn't answer.
 */
export async function takeCensus(parts: CensusParts, known: readonly KeyName[]): Promise<Census> {
  const { topology, copies, databases } = parts;
  const ownersOf = ({ nodes }: Topology["localRacks"][number]) => nodes.filter(({ tokens }) => tokens.length > 0);
  const [rack] = topology.localRacks.map(ownersOf).sort((a, b) => b.length - a.length);
  const count = Math.max(SAMPLE_KEYS.node, Math.ceil(SAMPLE_KEYS.rack / rack!.length));
  const keys = await Promise.all(
    rack!.flatMap(({ index }) =>
      Array.from({ length: databases }, (_, database) => sampleKeys(parts, index, database, count, known))
    ),
  );
  // A node that is alone in its rack has all keys, with or without groups.
  const affected = topology.datacenters.flatMap(({ racks }) => racks.map(ownersOf))
    .filter(({ length }) => length > 1 || topology.replicaSets.sole !== undefined).flat();
  const { askMemory, readMemory } = copies.codec;
  const free = new Map(
    await Promise.all(affected.map(async (node) => {
      const { memory = readMemory(await copies.run(node.index, 0, askMemory())), disk } = parts.capacityOf(node) ?? {};
      return [node.index, freeBytesOf({ memory, disk })] as const;
    })),
  );
  return {
    keys: keys.flat(),
    free: topology.replicaSets.replicaSets.map(({ nearest }) =>
      Math.min(...nearest.flatMap((node) => free.get(node) ?? []))
    ),
  };
}

async function sampleKeys(
  { copies, topology, partitioner }: CensusParts,
  node: number,
  database: number,
  count: number,
  known: readonly KeyName[],
): Promise<CountedKey[]> {
  const total = await copies.countKeys(node, database);
  if (total === 0) return [];
  // A scan goes by hash, so its first keys are a random sample.
  const listed = new Set<string>();
  let [pages, cursor] = [0, undefined as string | undefined];
  do {
    const page = await copies.list(node, database, cursor, count);
    for (const key of page.keys) listed.add(decodeLatin1(key));
    cursor = page.cursor;
  } while (cursor !== undefined && listed.size < count / 2 && ++pages < PAGES_MAX);
  const weight = cursor === undefined ? 1 : total / listed.size;
  const exact = new Set(known.filter((name) => name.database === database).map(({ key }) => key));
  const isOwned = (key: string) =>
    topology.replicaSetOf(partitioner.tokenOf(encodeLatin1(key), 0, key.length, database)).local.includes(node);
  const counted = await Promise.all(
    [...listed.union(exact)].filter(isOwned).map(async (key) => {
      const size = copies.codec.readSize(await copies.run(node, database, copies.codec.askSize(encodeLatin1(key))));
      const keys = exact.has(key) ? 1 : weight;
      return { database, key, keys, bytes: keys * size };
    }),
  );
  return counted.filter(({ bytes }) => bytes > 0);
}

/** The room of a node, in bytes of memory. */
export function freeBytesOf({ memory, disk }: Capacity): number {
  if (memory?.isFull || disk?.isFull) return 0;
  const { usedBytes = 0, limitBytes = 0, makesRoom = false } = memory ?? {};
  const onDisk = disk?.limitBytes ? disk.limitBytes - disk.usedBytes : Infinity;
  if (limitBytes === 0) return Math.min(UNLIMITED_BYTES, onDisk);
  const evictable = makesRoom ? EVICTABLE_SHARE * limitBytes : 0;
  if (limitBytes - usedBytes >= evictable) return Math.min(limitBytes - usedBytes, onDisk);
  // Values may be cold, and then take more of the disk than their keys' sizes show.
  return Math.min(evictable, onDisk * Math.min(1, usedBytes / (disk?.usedBytes ?? 0)));
}
