/**
 * Reads the values for a resync in batches: first the keys that were added by name, then the keys of a scan. A batch
 * has about the size of one message, and batches are throttled to `copy_rate`.
 */
import type { Effect } from "../../../effects/effect.ts";
import type { CopyTask, ValuePart } from "../../../effects/replica_datastore.ts";
import { toKeyName } from "../../log/entry_log.ts";
import { effectBytes } from "../../log/log_memory.ts";
import { Copying } from "./datastore_link.ts";
import type { SharedReplica } from "./shared.ts";

/** Maximum number of keys per batch. */
const KEYS_MAX = 1024;
const FIRST_KEYS = 16;

export class KeyWalk {
  /** The number of keys in the next batch. It adapts to the size of recent values. */
  count = FIRST_KEYS;
  isScanning = false;
  /** The number of keys sent so far, including repeats. */
  sentKeys = 0;
  sentBytes = 0;
  readonly #replica: SharedReplica;
  readonly #readMs: number;
  #names = new Set<string>();
  #cursor: string | undefined;

  /** A scan's batches shrink if reading one blocks the node for longer than `readMs`, as cold values can. */
  constructor(replica: SharedReplica, readMs = Infinity) {
    this.#replica = replica;
    this.#readMs = readMs;
  }

  /** The keys that were given by name and are still to be read. */
  get namesLeft(): number {
    return this.#names.size;
  }
  get isDone(): boolean {
    return this.#names.size === 0 && !this.isScanning;
  }
  /** Adds keys by name. Must not be called while a batch is being read. */
  add(names: Iterable<string>): void {
    for (const name of names) this.#names.add(name);
  }
  /** Like `add`, but takes ownership of the set instead of copying it, so it is fast even for a very large set. */
  adopt(names: Set<string>): void {
    for (const name of this.#names) names.add(name);
    this.#names = names;
  }

  /** Reads the next batch. Unless `onRead` calls `advance`, the next call reads the same keys again. */
  read(onRead: (copies: readonly Effect[], advance: () => void) => void, defers?: CopyTask["defers"]): void {
    const { datastore, node } = this.#replica;
    const { count } = this;
    const names = this.#names.values().take(count).toArray();
    const isScan = this.isScanning && names.length === 0;
    const copied: CopyTask["copied"] = (copies, cursor) =>
      onRead(copies, () => {
        for (const name of names) this.#names.delete(name);
        if (!isScan) return;
        this.#cursor = cursor;
        this.isScanning = cursor !== undefined;
      });
    const call = new Copying(copied, defers);
    if (!isScan) return datastore.copyKeys(names.map(toKeyName), call);
    const ms = node.measure(() => datastore.copyNext(this.#cursor, count, call));
    // The limit applies only during the scan, because the passes after it must outrun the clients' writes.
    if (this.isScanning) this.count = Math.min(this.count, Math.ceil(count * this.#readMs / ms));
  }

  /** Counts a batch as sent. Returns the time to wait before the next one, in ms. */
  sent(copies: readonly Effect[], parts: readonly ValuePart[] = []): number {
    const { node } = this.#replica;
    const bytes = parts.reduce((sum, { bytes }) => sum + bytes.length, effectBytes(copies));
    if (copies.length > 0) {
      const fitting = Math.floor(copies.length * node.sizes.portion / Math.max(1, bytes));
      this.count = Math.max(1, Math.min(KEYS_MAX, 2 * this.count, fitting));
    }
    const keys = copies.length + parts.filter(({ isLast }) => isLast).length;
    this.sentKeys += keys;
    this.sentBytes += bytes;
    node.counters.keysCopied += keys;
    return node.resyncThrottle.delayAfter(bytes, node.now);
  }
}
