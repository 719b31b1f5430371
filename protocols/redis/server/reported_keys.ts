/**
 * Keys that a Redis server may have deleted by itself, because they had expired or it needed memory.
 *
 * The server reports them over a connection of its own. So a report can come before or after the reply to the command
 * that found the key expired, and the key may have been written again. It is only a reason to ask: the answer has a
 * place between the replies to other commands, and thereby in the log.
 *
 *     server      k expires    INCR k    EXISTS k: yes    its value
 *     log                      INCR k                     SET k 1      a follower may have added to the old value
 *
 * On the primary, the current state of the key is logged: its deletion, or its value. On a follower it shows whether
 * the key can differ from that of the log (deleted_keys.ts).
 */
import { type ByteRange, decodeLatin1 } from "../../../core/lib/bytes.ts";
import { type Effect, EffectKind, type KeyName } from "../../../core/effects/effect.ts";
import { EffectList } from "../../../core/effects/effect_list.ts";
import type { ExpiringKey } from "../../../core/effects/locks.ts";
import type { Reply } from "../../../core/reply.ts";
import { type DeletedKey, DeletedKeys, nameOf } from "./deleted_keys.ts";
import { DerivedKeys } from "../../../core/effects/derived_keys.ts";
import { LATE_MS } from "../../../core/effects/replica_datastore.ts";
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
  /** See DeletedKeysParts. */
  expiryOf(effect: ByteRange): number;
  /** All keys that an effect reads or changes. */
  keysOf(effect: Effect): readonly KeyName[];
  /** See RedisReplicaCodec. */
  runsScript?(effect: ByteRange): boolean;
  /** See RedisReplicaCodec. */
  findMissed(effects: EffectList, reply: Reply): readonly KeyName[];
  /** There is something to log, and perhaps no command with which it will be logged. */
  onChanges(): void;
  /** `wrongKeys` has changed. */
  onWrong(): void;
  now(): number;
  wall(): number;
  /** Gets each sent effect that sets an expiry time. It is the current one of the list. */
  onTime?(effects: EffectList, expiresAt?: number): void;
  readonly overwrites: RecentOverwrites;
}

/** Keys that wait to be asked for. Further ones are dropped. */
const REPORTED_MAX = 250_000;
const ASKED_MAX = 4_000;
/** Keys whose values are copied at once. */
const COPIED_MAX = 16;

export class ReportedKeys {
  /** Reports that were dropped. */
  droppedCount = 0;
  readonly #parts: ReportedKeysParts;
  readonly #reported = new Map<string, DeletedKey>();
  /** The server was asked for them. */
  readonly #asked = new Map<string, DeletedKey>();
  /** Those of them that effects have changed since. */
  readonly #changed = new Set<string>();
  /** Lower while some of the keys exist. */
  #askedMax = ASKED_MAX;
  readonly #derived: DerivedKeys;

  #isPrimary = false;
  /** On the primary: the states of keys that aren't logged yet. */
  readonly #unlogged = new Map<string, { readonly key: DeletedKey; readonly effect: Effect }>();
  /** On a follower. */
  readonly #deleted: DeletedKeys;
  #evicted: KeyName[] = [];
  /** The last effects that were sent, if they change expiry times or run scripts. */
  readonly #sent = new EffectList();
  /** When the keys expire that the current effect replaces. */
  #expiresAt = 0;
  /** The keys that the last effects replace with values that are about to expire, or have. */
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
  /** The server has no keys any more. */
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
      if (this.#isPrimary) this.#log(key, this.#parts.deletionOf(key));
      else this.#compare(key, count > 0);
    }
    this.#answered();
  }
  #copy(): void {
    const keys = [...this.#asked.values()];
    this.#parts.copyValues(keys, (values) => {
      if (values === undefined) return this.#putBack();
      keys.forEach((key, i) => this.#log(key, values[i]!));
      this.#answered();
    });
  }
  /** Asks again later. */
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
  /** Keys that were derived from these, which may have expired before that. */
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
  #log(key: DeletedKey, effect: Effect): void {
    const name = nameOf(key);
    // The log already has what was written since. So the state belongs behind that.
    if (this.#changed.has(name)) return this.#add(key);
    // In other datacenters the key expires, too. If it was written there since, that write takes precedence.
    const own = key.isEvicted ? effect : { ...effect, kind: EffectKind.Exact };
    this.#unlogged.set(name, { key, effect: own });
  }
  get hasUnlogged(): boolean {
    return this.#unlogged.size > 0;
  }
  /** Adds what the log must have in front of the effects of the command that the server has answered last. */
  takeUnlogged(effects: EffectList): void {
    for (const { effect } of this.#unlogged.values()) effects.add(effect);
    this.#unlogged.clear();
    this.#ask();
  }
  /** A key whose state gets into the log with the next command. */
  get unlogged(): KeyName | undefined {
    this.#ask();
    for (const { key } of this.#unlogged.values()) return key;
    for (const key of this.#deleted.missing) return key;
    // A primary that has only applied the writes of other datacenters counts as a follower until its first command.
    return this.#deleted.wrong[0];
  }
  /** The log has these effects of a command, some of which read several keys. */
  noteDerived(effects: readonly Effect[]): void {
    this.#derived.add(effects);
  }

  // ---- On a follower
  /** `exists`: after the server has deleted it, it was written again. */
  #compare(key: DeletedKey, exists: boolean): void {
    const wasChanged = this.#changed.has(nameOf(key));
    const isRight = this.#parts.overwrites.has(key);
    if (exists || wasChanged) return isRight ? undefined : this.#deleted.addWrong(key);
    if (key.isEvicted) this.#evicted.push(key);
    // If the log has just deleted it, nothing is left to do.
    if (!isRight || key.isEvicted) this.#deleted.addMissing(key);
  }
  /** Returns keys once that the server has evicted, and that the log still has. */
  takeEvicted(): readonly KeyName[] {
    const evicted = this.#evicted;
    if (evicted.length === 0) return evicted;
    this.#evicted = [];
    return evicted.filter((key) => this.#deleted.isMissing(key));
  }
  /** See `ReplicaDatastore.takeWrongKeys`. */
  takeWrong(ageMs: number): readonly KeyName[] {
    this.#ask();
    return this.#deleted.takeWrong(ageMs);
  }

  /** Those that `takeWrong` will return. */
  get wrongKeys(): readonly KeyName[] {
    return this.#deleted.wrong;
  }

  // ---- Effects of the log
  /** They are sent to the server. */
  sent(effects: EffectList): void {
    const { overwrites } = this.#parts;
    let mayMiss = false;
    let derivesKeys = false;
    const soon = overwrites.begin();
    this.#expiring.length = 0;
    effects.rewind();
    while (effects.next()) {
      if (effects.kind === EffectKind.Other && this.#parts.runsScript?.(effects)) mayMiss ||= !this.#isPrimary;
      if (effects.readsOtherKeys) derivesKeys = true;
      else if (effects.kind === EffectKind.Overwrite || effects.kind === EffectKind.Exact) {
        this.#expiresAt = this.#parts.expiryOf(effects);
        effects.forEachKey(this.#addOverwrite);
        if (this.#expiresAt < Infinity) this.#parts.onTime?.(effects, this.#expiresAt);
        if (this.#expiresAt > 0 && this.#expiresAt < soon) effects.forEachKey(this.#addExpiring);
      } else if (effects.kind === EffectKind.Expiry) {
        mayMiss = true;
        this.#parts.onTime?.(effects);
        // It may expire soon.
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
  /** The server has applied them, with this reply. */
  applied(reply: Reply): void {
    // A server drops a value whose time has passed without a report.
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
