/**
 * Takes the values of keys that another datacenter has copied (datacenter_copy.ts). A value lacks what this datacenter
 * has changed since, so these changes are done again. If they have left this log, too, one of the two values is chosen:
 *
 *     changed here   changed there   the key gets
 *     no                             the other value
 *     yes            no              the value that it has here
 *     yes            yes, unknown    the value that it has here. It is logged again: the newest of several such values counts
 *     unknown        yes             the other value
 *     unknown        no              the value that it has here
 *     unknown        unknown         the value of the first datacenter
 */
import { NO_BYTES } from "../../lib/bytes.ts";
import { type Effect, EffectKind, type EntryId, type KeyName } from "../../effects/effect.ts";
import { EffectList } from "../../effects/effect_list.ts";
import type { Entry } from "../../effects/log_entry.ts";
import { Applying, Copying } from "../replica/datastore_link.ts";
import type { SharedReplica } from "../replica/shared.ts";
import type { Primary } from "../replica/primary.ts";
import type { DroppedChanges } from "../log/dropped_changes.ts";
import { datacenterOf } from "../log_rules.ts";
import { namesOf, STANDS_FOR_COPIES, withoutExact } from "../log/merge.ts";
import type { Message } from "../messages/messages.ts";
import { toKeyName } from "../log/entry_log.ts";
import { sharedEnd, VersionVector } from "../log/version_vector.ts";

interface ReceivingReplica extends SharedReplica {
  readonly primary: Pick<Primary, "append">;
  readonly datacenters: { readonly dropped: DroppedChanges };
}

type Copied = Message & { type: "copied" };

export class CopiedKeys {
  readonly #replica: ReceivingReplica;
  /** For each key the positions of entries that the other datacenter lacked at first. */
  readonly #missing = new Map<string, number[]>();
  /** `#missing` has the entries up to this position. */
  #indexed = 0;
  /** For each copied key the entries that its value includes. Some may still arrive from a third datacenter. */
  readonly #included = new Map<string, VersionVector>();

  constructor(replica: ReceivingReplica) {
    this.#replica = replica;
  }
  /** Another copy begins. */
  clear(): void {
    this.#missing.clear();
    this.#included.clear();
    this.#indexed = 0;
  }

  /** To be called when the datastore has answered all earlier commands. */
  take(message: Copied, from: number, done: (isRefused: boolean) => void): void {
    const { datastore, log, datacenters, replicaSet, node } = this.#replica;
    const { datacenter } = replicaSet.remote.find(({ peer }) => peer === from)!;
    const version = new VersionVector(message.version);
    this.#index(version);
    const operations: Effect[] = [];
    const kept: KeyName[] = [];
    const shared = this.#hasDropped(version) ? sharedEnd(log, version) : undefined;
    for (const [i, copy] of message.copies.entries()) {
      const name = namesOf(copy)[0]!;
      const isChanged = shared === undefined ? false : datacenters.dropped.hasChanged(name, shared);
      const isChangedThere = message.isChanged[i];
      if (isChanged === true && isChangedThere !== false) kept.push(toKeyName(name));
      if (keepsValue(isChanged, isChangedThere, replicaSet.datacenter < datacenter)) continue;
      const changes = this.#changesBehind(name, version, message.overwrittenAt[i]!);
      operations.push(copy);
      for (const effect of changes) operations.push(node.lateForm(effect));
      this.#included.set(name, version);
    }
    if (kept.length > 0) datastore.copyKeys(kept, new Copying((values) => this.#append(values, [])));
    const applied = (isRefused: boolean) => {
      if (isRefused) return done(true);
      if (operations.length > 0) this.#append([], operations);
      if (message.isLast) this.#finish(message, datacenter);
      done(false);
    };
    if (operations.length === 0) applied(false);
    else datastore.apply(EffectList.of(operations), new Applying(applied));
  }
  #append(effects: readonly Effect[], operations: readonly Effect[]): void {
    const { log, node: { timestamps } } = this.#replica;
    this.#log({ id: log.nextId(), timestamp: timestamps.next(), effects, operations });
  }
  #log(entry: Pick<Entry, "id" | "timestamp" | "effects" | "operations">): void {
    const { log, primary, isPrimary } = this.#replica;
    primary.append({ ...entry, isRepliedEarly: true, request: undefined, isRetry: false, reply: NO_BYTES });
    if (!isPrimary) log.update({ lateEntries: log.lateEntries + 1 });
  }
  /**
   * The data has the entries of an epoch up to this one. An empty entry says so: they aren't applied again, and other
   * datacenters that lack them get the values of their keys (log_streams.ts).
   */
  include(id: EntryId): void {
    if (!this.#replica.log.has(id)) this.#log({ id, timestamp: STANDS_FOR_COPIES, effects: [], operations: [] });
  }
  /** The log has everything that the values include. */
  #finish({ version, hasAllKeys }: Copied, datacenter: number): void {
    for (const id of version) if (hasAllKeys || datacenterOf(id.epoch) === datacenter) this.include(id);
    this.#missing.clear();
    this.#indexed = 0;
  }

  /** True if entries that another datacenter lacks have left this log. */
  #hasDropped(version: VersionVector): boolean {
    return this.#replica.log.archiveBase.version.some((id) => this.#isOwn(id) && !version.has(id));
  }
  #isOwn({ epoch }: EntryId): boolean {
    return datacenterOf(epoch) === this.#replica.replicaSet.datacenter;
  }
  #index(version: VersionVector): void {
    const { log } = this.#replica;
    for (let position = Math.max(this.#indexed, log.oldest) + 1; position <= log.end; position++) {
      const { id, effects } = log.at(position);
      if (version.has(id)) continue;
      for (const name of effects.flatMap(namesOf)) {
        const positions = this.#missing.get(name);
        if (positions === undefined) this.#missing.set(name, [position]);
        else positions.push(position);
      }
    }
    this.#indexed = log.end;
  }
  /** The changes of a key that a value lacks, without overwrites that are older than its last one. */
  #changesBehind(name: string, version: VersionVector, overwrittenAt: number): readonly Effect[] {
    const { log } = this.#replica;
    const positions = new Set(this.#missing.get(name)?.filter((position) => position > log.oldest));
    return [...positions].map((position) => log.at(position)).filter(({ id }) => !version.has(id))
      .flatMap(({ effects, timestamp }) =>
        withoutExact(effects).filter((effect) =>
          namesOf(effect).every((other) => other === name) &&
          (effect.kind !== EffectKind.Overwrite || timestamp > overwrittenAt)
        )
      );
  }

  /** An entry without what copied values already include. */
  without(entry: Entry): Entry {
    const isIncluded = (effect: Effect) =>
      namesOf(effect).some((name) => this.#included.get(name)?.has(entry.id) === true);
    if (this.#included.size === 0 || !entry.effects.some(isIncluded)) return entry;
    return { ...entry, operations: entry.operations.filter((effect) => !isIncluded(effect)) };
  }
}

/** The table above. `isFirst`: this datacenter is before the other one. */
function keepsValue(isChanged: boolean | undefined, isChangedThere: boolean | undefined, isFirst: boolean): boolean {
  return isChanged ?? (isChangedThere === undefined ? isFirst : !isChangedThere);
}
