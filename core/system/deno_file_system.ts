import { mkdirSync, statfsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { tryLock } from "./file_lock.ts";
import type { FileStatus, FileSystem, OpenFile, OpenMode } from "./file_system.ts";
import { pageCacheId } from "./deno_page_cache.ts";

const openOptions: Readonly<Record<OpenMode, Deno.OpenOptions>> = {
  read: { read: true },
  write: { read: true, write: true },
  create: { read: true, write: true, create: true },
  replace: { read: true, write: true, create: true, truncate: true },
};

/** The files of this machine. They hold users' data, so only their owner has access to those that were opened. */
export const denoFileSystem: FileSystem = {
  unitBytes: 1 << 20,
  open(path, mode) {
    restrictToOwner(path);
    return new DenoFile(Deno.openSync(path, { ...openOptions[mode], mode: 0o600 }));
  },
  stat(path) {
    try {
      return statusOf(Deno.statSync(path));
    } catch (error) {
      if (error instanceof Deno.errors.NotFound) return undefined;
      throw error;
    }
  },
  list: (folder) => [...Deno.readDirSync(folder)].map(({ name }) => name),
  rename: (from, to) => Deno.renameSync(from, to),
  remove: (path) => Deno.removeSync(path),
  removeInBackground: (path) => Deno.remove(path).catch(() => {}),
  createFolder: (path) => Deno.mkdirSync(path, { mode: 0o700 }),
  removeFolder: (path) => Deno.removeSync(path, { recursive: true }),
  flushFolder(path) {
    using folder = openFolder(path);
    try {
      folder?.syncSync();
    } catch (error) {
      throwIfSupported(error);
    }
  },
  async flushFolderInBackground(path) {
    using folder = openFolder(path);
    await folder?.sync().catch(throwIfSupported);
  },
  cacheId: pageCacheId,
  space(folder) {
    if (Deno.permissions.querySync({ name: "sys", kind: "statfs" }).state !== "granted") return undefined;
    try {
      const status = statfsSync(folder);
      // Blocks are counted in fragments, whose size older versions of Deno don't report.
      const size = (status as { readonly frsize?: number }).frsize || status.bsize;
      const { blocks, bfree, bavail } = status;
      // Some file systems, such as ramfs, report no blocks at all.
      return blocks > 0 ? { totalBytes: (blocks - bfree + bavail) * size, freeBytes: bavail * size } : undefined;
    } catch {
      return undefined;
    }
  },
  now: () => Date.now(),
};

/** Windows has no way to fsync a folder. */
function openFolder(path: string): Deno.FsFile | undefined {
  return Deno.build.os === "windows" ? undefined : Deno.openSync(path);
}
/** Some network file systems can't fsync a folder. */
function throwIfSupported(error: unknown): void {
  if ((error as { readonly code?: string }).code !== "EINVAL") throw error;
}

export interface TemporaryFile extends OpenFile {
  /** Empties the file on another thread, and then closes it. `close` would block for a time that grows with its size. */
  discard(): void;
}

/** Creates a file without a name. `folder` is undefined for the system's temporary folder. */
export function openTemporaryFile(prefix: string, folder: string | undefined): TemporaryFile {
  const path = Deno.makeTempFileSync({ prefix, dir: folder });
  try {
    return new DenoFile(Deno.openSync(path, openOptions.write));
  } finally {
    Deno.removeSync(path);
  }
}

/** Removes the permissions of the group and of others from a file, if that is possible. */
export function restrictToOwner(path: string): void {
  try {
    const { isFile, mode } = Deno.statSync(path);
    if (isFile && mode !== null && (mode & 0o077) !== 0) Deno.chmodSync(path, mode & 0o700);
  } catch {
    // The file is missing, belongs to another user, or is on a file system without permissions.
  }
}

/** Inode numbers are reused, and device numbers can change at a boot. Deno has `ctime` only in seconds. */
function statusOf({ size, ino, birthtime, ctime, mtime }: Deno.FileInfo): FileStatus {
  return { size, id: `${ino}:${birthtime?.getTime()}`, changedAt: Math.max(Number(ctime), Number(mtime)) };
}

const UNKNOWN_OFFSET = -1;

class DenoFile implements OpenFile {
  readonly #file: Deno.FsFile;
  /** The offset of the handle. One append after another needs no seek. */
  #offset = 0;

  constructor(file: Deno.FsFile) {
    this.#file = file;
  }

  read(bytes: Uint8Array, offset: number): number {
    this.#seek(offset);
    let length = 0;
    while (length < bytes.length) {
      const count = this.#file.readSync(bytes.subarray(length));
      if (count === null) break;
      length += count;
    }
    this.#offset = offset + length;
    return length;
  }
  write(bytes: Uint8Array, offset: number): void {
    this.#seek(offset);
    for (let done = 0; done < bytes.length;) done += this.#file.writeSync(done === 0 ? bytes : bytes.subarray(done));
    this.#offset = offset + bytes.length;
  }
  /** The offset stays unknown if the access that follows fails. */
  #seek(offset: number): void {
    const isThere = offset === this.#offset;
    this.#offset = UNKNOWN_OFFSET;
    if (!isThere) this.#file.seekSync(offset, Deno.SeekMode.Start);
  }
  truncate(size: number): void {
    this.#file.truncateSync(size);
  }
  truncateInBackground(size: number): Promise<void> {
    return this.#file.truncate(size);
  }
  flush(): void {
    this.#file.syncDataSync();
  }
  flushInBackground(): Promise<void> {
    return this.#file.syncData();
  }
  stat(): FileStatus {
    return statusOf(this.#file.statSync());
  }
  tryLock(): boolean {
    return tryLock(this.#file);
  }
  close(): void {
    this.#file.close();
  }
  discard(): void {
    const close = () => this.close();
    this.#file.truncate(0).then(close, close);
  }
  [Symbol.dispose](): void {
    this.#file[Symbol.dispose]();
  }
}

/** Creates a folder and its parents, so that they survive a power failure. */
export function createFolder(path: string, mode?: number): void {
  const first = mkdirSync(resolve(path), { recursive: true, mode });
  if (first === undefined) return;
  for (let folder = resolve(path); folder.length >= first.length; folder = dirname(folder)) {
    denoFileSystem.flushFolder(dirname(folder));
  }
}
