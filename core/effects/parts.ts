/**
 * What an effect does to the *parts* of a value: the fields of a hash, the members of a set, the bits of a bitmap.
 * Changes to different parts don't affect each other, so datacenters merge them part by part
 * (replication/log/part_history.ts).
 */
import type { ClientCommand, Effect, KeyName } from "./effect.ts";

export interface PartChange {
  /** The type of value that the effect expects. Changes of different types can't be merged. */
  readonly type: string;
  /**
   * - `assign`: gives the parts values that don't depend on their previous ones, as HSET does.
   * - `remove`: like `assign`, but the key is deleted with its last part.
   * - `adjust`: computes the parts from their previous values, as HINCRBY does.
   */
  readonly verb: "assign" | "remove" | "adjust";
  /** In latin-1. Empty if the effect changes nothing. */
  readonly parts: readonly string[];
  /** Adjustments of the same *sum* have the same result in any order. Undefined if the order always matters. */
  readonly sum?: string | undefined;
  /** The entry that the effect adds to a stream. */
  readonly creates?: string;
  /**
   * Set for a stream: the entry that each part belongs to, if any. A change to such a part does nothing while its entry
   * is missing, so it is repeated when that arrives.
   */
  readonly owners?: readonly string[];
}

/** An effect can add to the end of a stream, or move the position up to which a group has read it. */
export type SequenceRole = "append" | "advance";

/** Sorts what has been added to the ends of a list or stream. */
export interface Reordering {
  readonly reads: readonly ClientCommand[];
  /** Takes the replies to `reads`. Returns undefined if the value doesn't end with those additions. */
  operationsOf(replies: readonly Uint8Array[]): readonly Effect[] | undefined;
}

export interface PartCodec {
  /**
   * Describes the effects that one entry has on one key. An element is undefined if its effect concerns the value as a
   * whole, as a push to a list does.
   */
  changesOf(effects: readonly Effect[]): readonly (PartChange | undefined)[];
  /** Undefined for most effects, for which it must be quick. */
  roleOf?(effect: Effect): SequenceRole | undefined;
  /** Returns the effect on only those of its parts that `isKept` accepts. It must accept at least one. */
  restrict(effect: Effect, isKept: (part: string) => boolean): Effect;
  /** True if the effect's command at `start` deletes its keys. Only needed if increments can be marked. */
  isDeletion?(bytes: Uint8Array, start: number): boolean;
  /**
   * If `deletion` deletes a counter, and `newer` are only increments and expiry times: the effect that leaves the sum of
   * these increments, without changing whether the key exists or when it expires.
   */
  resetOf?(deletion: Effect, newer: readonly Effect[]): Effect | undefined;
  /** Takes a key's last changes in timestamp order. Undefined if their order matters beyond that of added elements. */
  reorderingOf?(key: KeyName, effects: readonly Effect[]): Reordering | undefined;
  /** The effect that makes the key expire at this time, in ms since 1970. */
  expiryOf(key: KeyName, time: number): Effect;
  /** A read that replies with the number of parts, as a RESP integer. Undefined if the type has no `remove`. */
  countCommand(type: string, key: KeyName): ClientCommand | undefined;
}
