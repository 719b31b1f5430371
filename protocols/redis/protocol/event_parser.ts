/**
 * Parses the replies of a link that also gets events. Redis 7.0 sends an event at once, also in the middle of an array:
 *
 *     MGET a b      *2   $1 1   >4 pmessage ... b   _         b has expired
 *
 * Such events are taken out of the reply, and come before it. The confirmation of SSUBSCRIBE is its reply.
 */
import { ByteWriter, encode, equalBytes } from "../../../core/lib/bytes.ts";
import { Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { RedisReplyParser } from "../wire/reply_parser.ts";
import { PUSH } from "../wire/type_bytes.ts";

const CONFIRMATIONS = [encode(">3\r\n$10\r\nssubscribe\r\n"), encode(">3\r\n$12\r\nsunsubscribe\r\n")];

function isConfirmation(bytes: Uint8Array, start: number): boolean {
  return CONFIRMATIONS.some((head) => equalBytes(bytes, start, start + head.length, head));
}

export class EventReplyParser extends RedisReplyParser {
  readonly #onEvent: (event: Reply) => void;
  readonly #cursor = new ReplyCursor();
  readonly #out = new ByteWriter();
  readonly #event = new Reply();

  /** `onEvent` receives the events nested in replies, borrowed. Other events are returned as separate replies. */
  constructor(maxReplyBytes: number, onEvent: (event: Reply) => void) {
    super(maxReplyBytes);
    this.#onEvent = onEvent;
  }

  override parse(bytes: Uint8Array, frame: number, end: number): number {
    const next = super.parse(bytes, frame, end);
    if (next < 0) return next;
    const { reply } = this;
    if (this.nestedPushes > 0) this.#takeEvents(reply);
    else if (reply.kind === ReplyKind.Push && isConfirmation(bytes, frame)) {
      reply.kind = ReplyKind.Value;
    }
    return next;
  }

  #takeEvents({ bytes, start, end, kind }: Reply): void {
    const out = this.#out;
    const cursor = this.#cursor;
    out.reset();
    for (let offset = start; offset < end; offset = cursor.offset) {
      // The head of an aggregate, or a whole value.
      cursor.beginAt(bytes, offset);
      if (bytes[offset] !== PUSH) out.copy(bytes, offset, cursor.offset);
      else {
        cursor.skip();
        this.#onEvent(this.#event.set(bytes, offset, cursor.offset, ReplyKind.Push));
      }
    }
    this.reply.set(out.bytes, 0, out.length, kind);
  }
}
