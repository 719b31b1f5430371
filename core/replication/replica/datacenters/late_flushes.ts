/**
 * Applies another datacenter's flush when a log has lost entries. Normally a late flush empties the database, and the
 * newer entries are replayed (whole_databases.ts). That is impossible if those entries are lost here, and doesn't happen
 * if the flush was lost there. So the keys are scanned instead, and each is compared with the flush:
 *
 *     the key was last            result
 *     changed before the flush    it is deleted, and takes the time of the flush
 *     overwritten after it        it stays
 *     changed otherwise after it  it is deleted and those changes are replayed; if they are lost, it stays. It is settled
 *
 * Nothing more is pulled from that datacenter meanwhile. So the flush arrives again if the primary fails, and its
 * successor repeats the scan.
 */
import type { Effect, KeyName } from "../../../effects/effect.ts";
import { EffectList } from "../../../effects/effect_list.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { isClientKey, nameOf } from "../../log/entry_log.ts";
import { isNewer } from "../../log/key_changes.ts";
import { flushOf, withFlush, withStamp } from "../../log/key_times.ts";
import type { Flush } from "../../messages/times_parts.ts";
import { databasesOf, empties, isFlush } from "../../log/merge.ts";
import { VersionVector } from "../../log/version_vector.ts";
import { Applying } from "../base/datastore_link.ts";
import type { SharedReplica } from "../base/shared.ts";
import { MissingEntries } from "./missing_entries.ts";

const SCANNED_AT_ONCE = 1000;
const NOTHING = new VersionVector();

export interface FlushParts {
  /** Logs operations that the datastore has applied. */
  log(operations: readonly Effect[]): void;
  settle(name: string): void;
}

export class LateFlushes {
  /** The flushes whose scan has begun. Changes from before them are skipped. */
  begun: readonly Flush[] = [];
  #done: readonly Flush[] = [];
  readonly #replica: SharedReplica;
  readonly #parts: FlushParts;

  /** Each primary has its own. */
  constructor(replica: SharedReplica, parts: FlushParts) {
    this.#replica = replica;
    this.#parts = parts;
  }

  /** Those of `flushes` that have yet to be applied. */
  due(flushes: readonly Flush[]): readonly Flush[] {
    const { log, node } = this.#replica;
    return node.keys.deletionOf === undefined ? [] : flushes.filter((flush) => !log.has(flush) && !this.#isDone(flush));
  }
  #isDone(flush: Flush): boolean {
    return this.#done.some((done) => done.database === flush.database && !isNewer(flush, done));
  }
  /** The flushes in received entries that are older than a lost entry. */
  lateIn(entries: readonly Entry[]): readonly Flush[] {
    const lostAt = this.#replica.log.archiveBase.timestamp;
    return entries.flatMap((entry) =>
      entry.timestamp < lostAt ? entry.effects.filter(isFlush).map((effect) => flushIn(entry, effect)) : []
    );
  }
  /** Returns a received entry without the flushes that have been applied, and without what it wrote before them. */
  without(entry: Entry): Entry {
    if (this.#done.length === 0 || !entry.effects.some(isFlush)) return entry;
    const isApplied = (effect: Effect) => isFlush(effect) && this.#isDone(flushIn(entry, effect));
    const effects = entry.effects.filter((effect, i, all) =>
      !all.slice(i).some((flush) => isApplied(flush) && (flush === effect || empties(flush, effect.database)))
    );
    return { ...entry, effects, operations: effects };
  }

  /**
   * Scans all keys. `version` describes the entries that the other datacenter has. It stops once `isActive` returns
   * false, and calls `done` if it has finished or the datastore is full.
   */
  apply(flushes: readonly Flush[], version: VersionVector, isActive: () => boolean, done: () => void): void {
    const { datastore, log, node, replicaSet, room } = this.#replica;
    const missing = new MissingEntries(log);
    this.begun = flushes.reduce(withFlush, this.begun);
    const scan = async (cursor: string | undefined) => {
      if (!isActive()) return;
      if (!missing.update(NOTHING, true)) return node.after(0, () => scan(cursor));
      const page = await node.keys.scan(replicaSet.id, cursor, SCANNED_AT_ONCE);
      node.after(0, () => datastore.whenAnswered(() => void (isActive() && remove(page.keys, page.cursor))));
    };
    const remove = (keys: readonly KeyName[], cursor: string | undefined) => {
      missing.update(NOTHING);
      missing.times.update(version);
      const operations = keys.flatMap((key) => this.#operationsOf(key, flushes, missing));
      const applied = (isRefused: boolean) => {
        if (isRefused) return done();
        if (operations.length > 0) this.#parts.log(operations);
        if (cursor !== undefined) return node.after(0, () => scan(cursor));
        this.#done = flushes.reduce(withFlush, this.#done);
        done();
      };
      if (operations.length === 0) applied(false);
      else datastore.apply(EffectList.of(operations), new Applying(applied), room.forDatacenters);
    };
    void scan(undefined);
  }
  #operationsOf(key: KeyName, flushes: readonly Flush[], missing: MissingEntries): readonly Effect[] {
    const { log, node } = this.#replica;
    const name = nameOf(key.database, key.key);
    const [flush, local] = [flushOf(flushes, name), missing.times.of(name)];
    if (!isClientKey(name) || !isNewer(flush, local)) return [];
    const deletion = withStamp(node.keys.deletionOf!(key), flush);
    if (Math.max(local.changedAt, local.bound) <= flush.timestamp) return [deletion];
    this.#parts.settle(name);
    if (Math.max(local.bound, log.archiveBase.timestamp) > flush.timestamp) return [];
    return [deletion, ...missing.changesOf(name, NOTHING, flush.timestamp).map((one) => node.protocol.lateForm(one))];
  }
}

function flushIn({ id, timestamp }: Entry, effect: Effect): Flush {
  return { ...id, timestamp, database: databasesOf(effect)[0] };
}
