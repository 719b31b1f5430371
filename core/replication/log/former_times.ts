/**
 * When a backlog of 0.7 has lost entries, that release keeps the times of their keys in files `LOG.N.times`, and needs
 * them for its resync. This release doesn't use them, so it must not take over such a backlog.
 */
import { integer, optional, struct } from "../../lib/binary_codec.ts";
import type { FileSystem } from "../../system/file_system.ts";
import { silentLogger } from "../../system/logger.ts";
import { BacklogFolder, decoded, numberOf } from "./backlog_folder.ts";

export const TIMES_SUFFIX = ".times";

/** How the first frames of the two kinds of files begin. `after` is the position that precedes their entries. */
const start = struct<{ after: number }>({ after: integer });
const timesStart = struct<{ previous: number; first: number; head: { after: number } | undefined }>({
  previous: integer,
  first: integer,
  head: optional(start),
});

/** Throws if the backlog folder at `path` is such a one. */
export function refuseFormerResync(files: FileSystem, path: string): void {
  if (!hasOnlyTimes(new BacklogFolder({ files, path, maxBytes: undefined, logger: silentLogger }))) return;
  throw new Error(
    `cannot use the backlog in ${path}: another datacenter needs a resync that only version 0.7 can finish. ` +
      "Run 0.7 until status shows that the datacenters are in sync, or remove that datacenter. " +
      `To go on, although older values may then win, delete the files *${TIMES_SUFFIX} in that folder`,
  );
}

/** True if a log has times that reach further back than its entries. */
function hasOnlyTimes(folder: BacklogFolder): boolean {
  const names = folder.list().sort((a, b) => numberOf(a) - numberOf(b));
  return Map.groupBy(names, (name) => parseInt(name)).values().some((own) => {
    const heads = own.values().filter((name) => name.endsWith(TIMES_SUFFIX))
      .map((name) => decoded(2, timesStart, folder.read(name)[0])?.head);
    const timed = heads.toArray().findLast((head) => head !== undefined);
    if (timed === undefined) return false;
    const oldest = own.find((name) => !name.endsWith(TIMES_SUFFIX));
    return oldest === undefined || timed.after < (decoded(1, start, folder.read(oldest)[0])?.after ?? 0);
  });
}
