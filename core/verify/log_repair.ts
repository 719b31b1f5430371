/** Asks the primary of a key to give its value to all replicas. */
import { Feature, type VersionGate } from "../contracts/cluster_version.ts";
import type { KeyCodec } from "../contracts/copy_codec.ts";
import { LogReceiver } from "../coordinator/log_primary.ts";
import type { LogParts } from "../coordinator/log_router.ts";
import { CommandKind, emptyCommand, type KeyName } from "../effects/effect.ts";
import { encodeLatin1 } from "../lib/bytes.ts";
import { Consistency } from "../pipeline/consistency.ts";
import { type ClusterCopies, CopyError } from "./cluster_copies.ts";

export interface LogRepairParts extends LogParts {
  readonly copies: ClusterCopies<KeyCodec>;
  readonly version: VersionGate;
}

/**
 * Other datacenters receive the value as a snapshot, on which they replay their concurrent writes
 * (replication/replica/datacenters/conflicted_keys.ts). Throws a CopyError if the primary doesn't answer.
 */
export async function repairThroughLog(name: KeyName, log: number, parts: LogRepairParts): Promise<void> {
  const { copies, version } = parts;
  const router = parts.router.toHomeOf?.(name) ?? parts.router;
  if (!version.allows(Feature.RepairRequests)) {
    const primary = new LogReceiver({ ...parts, router }, log, Consistency.Quorum);
    await copies.ask(primary, 0, name.database, copies.codec.logAgain(encodeLatin1(name.key)));
    return;
  }
  await new Promise((replied, reject) =>
    router.submit(log, { ...emptyCommand(CommandKind.Repair), awaited: [name] }, Consistency.Quorum, {
      replied,
      failed: (failure) => reject(new CopyError(0, String(failure))),
    })
  );
}
