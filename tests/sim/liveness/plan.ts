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
  "workers": { ...readme, nodes: 6, hasWorkers: true },
} as const satisfies Record<string, Layout & { hasWorkers?: true }>;
export type LayoutName = keyof typeof layouts;

export const roles = ["primary", "follower"] as const;
export type Role = typeof roles[number];

/**
 * "busy": writes keep the struck shard's nodes about half busy. The others are controls, in which the writers never
 * pause, and either the nodes or their servers are the bottleneck.
 */
export const loads = ["light", "busy", "saturated", "saturated-servers"] as const;
export type Load = typeof loads[number];

export const ringChanges = ["none", "join", "remove"] as const;
export type RingChange = typeof ringChanges[number];

export interface Plan {
  readonly layout: LayoutName;
  /** They strike different replicas of one shard at the same moment. A plan without any is a control. */
  readonly faults: readonly (readonly [fault: FaultName, victim: Role])[];
  /** The index of a machine that is far from all others, from the start. That is no fault. */
  readonly distant?: number;
  /** Default: "light". */
  readonly load?: Load;
  /** It begins within a few seconds of the faults, before or after them. Default: "none". */
  readonly ring?: RingChange;
  /** It is watched for a third of a minute, as every run under load is. That misses only the end of a probation. */
  readonly isBrief?: boolean;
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
  "slow-server-under-load": { layout: "servers", faults: [["slow-server", "primary"]], load: "busy" },
  "server-hangs-after-slow-reply": { layout: "servers", faults: [["late-then-hung-server", "primary"]] },
};

/** The gate has no time for these. */
export const longScenarios: Readonly<Record<string, Plan>> = {
  "saturated-nodes": { layout: "readme", faults: [], load: "saturated" },
  "saturated-servers": { layout: "servers", faults: [], load: "saturated-servers" },
  "cpu-limit": { layout: "readme", faults: [["cpu-limit", "primary"]], load: "busy" },
  "packet-loss-under-load": { layout: "readme", faults: [["packet-loss", "primary"]], load: "busy" },
  "slow-process-under-load": { layout: "readme", faults: [["slow-cpu", "primary"]], load: "busy" },
  "slow-disk-under-load": { layout: "readme", faults: [["slow-disk", "primary"]], load: "busy" },
  "broken-link-during-join": { layout: "readme", faults: [["link-cut", "follower"]], ring: "join" },
  "cut-between-machines": { layout: "workers", faults: [["link-cut", "primary"]] },
  "flapping-machine": { layout: "workers", faults: [["flapping-link", "primary"]] },
  "frozen-worker": { layout: "workers", faults: [["frozen", "primary"]] },
  "dead-primary-during-join": { layout: "readme", faults: [["powered-off", "primary"]], ring: "join" },
};

/** The parts of a random plan that are given. */
export interface Choices {
  readonly fault?: FaultName | undefined;
  readonly layout?: LayoutName | undefined;
  readonly role?: Role | undefined;
  readonly load?: Load | undefined;
  readonly ring?: RingChange | undefined;
}

export function generate(seed: number, given: Choices = {}): Plan {
  const random = new SeededRandom(seed);
  const pick = <T>(items: readonly T[]) => items[random.below(items.length)]!;
  const plan = chooseFaults(random, pick, given);
  const { layout } = plan;
  const needed = plan.faults.map(([name]) => faults[name].load).find(Boolean);
  const saturated = layouts[layout].store === "redis" ? pick(loads.slice(2)) : "saturated";
  // A run under load costs more, so most runs have a light one.
  const usual = plan.faults.length === 0 ? pick([saturated, saturated, "light"]) : pick(["busy", "light", "light"]);
  // Without name servers, a new node is unhealthy, too.
  const hasNames = plan.faults.every(([name]) => name !== "hanging-lookups");
  const changes = ringChanges.filter((ring) => ring === "none" || (hasNames && canChange(layout, ring)));
  const ring = given.ring ?? pick<RingChange>(["none", "none", ...changes]);
  const isBrief = random.below(5) > 0;
  return {
    ...plan,
    isBrief,
    load: needed ?? given.load ?? usual as Load,
    ring: changes.includes(ring) ? ring : "none",
  };
}

function chooseFaults(random: SeededRandom, pick: <T>(items: readonly T[]) => T, given: Choices): Plan {
  const weighted = given.layout ? [given.layout] : ["readme", "servers", ...Object.keys(layouts)] as LayoutName[];
  const possible = weighted.filter((layout) => given.fault === undefined || fits(given.fault, layout));
  const layout = pick(possible);
  const role = given.role ?? pick(["primary", ...roles] as const);
  if (given.fault !== undefined) return { layout, faults: [[given.fault, role]] };
  if (random.below(10) === 0 || given.load?.startsWith("saturated")) {
    return { layout, faults: [], ...pick([true, false, false]) && { distant: random.below(3) } };
  }
  const names = (Object.keys(faults) as FaultName[]).filter((fault) => fits(fault, layout));
  // Only one layout has servers, so their faults would be rare otherwise.
  const ofServers = names.filter((fault) => faults[fault].needs?.store === "redis");
  const first = [pick(ofServers.length > 0 ? pick([ofServers, names]) : names), role] as const;
  if (first[0] === "cut-off-then-killed") return scenarios["best-log-in-minority"]!;
  const hasSecond = layouts[layout].copies === 5 && pick([true, false]);
  const second = [pick(names), "follower"] as const;
  // A wrong record has no effect while lookups hang.
  const isMasked = [first[0], second[0]].sort().join() === "hanging-lookups,wrong-node";
  return { layout, faults: hasSecond && !isMasked ? [first, second] : [first] };
}

/** A removal needs a rack with two machines. */
function canChange(name: LayoutName, ring: RingChange): boolean {
  return ring === "join" ? name !== "workers" : name === "six-nodes";
}

export function fits(fault: FaultName, name: LayoutName): boolean {
  const layout = layouts[name];
  const { store = layout.store, copies = layout.copies } = faults[fault].needs ?? {};
  return store === layout.store && copies === layout.copies;
}
