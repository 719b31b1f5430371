/**
 * A primary's part in homes (docs/internals/homes.md): which requests it may run, and its answer to a *fence*. With
 * that, a move finds out whether this datacenter is done with the moving keys. The rule has arrived ahead of the fence,
 * so the primary accepts no more requests for them. The answer needs a majority, whose replicas have then stored the
 * rule, so no later primary does either.
 */
import { added, BinaryReader, flag, list, struct } from "../../../lib/binary_codec.ts";
import { ByteWriter } from "../../../lib/bytes.ts";
import { type ClientCommand, CommandKind, copyCommand, type EntryId, StepKind } from "../../../effects/effect.ts";
import { Consistency } from "../../../pipeline/consistency.ts";
import { entryId } from "../../../effects/log_codec.ts";
import { datacenterOf } from "../../cluster/epochs.ts";
import { toKeyName } from "../../log/entry_log.ts";
import { keepRequest } from "../../messages/batched_request.ts";
import type { LogRequest } from "../../messages/messages.ts";
import type { HomeHost } from "../base/home_host.ts";
import type { SharedReplica } from "../base/shared.ts";

/** False if the request must not run in this datacenter. */
export function isAtHome({ level, command }: LogRequest, homes: HomeHost): boolean {
  const { kind, step } = command;
  if (step === undefined) return (kind === CommandKind.Read && level === Consistency.One) || homes.serves(command);
  if (homes.failover?.guardOf(command) === "closed") return false;
  // A transaction that has its locks may finish, because the fence waits for it. A lock on all keys names none.
  return step.keys.every((key) => homes.servesKey(key)) && (step.kind !== StepKind.Prepare || homes.serves(command));
}

/** A request for keys with successors needs a majority, unless it only reads a copy or concerns locks in memory. */
export function withQuorum(request: LogRequest): LogRequest {
  const { level, command: { kind, step } } = request;
  const needsNone = kind === CommandKind.Read || kind === CommandKind.Lock || step?.kind === StepKind.Abort;
  if (level !== Consistency.One || needsNone) return request;
  const { id, attempt, isRetry, isRelayed, command, since } = keepRequest(request);
  return { type: "request", id, attempt, isRetry, isRelayed, command, since, level: Consistency.Quorum };
}

/** The command for the datastore, which checks the keys that it doesn't name. */
export function commandAtHome({ level, command }: LogRequest, homes: HomeHost): ClientCommand {
  const isLocalRead = command.kind === CommandKind.Read && level === Consistency.One && command.step === undefined;
  return isLocalRead && homes.mayUseOthers(command) ? { ...copyCommand(command), readsCopies: true } : command;
}

export interface FenceReport {
  /** The last entry of each epoch that the log has: those of its own datacenter, and the others. */
  readonly own: readonly EntryId[];
  readonly merged: readonly EntryId[];
  /** True while a transaction, a lease, or the settling of a conflict can still change or reveal a moving key. */
  readonly hasLocks: boolean;
  readonly hasConflicts: boolean;
  /** True if copies may be wrong although all entries have arrived, until a repair has finished. */
  readonly needsRepair?: boolean | undefined;
  /** True if the datacenter has lost its data, and hasn't recovered it. */
  readonly isEmptied?: boolean | undefined;
}
const reportCodec = struct<FenceReport>({
  own: list(entryId),
  merged: list(entryId),
  hasLocks: flag,
  hasConflicts: flag,
  needsRepair: added(flag),
  isEmptied: added(flag),
});

export interface FencedReplica extends Pick<SharedReplica, "node" | "log" | "replicaSet"> {
  readonly datacenters: {
    readonly isFilled: boolean;
    readonly witnesses: { readonly hasPromisedLease: boolean };
    mayChange(isWanted: (name: string) => boolean): boolean;
  };
}

/** The datastore must have answered all earlier commands. */
export function reportFence(
  { node, log, replicaSet, datacenters }: FencedReplica,
  { lockedNames, tags }: { readonly lockedNames: Iterable<string>; readonly tags: Iterable<string> },
): Uint8Array {
  const isMoving = (name: string) => node.homes?.isMoving(toKeyName(name)) === true;
  const isOwn = ({ epoch }: EntryId) => datacenterOf(epoch) === replicaSet.datacenter;
  const { ids } = log.version;
  const hasLocks = Iterator.from(lockedNames).some(isMoving) || datacenters.witnesses.hasPromisedLease ||
    Iterator.from(tags).some((tag) => node.homes?.failover?.isClosed(tag));
  const hasConflicts = datacenters.mayChange((name) =>
    isMoving(name) || node.homes?.failover?.hasStale(toKeyName(name)) === true
  );
  const out = new ByteWriter();
  // The receiver of a compacted backlog asks for the repair, if that has lost changes.
  const needsRepair = node.pendingRepair === "gaps" || log.intactAfter > log.oldest;
  const [own, merged] = [ids.filter(isOwn), ids.filter((id) => !isOwn(id))];
  reportCodec.write({ own, merged, hasLocks, hasConflicts, needsRepair, isEmptied: !datacenters.isFilled }, out);
  return out.bytes.subarray(0, out.length);
}

export function readFence(reply: Uint8Array): FenceReport {
  return reportCodec.read(new BinaryReader(reply));
}
