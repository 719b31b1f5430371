/**
 * The entries with which datacenters settle a key (replica/datacenters/conflicted_keys.ts), and whose value wins.
 *
 * The *rank* of a value says how far its datacenter can vouch for it. It is the timestamp of the oldest change that was
 * applied out of order, so the value that followed the timestamp order for longest wins, whatever its datacenter's name.
 *
 * These entries have one `Exact` effect, which changes nothing when it is applied. Its elements are:
 *
 *     request     ?  *  #rank  !            any datacenter with a better value answers; ! if it must be in one piece
 *     snapshot    7:120  9:300  #rank  +    the entries that the value includes; + if it takes further changes
 *     part        ?  ~  0                   of a large value, whose snapshot also has ~ (large_snapshots.ts)
 *     conflict    ?  ^  #rank               precedes the entries that cause it, so that no failover forgets it
 *     reminder    ?  =  #timestamp          a primary that has begun after that may have forgotten a conflict
 *     adoption    ?  +  7:121               a stream now has the order of that snapshot (append_orders.ts)
 *
 * Stored entries, and those of a held cluster of 0.7, can lack a rank. A request is then `?` for the first datacenter,
 * or `? 2` for that datacenter.
 */
import { type Effect, EffectKind, type EntryId, SNAPSHOT_REQUEST, STAGED } from "../../effects/effect.ts";
import type { EntryHead } from "../../effects/log_entry.ts";
import { datacenterOf, FIRST_DATACENTER } from "../cluster/epochs.ts";
import { versionOf, type VersionVector } from "./version_vector.ts";

/** The ranks that aren't timestamps. */
export const Rank = {
  /** The key expired before a change arrived that may have renewed it, or it may have been evicted. */
  Expired: 0,
  /** The value may lack changes: those of lost entries, or all from before an eviction. */
  Incomplete: 0.5,
  /** Changes were replayed on a resync's value, whatever their timestamps. Its sender merges them in order. */
  Replayed: 0.75,
  /** The value may be wrong in a way that has no time, such as after a restart. */
  Unknown: 1,
  Trusted: Infinity,
} as const;

/** The rank of a value that lacks some of what an entry did. It is below the rank of any late change. */
export function lowRankOf({ timestamp }: EntryHead): number {
  return Math.floor(timestamp / 2);
}

const ANY_DATACENTER = "*";
const ADOPTED = "+";
const REMINDED = "=";
const CONFLICT = "^";
const WHOLE = "!";
const RANK_PREFIX = "#";
const TAKES_CHANGES = "+";

/** A value's rank, and the datacenter that has it. */
export interface Bid {
  readonly rank: number;
  readonly datacenter: number;
}
export function beats(a: Bid, b: Bid): boolean {
  return a.rank > b.rank || (a.rank === b.rank && a.datacenter < b.datacenter);
}

/** A snapshot without its value. */
export interface SnapshotHead extends Bid {
  readonly id: EntryId;
  /** The entries that the value includes. */
  readonly version: VersionVector;
  readonly isRanked: boolean;
  /** True if changes of other datacenters can be replayed on the value. They can't if the key has recently expired. */
  readonly takesChanges: boolean;
}

/** True if `a` was taken after its datacenter had seen `b`, or if they have crossed and `a` is better. */
export function supersedes(a: SnapshotHead, b: SnapshotHead): boolean {
  return a.version.has(b.id) || (!b.version.has(a.id) && beats(a, b));
}

export interface OwnValue extends Bid {
  readonly isHome: boolean;
  /** The last snapshot that this datacenter has sent or adopted. */
  readonly last: (Bid & { readonly id: EntryId }) | undefined;
}

/** What a datacenter does with a snapshot. It `answer`s with its better value at once. */
export function judgeSnapshot(snapshot: SnapshotHead, own: OwnValue): "adopt" | "ignore" | "answer" | "send own" {
  if (own.isHome) return "send own";
  if (!snapshot.isRanked) return own.datacenter === FIRST_DATACENTER ? "send own" : "adopt";
  const hasCrossed = own.last !== undefined && !snapshot.version.has(own.last.id);
  // Both senders make the same comparison, so the loser needs no answer.
  if (hasCrossed) return beats(snapshot, own.last) ? "adopt" : "ignore";
  return snapshot.rank < own.rank ? "answer" : "adopt";
}

export function isRequest({ elements }: Effect): boolean {
  return elements[0] === SNAPSHOT_REQUEST;
}
/** The snapshot that the effect's datacenter has adopted; undefined for other effects. */
export function adoptedIn(effect: Effect): EntryId | undefined {
  return isRequest(effect) && effect.elements[1] === ADOPTED ? versionOf(effect).ids[0] : undefined;
}
export function adoptionOf({ epoch, position }: EntryId): string[] {
  return [SNAPSHOT_REQUEST, ADOPTED, `${epoch}:${position}`];
}
/** The timestamp of a reminder; undefined for other effects. */
export function remindedIn(effect: Effect): number | undefined {
  return isRequest(effect) && effect.elements[1] === REMINDED ? rankOf(effect) : undefined;
}
export function reminderOf(timestamp: number): string[] {
  return [SNAPSHOT_REQUEST, REMINDED, RANK_PREFIX + timestamp];
}
/** The rank that a conflict has left the value with; undefined for other effects. */
export function conflictIn(effect: Effect): number | undefined {
  return isRequest(effect) && effect.elements[1] === CONFLICT ? rankOf(effect) : undefined;
}
export function conflictOf(rank: number): string[] {
  return [SNAPSHOT_REQUEST, CONFLICT, RANK_PREFIX + rank];
}
export function partElements(index: number): string[] {
  return [SNAPSHOT_REQUEST, STAGED, String(index)];
}
/** The index of a part; undefined for other effects. */
export function partIndexOf(effect: Effect): number | undefined {
  return isRequest(effect) && effect.elements[1] === STAGED ? Number(effect.elements[2]) : undefined;
}
function rankOf({ elements }: Effect): number | undefined {
  const text = elements.findLast((element) => element.startsWith(RANK_PREFIX));
  return text === undefined ? undefined : Number(text.slice(RANK_PREFIX.length));
}

export function readSnapshot(effect: Effect, id: EntryId): SnapshotHead {
  const rank = rankOf(effect);
  return {
    id,
    datacenter: datacenterOf(id.epoch),
    rank: rank ?? Rank.Trusted,
    version: versionOf(effect),
    isRanked: rank !== undefined,
    takesChanges: effect.elements.at(-1) === TAKES_CHANGES,
  };
}
export function snapshotOf(value: Effect, version: VersionVector, rank: number, takesChanges: boolean) {
  const elements = version.ids.map(({ epoch, position }) => `${epoch}:${position}`);
  elements.push(
    ...value.elements.filter((element) => element === STAGED),
    RANK_PREFIX + rank,
    ...takesChanges ? [TAKES_CHANGES] : [],
  );
  return { ...value, kind: EffectKind.Exact, elements } satisfies Effect;
}

export interface SnapshotRequest {
  /** The rank of the requester's value. */
  readonly rank: number;
  /** The datacenter that should answer; undefined for any. */
  readonly asked: number | undefined;
}
export function readRequest(effect: Effect): SnapshotRequest {
  const [, asked] = effect.elements;
  if (asked === undefined) return { rank: Rank.Unknown, asked: FIRST_DATACENTER };
  return { rank: rankOf(effect) ?? Rank.Expired, asked: asked === ANY_DATACENTER ? undefined : Number(asked) };
}
export function needsWhole({ elements }: Effect): boolean {
  return elements.includes(WHOLE);
}
export function elementsOf(rank: number, takesParts: boolean): string[] {
  return [SNAPSHOT_REQUEST, ANY_DATACENTER, RANK_PREFIX + rank, ...takesParts ? [] : [WHOLE]];
}
