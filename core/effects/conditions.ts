/**
 * The conditions that writes have passed. An effect has none, so that every replica makes the same change. With several
 * datacenters, a *note* precedes the effects of a conditional command, one for each key:
 *
 *     SET k v NX          if k is absent | SET k v
 *     EXPIRE k 60 GT      if k expires before that time | PEXPIREAT k 1766000060000
 *     SMOVE a b m         if a has m | if anything | SREM a m | SADD b m
 *
 * A note is an effect whose command changes nothing. Merging tests it again if its writer hadn't seen all older changes
 * to the key (replication/log/timeline.ts).
 */
import { BinaryReader } from "../lib/binary_codec.ts";
import { ByteWriter, decodeLatin1, encodeLatin1 } from "../lib/bytes.ts";
import { type Effect, EffectKind, type EntryId, type KeyName } from "./effect.ts";
import type { EffectList } from "./effect_list.ts";
import { effect as effectCodec } from "./log_codec.ts";

export const Test = {
  Absent: "nx",
  Present: "xx",
  /** Present, with an expiry time within the range of the operand (`expiryRange`). */
  Expiry: "at",
  /** The operand is the digest of a string. */
  Equal: "eq",
  Unequal: "ne",
  /** Like `Equal`, and no other write has stored the same value again. */
  Unchanged: "cas",
  /** The command's condition concerns its other keys. */
  None: "",
} as const;
export type Test = typeof Test[keyof typeof Test];

export interface Condition {
  readonly test: Test;
  readonly operand?: string;
  /** The fields or members that must all pass the test, in latin-1. Without any, it concerns the key. */
  readonly parts?: readonly string[];
  /** What the command does if the test fails, as `ma` with an initial value increments an existing item. */
  readonly otherwise?: Effect | undefined;
}

/** The operand of `Test.Expiry`. Both bounds are included, in ms since 1970. No expiry time counts as Infinity. */
export function expiryRange(min: number, max: number): string {
  return `${min} ${max}`;
}

/** What an effect does to its key, or to the parts that it names (parts.ts). */
export interface Meaning {
  /**
   * - `store`, `delete`: replaces the key, whatever it was.
   * - `expire`: only changes an expiry time.
   * - `add`: creates what is missing.
   * - `modify`: neither creates nor deletes anything.
   * - `shrink`: may leave the key empty, and so delete it.
   */
  readonly does: "store" | "delete" | "expire" | "add" | "modify" | "shrink" | "unknown";
  /** The expiry time that it sets, in ms since 1970; Infinity for none. */
  readonly expiresAt?: number | undefined;
  /** True for an `expire` that is only logged if it has found its key. */
  readonly foundKey?: boolean;
  /** True for an `add` that replaces a string, and keeps only its expiry time. */
  readonly replacesValue?: boolean;
}

export interface ConditionCodec {
  meaningOf(effect: Effect): Meaning;
  /** The digest of the string that these effects leave. The first replaces the value. Undefined if it isn't known. */
  digestOf(effects: readonly Effect[]): string | undefined;
  /** The effect that deletes a key, or only one part of a value of that `PartChange.type`. */
  removalOf(key: KeyName, part?: { readonly type: string; readonly name: string }): Effect;
}

/** The first element of a note. The others are at these indexes, followed by the parts. */
export const NOTE = "if";
const Index = { test: 1, operand: 2, span: 3, seen: 4, otherwise: 5, parts: 6 } as const;

/** Makes a note of an effect that changes nothing. `span` counts the command's effects, apart from `Exact` ones. */
export function noteOf(idle: Effect, { test, operand = "", parts = [], otherwise }: Condition, span: number): Effect {
  const elements = [NOTE, test, operand, String(span), "", otherwise === undefined ? "" : encoded(otherwise), ...parts];
  return { ...idle, kind: EffectKind.Other, elements };
}
function encoded(effect: Effect): string {
  const out = new ByteWriter();
  effectCodec.write(effect, out);
  return decodeLatin1(out.bytes, 0, out.length);
}

export function isNote({ kind, elements }: Effect): boolean {
  return kind === EffectKind.Other && elements[0] === NOTE;
}
/** Like `isNote`, for the current effect of a list. */
export function isAtNote(effects: EffectList): boolean {
  return effects.kind === EffectKind.Other && effects.hasElements && effects.firstElement === NOTE;
}
export function withoutNotes(effects: readonly Effect[]): readonly Effect[] {
  return effects.some(isNote) ? effects.filter((effect) => !isNote(effect)) : effects;
}

/** A condition as it is read from a note. */
export interface NotedCondition extends Condition {
  readonly operand: string;
  readonly parts: readonly string[];
}
export function conditionOf({ elements }: Effect): NotedCondition {
  const otherwise = elements[Index.otherwise]!;
  return {
    test: elements[Index.test] as Test,
    operand: elements[Index.operand]!,
    parts: elements.slice(Index.parts),
    otherwise: otherwise === "" ? undefined : effectCodec.read(new BinaryReader(encodeLatin1(otherwise))),
  };
}

/** Adds what the note's writer had seen: the last entry of each other datacenter. Only the primary knows that. */
export function withSeen(note: Effect, seen: readonly EntryId[]): Effect {
  const text = seen.map(({ epoch, position }) => `${epoch}:${position}`).join(" ");
  return { ...note, elements: note.elements.with(Index.seen, text) };
}
export function seenIn({ elements }: Effect): EntryId[] {
  const text = elements[Index.seen]!;
  return (text === "" ? [] : text.split(" ")).map((id) => {
    const [epoch, position] = id.split(":").map(Number);
    return { epoch: epoch!, position: position! };
  });
}

/** For each effect of an entry that has a condition, the notes of its command. They share one array. */
export function notesByEffect(effects: readonly Effect[]): ReadonlyMap<Effect, readonly Effect[]> {
  const found = new Map<Effect, readonly Effect[]>();
  let [notes, left] = [[] as Effect[], 0];
  for (const effect of effects) {
    if (isNote(effect)) {
      if (left === 0) notes = [];
      notes.push(effect);
      left = Number(effect.elements[Index.span]);
    } else if (left > 0 && effect.kind !== EffectKind.Exact) {
      found.set(effect, notes);
      left--;
    }
  }
  return found;
}
