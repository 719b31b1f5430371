/**
 * The encoding of replies to batched requests. A `replies` message holds many of them in one range of bytes:
 *
 *     reply        number of the request | length | bytes
 *
 * A *batched* request is the first attempt of a non-blocking command. Such requests share one message to the primary.
 */
import { BinaryReader, integer } from "../../lib/binary_codec.ts";
import type { ByteRange, ByteWriter } from "../../lib/bytes.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import type { Reply } from "../../pipeline/reply.ts";

export function writeBatchedReply(number: number, reply: Reply, out: ByteWriter): void {
  integer.write(number, out);
  integer.write(reply.end - reply.start, out);
  out.copy(reply.bytes, reply.start, reply.end);
}

/** A reusable decoder for one reply. `start` and `end` are offsets into the input. */
export class BatchedReply {
  number = 0;
  start = 0;
  end = 0;

  read(input: BinaryReader): this {
    this.number = integer.read(input);
    this.start = input.take(input.count());
    this.end = input.offset;
    return this;
  }
}

/** Returns the ids of the requests from `origin` that the encoded replies answer. */
export function requestsOf(origin: number, { bytes, start, end }: ByteRange): RequestId[] {
  const input = new BinaryReader(bytes, start, end);
  const reply = new BatchedReply();
  const ids: RequestId[] = [];
  while (input.offset < end) ids.push({ origin, number: reply.read(input).number });
  return ids;
}
