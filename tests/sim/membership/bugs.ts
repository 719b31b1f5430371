/** Bugs to plant in the source, one for each rule of a change of members. The checks of the simulation must notice them. */
import { type Edit, editSources, type FailedCheck, searchInWorker, type Sources } from "../../support/planted_bugs.ts";
import type { ScenarioName } from "./scenarios.ts";

export interface MembershipBug {
  readonly description: string;
  readonly edits: readonly Edit[];
  /** A plan in which it shows. */
  readonly scenario: ScenarioName;
}
export interface BugSearch {
  readonly sources: Sources;
  readonly scenario: ScenarioName;
  readonly seeds: number;
}

const NEXT = "membership/next_mode.ts";
const CHANGE = "membership/ring_change.ts";
const KEEPER = "membership/mode_keeper.ts";

export const bugs: readonly MembershipBug[] = [
  {
    description: "a node changes the ring without the others",
    edits: [
      ["membership/ballots.ts", "return sure.length >= majority(counted.length) ||", "return sure.length > 0 ||"],
      [NEXT, "const absent = participants.find(", "const absent = [].find("],
      [NEXT, "participants: participants.map(", "participants: participants.filter(said).map("],
      [NEXT, "isExact && !isForced &&", "false &&"],
      [NEXT, "if (absent.length > 0) return", "if (false) return"],
      ["replica/log_end.ts", "const hasQuorum = ending.isForced", "const hasQuorum = true"],
    ],
    scenario: "a-rack-is-cut-off-with-a-new-node",
  },
  {
    description: "frozen logs thaw after a timeout",
    edits: [[
      CHANGE,
      `if (part.name === "frozen") return state;`,
      `if (part.name === "frozen") return view.now - part.since > PAUSE_MS_MAX ? { ...state, part: SERVING } : state;`,
    ]],
    scenario: "the-old-owner-is-cut-off-at-the-decision",
  },
  {
    description: "a learner gets its vote before it has all keys",
    edits: [
      ["running_logs.ts", "this.#replicas.every(({ replicaSet }) => this.isComplete(replicaSet.id))", "true"],
      ["replication.ts", "(promotes || !isLearner)", "!isLearner"],
    ],
    scenario: "datacenter-joins",
  },
  {
    description: "a new datacenter begins without the keys",
    edits: [[NEXT, "return effectOf(survey, moving).hasNewOwners ?", "return false ?"]],
    scenario: "datacenter-joins",
  },
  {
    description: "a node that is down is given up without an operator",
    edits: [[NEXT, "if (unaccepted.length > 0) {", "if (false) {"], [NEXT, "&& lacksMajority)", "&& false)"]],
    scenario: "a-node-of-a-single-rack-is-removed-while-it-is-down",
  },
  {
    description: "the old owner deletes its keys while they move",
    edits: [
      [KEEPER, "this.hasStrays ||= lost.length > 0 && mayDelete", "this.hasStrays = true"],
      ["replication.ts", "(this.hasLogs && !haveAllKeys(this.report()!))", "false"],
      [
        "replication.ts",
        "!hasCopy(this.#replicaSetOf(key, database))",
        "!hasCopy(modes.wishes.ring.replicaSetOf(this.#parts.partitioner.tokenOf(key, 0, key.length, 0)))",
      ],
    ],
    scenario: "one-rack-grows-and-shrinks",
  },
  {
    description: "a restart takes the ring from the seeds",
    edits: [[KEEPER, "const stored = map.restored?.agreement;", "const stored = undefined;"]],
    scenario: "all-restart-with-seeds-that-lack-a-member",
  },
  {
    description: "empty nodes are a quorum without the one that has the keys",
    edits: [[KEEPER, "this.awaited = mode.number === 0 ?", "this.awaited = false ?"]],
    scenario: "empty-majority-starts-first",
  },
  {
    description: "a node serves the data of another node",
    edits: [["membership/map_keeper.ts", "const misfit = findMisfit(stored, own);", "const misfit = undefined;"]],
    scenario: "all-restart-with-another-hash",
  },
];

/** Runs seeds until a check fails. Returns undefined if none does. */
export function findBug({ edits, scenario }: MembershipBug, seeds: number): Promise<FailedCheck | undefined> {
  const search: BugSearch = { sources: editSources(edits), scenario, seeds };
  return searchInWorker(import.meta.resolve("./bugs_worker.ts"), search);
}
