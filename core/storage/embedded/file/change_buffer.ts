/**
 * Collects the changes of a tick for the file, in the form that `ChangeReader` reads: a sequence of
 *
 *     kind (1 byte) | fields
 *
 * Lengths and counts have 7 bits per byte (binary_codec.ts). `Database` and `Key` select the key that the following
 * changes are for; they are written only when the selection changes.
 */
import { BinaryReader, integer, writeFixed } from "../../../lib/binary_codec.ts";
import { ByteWriter } from "../../../lib/bytes.ts";
import { BATCH_HEAD_BYTES } from "./segment_format.ts";
import { SHARED_BYTES_MIN, SharedValues } from "./shared_values.ts";
import { UnsyncedKeys } from "./unsynced_keys.ts";

/** The numbers are stored in files: append only. */
export const ChangeKind = {
  Database: 0,
  Key: 1,
  // Keys
  String: 2,
  StringPart: 3,
  Create: 4,
  Expire: 5,
  Remove: 6,
  Rename: 7,
  Move: 8,
  Clear: 9,
  Swap: 10,
  Item: 11,
  // Elements of hashes, sets and sorted sets
  Field: 12,
  Member: 13,
  Score: 14,
  RemoveElement: 15,
  // Lists
  Push: 16,
  Pop: 17,
  SetElement: 18,
  InsertElement: 19,
  RemoveEqual: 20,
  Trim: 21,
  // Streams
  Entry: 22,
  RemoveEntry: 23,
  RemoveFirstEntries: 24,
  StreamMetadata: 25,
  Group: 26,
  RemoveGroup: 27,
  Consumer: 28,
  RemoveConsumer: 29,
  Pending: 30,
  RemovePending: 31,
  // Changes that belong to no key
  Library: 32,
  RemoveLibrary: 33,
  ItemMetadata: 34,
  LogState: 35,
  LogEntry: 36,
  TrimLog: 37,
  RemoveLog: 38,
  /** Since version 2 of the format: see shared_values.ts. */
  SharedLogEntry: 39,
  FieldExpiry: 40,
  /** Like `Pending`, without a consumer. */
  Released: 41,
  // Arrays
  Position: 42,
  RemovePositions: 43,
  NextPosition: 44,
  // Idempotent producers of streams
  ProducerMetadata: 45,
  Tag: 46,
  RemoveTags: 47,
  /** A range tombstone (range_tombstones.ts). */
  RemoveRanges: 48,
  /** A key of `STAGING_DATABASE` replaces a key of another database (large/). */
  Install: 49,
} as const;
export type ChangeKind = typeof ChangeKind[keyof typeof ChangeKind];

const INITIAL_BYTES = 4096;
/** A buffer that has grown beyond this is released. */
const RETAINED_BYTES_MAX = 4 << 20;
const SCORE_BYTES = 8;
const score = new DataView(new ArrayBuffer(SCORE_BYTES));
const scoreBytes = new Uint8Array(score.buffer);

export class ChangeBuffer {
  /** Number of changes to keys so far, counted even without a data file. */
  count = 0;
  /** False for an engine in memory. */
  hasFile = false;
  /** False for an engine in memory, and while a file is read. */
  isRecording = false;
  /** The encoded batch, which begins with room for its header. */
  readonly out = new ByteWriter(INITIAL_BYTES);
  /** The slot of the segment that receives the changes, from 1 to 255 (segment_chain.ts). */
  segment = 1;
  /** The values of this batch that replication log entries can refer to. */
  readonly values = new SharedValues();
  readonly keys = new UnsyncedKeys();
  /** The database and the key that were selected last; -1 and 0 for none. */
  #database = -1;
  #key = 0;

  constructor() {
    this.clear();
  }

  /** Begins a change of the key `id`. Returns false if that is selected already; otherwise its name must follow. */
  select(database: number, id: number): boolean {
    if (id === this.#key && database === this.#database) return false;
    this.selectDatabase(database);
    this.#key = id;
    this.out.byte(ChangeKind.Key);
    return true;
  }
  selectDatabase(database: number): void {
    if (database === this.#database) return;
    this.#database = database;
    this.#key = 0;
    this.out.byte(ChangeKind.Database);
    this.number(database);
  }
  /** The id of the selected key may stand for another key from now on. */
  deselect(): void {
    this.#key = 0;
  }
  get isEmpty(): boolean {
    return this.out.length === BATCH_HEAD_BYTES;
  }
  /** Removes all changes. */
  clear(): void {
    if (this.out.bytes.length > RETAINED_BYTES_MAX) {
      this.out.recycle();
      this.out.reserve(INITIAL_BYTES);
    }
    this.out.length = BATCH_HEAD_BYTES;
    this.values.clear();
    this.#database = -1;
    this.#key = 0;
  }

  /** An integer from 0 to 2 ** 53 - 1. */
  number(value: number): void {
    if (value < 128) this.out.byte(value);
    else integer.write(value, this.out);
  }
  /** Writes `bytes[start, end)` of a key or its value prefixed with their length. */
  bytes(bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    this.unsharedBytes(bytes, start, end);
    if (end - start >= SHARED_BYTES_MIN) this.values.add(this.out.length - (end - start), this.out.length);
  }
  /** Like `bytes`, for values that each have a length prefix. A replication log entry has them one by one. */
  fields(bytes: Uint8Array, start: number, end: number): void {
    this.unsharedBytes(bytes, start, end);
    const input = new BinaryReader(this.out.bytes, this.out.length - (end - start), this.out.length);
    while (input.end - input.offset > SHARED_BYTES_MIN) {
      const first = input.take(input.count());
      if (input.offset - first >= SHARED_BYTES_MIN) this.values.add(first, input.offset);
    }
  }
  /** Like `bytes`, for data that no replication log entry will refer to. */
  unsharedBytes(bytes: Uint8Array, start = 0, end: number = bytes.length): void {
    this.number(end - start);
    this.out.copy(bytes, start, end);
  }
  /** Writes a Unix time in ms. */
  time(value: number): void {
    this.out.reserve(7);
    writeFixed(value, this.out.bytes, this.out.length);
    this.out.length += 7;
  }
  double(value: number): void {
    score.setFloat64(0, value);
    this.out.copy(scoreBytes);
  }
  /** An integer from 0 to 2 ** 64 - 1. */
  bigInteger(value: bigint): void {
    this.number(Number(value >> 32n));
    this.number(Number(value & 0xffffffffn));
  }
}

/**
 * `ChangeKind.Consumer` has the time of the consumer's last command. If its last delivery has another time, a change
 * with that time plus this offset comes first.
 */
export const ACTIVE_TIME_OFFSET = 2 ** 52;
/**
 * `ChangeKind.FieldExpiry` with this time moves the last field before the named one. A change with the field's real
 * time follows.
 */
export const FIELD_PLACE_TIME = 2 ** 52 + 1;
