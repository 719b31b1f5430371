/**
 * Snapshots of collections that would block a node if they were read or stored at once. The sender logs the value in
 * parts, which include the changes that it gets meanwhile. Each replica of the other datacenters assembles them aside,
 * and the snapshot's value is only the last part, which replaces the key:
 *
 *     sender      part  part  RPUSH  part  snapshot
 *     receiver    part  part  RPUSH  part  snapshot  last part, further changes
 *
 * A resync sends such parts with its values (datacenter_resync.ts). A follower that has missed a part fetches the key
 * from its primary. Both sides need the embedded engine.
 */
import { type Effect, EffectKind, type KeyName, STAGED } from "../../../effects/effect.ts";
import { EffectList } from "../../../effects/effect_list.ts";
import { LOCKS_DATABASE } from "../../../effects/locks.ts";
import type { PartReader, StagedPart, ValuePart } from "../../../effects/replica_datastore.ts";
import { NO_BYTES } from "../../../lib/bytes.ts";
import { nameOf, toKeyName } from "../../log/entry_log.ts";
import { Applying } from "../base/datastore_link.ts";
import type { SharedReplica } from "../base/shared.ts";
import { partElements, partIndexOf } from "../../log/ranks.ts";

/** A receiver is slower than the sender, and applies all parts that have arrived before it serves its clients. */
const IN_FLIGHT_BYTES = 2 ** 20;
/** The wait for room on the link, in ms. */
const ROOM_MS = 10;
/** If no part has arrived for this long, the value is requested again. After the second time, its parts are deleted. */
const SILENT_MS = 3000;
const ABANDONED_MS = 60_000;

/** The slot of a datacenter's snapshots is its number. That of its resyncs is this much higher. */
export const RESYNC_SLOTS = 1000;

interface Owner {
  /** True if the snapshots that no datacenter has acknowledged are smaller than this. */
  hasRoom(bytesMax: number): boolean;
  /** Logs a part for the other datacenters, or operations that the datastore has applied. */
  log(effects: readonly Effect[], operations: readonly Effect[]): void;
  /** Gets the last part and the size of all, or undefined if the key was replaced meanwhile. */
  onRead(name: string, value: Effect | undefined, bytes: number): void;
}

export class LargeSnapshots {
  /** False once a follower has joined that can't assemble parts. */
  mayReceive = true;
  readonly #replica: SharedReplica;
  readonly #owner: Owner;
  #outgoing: { readonly name: string; readonly reader: PartReader<StagedPart> } | undefined;
  /** By slot and key: the values whose first part this primary has passed on. */
  readonly #incoming = new Map<string, { readonly name: string; readonly slot: number; heardAt: number }>();

  constructor(replica: SharedReplica, owner: Owner) {
    this.#replica = replica;
    this.#owner = owner;
  }
  /** Called when this replica becomes the primary. Its followers discard their parts when they join. */
  begin(): void {
    this.#outgoing?.reader.close();
    this.#outgoing = undefined;
    this.#incoming.clear();
    this.#replica.datastore.largeValues?.discard();
  }
  get takesParts(): boolean {
    return this.mayReceive && this.#replica.datastore.largeValues !== undefined;
  }
  /** True while the key's value is on its way, in either direction. */
  has(name: string): boolean {
    const since = this.#replica.node.now - SILENT_MS;
    return this.#outgoing?.name === name ||
      this.#incoming.values().some((other) => other.name === name && other.heardAt > since);
  }

  // ---- Sending
  isLarge(name: string): boolean {
    const { datastore, node } = this.#replica;
    return node.mayStageSnapshots && datastore.largeValues?.isHuge(toKeyName(name)) === true;
  }
  /** Returns a reader whose parts are numbered; undefined if the key no longer has a large value. */
  open(key: KeyName, slot: number): PartReader<StagedPart> | undefined {
    const { datastore, log } = this.#replica;
    const reader = datastore.largeValues!.open(key);
    const transfer = `${log.epoch.epoch}:${log.end}`;
    let index = 0;
    const staged = (part: ValuePart) => ({ ...part, slot, transfer, index: part.bytes.length > 0 ? index++ : index });
    return reader && {
      get isLost() {
        return reader.isLost;
      },
      get hasMore() {
        return reader.hasMore;
      },
      read: () => staged(reader.read()),
      finish: () => staged(reader.finish()),
      close: () => reader.close(),
    };
  }
  /** The last part is the key's value. In the database of the transactions' records, the others change no key. */
  effectOf(part: StagedPart): Effect {
    const effect = this.#replica.datastore.largeValues!.effectOf(part);
    if (part.isLast) return { ...effect, elements: [STAGED] };
    const keys = [nameOf(part.name.database, part.name.key)];
    return { ...effect, kind: EffectKind.Exact, database: LOCKS_DATABASE, keys, elements: partElements(part.index) };
  }
  /** Begins to send a value that `isLarge`, unless another one is being sent. */
  send(name: string): void {
    const reader = this.#outgoing ? undefined : this.open(toKeyName(name), this.#replica.replicaSet.datacenter);
    if (reader === undefined) return;
    this.#outgoing = { name, reader };
    this.#continue(0, 0);
  }
  #continue(bytes: number, ms: number): void {
    const [{ datastore, node }, outgoing] = [this.#replica, this.#outgoing!];
    const { name, reader } = outgoing;
    const end = (value?: Effect) => {
      reader.close();
      this.#outgoing = undefined;
      this.#owner.onRead(name, value, bytes);
    };
    const step = () => {
      if (this.#outgoing !== outgoing) return;
      if (!this.#replica.isPrimary || reader.isLost) return end();
      if (!reader.hasMore) return end(this.effectOf(reader.finish()));
      if (!this.#owner.hasRoom(IN_FLIGHT_BYTES)) return this.#continue(bytes, ROOM_MS);
      const part = reader.read();
      if (part.bytes.length > 0) this.#owner.log([this.effectOf(part)], []);
      this.#continue(bytes + part.bytes.length, 1);
    };
    node.after(ms, () => datastore.whenAnswered(step, () => void (this.#outgoing === outgoing && end())));
  }

  // ---- Receiving
  /** Returns the operations for a part. */
  receive(part: Effect, slot: number): readonly Effect[] {
    const [name, heardAt] = [part.keys[0]!, this.#replica.node.now];
    if (!this.takesParts || !(partIndexOf(part) === 0 || this.#incoming.has(`${slot} ${name}`))) return [];
    this.#incoming.set(`${slot} ${name}`, { name, slot, heardAt });
    return [part];
  }
  /** Keeps the incomplete values of a resync, which holds back the last parts of busy keys until its end. */
  keep(slot: number): void {
    for (const incoming of this.#incoming.values()) {
      if (incoming.slot === slot && incoming.heardAt > -Infinity) incoming.heardAt = this.#replica.node.now;
    }
  }
  /** Stops waiting for a value, because its last part is being judged. Returns true if all its other parts are here. */
  take(name: string, slot: number, last: Effect): boolean {
    const incoming = this.#incoming.get(`${slot} ${name}`);
    if (incoming !== undefined) incoming.heardAt = -Infinity;
    return incoming !== undefined && this.takesParts && this.#replica.datastore.largeValues!.hasPartsBefore(last);
  }
  /** Called every heartbeat interval on the primary. Deletes the parts that are left over. */
  tick(): void {
    const { datastore, node } = this.#replica;
    for (const [key, incoming] of this.#incoming) {
      const { name, slot } = incoming;
      const isAbandoned = () => this.#incoming.get(key) === incoming && node.now - incoming.heardAt > ABANDONED_MS;
      if (!isAbandoned()) continue;
      const part = { name: toKeyName(name), slot, transfer: "", index: 1, isLast: false, bytes: NO_BYTES };
      const operations = [this.effectOf(part)];
      const applied = (isRefused: boolean) => void (isRefused || this.#owner.log([], operations));
      datastore.whenAnswered(() => {
        if (!this.#replica.isPrimary || !isAbandoned()) return;
        this.#incoming.delete(key);
        datastore.apply(EffectList.of(operations), new Applying(applied));
      });
    }
  }
}
