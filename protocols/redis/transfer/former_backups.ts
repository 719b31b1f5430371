/** Rotates or preserves the file that a new backup replaces. */
import { amount } from "../../../core/lib/amounts.ts";
import { TransferError } from "../client/errors.ts";
import { RdbFile } from "./files/rdb_reader.ts";
import { Selection, sum } from "./keys.ts";
import { unlessMissing } from "./files/local_files.ts";

/** A backup with less than this share of the previous backup's keys may follow a mistaken FLUSHALL. */
export const SHARE_MIN = 1 / 2;

/**
 * Renames the file at `path`, if there is one and it is to be kept. `next`: the backup that is about to take its place.
 * `count`: backups to keep, including the new one. Returns a notice for the operator, if any.
 */
export async function retireBackup(
  path: string,
  next: { readonly keys: number; readonly bytes: number },
  count: number,
): Promise<string | undefined> {
  const former = await Deno.stat(path).catch(unlessMissing);
  if (former === undefined) return undefined;
  // Counting the keys reads the whole file, so do it only if the new backup is smaller.
  const keys = next.bytes < former.size ? await countKeys(path) : 0;
  if (next.keys < SHARE_MIN * keys) {
    const kept = datedName(path, former.mtime ?? new Date());
    await Deno.rename(path, kept);
    return `the previous backup has ${amount(keys, "key")}, far more than this one, so it is kept as ${kept}`;
  }
  for (let age = count - 1; age > 0; age--) {
    await Deno.rename(age === 1 ? path : `${path}.${age - 1}`, `${path}.${age}`).catch(unlessMissing);
  }
}

/** Counts the keys of a backup. Returns 0 if the file can't be restored. */
async function countKeys(path: string): Promise<number> {
  try {
    return sum((await RdbFile.check(path, new Selection())).keys.values());
  } catch (error) {
    if (error instanceof TransferError) return 0;
    throw error;
  }
}

export function datedName(name: string, date: Date): string {
  return `${name}.${date.toISOString().replaceAll(/[-:]/g, "")}`;
}
