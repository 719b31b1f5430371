/**
 * Copies keys to another datacenter, if the log no longer has all entries that it lacks: after a long cut, or when it
 * comes back empty. It gets the keys that changed or were settled here, or all keys, a few at a time. Those that
 * change meanwhile are copied again. The last values belong to one position of the log, behind which the stream of
 * entries continues.
 */
import type { Effect, EntryId } from "../../effects/effect.ts";
import { KeyWalk } from "../replica/key_walk.ts";
import type { SharedReplica } from "../replica/shared.ts";
import { sharedEnd, type VersionVector } from "../log/version_vector.ts";
import { Claim, Claims } from "./claims.ts";
import type { RecentChanges } from "./recent_changes.ts";
import { namesOf } from "../log/merge.ts";
import { isClientKey } from "../log/entry_log.ts";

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
  readonly claims: readonly Claim[];
}

export class DatacenterCopy {
  /** The next part. It is sent when its position can't be discarded any more. */
  part: CopiedPart | undefined;
  readonly #replica: CopyingReplica;
  readonly #epoch: number;
  readonly #hasAllKeys: boolean;
  readonly #walk: KeyWalk;
  readonly #claims: Claims;
  /** The other datacenter lacks entries that have left the memory. */
  readonly #hasDropped: boolean;
  /** The keys that this datacenter has changed since the entries that the other one has; undefined if unknown. */
  #changed: Set<string> | undefined;
  /** The walk has the keys that changed up to this position. */
  #since: number;
  #isBusy = false;

  /** `version`: what the other datacenter has. */
  constructor(replica: CopyingReplica, version: VersionVector, hasAllKeys: boolean) {
    const position = sharedEnd(replica.log, version);
    this.#claims = new Claims(replica.log, version);
    this.#hasDropped = position < replica.log.after;
    this.#replica = replica;
    this.#walk = new KeyWalk(replica);
    this.#epoch = replica.log.epoch.epoch;
    this.#hasAllKeys = hasAllKeys;
    this.#changed = replica.datacenters.changedSince(position);
    if (hasAllKeys || this.#changed === undefined) this.#walk.isScanning = true;
    else this.#walk.add([...this.#changed, ...replica.datacenters.settledSince(position)].filter(isClientKey));
    // No scan finds those that were deleted.
    this.#walk.add([...this.#claims.names].filter(isClientKey));
    this.#since = replica.log.end;
  }

  get copiedKeys(): number {
    return this.#walk.sentKeys;
  }
  /** Keys that are still to be read; undefined if their number is unknown. */
  get keysLeft(): number | undefined {
    return this.#walk.isScanning ? undefined : this.#walk.namesLeft;
  }

  /** Reads the next part, unless there is one. */
  read(): void {
    if (this.#isBusy || this.part !== undefined) return;
    this.#isBusy = true;
    // Then the values are those behind the last entry.
    this.#replica.datastore.whenAnswered(() => this.#read(), () => this.#isBusy = false);
  }
  #read(): void {
    const { log, datacenters } = this.#replica;
    const walk = this.#walk;
    if (!walk.isScanning) {
      const own = datacenters.changedSince(this.#since);
      const changed = this.#hasAllKeys ? log.changedKeys(this.#since) : own;
      walk.add([...changed ?? [], ...datacenters.settledSince(this.#since)].filter(isClientKey));
      if (own === undefined) this.#changed = undefined;
      for (const name of own ?? []) this.#changed?.add(name);
      this.#since = log.end;
      // The log doesn't know which ones changed.
      walk.isScanning = changed === undefined;
    }
    if (walk.isDone) return this.#copied([], true);
    // The keys that change during a scan follow it.
    const wasScanning = walk.isScanning;
    walk.read((copies, advance) => {
      advance();
      this.#copied(copies, !wasScanning && walk.isDone);
    });
  }
  #copied(copies: readonly Effect[], isLast: boolean): void {
    const { log, isPrimary, node, datacenters: { changes } } = this.#replica;
    if (!isPrimary || log.epoch.epoch !== this.#epoch) return;
    const names = copies.map((copy) => namesOf(copy)[0]!);
    this.#claims.update();
    this.part = {
      position: log.end,
      copies,
      overwrittenAt: names.map((name) => changes.overwrittenAt(name)),
      isChanged: names.map((name) => this.#changed?.has(name)),
      version: log.version.ids,
      isLast,
      hasAllKeys: this.#hasAllKeys,
      timestamp: node.timestamps.next(),
      claims: names.map((name) =>
        this.#claims.to(name) || (this.#hasDropped && this.#changed?.has(name) ? Claim.Lost : Claim.None)
      ),
    };
    node.after(this.#walk.sent(copies), () => {
      this.#isBusy = false;
      if (this.#replica.isPrimary) this.#replica.scheduleFlush();
    });
  }
}
