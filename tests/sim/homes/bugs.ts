/** Bugs to plant in the source, one for each rule of a move. The random simulation must notice them. */
import type { PlantedBug } from "../../support/planted_bugs.ts";
import type { Plan, ViolationKind } from "./plan.ts";

export interface HomesBug extends PlantedBug<ViolationKind> {
  /** What all seeds of the search share. */
  readonly plan: Partial<Plan>;
}

const FENCING = "../node/homes/fencing.ts";
/** A drain hides most of these bugs, except when it times out. */
const HASTY = { store: "file", isContended: true, skipsDrain: true } as const;
const FAILOVER: Partial<Plan> = {
  mode: "failover",
  nodes: [1, 1, 1],
  store: "file",
  isContended: true,
  faults: ["cut"],
};

export const bugs: readonly HomesBug[] = [
  {
    description: "the primary doesn't check the home",
    edits: [["replica/primary/home_fence.ts", "const { kind, step } = command;", "$& if (kind >= 0) return true;"]],
    plan: { nodes: [1, 1, 1], ...HASTY, faults: ["lag"] },
    check: "not-linearizable",
  },
  {
    description: "the fence doesn't wait for the entries",
    edits: [[FENCING, "return awaited.length === 0 ?", "return true ?"]],
    plan: { nodes: [1, 3, 1], ...HASTY, faults: ["lag"] },
    check: "not-linearizable",
  },
  {
    description: "a rule isn't stored before it's acknowledged",
    edits: [["../node/settings/cluster_state.ts", "if (hasNewHome) {\n      this.store();", "if (hasNewHome) {"]],
    plan: { nodes: [1, 1, 1], ...HASTY, faults: ["outage"] },
    check: "not-linearizable",
  },
  {
    description: "the fence ignores locks",
    edits: [[FENCING, "(report.hasLocks && !plan.ignoresLocks) ||", ""]],
    plan: { nodes: [0, 4, 1], ...HASTY, faults: [] },
    check: "not-linearizable",
  },
  {
    description: "a reply doesn't wait for a successor",
    edits: [["replica/datacenters/witnesses.ts", "return this.#end;", "return Infinity;"]],
    plan: FAILOVER,
    check: "not-linearizable",
  },
  {
    description: "the late writes of a former home are merged",
    edits: [["../contracts/failover.ts", '? "void" : "take"', '? "take" : "take"']],
    plan: FAILOVER,
    check: "not-linearizable",
  },
];
