/** Decides whether the figures of a soak have leveled off. */
import { median } from "../bench/estimate.ts";

/** The last third of a run may have `factor` times the median of the second third, plus `slack`. The first warms up. */
const bounds = {
  "resident memory, MB": { factor: 1.05, slack: 10 },
  "JavaScript heap, MB": { factor: 1.1, slack: 15 },
  // A compaction lets the files shrink by half.
  "size of files, MB": { factor: 1.25, slack: 10 },
  "files": { factor: 1, slack: 3 },
  "file descriptors": { factor: 1, slack: 5 },
  "median latency, ms": { factor: 1.4, slack: 0.5 },
  "99th percentile, ms": { factor: 1.5, slack: 5 },
} as const;
export type Figure = keyof typeof bounds;
export type Sample = Readonly<Record<Figure, number>>;

export interface Level {
  readonly figure: Figure;
  /** The median of each third. */
  readonly thirds: readonly number[];
  readonly hasLeveledOff: boolean;
}

/** A figure that couldn't be measured hasn't leveled off. */
export function levelsOf(samples: readonly Sample[]): Level[] {
  const size = samples.length / 3;
  return (Object.keys(bounds) as Figure[]).map((figure) => {
    const values = samples.map((sample) => sample[figure]);
    const thirds = [0, 1, 2].map((i) => median(values.slice(i * size, (i + 1) * size).filter(Number.isFinite)));
    const { factor, slack } = bounds[figure];
    return { figure, thirds, hasLeveledOff: thirds[2]! <= factor * thirds[1]! + slack };
  });
}
