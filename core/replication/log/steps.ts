/** The changes to one key as its timeline has them (timeline.ts), each with the condition that it has passed. */
import {
  type ConditionCodec,
  conditionOf,
  isNote,
  type Meaning,
  type NotedCondition,
  notesByEffect,
  seenIn,
  Test,
} from "../../effects/conditions.ts";
import { type Effect, EffectKind, type EntryId, isAlone, isExpired } from "../../effects/effect.ts";
import type { Entry } from "../../effects/log_entry.ts";
import type { PartChange, PartCodec } from "../../effects/parts.ts";
import { datacenterOf } from "../cluster/epochs.ts";
import { toKeyName } from "./entry_log.ts";
import type { Time } from "./key_changes.ts";
import { changesAllKeys, databasesOf, empties, isFlush, namesOf } from "./merge.ts";
import { changeByKind, effectsOn } from "./part_history.ts";

export interface Codecs {
  readonly conditions: ConditionCodec;
  readonly parts?: PartCodec | undefined;
}

/** The entries that the writer of a condition had seen. */
export class Seen {
  readonly #datacenter: number;
  /** By datacenter. */
  readonly #last: EntryId[] = [];

  constructor(writer: EntryId, note: Effect) {
    this.#datacenter = datacenterOf(writer.epoch);
    for (const id of seenIn(note)) this.#last[datacenterOf(id.epoch)] = id;
  }
  readonly has = ({ epoch, position }: EntryId): boolean => {
    const datacenter = datacenterOf(epoch);
    if (datacenter === this.#datacenter) return true;
    const last = this.#last[datacenter];
    return last !== undefined && (epoch < last.epoch || (epoch === last.epoch && position <= last.position));
  };
  /** The part of `version` that the writer had seen. */
  within(version: readonly EntryId[]): EntryId[] {
    return [...version.filter(this.has), ...Object.values(this.#last)];
  }
}

/** The condition of a command on one key. The command's steps share it. */
export interface Guard {
  readonly condition: NotedCondition;
  readonly seen: Seen;
  /** The command's first note, which identifies it in the timelines of all its keys. */
  readonly note: Effect;
  /** The command's other keys. */
  readonly siblings: readonly string[];
  /** True if the command also tests one of them. */
  readonly hasOtherTests: boolean;
  /** True if it is known to have failed there. */
  isVetoed: boolean;
  holds: boolean;
  /** The timestamp of the guess that `holds` rests on; 0 if there is none. */
  guessedAt: number;
}

export interface Step extends Time, Meaning {
  readonly id: EntryId;
  readonly effect: Effect;
  /** Undefined if it concerns the value as a whole, or the key's expiry time. */
  readonly change: PartChange | undefined;
  readonly guard: Guard | undefined;
  /** True if it takes place when its guard fails. */
  readonly isAlternative: boolean;
  /** An `expiration` removes what has expired. A `report` is that of a server, which other datacenters don't get. */
  readonly cause: "client" | "expiration" | "report";
  /** True if it takes place in timestamp order. */
  isEffective: boolean;
  /** True if the datastore's value includes it. */
  isApplied: boolean;
  /** True if the key's expiry time has passed between the previous step and this one. */
  followsExpiry: boolean;
}

const UNKNOWN: Meaning = { does: "unknown" };

/** What an entry did to a key. */
export function stepsOf(name: string, entry: Entry, { conditions, parts }: Codecs): Step[] {
  const key = toKeyName(name);
  const changes = new Map(effectsOn(name, entry, parts).map(({ effect, change }) => [effect, change]));
  const notes = notesByEffect(entry.effects);
  const steps: Step[] = [];
  const add = (effect: Effect, meaning: Meaning, more: Partial<Step> = {}) =>
    steps.push({
      timestamp: entry.timestamp,
      epoch: entry.id.epoch,
      does: meaning.does,
      expiresAt: meaning.expiresAt,
      foundKey: meaning.foundKey === true,
      replacesValue: meaning.replacesValue === true,
      id: entry.id,
      effect,
      change: more.change,
      guard: more.guard,
      isAlternative: more.isAlternative === true,
      cause: more.cause ?? "client",
      isEffective: false,
      isApplied: false,
      followsExpiry: false,
    });
  let guard: Guard | undefined;
  let isAtFront = true;
  for (const effect of entry.effects) {
    isAtFront &&= effect.kind === EffectKind.Exact;
    if (isFlush(effect)) {
      const deletion = conditions.removalOf(key);
      if (empties(effect, key.database)) add(deletion, conditions.meaningOf(deletion));
    } else if (changesAllKeys(effect)) {
      if (databasesOf(effect).includes(key.database)) add(effect, UNKNOWN);
    } else if (effect.database !== key.database || !effect.keys.includes(key.key) || isNote(effect)) continue;
    else if (effect.kind === EffectKind.Exact) {
      // Without a command, it marks a lost write.
      if (effect.bytes.length === 0) add(effect, UNKNOWN);
      else if (isAtFront && effect.elements.length === 0 && conditions.meaningOf(effect).does === "delete") {
        add(conditions.removalOf(key), conditions.meaningOf(effect), { cause: "report" });
      }
    } else if (isExpired(effect)) {
      const change = parts?.changesOf([effect])[0];
      add({ ...effect, elements: [] }, conditions.meaningOf(effect), { cause: "expiration", change });
    } else {
      const change = changes.get(effect);
      if (change?.parts.length === 0) continue;
      const own = notes.get(effect);
      const isNew = own !== undefined && own[0] !== guard?.note;
      if (isNew || own === undefined) guard = own && guardOf(name, entry.id, own);
      const otherwise = isNew ? guard!.condition.otherwise : undefined;
      if (otherwise !== undefined) {
        add(otherwise, conditions.meaningOf(otherwise), {
          guard,
          isAlternative: true,
          change: changeByKind(otherwise),
        });
      }
      // The parts of a stream depend on each other.
      const more = { guard, change: change?.owners === undefined ? change : undefined };
      add(effect, isAlone(effect) ? conditions.meaningOf(effect) : UNKNOWN, more);
    }
  }
  return steps;
}

function guardOf(name: string, id: EntryId, notes: readonly Effect[]): Guard {
  const own = notes.find((note) => namesOf(note)[0] === name)!;
  const others = notes.filter((note) => namesOf(note)[0] !== name);
  return {
    condition: conditionOf(own),
    seen: new Seen(id, own),
    note: notes[0]!,
    siblings: others.flatMap(namesOf),
    hasOtherTests: others.some((note) => conditionOf(note).test !== Test.None),
    isVetoed: false,
    holds: true,
    guessedAt: 0,
  };
}

export function isOverwrite({ does }: Step): boolean {
  return does === "store" || does === "delete";
}
/** True if the key's value after the step doesn't depend on the earlier steps. */
export function isAnchor(step: Step): boolean {
  return step.followsExpiry || (step.isEffective && isOverwrite(step));
}
export function isKeyExpiry({ does, change }: Step): boolean {
  return does === "expire" && change === undefined;
}
export function hasPart({ change }: Step, part: string): boolean {
  return change !== undefined && change.parts.includes(part);
}
