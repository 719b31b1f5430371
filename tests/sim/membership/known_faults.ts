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
};

/** Random plans with one of these find violations, so the tests leave them out. */
const faultyFeatures: readonly Feature[] = [];

export const soundFeatures: readonly Feature[] = features.filter((name) => !faultyFeatures.includes(name));
