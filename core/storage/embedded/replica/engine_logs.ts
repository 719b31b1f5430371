/**
 * What the replicas of all shards of a node share: the embedded engine and its file, which stores the data and
 * the replication logs together.
 *
 * While the file can't be written, the changes wait. `commit` returns false, and the node's replicas count as down
 * until the file has all changes.
 */
import type { ArgumentPart } from "../../../lib/large_buffers.ts";
import type { ClientCommand, KeyName } from "../../../effects/effect.ts";
import type { MapStore } from "../../../effects/map_store.ts";
import type {
  DatastoreContent,
  DiskHealth,
  KeyPage,
  KeyRange,
  ReplicaDatastore,
  Rewrite,
} from "../../../effects/replica_datastore.ts";
import type { EmbeddedReplicas, ReplicaHost } from "../embedded_datastore.ts";
import { ExpiryMode } from "../expiry.ts";
import { EngineMemory } from "./engine_memory.ts";
import { discardParts } from "./engine_parts.ts";
import { removeRange, scanKeys } from "./engine_replica.ts";
import { decodeLatin1, NO_BYTES } from "../../../lib/bytes.ts";
import { messageOf } from "../../../system/logger.ts";

/** The protocol-independent part of the engine's `LogDatastore`. Each protocol has a subclass. */
export abstract class EngineLogs implements EmbeddedReplicas {
  onPause: ((ms: number, run: () => void) => void) | undefined;
  onAnswers: (() => void) | undefined;
  onSynced: (() => void) | undefined;
  /** Always true: even with a full disk, only commands that add data are refused. */
  readonly isServing = true;
  readonly restarts = 0;
  storedLogs: readonly number[];
  readonly mapStore: MapStore | undefined;
  readonly memory: EngineMemory;
  readonly #parts: ReplicaHost;
  /** Replicas are open, so only their logs may change the data. */
  hasReplicas = false;

  constructor(parts: ReplicaHost) {
    this.#parts = parts;
    this.memory = new EngineMemory(parts);
    const logs = parts.engine.file?.logs;
    this.storedLogs = logs?.replicaSets ?? [];
    this.mapStore = logs && {
      read: () => Promise.resolve(logs.map),
      // The map is fsynced at the end of the tick, before any message leaves.
      write(map) {
        logs.map = map;
        return Promise.resolve(true);
      },
      isDurable: logs.isMapDurable,
      confirmVote: () => logs.confirmMap(),
      erase: () => {
        this.deleteLogs();
        logs.map = NO_BYTES;
        return Promise.resolve(true);
      },
    };
  }

  /** Deletes the stored replication logs, which no longer match the data after an unlogged write. */
  onOtherWrite(): void {
    if (this.storedLogs.length > 0 && !this.hasReplicas) this.deleteLogs();
  }

  get disk(): DiskHealth | undefined {
    return this.#parts.engine.file?.health;
  }
  get isEmpty(): boolean {
    return this.#parts.engine.keyCount === 0;
  }

  inspect(replicaSet: number): Promise<DatastoreContent> {
    const { keyCount } = this.#parts.engine;
    return Promise.resolve({ hasKeys: keyCount > 0, keyCount, hasLog: this.storedLogs.includes(replicaSet) });
  }

  openReplica(range: KeyRange): ReplicaDatastore {
    const { engine } = this.#parts;
    this.hasReplicas = true;
    if (engine.file !== undefined) this.storedLogs = [...new Set([...this.storedLogs, range.replicaSet])];
    engine.expiry.mode = ExpiryMode.Hide;
    engine.expiry.homes = range;
    return this.createReplica(range);
  }
  protected abstract createReplica(range: KeyRange): ReplicaDatastore;

  removeKeys(range: KeyRange): boolean {
    const { engine, executor, onFailure } = this.#parts;
    engine.discardedRanges++;
    executor.changedAll?.();
    try {
      removeRange(engine.datasets, range);
      return true;
    } catch (error) {
      onFailure(error);
      return false;
    }
  }
  get isFreeingKeys(): boolean {
    return this.#parts.engine.datasets.some(({ removal }) => removal.needsSweep);
  }

  rewrite(): Rewrite | undefined {
    const { file } = this.#parts.engine;
    const last = file?.segments.lastNumber ?? 0;
    const advance = () => {
      if (file!.segments.firstNumber > last) return undefined;
      const { problem } = file!.condition;
      if (problem !== undefined || file!.condition.isFull) return "its disk is full or fails";
      if (file!.compactionPauseMs === undefined) file!.compact();
      return "it is rewriting its data file";
    };
    return file && { advance: () => Promise.try(advance).catch(messageOf) };
  }

  /** See `ExpectingDatastore` in replication/control/replication_parts.ts. */
  expectWrite(bytes: number): void {
    const { engine } = this.#parts;
    engine.file?.writer.expect(bytes, engine.clock.now());
  }
  expectArgument(part: ArgumentPart): void {
    this.#parts.executor.expectArgument?.(part);
  }
  commit(): boolean {
    this.#parts.commit();
    return this.#parts.engine.file?.condition.isBehind !== true;
  }

  deleteLogs(except?: ReadonlySet<number>): void {
    const { file, expiry } = this.#parts.engine;
    for (const replicaSet of this.storedLogs) if (!except?.has(replicaSet)) file!.logs.delete(replicaSet);
    this.storedLogs = this.storedLogs.filter((replicaSet) => except?.has(replicaSet));
    discardParts(this.#parts.engine, (replicaSet) => !except?.has(replicaSet));
    if (except !== undefined) return;
    this.hasReplicas = false;
    this.memory.setPeerLimit(Infinity);
    this.memory.postponeEvictions(false);
    expiry.mode = ExpiryMode.Remove;
    expiry.homes = undefined;
  }

  findExpired(limit: number): readonly KeyName[] {
    const found: KeyName[] = [];
    const { datasets, expiry } = this.#parts.engine;
    if (!expiry.isSweeping || expiry.isHeld) return found;
    for (const { removal, number: database } of datasets) {
      for (const key of removal.expiredKeys(limit - found.length)) found.push({ database, key: decodeLatin1(key) });
    }
    return found;
  }

  scanKeys(cursor: string | undefined, count: number): KeyPage {
    const page = scanKeys(this.#parts.engine, cursor, count);
    const keys = page.keys.map(({ dataset: { number: database }, key }) => ({ database, key: decodeLatin1(key) }));
    return { keys, cursor: page.cursor };
  }
  abstract existsCommand(key: KeyName): ClientCommand;
}
