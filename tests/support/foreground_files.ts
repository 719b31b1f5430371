import { denoFileSystem } from "../../core/system/deno_file_system.ts";
import type { FileSystem } from "../../core/system/file_system.ts";

/**
 * This machine's files, without work on other threads. An engine closes without waiting for that work, so it could
 * outlive a test, and be reported as a leak.
 */
export const foregroundFiles: FileSystem = {
  ...denoFileSystem,
  open(path, mode) {
    const file = denoFileSystem.open(path, mode);
    file.flushInBackground = () => Promise.try(() => file.flush());
    file.truncateInBackground = (size) => Promise.try(() => file.truncate(size));
    return file;
  },
  removeInBackground: denoFileSystem.remove,
  flushFolderInBackground: (path) => Promise.try(() => denoFileSystem.flushFolder(path)),
};
