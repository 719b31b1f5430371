/**
 * Nodes that start in the same folder would share the default data file. The engine's own lock comes too late for that:
 * a node with `host` first joins its cluster, as the member that the node file names.
 */
import { resolve } from "node:path";
import { lockPath } from "../../../core/system/data_file_names.ts";
import { denoFileSystem } from "../../../core/system/deno_file_system.ts";
import type { OpenFile } from "../../../core/system/file_system.ts";
import { messageOf } from "../../../core/system/logger.ts";
import { DEFAULT_DATA, followLinks } from "../../options/data_path.ts";

/** Reserves the default data file. Throws if another node has it, or if its folder can't be written. */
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
