/** Runs a request whose keys are in several shards, in as many attempts as it takes. */
import type { Consistency } from "../../pipeline/consistency.ts";
import { Failure, FailureKind, Reply, type ReplySink } from "../../pipeline/reply.ts";
import { type Request, Routing } from "../../pipeline/request.ts";
import type { ByRange, Program } from "../../contracts/spanning.ts";
import { BLIND } from "../../replication/replica/transactions/steps.ts";
import { sleep } from "../../system/clock.ts";
import { Attempt, exceedsLimits, nameTransaction, Outage, type RangeWatch, Restart } from "./attempt.ts";
import { carryWatches } from "./carried_watches.ts";
import { Ranges, type SpanParts } from "./ranges.ts";

/** Maximum backoff between attempts. The backoff starts at up to 1 ms, and doubles. */
const PAUSE_MS_MAX = 64;

/**
 * Runs a cross-shard request, which must own its bytes. `name` is the transaction id for the first attempt, if keys are
 * reserved under it.
 */
export async function runSpanning(
  parts: SpanParts,
  request: Request,
  level: Consistency,
  watches: ByRange<RangeWatch> = new Map(),
  name?: string,
): Promise<Reply | Failure> {
  const { clock, stats } = parts;
  const codec = parts.protocol.spanning!;
  const since = clock.now();
  parts.router.noteSpanning();
  const outcome = await runAttempts(parts, (ranges) => codec.programOf(request, ranges), level, watches, name);
  stats.spanning_requests++;
  stats.spanning_ms += clock.now() - since;
  if (request.command.routing === Routing.AllNodes && exceedsLimits(outcome)) return cantSwap;
  return outcome instanceof Reply ? codec.replyTo(request, outcome) : outcome;
}

/** Calls `programOf` for each attempt. */
export async function runAttempts(
  parts: SpanParts,
  programOf: (ranges: Ranges) => Program | Failure,
  level: Consistency,
  watches: ByRange<RangeWatch> = new Map(),
  name?: string,
): Promise<Reply | Failure> {
  const { clock, random } = parts;
  const deadline = clock.now() + parts.limitMs();
  let discovered: Restart["keys"] = [];
  const probed: Outage[] = [];
  for (let pauseMs = 1;; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
    const ranges = new Ranges(parts);
    const { refusal } = ranges;
    if (refusal !== undefined) return refusal;
    const carried = carryWatches(watches, ranges);
    if (carried === undefined) return Reply.of([...watches.values()][0]!.watched.changedReply);
    const program = programOf(ranges);
    if (!(program instanceof Failure) && program.isBlind) name = BLIND + nameTransaction(parts);
    const outcome: Reply | Failure | Restart | Outage = program instanceof Failure
      ? program
      : await new Attempt(parts, ranges, level, carried, name).run(program, discovered, probed);
    if (outcome instanceof Outage) {
      const failure = await outcome.wait(ranges);
      if (failure !== undefined) return failure;
      // Each shard and level is probed once, which bounds these attempts.
      probed.push(outcome);
    } else if (!(outcome instanceof Restart)) return outcome;
    else if (clock.now() >= deadline) return outcome.failure;
    discovered = outcome.keys;
    name = undefined;
    parts.stats.spanning_restarts++;
    await sleep(random.next() * pauseMs, clock);
  }
}

/** Delivers a reply or failure to `sink`. Returns whether the reply was used. */
export function pass(outcome: Reply | Failure, sink: ReplySink, target: number): boolean {
  if (!(outcome instanceof Failure)) return sink.onReply(target, outcome);
  sink.onFailure(target, outcome);
  return false;
}

const cantSwap = new Failure(
  FailureKind.Keys,
  "Dynomite",
  "The databases exceed the limits of a cross-shard request, and weren't swapped; there is no limit when all racks " +
    "have the same tokens (add nodes until they are equally large), no keys are moving, and no database is kept together",
);
