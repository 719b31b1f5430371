/** What the product doesn't survive yet. A fix makes the test of its scenario fail until the line here is removed. */
import { type Feature, features } from "./generate.ts";
import type { ScenarioName } from "./scenarios.ts";
import type { ViolationKind } from "./violations.ts";

/** All kinds of violation that a scenario shows. */
export const knownFaults: Readonly<Partial<Record<ScenarioName, readonly ViolationKind[]>>> = {
  "ring-changes-while-a-rack-is-cut-off": ["lost-write", "stale-read"],
  "datacenter-joins": ["missing-key", "incomplete-replica", "lost-write"],
  "data-file-of-another-cluster": ["wrong-data-accepted", "foreign-key", "lost-write", "stale-read"],
  "data-file-of-another-node": ["wrong-data-accepted", "missing-key", "incomplete-replica", "lost-write", "stale-read"],
  "all-restart-with-another-hash": [
    "wrong-data-accepted",
    "missing-key",
    "incomplete-replica",
    "lost-write",
    "stale-read",
  ],
  "first-node-restarts-alone": ["lost-write", "stale-read"],
  "all-restart-with-gossip": ["unfinished-change"],
  "all-restart-with-gossip-one-node-per-rack-first": [
    "early-delete",
    "incomplete-replica",
    "missing-key",
    "lost-write",
    "stale-read",
  ],
  "restart-with-newer-seeds": ["unfinished-change"],
  "second-join-too-soon": ["missing-key", "lost-write"],
  "lost-datacenter-is-removed": ["unfinished-change"],
  "removed-nodes-are-still-in-a-file": ["removed-node-returned", "unfinished-change"],
  "empty-majority-starts-first": ["missing-key", "lost-write", "stale-read"],
  "restart-after-a-password-is-revoked": ["wrong-password"],
  "restart-after-keyspace-events-are-enabled": ["lost-setting"],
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
  "password",
  "keyspace-events",
  "stale-files",
];

export const soundFeatures: readonly Feature[] = features.filter((name) => !faultyFeatures.includes(name));
