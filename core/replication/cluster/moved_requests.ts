/** Requests that wait for a key, such as BLPOP, wait in the new log of the key after all logs were replaced. */
import { NO_BYTES } from "../../lib/bytes.ts";
import type { ClientCommand } from "../../effects/effect.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import type { WaitingCommand } from "../requests/pending_request.ts";
import { textOf } from "../log/entry_log.ts";

/** Returns the id of the request in that log. */
type Submit = (log: number, waiting: WaitingCommand) => RequestId | undefined;
/** The log of each key, also of one that it only pushes to; undefined if there are no logs any more. */
type LogsOf = (command: ClientCommand) => readonly (number | undefined)[];

interface Moved {
  readonly log: number;
  readonly id: RequestId;
}

export class MovedRequests {
  /** By their ids in the former logs, by which their clients cancel them. */
  readonly #moved = new Map<string, Moved>();
  readonly #logsOf: LogsOf;
  readonly #submit: Submit;

  constructor(logsOf: LogsOf, submit: Submit) {
    this.#logsOf = logsOf;
    this.#submit = submit;
  }

  find(request: RequestId): Moved | undefined {
    return this.#moved.size === 0 ? undefined : this.#moved.get(textOf(request));
  }
  move(waiting: readonly WaitingCommand[]): void {
    this.#moved.clear();
    for (const request of waiting) {
      const { id, command, sink } = request;
      const logs = new Set(this.#logsOf(command));
      const [log] = logs;
      if (logs.size !== 1 || log === undefined) {
        // Its client has been told of the new ring, and decides what becomes of it (coordinator/blocked_client.ts).
        sink.replied(NO_BYTES, undefined);
        continue;
      }
      const moved = this.#submit(log, request);
      if (moved !== undefined) this.#moved.set(textOf(id), { log, id: moved });
    }
  }
}
