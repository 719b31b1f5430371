/** What a run can find, and the invariant that each finding breaks. */
import { describeViolation as describeWith, type Violation } from "../../support/sim_world.ts";

const OVERLAP = "every majority before a change overlaps every majority after it, and no timeout gives up a key";
const PROVEN_DATA = "a node serves only data of this cluster, this node and this placement of keys";
const COMPLETE = "ready means complete";
const RESUMABLE = "every step of a change can be repeated and resumed, whichever nodes were killed";
const SETTINGS = "the settings of the cluster hold at every node";

export const invariants = {
  "lost-write": OVERLAP,
  "repeated-write": "a replica refuses a request for a range that has changed before running it",
  "stale-read": "a stale view of the members is harmless: quorum reads and writes are linearizable in a datacenter",
  "early-delete": "a key is deleted at a node only after its range has moved",
  "foreign-key": PROVEN_DATA,
  "wrong-data-accepted": PROVEN_DATA,
  "refused-data-changed": "data that a node refuses stays untouched",
  "missing-key": COMPLETE,
  "incomplete-replica": COMPLETE,
  "ready-but-failing": COMPLETE,
  "unfinished-change": RESUMABLE,
  "failed-start": RESUMABLE,
  "removed-node-returned": "a removed node doesn't return",
  "wrong-password": SETTINGS,
  "lost-setting": SETTINGS,
  "crash": "a node throws no uncaught error",
} as const;

export type ViolationKind = keyof typeof invariants;

export function describeViolation(violation: Violation<ViolationKind>): string {
  return describeWith(violation, invariants);
}
