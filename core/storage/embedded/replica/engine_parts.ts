/**
 * Sends and receives the large collections of a resync in parts (large/live_copy.ts). The receiver assembles a value in
 * `STAGING_DATABASE`, so neither a client nor a restart ever finds half of it.
 */
import type { Effect, KeyName } from "../../../effects/effect.ts";
import type { LargeValues, PartReader, StagedPart, ValuePart } from "../../../effects/replica_datastore.ts";
import { decodeLatin1, encodeLatin1 } from "../../../lib/bytes.ts";
import { runSlice } from "../../../system/slices.ts";
import type { ReplicaHost } from "../embedded_datastore.ts";
import type { Engine } from "../engine.ts";
import { ChangeKind } from "../file/change_buffer.ts";
import { ChangeReader } from "../file/change_reader.ts";
import { type LiveCopy, startLiveCopy } from "../large/live_copy.ts";
import { isLarge } from "../large/stepped_reader.ts";
import { STAGING_DATABASE } from "../large/value_readers.ts";

/** The size of a part (`FileSystem.unitBytes`). The receiver's clients wait while it is applied. */
const PART_UNITS = 1 / 8;
/** A smaller value is restored in about a tenth of a second. Parts cost more, because they interrupt backups. */
const HUGE_UNITS = 8;

type Host = Pick<ReplicaHost, "engine" | "executor" | "onFailure">;

/** A protocol's form of staged parts. */
export interface StagedCodec {
  effectOf(part: StagedPart): Effect;
  read(effect: Effect): StagedPart | undefined;
}

export class EngineParts implements LargeValues {
  /** Set by a protocol that has collections. */
  codec: StagedCodec | undefined;
  readonly #host: Host;
  readonly #replicaSet: number;
  /** By the name under which a staged value is assembled: its transfer, and the index of its next part. */
  readonly #expected = new Map<string, string>();

  constructor(host: Host, replicaSet: number) {
    this.#host = host;
    this.#replicaSet = replicaSet;
  }

  open(name: KeyName): PartReader | undefined {
    const { engine, onFailure } = this.#host;
    const dataset = engine.dataset(name.database);
    const id = dataset.index.idOf(encodeLatin1(name.key));
    try {
      return id !== 0 && isLarge(dataset, id) ? new CopyReader(engine, name, startLiveCopy(dataset, id)) : undefined;
    } catch (error) {
      return void onFailure(error);
    }
  }

  apply(parts: readonly ValuePart[]): boolean {
    const { engine, onFailure } = this.#host;
    if (engine.lacksMargin(parts.reduce((sum, { bytes }) => sum + bytes.length, 0), Infinity)) return false;
    try {
      return engine.expiry.ignoreDuring(() => parts.every((part) => this.#apply(part)));
    } catch (error) {
      onFailure(error);
      return false;
    }
  }
  #apply({ name: { database, key }, bytes, isLast }: ValuePart): boolean {
    const { engine, executor } = this.#host;
    const [{ keyspace, moves }, staging] = [engine.dataset(database), engine.dataset(STAGING_DATABASE)];
    engine.eviction.makeRoom();
    // The old value is wrong anyway, and the node may have no room for both.
    if (bytes[0] === ChangeKind.Create && keyspace.delete(encodeLatin1(key))) executor.changedAll?.();
    const id = new ChangeReader(engine).addPart(staging, encodeLatin1(`${this.#replicaSet} ${database} ${key}`), bytes);
    if (id !== 0 && isLast) {
      moves.install(staging.keyspace, id, encodeLatin1(key));
      executor.changedAll?.();
    }
    return id !== 0;
  }

  // ---- Values from other datacenters
  isHuge({ database, key }: KeyName): boolean {
    const { engine } = this.#host;
    const id = database < engine.databases ? engine.dataset(database).index.idOf(encodeLatin1(key)) : 0;
    return id !== 0 && isLarge(engine.dataset(database), id, HUGE_UNITS);
  }
  effectOf(part: StagedPart): Effect {
    return this.codec!.effectOf(part);
  }
  hasPartsBefore(effect: Effect): boolean {
    return this.#continues(this.codec!.read(effect)!);
  }
  #continues(part: StagedPart): boolean {
    return part.index === 0 || this.#expected.get(this.#nameOf(part)) === `${part.transfer} ${part.index}`;
  }
  #nameOf({ slot, name: { database, key } }: StagedPart): string {
    return `${this.#replicaSet} from ${slot} ${database} ${key}`;
  }
  /** Applies the effect of a part. Returns false, and deletes the earlier parts, if one is missing or there is no room. */
  stage(part: StagedPart): boolean {
    const [{ engine, executor }, { name: { database, key }, bytes, transfer, index, isLast }] = [this.#host, part];
    const [name, staging] = [this.#nameOf(part), engine.dataset(STAGING_DATABASE)];
    const fits = this.#continues(part) && (isLast || !engine.lacksMargin(bytes.length, Infinity));
    const id = fits ? new ChangeReader(engine).addPart(staging, encodeLatin1(name), bytes) : 0;
    this.#expected.delete(name);
    if (id === 0) staging.keyspace.delete(encodeLatin1(name));
    else if (!isLast) this.#expected.set(name, `${transfer} ${index + 1}`);
    else {
      engine.dataset(database).moves.install(staging.keyspace, id, encodeLatin1(key));
      executor.changedAll?.();
    }
    return id !== 0;
  }

  discard(): void {
    this.#expected.clear();
    discardParts(this.#host.engine, (replicaSet) => replicaSet === this.#replicaSet);
  }
}

/** Deletes the incomplete values that these shards have received. */
export function discardParts({ staging }: Engine, selects: (replicaSet: number) => boolean): void {
  if (staging === undefined) return;
  const { keyspace, listing } = staging;
  listing.scanIds(0, Infinity, (id) => {
    if (selects(parseInt(decodeLatin1(keyspace.records.nameOf(id))))) keyspace.remove(id);
  });
}

class CopyReader implements PartReader {
  hasMore = true;

  constructor(readonly engine: Engine, readonly name: KeyName, readonly copy: LiveCopy) {}

  get isLost(): boolean {
    return this.copy.isLost;
  }
  read(): ValuePart {
    const { engine: { clock, parts: { readers } }, name, copy } = this;
    runSlice(() => (this.hasMore = copy.step()) && copy.byteCount < PART_UNITS * readers.unitBytes, clock);
    return { name, bytes: copy.take(), isLast: false };
  }
  finish(): ValuePart {
    this.copy.finish();
    return { name: this.name, bytes: this.copy.take(), isLast: true };
  }
  close(): void {
    this.copy.close();
  }
}
