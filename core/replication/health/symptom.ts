import { assert } from "../../lib/assert.ts";

/** The number of recent periods that count. */
const PERIODS = 6;

/** A condition that is checked once per period. It begins when it recurs, and ends when it has stayed away. */
export class Symptom {
  isPresent = false;
  /** The measurement of the last period in which the condition held. */
  value = 0;
  readonly #periodsMin: number;
  readonly #recent: number[] = [];

  /** The symptom begins when the condition has held in `periodsMin` of the recent periods. */
  constructor(periodsMin: number) {
    assert(periodsMin >= 1 && periodsMin <= PERIODS, "a symptom can begin within the periods that count");
    this.#periodsMin = periodsMin;
  }
  /** Makes the symptom begin at once. */
  confirm(): void {
    this.isPresent = true;
    this.#recent.splice(-1, 1, this.#periodsMin);
  }
  /** Ends a period. The condition has held if `value` exceeds `limit`. Above `severeLimit`, it counts twice. */
  note(value: number, limit: number, severeLimit = Infinity): void {
    if (value > limit) this.value = Math.round(value);
    if (this.#recent.push(Number(value > limit) + Number(value > severeLimit)) > PERIODS) this.#recent.shift();
    this.isPresent = this.#recent.reduce((sum, count) => sum + count) >= (this.isPresent ? 1 : this.#periodsMin);
  }
}

export class Average {
  #sum = 0;
  #count = 0;

  add(value: number): void {
    this.#sum += value;
    this.#count++;
  }
  /** Returns the mean of the values since the last call; 0 if there were none. */
  take(): number {
    const mean = this.#count === 0 ? 0 : this.#sum / this.#count;
    this.#sum = this.#count = 0;
    return mean;
  }
}
