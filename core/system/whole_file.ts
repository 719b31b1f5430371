/** Small files that are read and replaced as a whole. */
import { dirname } from "node:path";
import type { FileSystem } from "./file_system.ts";

export function readWhole(files: FileSystem, path: string): Uint8Array {
  using file = files.open(path, "read");
  const bytes = new Uint8Array(file.stat().size);
  return bytes.subarray(0, file.read(bytes, 0));
}

/** Replaces a file atomically, and fsyncs it. The temporary file is named `path + suffix`. */
export function replaceWhole(files: FileSystem, path: string, suffix: string, content: Uint8Array): void {
  {
    using file = files.open(path + suffix, "replace");
    file.write(content, 0);
    file.flush();
  }
  files.rename(path + suffix, path);
  files.flushFolder(dirname(path));
}
