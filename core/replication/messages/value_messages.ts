/**
 * The messages that carry large values in parts: those of requests (staged_values.ts) and of replies
 * (stepped_replies.ts).
 */
import { byteRange, byteString, type Codec, integer, latin1, list, struct, union } from "../../lib/binary_codec.ts";
import type { ByteRange } from "../../lib/bytes.ts";
import { STEP_BYTES } from "../../lib/large_buffers.ts";

/** The unacknowledged bytes of a value. Other messages wait for at most these: 8 ms at 1 Gbit/s. */
export const WINDOW_BYTES = 4 * STEP_BYTES;
/** The highest `max_request_bytes`, with room for the rest of the request. */
export const VALUE_BYTES_MAX = 2 ** 29 + 2 ** 20;

/** A staged value that was cut out of a message, and its offset in the rest. */
export interface Cut {
  readonly id: string;
  readonly offset: number;
}

export type ValueMessage = StagingMessage | ReplyMessage;

export type StagingMessage =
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

export type ReplyMessage =
  | {
    readonly type: "replyPart";
    readonly id: number;
    readonly length: number;
    readonly offset: number;
    readonly bytes: ByteRange;
  }
  | { readonly type: "replyReceived"; readonly id: number; readonly end: number }
  /** `rest` is the message that the reply belongs in. It is empty if the reply is given up. */
  | { readonly type: "replyEnd"; readonly id: number; readonly rest: Uint8Array };

export function isReplyMessage(message: ValueMessage): message is ReplyMessage {
  return message.type.startsWith("reply");
}

export const valueMessage: Codec<ValueMessage> = union<ValueMessage>({
  part: { id: latin1, length: integer, copies: integer, script: latin1, offset: integer, bytes: byteRange },
  received: { id: latin1, end: integer },
  held: { id: latin1, others: list(integer) },
  released: { id: latin1 },
  cut: { cuts: list(struct<Cut>({ id: latin1, offset: integer })), rest: byteRange },
  replyPart: { id: integer, length: integer, offset: integer, bytes: byteRange },
  replyReceived: { id: integer, end: integer },
  replyEnd: { id: integer, rest: byteString },
});
