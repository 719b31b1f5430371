/**
 * Reads at `dc_one` of replica sets with a log. This node's datastore answers them, as without a log, if it has every
 * write that the node has acknowledged to clients. If it fails or is slow, the primary answers.
 */
import { Consistency } from "../consistency.ts";
import type { Replica } from "../replica.ts";
import type { RetryingSink } from "../reply_queue.ts";
import type { Request } from "../request.ts";
import { LogPrimary } from "./log_primary.ts";
import { commandOf, LogReply, type LogRequests } from "./log_requests.ts";
import type { Plan } from "./planner.ts";
import type { ReadRetries } from "./read_retries.ts";
import { isOutOfOrder } from "./request_order.ts";

const LOCAL_FIRST = [0, 1];

/** The reads of one log. */
interface LocalReads {
  readonly log: number;
  /** This node's datastore, then the primary. */
  readonly candidates: readonly Replica[];
  isPossible: boolean;
  /** `Tick.now` when `isPossible` was found out. */
  checkedAt: number;
}

export class LogReads {
  readonly requests: LogRequests;
  readonly #retries: ReadRetries;
  readonly #tick: { readonly now: number };
  readonly #byLog = new Map<number, LocalReads>();
  #last: LocalReads | undefined;

  constructor(requests: LogRequests, retries: ReadRetries, tick = { now: NaN }) {
    this.requests = requests;
    this.#retries = retries;
    this.#tick = tick;
  }

  /** Sends a request where its plan says. All but reads at `dc_one` go to the primary. */
  send(request: Request, { log, level, replicas }: Plan, sink: RetryingSink, target: number): void {
    const requests = this.requests;
    if (!isOutOfOrder(request, level)) return requests.send(log, request, level, sink, target);
    const local = replicas[0]!;
    const reads = this.#check(log, local);
    // Another replica answers, or this one as soon as it has the latest write.
    if (!reads.isPossible) {
      return void requests.submit(log, commandOf(request), level, new LogReply(requests, sink, target));
    }
    sink.setRetry(target, this.#retries.add(request, LOCAL_FIRST, 0, reads.candidates));
    local.send(request, sink, target);
  }
  /** Returns this node's datastore if it may answer the request. */
  localReader(request: Request, { log, level, replicas }: Plan): Replica | undefined {
    return isOutOfOrder(request, level) && this.#check(log, replicas[0]!).isPossible ? replicas[0] : undefined;
  }
  #check(log: number, local: Replica): LocalReads {
    let reads = this.#last;
    if (reads?.log !== log || reads.candidates[0] !== local) reads = this.#last = this.#readsOf(log, local);
    // Once per tick: what clients are told in this tick, they know in the next one.
    if (reads.checkedAt !== this.#tick.now) {
      reads.checkedAt = this.#tick.now;
      reads.isPossible = this.requests.readsHere(log);
    }
    return reads;
  }
  #readsOf(log: number, local: Replica): LocalReads {
    let reads = this.#byLog.get(log);
    if (reads?.candidates[0] !== local) {
      const candidates = [local, new LogPrimary(this.requests, log, Consistency.One)];
      this.#byLog.set(log, reads = { log, candidates, isPossible: false, checkedAt: NaN });
    }
    return reads;
  }
}
