/**
 * Copies keys to another datacenter, if the log no longer has all entries that it lacks: after a long cut, or when it
 * comes back empty. It gets the keys that changed or were settled here, or all keys, a few at a time. Those that
 * change meanwhile are copied again. The last values belong to one position of the log, behind which the stream of
 * entries continues.
 */
import type { Effect, EntryId } from "../../effects/effect.ts";
import { CopySize } from "../replica/key_copy.ts";
import { Copying } from "../replica/datastore_link.ts";
import { effectBytes } from "../log/log_memory.ts";
import type { SharedReplica } from "../replica/shared.ts";
import type { RecentChanges } from "./recent_changes.ts";
import { namesOf } from "../log/merge.ts";
import { toKeyName } from "../log/entry_log.ts";

export interface CopyingReplica extends SharedReplica {
  readonly datacenters: {
    readonly changes: Pick<RecentChanges, "overwrittenAt">;
    changedSince(position: number): Set<string> | undefined;
    settledSince(position: number): Iterable<string>;
  };
}

export interface CopiedPart {
  /** The values are those behind this position. */
  readonly position: number;
  readonly copies: readonly Effect[];
  readonly overwrittenAt: readonly number[];
  readonly isChanged: readonly (boolean | undefined)[];
  readonly version: readonly EntryId[];
  readonly isLast: boolean;
  readonly hasAllKeys: boolean;
  readonly timestamp: number;
}

export class DatacenterCopy {
  /** The next part. It is sent when its position can't be discarded any more. */
  part: CopiedPart | undefined;
  /** Keys that were read. */
  copiedKeys = 0;
  readonly #replica: CopyingReplica;
  readonly #epoch: number;
  readonly #hasAllKeys: boolean;
  #isScanning: boolean;
  #cursor: string | undefined;
  readonly #names = new Set<string>();
  /** The keys that this datacenter has changed since the entries that the other one has; undefined if unknown. */
  #changed: Set<string> | undefined;
  /** `#names` has the keys that changed up to this position. */
  #since: number;
  #isBusy = false;
  readonly #size: CopySize;

  /** `position`: the other datacenter has what this one has logged up to there. */
  constructor(replica: CopyingReplica, position: number, hasAllKeys: boolean) {
    this.#replica = replica;
    this.#size = new CopySize(replica.node.sizes.portion);
    this.#epoch = replica.log.epoch.epoch;
    this.#hasAllKeys = hasAllKeys;
    this.#changed = replica.datacenters.changedSince(position);
    this.#isScanning = hasAllKeys || this.#changed === undefined;
    const names = this.#isScanning ? [] : [...this.#changed!, ...replica.datacenters.settledSince(position)];
    for (const name of names) this.#names.add(name);
    this.#since = replica.log.end;
  }

  /** Keys that are still to be read; undefined if their number is unknown. */
  get keysLeft(): number | undefined {
    return this.#isScanning ? undefined : this.#names.size;
  }

  /** Reads the next part, unless there is one. */
  read(): void {
    if (this.#isBusy || this.part !== undefined) return;
    this.#isBusy = true;
    // Then the values are those behind the last entry.
    this.#replica.datastore.whenAnswered(() => this.#read(), () => this.#isBusy = false);
  }
  #read(): void {
    const { datastore, log, datacenters } = this.#replica;
    if (!this.#isScanning) {
      const own = datacenters.changedSince(this.#since);
      const changed = this.#hasAllKeys ? log.changedKeys(this.#since) : own;
      for (const name of [...changed ?? [], ...datacenters.settledSince(this.#since)]) this.#names.add(name);
      if (own === undefined) this.#changed = undefined;
      for (const name of own ?? []) this.#changed?.add(name);
      this.#since = log.end;
      // The log doesn't know which ones changed.
      this.#isScanning = changed === undefined;
    }
    const call = (isLast: boolean) => new Copying((values, cursor) => this.#copied(values, cursor, isLast));
    if (this.#isScanning) return datastore.copyNext(this.#cursor, this.#size.count, call(false));
    const names = [...this.#names].slice(0, this.#size.count);
    for (const name of names) this.#names.delete(name);
    const isLast = this.#names.size === 0;
    if (names.length === 0) this.#copied([], undefined, isLast);
    else datastore.copyKeys(names.map(toKeyName), call(isLast));
  }
  #copied(copies: readonly Effect[], cursor: string | undefined, isLast: boolean): void {
    const { log, isPrimary, node, datacenters: { changes } } = this.#replica;
    if (!isPrimary || log.epoch.epoch !== this.#epoch) return;
    this.#cursor = cursor;
    if (cursor === undefined) this.#isScanning = false;
    const names = copies.map((copy) => namesOf(copy)[0]!);
    this.part = {
      position: log.end,
      copies,
      overwrittenAt: names.map((name) => changes.overwrittenAt(name)),
      isChanged: names.map((name) => this.#changed?.has(name)),
      version: log.version.ids,
      isLast,
      hasAllKeys: this.#hasAllKeys,
      timestamp: node.timestamps.next(),
    };
    node.counters.keysCopied += copies.length;
    this.copiedKeys += copies.length;
    const bytes = effectBytes(copies);
    this.#size.note(copies, bytes);
    node.after(node.copyPace.delayAfter(bytes, node.now), () => {
      this.#isBusy = false;
      if (this.#replica.isPrimary) this.#replica.scheduleFlush();
    });
  }
}
