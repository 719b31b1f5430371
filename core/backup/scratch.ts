/**
 * Temporary files that only this process can read, so that neither a crash nor a disk's free space reveals their data.
 *
 *     nonce (8) | the data, encrypted with AES-256-CTR
 *
 * The key exists only in memory. The functions here encrypt the files in a `scratchFolder`, and leave others plain.
 */
import { createCipheriv, randomBytes } from "node:crypto";
import { temporaryFolder } from "./local_files.ts";
import { writeAll } from "./write_all.ts";

const KEY = randomBytes(32);
/** Part of the name of this process's scratch folders. */
const MARK = `encrypted-${randomBytes(6).toString("hex")}-`;
const NONCE_BYTES = 8;
const BLOCK_BYTES = 16;

/** What transfers need of an open file. */
export interface LocalFile extends Pick<Deno.FsFile, "read" | "readSync" | "writeSync" | "sync">, Disposable {
  /** Moves to this offset from the start. */
  seek(offset: number, from: Deno.SeekMode.Start): Promise<number>;
  /** Empties the file. A `seek` must follow. */
  truncate(): Promise<void>;
}

/** Returns the path of a new folder in `parent`, which is deleted when the process exits. */
export function scratchFolder(parent: string): Promise<string> {
  return temporaryFolder(parent, MARK);
}

/** Opens a file for reading, or creates it for reading and writing. */
export function openLocal(path: string, mode: "read" | "create" = "read"): LocalFile {
  const options = mode === "create" && { write: true, create: true, truncate: true, mode: 0o600 };
  return viewOf(path, Deno.openSync(path, { read: true, ...options }));
}

/** `file` is open for reading, and at its start. */
export function viewOf(path: string, file: Deno.FsFile): LocalFile {
  return path.includes(MARK) ? new EncryptedFile(file) : file;
}

export function sizeOfLocal(path: string): number {
  return Math.max(0, Deno.statSync(path).size - (path.includes(MARK) ? NONCE_BYTES : 0));
}

export function readLocal(path: string): Uint8Array {
  using file = openLocal(path);
  const bytes = new Uint8Array(sizeOfLocal(path));
  for (let filled = 0; filled < bytes.length;) filled += file.readSync(bytes.subarray(filled)) ?? Infinity;
  return bytes;
}

/** Creates the file if it doesn't exist. */
export function appendLocal(path: string, bytes: Uint8Array): void {
  using file = Deno.openSync(path, { create: true, read: true, append: true, mode: 0o600 });
  writeAll(path.includes(MARK) ? new EncryptedFile(file, sizeOfLocal(path)) : file, bytes);
}

class EncryptedFile implements LocalFile {
  readonly #file: Deno.FsFile;
  #nonce: Uint8Array = new Uint8Array(NONCE_BYTES);
  /** The offset in the data. */
  #offset: number;

  /** `offset` is the end of the data for a file that is open for appending. */
  constructor(file: Deno.FsFile, offset = 0) {
    this.#file = file;
    this.#offset = offset;
    if (file.readSync(this.#nonce) === null) this.#begin();
  }
  /** New content gets a new nonce, because two texts under one key stream would reveal each other. */
  #begin(): void {
    this.#file.seekSync(0, Deno.SeekMode.Start);
    writeAll(this.#file, this.#nonce = randomBytes(NONCE_BYTES));
  }

  async read(buffer: Uint8Array): Promise<number | null> {
    return this.#decrypt(buffer, await this.#file.read(buffer));
  }
  readSync(buffer: Uint8Array): number | null {
    return this.#decrypt(buffer, this.#file.readSync(buffer));
  }
  writeSync(bytes: Uint8Array): number {
    writeAll(this.#file, this.#apply(bytes));
    return bytes.length;
  }
  async seek(offset: number): Promise<number> {
    await this.#file.seek(NONCE_BYTES + offset, Deno.SeekMode.Start);
    return this.#offset = offset;
  }
  async truncate(): Promise<void> {
    await this.#file.truncate();
    this.#begin();
  }
  /** Does nothing, because the data is lost with the process anyway. */
  sync(): Promise<void> {
    return Promise.resolve();
  }
  [Symbol.dispose](): void {
    this.#file.close();
  }

  #decrypt(buffer: Uint8Array, count: number | null): number | null {
    if (count !== null) buffer.set(this.#apply(buffer.subarray(0, count)));
    return count;
  }
  /** Encrypts or decrypts the bytes at the offset, and moves past them. */
  #apply(bytes: Uint8Array): Uint8Array {
    const counter = new Uint8Array(BLOCK_BYTES);
    counter.set(this.#nonce);
    new DataView(counter.buffer).setBigUint64(NONCE_BYTES, BigInt(Math.floor(this.#offset / BLOCK_BYTES)));
    const cipher = createCipheriv("aes-256-ctr", KEY, counter);
    cipher.update(new Uint8Array(this.#offset % BLOCK_BYTES));
    this.#offset += bytes.length;
    return cipher.update(bytes);
  }
}
