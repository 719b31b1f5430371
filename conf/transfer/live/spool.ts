/**
 * The changes that a server has sent, in files. A server drops a replica that doesn't read them
 * (`client-output-buffer-limit replica`), so they are stored while the snapshot is imported or the cluster is down.
 * Each file is named after the replication offset at which it begins.
 */
import { writeAll } from "../../../core/backup/write_all.ts";
import type { Reader } from "../../../protocols/redis/wire/input.ts";

const FILE_BYTES = 32 * 1024 * 1024;
/** Maximum size of the spool. Beyond it, the server has to buffer new changes. */
const BYTES_MAX = 16 * 1024 * 1024 * 1024;

export class Spool implements Disposable {
  /** The replication offset after the last byte. */
  end: number;
  readonly #folder: string;
  /** Where each file begins. */
  readonly #starts: number[];
  #file: Deno.FsFile;
  #appended = Promise.withResolvers<void>();
  #isClosed = false;

  /** Reuses the folder's files if they contain `offset`. Otherwise starts an empty spool at `offset`. */
  constructor(folder: string, offset: number) {
    this.#folder = folder;
    const found = [...Deno.readDirSync(folder)].map(({ name }) => Number(name)).filter(Number.isInteger);
    const starts: number[] = this.#starts = [];
    let end = -1;
    for (const start of found.sort((a, b) => a - b)) {
      // After a power failure, files can be shorter than they were.
      if (start <= offset) starts.length = 0;
      else if (start !== end) continue;
      starts.push(start);
      end = start + Deno.statSync(this.#pathOf(start)).size;
    }
    if (end < offset) starts.length = 0;
    for (const start of found) if (!starts.includes(start)) Deno.removeSync(this.#pathOf(start));
    if (starts.length === 0) starts.push(end = offset);
    this.end = end;
    this.#file = this.#open();
  }

  get isFull(): boolean {
    return this.end - this.#starts[0]! > BYTES_MAX;
  }

  append(bytes: Uint8Array): void {
    if (this.end - this.#starts.at(-1)! >= FILE_BYTES) {
      this.#file.close();
      this.#starts.push(this.end);
      this.#file = this.#open();
    }
    writeAll(this.#file, bytes);
    this.end += bytes.length;
    this.#appended.resolve();
    this.#appended = Promise.withResolvers();
  }

  /** Returns a reader that waits at the end for more bytes, until the spool is closed. */
  readerFrom(offset: number): Reader {
    return {
      read: async (buffer) => {
        while (offset === this.end && !this.#isClosed) await this.#appended.promise;
        if (this.#isClosed) return null;
        const start = this.#starts.findLast((start) => start <= offset)!;
        using file = Deno.openSync(this.#pathOf(start));
        file.seekSync(offset - start, Deno.SeekMode.Start);
        const count = file.readSync(buffer);
        offset += count ?? 0;
        return count;
      },
    };
  }

  /** Deletes the files that end at or before `offset`. Calls `before` first. */
  trim(offset: number, before: () => void): void {
    while ((this.#starts[1] ?? Infinity) <= offset) {
      before();
      Deno.removeSync(this.#pathOf(this.#starts.shift()!));
    }
  }

  [Symbol.dispose](): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#file.close();
    this.#appended.resolve();
  }

  #open(): Deno.FsFile {
    return Deno.openSync(this.#pathOf(this.#starts.at(-1)!), { create: true, append: true, mode: 0o600 });
  }
  #pathOf(start: number): string {
    return `${this.#folder}/${start}`;
  }
}
