/**
 * Log entries that are retained in the Redis server while another datacenter is unreachable and still needs them. If
 * all nodes of this datacenter crash meanwhile, the replication log is restored from them. They are stored as a list of
 * consecutive parts.
 */
import { BinaryError, BinaryReader, type Codec, integer, struct } from "../../../core/lib/binary_codec.ts";
import { ByteWriter } from "../../../core/lib/bytes.ts";
import { endOfEntry, type EntryRange, entryRange, epochOf, positionOf } from "../../../core/effects/entry_codec.ts";
import { logBase } from "../../../core/effects/log_codec.ts";
import type { LogBase } from "../../../core/effects/log_entry.ts";
import type { LogPosition, StoredReplica } from "../../../core/effects/replica_datastore.ts";

/** Maximum size of one shard's retained entries, in segments of 1 MB. Beyond it, the server retains none. */
const SEGMENTS_MAX = 32;

interface Part {
  /** The entries follow this position. */
  readonly after: number;
  /** The state of the replication log at position `after`. */
  readonly base: LogBase;
  readonly entries: EntryRange;
}
const partCodec: Codec<Part> = struct<Part>({ after: integer, base: logBase, entries: entryRange });

export class KeptEntries {
  /** True until the first part is written, which replaces any older parts in the server. */
  isFirst = true;
  readonly #log: LogPosition;
  /** The entries that the next part will have. */
  readonly #out = new ByteWriter();
  #after: number;
  #base: LogBase;
  #count = 0;
  #byteCount = 0;

  /** Starts with the entries of `log` that follow position `after`. */
  constructor(log: LogPosition, after: number) {
    this.#log = log;
    this.#after = after;
    this.#base = log.baseAt(after, log.state.base);
    while (this.end < log.end) {
      const { bytes, start, end, count } = log.rangeAfter(this.end, this.#bytesMax);
      this.#out.copy(bytes, start, end);
      this.#count += count;
      if (this.isFull) return;
    }
  }
  get end(): number {
    return this.#after + this.#count;
  }
  get isFull(): boolean {
    return this.#byteCount + this.#out.length > this.#bytesMax;
  }
  get #bytesMax(): number {
    return SEGMENTS_MAX * this.#log.segmentBytes;
  }
  /** Appends a new entry of the replication log. */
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

/** Adds the retained entries in `parts` to the stored state of a restarted replica. */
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
  // The entries may belong to a different log history.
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
