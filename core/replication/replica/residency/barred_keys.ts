/**
 * Takes the keys that a datacenter may not store out of entries and values (docs/internals/residency.md). The sender
 * does so, and the receiver again, because it may learn of a rule while they are on their way.
 */
import { failsOver, groupOf, tagOf } from "../../../contracts/failover.ts";
import type { Residency } from "../../../contracts/residency.ts";
import { type Effect, EffectKind, isAlone, type KeyName, keysIn } from "../../../effects/effect.ts";
import { LOCKS_DATABASE, tagIn } from "../../../effects/locks.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { isPseudo, isSharedMessage } from "../../../effects/message_effect.ts";
import { decodeLatin1, NO_BYTES } from "../../../lib/bytes.ts";
import { reminderOf } from "../../log/ranks.ts";
import { DROPPED_BYTES } from "../primary/kept_replies.ts";

/** An entry with more barred keys loses all its keyspace events, because each would be searched for each key. */
const SEARCHED_KEYS_MAX = 256;

export interface BarredParts {
  /** The keys that an effect with `readsOtherKeys` reads. */
  keysOf(effect: Effect): readonly KeyName[];
  /** A command on the key that changes nothing. */
  idleOn(key: KeyName): Uint8Array;
}

export interface Allowed {
  readonly effects: readonly Effect[];
  /** The keys whose changes are missing too, because they may depend on a barred key. */
  readonly derived: readonly KeyName[];
}

export class BarredKeys {
  readonly #residency: Residency;
  readonly #datacenter: string;
  readonly #parts: BarredParts;
  /** The tags of the transactions that this datacenter may have to finish. */
  readonly #tags: ReadonlySet<string | undefined>;

  constructor(residency: Residency, datacenter: string, parts: BarredParts) {
    this.#residency = residency;
    this.#datacenter = datacenter;
    this.#parts = parts;
    this.#tags = new Set(
      residency.table.rules.filter((rule) => failsOver(rule) && groupOf(rule).includes(datacenter)).map(tagOf),
    );
  }

  /** The record of a transaction has its commands. */
  readonly has = (key: KeyName): boolean =>
    key.database === LOCKS_DATABASE
      ? !this.#tags.has(tagIn(key.key))
      : this.#residency.of(key, this.#datacenter) === "barred";

  /** Returns the same list if it has nothing to leave out. */
  allowedOf(all: readonly Effect[]): Allowed {
    const barredIn = (effect: Effect) =>
      isPseudo(effect) ? [] : [...keysIn(effect), ...effect.readsOtherKeys ? this.#parts.keysOf(effect) : []]
        .filter(this.has);
    const barred = all.map(barredIn);
    const names = [...new Set(barred.flat().map(({ key }) => key))];
    if (names.length === 0) return { effects: all, derived: [] };
    const namesKey = ({ bytes }: Effect) => {
      const text = decodeLatin1(bytes);
      return names.length > SEARCHED_KEYS_MAX || names.some((name) => text.includes(name));
    };
    const isMessage = (effect: Effect) => isPseudo(effect) && effect.kind === EffectKind.Exact;
    const effects = all.filter((effect, i) => barred[i]!.length === 0 && !(isMessage(effect) && namesKey(effect)));
    // MOVE and COPY have an effect for each database, and only both together say what has happened.
    const isJoint = (effect: Effect) => !isAlone(effect) && effect.keys.length > 0;
    const derives = all.some((effect, i) => isJoint(effect) && barred[i]!.length > 0);
    const derived = derives ? all.filter(isJoint).flatMap(keysIn).filter((key) => !this.has(key)) : [];
    return { effects: derived.length > 0 ? effects.filter((effect) => !isJoint(effect)) : effects, derived };
  }

  /** Returns an entry of another datacenter as this one may have it. */
  withoutBarred(entry: Entry): Entry {
    const allowed = this.allowedOf(entry.effects);
    const effects = allowed.derived.length > 0 ? this.#asRequests(allowed) : allowed.effects;
    const isWhole = effects === entry.effects;
    const reply = isWhole && this.#failsOverHere(effects) ? entry.reply : entry.request ? DROPPED_BYTES : NO_BYTES;
    return { ...entry, effects, operations: effects, reply };
  }
  /** Only a successor needs the reply, for a retry. That of any other request may have a barred value. */
  #failsOverHere(effects: readonly Effect[]): boolean {
    return effects.flatMap((effect) => isPseudo(effect) ? [] : keysIn(effect)).some((key) => {
      const rule = this.#residency.table.ofName(key);
      return key.database === LOCKS_DATABASE || (rule !== undefined && failsOver(rule));
    });
  }
  /** An entry has either changes or notes about snapshots. So the receiver is told to ask for all of its keys. */
  #asRequests({ effects, derived }: Allowed): readonly Effect[] {
    const changed = effects.filter((effect) => !isPseudo(effect) && effect.database !== LOCKS_DATABASE).flatMap(keysIn);
    const reminders = [...derived, ...changed].map((key): Effect => ({
      kind: EffectKind.Exact,
      bytes: this.#parts.idleOn(key),
      database: key.database,
      keys: [key.key],
      elements: reminderOf(0),
      readsOtherKeys: false,
    }));
    return [...reminders, ...effects.filter((effect) => isSharedMessage(effect) || effect.database === LOCKS_DATABASE)];
  }
}
