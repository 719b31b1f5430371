/** Reads and replaces the files that options and flags name. */
import { dirname } from "node:path";
import { denoFileSystem } from "../../core/system/deno_file_system.ts";
import { describeReadError } from "../../core/system/read_error.ts";
import { decodeText } from "../../core/lib/text_encoding.ts";

/** Throws an error that says why the file can't be read, without its path. */
export async function readTextFile(path: string): Promise<string> {
  return decodeText(await Deno.readFile(path).catch(throwReadError));
}
/** Reads a UTF-8 or UTF-16 file synchronously. An error gives the reason, without the path. */
export function readTextFileSync(path: string): string {
  let bytes: Uint8Array;
  try {
    bytes = Deno.readFileSync(path);
  } catch (error) {
    throwReadError(error);
  }
  return decodeText(bytes);
}
function throwReadError(error: unknown): never {
  const isFolder = error instanceof Deno.errors.IsADirectory;
  throw new Error(isFolder ? "expected a file, got a directory" : describeReadError(error));
}

export function exists(path: string): boolean {
  try {
    Deno.lstatSync(path);
    return true;
  } catch {
    return false;
  }
}

/**
 * Replaces a file atomically, so that readers, a crash and a power failure find either the old or the new content. The
 * temporary file is named `path + suffix`. Without `mode`, only the owner may read the new file.
 */
export function replaceFile(path: string, suffix: string, content: Uint8Array, mode?: number): void {
  const next = path + suffix;
  Deno.writeFileSync(next, content, { mode: 0o600 });
  {
    using file = denoFileSystem.open(next, "write");
    if (mode !== undefined) Deno.chmodSync(next, mode);
    file.flush();
  }
  Deno.renameSync(next, path);
  denoFileSystem.flushFolder(dirname(path));
}
