// @ts-check
/** The hit rate and the evictions of the last minute, from the counters in `/capacity`. */

/** @import { CapacityBody } from "../../reports/admin_bodies.ts" */

const WINDOW_MS = 60_000;

export class CacheHistory {
  /** @type {{ at: number, nodes: CapacityBody }[]} */
  #samples = [];

  /**
   * Adds a sample. `hitPercent` is NaN without reads, and both figures are NaN after the first sample.
   *
   * @param {CapacityBody} nodes
   * @param {number} at in ms
   */
  add(nodes, at) {
    const samples = this.#samples = [...this.#samples.filter((one) => at - one.at <= WINDOW_MS), { at, nodes }];
    const sums = { hits: 0, misses: 0, evicted: 0 };
    samples.slice(1).forEach((sample, i) => {
      const earlier = new Map(samples[i]?.nodes.map(({ node, cache }) => [node, cache]));
      for (const { node, cache } of sample.nodes) {
        const before = earlier.get(node);
        if (cache === undefined || before === undefined) continue;
        // A counter falls when its node restarts, and after CONFIG RESETSTAT.
        for (const name of /** @type {const} */ (["hits", "misses", "evicted"])) {
          sums[name] += cache[name] - (cache[name] < before[name] ? 0 : before[name]);
        }
      }
    });
    return {
      hitPercent: 100 * sums.hits / (sums.hits + sums.misses),
      evictionsPerSecond: 1000 * sums.evicted / (at - (samples[0]?.at ?? at)),
    };
  }
}
