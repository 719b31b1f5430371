/** Reads an archive through, without a cluster. */
import { Catalog, describeLastGood } from "../../../core/backup/archive/catalog.ts";
import { BadObject, timeOf, unpack } from "../../../core/backup/archive/format.ts";
import { TransferError } from "../../../core/backup/errors.ts";
import type { Store } from "../../../core/backup/stores/store.ts";
import { amount, count } from "../../../core/lib/amounts.ts";
import { Selection } from "../keys.ts";
import type { Progress } from "../progress.ts";
import { ChangeReplay } from "./change_replay.ts";
import { download, readKeys } from "./restoration.ts";

export interface CheckResult {
  objects: number;
  bytes: number;
  keys: number;
  changes: number;
  readonly problems: string[];
}

/** Verifies the checksums and the chain, and parses each key and command. */
export async function checkArchive(store: Store, catalog: Catalog, progress: Progress): Promise<CheckResult> {
  const result: CheckResult = { objects: 0, bytes: 0, keys: 0, changes: 0, problems: [] };
  const replay = new ChangeReplay(new Selection());
  const present = new Set<string>();
  const damaged = new Map<string, string>();
  for await (const [name, bytes] of download(store, [...catalog.names])) {
    // Retention may have deleted it meanwhile. If another object needs it, it is reported below.
    if (bytes === undefined) continue;
    present.add(name);
    progress.begin(`checking: ${count(++result.objects)} of ${amount(catalog.names.size, "object")}`);
    result.bytes += bytes.length;
    try {
      for (const record of unpack(name, bytes)) {
        if (record.type === "keys") result.keys += readKeys(name, record).entries.length;
        else if (record.type === "changes") result.changes += replay.survey(record.body);
      }
    } catch (error) {
      if (!(error instanceof TransferError)) throw error;
      damaged.set(name, error instanceof BadObject ? error.message : `${name}: ${error.message}`);
    }
  }
  const { missing, newest } = new Catalog(present);
  const intact = new Catalog(present.difference(damaged));
  for (const [name, text] of damaged) result.problems.push(text + describeLastGood(intact, timeOf(name)));
  for (const { name, time } of missing) result.problems.push(`${name} is missing${describeLastGood(intact, time)}`);
  if (newest === undefined) result.problems.push("no moment can be restored");
  for (const name of replay.moduleCommands) {
    result.problems.push(`keys that ${name} has changed can't be restored until the next snapshot`);
  }
  return result;
}
