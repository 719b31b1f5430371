/**
 * Requests in another database than that of their link.
 *
 * A client uses the links of the database that it selected first, and stays on them: two links wouldn't keep its
 * requests in order. If it selects another database later, its requests become transactions (`TransactionCodec.write`):
 *
 *     MULTI   SELECT 3   the request   SELECT 0   EXEC
 *
 * So no request runs in the wrong database. A server can refuse a SELECT, while a script keeps it busy for example.
 * Without a transaction it would run the commands behind it nevertheless. Only if it doesn't have the database at all,
 * a transaction continues after the SELECT. So such requests wait until a link to the last database is open.
 */
import { type Failure, type Reply, ReplyKind, type ReplySink } from "../reply.ts";

/** The requests that wait for that link, in their order. It is also the sink of the request that tries the link. */
export class WaitingRequests implements ReplySink {
  readonly #countMax: number;
  readonly #tooMany: Failure;
  readonly #waiting: { readonly send: () => void; readonly sink: ReplySink; readonly target: number }[] = [];

  constructor(countMax: number, tooMany: Failure) {
    this.#countMax = countMax;
    this.#tooMany = tooMany;
  }

  get count(): number {
    return this.#waiting.length;
  }

  /** `sink` gets a failure of the link for `target`. */
  add(send: () => void, sink: ReplySink, target: number): void {
    if (this.count < this.#countMax) this.#waiting.push({ send, sink, target });
    else sink.onFailure(target, this.#tooMany);
  }

  onReply(_: number, reply: Reply): boolean {
    const isRefused = reply.kind === ReplyKind.Error;
    // They count until the last one is sent, so that no new request overtakes them.
    for (const { send, sink, target } of this.#waiting) {
      if (isRefused) sink.onReply(target, reply);
      else send();
    }
    this.#waiting.length = 0;
    return true;
  }
  onFailure(_: number, failure: Failure): void {
    for (const { sink, target } of this.#waiting.splice(0)) sink.onFailure(target, failure);
  }
}
