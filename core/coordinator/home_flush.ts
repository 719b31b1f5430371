/**
 * Empties keys of several homes. One home runs the flush, and the others merge it as usual. Meanwhile their keys are
 * locked, so that no request runs there between the time of the flush and its arrival. Memcached has no locks.
 */
import { Failure, FailureKind, type Reply, ReplyKind } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Session } from "../pipeline/session.ts";
import { awaitArrival } from "./arrival.ts";
import { LogReceiver } from "./log_primary.ts";
import type { Planner } from "./planner.ts";
import type { SpanParts } from "./spanning/ranges.ts";
import { ask, canLockAll, locksAllKeys, runOnAllKeys, withAllLocked } from "./spanning/whole_keyspace.ts";

/** `own` is for the client's datacenter. All nodes have `homes` in the same order, which prevents deadlocks. */
export function flushHomes(
  own: SpanParts,
  homes: readonly SpanParts[],
  planner: Planner,
  request: Request,
  session: Session,
): Promise<Reply | Failure> {
  const [level, last] = [planner.levelOf(request, session), homes.at(-1)!];
  const others = [...new Set([...homes, own])].filter((parts) => parts !== last);
  const awaitAll = async (pairs: readonly (readonly [from: SpanParts, to: SpanParts])[]) => {
    const arrivals = pairs.map(([from, to]) => awaitArrival(own, from.router, to.router, own.cluster().logs));
    return (await Promise.all(arrivals)).find((failure) => failure !== undefined);
  };
  const run = async () => {
    if (locksAllKeys(last, planner, request, session)) return await runOnAllKeys(last, planner, request, session);
    const outcomes = await Promise.all(
      own.cluster().logs.map((log) => ask(new LogReceiver(last, log, level), request)),
    );
    return outcomes.find((outcome) => outcome instanceof Failure || outcome.kind === ReplyKind.Error) ?? outcomes[0]!;
  };
  let hasBegun = false;
  const flush = async () => {
    // The flush gets a later time than every write that it follows.
    const failure = await awaitAll(others.map((parts) => [parts, last]));
    if (failure !== undefined) return failure;
    hasBegun = true;
    const outcome = await run();
    return outcome instanceof Failure ? outcome : await awaitAll(others.map((parts) => [last, parts])) ?? outcome;
  };
  const locked = homes.slice(0, -1).filter((parts) => own.protocol.spanning !== undefined && canLockAll(parts))
    .reduceRight((task, parts) => () => withAllLocked(parts, level, task), flush);
  return locked().then((outcome) => {
    if (!(outcome instanceof Failure)) return outcome;
    const text = `The flush of several homes ${hasBegun ? "may have run" : "was not executed"}: ${outcome.text}`;
    return new Failure(hasBegun ? FailureKind.Timeout : FailureKind.State, "Dynomite", text, undefined, !hasBegun);
  });
}
