/**
 * The embedded engine as the storage of a replica (core/effects/replica_datastore.ts). Each call is answered before it
 * returns. Its changes, and those of the replication log, are committed at the end of the tick, before anything leaves
 * the node.
 *
 * All replicas of a node share one engine, and each sees only its own keys.
 */
import { asExpired, type ClientCommand, type Effect, type KeyName } from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import {
  ANY_KEY,
  type ApplyTask,
  type CopyTask,
  type ExecuteTask,
  type KeyRange,
  type LogPosition,
  type ReplicaDatastore,
  type ReplicaState,
  type StoredReplica,
  type SyncProgress,
} from "../../../effects/replica_datastore.ts";
import { SequentialReplica } from "../../../effects/sequential_replica.ts";
import { decodeLatin1, encodeLatin1 } from "../../../lib/bytes.ts";
import type { Reply } from "../../../pipeline/reply.ts";
import type { Request } from "../../../pipeline/request.ts";
import { KeySelection } from "../../../ring/key_selection.ts";
import { runSlice } from "../../../system/slices.ts";
import type { Dataset } from "../dataset.ts";
import type { ReplicaHost } from "../embedded_datastore.ts";
import type { Engine } from "../engine.ts";
import { ExpiryMode } from "../expiry.ts";
import type { StoredLogs } from "../file/stored_logs.ts";
import { isLarge } from "../large/stepped_reader.ts";
import { EngineDisk } from "./engine_disk.ts";
import { EngineRangeMemory } from "./engine_memory.ts";
import { EngineParts } from "./engine_parts.ts";

/** `copyNext` reads this many keys at a time, and stops after `COPIED_BYTES_MAX`. */
const SCANNED_KEYS = 16;
const COPIED_BYTES_MAX = 1 << 20;

type EngineReplicaParts = Pick<ReplicaHost, "engine" | "executor" | "protocol" | "onFailure">;

/** The protocol-independent part of a replica in the engine. Each protocol has a subclass. */
export abstract class EngineReplica extends SequentialReplica implements ReplicaDatastore {
  readonly isInProcess = true;
  readonly disk: EngineDisk | undefined;
  readonly syncs: SyncProgress | undefined;
  readonly largeValues: EngineParts;
  readonly memory: EngineRangeMemory;
  followerRoom = Infinity;
  /** The keys that an exception in the current call has left with wrong values. */
  protected damage: readonly KeyName[] | undefined;
  readonly #parts: EngineReplicaParts;
  readonly #range: KeyRange;
  /** Undefined for an engine in memory: its log would be lost with it. */
  readonly #stored: StoredLogs | undefined;

  constructor(parts: EngineReplicaParts, range: KeyRange) {
    super();
    this.#parts = parts;
    this.#range = range;
    this.largeValues = new EngineParts(parts, range.replicaSet);
    this.memory = new EngineRangeMemory(parts.engine, range, (evict) =>
      this.recordEvictions(() => {
        try {
          evict();
        } catch (error) {
          parts.onFailure(error);
        }
      }));
    this.#stored = parts.engine.file?.logs;
    this.syncs = parts.engine.file?.syncs;
    this.disk = parts.engine.file && new EngineDisk(parts.engine, parts.engine.file.space, range);
  }

  /** The effect that sets the key to its current value, or deletes it if it doesn't exist. */
  protected abstract copyOf(dataset: Dataset, key: Uint8Array): Effect;
  /** Calls `evict`, which doesn't throw, between two commands. Returns its effects, which are borrowed. */
  protected abstract recordEvictions(evict: () => void): EffectList;

  /** The parsed form of a read, which is borrowed. Undefined if it is a command of the node itself. */
  protected abstract parseRead(read: ClientCommand): Request | undefined;

  syncOf(read: ClientCommand): number {
    const request = read.request ?? this.parseRead(read);
    return request === undefined ? Infinity : this.#parts.engine.syncOf(request, this.#parts.protocol);
  }
  get keyCount(): number | undefined {
    const share = this.#range.isWhole ? 1 : this.#range.share;
    return share && Math.round(share * this.#parts.engine.keyCount);
  }

  protected answerCommand(task: ExecuteTask, reply: Reply | undefined, effects: EffectList): void {
    if (this.damage === undefined) task.executed(reply, effects);
    else this.#answerWithDamage(task.executed.bind(task, reply, effects));
  }
  protected answerEffects(task: ApplyTask, isRefused: boolean): void {
    if (this.damage === undefined) task.applied(isRefused);
    else this.#answerWithDamage(task.applied.bind(task, false));
  }
  #answerWithDamage(answer: () => void): void {
    const keys = this.damage!;
    this.damage = undefined;
    this.answerDamaged(keys, answer);
  }
  /** Effects that were applied in part can't be applied again, so they count as applied, and their keys as damaged. */
  protected failApplying(error: unknown, effects: EffectList): void {
    this.#parts.onFailure(error);
    this.damage = effects.keyNames() ?? [ANY_KEY];
  }

  /** The logged form of a removal that no client has asked for. */
  protected removal(effect: Effect, isEvicted = false): Effect {
    if (isEvicted) return this.#range.evictionOf?.(effect) ?? effect;
    return this.#range.isShared ? asExpired(effect) : effect;
  }
  has({ database, key }: KeyName): boolean {
    const { engine } = this.#parts;
    return database < engine.databases && engine.dataset(database).index.idOf(encodeLatin1(key)) !== 0;
  }
  expiredPart(removal: Effect, wallMs: number): readonly Effect[] {
    const { engine } = this.#parts;
    if (removal.database >= engine.databases) return [];
    engine.expiry.stopAt(wallMs);
    try {
      return this.missingPart(removal);
    } finally {
      engine.expiry.stopAt(undefined);
    }
  }
  /** The part of a removal that deletes only what lookups don't find. */
  protected missingPart(removal: Effect): readonly Effect[] {
    const { keyspace } = this.#parts.engine.dataset(removal.database);
    return keyspace.peek(encodeLatin1(removal.keys[0]!)) === 0 ? [removal] : [];
  }

  protected copyKeysNow(keys: readonly KeyName[], task: CopyTask): void {
    this.#copy(task, () => {
      const { engine } = this.#parts;
      const values = keys.flatMap(({ database, key }) =>
        this.#copyOrDefer(engine.dataset(database), encodeLatin1(key), task) ?? []
      );
      return [values, undefined];
    });
  }

  protected copyNextNow(cursor: string | undefined, count: number, task: CopyTask): void {
    this.#copy(task, () => {
      const { engine } = this.#parts;
      const values: Effect[] = [];
      let bytes = 0;
      runSlice(() => {
        const page = scanKeys(engine, cursor, SCANNED_KEYS);
        for (const { dataset, key } of page.keys) {
          if (!this.#range.owns(key, dataset.number)) continue;
          const value = this.#copyOrDefer(dataset, key, task);
          if (value === undefined) continue;
          bytes += value.bytes.length;
          values.push(value);
        }
        cursor = page.cursor;
        return cursor !== undefined && values.length < count && bytes < COPIED_BYTES_MAX;
      }, engine.clock);
      return [values, cursor];
    });
  }
  #copyOrDefer(dataset: Dataset, key: Uint8Array, task: CopyTask): Effect | undefined {
    const id = dataset.number < this.#parts.engine.databases ? dataset.index.idOf(key) : 0;
    const isDeferred = id !== 0 && isLarge(dataset, id) &&
      task.defers?.({ database: dataset.number, key: decodeLatin1(key) });
    return isDeferred ? undefined : this.copyOf(dataset, key);
  }
  #copy(task: CopyTask, read: () => [values: readonly Effect[], cursor: string | undefined]): void {
    const { expiry } = this.#parts.engine;
    let result;
    // Keys that have expired are copied, too: the primary logs their deletion later.
    expiry.mode = ExpiryMode.Ignore;
    try {
      result = read();
    } catch (error) {
      return this.#fail(error, task);
    } finally {
      expiry.mode = ExpiryMode.Hide;
    }
    task.copied(...result);
  }

  protected clearNow(task: ApplyTask): void {
    this.#parts.engine.discardedRanges++;
    try {
      this.removeKeys(this.#parts.engine.datasets);
    } catch (error) {
      return this.answerDamaged([ANY_KEY], () => this.#fail(error, task));
    }
    task.applied(false);
  }

  protected removeKeys(databases: readonly Dataset[]): void {
    const { engine, executor } = this.#parts;
    executor.changedAll?.();
    if (this.#range.isWhole) {
      if (databases.length === engine.datasets.length) engine.flush();
      else for (const { removal } of databases) removal.clear();
      return;
    }
    removeRange(databases, this.#range);
  }

  #fail(error: unknown, task: { failed(): void }): void {
    this.#parts.onFailure(error);
    task.failed();
  }

  // ---- The log
  load(log?: LogPosition): StoredReplica | undefined {
    return this.#stored?.load(this.#range.replicaSet, log);
  }
  saveState(state: ReplicaState, isUrgent?: boolean): void {
    this.#stored?.saveState(this.#range.replicaSet, state, isUrgent);
  }
  saveEntry(position: number, bytes: Uint8Array, start: number, end: number): void {
    this.#stored?.saveEntry(this.#range.replicaSet, position, bytes, start, end);
  }
  trimEntries(after: number, end: number): void {
    this.#stored?.trim(this.#range.replicaSet, after, end);
  }
}

/**
 * True if a write that has thrown may have left a value half changed, which not even the undo log reverses. Only a
 * `TypeError` before its first change is harmless: an allocation or an assert can fail before the change is counted.
 */
export function mayBeTorn(error: unknown, hasBegun: boolean): boolean {
  return hasBegun || !(error instanceof TypeError);
}

/** Deletes the keys of a shard. In a large database, their memory is freed later. */
export function removeRange(databases: readonly Dataset[], range: KeyRange): void {
  for (const { keyspace, removal, listing, number } of databases) {
    const selected = removal.isLarge ? range.select?.() : undefined;
    if (selected !== undefined) {
      removal.removeLazily(KeySelection.decode(selected.keys), KeySelection.decode(selected.held));
    } else listing.scanIds(0, Infinity, (id) => range.owns(keyspace.records.nameOf(id), number) && keyspace.remove(id));
  }
}

export interface FoundKey {
  readonly dataset: Dataset;
  readonly key: Uint8Array;
}

/** The next keys of all databases. A cursor is a database and a cursor in it: `0 1234`. */
export function scanKeys(engine: Engine, cursor: string | undefined, count: number) {
  const [database, after] = cursor === undefined ? [0, 0] : cursor.split(" ").map(Number) as [number, number];
  const dataset = engine.dataset(database);
  const keys: FoundKey[] = [];
  const last = dataset.listing.scan(after, count, (key) => void keys.push({ dataset, key }));
  const next = last === 0 ? database + 1 : database;
  return { keys, cursor: next === engine.databases ? undefined : `${next} ${last}` };
}
