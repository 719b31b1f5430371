/** Reads the files that options and flags name. */
import { describeReadError } from "../core/system/read_error.ts";
import { decodeText } from "../core/lib/text_encoding.ts";

/** Throws an error that says why the file can't be read, without its path. */
export async function readTextFile(path: string): Promise<string> {
  let bytes: Uint8Array | undefined;
  try {
    path = storedName(path);
    // The error of reading a directory would be `Is a directory (os error 21)`.
    if (!(await Deno.stat(path)).isDirectory) bytes = await Deno.readFile(path);
  } catch (error) {
    throw new Error(describeReadError(error));
  }
  if (bytes === undefined) throw new Error("expected a file, got a directory");
  const text = decodeText(bytes);
  if (text === undefined) throw new Error("expected text in UTF-8 or UTF-16, got other bytes");
  return text;
}

/**
 * An accent is a part of its letter, or a character of its own, as in files from macOS. Both look the same. Returns the
 * form of the path that exists, or else the given one.
 */
export function storedName(path: string): string {
  const forms = new Set([path, path.normalize("NFC"), path.normalize("NFD")]);
  return forms.size === 1 ? path : [...forms].find(exists) ?? path;
}

function exists(path: string): boolean {
  try {
    Deno.lstatSync(path);
    return true;
  } catch {
    return false;
  }
}
