/**
 * Adds to a snapshot's value the changes that it doesn't include, so that a key can be settled while clients keep
 * changing it. The result must be what the snapshot's sender has once those changes have arrived there.
 */
import { continuesKey, type Effect, EffectKind, isAlone, isExpired } from "../../../effects/effect.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import { isNewer, type KeyChanges, NEVER, newer, type Time, timeOf } from "../../log/key_changes.ts";
import { byTime, effectsOn, PartHistory } from "../../log/part_history.ts";
import type { StoredLog } from "../../log/stored_log.ts";
import type { LogProtocol } from "../base/log_node.ts";
import type { AppendOrders } from "./append_orders.ts";
import { type KeyIndex, SKEW } from "./key_index.ts";
import type { SnapshotHead } from "../../log/ranks.ts";
import { mayBeRepeated } from "./repeated_requests.ts";

/** Replaying more entries than this would stall the primary. */
const REPLAYED_MAX = 20_000;
const DELETIONS_SEARCHED = 16;
const LIST_KINDS: readonly EffectKind[] = [EffectKind.Add, EffectKind.Remove];

export interface Snapshot extends SnapshotHead {
  readonly value: Effect;
}
interface Codec extends Pick<LogProtocol, "lateForm" | "parts"> {
  /** True if the key's conditions from `time` on hold, both here and in the snapshot's value. */
  holdsSince(time: Time): boolean;
  /** Called if the result lacks a change that the sender may have kept. */
  onLeftOut(): void;
  /** Up to this timestamp, the key may have changes that a resync has brought, and whose entries are missing. */
  readonly copiedAt: number;
}

/** Returns the operations that follow the snapshot's value; undefined if the snapshot can't be adopted. */
export function changesAfter(
  name: string,
  { version, datacenter, takesChanges, value }: Snapshot,
  log: StoredLog,
  index: KeyIndex,
  orders: AppendOrders,
  codec: Codec,
): readonly Effect[] | undefined {
  index.includeOthers(version);
  if (index.hasDroppedOthers(version)) return undefined;
  const isOther = (position: number) => position > log.oldest && !version.has(log.headAt(position).id);
  if (index.keyless.some(isOther)) return undefined;
  const changes = index.get(name);
  if (changes === undefined) return [];
  if (changes.expiration !== undefined && !version.has(changes.expiration.id)) return undefined;
  let left = REPLAYED_MAX;
  const entriesAt = (positions: readonly number[]) =>
    (left -= positions.length) < 0 ? undefined : positions.map((position) => log.at(position));
  const { positions } = changes;
  const others = entriesAt(positions.filter(isOther))?.sort(byTime);
  if (others === undefined || others.length === 0) return others && [];
  const first = timeOf(others[0]!);
  if (first.timestamp < codec.copiedAt) return undefined;
  if (!isNewer(first, changes.conditioned) && !codec.holdsSince(first)) return undefined;

  // The sender merges the other changes with those in its value that are newer.
  const isNewerIncluded = (position: number) =>
    position > log.oldest && log.headAt(position).timestamp >= others[0]!.timestamp && !isOther(position);
  const included = positions.filter(isNewerIncluded);
  const entries = entriesAt(included);
  if (entries === undefined || changes.overwrites.some(isNewerIncluded)) return undefined;
  const history = new PartHistory(name, codec.parts);
  for (const [i, entry] of entries.entries()) history.add(entry, included[i]!);
  const newest = entries.map(timeOf).reduce((a, b) => newer(a, b), NEVER);

  // An increment that found its counter must not create it again, which would leave it without an expiry time.
  const isDeletion = ({ bytes }: Effect) => codec.parts?.isDeletion?.(bytes, 0) === true;
  const deletions = changes.overwrites.filter((position) =>
    position > log.oldest && (isOther(position) || log.headAt(position).timestamp > others[0]!.timestamp - SKEW)
  ).slice(-DELETIONS_SEARCHED).map((position) => log.at(position)).filter((entry) =>
    effectsOn(name, entry, codec.parts).some(({ effect }) => isDeletion(effect))
  );
  const mayFollowDeletion = ({ id }: Entry) =>
    deletions.some((deletion) => datacenterOf(deletion.id.epoch) !== datacenterOf(id.epoch));

  const operations: Effect[] = [];
  let producer: number | undefined;
  for (const entry of others) {
    const writer = datacenterOf(entry.id.epoch);
    const isOfSender = writer === datacenter;
    if ((!isOfSender && !takesChanges) || mayBeRepeated(log, entry)) return undefined;
    const time = timeOf(entry);
    for (const change of effectsOn(name, entry, codec.parts)) {
      if (!canReplay(change.effect, changes, isOfSender, codec)) return undefined;
      const isMissing = operations.length === 0 && isDeletion(value);
      if (continuesKey(change.effect) && (isMissing || mayFollowDeletion(entry))) return undefined;
      const role = codec.parts?.roleOf?.(change.effect);
      if (role === "advance" && !isOfSender && !orders.of(name).isSharedBy(entry, datacenter)) {
        // The sender's log may reach further back, and show that the order was shared.
        codec.onLeftOut();
        continue;
      }
      // The entries of one datacenter arrive at the sender in the same order.
      if (role === "append" && (producer ??= writer) !== writer) return undefined;
      // Pushes and pops follow those that the snapshot includes, as at its sender (reordered_keys.ts).
      const isOfList = change.change === undefined && LIST_KINDS.includes(change.effect.kind);
      const merged = isNewer(newest, time) && !isOfList ? history.merge(change, time, entriesAt) : undefined;
      if (merged?.isConflict) return undefined;
      if (role === "append" && orders.of(name).hasOtherSource(writer)) {
        if (merged !== undefined && merged.operations.length > 1) return undefined;
        operations.push(codec.lateForm(change.effect));
      } else for (const operation of merged?.operations ?? [change.effect]) operations.push(operation);
    }
  }
  return operations;
}

/** True if the effect has the same result on a snapshot's value as it has at the snapshot's sender. */
function canReplay(effect: Effect, { orderedSum }: KeyChanges, isOfSender: boolean, codec: Codec): boolean {
  const { kind } = effect;
  if (kind === EffectKind.Exact || isExpired(effect) || !isAlone(effect)) return false;
  if (codec.lateForm(effect) !== effect && codec.parts?.roleOf?.(effect) !== "append") return false;
  // The value may expire at the sender before a renewal arrives, and an increment may become that of a float there.
  return isOfSender || !(kind === EffectKind.Expiry || (kind === EffectKind.Commutative && orderedSum !== undefined));
}
