/** The files that the program keeps in its working directory if it has no `--data`. */
import { resolve } from "node:path";
import { isContact } from "../../../core/ring/topology.ts";
import { backlogPath, lockPath } from "../../../core/system/data_file_names.ts";
import { denoFileSystem } from "../../../core/system/deno_file_system.ts";
import type { OpenFile } from "../../../core/system/file_system.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { formatAddress } from "../../../core/system/transport.ts";
import { DEFAULT_DATA, followLinks } from "../../options/data_path.ts";
import type { Conf } from "../../options/schema.ts";

/**
 * Reserves the default data file. Throws if another node has it, or if its folder can't be written. The engine's own
 * lock comes too late: a node with `host` first joins its cluster, as the member that the node file names.
 */
export function lockDefaultData(): Disposable {
  let lock: OpenFile | undefined;
  try {
    lock = denoFileSystem.open(lockPath(followLinks(DEFAULT_DATA)), "create");
    if (!lock.tryLock()) throw new Error("it is in use by another process");
    return lock;
  } catch (error) {
    lock?.close();
    throw new Error(
      `cannot use the data file ${resolve(DEFAULT_DATA)}: ${messageOf(error)}. ` +
        "Name another file with --data FILE, or keep the data only in memory with --servers embedded",
      { cause: error },
    );
  }
}

/**
 * The backlog folder of a static node in front of a server, whose data outlasts the node. It is named after the peer
 * address, because nodes can share a working directory. Throws if the seeds need one, but it couldn't be created.
 */
export function defaultBacklog({ server, replication, dynListen, dynSeeds, datacenter }: Conf): string | undefined {
  if (server.kind === "embedded" || replication === "leaderless" || dynListen === undefined) return undefined;
  try {
    Deno.removeSync(Deno.makeTempFileSync({ dir: "." }));
  } catch (error) {
    if (dynSeeds.every((seed) => isContact(seed) || seed.datacenter === datacenter)) return undefined;
    throw new Error(
      `cannot keep the backlog for other datacenters in ${resolve()}: ${messageOf(error)}. ` +
        "Name another place with --data FILE",
      { cause: error },
    );
  }
  return backlogPath(`dynomite-${formatAddress(dynListen).replaceAll(/[^\w.]/g, "-")}.db`);
}
