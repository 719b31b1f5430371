/** Ids of streams' entries as commands write them, and the replies that contain entries. */
import type { ValueWriter } from "../../../core/reply_writer.ts";
import { decode } from "../../../core/lib/bytes.ts";
import { CommandError, notInteger } from "../../../core/storage/embedded/command_error.ts";
import { formatId, LAST_ID, parseId, type StreamId } from "../../../core/storage/embedded/data_types/stream_id.ts";
import { clampToSafe, parseInteger } from "../../../core/storage/embedded/numbers.ts";
import type { Call } from "./call.ts";

const invalidId = "ERR Invalid stream ID specified as stream command argument";
const SEQUENCE_MAX = 2n ** 64n - 1n;

/** Reads `ms-seq` or `ms`. */
export function readId(text: Uint8Array, missing = 0n): StreamId {
  const id = parseId(decode(text), missing);
  if (id === undefined) throw new CommandError(invalidId);
  return id;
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
  const word = decode(text);
  if (word === "-") return { id: 0n, isExcluded: false };
  if (word === "+") return { id: LAST_ID, isExcluded: false };
  const isExcluded = word.length > 1 && word.startsWith("(");
  return { id: readId(isExcluded ? text.subarray(1) : text, missing), isExcluded };
}

/** Reads an integer. Throws `error` if it isn't one. */
export function readInteger(call: Call, index: number, error: string = notInteger): number {
  const value = parseInteger(call.arg(index));
  if (value === undefined) throw new CommandError(error);
  return clampToSafe(value);
}

export function writeId(out: ValueWriter, id: StreamId): void {
  out.bulkText(formatId(id));
}
/** `entries`: their handles. */
export function writeEntries({ out, dataset: { streams } }: Call, entries: readonly number[]): void {
  out.array(entries.length);
  for (const entry of entries) streams.write(entry, out);
}
