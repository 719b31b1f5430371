/** What a run does: random plans, and named ones. */
import { SeededRandom } from "../../../core/system/random.ts";
import type { Layout } from "../operator/world.ts";
import { type FaultName, faults } from "./faults.ts";

const readme = { copies: 3, nodes: 3, store: "file", commands: "same" } as const;
export const layouts = {
  "readme": readme,
  "five-copies": { ...readme, copies: 5, nodes: 5 },
  "six-nodes": { ...readme, nodes: 6 },
  "servers": { ...readme, store: "redis" },
  "two-datacenters": { ...readme, nodes: 6, hasRemote: true },
} as const satisfies Record<string, Layout>;
export type LayoutName = keyof typeof layouts;

export const roles = ["primary", "follower"] as const;
export type Role = typeof roles[number];

export interface Plan {
  readonly layout: LayoutName;
  /** They strike different replicas of one shard at the same moment. A plan without any is a control. */
  readonly faults: readonly (readonly [fault: FaultName, victim: Role])[];
  /** The index of a machine that is far from all others, from the start. That is no fault. */
  readonly distant?: number;
}

export const scenarios: Readonly<Record<string, Plan>> = {
  "no-fault": { layout: "readme", faults: [] },
  "distant-first-rack": { layout: "readme", faults: [], distant: 0 },
  "distant-last-rack": { layout: "readme", faults: [], distant: 2 },
  "dead-primary": { layout: "readme", faults: [["powered-off", "primary"]] },
  "deaf-primary": { layout: "readme", faults: [["inbound-dropped", "primary"]] },
  "forgotten-connections": { layout: "readme", faults: [["inbound-forgotten", "primary"]] },
  "dead-name-server": { layout: "readme", faults: [["hanging-lookups", "primary"]] },
  "slow-follower": { layout: "readme", faults: [["low-bandwidth", "follower"]] },
  "stalling-primary": { layout: "readme", faults: [["flapping", "primary"]] },
  "slow-primary-disk": { layout: "readme", faults: [["slow-disk", "primary"]] },
  "primary-in-minority": { layout: "five-copies", faults: [["reaches-one-node", "primary"]] },
  "best-log-in-minority": {
    layout: "five-copies",
    faults: [["cut-off-then-killed", "primary"], ["reaches-one-node", "follower"]],
  },
};

/** The parts of a random plan that are given. */
export interface Choices {
  readonly fault?: FaultName | undefined;
  readonly layout?: LayoutName | undefined;
  readonly role?: Role | undefined;
}

export function generate(seed: number, given: Choices = {}): Plan {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]) => items[random.below(items.length)]!;
  const weighted = given.layout ? [given.layout] : ["readme", "readme", ...Object.keys(layouts)] as LayoutName[];
  const possible = weighted.filter((layout) => given.fault === undefined || fits(given.fault, layout));
  const layout = pick(possible);
  const role = given.role ?? pick(["primary", ...roles] as const);
  if (given.fault !== undefined) return { layout, faults: [[given.fault, role]] };
  if (random.below(20) === 0) return { layout, faults: [], ...pick([true, false]) && { distant: random.below(3) } };
  const names = (Object.keys(faults) as FaultName[]).filter((fault) => fits(fault, layout));
  const first = [pick(names), role] as const;
  if (first[0] === "cut-off-then-killed") return scenarios["best-log-in-minority"]!;
  const hasSecond = layouts[layout].copies === 5 && pick([true, false]);
  const second = [pick(names), "follower"] as const;
  // A wrong record has no effect while lookups hang.
  const isMasked = [first[0], second[0]].sort().join() === "hanging-lookups,wrong-node";
  return { layout, faults: hasSecond && !isMasked ? [first, second] : [first] };
}

export function fits(fault: FaultName, name: LayoutName): boolean {
  const layout = layouts[name];
  const { store = layout.store, copies = layout.copies } = faults[fault].needs ?? {};
  return store === layout.store && copies === layout.copies;
}
