/** Bugs to plant in the source, one for each rule of a change of members. The checks must notice them. */
import type { PlantedBug } from "../../support/planted_bugs.ts";
import type { ScenarioName } from "./scenarios.ts";
import type { ViolationKind } from "./violations.ts";

export interface MembershipBug extends PlantedBug<ViolationKind> {
  /** It fails the check with the bug, and no check without it. */
  readonly scenario: ScenarioName;
}

const NEXT = "membership/next_config.ts";
const CHANGE = "membership/ring_change.ts";
const RECONFIGURATOR = "membership/reconfigurator.ts";

export const bugs: readonly MembershipBug[] = [
  {
    description: "a node changes the ring without the others",
    edits: [
      ["cluster/ballots.ts", "return durable.length >= majority(counted.length) ||", "return durable.length > 0 ||"],
      [NEXT, "const absent = participants.find(", "const absent = [].find("],
      [NEXT, "participants: participants.map(", "participants: participants.filter(announcementOf).map("],
      [NEXT, "needsCompleteReplicas && !isForced &&", "false &&"],
      [NEXT, "if (absent.length > 0) return", "if (false) return"],
      ["membership/reconfigurator.ts", "this.#findUnhealthy(view, next) ?? next", "next"],
      ["replica/log_end.ts", "const hasQuorum = ending.isForced", "const hasQuorum = true"],
    ],
    scenario: "a-rack-is-cut-off-with-a-new-node",
    check: "lost-write",
  },
  {
    description: "frozen logs thaw after a timeout",
    edits: [[
      CHANGE,
      `if (participation.name === "frozen") return state;`,
      `if (participation.name === "frozen") return view.now - participation.since > PAUSE_MS_MAX ? { ...state, participation: { name: "serving", skipped: participation.ballot } } : state;`,
    ], [CHANGE, "checkTransition(state, next, view);", ""]],
    scenario: "the-old-owner-is-cut-off-at-the-decision",
    check: "lost-write",
  },
  {
    description: "a learner gets its vote before it has all keys",
    edits: [
      ["running/log_table.ts", "this.replicas.every(({ replicaSet }) => this.isComplete(replicaSet.id))", "true"],
      ["control/log_manager.ts", "(promotes || !isLearner)", "!isLearner"],
    ],
    scenario: "datacenter-joins",
    check: "missing-key",
  },
  {
    description: "a new datacenter begins without the keys",
    edits: [[NEXT, "return impactOf(view, moving).hasNewOwners ?", "return false ?"]],
    scenario: "datacenter-joins",
    check: "missing-key",
  },
  {
    description: "a node that is down is given up without an operator",
    edits: [[NEXT, "if (unaccepted.length > 0) {", "if (false) {"], [NEXT, "&& lacksMajority)", "&& false)"], [
      "../node/ring_changes.ts",
      "const loss = losesKeys ?",
      "const loss = true ?",
    ]],
    scenario: "a-node-of-a-single-rack-is-removed-while-it-is-down",
    check: "missing-key",
  },
  {
    description: "the old owner deletes its keys while they move",
    edits: [
      [RECONFIGURATOR, "this.hasOrphanedKeys ||= lost.length > 0 && mayDelete", "this.hasOrphanedKeys = true"],
      ["control/key_cleanup.ts", "(this.#routing.hasLogs && !haveAllKeys(this.#owner.report()!))", "false"],
      [
        "control/key_cleanup.ts",
        "!hasCopy(this.#routing.replicaSetOf(key, database))",
        "!hasCopy(reconfigurator.desired.ring.replicaSetOf(this.#parts.partitioner.tokenOf(key, 0, key.length, 0)))",
      ],
    ],
    scenario: "one-rack-grows-and-shrinks",
    check: "early-delete",
  },
  {
    description: "a restart takes the ring from the seeds",
    edits: [[RECONFIGURATOR, "const stored = map.restored?.agreement;", "const stored = undefined;"]],
    scenario: "all-restart-with-seeds-that-lack-a-member",
    check: "missing-key",
  },
  {
    description: "empty nodes are a quorum without the one that has the keys",
    edits: [
      [RECONFIGURATOR, "return this.config.number === 0 ? whyKeys", "return false ? whyKeys"],
      // Clients only use nodes that are ready.
      ["control/formation.ts", "return this.whyNoRing ??", "return undefined ??"],
    ],
    scenario: "empty-majority-starts-first",
    check: "missing-key",
  },
  {
    description: "a node serves the data of another node",
    edits: [[
      "membership/cluster_map_manager.ts",
      "const mismatch = findMismatch(stored, own);",
      "const mismatch = undefined;",
    ]],
    scenario: "all-restart-with-another-hash",
    check: "wrong-data-accepted",
  },
];
