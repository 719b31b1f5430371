/** Sends a node's own write again if the home of its key has moved. No client could repeat it. */
import type { KeyName } from "../effects/effect.ts";
import { decodeLatin1 } from "../lib/bytes.ts";
import type { Primary } from "../pipeline/blocked_request.ts";
import { Consistency } from "../pipeline/consistency.ts";
import type { ReplySink } from "../pipeline/reply.ts";
import { AWAY_ACTION } from "../replication/requests/request_failures.ts";
import type { LogParts } from "./log_router.ts";

const RETRY_MS = 100;
/** After this many, the move is stuck, and the write fails. */
const RETRIES_MAX = 300;

/** Returns `first`, for writes with one key, which they follow to its new home. */
export function followingHome(
  first: Primary,
  { router, clock }: Pick<LogParts, "router" | "clock">,
  logOf: (key: KeyName) => number,
): Primary {
  return {
    send(request, sink, target) {
      const write = request.copy();
      const key = { database: write.database, key: decodeLatin1(write.arg(write.keyArg)) };
      let retries = 0;
      const retrying: ReplySink = {
        onReply: (target, reply) => sink.onReply(target, reply),
        onFailure(target, failure) {
          if (failure.action !== AWAY_ACTION || ++retries > RETRIES_MAX) return sink.onFailure(target, failure);
          clock.after(
            RETRY_MS,
            () => router.toHomeOf!(key).send(logOf(key), write, Consistency.Quorum, retrying, target),
          );
        },
      };
      first.send(write, retrying, target);
    },
  };
}
