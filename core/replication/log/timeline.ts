/**
 * The recent changes to one key in timestamp order, with the outcome that their conditions have in that order
 * (effects/conditions.ts). A late change can make a newer condition fail, or hold after all:
 *
 *     dc1    SET k a            DEL k
 *     dc2            SET k b NX       SET k c XX      both fail, so dc2 undoes them
 *
 * A condition holds if its writer had seen all older changes. Otherwise it is tested on what the changes since then
 * show (key_facts.ts), and not on the datastore's value. So the outcome depends only on the entries, and is the same in
 * every datacenter, whenever they arrive. Where they don't decide it, the outcome is a *guess*, and the key is settled.
 *
 * A write that failed its condition where it ran isn't logged, and stays without effect.
 */
import { Test } from "../../effects/conditions.ts";
import type { Effect, EntryId } from "../../effects/effect.ts";
import type { Entry } from "../../effects/log_entry.ts";
import { datacenterOf } from "../cluster/epochs.ts";
import { toKeyName } from "./entry_log.ts";
import { TIMESTAMPS_PER_MS, wallTimeOf } from "./hybrid_clock.ts";
import { isNewer, type Time } from "./key_changes.ts";
import { KeyFacts, UNTOUCHED } from "./key_facts.ts";
import { type Codecs, type Guard, hasPart, isAnchor, isKeyExpiry, isOverwrite, type Step, stepsOf } from "./steps.ts";
import { VersionVector } from "./version_vector.ts";

/**
 * Beyond this many steps, the oldest quarter is dropped, because each late change costs time for each newer step. A step
 * counts once for each of its parts.
 */
export const STEPS_MAX = 4096;
/** A larger entry is left out. */
const ENTRY_STEPS_MAX = STEPS_MAX / 4;
/** A guess has been settled after this long, so that later outcomes no longer rest on it. */
const GUESS_SPAN = 10_000 * TIMESTAMPS_PER_MS;

const VALUE_TESTS: readonly Test[] = [Test.Equal, Test.Unequal, Test.Unchanged];

/** The state of one pass over the steps. */
interface Pass {
  readonly facts: KeyFacts;
  /** The last step of each datacenter. */
  readonly last: Step[];
  readonly lost: readonly EntryId[];
  /** The timestamp of the guess that the facts rest on; 0 if there is none. */
  guessedAt: number;
}

export class Timeline {
  readonly name: string;
  steps: Step[] = [];
  /** It may lack the steps up to this timestamp. */
  since: number;
  /** The entries whose steps it may lack. */
  readonly #lost: VersionVector;
  readonly #codecs: Codecs;
  /** The index of the first step whose outcome is due. */
  #due = 0;
  #size = 0;
  /** The timestamp of the newest entry that was left out. */
  #lostAt = 0;

  constructor(name: string, codecs: Codecs, since: number, lost: Iterable<EntryId>) {
    this.name = name;
    this.#codecs = codecs;
    this.since = since;
    this.#lost = new VersionVector(lost);
  }

  /** Adds an entry, and returns its steps. `evaluate` must follow. */
  add(entry: Entry): readonly Step[] {
    const added = stepsOf(this.name, entry, this.#codecs);
    if (added.length === 0) return added;
    if (entry.timestamp <= this.#lostAt || sizeOf(added) > ENTRY_STEPS_MAX) {
      this.lose(entry);
      return [];
    }
    this.#size += sizeOf(added);
    const index = this.indexOf(added[0]!, true);
    this.steps.splice(index, 0, ...added);
    this.#due = Math.min(this.#due, index);
    return added;
  }
  /** Notes an entry whose steps are left out. */
  lose({ id, timestamp }: Pick<Entry, "id" | "timestamp">): void {
    this.#lost.add(id);
    this.#lostAt = Math.max(this.#lostAt, timestamp);
    this.since = Math.max(this.since, timestamp);
  }
  /** The index of the first step that isn't older than `time`, or that is newer. */
  indexOf(time: Time, isAfter = false): number {
    return this.steps.findLastIndex((step) => isAfter ? !isNewer(step, time) : isNewer(time, step)) + 1;
  }
  /** Notes that the condition of this step has failed on another key. `evaluate` must follow. */
  veto(step: Step): void {
    step.guard!.isVetoed = true;
    this.#due = Math.min(this.#due, this.indexOf(step));
  }
  /** Notes that the datastore has the result of the steps from `from` on. */
  applied(from: number): void {
    const { steps } = this;
    for (let i = from; i < steps.length; i++) steps[i]!.isApplied = steps[i]!.isEffective;
    if (this.#size <= STEPS_MAX) return;
    let count = 0;
    // The steps of an entry stay together.
    for (
      ;
      this.#size > STEPS_MAX - ENTRY_STEPS_MAX || (count > 0 && steps[count]?.id === steps[count - 1]!.id);
      count++
    ) {
      this.#size -= sizeOf([steps[count]!]);
      this.lose(steps[count]!);
    }
    steps.splice(0, count);
    this.#due = steps.length;
  }
  /** Returns the timeline of a datacenter that has only the entries of `version`. */
  restrictedTo(version: VersionVector): Timeline {
    const copy = new Timeline(this.name, this.#codecs, this.since, this.#lost.ids);
    const guards = new Map(this.steps.map(({ guard }) => [guard, guard && { ...guard }]));
    copy.steps = this.steps.filter(({ id }) => version.has(id))
      .map((step) => ({ ...step, guard: guards.get(step.guard) }));
    copy.evaluate();
    return copy;
  }

  /** Decides which of the added steps, and of those that follow them, take place. Returns the index of the first. */
  evaluate(): number {
    const { steps } = this;
    const from = this.#due;
    const start = this.#firstUnseen(from);
    const pass: Pass = { facts: new KeyFacts(), last: [], lost: this.#lost.ids, guessedAt: 0 };
    if (this.#isDeletedBefore(start)) pass.facts.delete();
    for (let index = start; index < steps.length; index++) this.#visit(index, index >= from, pass);
    this.#due = steps.length;
    return from;
  }
  /** The index of the first step that the writer of a condition from `from` on hadn't seen. */
  #firstUnseen(from: number): number {
    const { steps } = this;
    // The first writer in each datacenter had seen the least.
    const guards: Guard[] = [];
    for (let i = steps.length - 1; i >= from; i--) {
      const { guard, epoch } = steps[i]!;
      if (guard !== undefined) guards[datacenterOf(epoch)] = guard;
    }
    let first = from;
    for (const { seen } of Object.values(guards)) {
      for (let i = 0; i < first; i++) if (!seen.has(steps[i]!.id)) first = i;
    }
    return first;
  }
  #isDeletedBefore(end: number): boolean {
    for (let i = end - 1; i >= 0; i--) {
      const { isEffective, does, timestamp } = this.steps[i]!;
      if (isEffective && does !== "expire" && does !== "modify") return does === "delete" && timestamp > this.since;
    }
    return false;
  }

  /** Unless `decides`, the step keeps its outcome. */
  #visit(index: number, decides: boolean, pass: Pass): void {
    const step = this.steps[index]!;
    const { facts } = pass;
    const { guard } = step;
    const wallMs = wallTimeOf(step.timestamp);
    if (decides && facts.key.expiresAt !== UNTOUCHED) {
      step.followsExpiry = (facts.key.expiresAt ?? Infinity) < wallMs && !facts.mayHaveEnded;
    }
    if (step.followsExpiry) facts.delete();
    if (step.timestamp - pass.guessedAt > GUESS_SPAN) pass.guessedAt = 0;
    if (decides && guard !== undefined && guard !== this.steps[index - 1]?.guard) this.#test(guard, index, pass);
    if (decides) step.isEffective = this.#takesPlace(index, facts);
    if (step.isEffective) facts.apply(step, wallMs);
    else if (guard?.holds === false) facts.skip(step, wallMs);
    else if (step.cause === "expiration" && facts.key.isPresent === UNTOUCHED) facts.key.isPresent = true;
    if (step.isEffective && isOverwrite(step)) pass.guessedAt = 0;
    pass.guessedAt ||= guard?.guessedAt ?? 0;
    pass.last[datacenterOf(step.epoch)] = step;
  }
  #takesPlace(index: number, { key }: KeyFacts): boolean {
    const step = this.steps[index]!;
    if (step.guard !== undefined && step.guard.holds === step.isAlternative) return false;
    if (step.cause === "client") return !isKeyExpiry(step) || key.isPresent !== false;
    // A report only matters if it ends what the steps before it have created.
    if (step.cause === "report" && key.isPresent !== true) return false;
    // The datacenter may not have known of a renewal.
    const wallMs = wallTimeOf(step.timestamp);
    return (step.change?.parts ?? [undefined]).some((part) => (this.#expiryBefore(index, part) ?? 0) <= wallMs);
  }
  /** The expiry time that the steps before `end` have last given to the key, or to a part. */
  #expiryBefore(end: number, part?: string): number | undefined {
    for (let i = end - 1; i >= 0; i--) {
      const step = this.steps[i]!;
      const isOfPart = part !== undefined && hasPart(step, part);
      const isReset = part === undefined ? step.followsExpiry : isAnchor(step);
      if (step.isEffective && (part === undefined ? step.change === undefined : isOfPart)) {
        if (step.expiresAt !== undefined || step.does === "unknown") return step.expiresAt;
        if (isOfPart && step.change!.verb !== "adjust") return Infinity;
      }
      if (isReset) return part !== undefined && step.does === "store" ? undefined : Infinity;
    }
    return undefined;
  }

  #test(guard: Guard, index: number, { facts, last, lost, guessedAt }: Pass): void {
    const { seen, condition } = guard;
    const { timestamp } = this.steps[index]!;
    const isComplete = lost.every(seen.has);
    if (guard.isVetoed || last.every(({ id }) => seen.has(id))) {
      guard.holds = !guard.isVetoed;
      guard.guessedAt = isComplete || guard.isVetoed ? 0 : timestamp;
      return;
    }
    const isOfValue = VALUE_TESTS.includes(condition.test);
    const result = isOfValue ? this.#testValue(guard, index, facts) : facts.test(condition, wallTimeOf(timestamp));
    // An unseen write has most likely changed the value. Other conditions most likely still hold.
    guard.holds = result ?? (!isOfValue || condition.test === Test.Unequal);
    const isOfLifetime = condition.test === Test.Expiry && condition.parts.length === 0 && facts.mayHaveEnded;
    guard.guessedAt = result === undefined || isOfLifetime || !isComplete ? timestamp : guessedAt;
  }
  #testValue({ condition: { test, operand }, seen }: Guard, index: number, { key }: KeyFacts): boolean | undefined {
    if (key.isPresent === false) return test === Test.Unequal;
    const steps = this.#valueSteps(index);
    const isUnseen = ({ id, isEffective }: Step) => isEffective && !seen.has(id);
    if (test === Test.Unchanged && steps.some(isUnseen)) return false;
    if (steps.length > 0 && beginsValue(steps[0]!) && steps[0]!.timestamp > this.since) {
      const effects = steps.filter(({ isEffective }) => isEffective).map(({ effect }) => effect);
      const digest = this.#codecs.conditions.digestOf(steps[0]!.followsExpiry ? [this.deletion, ...effects] : effects);
      if (digest !== undefined) return (digest === operand) !== (test === Test.Unequal);
    }
    const isAsSeen = steps.every((step) => !isUnseen(step) && step.guard?.holds !== false);
    return isAsSeen || undefined;
  }
  /** The steps before `end` that concern the value, from the last that begins it. */
  #valueSteps(end: number): Step[] {
    const { steps } = this;
    let start = end - 1;
    while (start > 0 && !beginsValue(steps[start]!)) start--;
    return steps.slice(Math.max(0, start), end).filter((step) => step.followsExpiry || step.does !== "expire");
  }
  get deletion(): Effect {
    return this.#codecs.conditions.removalOf(toKeyName(this.name));
  }
}

/** Like `isAnchor`, without regard to the expiry time. */
function beginsValue(step: Step): boolean {
  return isAnchor(step) || (step.isEffective && step.replacesValue === true);
}
function sizeOf(steps: readonly Step[]): number {
  return steps.reduce((sum, { change }) => sum + (change?.parts.length ?? 1), 0);
}
