import { ByteWriter } from "../lib/bytes.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Query, QueryPart } from "../contracts/query.ts";
import { type Failure, Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";

/** Sends the part `index` of a query to a datastore. */
export type SendPart = (part: QueryPart, sink: ReplySink, index: number) => void;

/** Turns the datastores' replies to a query into the answer that a client waits for. Its targets are the parts. */
export class QueryReply implements ReplySink {
  #query: Query;
  readonly #protocol: Protocol;
  readonly #sink: ReplySink;
  readonly #target: number;
  readonly #send: SendPart;
  #replies: Reply[] = [];
  #missing = 0;

  constructor(query: Query, protocol: Protocol, sink: ReplySink, target: number, send: SendPart) {
    this.#query = query;
    this.#protocol = protocol;
    this.#sink = sink;
    this.#target = target;
    this.#send = send;
  }

  /** Asks the datastores. */
  begin(query: Query = this.#query): void {
    this.#query = query;
    this.#replies = [];
    this.#missing = query.parts.length;
    if (this.#missing === 0) return this.#answer();
    query.parts.forEach((part, index) =>
      part.via === undefined ? this.#send(part, this, index) : part.via.send(part.request, this, index)
    );
  }

  onReply(part: number, { bytes, start, end, kind }: Reply): boolean {
    this.#replies[part] = Reply.of(bytes.slice(start, end), kind);
    if (--this.#missing === 0) this.#answer();
    return true;
  }
  onFailure(part: number, failure: Failure): void {
    const out = new ByteWriter();
    this.#protocol.writeFailure(failure, out);
    this.onReply(part, Reply.of(out, ReplyKind.Error));
  }
  #answer(): void {
    const out = new ByteWriter();
    const next = this.#query.answer(this.#replies, out);
    if (next !== undefined) return this.begin(next);
    const kind = this.#protocol.isError(out.bytes, 0, out.length) ? ReplyKind.Error : ReplyKind.Value;
    this.#sink.onReply(this.#target, Reply.of(out, kind));
  }
}
