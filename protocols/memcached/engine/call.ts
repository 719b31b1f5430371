import type { ItemWriter } from "../../../core/reply_writer.ts";
import type { Request } from "../../../core/request.ts";
import type { Items } from "../../../core/storage/embedded/data_types/items.ts";

/**
 * A Memcached command in execution. The protocol has validated the arguments. Reused for every command; arguments are
 * borrowed: they are valid until the handler returns.
 */
export interface ItemCall {
  readonly items: Items;
  readonly out: ItemWriter;
  readonly request: Request;
  /** Limit of a key and its value together. */
  readonly itemBytesMax: number;
  /** Wall ms. */
  readonly now: number;
  arg(index: number): Uint8Array;
  /** Argument `index` without its first `skip` characters, as a number. Inexact above 2^53. */
  number(index: number, skip?: number): number;
  /** Like `number`, but exact. */
  unsigned(index: number, skip?: number): bigint;
}

export type ItemHandler = (call: ItemCall) => void;

export const tooLarge = "SERVER_ERROR object too large for cache";
