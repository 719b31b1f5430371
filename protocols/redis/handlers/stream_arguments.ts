/** Ids of streams' entries as commands write them, and the replies that contain entries. */
import { decodeLatin1, decodeToZero } from "../../../core/lib/bytes.ts";
import type { ValueWriter } from "../../../core/pipeline/reply_writer.ts";
import { CommandError, fail } from "../../../core/storage/embedded/command_error.ts";
import { formatId, LAST_ID, parseIdBytes, type StreamId } from "../../../core/storage/embedded/data_types/stream_id.ts";
import { type EntryRun, ID_REPLY_BYTES } from "../../../core/storage/embedded/data_types/streams.ts";
import type { Call } from "./call.ts";

const invalidId = "ERR Invalid stream ID specified as stream command argument";
const SEQUENCE_MAX = 2n ** 64n - 1n;

/** Reads `ms-seq` or `ms`. */
export function readId(text: Uint8Array, missing = 0n): StreamId {
  return parseIdBytes(text, missing) ?? fail(invalidId);
}

/** Reads the start of a range: also `-`, `+`, and `(id` for the next id. */
export function readFirst(text: Uint8Array): StreamId {
  const { id, isExcluded } = readBound(text, 0n);
  if (!isExcluded) return id;
  if (id === LAST_ID) throw new CommandError("ERR invalid start ID for the interval");
  return id + 1n;
}
export function readLast(text: Uint8Array): StreamId {
  const { id, isExcluded } = readBound(text, SEQUENCE_MAX);
  if (!isExcluded) return id;
  if (id === 0n) throw new CommandError("ERR invalid end ID for the interval");
  return id - 1n;
}
function readBound(text: Uint8Array, missing: bigint): { readonly id: StreamId; readonly isExcluded: boolean } {
  const word = decodeLatin1(text, 0, Math.min(2, text.length));
  if (word === "-") return { id: 0n, isExcluded: false };
  if (word === "+") return { id: LAST_ID, isExcluded: false };
  const isExcluded = word.length > 1 && word.startsWith("(");
  return { id: readId(isExcluded ? text.subarray(1) : text, missing), isExcluded };
}

/** Reads `count` ids from argument `first` on. */
export function readIds(call: Call, first: number, count: number): StreamId[] {
  return Array.from({ length: count }, (_, i) => readId(call.arg(first + i)));
}

/** For XGROUP and XINFO, whose arguments 2 and 3 are the key and the group. */
export function failWithoutGroup(call: Call): never {
  fail(`NOGROUP No such consumer group '${decodeToZero(call.arg(3))}' for key name '${decodeToZero(call.arg(2))}'`);
}

export function writeId(out: ValueWriter, id: StreamId): void {
  out.bulkText(formatId(id));
}
/**
 * Throws `ReplyTooLarge` unless the reply has room for these entries after `bytes` others, and returns the size of both.
 * A deleted entry has only its id.
 */
export function checkEntries(call: Call, stream: number, ids: readonly StreamId[], bytes = 0): number {
  const { dataset: { streams }, limited } = call;
  for (const id of ids) {
    limited?.checkRoom(bytes += streams.replyBytesOf(streams.range(stream, id, id, 1)) || ID_REPLY_BYTES);
  }
  return bytes;
}

export function writeEntries({ out, dataset: { streams } }: Call, entries: EntryRun): void {
  out.array(entries.count);
  streams.write(entries, out);
}
