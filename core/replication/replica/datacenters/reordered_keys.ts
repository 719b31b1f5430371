/**
 * Settles a list or stream without a snapshot, if only additions to its ends have arrived out of order. The datacenter
 * sorts them by their timestamps, which gives it the value that all others have or will have:
 *
 *     dc1    ... a b                          RPUSH k a, and then RPUSH k b from dc2
 *     dc2    ... b a    ->    ... a b         RPOP k 2, RPUSH k a b
 *
 * The changes that a snapshot includes keep its order, and precede all others.
 */
import { type Effect, isAlone, isSnapshot } from "../../../effects/effect.ts";
import type { Reordering } from "../../../effects/parts.ts";
import { toKeyName } from "../../log/entry_log.ts";
import { namesOf } from "../../log/merge.ts";
import { versionOf } from "../../log/version_vector.ts";
import { byTime } from "../../log/part_history.ts";
import { Reading } from "../base/local_reads.ts";
import type { SharedReplica } from "../base/shared.ts";
import type { KeyIndex } from "./key_index.ts";
import { isRequest } from "../../log/ranks.ts";

/** Sorting more entries than this in one step would stall the primary. */
export const REORDERED_MAX = 20_000;

/** The key's changes from `timestamp` on, in their order. Undefined if some aren't known, or concern more than the key. */
export function changesSince(
  { log }: Pick<SharedReplica, "log">,
  index: KeyIndex,
  name: string,
  timestamp: number,
): readonly Effect[] | undefined {
  if (timestamp <= Math.max(log.archiveBase.timestamp, index.copiedAt)) return undefined;
  index.include(timestamp, Infinity);
  const isRecent = (position: number) => position > log.oldest && log.headAt(position).timestamp >= timestamp;
  const changes = index.get(name);
  if (changes === undefined || index.keyless.some(isRecent)) return undefined;
  const positions = new Set([...changes.positionsSince(0), ...changes.snapshotsAfter(0)].filter(isRecent));
  if (positions.size > REORDERED_MAX) return undefined;
  const entries = positions.values().map((position) => log.at(position)).toArray().sort(byTime);
  const ownOf = (effects: readonly Effect[]) => effects.filter((effect) => namesOf(effect).includes(name));
  const snapshot = entries.flatMap(({ effects }) => ownOf(effects)).findLast((one) =>
    isSnapshot(one) && !isRequest(one)
  );
  const included = snapshot && versionOf(snapshot);
  const effects = entries.flatMap(({ id, effects }) => included?.has(id) ? [] : ownOf(effects))
    .filter((effect) => !isSnapshot(effect));
  return effects.every(isAlone) ? effects : undefined;
}

/**
 * Reads the ends of the keys, and passes on the operations for those that can be sorted. The datastore must have answered
 * all earlier commands. It takes no others until `done` returns, which isn't called if it fails.
 */
export function findOperations(
  { datastore, node: { protocol } }: Pick<SharedReplica, "datastore" | "node">,
  changes: ReadonlyMap<string, readonly Effect[]>,
  done: (operations: ReadonlyMap<string, readonly Effect[]>) => void,
): void {
  const plans = [...changes].flatMap(([name, effects]): [string, Reordering][] => {
    const plan = protocol.parts?.reorderingOf?.(toKeyName(name), effects);
    return plan === undefined ? [] : [[name, plan]];
  });
  const [reads, replies] = [plans.flatMap(([, { reads }]) => reads), [] as Uint8Array[]];
  const finish = () => {
    const found = new Map<string, readonly Effect[]>();
    for (const [name, { reads, operationsOf }] of plans) {
      const operations = operationsOf(replies.splice(0, reads.length));
      if (operations !== undefined) found.set(name, operations.map(protocol.lateForm));
    }
    done(found);
  };
  if (reads.length === 0) return finish();
  const replied = (reply: Uint8Array) => void (replies.push(reply) === reads.length && finish());
  reads.forEach((read, i) => datastore.read(read, new Reading({ replied, failed() {} }), i === reads.length - 1));
}
