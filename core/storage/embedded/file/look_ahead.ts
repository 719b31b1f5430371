/**
 * Speeds up startup: finds the names of the next keys in a file, and brings their records into the processor's cache.
 *
 *     head | changes already made | changes whose keys are brought into the cache | head | more of them | ...
 *                                 ^ start                                               returned offset ^
 *
 * Without it, most of a start with many keys is spent waiting for memory (memory/prefetch.ts). Nothing depends on
 * what it finds, so it also reads batches that weren't checked yet.
 */
import { readLength } from "../../../lib/binary_codec.ts";
import type { Dataset } from "../dataset.ts";
import { hashOf } from "../memory/hash.ts";
import { prefetch } from "../memory/prefetch.ts";
import { ChangeKind } from "./change_buffer.ts";
import { BATCH_HEAD_BYTES } from "./segment_format.ts";

/** Number of keys whose records fit in the cache. */
const KEYS = 128;

/**
 * What follows the kind of a change: a number of bytes, of integers and of byte strings, in this order. Kinds that have
 * another order, and are rare, aren't listed.
 */
const forms: { readonly [kind: number]: readonly [bytes: number, integers: number, strings: number] } = {
  [ChangeKind.Database]: [0, 1, 0],
  [ChangeKind.Key]: [0, 0, 1],
  [ChangeKind.String]: [1, 0, 1],
  [ChangeKind.StringPart]: [0, 1, 1],
  [ChangeKind.Create]: [1, 0, 0],
  [ChangeKind.Expire]: [7, 0, 0],
  [ChangeKind.Remove]: [0, 0, 0],
  [ChangeKind.Item]: [0, 3, 1],
  [ChangeKind.Field]: [0, 0, 2],
  [ChangeKind.FieldExpiry]: [7, 0, 1],
  [ChangeKind.Member]: [0, 0, 1],
  [ChangeKind.Score]: [8, 0, 1],
  [ChangeKind.RemoveElement]: [0, 0, 1],
  [ChangeKind.Push]: [1, 0, 1],
  [ChangeKind.Pop]: [1, 1, 0],
  [ChangeKind.SetElement]: [0, 1, 1],
  [ChangeKind.Trim]: [0, 2, 0],
  [ChangeKind.Entry]: [16, 0, 1],
  [ChangeKind.ItemMetadata]: [0, 2, 0],
  [ChangeKind.LogEntry]: [0, 2, 1],
  [ChangeKind.SharedLogEntry]: [0, 2, 1],
  [ChangeKind.TrimLog]: [0, 3, 0],
};

export class LookAhead {
  readonly #hashes = new Uint32Array(KEYS);

  /**
   * Reads from the change at `start` on, in a batch that ends at `end`, and in the batches after it. Returns the offset
   * of the next change that it hasn't read.
   */
  read(bytes: Uint8Array, start: number, end: number, { keyspace, index }: Dataset): number {
    const hashes = this.#hashes;
    let offset = start;
    let count = 0;
    while (count < KEYS) {
      if (offset === end) {
        if (end + BATCH_HEAD_BYTES > bytes.length) break;
        offset += BATCH_HEAD_BYTES;
        end += readLength(bytes, end);
        if (end > bytes.length) break;
      }
      const kind = bytes[offset]!;
      const form = forms[kind];
      if (form === undefined) break;
      let next = offset + 1 + form[0];
      for (let integers = form[1]; integers > 0 && next < end; next++) if (bytes[next]! < 128) integers--;
      for (let strings = form[2]; strings > 0; strings--) {
        let length = 0;
        for (let shift = 0, byte = 128; byte > 127 && next < end; shift += 7) {
          byte = bytes[next++]!;
          length |= (byte & 127) << shift;
        }
        if (kind === ChangeKind.Key) hashes[count++] = hashOf(bytes, next, Math.min(next + length, end));
        next += length;
      }
      // Invalid lengths are possible, because the batch's checksum hasn't been verified.
      if (next > end || next <= offset) break;
      offset = next;
    }
    prefetch(keyspace.records.arena, index.table, hashes, count);
    return Math.max(offset, start + 1);
  }
}
