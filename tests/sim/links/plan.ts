/** What one run of the simulator of links does, and what it checks. */
import { SeededRandom } from "../../../core/system/random.ts";

export const invariants = {
  "crash": "no node crashes",
  "slow-request": "a request for a home takes at most a round trip plus 100 ms",
  "slow-catch-up": "a backlog gets at least 80 % of what the steady writes leave of its link",
  "sent-twice": "a region doesn't relay what a slow link still carries",
  "lag": "while the writes fit the link, the lag stays below a second",
  "figures": "each region reports the true lag and backlog",
  "lost-write": "every region has each acknowledged increment",
} as const;
export type ViolationKind = keyof typeof invariants;

/**
 * `burst`: one region writes faster than its links. `cut`: both sides write during a cut. `relay`: a burst, while two of
 * three regions can't reach each other. `large`: one merged value. `large-at-home`: a distant client writes one, and
 * reads it back. `forgotten`: a firewall drops the packets of the connections for bulk traffic.
 */
export const episodes = ["burst", "cut", "relay", "large", "large-at-home", "forgotten"] as const;
export type Episode = typeof episodes[number];

export interface Plan {
  readonly nodes: Readonly<Record<string, number>>;
  readonly store: "file" | "redis";
  /** Of each link, in each direction. */
  readonly bytesPerSecond: number;
  readonly episodes: readonly Episode[];
}

export function generate(seed: number, chosen: readonly Episode[] = episodes): Plan {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]) => items[random.below(items.length)]!;
  const picked = [pick(chosen), pick(chosen)];
  const hasThird = picked.includes("relay") || random.below(3) === 0;
  const hasLarge = picked.some((name) => name.startsWith("large"));
  return {
    nodes: { eu: pick([1, 1, 3]), us: pick([1, 1, 3]), ...hasThird && { ap: 1 } },
    store: pick(["file", "file", "redis"]),
    // At half the lowest rate, one packet of each of five other connections would already take over 100 ms.
    bytesPerSecond: pick(hasLarge ? [500_000, 1_000_000] : [250_000, 500_000]),
    episodes: picked,
  };
}
