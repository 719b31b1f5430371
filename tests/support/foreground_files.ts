import { denoFileSystem } from "../../core/system/deno_file_system.ts";
import type { FileSystem } from "../../core/system/file_system.ts";

/**
 * This machine's files, without work on other threads, for nodes on a simulated clock. That clock doesn't wait for a
 * thread, so minutes could pass on it during one fsync.
 */
export const foregroundFiles: FileSystem = {
  ...denoFileSystem,
  open(path, mode) {
    const file = denoFileSystem.open(path, mode);
    file.flushInBackground = () => Promise.try(() => file.flush());
    file.truncateInBackground = (size) => Promise.try(() => file.truncate(size));
    return file;
  },
  removeInBackground: (path) => Promise.try(() => denoFileSystem.remove(path)).catch(() => {}),
  flushFolderInBackground: (path) => Promise.try(() => denoFileSystem.flushFolder(path)),
};
