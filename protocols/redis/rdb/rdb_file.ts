/**
 * The records of an RDB file, as `rdb.c` of Redis and of Valkey defines them:
 *
 *     REDIS0011 | aux fields | libraries | database | [expiry time] type key value | ... | end | CRC-64 of all that
 *
 * Values are those of DUMP (payload.ts), and aren't decoded here.
 */
import { ByteWriter, concatBytes, decodeLatin1, encode } from "../../../core/lib/bytes.ts";
import type { Input } from "../wire/input.ts";
import { firstVersionOf } from "./conversion.ts";
import { BadPayload, PayloadReader, Truncated, writeLength, writeString, writeTime } from "./encoding.ts";
import { FUNCTION } from "./libraries.ts";
import { FOOTER_BYTES, isKnownVersion, VALKEY_VERSION, writeFooter } from "./payload.ts";
import { earlyHashes, isKnownType, skipModuleFields, skipValue } from "./skip.ts";

export const HEADER_BYTES = 9;
/** The first version with a checksum. */
export const CHECKSUM_VERSION = 5;
export const Opcode = {
  /** Redis: what a module has attached to the next key. Valkey: a slot that is being moved. */
  KeyMetadata: 243,
  SlotSizes: 244,
  Library: FUNCTION,
  ModuleData: 247,
  IdleTime: 248,
  Frequency: 249,
  Aux: 250,
  TableSizes: 251,
  ExpiryMs: 252,
  ExpirySeconds: 253,
  Database: 254,
  End: 255,
} as const;
/** Maximum size of a record. No datastore accepts a larger value, so a larger length is probably corrupt. */
const RECORD_BYTES_MAX = 1024 * 1024 * 1024;
/** With this base, the relative times of a hash's fields are Unix times. */
const FIRST_MILLISECOND = Uint8Array.of(1, 0, 0, 0, 0, 0, 0, 0);
const MODULE_NAME_CHARACTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/** A key with its encoded value. */
export interface Entry {
  readonly database: number;
  readonly key: Uint8Array;
  readonly type: number;
  /** A payload without its type and footer. */
  readonly body: Uint8Array;
  /** Unix time in ms; 0 for never. */
  readonly expiresAt: number;
}

export function entryOf(database: number, key: Uint8Array, payload: Uint8Array, expiresAt: number): Entry {
  return { database, key, type: payload[0]!, body: payload.subarray(1, -FOOTER_BYTES), expiresAt };
}

/** Returns the payload for RESTORE, in the oldest version that has the type. */
export function payloadOf({ type, body }: Entry): Uint8Array {
  const out = new ByteWriter(1 + body.length + FOOTER_BYTES);
  out.byte(type);
  out.copy(body);
  writeFooter(0, out, firstVersionOf(out.bytes));
  return out.bytes.subarray(0, out.length);
}

/** Returns the version of the file that begins with `bytes`; undefined if it isn't an RDB file. */
export function versionOfFile(bytes: Uint8Array): number | undefined {
  const match = /^(?:REDIS(\d{4})|VALKEY(\d{3}))$/.exec(decodeLatin1(bytes.subarray(0, HEADER_BYTES)));
  return match === null ? undefined : Number(match[1] ?? match[2]);
}

export function headerOf(version: number): Uint8Array {
  const name = version >= VALKEY_VERSION ? "VALKEY" : "REDIS";
  return encode(name + String(version).padStart(HEADER_BYTES - name.length, "0"));
}

/** Reads the records that follow the header. */
export class RdbParser {
  /** The code of each library of functions so far. */
  readonly libraries: Uint8Array[] = [];
  /** The auxiliary fields, such as `redis-ver`. */
  readonly facts = new Map<string, string>();
  /** The modules that have data outside of keys, such as the definitions of search indexes. */
  readonly modules = new Set<string>();
  /** The last record was read. The checksum follows. */
  hasEnded = false;
  readonly #isOfValkey: boolean;
  #database = 0;
  #expiresAt = 0;

  /** Throws `BadPayload` for an unknown version. */
  constructor(version: number) {
    if (!isKnownVersion(version)) throw new BadPayload(`version ${version}, which is newer than this program`);
    this.#isOfValkey = version >= VALKEY_VERSION;
  }

  /**
   * Reads one record, and returns it if it is a key. It shares the memory of the reader. Throws `BadPayload`; after
   * `Truncated`, the record can be read again with more bytes.
   */
  next(reader: PayloadReader): Entry | undefined {
    const type = reader.byte();
    const early = this.#isOfValkey ? undefined : earlyHashes[type];
    if (early === undefined && !isKnownType(type, this.#isOfValkey)) return void this.#readOther(reader, type);
    const key = reader.string();
    const start = reader.offset;
    if (early === undefined) skipValue(reader, type);
    else early.skip(reader);
    const [database, expiresAt, body] = [this.#database, this.#expiresAt, reader.bytes.subarray(start, reader.offset)];
    this.#expiresAt = 0;
    if (early === undefined) return { database, key, type, body, expiresAt };
    return { database, key, type: early.type, body: concatBytes(FIRST_MILLISECOND, body), expiresAt };
  }

  /** Yields the keys of all complete records. Leaves the reader after the last complete record, even after an error. */
  *readWhole(reader: PayloadReader): Generator<Entry> {
    let end = reader.offset;
    try {
      while (!this.hasEnded) {
        const entry = this.next(reader);
        end = reader.offset;
        if (entry !== undefined) yield entry;
      }
    } catch (error) {
      reader.offset = end;
      if (!(error instanceof Truncated)) throw error;
    }
  }

  /**
   * Yields the keys of `input`, in batches, up to the last record. `onBytes` receives all bytes that were parsed.
   * Throws `BadPayload` with `input` at the record, and `Truncated` if the input ends before the last one.
   */
  async *readAll(input: Input, onBytes?: (bytes: Uint8Array) => void): AsyncGenerator<Entry[]> {
    for (;;) {
      const reader = new PayloadReader(input.unread);
      try {
        yield [...this.readWhole(reader)];
      } finally {
        const parsed = input.take(reader.offset);
        onBytes?.(parsed);
      }
      if (this.hasEnded) return;
      const { length } = input.unread;
      if (length >= RECORD_BYTES_MAX) throw new BadPayload("a value of more than 1 GB");
      // A large value is parsed again whenever twice as much of it has arrived.
      if (!await input.need(2 * length + 1) && input.unread.length === length) throw new Truncated();
    }
  }

  #readOther(reader: PayloadReader, opcode: number): unknown {
    switch (opcode) {
      case Opcode.End:
        return this.hasEnded = true;
      case Opcode.Database:
        return this.#database = reader.length();
      case Opcode.ExpiryMs:
        return this.#expiresAt = Math.max(1, reader.time());
      case Opcode.ExpirySeconds:
        return this.#expiresAt = Math.max(1, 1000 * reader.view(4).getUint32(0, true));
      case Opcode.Aux: {
        const name = decodeLatin1(reader.string());
        // Ignoring it would make the member permanent.
        if (name === "keydb-subexpire-key") {
          throw new BadPayload("a member with an expiry time of KeyDB's EXPIREMEMBER");
        }
        return this.facts.set(name, decodeLatin1(reader.string()));
      }
      case Opcode.Library:
        return this.libraries.push(reader.string().slice());
      case Opcode.Frequency:
        return reader.byte();
      case Opcode.IdleTime:
        return reader.length();
      case Opcode.TableSizes:
        return [reader.length(), reader.length()];
      case Opcode.SlotSizes:
        return [reader.length(), reader.length(), reader.length()];
      case Opcode.ModuleData:
        this.modules.add(moduleName(reader.integer()));
        return skipModuleFields(reader);
      case Opcode.KeyMetadata:
        throw new BadPayload(this.#isOfValkey ? "a slot that is being moved" : "a key with the metadata of a module");
      default:
        throw new BadPayload(`the unknown type ${opcode}`);
    }
  }
}

/** The id has 9 characters of 6 bits each, then a version of 10 bits. */
export function moduleName(id: bigint): string {
  return Array.from({ length: 9 }, (_, i) => MODULE_NAME_CHARACTERS[Number((id >> BigInt(58 - 6 * i)) & 63n)]).join("");
}

export function writeFact(name: string, value: string, out: ByteWriter): void {
  out.byte(Opcode.Aux);
  writeString(encode(name), out);
  writeString(encode(value), out);
}

export function writeLibrary(code: Uint8Array, out: ByteWriter): void {
  out.byte(Opcode.Library);
  writeString(code, out);
}

export function writeDatabase(database: number, out: ByteWriter): void {
  out.byte(Opcode.Database);
  writeLength(database, out);
}

export function writeEntry({ key, type, body, expiresAt }: Entry, out: ByteWriter): void {
  if (expiresAt !== 0) {
    out.byte(Opcode.ExpiryMs);
    writeTime(expiresAt, out);
  }
  out.byte(type);
  writeString(key, out);
  out.copy(body);
}

/**
 * Announces a recent version to Valkey. Without this command, Valkey sends a replica the RDB format of 7.2, or no
 * snapshot at all if that format can't represent a value. Redis refuses the command.
 */
export const NEWEST_VALKEY: readonly string[] = ["REPLCONF", "version", "9.1.0"];
