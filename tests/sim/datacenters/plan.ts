/** What a seed runs: a layout, and the faults that may strike it. */
import { SeededRandom } from "../../../core/system/random.ts";

export const stores = ["embedded", "file", "redis", "memcached", "memcached-server"] as const;
/** With `spill`, the backlog outgrows memory, and is compacted if it is in files. With `overflow`, it loses entries. */
export const faults = ["cut", "relay", "restart", "failover", "skew", "overflow", "spill"] as const;
export type Fault = typeof faults[number];

export interface Plan {
  readonly datacenters: 2 | 3;
  readonly racks: 1 | 3;
  readonly store: typeof stores[number];
  readonly faults: readonly Fault[];
  readonly writes: number;
  readonly hasWrongClocks?: boolean;
  /** The cluster keeps the formats of the previous release. */
  readonly isHeld?: boolean;
  /** Names the datacenters in the opposite order. */
  readonly isMirrored?: boolean;
}

export function generate(seed: number, fixed: Partial<Plan> = {}): Plan {
  const random = new SeededRandom(seed);
  const datacenters = random.below(3) === 0 ? 3 : 2;
  const racks = random.below(4) === 0 ? 3 : 1;
  const store = stores[random.below(stores.length)]!;
  // Three racks take three times as long, and are only worth that with failovers.
  const chosen = faults.filter((fault) =>
    fault === "cut" || fault === "failover" || random.below(fault === "overflow" ? 4 : 2) === 0
  );
  const plan: Plan = { datacenters, racks, store, faults: chosen, writes: 300, ...fixed };
  return { ...plan, faults: plan.faults.filter((fault) => isPossible(fault, plan)) };
}

function isPossible(fault: Fault, { datacenters, racks, store, faults }: Plan): boolean {
  if (fault === "spill") return !faults.includes("overflow");
  if (fault === "relay") return datacenters === 3;
  if (fault === "failover") return racks === 3;
  return fault !== "restart" || racks === 3 || store === "file";
}

export function describe({ datacenters, racks, store, faults }: Plan): string {
  return `${datacenters} datacenters of ${racks}, ${store}, ${faults.join(", ") || "no fault"}`;
}
