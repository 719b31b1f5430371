/**
 * Decides if this node's datastore may answer a read at `dc_one` of a shard with a log. It may if it has every
 * write that the node has acknowledged to clients. If it fails or is slow, the primary answers. At a primary with a read
 * lease, it also answers brief reads of one key at `dc_quorum`.
 */
import { Consistency } from "../pipeline/consistency.ts";
import type { Failure, Reply } from "../pipeline/reply.ts";
import { type Request, Routing } from "../pipeline/request.ts";
import type { Replica } from "../contracts/replica.ts";
import { LogReceiver } from "./log_primary.ts";
import type { LogParts } from "./log_router.ts";
import type { Plan } from "./planner.ts";
import { isOutOfOrder } from "./request_order.ts";

interface LogReaders {
  readonly log: number;
  readonly candidates: readonly Replica[];
  isCurrent: boolean;
  /** `Tick.now` when `isCurrent` was checked. */
  checkedAt: number;
}

export class LocalReader {
  readonly #parts: LogParts;
  readonly #tick: { readonly now: number };
  readonly #byLog = new Map<number, LogReaders>();
  #last: LogReaders | undefined;

  constructor(parts: LogParts, tick = { now: NaN }) {
    this.#parts = parts;
    this.#tick = tick;
  }

  /** Returns undefined unless the request is a read that this node's datastore has answered. */
  readAtOnce(request: Request, plan: Plan): Reply | Failure | undefined {
    if (!isOutOfOrder(request, Consistency.One)) return undefined;
    if (plan.level === Consistency.One) return this.candidatesOf(plan)?.[0]?.execute?.(request);
    // Requests for several keys go through the log, which learns from them which keys belong together.
    const mayUseLease = plan.level === Consistency.Quorum && request.command.routing === Routing.Owner;
    const local = plan.replicas[0]!;
    return mayUseLease && this.#parts.router.beginLeasedRead(plan.log) ? local.readUnlogged?.(request) : undefined;
  }
  /** Returns this node's datastore and then the primary; undefined if the datastore lacks a write. */
  candidatesOf({ log, replicas }: Plan): readonly Replica[] | undefined {
    const local = replicas[0]!;
    let readers = this.#last;
    if (readers?.log !== log || readers.candidates[0] !== local) readers = this.#last = this.#readersOf(log, local);
    // Once per tick is enough: the replies of this tick reach clients after it.
    if (readers.checkedAt !== this.#tick.now) {
      readers.checkedAt = this.#tick.now;
      readers.isCurrent = this.#parts.router.readsHere(log);
    }
    return readers.isCurrent ? readers.candidates : undefined;
  }
  #readersOf(log: number, local: Replica): LogReaders {
    let readers = this.#byLog.get(log);
    if (readers?.candidates[0] !== local) {
      const candidates = [local, new LogReceiver(this.#parts, log, Consistency.One)];
      this.#byLog.set(log, readers = { log, candidates, isCurrent: false, checkedAt: NaN });
    }
    return readers;
  }
}
