/** The sampled requests of the last ten seconds. */
import type { KeyName } from "../../effects/effect.ts";
import type { UsageSample } from "../../reports/grouping_report.ts";
import { type Use, withoutChancePairs } from "./proposals.ts";
import { thin } from "./sampler.ts";

export const PERIOD_MS = 2_000;
const PERIODS = 5;
const PERIOD_SAMPLES_MAX = 128;

export class RecentUses {
  #arrived: readonly UsageSample[] = [];
  #periods: { readonly samples: readonly UsageSample[]; readonly uses: readonly Omit<Use, "period">[] }[] = [];

  /** `nameOf` returns the part of a key to which groups apply, or undefined if an operator's rule places the key. */
  constructor(readonly nameOf: (key: KeyName) => string | undefined) {}

  get samples(): UsageSample[] {
    return this.#periods.flatMap(({ samples }) => samples);
  }
  get uses(): Use[] {
    return withoutChancePairs(this.#periods.flatMap(({ uses }, period) => uses.map((use) => ({ ...use, period }))));
  }

  add(samples: readonly UsageSample[]): void {
    this.#arrived = thin([...this.#arrived, ...samples], 4 * PERIOD_SAMPLES_MAX);
  }
  endPeriod(): void {
    const samples = thin(this.#arrived, PERIOD_SAMPLES_MAX);
    const uses = samples.flatMap(({ database, keys, count, isBatch, isPartial, pair }) => {
      const names = keys.map((key) => this.nameOf({ database, key }));
      if (names.length === 0 || !names.every((name) => name !== undefined)) return [];
      const rate = 1000 * count / (PERIODS * PERIOD_MS);
      return { database, names: [...new Set(names)], rate, isBatch: isBatch && !pair, isPartial, pair };
    });
    this.#arrived = [];
    this.#periods = [{ samples, uses }, ...this.#periods].slice(0, PERIODS);
  }
}
