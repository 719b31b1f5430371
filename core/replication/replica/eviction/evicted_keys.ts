/**
 * Keeps a datacenter that has evicted keys from building on their absence. It doesn't remember which keys those were,
 * so any missing key may be one. A change that needs such a key's value gets it from another datacenter:
 *
 *     the change is        here                                 then
 *     received             it is left out; the key stays away   a snapshot that includes it arrives
 *     a client's           it creates the key                   a snapshot arrives, unless the key is really new
 *
 * Invariant: a key that exists here has its whole value, or a logged request for it (datacenters/conflicted_keys.ts).
 */
import { isAtNote, isNote } from "../../../effects/conditions.ts";
import {
  type ClientCommand,
  CommandKind,
  type Effect,
  EffectKind,
  isEvicted,
  type KeyName,
} from "../../../effects/effect.ts";
import type { EffectList } from "../../../effects/effect_list.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { isMessage } from "../../../effects/message_effect.ts";
import { nameOf } from "../../log/entry_log.ts";
import { exists } from "../../log/key_names.ts";
import { changesAllKeys, empties, isFlush, namesOf } from "../../log/merge.ts";
import { Reading } from "../base/local_reads.ts";
import type { SharedReplica } from "../base/shared.ts";

export interface LackingReplica extends Pick<SharedReplica, "node" | "datastore" | "replicaSet"> {
  readonly datacenters: { readonly conflicts: { fetch(name: string, value: "missing" | "incomplete"): boolean } };
}

const NO_NAMES: readonly string[] = [];

export class EvictedKeys {
  readonly #replica: LackingReplica;

  constructor(replica: LackingReplica) {
    this.#replica = replica;
  }

  /** A Memcached server evicts silently, so its effects never rely on a key's absence. */
  get isActive(): boolean {
    const { replicaSet, node, datastore } = this.#replica;
    return replicaSet.remote.length > 0 && node.eviction?.hasEvicted === true && !datastore.isCache;
  }
  readonly #mayLack = (key: KeyName): boolean => this.#replica.node.eviction!.mayLack(key);

  /** The keys whose values an effect builds on. Removals and expiry times don't create a key. */
  #neededBy(effect: Effect): readonly KeyName[] {
    const { kind, database, keys, readsOtherKeys } = effect;
    if (kind === EffectKind.Exact || isMessage(effect) || isNote(effect)) return [];
    if (readsOtherKeys) return this.#replica.node.protocol.keysOf(effect).filter(this.#mayLack);
    const creates = kind === EffectKind.Commutative || kind === EffectKind.Add || kind === EffectKind.Other;
    return creates ? keys.map((key) => ({ database, key })).filter(this.#mayLack) : [];
  }

  /**
   * Calls `found` with the names of those keys that exist, or with undefined if the datastore fails. If `isExclusive`,
   * no write runs until then.
   */
  findExisting(keys: readonly KeyName[], isExclusive: boolean, found: (names: Set<string> | undefined) => void): void {
    const { datastore, node } = this.#replica;
    const nameOfKey = ({ database, key }: KeyName) => nameOf(database, key);
    if (datastore.canLookUp || keys.length === 0) {
      return found(new Set(keys.filter((key) => datastore.has(key)).map(nameOfKey)));
    }
    let names: Set<string> | undefined = new Set();
    keys.forEach((key, i) => {
      const isLast = i === keys.length - 1;
      const call = new Reading({
        replied(reply) {
          if (exists(reply)) names?.add(nameOfKey(key));
          if (isLast) found(names);
        },
        failed() {
          names = undefined;
          if (isLast) found(undefined);
        },
      });
      datastore.read(node.keys.existsCommand(key), call, isExclusive && isLast);
    });
  }

  // ---- Clients' writes
  /** To be called just before a command. `found` gets those of its keys that exist, before the command's answer. */
  beforeCommand(command: ClientCommand, found: (names: Set<string> | undefined) => void): void {
    const { node: { eviction }, datastore } = this.#replica;
    if (command.kind === CommandKind.Read || !eviction!.mergesKeys) return;
    // The engine has postponed earlier commands, which may evict the keys.
    if (datastore.canLookUp && datastore.isBusy) return;
    const keys = eviction!.keysOf(command).filter(this.#mayLack);
    if (keys.length > 0) this.findExisting(keys, false, found);
  }
  /** The keys to which a command's effects may have given only a part of their value. It changes `whole`. */
  findIncomplete(effects: EffectList, whole: Set<string> | undefined): readonly string[] {
    let incomplete: string[] | undefined;
    if (!this.#mayLeaveParts(effects)) return NO_NAMES;
    whole ??= new Set();
    for (const effect of effects.decode()) {
      const names = namesOf(effect);
      // A server reports an eviction late. If the key exists by then, a write has created it again.
      const isRecreated = isEvicted(effect) && !this.#replica.node.eviction!.mayBeEvicted(effect);
      if (isRecreated || this.#neededBy(effect).some(({ database, key }) => !whole.has(nameOf(database, key)))) {
        (incomplete ??= []).push(...names);
      } else if (isEvicted(effect)) whole.delete(names[0]!);
      else if (effect.kind === EffectKind.Overwrite) { for (const name of names) whole.add(name); }
    }
    return incomplete ?? NO_NAMES;
  }
  /** False for most commands of a cache, whose effects then needn't be decoded. */
  #mayLeaveParts(effects: EffectList): boolean {
    const { node: { eviction }, datastore } = this.#replica;
    for (effects.rewind(); effects.next();) {
      if (isAtNote(effects)) continue;
      if (effects.kind === EffectKind.Exact) {
        if (effects.hasElements && datastore.deletesExpired) return true;
      } else if ((effects.kind !== EffectKind.Overwrite || effects.readsOtherKeys) && eviction!.mergesKeys) return true;
    }
    return false;
  }
  /** To be called when the command is logged. */
  complete(names: readonly string[]): void {
    for (const name of names) this.#replica.datacenters.conflicts.fetch(name, "incomplete");
  }

  // ---- Received entries
  /** The keys that must exist for the entries to be applied as they are. */
  neededBy(entries: readonly Entry[]): readonly KeyName[] {
    const keys = entries.flatMap(({ effects }) => effects.flatMap((effect) => this.#neededBy(effect)));
    return [...new Map(keys.map((key) => [nameOf(key.database, key.key), key])).values()];
  }
  /**
   * Replaces each operation that needs a missing value with the deletion of its keys, whose names it returns. `whole`
   * has those keys of `neededBy` that exist, and is changed.
   */
  withoutMissing(merged: readonly Entry[], whole: Set<string>): { entries: readonly Entry[]; missing: Set<string> } {
    const { deletionOf } = this.#replica.node.keys;
    const missing = new Set<string>();
    let flushes: Effect[] = [];
    const isWhole = ({ database, key }: KeyName) =>
      whole.has(nameOf(database, key)) ||
      (!missing.has(nameOf(database, key)) && flushes.some((flush) => empties(flush, database)));
    const leaveOut = ({ database, keys }: Effect) =>
      keys.map((key) => {
        whole.delete(nameOf(database, key));
        missing.add(nameOf(database, key));
        return deletionOf!({ database, key });
      });
    const entries = merged.map((entry) => {
      let leftOut: Effect | undefined;
      const operations = entry.operations.flatMap((operation) => {
        // MOVE and COPY list their key in the other database with the next effect.
        const isSecondHalf = leftOut?.readsOtherKeys === true && leftOut.database !== operation.database &&
          operation.keys.length > 0 && !isMessage(operation);
        leftOut = isSecondHalf || !this.#neededBy(operation).every(isWhole) ? operation : undefined;
        if (leftOut !== undefined) return leaveOut(operation);
        if (isFlush(operation)) flushes.push(operation);
        else if (changesAllKeys(operation)) {
          // SWAPDB gives the names to other keys.
          whole.clear();
          flushes = [];
        } else if (operation.kind === EffectKind.Overwrite) { for (const name of namesOf(operation)) whole.add(name); }
        return operation;
      });
      const isSame = operations.length === entry.operations.length &&
        operations.every((operation, i) => operation === entry.operations[i]);
      return isSame ? entry : { ...entry, operations };
    });
    return { entries, missing: missing.difference(whole) };
  }
  /** To be called when the entries are logged. */
  fetch(missing: Iterable<string>): void {
    for (const name of missing) this.#replica.datacenters.conflicts.fetch(name, "missing");
  }
}
