/**
 * Implements WAIT. It polls the primary of each replication log for the number of replicas that have reached the log's
 * initial end, until there are enough or the timeout expires. The reply is the minimum over all logs, because the
 * client may have written to any of them.
 */
import { ByteWriter, decode, NO_BYTES } from "../lib/bytes.ts";
import { Consistency } from "../pipeline/consistency.ts";
import { clientOf, CommandKind, emptyCommand, type EntryId } from "../effects/effect.ts";
import { Reply } from "../pipeline/reply.ts";
import type { ReplyQueue } from "../frontend/reply_queue.ts";
import type { Request } from "../pipeline/request.ts";
import type { Client } from "../frontend/request_sink.ts";
import type { LogParts } from "./log_router.ts";

/** The polling interval. */
const PAUSE_MS = 5;

interface Wanted {
  readonly copies: number;
  readonly timeoutMs: number;
  readonly client: number;
}

/**
 * Returns false if the request doesn't wait: there are no replication logs, or it is invalid or part of a transaction.
 */
export function waitForCopies(
  request: Request,
  { replies, session }: Client,
  logs: readonly number[],
  parts: LogParts | undefined,
): boolean {
  if (parts === undefined || logs.length === 0 || session.localOnly) return false;
  const wanted = parts.protocol.copiesWait?.read(request);
  if (wanted === undefined) return false;
  new CopiesWait(parts, logs, { ...wanted, client: clientOf(request) }, replies, replies.push(request.quiet)).ask();
  return true;
}

class CopiesWait {
  readonly #parts: LogParts;
  readonly #logs: readonly number[];
  readonly #wanted: Wanted;
  readonly #replies: ReplyQueue;
  readonly #number: number;
  readonly #startedAt: number;
  /** The end of each log at the first poll. */
  readonly #ends = new Map<number, EntryId>();
  #copies = 0;
  #unanswered = 0;

  /** The client's reply has this number in `replies`. */
  constructor(parts: LogParts, logs: readonly number[], wanted: Wanted, replies: ReplyQueue, number: number) {
    this.#parts = parts;
    this.#logs = logs;
    this.#wanted = wanted;
    this.#replies = replies;
    this.#number = number;
    this.#startedAt = parts.clock.now();
  }

  ask(): void {
    this.#copies = Infinity;
    this.#unanswered = this.#logs.length;
    for (const log of this.#logs) {
      const since = this.#ends.get(log);
      const watched = since && { keys: [], since, changedReply: NO_BYTES };
      const command = { ...emptyCommand(CommandKind.CountCopies), watched, client: this.#wanted.client };
      this.#parts.router.submit(log, command, Consistency.One, {
        replied: (reply, end) => {
          if (end !== undefined) this.#ends.set(log, end);
          this.#count(Number(decode(reply)));
        },
        // The log has no primary now.
        failed: () => this.#count(0),
      });
    }
  }

  #count(copies: number): void {
    this.#copies = Math.min(this.#copies, copies);
    if (--this.#unanswered > 0 || this.#replies.closed) return;
    const { clock } = this.#parts;
    const { copies: wanted, timeoutMs } = this.#wanted;
    const isLate = timeoutMs > 0 && clock.now() - this.#startedAt >= timeoutMs;
    if (this.#copies < wanted && !isLate) return void clock.after(PAUSE_MS, () => this.ask());
    const out = new ByteWriter();
    this.#parts.protocol.copiesWait!.writeReply(this.#copies, out);
    this.#replies.onReply(this.#number, Reply.of(out));
  }
}
