/**
 * Keeps a server with a wrong clock out of service. It would expire keys and locks at the wrong time, and on a primary,
 * those deletions would be logged for all replicas. So each of them waits for a check that was sent after its event.
 */
import { type Reply, ReplyKind } from "../../../core/pipeline/reply.ts";
import { describeOffset } from "../../../core/reports/clocks.ts";
import { ServerClock } from "../../../core/storage/server_clock.ts";
import type { Clock } from "../../../core/system/clock.ts";
import type { Logger } from "../../../core/system/logger.ts";
import { commandOf } from "../wire/build_request.ts";
import { ReplyCursor } from "../wire/reply_cursor.ts";
import { sinkOf } from "./datastore_calls.ts";
import type { WriteLink } from "./write_link.ts";

const TIME = commandOf("TIME");

export interface ClockCheckParts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, "error" | "notice">;
  readonly link: Pick<WriteLink, "sendCommand" | "ask" | "isOpen">;
  /** The address of the server, for the node log. */
  readonly datastore: string;
  /** Replaces the connection. */
  reopen(): void;
  /** Deletes the server's journal, so that its replicas get a full resync. Rejects if the connection ends. */
  deleteJournal(): Promise<unknown>;
}

export class ClockCheck {
  /** Why the server can't be used; undefined while its clock is right. */
  problem: string | undefined;
  readonly #parts: ClockCheckParts;
  readonly #server: ServerClock;
  /** True if the clock was ahead, and the journal still claims that the server has all keys. */
  #mayLackKeys = false;

  constructor(parts: ClockCheckParts) {
    this.#parts = parts;
    this.#server = new ServerClock(parts.clock);
  }

  /** The first step on a new connection. Rejects if the clock is wrong. */
  async onOpening(): Promise<void> {
    const askedAt = this.#parts.clock.now();
    this.#judge(askedAt, await this.#parts.link.ask(TIME));
    if (this.#mayLackKeys) await this.#parts.deleteJournal();
    this.#mayLackKeys = false;
    if (this.problem !== undefined) throw new Error(this.problem);
  }
  /** Sets `problem` before the reply to any later command arrives. */
  check(): void {
    const { link, clock, reopen } = this.#parts;
    if (!link.isOpen) return;
    const askedAt = clock.now();
    const onReply = (reply: Reply) => {
      this.#judge(askedAt, reply);
      if (this.problem !== undefined) reopen();
    };
    link.sendCommand(TIME, sinkOf(onReply, () => {}));
  }

  #judge(askedAt: number, reply: Reply): void {
    const { clock, logger, datastore } = this.#parts;
    this.#server.measured(askedAt, timeOf(reply));
    // Until the time is confirmed, the server's may be the better one.
    const offsetMs = clock.isUnconfirmed ? 0 : this.#server.offsetMs;
    const wasWrong = this.problem !== undefined;
    this.#mayLackKeys ||= offsetMs > 0;
    this.problem = offsetMs === 0 ? undefined : `its clock is ${describeOffset(offsetMs)} the cluster's time`;
    if (wasWrong === (offsetMs !== 0)) return;
    if (wasWrong) return logger.notice("the clock of datastore {datastore} is right again", { datastore });
    logger.error("datastore {datastore} isn't used: {problem}; synchronize the clocks", {
      datastore,
      problem: this.problem,
    });
  }
}

/** Returns NaN if the server has refused the command. */
function timeOf(reply: Reply): number {
  if (reply.kind === ReplyKind.Error) return NaN;
  const cursor = new ReplyCursor().begin(reply);
  return 1000 * Number(cursor.next().text) + Number(cursor.next().text) / 1000;
}
