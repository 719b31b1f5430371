/**
 * The files of a machine, as far as data files need them.
 *
 * A power failure can undo everything that wasn't fsynced, in any order. `OpenFile.flush` fsyncs the bytes of a file,
 * but not its name: a file that was created, renamed or removed needs `flushFolder`. The end of a process neither
 * undoes nor fsyncs anything, so a start can find bytes and names that aren't on the disk yet.
 *
 * Methods block and throw if they fail, except those that work in the background. If the disk is full, the error has a
 * `code` such as `ENOSPC`.
 */
export interface FileSystem {
  /**
   * The sizes at which a data file is split and compacted are multiples of this. A simulated disk has a small unit, so
   * that a short run has many segments.
   */
  readonly unitBytes: number;
  open(path: string, mode: OpenMode): OpenFile;
  /** Returns undefined if there is no such file or folder. */
  stat(path: string): FileStatus | undefined;
  /** Returns the names in a folder. */
  list(folder: string): string[];
  /** Replaces the file `to` if it exists. */
  rename(from: string, to: string): void;
  remove(path: string): void;
  /** Removes a file, which takes long if it is large. Never rejects, and leaves the file if it fails. */
  removeInBackground(path: string): Promise<void>;
  createFolder(path: string): void;
  /** Removes a folder with all that is in it. */
  removeFolder(path: string): void;
  flushFolder(path: string): void;
  flushFolderInBackground(path: string): Promise<void>;
  /**
   * Identifies the page cache that holds a folder's writes until they are fsynced. It changes when the machine boots,
   * and when the volume is mounted again. Undefined if that can't be detected.
   */
  cacheId(folder: string): string | undefined;
  /** The space of the volume that has this folder. Undefined if that can't be detected. */
  space(folder: string): VolumeSpace | undefined;
  /** The time that a file would get as `changedAt` now. */
  now(): number;
}

/** `read` and `write` need a file that exists. `create` creates one that is missing, and `replace` also empties it. */
export type OpenMode = "read" | "write" | "create" | "replace";

/** Counted as `df` does: without the blocks that are reserved for root. */
export interface VolumeSpace {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export interface FileStatus {
  readonly size: number;
  /** Stays the same when the file is renamed, and when the machine boots. A copy has a different id. */
  readonly id: string;
  /** When the file's bytes or attributes changed last, ms. No tool that copies files can set it. */
  readonly changedAt: number;
}

export interface OpenFile extends Disposable {
  /**
   * Fills `bytes` with the file from `offset` on. Returns the number of bytes read, which is lower at the end of the
   * file.
   */
  read(bytes: Uint8Array, offset: number): number;
  /** Writes all bytes, which are borrowed. If it throws, it may have written some. */
  write(bytes: Uint8Array, offset: number): void;
  truncate(size: number): void;
  /** Truncates without blocking. Until it settles, the file can be used only through other handles. */
  truncateInBackground(size: number): Promise<void>;
  /** Fsyncs the file's data. Needs a mode other than `read`, as `flushInBackground` does. */
  flush(): void;
  /** Fsyncs without blocking. Until it settles, the file can be used only through other handles. */
  flushInBackground(): Promise<void>;
  stat(): FileStatus;
  /**
   * Returns false if another process has the lock. The lock is released when the process exits or the file is closed.
   */
  tryLock(): boolean;
  close(): void;
}
