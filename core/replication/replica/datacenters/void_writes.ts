/**
 * Keeps out the writes that a former home had logged, but that no successor had when it took over
 * (docs/internals/failover.md). Such an entry keeps its id, and becomes a request for the values of its keys. The home
 * answers with snapshots, which undo the write wherever it was applied.
 */
import { type Effect, EffectKind, isSnapshot, keysIn } from "../../../effects/effect.ts";
import { LOCKS_DATABASE } from "../../../effects/locks.ts";
import type { Entry } from "../../../effects/log_entry.ts";
import { isPseudo } from "../../../effects/message_effect.ts";
import { NO_BYTES } from "../../../lib/bytes.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import { changesAllKeys } from "../../log/merge.ts";
import type { SharedReplica } from "../base/shared.ts";
import { elementsOf, isRequest, Rank } from "../../log/ranks.ts";

interface VoidingReplica extends Pick<SharedReplica, "node" | "log" | "replicaSet"> {
  readonly datacenters: { readonly conflicts: { readonly large: { readonly takesParts: boolean } } };
}

/** `decided` has the entries up to the first that must wait for other rules. */
export function withoutVoidWrites(
  replica: VoidingReplica,
  entries: readonly Entry[],
  sender: number,
): { readonly decided: readonly Entry[]; readonly isWaiting: boolean } {
  const { node: { homes }, log, replicaSet: { names, datacenter } } = replica;
  if (homes?.failover === undefined) return { decided: entries, isWaiting: false };
  const decided: Entry[] = [];
  for (const entry of entries) {
    const origin = datacenterOf(entry.id.epoch);
    const isNew = origin !== datacenter && !log.has(entry.id);
    const verdict = isNew ? homes.failover.judge(entry, names![origin]!, names![sender]!) : "take";
    if (verdict === "wait") return { decided, isWaiting: true };
    decided.push(verdict === "void" ? voided(entry, replica) : entry);
  }
  return { decided, isWaiting: false };
}

function voided(entry: Entry, { node, datacenters }: VoidingReplica): Entry {
  if (entry.effects.some(changesAllKeys)) node.onMayDiffer("a former home has flushed or swapped databases", "gaps");
  const effects = entry.effects.flatMap((effect): Effect[] => {
    if (isSnapshot(effect) && isRequest(effect)) return [effect];
    if (effect.database === LOCKS_DATABASE || isPseudo(effect)) return [];
    return keysIn(effect).map(({ database, key }) => {
      const { bytes, start, end } = node.keys.existsCommand({ database, key });
      const elements = elementsOf(Rank.Incomplete, datacenters.conflicts.large.takesParts);
      return {
        kind: EffectKind.Exact,
        bytes: bytes.slice(start, end),
        database,
        keys: [key],
        elements,
        readsOtherKeys: false,
      };
    });
  });
  const { id, timestamp, isIncomplete } = entry;
  return {
    id,
    timestamp,
    isIncomplete,
    effects,
    operations: effects,
    isRepliedEarly: false,
    request: undefined,
    isRetry: false,
    reply: NO_BYTES,
  };
}
