/**
 * What a run of steps (steps.ts) shows about a key: whether it and its parts exist, and when they expire. The key's
 * earlier state isn't known. That is enough to test a condition again, because the run begins with the first step that
 * its writer hadn't seen: what no step has touched is as the writer found it.
 */
import { type NotedCondition, Test } from "../../effects/conditions.ts";
import { continuesKey } from "../../effects/effect.ts";
import { isOverwrite, type Step } from "./steps.ts";

export const UNTOUCHED = undefined;
export const UNKNOWN = null;
export type Fact<T> = T | typeof UNTOUCHED | typeof UNKNOWN;

/** The state of a key, or of one part. */
interface Cell {
  isPresent: Fact<boolean>;
  /** In ms since 1970; Infinity if it doesn't expire. */
  expiresAt: Fact<number>;
}

const ABSENT: Readonly<Cell> = { isPresent: false, expiresAt: Infinity };
const UNKNOWN_CELL: Readonly<Cell> = { isPresent: UNKNOWN, expiresAt: UNKNOWN };

export class KeyFacts {
  key: Cell = { isPresent: UNTOUCHED, expiresAt: UNTOUCHED };
  /** True if a removal may have emptied the key since it got its expiry time. */
  mayHaveEnded = false;
  readonly #parts = new Map<string, Cell>();
  /** The state of the parts that aren't listed. */
  #others: Readonly<Cell> = { ...this.key };
  /** The number of parts that are known to be present. */
  #presentCount = 0;

  delete(): void {
    this.#reset(ABSENT, ABSENT);
  }
  #reset(key: Cell, others: Readonly<Cell>): void {
    this.key = { ...key };
    this.#others = others;
    this.mayHaveEnded = false;
    this.#presentCount = 0;
    if (this.#parts.size > 0) this.#parts.clear();
  }
  /** The state of a part at this wall time. */
  partAt(name: string, wallMs: number): Readonly<Cell> {
    const part = this.#parts.get(name) ?? this.#others;
    return (part.expiresAt ?? Infinity) < wallMs ? ABSENT : part;
  }
  #setPart(name: string, part: Cell): void {
    this.#presentCount += Number(part.isPresent === true) - Number(this.#parts.get(name)?.isPresent === true);
    this.#parts.set(name, part);
  }

  /** Adds a step that takes place. */
  apply(step: Step, wallMs: number): void {
    const { does, expiresAt, change } = step;
    if (does === "delete") return this.delete();
    if (does === "store") return this.#reset({ isPresent: true, expiresAt: expiresAt ?? UNKNOWN }, UNKNOWN_CELL);
    if (does === "unknown") return this.#reset(UNKNOWN_CELL, UNKNOWN_CELL);
    const { key } = this;
    if (change !== undefined) { for (const name of change.parts) this.#applyToPart(step, name, wallMs); }
    // An increment that has found its counter doesn't show whether that has expired since.
    if (does === "add" && !(continuesKey(step.effect) && key.isPresent === UNTOUCHED)) key.isPresent = true;
    else if (does === "shrink") this.#shrink(change !== undefined);
    else if (step.foundKey && key.isPresent === UNTOUCHED) key.isPresent = true;
    if (expiresAt !== undefined && change === undefined && key.isPresent !== false) {
      key.expiresAt = expiresAt;
      this.mayHaveEnded = false;
    }
  }
  #applyToPart({ does, expiresAt, change, foundKey }: Step, name: string, wallMs: number): void {
    const part = this.partAt(name, wallMs);
    if (does === "shrink") this.#setPart(name, ABSENT);
    else if (does === "add") {
      this.#setPart(name, { isPresent: true, expiresAt: change!.verb === "assign" ? Infinity : part.expiresAt });
    } else if (expiresAt !== undefined && part.isPresent !== false) {
      this.#setPart(name, { isPresent: part.isPresent === UNTOUCHED && foundKey ? true : part.isPresent, expiresAt });
    }
  }
  #shrink(hasParts: boolean): void {
    if (this.key.isPresent === false || this.#presentCount > 0) return;
    const areAllAbsent = this.#others === ABSENT && this.#parts.values().every(({ isPresent }) => isPresent === false);
    if (hasParts && areAllAbsent) return this.delete();
    this.key.isPresent = UNKNOWN;
    this.mayHaveEnded = true;
  }
  /** Adds a step whose condition fails. Later writers may have seen its result, so that is no longer untouched. */
  skip(step: Step, wallMs: number): void {
    if (step.change === undefined) {
      if (isOverwrite(step)) this.key = blurred(this.key);
      return;
    }
    for (const name of step.change.parts) this.#setPart(name, blurred(this.partAt(name, wallMs)));
  }

  /** Tests a condition that isn't about a value. Returns undefined if the facts don't decide it. */
  test({ test, operand, parts }: NotedCondition, wallMs: number): boolean | undefined {
    const cells = parts.length === 0 ? [this.key] : parts.map((name) => this.partAt(name, wallMs));
    const results = cells.map((cell) => passes(cell, test, operand));
    return results.includes(false) ? false : results.includes(undefined) ? undefined : true;
  }
}

function blurred({ isPresent, expiresAt }: Cell): Cell {
  return { isPresent: isPresent ?? UNKNOWN, expiresAt: expiresAt ?? UNKNOWN };
}

function passes({ isPresent, expiresAt }: Cell, test: Test, operand: string): boolean | undefined {
  if (test === Test.None) return true;
  if (isPresent === false) return test === Test.Absent;
  if (test === Test.Expiry && typeof expiresAt === "number") {
    const [min, max] = operand.split(" ").map(Number);
    if (expiresAt < min! || expiresAt > max!) return false;
  }
  if (isPresent === UNKNOWN || (test === Test.Expiry && expiresAt === UNKNOWN)) return undefined;
  return isPresent === UNTOUCHED || test !== Test.Absent;
}
