/** Rotates or preserves the file that a new backup replaces. */
import { isEncrypted } from "../../core/backup/age.ts";
import { TransferError } from "../../core/backup/errors.ts";
import { unlessMissing } from "../../core/backup/local_files.ts";
import { amount, bytes } from "../../core/lib/amounts.ts";
import { RdbFile } from "./files/rdb_reader.ts";
import { Selection, sum } from "./keys.ts";

/** A backup with less than this share of the previous backup's keys may follow a mistaken FLUSHALL. */
export const SHARE_MIN = 1 / 2;

interface BackupSize {
  readonly keys: number;
  readonly bytes: number;
}

/**
 * Renames the file at `path`, if there is one and it is to be kept. `next`: the backup that is about to take its place.
 * `count`: backups to keep, including the new one. Returns a notice for the operator, if any.
 */
export async function retireBackup(
  path: string,
  next: BackupSize,
  count: number,
): Promise<string | undefined> {
  const former = await Deno.stat(path).catch(unlessMissing);
  if (former === undefined) return undefined;
  const excess = next.bytes < former.size ? await describeExcess(path, former.size, next) : undefined;
  if (excess !== undefined) {
    const kept = datedName(path, former.mtime ?? new Date());
    await Deno.rename(path, kept);
    return `the previous backup has ${excess}, far more than this one, so it is kept as ${kept}`;
  }
  for (let age = count - 1; age > 0; age--) {
    await Deno.rename(age === 1 ? path : `${path}.${age - 1}`, `${path}.${age}`).catch(unlessMissing);
  }
}

/** What the file has, if that is far more than `next` has. It reads the whole file, unless that is encrypted. */
async function describeExcess(path: string, size: number, next: BackupSize): Promise<string | undefined> {
  if (await isEncrypted(path)) return next.bytes < SHARE_MIN * size ? bytes(size) : undefined;
  const keys = await countKeys(path);
  return next.keys < SHARE_MIN * keys ? amount(keys, "key") : undefined;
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
