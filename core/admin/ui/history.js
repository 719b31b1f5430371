// @ts-check
/** The samples of the last hour, which the node keeps (`/history`). */

/** @import { Sample } from "../../stats/history.ts" */

/** Samples further apart than this are not connected by a line: the node was down. */
const GAP_MS = 12_000;

export class History {
  #spanMs;
  /** @type {Sample[]} */
  #samples = [];

  /** @param {number} spanMs older samples are removed */
  constructor(spanMs) {
    this.#spanMs = spanMs;
  }

  get latest() {
    return this.#samples.at(-1);
  }

  /** @param {readonly Sample[]} samples those after the latest one, oldest first */
  push(samples) {
    this.#samples.push(...samples);
    const from = (this.latest?.time ?? 0) - this.#spanMs;
    this.#samples.splice(0, this.#samples.findIndex(({ time }) => time >= from));
  }

  /**
   * The last sample in which the value was above zero.
   *
   * @param {keyof Sample} name
   */
  lastWith(name) {
    return this.#samples.findLast((sample) => (sample[name] ?? 0) > 0);
  }

  /**
   * The columns for uPlot: times in seconds, then one column for each name.
   *
   * @param {readonly (keyof Sample)[]} names
   * @param {number} spanMs
   * @returns {[number[], ...(number | null)[][]]}
   */
  columns(names, spanMs) {
    /** @type {(Sample | { time: number })[]} */
    const points = [];
    for (const sample of this.#samples) {
      const before = points.at(-1);
      if (sample.time < (this.latest?.time ?? 0) - spanMs) continue;
      if (before !== undefined && sample.time - before.time > GAP_MS) points.push({ time: before.time + 1 });
      points.push(sample);
    }
    return [
      points.map(({ time }) => time / 1000),
      ...names.map((name) => points.map((point) => name in point ? /** @type {Sample} */ (point)[name] : null)),
    ];
  }
}
