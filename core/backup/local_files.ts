/** The local files of transfers. */
import { dirname } from "node:path";
import { denoFileSystem } from "../system/deno_file_system.ts";
import { tryLock } from "../system/file_lock.ts";
import { messageOf } from "../system/logger.ts";
import { TransferError } from "./errors.ts";

/** For `catch`: ignores that a file doesn't exist. */
export function unlessMissing(error: unknown): undefined {
  if (!(error instanceof Deno.errors.NotFound)) throw error;
}

/** Lets `write` fill and fsync `PATH.partial`, and renames that file to `path`. */
export async function replaceFile<T>(path: string, write: (file: Deno.FsFile) => Promise<T>): Promise<T> {
  const existing = await Deno.stat(path).catch(() => undefined);
  if (existing?.isFile === false) throw new TransferError(`${path} exists and isn't a regular file`);
  const partial = `${path}.partial`;
  using file = await Deno.open(partial, { create: true, read: true, write: true, mode: 0o600 });
  if (!tryLock(file)) throw new TransferError(`another backup is writing ${partial}`);
  try {
    await file.truncate();
    const result = await write(file);
    await Deno.rename(partial, path);
    denoFileSystem.flushFolder(dirname(path));
    return result;
  } catch (error) {
    await Deno.remove(partial).catch(() => {});
    throw error;
  }
}

/** Returns the path of a new folder in `parent`, which is deleted when the process exits. */
export async function temporaryFolder(parent: string, mark = ""): Promise<string> {
  try {
    await Deno.mkdir(parent, { recursive: true });
    const path = await Deno.makeTempDir({ dir: parent, prefix: `dynomite-temporary-${mark}` });
    addEventListener("unload", () => Deno.removeSync(path, { recursive: true }));
    return path;
  } catch (error) {
    throw new TransferError(
      `can't write temporary files: ${messageOf(error)}; name a writable folder with --state-dir`,
    );
  }
}
