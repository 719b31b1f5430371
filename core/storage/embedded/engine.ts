import type { RequestGuard } from "../../contracts/request_guard.ts";
import { LOCKS_DATABASE } from "../../effects/locks.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import { Access, KeyList, type Request, Routing } from "../../pipeline/request.ts";
import type { KeyCosts } from "../../stats/key_costs.ts";
import { LatencySpikes } from "../../stats/latency_spikes.ts";
import type { Clock } from "../../system/clock.ts";
import { denoFileSystem } from "../../system/deno_file_system.ts";
import type { FileSystem } from "../../system/file_system.ts";
import { type Logger, messageOf, silentLogger } from "../../system/logger.ts";
import type { Random } from "../../system/random.ts";
import { Items } from "./data_types/items.ts";
import { Dataset } from "./dataset.ts";
import { Defragmentation } from "./defragmentation.ts";
import { Eviction, type SoftLimit } from "./eviction.ts";
import { Expiry } from "./expiry.ts";
import type { Synchronous } from "./file/batch_writer.ts";
import { ChangeBuffer } from "./file/change_buffer.ts";
import { EngineFile } from "./file/engine_file.ts";
import { NodeChanges } from "./file/node_changes.ts";
import type { KeyspaceParts } from "./keyspace.ts";
import { STAGING_DATABASE, ValueReaders } from "./large/value_readers.ts";
import { LazyRemoval } from "./lazy_removal.ts";
import { Libraries } from "./libraries.ts";
import { Arena } from "./memory/arena.ts";
import { hashOf } from "./memory/hash.ts";
import { KeyRecords } from "./memory/key_records.ts";
import { Usage } from "./memory/usage.ts";
import { EngineSettings, type EvictionPolicy } from "./settings.ts";
import { UndoLog } from "./undo_log.ts";
import { Watches } from "./watches.ts";

/** The path of an engine without a file. */
export const IN_MEMORY = ":memory:";

/** A write takes up to this many times its size in the file: as a change of its key, and as a replication log entry. */
const WRITE_FACTOR = 2;

export interface EngineOptions {
  /** A file, or `IN_MEMORY`. */
  readonly path: string;
  /** Default: the files of this machine. */
  readonly files?: FileSystem | undefined;
  /** Default: `full`. */
  readonly synchronous?: Synchronous;
  /** Number of databases that clients can select. Default: 1. */
  readonly databases?: number;
  /** Default: no limit. */
  readonly maxMemoryBytes?: number;
  readonly maxMemoryPolicy?: EvictionPolicy;
  readonly softLimit?: SoftLimit | undefined;
  readonly clock: Clock;
  readonly random: Random;
  /** Logs the progress of a slow startup. */
  readonly logger?: Logger | undefined;
}

export function unusableFile(path: string, cause: unknown): Error {
  return new Error(`cannot use the data file ${path}: ${messageOf(cause)}`, { cause });
}

/**
 * The databases that clients can select. Independent of wire protocols.
 *
 *     const engine = new Engine({ path: ":memory:", clock: new SystemClock(), random: systemRandom() });
 *     engine.dataset(0).strings.get(key);
 */
const readKeys = new KeyList();

export class Engine {
  /** Counts the ranges whose keys were removed here and still exist elsewhere: for a resync, or after a ring change. */
  discardedRanges = 0;
  /** Is told which request runs, and may refuse it. */
  guard: RequestGuard | undefined = undefined;
  readonly clock: Clock;
  readonly expiry: Expiry;
  readonly random: Random;
  /** Undefined for an engine in memory. */
  readonly file: EngineFile | undefined;
  /** What has changed in this tick. */
  readonly changes = new ChangeBuffer();
  readonly undo: UndoLog = new UndoLog(this.changes);
  /** The memory of all keys and their values. */
  readonly arena = new Arena();
  readonly lazyRemoval: LazyRemoval;
  readonly defragmentation: Defragmentation = new Defragmentation(this);
  readonly usage: Usage;
  readonly eviction: Eviction;
  readonly parts: KeyspaceParts;
  /** The items of Memcached, which has one database. */
  readonly items: Items;
  readonly watches: Watches;
  readonly libraries: Libraries;
  readonly settings = new EngineSettings();
  readonly latencySpikes = new LatencySpikes();
  /** Set by HOTKEYS START. */
  keyCosts: KeyCosts | undefined;
  /** True while replaying a Redis append-only file, which contains command forms that clients can't send. */
  isReplaying = false;
  /** Set while a primary runs a command: the bytes of writes that its followers have disk space for. */
  followerRoom = Infinity;
  /** Number of scripts that EVALSHA finds. */
  cachedScripts = 0;
  /** Number of scripts that were dropped to make room for others. */
  evictedScripts = 0;
  /** The memory of the scripts' texts, and of the interpreters for scripts and for functions. */
  scriptBytes: () => { readonly texts: number; readonly scripts: number; readonly functions: number } = () => ({
    texts: 0,
    scripts: 0,
    functions: 0,
  });
  /** The most memory that the data had after a tick, or after a write that needed no commit. */
  peakBytes = 0;
  /** Number of databases that clients can select. It must not change once requests run. */
  databases: number;
  /** The databases by number; undefined for one that wasn't used yet. */
  readonly #datasets: (Dataset | undefined)[] = [];
  /** The dataset of `LOCKS_DATABASE`. Its keys aren't counted, listed, evicted or flushed. */
  #locks: Dataset | undefined;
  /** The dataset of `STAGING_DATABASE`, once it has been used. */
  staging: Dataset | undefined;
  readonly #startedAt: number;

  /** Loads the data file. Throws an error with the file's path if the file can't be used. */
  constructor(options: EngineOptions) {
    this.clock = options.clock;
    this.#startedAt = options.clock.wall();
    this.expiry = new Expiry(options.clock);
    this.random = options.random;
    this.databases = options.databases ?? 1;
    this.lazyRemoval = new LazyRemoval(options.clock);
    this.usage = new Usage(options.random, this.settings.values);
    this.usage.setTime(options.clock.wall());
    this.eviction = new Eviction({
      arena: this.arena,
      clock: this.clock,
      random: this.random,
      freeSome: () => this.freeSome(),
      usage: this.usage,
      expiry: this.expiry,
      settings: this.settings,
      softLimit: options.softLimit,
      datasets: () => this.datasets,
      changes: this.changes,
      canMakeCold: () => this.file?.condition.isFull === false,
    });
    this.parts = {
      usage: this.usage,
      records: new KeyRecords(this.arena),
      lazyRemoval: this.lazyRemoval,
      readers: new ValueReaders((options.files ?? denoFileSystem).unitBytes),
      buffer: this.changes,
      undo: this.undo,
      expiry: this.expiry,
      random: options.random,
    };
    this.settings.values.maxmemory = options.maxMemoryBytes ?? 0;
    this.setEvictionPolicy(options.maxMemoryPolicy ?? "noeviction");
    this.watches = new Watches(this);
    const nodeChanges = new NodeChanges(this.changes);
    this.libraries = new Libraries(nodeChanges);
    this.items = new Items(this.dataset(0), this.parts, options.clock, nodeChanges);
    if (options.path !== IN_MEMORY) this.file = this.#open(nodeChanges, options);
  }
  #open(nodeChanges: NodeChanges, options: EngineOptions): EngineFile {
    const { files = denoFileSystem, path, synchronous = "full", logger = silentLogger } = options;
    let file: EngineFile | undefined;
    try {
      file = new EngineFile(this, nodeChanges, { files, path, synchronous, logger });
      file.load();
      return file;
    } catch (error) {
      void file?.close();
      throw unusableFile(path, error);
    }
  }

  /** `number` is below `databases`, or it is `LOCKS_DATABASE` or `STAGING_DATABASE`. */
  dataset(number: number): Dataset {
    if (number === LOCKS_DATABASE) return this.#locks ??= new Dataset(this, number);
    if (number === STAGING_DATABASE) return this.staging ??= new Dataset(this, number);
    return this.#datasets[number] ??= new Dataset(this, number);
  }
  /** Every database of clients that may have keys. */
  get datasets(): readonly Dataset[] {
    return this.#datasets.filter((dataset) => dataset !== undefined);
  }
  /** All datasets that are stored in the data file, including the hidden ones. */
  get storedDatasets(): readonly Dataset[] {
    return [...this.#datasets, this.#locks, this.staging].filter((dataset) => dataset !== undefined);
  }
  /** Number of keys in all databases. */
  get keyCount(): number {
    let count = 0;
    for (const dataset of this.#datasets) if (dataset !== undefined) count += dataset.index.size();
    return count;
  }
  /** Size of the data: in memory, and of the strings that are only in the file. */
  get dataBytes(): number {
    return this.arena.usedBytes + this.parts.records.coldBytes;
  }
  /** Number of changes of keys so far. */
  get changeCount(): number {
    return this.changes.count;
  }

  setEvictionPolicy(policy: EvictionPolicy): void {
    this.settings.policy = policy;
    this.usage.countsUses = policy.endsWith("lfu");
  }

  /** Removes every key of clients. */
  flush(): void {
    if (!this.#locks?.index.size()) return this.clear();
    for (const { removal } of this.datasets) removal.clear();
  }
  /** Removes every key of every database, at once. */
  clear(): void {
    this.undo.keepAll();
    const datasets = this.storedDatasets;
    for (const { keyspace } of datasets) keyspace.changes.clear();
    this.parts.readers.clear();
    this.arena.clear();
    this.parts.records.coldBytes = 0;
    this.lazyRemoval.clear();
    for (const { removal } of datasets) removal.forget();
  }

  /** Number of removed values, and of databases with dead keys, whose memory is still to be freed. */
  get unfreedCount(): number {
    return this.lazyRemoval.pending + this.datasets.filter(({ removal }) => removal.needsSweep).length;
  }
  /** One step of freeing removed keys and values. Returns false if there were none. */
  freeSome(): boolean {
    if (this.lazyRemoval.step()) return true;
    const dataset = this.#datasets.find((dataset) => dataset?.removal.needsSweep);
    dataset?.removal.sweep();
    return dataset !== undefined;
  }

  // ---- The file
  /** When SAVE or BGSAVE last succeeded, or else the engine started, in Unix ms. */
  get savedAt(): number {
    return this.file?.saves.savedAt ?? this.#startedAt;
  }
  /** Commands that add data must be refused: the disk is full, or fails (`file.condition.problem`). */
  get isFull(): boolean {
    return this.file !== undefined && this.file.condition.isFull;
  }
  /** The size of the clients' writes that the disk has room for. */
  get room(): number {
    return this.isFull ? 0 : Math.max(0, Math.floor(this.#usableBytes / WRITE_FACTOR));
  }
  get #usableBytes(): number {
    return this.file === undefined ? Infinity : this.file.space.usableBytes - this.changes.out.length;
  }
  /** True if a client's command of this size must be refused in case it adds data. */
  lacksRoom(bytes: number): boolean {
    if (this.eviction.isExempt) return this.file?.condition.problem !== undefined;
    return this.isFull || bytes >= this.followerRoom || WRITE_FACTOR * bytes > this.#usableBytes;
  }
  /** Like `lacksRoom`, for writes that a primary has accepted. They may use the margin of a full disk. */
  lacksMargin(bytes: number, followerRoom: number): boolean {
    const { file } = this;
    if (file === undefined) return false;
    return file.condition.problem !== undefined || file.condition.isBehind ||
      bytes >= Math.min(followerRoom, this.#usableBytes);
  }
  /** There are changes that `commit` has to write. */
  get hasChanges(): boolean {
    return this.file !== undefined && this.file.writer.hasChanges;
  }
  /** With a file: an fsync that covers every change which the read can see. Infinity if it may see any. */
  syncOf(read: Request, protocol: Pick<Protocol, "findKeys">): number {
    const { access, routing, scripts, byPrimary } = read.command;
    if (access !== Access.Read || routing === Routing.AllNodes || scripts || byPrimary) return Infinity;
    readKeys.clear();
    protocol.findKeys(read, readKeys);
    if (readKeys.count === 0 || !readKeys.complete) return Infinity;
    let sync = 0;
    for (let i = 0; i < readKeys.count; i++) {
      const arg = readKeys.args[i]!;
      sync = Math.max(sync, this.changes.keys.syncOf(hashOf(read.bytes, read.argStart(arg), read.argEnd(arg))));
    }
    return sync;
  }
  /** Ends a tick: writes its changes to the file. If that throws, they stay buffered for the next commit. */
  commit(): void {
    this.notePeak();
    this.file?.commit();
  }
  notePeak(): void {
    const { usedBytes } = this.arena;
    if (usedBytes > this.peakBytes) this.peakBytes = usedBytes;
  }
  /** Background work. To be called often, but not within a tick that has made changes. */
  maintain(): void {
    this.lazyRemoval.run();
    this.arena.returnMemory();
    this.file?.maintain();
  }

  /** Closes the data file without writing uncommitted changes. Resolves when it can be opened again. */
  async close(): Promise<void> {
    await this.file?.close();
  }
}
