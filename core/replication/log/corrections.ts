/**
 * Brings a key's value in line with its timeline (timeline.ts), after steps were added or their outcomes have changed.
 * No effect can be reversed. So the value, or only one part of it, is rebuilt from a point at which it is known:
 *
 *     steps, without those that fail      starting point
 *     SET k 1, INCR k, (SET k 5 NX)       the last overwrite, or assignment to the part
 *     INCR k, (SET k 5 NX)                a deletion, because the failed writer had found no key
 *     INCR k, (SET k 5 IFEQ 1)            none, so the value of a datacenter that never applied that step must win
 */
import { Test } from "../../effects/conditions.ts";
import { type Effect, isAlone } from "../../effects/effect.ts";
import { toKeyName } from "./entry_log.ts";
import { type Codecs, hasPart, isAnchor, isKeyExpiry, isOverwrite, type Step } from "./steps.ts";
import type { Timeline } from "./timeline.ts";

export interface Correction {
  /** The steps to apply in this order. Those of a rebuilt part name only that part. */
  readonly steps: readonly Step[];
  /** False if the value may then differ from the result of the timestamp order. */
  readonly isExact: boolean;
}

const NOTHING: Correction = { steps: [], isExact: true };

/** Only the steps from `from` on have changed. A timeline may lack the steps up to the timestamp `since`. */
export function correctionOf(timeline: Timeline, from: number, since: number, codecs: Codecs): Correction {
  const all = timeline.steps;
  const isChanged = (step: Step) => step.isApplied !== step.isEffective;
  const first = all.findIndex((step, i) => i >= from && isChanged(step));
  if (first < 0) return NOTHING;
  const tail = all.slice(first);
  if (tail.every(({ isApplied }) => !isApplied)) {
    return { steps: tail.filter(takesPlace).filter(canRepeat), isExact: true };
  }

  const anchor = all.findLastIndex(isAnchor);
  const steps = all.slice(Math.max(0, anchor));
  const changed = all.slice(Math.max(first, anchor)).filter(isChanged);
  const value = new Rebuilder(timeline, steps, anchor >= 0, since, codecs);
  const isPartial = (step: Step) => step.change !== undefined || isKeyExpiry(step);
  const hasExpired = anchor >= first && all[anchor]!.followsExpiry;
  const partial = !hasExpired && changed.every(isPartial) ? value.inParts(changed) : undefined;
  return partial ?? value.asWhole() ?? { steps: changed.filter(takesPlace).filter(canRepeat), isExact: false };
}

function takesPlace({ isEffective }: Step): boolean {
  return isEffective;
}
/** False for a step that reads other keys, or whose command is lost. */
function canRepeat({ effect }: Step): boolean {
  return isAlone(effect) && effect.bytes.length > 0;
}
/** True if the result of the step depends on the order, unless it is one of equal sums. */
export function isOrderedStep(step: Step): boolean {
  if (isOverwrite(step) || step.does === "expire") return false;
  return step.change === undefined || (step.change.verb === "adjust" && step.change.sum === undefined);
}

class Rebuilder {
  /** `steps` begin with the last anchor, if there is one. */
  constructor(
    readonly timeline: Timeline,
    readonly steps: readonly Step[],
    readonly hasAnchor: boolean,
    readonly since: number,
    readonly codecs: Codecs,
  ) {}

  /** Undefined if there is no starting point. */
  asWhole(): Correction | undefined {
    const steps = this.steps.filter(takesPlace);
    const start = this.hasAnchor ? this.steps[0] : this.#witness(this.steps);
    if (start === undefined || start.timestamp <= this.since || !steps.every(canRepeat)) return undefined;
    if (start.isEffective && isOverwrite(start) && this.hasAnchor) return { steps, isExact: true };
    const deletion: Step = { ...start, effect: this.timeline.deletion, does: "delete", change: undefined };
    return { steps: [{ ...deletion, expiresAt: Infinity }, ...steps], isExact: true };
  }
  /** The step whose writer found the key or `part` absent, without having seen any of the earlier `steps`. */
  #witness(steps: readonly Step[], part?: string): Step | undefined {
    const index = steps.findIndex(({ guard }) =>
      guard?.condition.test === Test.Absent &&
      (part === undefined ? guard.condition.parts.length === 0 : guard.condition.parts.includes(part))
    );
    const witness = steps[index];
    return witness !== undefined && !steps.slice(0, index).some(({ id }) => witness.guard!.seen.has(id))
      ? witness
      : undefined;
  }

  /** Corrects the parts and the expiry time that `changed` concern. Undefined if that needs the whole value. */
  inParts(changed: readonly Step[]): Correction | undefined {
    const newer = this.steps.slice(this.steps.findIndex((step) => step === changed[0])).filter(takesPlace);
    const types = new Set([...changed, ...newer].flatMap(({ change }) => change?.type ?? []));
    const isWhole = (step: Step) => step.change === undefined && isOrderedStep(step);
    if (changed.length > 0 && (types.size > 1 || newer.some(isWhole))) return undefined;
    const steps: Step[] = [];
    for (const part of new Set(changed.flatMap(({ change }) => change?.parts ?? []))) {
      const own = this.#ofPart(part, changed.filter((step) => hasPart(step, part)));
      if (own === undefined) return undefined;
      for (const step of own) steps.push(this.#restricted(step, part));
    }
    if (changed.some(isKeyExpiry)) {
      const expiry = this.steps.findLast((step) => step.isEffective && isKeyExpiry(step));
      if (expiry === undefined) return undefined;
      steps.push(expiry);
    }
    return { steps, isExact: true };
  }
  #ofPart(part: string, changed: readonly Step[]): Step[] | undefined {
    const all = this.steps.filter((step) => hasPart(step, part));
    const assigned = all.findLastIndex((step) => step.isEffective && step.change!.verb !== "adjust");
    const due = changed.filter((step) => all.indexOf(step) >= assigned);
    if (due.length === 0) return [];
    const current = all.slice(Math.max(0, assigned)).filter(takesPlace);
    const increments = this.#asIncrements(due, all);
    if (increments !== undefined) return increments;
    if (assigned >= 0) return current[0]!.timestamp > this.since ? current : undefined;
    const witness = this.hasAnchor ? undefined : this.#witness(all, part);
    if (witness === undefined || witness.timestamp <= this.since) return undefined;
    const { type } = witness.change!;
    const effect = this.codecs.conditions.removalOf(toKeyName(this.timeline.name), { type, name: part });
    return [{ ...witness, effect, does: "shrink", change: { type, verb: "remove", parts: [part] } }, ...current];
  }
  /** If the `due` steps only add to sums or change the expiry time: those sums, and the part's last expiry time. */
  #asIncrements(due: readonly Step[], all: readonly Step[]): Step[] | undefined {
    const sums = due.filter(({ does }) => does !== "expire");
    const newer = all.slice(all.indexOf(due[0]!)).filter(({ isEffective, does }) => isEffective && does !== "expire");
    const isSum = ({ isEffective, change }: Step) =>
      isEffective && change!.verb === "adjust" && change!.sum !== undefined && change!.sum === sums[0]!.change!.sum;
    if (sums.length > 0 && ![...sums, ...newer].every(isSum)) return undefined;
    const last = all.findLast(({ isEffective, does, change }) =>
      isEffective && (does === "expire" || change!.verb !== "adjust")
    );
    if (last?.does !== "expire") return sums.length === due.length ? sums : undefined;
    return [...sums, ...all.filter((step) => step.id === last.id && step.isEffective && step.does === "expire")];
  }
  #restricted(step: Step, part: string): Step {
    const { effect, change } = step;
    const restricted: Effect = change!.parts.length === 1
      ? effect
      : this.codecs.parts!.restrict(effect, (name) => name === part);
    return { ...step, effect: restricted };
  }
}
