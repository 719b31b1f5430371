/** What one run of the simulator of long outages does, and what it checks. */
import { SeededRandom } from "../../../core/system/random.ts";

export const invariants = {
  "crash": "no node crashes",
  "wrong-value": "after the outage, every region has each acknowledged write, also once it is the home",
  "needless-refusal": "overwrites and keys with a home are served, and other writes while the backlog has room",
  "unbounded": "a backlog takes about half of the disk at most, and status says when it is full",
  "no-recovery": "after the outage, the regions get in sync and free their backlogs",
} as const;
export type ViolationKind = keyof typeof invariants;

/**
 * What both sides write, beyond the size of their disks. `overwrites`: a few merged keys. `homes`: queues and jobs with a
 * home. `sessions`: fields and expiry times of merged hashes. `increments`: their counters, until the backlog is full.
 */
export const loads = ["overwrites", "homes", "sessions", "increments"] as const;
export type Load = typeof loads[number];

/**
 * `absence`: a replica misses most of the outage, and is then the primary. `flap`: the link is back for a moment.
 * `blackout`: all machines of a region lose power.
 */
export const faults = ["restart", "kill", "power", "absence", "flap", "blackout"] as const;
export type Fault = typeof faults[number];

export interface Plan {
  /** The first region is the home, and "us" is cut off. */
  readonly nodes: Readonly<Record<string, number>>;
  readonly store: "file" | "redis";
  /** Of each link between regions, in each direction. */
  readonly bytesPerSecond: number;
  readonly load: Load;
  readonly faults: readonly Fault[];
}

export function generate(seed: number, chosen: readonly Load[] = loads): Plan {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]) => items[random.below(items.length)]!;
  const nodes = { eu: pick([1, 1, 1, 3, 3, 4]), us: 1, ...random.below(3) === 0 && { ap: 1 } };
  const store = pick(["file", "file", "redis"] as const);
  const isPossible = (fault: Fault) => fault === "absence" ? nodes.eu > 1 : fault !== "power" || store === "file";
  return {
    nodes,
    store,
    bytesPerSecond: pick([250_000, 1_000_000]),
    load: pick(chosen),
    faults: faults.filter((one) => random.below(2) === 0 && isPossible(one)),
  };
}
