/** Encryption in the age format (https://c2sp.org/age), with the library age-encryption, which is loaded on demand. */
import { createHash } from "node:crypto";
import type { Decrypter } from "age-encryption";
import { ByteWriter, decodeLatin1, NO_BYTES } from "../lib/bytes.ts";
import { messageOf } from "../system/logger.ts";
import { isSystemError, TransferError } from "./errors.ts";
import type { LocalFile } from "./scratch.ts";
import { writeAll } from "./write_all.ts";

const MAGIC = "age-encryption.org/v1\n";
const CHUNK_BYTES = 65_536;
const TAG_BYTES = 16;
/** The type of the stanza with a file's note. Other programs skip stanzas that they don't know. */
const NOTE = "dynomite";

type Library = typeof import("age-encryption");

export async function isEncrypted(path: string): Promise<boolean> {
  using file = await Deno.open(path);
  return decodeLatin1(await readUpTo(file, new Uint8Array(MAGIC.length))) === MAGIC;
}
async function readUpTo(file: LocalFile, buffer: Uint8Array): Promise<Uint8Array> {
  let filled = 0;
  for (let count; filled < buffer.length && (count = await file.read(buffer.subarray(filled))) !== null;) {
    filled += count;
  }
  return buffer.subarray(0, filled);
}

/** The note of `Recipients.encrypt`. Without the key, nothing proves that it is genuine. */
export function readNote(bytes: Uint8Array): Uint8Array | undefined {
  const head = `${MAGIC}-> ${NOTE}\n`;
  if (decodeLatin1(bytes.subarray(0, head.length)) !== head) return undefined;
  return Uint8Array.fromBase64(
    decodeLatin1(bytes.subarray(head.length, bytes.indexOf("-".charCodeAt(0), head.length))),
  );
}

/** Public keys. Each of their private keys can decrypt. */
export class Recipients {
  /** Eight hex digits that identify this set of keys. */
  readonly id: string;
  readonly #library: Library;
  readonly #keys: readonly string[];

  private constructor(library: Library, keys: readonly string[]) {
    this.#library = library;
    this.#keys = [...new Set(keys)].sort();
    this.id = createHash("sha256").update(this.#keys.join()).digest("hex").slice(0, 8);
  }
  static async of(keys: readonly string[]): Promise<Recipients> {
    const library = await import("age-encryption");
    for (const key of keys) {
      await new Recipients(library, [key]).encrypt(NO_BYTES).catch(() => {
        // It may be a private key.
        const got = /^age1\w*$/.test(key) ? `, got "${key}"` : "";
        throw new TransferError(`--recipient: expected a public key as age-keygen prints it, such as age1…${got}`);
      });
    }
    return new Recipients(library, keys);
  }

  /** `note` stays readable without a key. */
  async encrypt(plain: Uint8Array, note?: Uint8Array): Promise<Uint8Array> {
    const out = new ByteWriter();
    // Each chunk gets a tag, and the header is usually smaller than a chunk.
    out.reserve(plain.length + TAG_BYTES * Math.ceil(plain.length / CHUNK_BYTES) + CHUNK_BYTES);
    function* chunks() {
      for (let start = 0; start < plain.length; start += CHUNK_BYTES) yield plain.subarray(start, start + CHUNK_BYTES);
    }
    for await (const part of await this.#encrypt(chunks(), note)) out.copy(part);
    return out.bytes.subarray(0, out.length);
  }
  /** Needs only the memory of a few chunks. */
  async encryptFile(source: LocalFile, target: Deno.FsFile): Promise<void> {
    await source.seek(0, Deno.SeekMode.Start);
    async function* chunks() {
      for (let chunk; (chunk = await readUpTo(source, new Uint8Array(CHUNK_BYTES))).length > 0;) yield chunk;
    }
    for await (const part of await this.#encrypt(chunks())) writeAll(target, part);
  }

  #encrypt(
    chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
    note?: Uint8Array,
  ): Promise<ReadableStream<Uint8Array>> {
    const { Encrypter, Stanza } = this.#library;
    const encrypter = new Encrypter();
    // `readNote` expects the note in the first stanza.
    if (note !== undefined) encrypter.addRecipient({ wrapFileKey: () => [new Stanza([NOTE], note)] });
    for (const recipient of this.#keys) encrypter.addRecipient(recipient);
    return encrypter.encrypt(ReadableStream.from(chunks));
  }
}

/** Private keys. */
export class Identities {
  readonly #decrypter: Decrypter;
  readonly #path: string;

  private constructor(decrypter: Decrypter, path: string) {
    this.#decrypter = decrypter;
    this.#path = path;
  }
  /** `text` is the content of a file of age-keygen, or of several. */
  static async of(text: string, path: string): Promise<Identities> {
    const decrypter = new (await import("age-encryption")).Decrypter();
    const keys = text.split("\n").map((line) => line.trim()).filter((line) => /^[^#]/.test(line));
    try {
      for (const key of keys) decrypter.addIdentity(key);
      if (keys.length > 0) return new Identities(decrypter, path);
    } catch {
      // The library's message can quote the key.
    }
    throw new TransferError(`${path}: expected private keys as age-keygen writes them, such as AGE-SECRET-KEY-1…`);
  }

  /** Each chunk is authenticated before it is yielded. `name` is for errors. */
  async *decrypt(name: string, source: ReadableStream<Uint8Array>): AsyncGenerator<Uint8Array> {
    const fail = (problem: string, error: unknown) =>
      isSystemError(error) ? error : new TransferError(`${problem}: ${messageOf(error)}`);
    const plain = await this.#decrypter.decrypt(source).catch((error) => {
      throw fail(`can't decrypt ${name} with ${this.#path}`, error);
    });
    try {
      yield* plain;
    } catch (error) {
      throw fail(`${name} is damaged or incomplete`, error);
    }
  }
}

export function needsKey(name: string): TransferError {
  return new TransferError(`${name} is encrypted; name the file with its private key with --identity`);
}
