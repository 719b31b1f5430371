/** Checks lists, counters and queues, whose replies show the order of their requests without a search. */
import type { Outcome } from "../../../conf/tools/torture/ledger.ts";
import type { ViolationKind } from "./plan.ts";

export type Finding = readonly [ViolationKind, string];

export interface Sent {
  /** Unique. A push adds it. */
  readonly id: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly outcome: Outcome;
  /** The length of the list or the value of the counter afterwards, if the reply shows it. */
  readonly position?: number | undefined;
  /** Its pipeline, which sends the requests in the order in which they are recorded. */
  readonly pipeline?: object;
  readonly isTransaction?: boolean;
}

/** `list` is the final value of a key to which each of `pushes` appends its id. */
export function checkList(pushes: readonly Sent[], list: readonly string[]): Finding | undefined {
  const positions = new Map(list.map((id, i) => [id, i + 1]));
  if (positions.size < list.length) return ["not-linearizable", "has an element twice"];
  for (const { id, outcome, position } of pushes) {
    const found = positions.get(id);
    if (outcome === "refused" && found !== undefined) return ["refused-but-done", `has ${id}`];
    if (outcome === "acknowledged" && (found === undefined || found !== (position ?? found))) {
      return ["not-linearizable", `has ${id} at ${found}, but it was acknowledged at ${position}`];
    }
  }
  return checkOrder(pushes.map((push) => ({ ...push, position: positions.get(push.id) })));
}

export function checkCounter(increments: readonly Sent[], value: number): Finding | undefined {
  const seen = increments.flatMap(({ position }) => position ?? []);
  const possible = increments.filter(({ outcome }) => outcome !== "refused").length;
  if (new Set(seen).size < seen.length) return ["not-linearizable", "has returned a number twice"];
  if (seen.some((position) => position > value)) return ["not-linearizable", `has fallen to ${value}`];
  if (value > possible) return ["refused-but-done", `is ${value} after at most ${possible} increments`];
  return checkOrder(increments);
}

/** A request with an unknown outcome may take effect at any later time. */
function checkOrder(requests: readonly Sent[]): Finding | undefined {
  const done = requests.filter(({ position }) => position !== undefined);
  const lastOf = new Map<object | undefined, Sent>();
  for (const request of done) {
    const last = lastOf.get(request.pipeline);
    if (last !== undefined && last.position! > request.position!) {
      return ["out-of-order", `ran ${request.id} (${request.outcome}) before ${last.id} (${last.outcome})`];
    }
    lastOf.set(request.pipeline, request);
  }
  let latest = done[0];
  for (const [i, request] of done.sort((a, b) => a.position! - b.position!).entries()) {
    if (i === 0 || request.startMs > latest!.startMs) latest = request;
    if (request.outcome === "acknowledged" && request.endMs < latest!.startMs) {
      return ["not-linearizable", `ran ${latest!.id} before ${request.id}, which had been acknowledged earlier`];
    }
  }
  return undefined;
}

/** The `id` of a pop is its job, or empty if it has none. `rest` is what the queue still has. */
export function checkQueue(
  pushes: readonly Sent[],
  pops: readonly Sent[],
  rest: readonly string[],
): Finding | undefined {
  const taken = [...pops.filter(({ id }) => id !== ""), ...rest.map((id) => ({ id, startMs: Infinity }))];
  const takenAt = new Map(taken.map(({ id, startMs }) => [id, startMs]));
  if (takenAt.size < taken.length) return ["not-linearizable", "has delivered a job twice"];
  const refused = pushes.find(({ id, outcome }) => outcome === "refused" && takenAt.has(id));
  if (refused !== undefined) return ["refused-but-done", `has delivered ${refused.id}`];
  const acknowledged = pushes.filter(({ outcome }) => outcome === "acknowledged");
  const lost = acknowledged.filter(({ id }) => !takenAt.has(id)).map(({ id }) => id);
  if (lost.length > pops.filter(({ outcome }) => outcome === "unknown").length) {
    return ["not-linearizable", `has lost ${lost.join(" ")}, more than the pops without a reply`];
  }
  for (const pop of pops.filter(({ outcome }) => outcome === "acknowledged")) {
    const since = (pushes.find(({ id }) => id === pop.id) ?? pop).startMs;
    const skipped = acknowledged.find(({ id, endMs }) => endMs < since && (takenAt.get(id) ?? 0) > pop.endMs);
    if (skipped !== undefined) {
      return ["not-linearizable", `returned ${pop.id || "nothing"} while it had ${skipped.id}`];
    }
  }
  return undefined;
}
