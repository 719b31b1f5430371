/**
 * Parses the replies of a link that also gets events. Redis 7.0 sends an event at once, also in the middle of an array:
 *
 *     MGET a b      *2   $1 1   >4 pmessage ... b   _         b has expired
 *
 * Such events are taken out of the reply, and come before it. The confirmation of SSUBSCRIBE is its reply.
 */
import { ByteWriter, encode, equalBytes } from "../../../core/lib/bytes.ts";
import type { ReplyParser } from "../../../core/protocol.ts";
import { Reply, ReplyKind } from "../../../core/reply.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { RedisReplyParser } from "../wire/reply_parser.ts";
import { PUSH } from "../wire/type_bytes.ts";

const CONFIRMATION = encode(">3\r\n$10\r\nssubscribe\r\n");
/** A buffer that has grown above this is freed. */
const BUFFER_BYTES_MAX = 64 * 1024;

export class EventReplyParser implements ReplyParser {
  reply = new Reply();
  readonly #parser: RedisReplyParser;
  readonly #onEvent: (event: Reply) => void;
  readonly #cursor = new ReplyCursor();
  readonly #out = new ByteWriter();
  readonly #event = new Reply();

  /** `onEvent` gets the events within replies, borrowed. Others are replies of their own. */
  constructor(maxReplyBytes: number, onEvent: (event: Reply) => void) {
    this.#parser = new RedisReplyParser(maxReplyBytes);
    this.#onEvent = onEvent;
  }

  get needed(): number {
    return this.#parser.needed;
  }
  get problem(): string {
    return this.#parser.problem;
  }
  reset(): void {
    this.#parser.reset();
  }

  parse(bytes: Uint8Array, frame: number, end: number): number {
    const parser = this.#parser;
    const next = parser.parse(bytes, frame, end);
    this.reply = parser.reply;
    if (next < 0) return next;
    if (parser.nestedPushes > 0) this.#takeEvents(parser.reply);
    else if (
      parser.reply.kind === ReplyKind.Push && equalBytes(bytes, frame, frame + CONFIRMATION.length, CONFIRMATION)
    ) {
      parser.reply.kind = ReplyKind.Value;
    }
    return next;
  }

  #takeEvents({ bytes, start, end, kind }: Reply): void {
    const out = this.#out;
    const cursor = this.#cursor;
    out.clear();
    if (out.bytes.length > BUFFER_BYTES_MAX) out.bytes = new Uint8Array(0);
    for (let offset = start; offset < end; offset = cursor.offset) {
      // The head of an aggregate, or a whole value.
      cursor.beginAt(bytes, offset);
      if (bytes[offset] !== PUSH) out.copy(bytes, offset, cursor.offset);
      else {
        cursor.skip();
        this.#onEvent(this.#event.set(bytes, offset, cursor.offset, ReplyKind.Push));
      }
    }
    this.reply = new Reply().set(out.bytes, 0, out.length, kind);
  }
}
