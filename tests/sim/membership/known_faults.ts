/** What the product doesn't survive yet. A fix makes the test of its scenario fail until the line here is removed. */
import { type Feature, features } from "./generate.ts";
import type { ScenarioName } from "./scenarios.ts";
import type { ViolationKind } from "./violations.ts";

/** The kinds of violation that a scenario can show. */
export const knownFaults: Readonly<Partial<Record<ScenarioName, readonly ViolationKind[]>>> = {
  "ring-changes-while-a-rack-is-cut-off": ["lost-write", "stale-read"],
  "datacenter-joins": ["missing-key", "incomplete-replica", "lost-write"],
  // The keys stay, but the node runs its logs until it has heard the others.
  "data-file-of-another-cluster": ["refused-data-changed"],
  "restart-with-newer-seeds": ["unfinished-change"],
  "second-join-too-soon": ["missing-key", "lost-write"],
  "lost-datacenter-is-removed": ["unfinished-change"],
  "empty-majority-starts-first": ["missing-key", "lost-write", "stale-read"],
  "a-node-is-killed-while-another-leaves": ["unfinished-change"],
  "a-removed-node-starts-again": ["removed-node-returned", "unfinished-change"],
  "a-new-node-is-cut-off-before-it-has-joined": ["missing-key", "incomplete-replica", "lost-write", "stale-read"],
};

/** A scenario or a seed shows a fault with each of these, so the tests leave them out of their random plans. */
const faultyFeatures: readonly Feature[] = [
  "join-datacenter",
  "remove-lost-datacenter",
  "overlapping-changes",
  "removed-node-starts",
  "restart-during-change",
  "newer-seeds",
  "partial-seeds",
  "stale-seeds",
  "empty-majority",
  "wrong-data",
  "cut-during-change",
  "long-cut-during-change",
  // With two datacenters, a subscriber can miss the events of keys that expire.
  "keyspace-events",
  "stale-files",
];

export const soundFeatures: readonly Feature[] = features.filter((name) => !faultyFeatures.includes(name));
