/** Requests that wait for a key, such as BLPOP, wait in the new log of the key after all logs were replaced. */
import { encodeLatin1, NO_BYTES } from "../../lib/bytes.ts";
import type { RequestId } from "../../effects/log_entry.ts";
import type { WaitingCommand } from "../requests/pending_request.ts";
import { textOf } from "../log/entry_log.ts";

/** Returns the id of the request in that log. */
type Submit = (log: number, waiting: WaitingCommand) => RequestId | undefined;

interface Moved {
  readonly log: number;
  readonly id: RequestId;
}

export class MovedRequests {
  /** By their ids in the former logs, by which their clients cancel them. */
  readonly #moved = new Map<string, Moved>();
  readonly #logOf: (key: Uint8Array) => number | undefined;
  readonly #submit: Submit;

  /** `logOf`: the log of a key; undefined if there are no logs any more. */
  constructor(logOf: (key: Uint8Array) => number | undefined, submit: Submit) {
    this.#logOf = logOf;
    this.#submit = submit;
  }

  find(request: RequestId): Moved | undefined {
    return this.#moved.size === 0 ? undefined : this.#moved.get(textOf(request));
  }
  move(waiting: readonly WaitingCommand[]): void {
    this.#moved.clear();
    for (const request of waiting) {
      const { id, command, sink } = request;
      const logs = new Set(command.awaited.map(({ key }) => this.#logOf(encodeLatin1(key))));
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
