/** What a seed runs, and what it checks. */
import { SeededRandom } from "../../../core/system/random.ts";

export const invariants = {
  "not-linearizable": "the requests for keys with a home are linearizable, wherever their clients are",
  "refused-but-done": "a request that was answered with 'not executed' has no effect",
  "out-of-order": "the requests of a pipeline for one key keep their order",
  "stale-copy": "a request with merged keys and a home is in order with its region's requests for those merged keys",
  "needless-failure": "without a fault, no request fails, and no move unless another overtakes it",
  "bystander": "keys without a home are served quickly while their own datacenter is healthy",
  "stuck": "after the faults, all moves end, all nodes have the same rules, and requests succeed",
  "differ": "when the last home is removed, all datacenters have the same values",
  "wrong-value": "after forced moves, each key is as in one datastore that ran the writes in timestamp order",
  "slow-failover": "a stretched datacenter serves all keys within 2 seconds of losing a region",
  "half-done": "a transaction over several shards is whole or absent",
  "slow-takeover": "a successor serves all keys within 5 seconds of the loss of their home",
  "exposed": "after the faults, no datacenter has a key that is barred from it",
  "crash": "a node throws no uncaught error",
} as const;
export type ViolationKind = keyof typeof invariants;

/**
 * In "confined", moves also change where the keys are stored. In "failover", the rules have successors. "stretched" has
 * no homes: the regions are the racks of one datacenter.
 */
export const modes = ["planned", "confined", "forced", "failover", "stretched"] as const;
export const stores = ["file", "redis", "memcached"] as const;
export const faults = ["cut", "partial-cut", "lag", "stall", "kill", "freeze", "outage", "skew", "growth"] as const;
export type Fault = typeof faults[number];
export const REGIONS = ["ap", "eu", "us"] as const;

export interface Plan {
  readonly mode: typeof modes[number];
  /** The number of nodes in each of `REGIONS`. */
  readonly nodes: readonly number[];
  readonly store: typeof stores[number];
  readonly faults: readonly Fault[];
  /** True if all keys have a home, by `--all`. */
  readonly hasDefault: boolean;
  /** True if all clients append to one list, so that any moment with two homes shows. */
  readonly isContended: boolean;
  /** True if moves don't wait for the requests in flight, which may then fail. Only the fence protects the data. */
  readonly skipsDrain: boolean;
  readonly usesLeases?: boolean;
}

/** Most are small, because a seed's time grows with the square of its nodes. Four nodes or more have several shards. */
const layouts = [
  ...Array<number[]>(5).fill([1, 1, 1]),
  ...Array<number[]>(6).fill([1, 3, 1]),
  ...[[0, 3, 1], [0, 4, 1], [1, 4, 1], [1, 3, 3], [3, 3, 3], [1, 6, 1]],
];
const threeRegions = [...Array<number[]>(6).fill([1, 1, 1]), [1, 3, 1], [1, 3, 1], [1, 4, 1], [1, 4, 1], [1, 4, 1], [
  1,
  3,
  3,
]];
/** The forced mode takes the order of its writes for that of their timestamps, so it has no skew. */
const possibleFaults: Record<Plan["mode"], readonly Fault[]> = {
  planned: faults,
  confined: faults,
  forced: ["cut", "lag", "kill"],
  failover: ["cut", "freeze", "outage", "partial-cut", "lag", "kill", "skew"],
  stretched: ["cut", "freeze", "outage"],
};

export function generate(seed: number, fixed: Partial<Plan> = {}): Plan {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]) => items[random.below(items.length)]!;
  const { mode = "planned" } = fixed;
  const nodes = pick(mode === "stretched" ? [[1, 1, 1], [2, 2, 2]] : mode === "failover" ? threeRegions : layouts);
  const store = pick(["file", "file", "file", "redis", mode === "forced" ? "file" : "memcached"] as const);
  const isPlanned = mode === "planned" || mode === "confined";
  const hasFaults = random.below(8) > 0;
  const chosen = possibleFaults[mode].filter(() => !isPlanned || (hasFaults && random.below(2) === 0));
  const [hasDefault, isContended] = [random.below(3) === 0, random.below(3) === 0];
  const skipsDrain = isPlanned && hasFaults && random.below(3) === 0;
  const usesLeases = mode === "failover" && random.below(2) === 0;
  return { mode, nodes, store, faults: chosen, hasDefault, isContended, skipsDrain, usesLeases, ...fixed };
}

export function isCalm({ faults, skipsDrain }: Plan): boolean {
  return faults.length === 0 && !skipsDrain;
}

export function describe(
  { mode, nodes, store, faults, hasDefault, isContended, skipsDrain, usesLeases }: Plan,
): string {
  const traits = [
    hasDefault && "--all",
    isContended && "contended",
    skipsDrain && "no drain",
    usesLeases && "leases",
    faults.join(", ") || "no fault",
  ];
  return [mode, `${nodes.join("+")} nodes`, store, ...traits.filter(Boolean)].join(", ");
}
