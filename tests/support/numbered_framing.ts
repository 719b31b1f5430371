import { type ByteWriter, decode, SPACE } from "../../core/lib/bytes.ts";
import type { LinkFraming } from "../../core/net/upstream_options.ts";
import type { ReplyParser } from "../../core/frontend/protocol.ts";
import { Reply } from "../../core/pipeline/reply.ts";
import type { Request } from "../../core/pipeline/request.ts";
import { LineProtocol } from "./line_protocol.ts";

/** Lines that begin with the number of their request: `#12 get k`. Replaces the envelope of peer messages. */
export class NumberedFraming implements LinkFraming, ReplyParser {
  readonly parser = this;
  readonly handshake = undefined;
  readonly numbered = true;
  readonly reply = new Reply();
  replyId = 0;
  readonly #protocol = new LineProtocol();
  readonly #parser = this.#protocol.createReplyParser(1 << 20);

  get needed(): number {
    return this.#parser.needed;
  }
  get problem(): string {
    return this.#parser.problem;
  }
  parse(bytes: Uint8Array, frame: number, end: number): number {
    const next = this.#parser.parse(bytes, frame, end);
    if (next < 0) return next;
    const space = bytes.indexOf(SPACE, frame);
    this.replyId = Number(decode(bytes, frame + 1, space));
    this.reply.set(bytes, space + 1, next, this.#parser.reply.kind);
    return next;
  }
  reset(): void {
    this.#parser.reset();
  }
  writeHead(_request: Request, _flags: number, id: number, _payloadBytes: number, out: ByteWriter): void {
    out.ascii(`#${id} `);
  }
  readOutage(error: Reply) {
    return this.#protocol.readOutage(error);
  }
  writeProbe(id: number, out: ByteWriter): number {
    out.ascii(`#${id} ping\n`);
    return 1;
  }
}
