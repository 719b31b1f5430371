/** Writes all keys of a cluster to an RDB file. The file is renamed into place once it is complete and fsynced. */
import { type LocalFile, openLocal, scratchFolder } from "../../core/backup/scratch.ts";
import type { Recipients } from "../../core/backup/age.ts";
import { replaceFile } from "../../core/backup/local_files.ts";
import type { SavedRule } from "../../core/backup/saved_rules.ts";
import type { SavedSearch } from "../../core/backup/saved_search.ts";
import { readLibraries } from "../../protocols/redis/rdb/libraries.ts";
import type { Entry } from "../../protocols/redis/rdb/rdb_file.ts";
import { NoSnapshot, readOneByOne, readSnapshots, type SourceParts } from "./backup_sources.ts";
import { RdbWriter } from "./files/rdb_writer.ts";
import { retireBackup } from "./former_backups.ts";

export interface BackupParts extends SourceParts {
  /** The keys are read one by one, and not from snapshots. */
  readonly scans: boolean;
  /** A rack has several nodes or workers, each with a part of the keys. */
  readonly isPartitioned: boolean;
  /** Number of backups to keep, including this one. */
  readonly keep: number;
  /** Valkey has to be able to load the file. */
  readonly isForValkey: boolean;
  /** Encrypts the file. Until then, its content is in a scratch folder in `stateDir`. */
  readonly recipients: Recipients | undefined;
  readonly stateDir: string;
  readonly rules: readonly SavedRule[];
  readonly search?: SavedSearch | undefined;
  /** Replaces the reading of a Redis cluster. */
  readonly writeKeys?: WriteKeys | undefined;
}

/** The first attempt can fail because a server restarts, or refuses CONFIG, which a lone snapshot doesn't need. */
const SNAPSHOT_ATTEMPTS = 2;

/** Writes all keys to `file`. It may create `folder` for temporary files. */
export type WriteKeys = (file: LocalFile, folder: string, parts: BackupParts) => Promise<RdbWriter>;

/** Returns the number of keys. */
export function writeBackup(path: string, parts: BackupParts): Promise<number> {
  return replaceFile(path, async (file) => {
    const { recipients } = parts;
    const keys = await (recipients ? writeEncrypted(file, recipients, parts) : writePlain(file, path, parts));
    const notice = await retireBackup(path, { keys, bytes: (await file.stat()).size }, parts.keep);
    if (notice !== undefined) parts.progress.notice(notice);
    return keys;
  });
}

async function writePlain(file: LocalFile, path: string, parts: BackupParts): Promise<number> {
  const folder = `${path}.partial-keys`;
  const writer = await (parts.writeKeys ?? writeKeys)(file, folder, parts)
    .finally(() => Deno.remove(folder, { recursive: true }).catch(() => {}));
  writer.writeRules(parts.rules);
  writer.writeSearch(parts.search);
  await writer.finish();
  return writer.keys;
}

/** An RDB file's header is known only at its end, so age can't encrypt it while it is written. */
async function writeEncrypted(file: Deno.FsFile, recipients: Recipients, parts: BackupParts): Promise<number> {
  const path = `${await scratchFolder(parts.stateDir)}/backup.rdb`;
  using plain = openLocal(path, "create");
  // Without a name, it doesn't outlast a crash. Windows can't delete an open file.
  if (Deno.build.os !== "windows") await Deno.remove(path);
  const keys = await writePlain(plain, path, parts);
  parts.progress.begin("encrypting");
  await recipients.encryptFile(plain, file);
  await file.sync();
  return keys;
}

async function writeKeys(file: LocalFile, folder: string, parts: BackupParts): Promise<RdbWriter> {
  const { client, progress, whileComplete } = parts;
  const write = async (source: AsyncIterable<readonly Entry[]>) => {
    await file.truncate();
    await file.seek(0, Deno.SeekMode.Start);
    const libraries = readLibraries(await client.expect(0, ["FUNCTION", "DUMP"]) as Uint8Array);
    const writer = new RdbWriter(file, parts.isForValkey, Date.now());
    writer.writeLibraries(libraries);
    for await (const entries of source) await progress.pace(entries.length, writer.write(entries));
    return writer;
  };
  if (!parts.scans) {
    for (let attempt = 1;; attempt++) {
      try {
        return await whileComplete(() => write(readSnapshots(parts, parts.isPartitioned || attempt === 1)));
      } catch (error) {
        if (!(error instanceof NoSnapshot) || attempt === SNAPSHOT_ATTEMPTS) throw error;
      }
    }
  }
  progress.notice("reading the keys one by one, so the backup isn't a point-in-time snapshot");
  return write(readOneByOne(folder, parts));
}
