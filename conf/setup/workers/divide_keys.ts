/** Redistributes the keys in data files among a new set of workers. */
import { hashTagOf } from "../../options/own_node.ts";
import type { Conf } from "../../options/schema.ts";
import { LOCKS_DATABASE } from "../../../core/effects/locks.ts";
import { findDependence, needsClusterFile, readMap } from "../../../core/replication/cluster/cluster_map.ts";
import { describeMissingClusterFile } from "../../../core/replication/membership/cluster_map_manager.ts";
import { hashByName } from "../../../core/ring/hash/mod.ts";
import { Partitioner } from "../../../core/ring/partitioner.ts";
import { Ring } from "../../../core/ring/ring.ts";
import type { Dataset } from "../../../core/storage/embedded/dataset.ts";
import { convertAndOpen } from "../../../core/storage/conversions/mod.ts";
import type { Engine } from "../../../core/storage/embedded/engine.ts";
import { KeyType } from "../../../core/storage/embedded/schema.ts";
import { readValue, writeValue } from "../../../core/storage/embedded/values.ts";
import { SystemClock } from "../../../core/system/clock.ts";
import type { FileSystem } from "../../../core/system/file_system.ts";
import type { Logger } from "../../../core/system/logger.ts";
import { systemRandom } from "../../../core/system/random.ts";

const MB = 1 << 20;
/** A new file is written in batches of this size. */
const BATCH_BYTES = MB;
/** A segment of a new file ends at this size or at SEGMENT_PART of the file, whichever is larger. */
const SEGMENT_BYTES_MIN = 16 * MB;
const SEGMENT_PART = 1 / 16;
const KEYS_PER_STEP = 100;
const LOG_PERIOD_MS = 5_000;
/** The limit of the option databases: a file may have more than clients can select now. */
const DATABASES_MAX = 1024;

/**
 * Creates the files `targets`, for workers with `tokens`. The keys of `sources` stay as they are. A key of another
 * machine's range is kept, by the worker with the next token. Throws if a file can't be read or written.
 */
export async function divideKeys(
  fileSystem: FileSystem,
  sources: readonly string[],
  targets: readonly string[],
  tokens: readonly (readonly number[])[],
  conf: Conf,
  logger: Logger,
): Promise<void> {
  const clock = new SystemClock();
  // Without an eviction policy, values that don't fit stay in the files.
  const open = (path: string, shares: number) =>
    openEngine(fileSystem, path, Math.ceil(conf.maxMemoryBytes / shares), logger);
  const partitioner = new Partitioner(hashByName[conf.hash], hashTagOf(conf), conf.hashTagPrefixes);
  const ring = new Ring(tokens.flatMap((own, node) => own.map((token) => ({ token, node }))));
  const startedAt = clock.now();
  let loggedAt = startedAt;
  let count = 0;
  const files: NewFile[] = [];
  try {
    for (const path of targets) files.push(new NewFile(open(path, 2 * targets.length)));
    for (const path of sources) {
      const source = open(path, 2);
      try {
        checkAtRest(source, conf);
        for (const { engine } of files) copyRest(source, engine);
        for (const dataset of source.datasets) {
          let cursor = 0;
          do {
            const keys: Uint8Array[] = [];
            cursor = dataset.listing.scan(cursor, KEYS_PER_STEP, (key) => keys.push(key.slice()));
            for (const key of keys) {
              const file = files[ring.owner(partitioner.tokenOf(key, 0, key.length, dataset.number))]!;
              if (copyKey(key, source, dataset, file.engine)) count++;
              file.writeBatch();
            }
            source.eviction.makeRoom();
            source.commit();
            if (clock.now() - loggedAt < LOG_PERIOD_MS) continue;
            loggedAt = clock.now();
            logger.notice("dividing the data among the workers: {count} keys so far", { count });
          } while (cursor !== 0);
        }
      } finally {
        await source.close();
      }
    }
    for (const { engine } of files) engine.commit();
  } finally {
    for (const { engine } of files) await engine.close();
  }
  const seconds = ((clock.now() - startedAt) / 1000).toFixed(1);
  const fields = { count, before: sources.length, workers: targets.length, seconds };
  logger.notice("redistributed {count} keys, from {before} to {workers} workers, in {seconds} s", fields);
}

/** Throws if the keys need the cluster map, which the new files won't have. */
function checkAtRest(source: Engine, { adoptData }: Conf): void {
  const map = readMap(source.file!.logs.map);
  if (map?.agreement === undefined) return;
  if (needsClusterFile(map) && !adoptData.includes(map.node.id)) throw new Error(describeMissingClusterFile(map));
  const { config: { groups, next }, hasOrphanedKeys } = map.agreement;
  // A replication log alone is no reason to refuse: only a lock record shows that a transaction is unfinished.
  const isBusy = groups || next || hasOrphanedKeys || source.dataset(LOCKS_DATABASE).index.size() > 0;
  const dependence = isBusy && findDependence(map);
  if (dependence) throw new Error(dependence);
}

/** Opens a data file outside of a node. */
export function openEngine(files: FileSystem, path: string, maxMemoryBytes: number, logger: Logger): Engine {
  const [clock, random] = [new SystemClock(), systemRandom()];
  return convertAndOpen({
    files,
    path,
    synchronous: "off",
    databases: DATABASES_MAX,
    maxMemoryBytes,
    clock,
    random,
    logger,
  });
}

class NewFile {
  readonly engine: Engine;
  #bytes = 0;
  #segmentStart = 0;

  constructor(engine: Engine) {
    this.engine = engine;
  }

  /** Writes the changes if they fill a batch. */
  writeBatch(): void {
    const { engine } = this;
    engine.eviction.makeRoom();
    if (engine.changes.out.length < BATCH_BYTES) return;
    this.#bytes += engine.changes.out.length;
    engine.commit();
    if (this.#bytes - this.#segmentStart < Math.max(SEGMENT_BYTES_MIN, this.#bytes * SEGMENT_PART)) return;
    this.#segmentStart = this.#bytes;
    // This only starts a new segment. The compaction itself would run in `maintain`.
    engine.file!.compact();
  }
}

/** Returns false if the key has expired, or the target has it already. */
function copyKey(key: Uint8Array, source: Engine, from: Dataset, target: Engine): boolean {
  const to = target.dataset(from.number);
  if (to.keyspace.peek(key) !== 0 || from.keyspace.peek(key) === 0) return false;
  const { type, expiresAt } = from.keyspace;
  if (type !== KeyType.Item) writeValue(to, key, readValue(from), expiresAt);
  else {
    const { items } = source;
    if (items.load(key) === 0) return false;
    target.items.restore(key, items.value, items.flags, items.marks, items.cas);
    if (expiresAt !== 0) to.keyspace.setExpiry(to.keyspace.peek(key), expiresAt);
  }
  return true;
}

/** Copies the state that every worker needs: function libraries, and Memcached's CAS limit and pending flush. */
function copyRest(source: Engine, target: Engine): void {
  for (const [name, code] of source.libraries.entries()) target.libraries.put(name, code);
  source.items.flushIfDue();
  const [from, to] = [source.items.metadata, target.items.metadata];
  target.items.restoreMetadata(Math.max(from.casLimit, to.casLimit), Math.max(from.flushAt, to.flushAt));
  target.items.record();
}
