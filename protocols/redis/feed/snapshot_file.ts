/**
 * The RDB file that a feed begins with. Its header has the version that its values need, and its length precedes it, so
 * it is collected in a temporary file. If it outgrows that file, it is sent as Redis does in diskless replication:
 *
 *     $length CRLF file
 *     $EOF:mark CRLF file mark
 */
import { type Spool, SpoolError } from "../../../core/contracts/rack_data.ts";
import { ByteWriter, concatBytes, encode } from "../../../core/lib/bytes.ts";
import type { ArchivedBytes } from "../../../core/system/log_archive.ts";
import { reads } from "../rdb/conversion.ts";
import { crc64 } from "../rdb/crc64.ts";
import { PayloadReader } from "../rdb/encoding.ts";
import { VALKEY_VERSION } from "../rdb/payload.ts";
import { HEADER_BYTES, headerOf, Opcode, RdbParser, versionOfFile, writeLibrary } from "../rdb/rdb_file.ts";
import { RdbEncoder } from "./snapshots/rdb_encoder.ts";

export const CHUNK_BYTES = 1024 * 1024;
/** The share of free disk space that the temporary file may use, for readers with and without EOF mark support. */
const DISK_PART = 1 / 8;
const DISK_PART_WITHOUT_MARK = 3 / 4;
/** Maximum size of the temporary file if the reader accepts an EOF mark. */
const SPOOL_BYTES_MAX = 2 ** 30;
/** The first major version of Valkey with a file format of its own. */
const OWN_FORMAT_VALKEY = 9;

/** What a reader has reported with REPLCONF about the files that it accepts. */
export interface FileReader {
  /** The reader's major Valkey version; undefined for Redis and for tools. */
  valkeyVersion: number | undefined;
  wantsOnlyKeys: boolean;
  acceptsMark: boolean;
}

export class SnapshotFile implements Disposable {
  readonly #reader: FileReader;
  readonly #mark: string;
  readonly #spool: Spool;
  readonly #spoolBytesMax: number;
  readonly #encoder: RdbEncoder;
  readonly #chunks: ArchivedBytes[] = [];
  /** The bytes after `#chunks` that haven't been spooled or sent yet. */
  readonly #out = new ByteWriter();
  readonly #checksum = new Uint8Array(8);
  #isFromValkey = false;
  /** The RDB version in the header, if the header was sent before all keys were collected. */
  #sentVersion: number | undefined;

  /** `mark`: 40 random characters. The file disposes of `spool`. */
  constructor(reader: FileReader, mark: string, spool: Spool) {
    this.#reader = { ...reader };
    this.#mark = mark;
    this.#spool = spool;
    this.#spoolBytesMax = reader.acceptsMark
      ? Math.min(SPOOL_BYTES_MAX, spool.freeBytes * DISK_PART)
      : spool.freeBytes * DISK_PART_WITHOUT_MARK;
    this.#encoder = new RdbEncoder(reader.valkeyVersion !== undefined, reader.wantsOnlyKeys);
  }

  get hasMark(): boolean {
    return this.#sentVersion !== undefined;
  }

  /** Adds the keys and functions of an RDB file without its end. Yields what has to be sent now. */
  *add(part: Uint8Array): Generator<Uint8Array> {
    const version = versionOfFile(part)!;
    const parser = new RdbParser(version);
    this.#isFromValkey ||= version === VALKEY_VERSION;
    this.#encoder.write([...parser.readWhole(new PayloadReader(part.subarray(HEADER_BYTES)))], this.#out);
    for (const code of parser.libraries) writeLibrary(code, this.#out);
    if (!this.hasMark) {
      const problem = this.#store();
      if (problem === undefined) return;
      if (!this.#reader.acceptsMark) {
        throw new Error(`${problem}; with REPLCONF capa eof, a replica needs no such file`);
      }
      yield* this.#begin(`EOF:${this.#mark}`, this.#sentVersion = this.#chooseVersion());
    }
    if (this.#encoder.version === VALKEY_VERSION && this.#sentVersion !== VALKEY_VERSION) {
      throw new Error(`a hash whose fields expire needs a replica with Valkey ${OWN_FORMAT_VALKEY} or later`);
    }
    yield* this.#takeRest();
  }
  /** Yields the rest of the file. */
  *end(): Generator<Uint8Array> {
    this.#out.byte(Opcode.End);
    if (!this.hasMark) {
      const length = HEADER_BYTES + this.#chunks.length * CHUNK_BYTES + this.#out.length + this.#checksum.length;
      yield* this.#begin(String(length), this.#encoder.version);
    }
    yield* this.#takeRest();
    yield this.hasMark ? concatBytes(this.#checksum, encode(this.#mark)) : this.#checksum;
  }
  [Symbol.dispose](): void {
    this.#spool[Symbol.dispose]();
  }

  /** Redis loads all types that it knows, whatever version the header has. Valkey's types need Valkey's header. */
  #chooseVersion(): number {
    const { valkeyVersion = 0, wantsOnlyKeys } = this.#reader;
    const mayHaveValkeyTypes = valkeyVersion >= OWN_FORMAT_VALKEY || (wantsOnlyKeys && this.#isFromValkey);
    if (mayHaveValkeyTypes && reads(VALKEY_VERSION, this.#encoder.version)) this.#encoder.version = VALKEY_VERSION;
    return this.#encoder.version;
  }
  /** Moves complete chunks to the temporary file. Returns the reason if a chunk can't be stored. */
  #store(): string | undefined {
    const out = this.#out;
    let [stored, problem]: [number, string | undefined] = [0, undefined];
    while (problem === undefined && out.length - stored >= CHUNK_BYTES) {
      const chunk = (this.#chunks.length + 1) * CHUNK_BYTES > this.#spoolBytesMax
        ? new SpoolError(`the disk has no room for a temporary file of over ${this.#chunks.length} MB`)
        : this.#spool.store(out.bytes.subarray(stored, stored + CHUNK_BYTES));
      if (chunk instanceof SpoolError) problem = chunk.message;
      else {
        this.#chunks.push(chunk);
        stored += CHUNK_BYTES;
      }
    }
    out.bytes.copyWithin(0, stored, out.length);
    out.length -= stored;
    return problem;
  }
  *#begin(length: string, version: number): Generator<Uint8Array> {
    yield encode(`$${length}\r\n`);
    yield this.#checked(headerOf(version));
    for (const chunk of this.#chunks.splice(0)) {
      yield this.#checked(chunk.read());
      chunk.delete();
    }
  }
  *#takeRest(): Generator<Uint8Array> {
    const { bytes, length } = this.#out;
    for (let start = 0; start < length; start += CHUNK_BYTES) {
      yield this.#checked(bytes.slice(start, Math.min(length, start + CHUNK_BYTES)));
    }
    this.#out.clear();
  }
  #checked(bytes: Uint8Array): Uint8Array {
    crc64(bytes, this.#checksum);
    return bytes;
  }
}
