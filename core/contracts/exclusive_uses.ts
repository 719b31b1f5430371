/** The writes that are exact only if one datacenter orders them. They show which keys need a home (node/homes/contention.ts). */
import type { Effect, KeyName } from "../effects/effect.ts";
import type { Request } from "../pipeline/request.ts";

/** "drain": a transaction reads a list, and removes what it has read. "append" is for streams. */
export const exclusiveKinds = ["lock", "cas", "pop", "drain", "append"] as const;
export type ExclusiveKind = typeof exclusiveKinds[number];

/** Says what kind of use `effect` is, if any. `all` has the effects of the whole request. */
export type EffectJudge = (effect: Effect, all: readonly Effect[]) => ExclusiveKind | undefined;

export interface ExclusiveUseCodec {
  /** True for a plain read, or for a write without a condition, whose reply no application is likely to depend on. */
  isPlain(request: Request): boolean;
  /**
   * Returns undefined if the request, which is borrowed, can't be such a use. There is no request for a step of a
   * cross-shard transaction.
   */
  judgeOf(request: Request | undefined): EffectJudge | undefined;
  /** The string that a short effect stores, in latin-1; undefined for other effects. */
  valueOf(effect: Effect): string | undefined;
}

/** Keys that a node's primaries have used in one way, and that another datacenter has changed, too. */
export interface ContestedKeys extends KeyName {
  /** The prefix that the keys share. */
  readonly key: string;
  readonly kind: ExclusiveKind;
  /** Digests of a few of the keys. */
  readonly digests: readonly string[];
  /** An estimate of the node's uses. */
  readonly uses: number;
  /** A few other prefixes whose keys were changed by the same requests. */
  readonly partners?: readonly string[] | undefined;
}
