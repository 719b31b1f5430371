/** Waits for the requests that clients have in flight. */
import { type Clock, sleep } from "../system/clock.ts";
import type { Client } from "../frontend/request_sink.ts";

const CHECK_MS = 2;

/** Resolves with true once the present requests have their replies, apart from blocked ones; with false after `ms`. */
export async function awaitAnswers(
  clients: readonly Pick<Client, "replies">[],
  clock: Clock,
  ms: number,
): Promise<boolean> {
  let busy = clients.filter(({ replies }) => !replies.isBlocked)
    .map(({ replies }) => ({ replies, isDone: replies.order.markAll() }));
  for (const deadline = clock.now() + ms; clock.now() < deadline; await sleep(CHECK_MS, clock)) {
    busy = busy.filter(({ replies, isDone }) => !isDone() && !replies.closed);
    if (busy.length === 0) return true;
  }
  return false;
}
