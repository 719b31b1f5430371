/** Gives a protocol the committed changes of a datacenter, in one order (docs/internals/feed.md). */
import type { Effect, EntryId, KeyName } from "../effects/effect.ts";
import type { EffectList } from "../effects/effect_list.ts";
import type { Reply } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Clock } from "../system/clock.ts";

/** The logs can't provide the next changes, so the reader needs a new snapshot. Any other error may be temporary. */
export class FeedGap extends Error {}

/** The entries of the log `log` up to `position`, as the primary of `epoch` had them. */
export interface LogPrefix extends EntryId {
  readonly log: number;
}

/** The entries that a snapshot includes: all from before `from`, and none from after `to`. Times are Unix ms. */
export interface SnapshotCut {
  readonly prefixes: readonly LogPrefix[];
  readonly from: number;
  readonly to: number;
}

/** Interprets the current effect of a list, and wraps the queries for other nodes. */
export interface FeedCodec {
  /** For an effect without keys: its description if it empties or swaps databases. */
  describeFlush(effects: EffectList): string | undefined;
  /** For an effect in `LOCKS_DATABASE`: the record that it stores, or `finished`. Undefined for anything else. */
  readRecord(effects: EffectList): { readonly name: string; readonly value: Uint8Array | "finished" } | undefined;
  /** The keys whose values the effect reads or changes. */
  keysOf(effect: Effect): readonly KeyName[];
  /** A request that a peer passes to `FeedLogs.answer`. `answerOf` throws if the peer hasn't done that. */
  queryOf(bytes: Uint8Array): Request;
  answerOf(reply: Reply): Uint8Array;
}

export interface ChangeSink {
  /** The size of what was added since the last consistent point. */
  readonly byteCount: number;
  /** Adds the current effect of the list, which is borrowed. `time` is when its primary logged it, in Unix ms. */
  add(effects: EffectList, isOfClient: boolean, time: number): void;
  /** The effects since the last call belong together. */
  commit(): void;
}

/** One reader's position in all logs. Calls must not overlap, and can be repeated after a temporary error. */
export interface CommittedChanges {
  /** Adds the changes up to the next consistent point, which is at most about 100 ms later unless there are none. */
  next(sink: ChangeSink): Promise<void>;
  /** The time of that point in Unix ms, and the text with which any node of the datacenter resumes there. */
  readonly time: number;
  readonly cursor: string;
  /** True if that point is the last one that was known. The next call asks the primaries again. */
  readonly isCurrent: boolean;
  /** Makes the cut the last known point. Throws unless its entries are committed. */
  aimAt(cut: SnapshotCut): Promise<void>;
  isAt(cut: SnapshotCut): boolean;
  close(): void;
}

export interface FeedLogs {
  /** Why this cluster can't have such a feed; undefined if it can. */
  readonly refusal: string | undefined;
  /** True if one node has all keys, and no other node exists. */
  readonly isAlone: boolean;
  /** Throws `FeedGap` if the cursor is invalid. With `isKept`, the nodes keep the changes that it hasn't read. */
  open(start: string | SnapshotCut, codec: FeedCodec, clock: Clock, isKept?: boolean): CommittedChanges;
  /** Calls `fix` while these nodes have all acknowledged writes, and no cross-shard transaction is half done. */
  cut(addresses: readonly string[], clock: Clock, fix: () => Promise<readonly LogPrefix[]>): Promise<SnapshotCut>;
  /** Stops this node's replicas from using the datastore, which then has exactly the entries of `prefixes`. */
  suspend(): { readonly prefixes: Promise<readonly LogPrefix[]>; resume(): void };
  answer(query: Uint8Array): Uint8Array | undefined;
}
