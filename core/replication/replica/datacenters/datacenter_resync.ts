/**
 * The sending side of a resync between datacenters. It is needed when the log has dropped entries that the other
 * datacenter is missing: after a long partition, or when that datacenter comes back empty. It sends, in batches, either
 * all keys or those that were changed or had a conflict settled here. Keys that change meanwhile are sent again. The
 * last batch belongs to one log position, from which the stream of entries continues.
 *
 * A `version` (version vector) describes which entries a log has, by the last position of each primary's epoch.
 */
import { Feature } from "../../../contracts/cluster_version.ts";
import { assert } from "../../../lib/assert.ts";
import type { Effect, EntryId } from "../../../effects/effect.ts";
import { KeyWalk } from "../base/key_walk.ts";
import type { SharedReplica } from "../base/shared.ts";
import { sharedEnd, type VersionVector } from "../../log/version_vector.ts";
import { Claim, Claims } from "./claims.ts";
import type { RecentChanges } from "./recent_changes.ts";
import { ResyncTimes } from "./resync_times.ts";
import type { ValueTime } from "../../messages/messages.ts";
import { namesOf } from "../../log/merge.ts";
import { isClientKey } from "../../log/entry_log.ts";

export interface CopyingReplica extends SharedReplica {
  readonly datacenters: {
    readonly changes: Pick<RecentChanges, "overwrittenAt">;
    changedSince(position: number): Set<string> | undefined;
    settledSince(position: number): Iterable<string>;
  };
}

export interface CopiedPart {
  /** The log position as of which the values were read. */
  readonly position: number;
  readonly copies: readonly Effect[];
  readonly overwrittenAt: readonly number[];
  readonly isChanged: readonly (boolean | undefined)[];
  readonly version: readonly EntryId[];
  readonly isLast: boolean;
  readonly hasAllKeys: boolean;
  readonly timestamp: number;
  readonly claims: readonly Claim[];
  readonly times: readonly ValueTime[] | undefined;
}

export class DatacenterResync {
  /** The next batch. It is sent once its position is committed. */
  part: CopiedPart | undefined;
  readonly #replica: CopyingReplica;
  readonly #epoch: number;
  readonly #hasAllKeys: boolean;
  readonly #walk: KeyWalk;
  readonly #claims: Claims;
  readonly #times: ResyncTimes;
  readonly #version: VersionVector;
  /** True if the other datacenter is missing entries that have been dropped from memory. */
  readonly #hasDropped: boolean;
  /** The keys that this datacenter has changed since the entries that the other one has; undefined if unknown. */
  #changed: Set<string> | undefined;
  /** The keys that changed up to this position have been added to `#walk`. */
  #since: number;
  #isBusy = false;

  /** `version` describes the entries that the other datacenter has. */
  constructor(replica: CopyingReplica, version: VersionVector, hasAllKeys: boolean) {
    const position = sharedEnd(replica.log, version);
    this.#claims = new Claims(replica.log, version);
    this.#times = new ResyncTimes(replica.log);
    this.#version = version;
    this.#times.update(version);
    this.#hasDropped = position < replica.log.after;
    this.#replica = replica;
    this.#walk = new KeyWalk(replica);
    this.#epoch = replica.log.epoch.epoch;
    this.#hasAllKeys = hasAllKeys;
    this.#changed = replica.datacenters.changedSince(position);
    if (hasAllKeys || this.#changed === undefined) this.#walk.isScanning = true;
    else this.#walk.add([...this.#changed, ...replica.datacenters.settledSince(position)].filter(isClientKey));
    // A scan wouldn't find deleted keys, so keys with unreplicated changes are added by name.
    this.#walk.add([...this.#claims.names].filter(isClientKey));
    if (this.#walk.isScanning) {
      this.#walk.add([...replica.log.times.namesAfter(position, "lastOwn")].filter(isClientKey));
    }
    this.#since = replica.log.end;
  }

  get copiedKeys(): number {
    return this.#walk.sentKeys;
  }
  /** Keys that are still to be read; undefined if their number is unknown. */
  get keysLeft(): number | undefined {
    return this.#walk.isScanning ? undefined : this.#walk.namesLeft;
  }

  /** Reads the next batch, unless one is waiting to be sent. */
  read(): void {
    if (this.#isBusy || this.part !== undefined) return;
    this.#isBusy = true;
    // Once the datastore is idle, its values match the end of the log.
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
      // If the log can't name the changed keys, all keys are scanned.
      walk.isScanning = changed === undefined;
    }
    if (walk.isDone) return this.#copied([], true);
    // A scan's last batch doesn't end the resync: the keys that changed during the scan follow.
    const wasScanning = walk.isScanning;
    walk.read((copies, advance) => {
      advance();
      this.#copied(copies, !wasScanning && walk.isDone);
    });
  }
  #copied(copies: readonly Effect[], isLast: boolean): void {
    const { log, isPrimary, node, datacenters: { changes } } = this.#replica;
    if (!isPrimary || log.epoch.epoch !== this.#epoch) return;
    assert(this.part === undefined, "a batch of a resync is sent before the next one is read");
    const names = copies.map((copy) => namesOf(copy)[0]!);
    this.#claims.update();
    this.#times.update(this.#version);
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
      times: node.allows(Feature.KeyTimes) ? names.map((name) => this.#times.of(name)) : undefined,
    };
    node.after(this.#walk.sent(copies), () => {
      this.#isBusy = false;
      if (this.#replica.isPrimary) this.#replica.scheduleFlush();
    });
  }
}
