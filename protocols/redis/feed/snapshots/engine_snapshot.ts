/**
 * A snapshot of the embedded engine, by copy on write. A scan saves the keys a few at a time. A key that a command is
 * about to change is saved before that, unless the scan has already saved it. Of a large collection, only the elements
 * that change are saved early (large_dump.ts).
 *
 * Invariant: a key whose record is marked is saved, or was created later. All others still have their values from the
 * start of the snapshot. Keys that expire or are evicted before they are saved are left out.
 */
import { ByteWriter } from "../../../../core/lib/bytes.ts";
import { KeyList, type Request } from "../../../../core/pipeline/request.ts";
import type { Dataset } from "../../../../core/storage/embedded/dataset.ts";
import type { Engine } from "../../../../core/storage/embedded/engine.ts";
import { isLarge } from "../../../../core/storage/embedded/large/stepped_reader.ts";
import { IdSet } from "../../../../core/storage/embedded/memory/id_set.ts";
import { runSlice } from "../../../../core/system/slices.ts";
import { findKeys, findWrittenKeys } from "../../commands/multi_key.ts";
import type { RedisExecutor, WriteObserver } from "../../engine/executor.ts";
import type { Snapshot } from "../../engine/snapshot.ts";
import { FIELD_EXPIRY_VERSION, writeFound } from "../../rdb/payload.ts";
import type { Entry } from "../../rdb/rdb_file.ts";
import { LargeDump } from "./large_dump.ts";
import { SavedEntries } from "./saved_entries.ts";

/** The memory for saved values that no temporary file takes, not counting the last one. */
const SAVED_BYTES_MAX = 256 * 1024 * 1024;
const SCANNED_KEYS = 8;
/** While this many large collections are being read, others are saved in one piece. */
const LARGE_MAX = 256;

export class EngineSnapshot implements Snapshot, WriteObserver {
  readonly version = FIELD_EXPIRY_VERSION;
  problem: string | undefined;
  readonly #engine: Engine;
  readonly #executor: Pick<RedisExecutor, "observers">;
  readonly #isFollowed: boolean;
  readonly #savedBytesMax: number;
  readonly #marks = new IdSet();
  readonly #out = new ByteWriter();
  readonly #saved: SavedEntries;
  /** The large collections that count as saved, but are still being read. */
  #large: LargeDump[] = [];
  /** The databases that the scan hasn't finished, and its position in the first one. */
  readonly #unscanned: Dataset[];
  #cursor = 0;

  /** `isFollowed`: later changes are applied to the snapshot, so it includes expired keys and keys that they read. */
  constructor(
    engine: Engine,
    executor: Pick<RedisExecutor, "observers" | "openSpool">,
    { savedBytesMax = SAVED_BYTES_MAX, isFollowed = false } = {},
  ) {
    this.#isFollowed = isFollowed;
    this.#engine = engine;
    this.#executor = executor;
    this.#savedBytesMax = savedBytesMax;
    this.#saved = new SavedEntries(savedBytesMax, () => executor.openSpool());
    this.#unscanned = [...engine.datasets];
    engine.defragmentation.idSets.add(this.#marks);
    executor.observers = [...executor.observers ?? [], this];
  }

  get isDone(): boolean {
    return !this.#hasUnread && this.#saved.isEmpty && this.problem === undefined;
  }
  next(): Entry | undefined {
    if (this.#mustScan) runSlice(() => this.#step(), this.#engine.clock);
    const entry = this.#saved.shift();
    if (this.#saved.problem !== undefined) this.#fail(this.#saved.problem);
    return entry;
  }
  close(): void {
    if (!this.isDone) this.problem ??= "the snapshot was closed";
    this.#saved.close();
    this.#detach();
  }
  #detach(): void {
    this.#engine.defragmentation.idSets.delete(this.#marks);
    for (const { reader } of this.#large.splice(0)) reader.close();
    const others = this.#executor.observers?.filter((observer) => observer !== this);
    this.#executor.observers = others?.length ? others : undefined;
  }
  get #mustScan(): boolean {
    return this.#saved.isEmpty && this.#hasUnread && this.problem === undefined;
  }
  get #hasUnread(): boolean {
    return this.#unscanned.length > 0 || this.#large.length > 0;
  }
  /** Reads a few keys or elements. Returns true if no key is ready and more remain. */
  #step(): boolean {
    if (this.#large.length > 0) this.#continueLarge(this.#large[0]!);
    else this.#scan();
    if (!this.#hasUnread) this.#detach();
    return this.#mustScan;
  }
  /** Returns true if the collection has more elements. */
  #continueLarge(dump: LargeDump): boolean {
    if (dump.reader.isClosed) this.changedAll();
    else {
      const entry = dump.step();
      if (entry === undefined) return true;
      this.#large.splice(this.#large.indexOf(dump), 1);
      this.#saved.push(entry);
    }
    return false;
  }
  #scan(): void {
    const dataset = this.#unscanned[0]!;
    const { keyspace, listing } = dataset;
    const keys: Uint8Array[] = [];
    this.#cursor = listing.scanIds(this.#cursor, SCANNED_KEYS, (id) => void keys.push(keyspace.records.nameOf(id)));
    for (const key of keys) this.#save(dataset, key);
    if (this.#cursor === 0) this.#unscanned.shift();
  }
  #save(dataset: Dataset, key: Uint8Array): void {
    if (this.#isFollowed) this.#engine.expiry.ignoreDuring(() => this.#saveVisible(dataset, key));
    else this.#saveVisible(dataset, key);
  }
  #saveVisible(dataset: Dataset, key: Uint8Array): void {
    const { keyspace, index, number } = dataset;
    const id = index.idOf(key);
    if (id === 0 || !this.#marks.add(id) || keyspace.peek(key) === 0) return;
    if (this.#large.length < LARGE_MAX && isLarge(dataset, id)) {
      return void this.#large.push(new LargeDump(dataset, id));
    }
    const { expiresAt } = keyspace;
    const out = this.#out;
    out.clear();
    out.copy(key);
    writeFound(dataset, out);
    // The copy has the exact size, which the limit of the queue counts.
    const bytes = out.take();
    out.reset();
    const body = bytes.subarray(key.length + 1);
    this.#saved.push({
      database: number,
      key: bytes.subarray(0, key.length),
      type: bytes[key.length]!,
      body,
      expiresAt,
    });
  }

  // ---- WriteObserver
  willWrite(request: Request): void {
    const { whyFull } = this.#saved;
    if (whyFull !== undefined) return this.#fail(`the snapshot has no room for the old values of keys: ${whyFull}`);
    // Only a whole value can go to the file, so writes help to finish large ones that take too much memory.
    let [bytes, largest] = [0, this.#large[1]];
    for (let i = 1; i < this.#large.length; i++) {
      const dump = this.#large[i]!;
      bytes += dump.byteCount;
      if (dump.byteCount > largest!.byteCount) largest = dump;
    }
    if (bytes > this.#savedBytesMax) runSlice(() => this.#continueLarge(largest!), this.#engine.clock);
    if (this.problem !== undefined) return;
    this.#forEachKey(request, (dataset, key) => this.#save(dataset, key));
  }
  wrote(request: Request): void {
    this.#forEachKey(request, ({ index }, key) => void this.#marks.add(index.idOf(key)));
  }
  changedAll(): void {
    this.#fail("a database was emptied or swapped during the snapshot");
  }
  #forEachKey(request: Request, visit: (dataset: Dataset, key: Uint8Array) => void): void {
    const keys = new KeyList();
    (this.#isFollowed ? findKeys : findWrittenKeys)(request, keys);
    // COPY and MOVE can write to another database.
    const datasets = ["copy", "move"].includes(request.command.name)
      ? this.#engine.datasets
      : [this.#engine.dataset(request.database)];
    for (const dataset of datasets) for (let i = 0; i < keys.count; i++) visit(dataset, request.arg(keys.args[i]!));
  }
  #fail(problem: string): void {
    this.problem = problem;
    this.close();
  }
}
