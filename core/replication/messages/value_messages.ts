/** The messages with which nodes stage large values (staged_values.ts). They need `Feature.StagedValues`. */
import { byteRange, type Codec, integer, latin1, list, struct, union } from "../../lib/binary_codec.ts";
import type { ByteRange } from "../../lib/bytes.ts";

/** A staged value that was cut out of a message, and its offset in the rest. */
export interface Cut {
  readonly id: string;
  readonly offset: number;
}

export type ValueMessage =
  /** The bytes at `offset` of a value of `length` bytes, of which the receiver will make about `copies` copies. */
  | {
    readonly type: "part";
    readonly id: string;
    readonly length: number;
    readonly copies: number;
    /** The name of the command if the receiver will run it as a script; otherwise empty. */
    readonly script: string;
    readonly offset: number;
    readonly bytes: ByteRange;
  }
  | { readonly type: "received"; readonly id: string; readonly end: number }
  /** The sender has the whole value, and so have the nodes with these ids. */
  | { readonly type: "held"; readonly id: string; readonly others: readonly number[] }
  /** No later message of the sender refers to the value. */
  | { readonly type: "released"; readonly id: string }
  /** A message of a log, without the values that the receiver holds. */
  | { readonly type: "cut"; readonly cuts: readonly Cut[]; readonly rest: ByteRange };

export const valueMessage: Codec<ValueMessage> = union<ValueMessage>({
  part: { id: latin1, length: integer, copies: integer, script: latin1, offset: integer, bytes: byteRange },
  received: { id: latin1, end: integer },
  held: { id: latin1, others: list(integer) },
  released: { id: latin1 },
  cut: { cuts: list(struct<Cut>({ id: latin1, offset: integer })), rest: byteRange },
});
