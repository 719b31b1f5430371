/**
 * Encrypts the objects of an archive, and decrypts those that are encrypted. Each is an age file:
 *
 *     NAME.KEYS-CHECKSUM.age     KEYS identifies the recipients, and CHECKSUM is the CRC-32 of the file
 *
 * The backup agent has no private key. It finds damage by the checksum, and resumes from the file's note, which is the
 * object's summary. The checksum has to be in the name, because no part of an age file can depend on all the others.
 *
 * An object that waits for its upload is already encrypted. It is _sealed_: `KEYS-CHECKSUM`, and then the age file.
 */
import { crc32 } from "node:zlib";
import { ByteWriter, concatBytes, decodeLatin1, encode } from "../../lib/bytes.ts";
import { type Identities, needsKey, readNote, type Recipients } from "../age.ts";
import { TransferError } from "../errors.ts";
import type { Store } from "../stores/store.ts";
import { pack, summarize } from "./format.ts";

export type ArchiveKeys =
  | { readonly role: "agent"; readonly recipients: Recipients | undefined }
  | { readonly role: "reader"; readonly identities: Identities | undefined };

const checksumOf = (bytes: Uint8Array) => crc32(bytes).toString(16).padStart(8, "0");

export function parseName(stored: string): { name: string; keys?: string | undefined; checksum?: string | undefined } {
  const [, name = stored, keys, checksum] = /^(.+)\.([\da-f]{8})-([\da-f]{8})\.age$/.exec(stored) ?? [];
  return { name, keys, checksum };
}

const LABEL_BYTES = 17;

/** Returns undefined unless the bytes are a sealed object. */
export function parseSealed(
  bytes: Uint8Array,
): { label: string; file: Uint8Array; isIntact: () => boolean } | undefined {
  const [label, file] = [decodeLatin1(bytes.subarray(0, LABEL_BYTES)), bytes.subarray(LABEL_BYTES)];
  if (!/^[\da-f]{8}-[\da-f]{8}$/.test(label)) return undefined;
  return { label, file, isIntact: () => label.endsWith(checksumOf(file)) };
}

/** Encrypts an object, and keeps its summary readable. */
export async function seal(bytes: Uint8Array, summary: Uint8Array, recipients: Recipients): Promise<Uint8Array> {
  const file = await recipients.encrypt(bytes, summary);
  return concatBytes(encode(`${recipients.id}-${checksumOf(file)}`), file);
}

/** Only objects that it has listed or stored can be read, unless they aren't encrypted. */
export class EncryptedStore implements Store {
  readonly name: string;
  readonly #store: Store;
  readonly #keys: ArchiveKeys;
  /** The stored names of the encrypted objects. A repeated upload can leave several copies. */
  #copies = new Map<string, readonly string[]>();

  constructor(store: Store, keys: ArchiveKeys) {
    this.name = store.name;
    this.#store = store;
    this.#keys = keys;
  }

  get recipients(): Recipients | undefined {
    return this.#keys.role === "agent" ? this.#keys.recipients : undefined;
  }
  /** True if the object can't be read with the keys that new objects get. */
  hasOtherKeys(name: string): boolean {
    return !this.#copiesOf(name).some((copy) => parseName(copy).keys === this.recipients?.id);
  }
  #copiesOf(name: string): readonly string[] {
    return this.#copies.get(name) ?? [name];
  }

  async list(): Promise<string[]> {
    const all = Map.groupBy(await this.#store.list(), (stored) => parseName(stored).name);
    this.#copies = new Map(all.entries().filter(([name, copies]) => copies.some((copy) => copy !== name)));
    // A forgotten flag must not put readable data into an encrypted archive.
    if (this.#keys.role === "agent" && this.recipients === undefined && this.#copies.size > 0) {
      throw new TransferError(`${this.name} is encrypted; add --recipient, or use another folder or prefix`);
    }
    return [...all.keys()];
  }

  /** A sealed object stays encrypted for the recipients that it has. */
  async put(name: string, bytes: Uint8Array, summary: Uint8Array = summarize(name, [])): Promise<void> {
    const { recipients } = this;
    const sealed = parseSealed(bytes) ?? (recipients && parseSealed(await seal(bytes, summary, recipients)));
    if (sealed === undefined) return await this.#store.put(name, bytes);
    const stored = `${name}.${sealed.label}.age`;
    await this.#store.put(stored, sealed.file);
    // The copy of a failed attempt is of no use. If it can't be deleted now, retention does that.
    for (const copy of this.#copies.get(name) ?? []) {
      if (copy !== stored) await this.#store.remove(copy).catch(() => {});
    }
    this.#copies.set(name, [stored]);
  }

  /** The agent gets only the note of an encrypted object. */
  async get(name: string): Promise<Uint8Array | undefined> {
    let isDamaged = false;
    for (const copy of this.#copiesOf(name)) {
      const [bytes, { checksum }] = [await this.#store.get(copy), parseName(copy)];
      if (bytes === undefined) continue;
      if (checksum === undefined) return bytes;
      if (checksum === checksumOf(bytes)) return await this.#open(name, bytes);
      isDamaged = true;
    }
    // As with any store, `unpack` reports the damage: this object has a torn record.
    return isDamaged ? pack(name, Uint8Array.of(0)) : undefined;
  }
  async #open(name: string, bytes: Uint8Array): Promise<Uint8Array | undefined> {
    if (this.#keys.role === "agent") return readNote(bytes);
    const [{ identities }, out] = [this.#keys, new ByteWriter()];
    if (identities === undefined) throw needsKey(this.name);
    out.reserve(bytes.length);
    for await (const chunk of identities.decrypt(name, ReadableStream.from([bytes]))) out.copy(chunk);
    return out.bytes.subarray(0, out.length);
  }

  async remove(name: string): Promise<void> {
    for (const copy of this.#copiesOf(name)) await this.#store.remove(copy);
    this.#copies.delete(name);
  }
}
