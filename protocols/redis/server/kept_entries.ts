/**
 * Entries of a log that the Redis server has, too, while another datacenter lacks them and can't be reached. If all
 * nodes of this datacenter die meanwhile, the log has them again. The server has them in parts, which follow each other.
 */
import { BinaryError, BinaryReader, type Codec, integer, struct } from "../../../core/lib/binary_codec.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { endOfEntry, type EntryRange, entryRange, epochOf, positionOf } from "../../../core/effects/entry_codec.ts";
import { logBase } from "../../../core/effects/log_codec.ts";
import type { LogBase } from "../../../core/effects/log_entry.ts";
import type { LogPosition, StoredReplica } from "../../../core/effects/replica_datastore.ts";

/** Size of the kept entries of one replica set. If there are more, the server has none. */
const BYTES_MAX = 32 * 2 ** 20;

interface Part {
  /** The entries follow this position. */
  readonly after: number;
  /** What the log had up to there. */
  readonly base: LogBase;
  readonly entries: EntryRange;
}
const partCodec: Codec<Part> = struct<Part>({ after: integer, base: logBase, entries: entryRange });

export class KeptEntries {
  /** The server may still have older parts. */
  isFirst = true;
  readonly #log: LogPosition;
  /** The entries that the next part will have. */
  readonly #out = new ByteWriter();
  #after: number;
  #base: LogBase;
  #count = 0;
  #byteCount = 0;

  /** Begins with the entries behind `after` that the log has. */
  constructor(log: LogPosition, after: number) {
    this.#log = log;
    this.#after = after;
    this.#base = log.baseAt(after, log.state.base);
    while (this.end < log.end) {
      const { bytes, start, end, count } = log.rangeAfter(this.end, BYTES_MAX);
      this.#out.copy(bytes, start, end);
      this.#count += count;
      if (this.isFull) return;
    }
  }
  get end(): number {
    return this.#after + this.#count;
  }
  get isFull(): boolean {
    return this.#byteCount + this.#out.length > BYTES_MAX;
  }
  /** The log has a new entry. */
  add(bytes: Uint8Array, start: number, end: number): void {
    this.#out.copy(bytes, start, end);
    this.#count++;
  }
  /** Writes the next part. */
  write(out: ByteWriter): void {
    const { bytes, length } = this.#out;
    const entries = { bytes, start: 0, end: length, count: this.#count };
    partCodec.write({ after: this.#after, base: this.#base, entries }, out);
    this.#byteCount += length;
    this.#after = this.end;
    this.#base = this.#log.baseAtEnd;
    this.#count = this.#out.length = 0;
    this.isFirst = false;
  }
}

/** Adds the entries that the server has kept, in these parts, to what a restarted replica knows. */
export function withKeptEntries(stored: StoredReplica, parts: readonly Uint8Array[]): StoredReplica {
  const { base: { version } } = stored.state;
  let first: Part | undefined;
  let entries: Uint8Array[] = [];
  for (const bytes of parts) {
    const part = readPart(bytes);
    const follows = first !== undefined && part?.after === first.after + entries.length;
    if (!follows) [first, entries] = [part, []];
    if (part === undefined) continue;
    const { bytes: source, start, end } = part.entries;
    for (let offset = start; offset < end; offset = endOfEntry(source, offset)) {
      entries.push(source.slice(offset, endOfEntry(source, offset)));
    }
  }
  if (first === undefined) return stored;
  entries.length = Math.max(0, Math.min(entries.length, stored.after - first.after));
  const last = entries.at(-1);
  // They may be those of another log.
  const isWhole = last !== undefined && first.after + entries.length === stored.after &&
    version.some(({ epoch, position }) => epoch === epochOf(last, 0) && position === positionOf(last, 0));
  return isWhole ? { ...stored, after: first.after, entries, state: { ...stored.state, base: first.base } } : stored;
}
function readPart(bytes: Uint8Array): Part | undefined {
  try {
    return partCodec.read(new BinaryReader(bytes));
  } catch (error) {
    if (error instanceof BinaryError) return undefined;
    throw error;
  }
}
