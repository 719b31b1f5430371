import { ByteWriter } from "../lib/bytes.ts";
import type { TransactionCodec } from "../frontend/protocol.ts";
import { type Failure, Reply, ReplyKind, type ReplySink } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";

/**
 * A server replies to each command of a transaction, mostly `QUEUED`. This sink forwards only the last reply, the
 * transaction's, without what `TransactionCodec.write` has added. It names the error if the server has refused a
 * command: the client was told earlier that it is queued.
 */
export class TransactionReplies implements ReplySink {
  readonly #codec: TransactionCodec;
  #sink: ReplySink;
  readonly #replyCount: number;
  /** The client's own transaction; else a single request in another database (other_database.ts). */
  readonly #isTransaction: boolean;
  /** The number of the client's commands, and the number of added SELECTs. */
  readonly #commandCount: number;
  readonly #addedCount: number;
  #received = 0;
  /** The first error before the last reply, and whether the transaction had begun by then. */
  #error: Reply | undefined;
  #hasBegun = false;
  #isSlow = false;
  #hasFailed = false;

  constructor(codec: TransactionCodec, request: Request, sink: ReplySink, replyCount: number) {
    this.#codec = codec;
    this.#sink = sink;
    this.#replyCount = replyCount;
    this.#isTransaction = request.command.byPrimary === "transaction";
    this.#commandCount = this.#isTransaction ? codec.countCommands(request) : 1;
    // MULTI and EXEC have replies too.
    this.#addedCount = replyCount - this.#commandCount - 2;
  }

  onReply(target: number, reply: Reply): boolean {
    const { bytes, start, end, kind } = reply;
    this.#received++;
    if (this.#received < this.#replyCount) {
      if (kind !== ReplyKind.Error || this.#error !== undefined) return false;
      this.#hasBegun = this.#received > 1;
      this.#error = Reply.of(bytes.slice(start, end), kind);
      return false;
    }
    if (this.#hasFailed) return false;
    return this.#sink.onReply(target, kind === ReplyKind.Error ? this.#explain(reply) : this.#withoutAdded(reply));
  }

  /** Called for every reply that is missing. */
  onFailure(target: number, failure: Failure): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#sink.onFailure(target, failure);
  }

  /** Called for every reply that is late. */
  onSlow(target: number): undefined {
    if (this.#isSlow || this.#hasFailed) return;
    this.#isSlow = true;
    this.#sink = this.#sink.onSlow?.(target) ?? this.#sink;
  }

  #explain(reply: Reply): Reply {
    const error = this.#error;
    if (error === undefined) return reply;
    // A server that refuses MULTI itself executes the commands one by one.
    if (!this.#hasBegun || !this.#isTransaction) return error;
    const out = new ByteWriter();
    this.#codec.writeDiscarded(error, out);
    return Reply.of(out, ReplyKind.Error);
  }

  #withoutAdded(reply: Reply): Reply {
    if (this.#addedCount === 0) return reply;
    // The last added command always selects the link's database. If there are two, the first selects the request's.
    const first = this.#addedCount - 1;
    return this.#codec.slice(reply, first, this.#isTransaction ? this.#commandCount : undefined);
  }
}
