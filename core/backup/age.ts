/**
 * Encryption in the age format (https://c2sp.org/age). The library writes the header, and does all decryption. Its
 * cipher is JavaScript, and several times slower than the runtime's, so the payload is encrypted here.
 *
 *     header: a stanza for each recipient, and a MAC | nonce | chunks of 64 KB, each with its tag
 */
import { createCipheriv, createHash, hkdfSync, randomBytes } from "node:crypto";
import type { Decrypter } from "age-encryption";
import { ByteWriter, decodeLatin1, NO_BYTES } from "../lib/bytes.ts";
import { messageOf } from "../system/logger.ts";
import { isSystemError, TransferError } from "./errors.ts";
import { writeAll } from "./write_all.ts";

const MAGIC = "age-encryption.org/v1\n";
const CHUNK_BYTES = 65_536;
const NONCE_BYTES = 16;
const TAG_BYTES = 16;
/** The type of the stanza with a file's note. Other programs skip stanzas that they don't know. */
const NOTE = "dynomite";

type Library = typeof import("age-encryption");

export async function isEncrypted(path: string): Promise<boolean> {
  using file = await Deno.open(path);
  return decodeLatin1(await readUpTo(file, new Uint8Array(MAGIC.length))) === MAGIC;
}
async function readUpTo(file: Deno.FsFile, buffer: Uint8Array): Promise<Uint8Array> {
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

  /** `note` stays readable without a key. The result is in the memory of `out`, which must be empty. */
  async encrypt(plain: Uint8Array, note?: Uint8Array, out: ByteWriter = new ByteWriter()): Promise<Uint8Array> {
    const seal = await this.#begin(out, note);
    out.reserve(plain.length + TAG_BYTES * (Math.ceil(plain.length / CHUNK_BYTES) + 1));
    let start = 0;
    do seal(plain.subarray(start, start += CHUNK_BYTES), start >= plain.length); while (start < plain.length);
    return out.bytes.subarray(0, out.length);
  }
  /** Needs only the memory of one chunk. */
  async encryptFile(source: Deno.FsFile, target: Deno.FsFile): Promise<void> {
    await source.seek(0, Deno.SeekMode.Start);
    const [out, buffer, { size }] = [new ByteWriter(), new Uint8Array(CHUNK_BYTES), await source.stat()];
    const seal = await this.#begin(out);
    let start = 0;
    do {
      seal(await readUpTo(source, buffer), (start += CHUNK_BYTES) >= size);
      writeAll(target, out.bytes.subarray(0, out.length));
      out.length = 0;
    } while (start < size);
  }

  /** Writes the header and the nonce. The returned function appends the next chunk. */
  async #begin(out: ByteWriter, note?: Uint8Array): Promise<(chunk: Uint8Array, isLast: boolean) => void> {
    const { Encrypter, Stanza } = this.#library;
    const [encrypter, nonce] = [new Encrypter(), randomBytes(NONCE_BYTES)];
    let key: Uint8Array;
    encrypter.addRecipient({
      wrapFileKey(fileKey) {
        key = new Uint8Array(hkdfSync("sha256", fileKey, nonce, "payload", 32));
        return note === undefined ? [] : [new Stanza([NOTE], note)];
      },
    });
    for (const recipient of this.#keys) encrypter.addRecipient(recipient);
    // An empty file has only a nonce and a tag after its header.
    out.copy((await encrypter.encrypt(NO_BYTES)).subarray(0, -NONCE_BYTES - TAG_BYTES));
    out.copy(nonce);
    const counter = new DataView(new ArrayBuffer(12));
    let index = 0n;
    return (chunk, isLast) => {
      counter.setBigUint64(3, index++);
      counter.setUint8(11, Number(isLast));
      const cipher = createCipheriv("chacha20-poly1305", key, new Uint8Array(counter.buffer), {
        authTagLength: TAG_BYTES,
      });
      for (const part of [cipher.update(chunk), cipher.final(), cipher.getAuthTag()]) out.copy(part);
    };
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
