import { randomBytes } from "node:crypto";
import type { FileSystem, OpenFile } from "../../../system/file_system.ts";

/** File systems compress and deduplicate extents of at most this size, so each one gets random bytes. */
const EXTENT_BYTES = 128 * 1024;

const noSpaceCodes: ReadonlySet<string> = new Set(["ENOSPC", "EDQUOT", "EFBIG"]);
/** True if the disk is full, or a limit for the user or the process is reached. */
export function isNoSpace(error: unknown): boolean {
  const { code } = error as { readonly code?: string };
  return code !== undefined && noSpaceCodes.has(code);
}

/** A file that holds disk space for later use. It stays open, so that resizing needs no file descriptor. */
export class AllocatedFile {
  size: number;
  /** Why the file couldn't grow, if that wasn't for lack of space. */
  problem: string | undefined;
  readonly #file: OpenFile;
  readonly #openAgain: () => OpenFile;
  #state: "idle" | "shrinking" | "closed" = "idle";

  /** Creates the file if it is missing. */
  constructor(files: FileSystem, path: string) {
    this.#file = files.open(path, "create");
    this.#openAgain = () => files.open(path, "write");
    this.size = this.#file.stat().size;
  }

  /** Appends random bytes until the file has `size` bytes, unless it is shrinking. Returns false if that fails. */
  grow(size: number): boolean {
    this.problem = undefined;
    if (this.size >= size || this.#state === "shrinking") return true;
    // Others may have written to the file.
    this.size = this.#file.stat().size;
    const bytes = this.size < size ? randomBytes(Math.min(EXTENT_BYTES, size - this.size)) : undefined;
    try {
      while (this.size < size) {
        const extent = bytes!.subarray(0, size - this.size);
        this.#file.write(extent, this.size);
        this.size += extent.length;
      }
    } catch (error) {
      this.size = this.#file.stat().size;
      if (!isNoSpace(error)) this.problem = (error as Error).message;
      return false;
    }
    return true;
  }

  /** Returns all but the first `size` bytes to the disk. */
  shrink(size: number): void {
    if (this.size <= size) return;
    this.#file.truncate(size);
    this.size = size;
  }
  /** Like `shrink`, without waiting for the disk. Never rejects. */
  async shrinkInBackground(size: number): Promise<void> {
    if (this.size <= size || this.#state !== "idle") return;
    this.#state = "shrinking";
    this.size = size;
    try {
      using file = this.#openAgain();
      await file.truncateInBackground(size);
    } catch {
      // The process may be out of file descriptors. The open handle truncates the file then.
    }
    if (this.#state !== "shrinking") return;
    this.#state = "idle";
    const wanted = this.size;
    try {
      // If a later `shrink` has finished first, the file now ends in a hole, which holds no space.
      this.size = this.#file.stat().size;
      this.shrink(wanted);
    } catch {
      // `size` includes the surplus, so the next call returns it.
    }
  }

  /** The lock ends with the process, or when the file is closed. */
  tryLock(): boolean {
    return this.#file.tryLock();
  }
  close(): void {
    this.#state = "closed";
    this.#file.close();
  }
}
