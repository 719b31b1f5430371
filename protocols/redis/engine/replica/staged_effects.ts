/**
 * Encodes the parts of a large snapshot (core/replication/replica/datacenters/large_snapshots.ts). A part is an EXISTS
 * command, so it changes nothing on a Redis server. The engine recognizes it by its number of arguments:
 *
 *     EXISTS key database slot transfer index bytes
 *
 * The index of the last part is negative.
 */
import type { Effect } from "../../../../core/effects/effect.ts";
import type { StagedPart } from "../../../../core/effects/replica_datastore.ts";
import { decodeLatin1 } from "../../../../core/lib/bytes.ts";
import type { Request } from "../../../../core/pipeline/request.ts";
import { overwrite } from "../../effects/key_commands.ts";

const ARG_COUNT = 7;

export function stagedEffectOf({ name, slot, transfer, index, isLast, bytes }: StagedPart): Effect {
  return overwrite(name, "EXISTS", `${name.database}`, `${slot}`, transfer, `${isLast ? -index : index}`, bytes);
}

/** Takes an EXISTS, whose bytes the part borrows. Undefined for a plain one. */
export function readStagedPart(request: Request): StagedPart | undefined {
  if (request.argCount !== ARG_COUNT) return undefined;
  const [key, database, slot, transfer, index] = [1, 2, 3, 4, 5].map((arg) => decodeLatin1(request.arg(arg)));
  const [name, number] = [{ database: Number(database), key: key! }, Number(index)];
  return {
    name,
    slot: Number(slot),
    transfer: transfer!,
    index: Math.abs(number),
    isLast: number < 0,
    bytes: request.arg(6),
  };
}
