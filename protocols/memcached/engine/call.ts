import { decodeLatin1 } from "../../../core/lib/bytes.ts";
import type { ItemWriter } from "../../../core/pipeline/reply_writer.ts";
import type { Request } from "../../../core/pipeline/request.ts";
import type { Items } from "../../../core/storage/embedded/data_types/items.ts";
import type { ReplyWriter } from "../../../core/storage/embedded/reply_batch.ts";
import { createCounts } from "./counts.ts";

/**
 * A Memcached command in execution. The protocol has validated the arguments. Reused for every command; arguments are
 * borrowed: they are valid until the handler returns.
 */
export class ItemCall {
  declare request: Request;
  /** The current Unix time in ms. */
  now = 0;
  /** The buffer of the reply, if that has a limit. */
  limited: ReplyWriter | undefined;

  /** Limits the combined size of a key and its value. */
  itemBytesMax = Infinity;
  counts = createCounts();

  constructor(readonly items: Items, readonly out: ItemWriter) {}

  // Arrow functions, because handlers destructure them from the call.
  readonly arg = (index: number): Uint8Array => this.request.arg(index);
  /** Argument `index` without its first `skip` characters, as a number. Inexact above 2^53. */
  readonly number = (index: number, skip = 0): number => Number(decodeLatin1(this.arg(index).subarray(skip)));
  /** Like `number`, but exact. */
  readonly unsigned = (index: number, skip = 0): bigint => BigInt(decodeLatin1(this.arg(index).subarray(skip)));
}

export type ItemHandler = (call: ItemCall) => void;

export const tooLarge = "SERVER_ERROR object too large for cache";
