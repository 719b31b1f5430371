/** Keeps blocked requests, such as BLPOP, blocked across a ring change by resubmitting them to the new logs. */
import { NO_BYTES } from "../../lib/bytes.ts";
import type { ClientCommand } from "../../effects/effect.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import type { LogRequestSink, WaitingCommand } from "../requests/pending_request.ts";
import { textOf } from "../log/entry_log.ts";

/** Submits a request to a log, and returns its new id. */
type Submit = (log: number, waiting: WaitingCommand) => RequestId | undefined;
/** Returns the log of each key of a command, including destination keys; undefined if there are no logs. */
type LogsOf = (command: ClientCommand) => readonly (number | undefined)[];

interface RequestLocation {
  readonly log: number;
  readonly id: RequestId;
}

/** Wraps the sink of a moved request, and tracks where the request is blocked now. */
class MovedSink implements LogRequestSink {
  /** The request's current log and id; undefined until it is resubmitted. */
  location: RequestLocation | undefined;
  isCancelled = false;

  constructor(readonly sink: LogRequestSink, readonly onEnd: () => void) {}

  replied(...reply: Parameters<LogRequestSink["replied"]>): void {
    this.onEnd();
    this.sink.replied(...reply);
  }
  failed(...failure: Parameters<LogRequestSink["failed"]>): void {
    this.onEnd();
    this.sink.failed(...failure);
  }
  waits(): void {
    this.sink.waits?.();
  }
}

export class MovedRequests {
  /** The moved requests by their original ids, which clients use to cancel them. */
  readonly #moved = new Map<string, MovedSink>();
  readonly #withoutLog: (WaitingCommand & { readonly sink: MovedSink })[] = [];
  readonly #logsOf: LogsOf;
  readonly #submit: Submit;

  constructor(logsOf: LogsOf, submit: Submit) {
    this.#logsOf = logsOf;
    this.#submit = submit;
  }

  /** Takes over blocked requests whose logs have ended, until `move` resubmits them. */
  add(waiting: readonly WaitingCommand[]): void {
    for (const request of waiting) {
      const name = textOf(request.id);
      const sink = request.sink instanceof MovedSink
        ? request.sink
        : new MovedSink(request.sink, () => this.#moved.delete(name));
      if (sink !== request.sink) this.#moved.set(name, sink);
      sink.location = undefined;
      this.#withoutLog.push({ ...request, sink });
    }
  }
  /** Returns where the request has to be cancelled; undefined if it ends with the next `move`. */
  cancel(first: RequestLocation): RequestLocation | undefined {
    const moved = this.#moved.size === 0 ? undefined : this.#moved.get(textOf(first.id));
    if (moved === undefined) return first;
    moved.isCancelled = true;
    return moved.location;
  }
  move(): void {
    for (const request of this.#withoutLog.splice(0)) {
      const { command, sink } = request;
      const logs = new Set(this.#logsOf(command));
      const [log] = logs;
      if (logs.size !== 1 || log === undefined || sink.isCancelled) {
        // An empty reply hands the request back to coordinator/blocked_client.ts, which already knows the new ring.
        sink.replied(NO_BYTES, undefined);
        continue;
      }
      const id = this.#submit(log, request);
      sink.location = id && { log, id };
    }
  }
}
