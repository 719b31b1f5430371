/** Fixed plans: ordinary days of an operator, and former failures. */
import { formerFailures } from "./former_failures.ts";
import type { Layout, Scenario, Step } from "./plan.ts";

const QUARTER = 2 ** 30;
const HALF = 2 ** 31;

const settle: Step = { do: "settle" };
const pauseClients: Step = { do: "pauseClients" };
const wait = (seconds: number): Step => ({ do: "wait", ms: 1000 * seconds });
const stop = (...nodes: number[]): Step => ({ do: "stop", nodes });
const kill = (...nodes: number[]): Step => ({ do: "kill", nodes });
const start = (...nodes: number[]): Step => ({ do: "start", nodes });
const remove = (node: number): Step => ({ do: "remove", node });
const join = (node: number, rack: number, token = 0, datacenter = "dc1"): Step => ({
  do: "join",
  node,
  at: [datacenter, `rack${rack}`, token],
});
const frozen = (count: number, messages: number): Step => ({ do: "awaitFrozen", count, messages });
const restartEach = (...nodes: number[]) => nodes.flatMap((node) => [stop(node), start(node), settle]);

function layout(racks: number, nodes: number, discovery: Layout["discovery"], more: Partial<Layout> = {}): Layout {
  return { datacenters: [[racks, nodes]], store: "file", discovery, ...more };
}

export const scenarios = {
  "ring-changes-while-a-rack-is-cut-off": {
    layout: layout(3, 1, "provider"),
    steps: [{ do: "cut", nodes: [3] }, wait(2), join(4, 2, HALF), wait(25), { do: "heal" }],
  },
  "datacenter-joins": {
    layout: layout(3, 1, "gossip", { copyRate: 512 }),
    steps: [join(4, 1, 0, "dc2"), join(5, 2, 0, "dc2"), join(6, 3, 0, "dc2"), wait(5)],
  },
  "data-file-of-another-cluster": {
    layout: layout(3, 1, "reload"),
    steps: [stop(1, 2, 3), { do: "startWith", nodes: [3], data: "other-cluster" }],
  },
  "data-file-of-another-node": {
    layout: layout(1, 2, "reload"),
    steps: [stop(1, 2), { do: "startWith", nodes: [1, 2], data: "swapped" }],
  },
  "all-restart-with-another-hash": {
    layout: layout(1, 2, "reload"),
    steps: [stop(1, 2), { do: "startWith", nodes: [1, 2], data: "other-hash" }],
  },
  "first-node-restarts-alone": {
    layout: layout(1, 1, "gossip-one-seed"),
    steps: [join(2, 2), settle, join(3, 3), settle, stop(1), stop(2), stop(3), start(1), wait(5), start(2, 3)],
  },
  "all-restart-with-gossip": {
    layout: layout(3, 2, "gossip-one-seed"),
    steps: [pauseClients, stop(1, 2, 3, 4, 5, 6), { do: "start", nodes: [1, 2, 3, 4, 5, 6], gapMs: 400 }],
  },
  "all-restart-with-gossip-one-node-per-rack-first": {
    layout: layout(3, 2, "gossip-one-seed"),
    steps: [pauseClients, stop(1, 2, 3, 4, 5, 6), { do: "start", nodes: [1, 3, 5, 2, 4, 6], gapMs: 400 }],
  },
  "restart-with-newer-seeds": {
    layout: layout(2, 2, "provider"),
    steps: [stop(1), join(5, 2, QUARTER), wait(3), start(1)],
  },
  "second-join-too-soon": {
    layout: layout(1, 1, "gossip-one-seed"),
    steps: [join(2, 2), { do: "awaitRing" }, join(3, 1, HALF)],
  },
  "lost-datacenter-is-removed": {
    layout: layout(3, 1, "reload", { datacenters: [[3, 1], [3, 1]] }),
    steps: [stop(4, 5, 6), wait(2), { do: "removeDatacenter", datacenter: "dc2" }],
  },
  "removed-nodes-are-still-in-a-file": {
    layout: layout(3, 1, "gossip"),
    steps: [remove(3), settle, remove(2), settle, stop(1), start(1)],
  },
  "empty-majority-starts-first": {
    layout: layout(3, 1, "gossip"),
    steps: [
      pauseClients,
      kill(1, 2, 3),
      { do: "wipe", nodes: [2, 3] },
      { do: "resumeClients" },
      start(2, 3),
      wait(10),
      start(1),
    ],
  },
  "restart-after-a-password-is-revoked": {
    layout: layout(3, 1, "reload"),
    steps: [{ do: "rotatePassword" }, settle, ...restartEach(1, 2, 3)],
  },
  "restart-after-keyspace-events-are-enabled": {
    layout: layout(3, 2, "reload"),
    steps: [{ do: "enableEvents" }, settle, ...restartEach(2)],
  },
  "a-dead-node-of-two-racks-is-removed-in-one-of-two-datacenters": {
    layout: { datacenters: [[2, 2], [2, 1]], store: "file", discovery: "provider", delayMs: 5 },
    steps: [wait(0.01), kill(1), wait(3), remove(1)],
  },
  "a-node-restarts-alone-without-seeds": {
    layout: layout(1, 2, "reload"),
    steps: [stop(1, 2), { do: "setSeeds", node: 2, seeds: [] }, start(2), wait(5)],
  },
  "keys-expire-in-two-datacenters": {
    layout: { datacenters: [[3, 1], [3, 1]], store: "memory", discovery: "gossip" },
    steps: [{ do: "enableEvents" }, settle, wait(0.05), settle],
  },
  "a-node-is-killed-while-another-leaves": {
    layout: layout(2, 2, "provider", { copyRate: 2048 }),
    steps: [remove(1), wait(0.1), kill(4), start(4)],
  },
  "a-removed-node-starts-again": {
    layout: layout(2, 1, "gossip"),
    steps: [remove(2), settle, { do: "rejoin", node: 2 }],
  },
  "a-new-node-is-cut-off-before-it-has-joined": {
    layout: layout(1, 1, "gossip", { copyRate: 2048, delayMs: 20 }),
    steps: [join(2, 1, HALF), wait(0.8), { do: "cut", nodes: [1] }, wait(65)],
  },
  "a-rack-is-cut-off-with-a-new-node": {
    layout: layout(3, 1, "provider"),
    steps: [{ do: "cut", nodes: [1, 4] }, wait(2), join(4, 2, HALF), wait(25), { do: "heal" }],
  },
  "the-old-owner-is-cut-off-at-the-decision": {
    layout: layout(1, 2, "gossip", { delayMs: 20 }),
    steps: [remove(2), frozen(2, 2), { do: "cut", nodes: [2] }, wait(15)],
  },
  "a-node-of-a-single-rack-is-killed-while-it-leaves": {
    layout: layout(1, 3, "gossip", { copyRate: 512 }),
    steps: [remove(3), wait(0.3), kill(3), wait(15), start(3)],
  },
  "a-node-of-a-single-rack-is-removed-while-it-is-down": {
    layout: layout(1, 3, "gossip"),
    steps: [kill(3), remove(3), wait(15), start(3)],
  },
  "all-restart-with-seeds-that-lack-a-member": {
    layout: layout(1, 3, "reload"),
    steps: [
      stop(1, 2, 3),
      { do: "setSeeds", node: 1, seeds: [1, 2] },
      { do: "setSeeds", node: 2, seeds: [1, 2] },
      start(1, 2),
      wait(15),
    ],
  },
  "settings-change-without-a-restart": {
    layout: layout(3, 1, "reload"),
    steps: [{ do: "rotatePassword" }, { do: "enableEvents" }],
  },
  "one-rack-grows-and-shrinks": {
    layout: layout(1, 1, "gossip-one-seed", { copyRate: 2048 }),
    steps: [join(2, 1, HALF), settle, join(3, 1, QUARTER), settle, remove(2)],
  },
  "two-racks-with-redis-grow-and-shrink": {
    layout: layout(2, 1, "provider", { store: "redis" }),
    steps: [join(3, 1, HALF), settle, remove(1)],
  },
  "three-racks-in-memory-replace-a-dead-node": {
    layout: layout(3, 1, "gossip", { store: "memory" }),
    steps: [kill(2), wait(3), { do: "replace", node: 2, by: 4 }, settle, ...restartEach(4)],
  },
  "one-node-restarts-with-another-hash": {
    layout: layout(1, 2, "reload"),
    steps: [stop(1), { do: "startWith", nodes: [1], data: "other-hash" }],
  },
  "a-later-member-restarts-with-a-removed-node-in-its-seeds": {
    layout: layout(3, 1, "gossip"),
    steps: [
      remove(1),
      join(4, 3, HALF),
      settle,
      stop(2, 3, 4),
      { do: "setSeeds", node: 4, seeds: [1, 2, 3] },
      start(2, 3, 4),
      settle,
      join(5, 2, HALF),
    ],
  },
  "a-node-gets-an-empty-disk": {
    layout: layout(3, 1, "reload"),
    steps: [kill(1), { do: "wipe", nodes: [1] }, start(1)],
  },
  "all-are-killed-and-start-one-by-one": {
    layout: layout(3, 1, "reload"),
    steps: [kill(1, 2, 3), { do: "start", nodes: [3, 1, 2], gapMs: 3000 }],
  },
  "a-rack-is-cut-off-for-70-seconds": {
    layout: layout(3, 1, "gossip"),
    steps: [{ do: "cut", nodes: [1] }, wait(70), { do: "heal" }, wait(20)],
  },
  "two-datacenters-are-cut-apart": {
    layout: layout(2, 1, "reload", { datacenters: [[2, 1], [1, 1]] }),
    steps: [{ do: "cut", nodes: [3] }, wait(10)],
  },
  ...formerFailures,
} as const satisfies Readonly<Record<string, Scenario>>;

export type ScenarioName = keyof typeof scenarios;
