/**
 * Keys that a Redis server may have deleted on its own, by expiry or eviction.
 *
 * The server reports them over a separate connection. So a report can come before or after the reply to the command
 * that found the key expired, and the key may have been written again. A report therefore only triggers a query, whose
 * reply is ordered with the other commands, and so has a position in the replication log.
 *
 *     server      k expires    INCR k    EXISTS k: yes    its value
 *     log                      INCR k                     SET k 1      a follower may have added to the old value
 *
 * On the primary, the current state of the key is logged: its deletion, or its value. On a follower it shows whether
 * the key may have diverged from the log (deleted_keys.ts).
 */
import { type ByteRange, decodeLatin1 } from "../../../core/lib/bytes.ts";
import { asExpired, type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import type { ExpiringKey } from "../../../core/effects/locks.ts";
import type { Reply } from "../../../core/pipeline/reply.ts";
import { type DeletedKey, DeletedKeys, nameOf } from "./deleted_keys.ts";
import { DerivedKeys } from "../../../core/effects/derived_keys.ts";
import { type KeyRange, LATE_MS } from "../../../core/effects/replica_datastore.ts";
import type { RecentOverwrites } from "./recent_overwrites.ts";

export interface ReportedKeysParts {
  /**
   * Asks the server how many of the keys exist, which are in the same database. The answer comes in the order of the
   * replies to all commands. It is undefined if the server doesn't answer.
   */
  countKeys(keys: readonly KeyName[], counted: (count: number | undefined) => void): void;
  /** Like `countKeys`, but asks for effects that give each of the keys the value that it has, or delete it. */
  copyValues(keys: readonly KeyName[], copied: (values: readonly Effect[] | undefined) => void): void;
  deletionOf(key: KeyName): Effect;
  readonly isHomeOf?: KeyRange["isHomeOf"];
  readonly evictionOf?: KeyRange["evictionOf"];
  /** When a key expires after an effect that overwrites it: Unix ms, Infinity for never, 0 if unknown. */
  expiryOf(effect: ByteRange): number;
  /** All keys that an effect reads or changes. */
  keysOf(effect: Effect): readonly KeyName[];
  /** True if the current effect can have another outcome here than on the primary. */
  mayMiss?(effects: EffectList): boolean;
  /** Returns the keys that the effects should have changed but didn't, according to the server's reply. */
  findMissed(effects: EffectList, reply: Reply): readonly KeyName[];
  /** Called when there are changes to log, and possibly no client command to log them with. */
  onChanges(): void;
  /** Called when `wrongKeys` has changed. */
  onWrong(): void;
  now(): number;
  wall(): number;
  /** Called for each sent effect that sets an expiry time, with `effects` positioned at that effect. */
  onTime?(effects: EffectList, expiresAt?: number): void;
  /** Called for each sent effect, with `effects` positioned at it. */
  onEffect?(effects: EffectList): void;
  readonly overwrites: RecentOverwrites;
}

/** Maximum number of reported keys that wait to be checked. Additional reports are dropped. */
const REPORTED_MAX = 250_000;
const ASKED_MAX = 4_000;
/** Keys whose values are copied at once. */
const COPIED_MAX = 16;

export class ReportedKeys {
  /** The number of reports that were dropped. */
  droppedCount = 0;
  readonly #parts: ReportedKeysParts;
  readonly #reported = new Map<string, DeletedKey>();
  /** The keys of the query in flight. */
  readonly #asked = new Map<string, DeletedKey>();
  /** The keys in `#asked` that effects have changed since the query was sent. */
  readonly #changed = new Set<string>();
  /** The current batch size for queries. It shrinks while some of the keys exist. */
  #askedMax = ASKED_MAX;
  readonly #derived: DerivedKeys;

  #isPrimary = false;
  /** On the primary: the states of keys that aren't logged yet. */
  readonly #unlogged = new Map<string, { readonly key: DeletedKey; readonly effect: Effect }>();
  /** On a follower: the keys that are missing or wrong. */
  readonly #deleted: DeletedKeys;
  #evicted: KeyName[] = [];
  /** The last effects that were sent, if they change expiry times or may fail. */
  readonly #sent = new EffectList();
  /** The expiry time of the keys that the current effect overwrites. */
  #expiresAt = 0;
  /** The keys that the last effects replace with values that are about to expire, or have expired. */
  readonly #expiring: ExpiringKey[] = [];

  constructor(parts: ReportedKeysParts) {
    this.#parts = parts;
    this.#derived = new DerivedKeys((effect) => parts.keysOf(effect), () => parts.now(), LATE_MS);
    this.#deleted = new DeletedKeys({ ...parts, keysReadBy: parts.keysOf });
  }

  // ---- Reports, and the answers to them
  add(key: DeletedKey): void {
    this.#add(key);
    this.#ask();
  }
  #add(key: DeletedKey): void {
    if (this.#reported.size < REPORTED_MAX) this.#reported.set(nameOf(key), key);
    else this.droppedCount++;
  }
  /** Forgets all reports, because the replica's keys are being deleted. */
  clear(): void {
    for (const keys of [this.#reported, this.#unlogged, this.#deleted]) keys.clear();
    for (const name of this.#asked.keys()) this.#changed.add(name);
  }

  #ask(): void {
    if (this.#asked.size > 0 || this.#unlogged.size > 0 || this.#reported.size === 0) return;
    let database = -1;
    for (const [name, key] of this.#reported) {
      if (database === -1) ({ database } = key);
      if (key.database !== database) continue;
      this.#reported.delete(name);
      this.#asked.set(name, key);
      if (this.#asked.size === this.#askedMax) break;
    }
    this.#parts.countKeys([...this.#asked.values()], (count) => this.#counted(count));
  }
  #counted(count: number | undefined): void {
    const { size } = this.#asked;
    if (count === undefined) return this.#putBack();
    const isUnclear = count > 0 && (this.#isPrimary ? size > COPIED_MAX : count < size);
    this.#askedMax = isUnclear ? Math.ceil(size / 8) : Math.min(ASKED_MAX, 2 * this.#askedMax);
    if (isUnclear) {
      this.#putBack();
      return this.#ask();
    }
    this.#addDerived();
    if (this.#isPrimary && count > 0) return this.#copy();
    for (const key of this.#asked.values()) {
      if (this.#isPrimary) this.#log(key, this.#parts.deletionOf(key), true);
      else this.#compare(key, count > 0);
    }
    this.#answered();
  }
  #copy(): void {
    const keys = [...this.#asked.values()];
    this.#parts.copyValues(keys, (values) => {
      if (values === undefined) return this.#putBack();
      // Commands have run since the keys were counted.
      this.#addDerived();
      keys.forEach((key, i) => this.#log(key, values[i]!));
      this.#answered();
    });
  }
  /** Requeues the keys of the current query. */
  #putBack(): void {
    for (const key of this.#asked.values()) this.#add(key);
    this.#asked.clear();
    this.#changed.clear();
  }
  #answered(): void {
    this.#asked.clear();
    this.#changed.clear();
    if (this.#unlogged.size > 0) this.#parts.onChanges();
    else this.#ask();
  }
  /** Also marks keys that were derived from the queried keys, which may already have expired at that time. */
  #addDerived(): void {
    for (const source of this.#asked.values()) {
      for (const key of this.#derived.take(source)) {
        if (this.#isPrimary) this.#add({ ...key, isEvicted: false });
        else this.#deleted.addWrong(key);
      }
    }
  }

  // ---- On the primary
  /** To be called before each command of a client. */
  lead(): void {
    if (!this.#isPrimary) this.#setPrimary(true);
  }
  /** To be called when this replica has joined a primary, before it gets effects. */
  follow(): void {
    if (this.#isPrimary) this.#setPrimary(false);
  }
  #setPrimary(isPrimary: boolean): void {
    this.#isPrimary = isPrimary;
    for (const { key } of this.#unlogged.values()) this.#add(key);
    for (const key of [...this.#deleted.missing, ...this.#deleted.takeWrong(0)]) {
      this.#add({ isEvicted: false, ...key });
    }
    this.#unlogged.clear();
    this.#deleted.clear();
    this.#ask();
  }
  #log(key: DeletedKey, effect: Effect, isMissing = false): void {
    const name = nameOf(key);
    // A newer write to the key is already logged, so its state must be queried again.
    if (this.#changed.has(name)) return this.#add(key);
    // In other datacenters the key expires, too. If it was written there since, that write takes precedence.
    let own: Effect = { ...effect, kind: EffectKind.Exact };
    if (key.isEvicted) own = this.#parts.evictionOf?.(effect) ?? effect;
    // The embedded engine keeps its copy until the home's deletion arrives.
    else if (isMissing && this.#parts.isHomeOf?.(key)) own = asExpired(effect);
    this.#unlogged.set(name, { key, effect: own });
  }
  get hasUnlogged(): boolean {
    return this.#unlogged.size > 0;
  }
  /** Adds the unlogged key states, which must precede the effects of the command that was just answered. */
  takeUnlogged(effects: EffectList): void {
    for (const { effect } of this.#unlogged.values()) effects.add(effect);
    this.#unlogged.clear();
    this.#ask();
  }
  /** A key whose state will be logged with the next command. */
  get unlogged(): KeyName | undefined {
    this.#ask();
    for (const { key } of this.#unlogged.values()) return key;
    for (const key of this.#deleted.missing) return key;
    // A primary that has only applied the writes of other datacenters counts as a follower until its first command.
    return this.#deleted.wrong[0];
  }
  /** Records which keys a command's logged effects derive from other keys. */
  noteDerived(effects: readonly Effect[]): void {
    this.#derived.add(effects);
  }

  // ---- On a follower
  /** Decides whether a reported key is missing or wrong. `exists`: it was written again after its deletion. */
  #compare(key: DeletedKey, exists: boolean): void {
    const wasChanged = this.#changed.has(nameOf(key));
    const isRight = this.#parts.overwrites.has(key);
    if (exists || wasChanged) return isRight ? undefined : this.#deleted.addWrong(key);
    if (key.isEvicted) this.#evicted.push(key);
    // If the log has just deleted it, nothing is left to do.
    if (!isRight || key.isEvicted) this.#deleted.addMissing(key);
  }
  /** Returns and clears the evicted keys that still exist according to the replication log. */
  takeEvicted(): readonly KeyName[] {
    const evicted = this.#evicted;
    if (evicted.length === 0) return evicted;
    this.#evicted = [];
    return evicted.filter((key) => this.#deleted.isMissing(key));
  }
  /** Returns and clears the keys that need the primary's value, once the oldest has been wrong for `ageMs`. */
  takeWrong(ageMs: number): readonly KeyName[] {
    this.#ask();
    return this.#deleted.takeWrong(ageMs);
  }

  /** The keys that `takeWrong` will return. */
  get wrongKeys(): readonly KeyName[] {
    return this.#deleted.wrong;
  }

  // ---- Effects of the log
  /** Called when effects are sent to the server. */
  sent(effects: EffectList): void {
    const { overwrites } = this.#parts;
    let mayMiss = false;
    let derivesKeys = false;
    const soon = overwrites.begin();
    this.#expiring.length = 0;
    effects.rewind();
    while (effects.next()) {
      this.#parts.onEffect?.(effects);
      if (this.#parts.mayMiss?.(effects)) mayMiss ||= !this.#isPrimary;
      if (effects.readsOtherKeys) derivesKeys = true;
      else if (effects.kind === EffectKind.Overwrite || effects.kind === EffectKind.Exact) {
        this.#expiresAt = this.#parts.expiryOf(effects);
        effects.forEachKey(this.#addOverwrite);
        if (this.#expiresAt < Infinity) this.#parts.onTime?.(effects, this.#expiresAt);
        if (this.#expiresAt > 0 && this.#expiresAt < soon) effects.forEachKey(this.#addExpiring);
      } else if (effects.kind === EffectKind.Expiry) {
        mayMiss = true;
        this.#parts.onTime?.(effects);
        // The key may expire soon.
        this.#expiresAt = 0;
        effects.forEachKey(this.#addOverwrite);
      }
    }
    if (mayMiss) this.#sent.store(effects);
    else if (!this.#sent.isEmpty) this.#sent.clear();
    if (this.#asked.size + this.#unlogged.size > 0) this.#noteChanges(effects);
    if (!this.#isPrimary) this.#deleted.sent(effects);
    if (derivesKeys) this.#derived.add(effects.decode());
  }
  readonly #addOverwrite = (database: number, bytes: Uint8Array, start: number, end: number): void =>
    this.#parts.overwrites.add(database, bytes, start, end, this.#expiresAt);
  readonly #addExpiring = (database: number, bytes: Uint8Array, start: number, end: number): void =>
    void this.#expiring.push({ database, key: decodeLatin1(bytes, start, end), expiresAt: this.#expiresAt });
  #noteChanges(effects: EffectList): void {
    effects.rewind();
    while (effects.next()) effects.forEachKey(this.#noteChange);
  }
  readonly #noteChange = (database: number, bytes: Uint8Array, start: number, end: number): void => {
    const name = nameOf({ database, key: decodeLatin1(bytes, start, end) });
    if (this.#asked.has(name)) this.#changed.add(name);
    const unlogged = this.#unlogged.get(name);
    if (unlogged === undefined) return;
    this.#unlogged.delete(name);
    this.#add(unlogged.key);
  };
  refused(): void {
    this.#deleted.refused();
  }
  /** Called with the server's reply to the last effects. */
  applied(reply: Reply): void {
    // A server sends no event when it drops a value whose expiry time has already passed.
    for (const { database, key, expiresAt } of this.#expiring) {
      if (expiresAt <= this.#parts.wall()) this.add({ database, key, isEvicted: false });
    }
    if (this.#sent.isEmpty) return;
    for (const key of this.#parts.findMissed(this.#sent, reply)) {
      // On the primary, another datacenter has renewed a key that has expired here.
      if (this.#isPrimary) this.add({ ...key, isEvicted: false });
      else this.#deleted.addWrong(key);
    }
    this.#sent.clear();
  }
}
