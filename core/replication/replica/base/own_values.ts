/**
 * Avoids sending large values back to the node that they came from. A follower still has its own clients' requests when
 * their log entries arrive. So the primary cuts large requests out of the entries, and the follower reinserts them.
 *
 *     append       | head  SET k value  tail | entry | head  SET l value  tail |
 *     appendOwn    | head       ^       tail | entry | head       ^       tail |     and the numbers of both requests
 */
import { BinaryError } from "../../../lib/binary_codec.ts";
import { type ByteRange, ByteWriter } from "../../../lib/bytes.ts";
import { checkEntries, endOfEntry, firstRequestOf, numberOf, originOf } from "../../../effects/entry_codec.ts";
import type { Gap, Message } from "../../messages/messages.ts";

type Append = Message & { type: "append" };
type AppendOwn = Message & { type: "appendOwn" };

/** Scratch buffers: each function's result is valid until its next call. */
const cut = new ByteWriter();
const filled = new ByteWriter();

/**
 * Cuts the receiver's own requests out of an `append`. `positions` lists the entries that contain such a request
 * unchanged. The positions that this message covers are removed from the set.
 */
export function withoutOwn(append: Append, positions: Set<number>): Append | AppendOwn {
  const { epoch, after, round, isAwaited, entries: { bytes, start, end } } = append;
  const gaps: Gap[] = [];
  let [origin, copied] = [0, start];
  cut.reset();
  for (let offset = start, position = after + 1; offset < end; offset = endOfEntry(bytes, offset), position++) {
    // A message can refer to the requests of only one process (`origin`). If the receiver has restarted in between, the
    // requests of its other process stay in the entries.
    if (!positions.delete(position) || (gaps.length > 0 && originOf(bytes, offset) !== origin)) continue;
    origin = originOf(bytes, offset);
    const request = firstRequestOf(bytes, offset);
    cut.copy(bytes, copied, request.start);
    gaps.push({ offset: cut.length, number: numberOf(bytes, offset), length: request.end - request.start });
    copied = request.end;
  }
  if (gaps.length === 0) return append;
  cut.copy(bytes, copied, end);
  const rest = { bytes: cut.bytes, start: 0, end: cut.length };
  return { type: "appendOwn", epoch, after, round, isAwaited, origin, gaps, rest };
}

/** Restores the original `append`. Returns undefined if this node no longer has one of the requests. */
export function withOwn(message: AppendOwn, find: (number: number) => ByteRange | undefined): Append | undefined {
  const { epoch, after, round, isAwaited, gaps, rest: { bytes, start, end } } = message;
  let copied = start;
  filled.reset();
  for (const { offset, number, length } of gaps) {
    if (start + offset < copied || start + offset > end) throw new BinaryError("a gap outside of the entries");
    const request = find(number);
    if (request === undefined || request.end - request.start !== length) return undefined;
    filled.copy(bytes, copied, copied = start + offset);
    filled.copy(request.bytes, request.start, request.end);
  }
  filled.copy(bytes, copied, end);
  const entries = checkEntries({ bytes: filled.bytes, start: 0, end: filled.length });
  return { type: "append", epoch, after, entries, round, isAwaited };
}
