/**
 * Gives all parts of a cross-shard transaction one timestamp. Otherwise two datacenters' transactions could be merged in
 * one order in one shard, and in the opposite order in another.
 *
 *     Prepare    replies with its entry's timestamp
 *     Commit     takes a later one than all of these, and has it in its record and its reply
 *     Finish     gets that from the coordinator, or from `Ask`
 *
 * The keys are locked meanwhile, so no write of this datacenter to them is newer. Other entries can be: a part is then
 * *backdated*. If one of them is another datacenter's change to its keys, the part is *overtaken*, and they are settled.
 */
import type { Effect } from "../../../effects/effect.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { RACKS_MAX } from "../../cluster/epochs.ts";
import type { HybridClock } from "../../log/hybrid_clock.ts";
import type { KeyChanges, Time } from "../../log/key_changes.ts";
import { changesAllKeys, namesOf } from "../../log/merge.ts";

export type Stamp = Pick<Entry, "timestamp" | "order">;

/** The changes of the log since a transaction's timestamp. */
export interface LaterChanges {
  readonly last: Time;
  readonly flushes: { of(database: number): Time };
  readonly swaps: { readonly newest: Time };
  get(name: string): Pick<KeyChanges, "changed" | "read" | "conditioned"> | undefined;
}

/** A timestamp after `floor` that no other datacenter's transaction has. Epochs would break a tie in each shard anew. */
export function nextStamp(clock: HybridClock, floor: number, datacenter: number): number {
  clock.refresh();
  clock.observe(floor);
  const timestamp = Math.ceil(clock.next() / RACKS_MAX) * RACKS_MAX + datacenter;
  clock.observe(timestamp);
  return timestamp;
}

/** Where a part with these effects stands among newer entries. Undefined if whole databases keep it from being backdated. */
export function orderOf(effects: readonly Effect[], timestamp: number, changes: LaterChanges): Entry["order"] {
  const isNewer = (time: Time | undefined) => time !== undefined && time.timestamp >= timestamp;
  const meetsDatabase = (effect: Effect) =>
    isNewer(changesAllKeys(effect) ? changes.last : changes.flushes.of(effect.database));
  if (isNewer(changes.swaps.newest) || effects.some(meetsDatabase)) return undefined;
  const isOvertaken = effects.flatMap(namesOf).some((name) => {
    const key = changes.get(name);
    return isNewer(key?.changed) || isNewer(key?.read) || isNewer(key?.conditioned);
  });
  return isOvertaken ? "overtaken" : "backdated";
}
