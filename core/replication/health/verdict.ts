/**
 * Turns what the nodes report of themselves and of each other into at most one fault per node. A node sees only that
 * a link is bad, not at which end the cause is. The end with more bad links is blamed.
 */
import type { Fault } from "../../reports/health.ts";
import type { HealthReport } from "../messages/messages.ts";

/** What the observer knows of one node, which may be the observer itself. */
export interface Observation {
  /** The node's id in reports. */
  readonly id: number;
  readonly name: string;
  /** True if nothing arrives from the node. Its report is then out of date. */
  readonly isSilent: boolean;
  /** Undefined for a node of an earlier version. */
  readonly report: Omit<HealthReport, "speed" | "rate" | "isBusy"> | undefined;
  readonly isMisdirected: boolean;
  readonly isOnProbation: boolean;
  /** True for a node of another datacenter with which the observer keeps losing contact. */
  readonly isUnstable: boolean;
}

/** The most nodes that one fault names, so that it fits on a line. */
const NAMES_MAX = 3;

/** `nodes` are the members of the node's datacenter, including the node. */
export function faultOf(node: Observation, nodes: readonly Observation[]): Fault | undefined {
  if (node.isMisdirected) return { kind: "wrong-address", text: "is missing: another node answers at its address" };
  const own = node.report?.fault;
  if (isDown(node, nodes)) {
    if (own?.kind === "slow-disk") return { kind: "down", text: "is down, and last reported that its disk is slow" };
    const hadBadLinks = nodes.some((other) =>
      reports(other, "unstableLinks", node) || reports(other, "slowLinks", node)
    );
    return node.isUnstable || hadBadLinks ? UNSTABLE : { kind: "down", text: "is down: no node hears it" };
  }
  const [broken, slow] = [badLinksOf(node, nodes, "unreachable"), badLinksOf(node, nodes, "slowLinks")];
  const unstable = badLinksOf(node, nodes, "unstableLinks");
  // Stalls that break its links are more than slowness.
  if (own !== undefined && (own.kind !== "slow-process" || (unstable.length < 2 && !node.isUnstable))) return own;
  // A lossy link also breaks now and then.
  if (broken.some((other) => !slow.includes(other) && !unstable.includes(other))) {
    return { kind: "broken-link", text: `has a broken link to ${namesOf(broken)}` };
  }
  if (node.isUnstable) return UNSTABLE;
  if (unstable.length >= (slow.length > 1 ? 2 : 1)) {
    return { ...UNSTABLE, text: `${UNSTABLE.text} with ${namesOf(unstable)}` };
  }
  if (slow.length > 0) return { kind: "slow-network", text: `is slow: its link to ${namesOf(slow)} delays messages` };
  // A primary with a slow network leaves healthy followers behind.
  const primary = nodes.find((other) => reports(other, "leftBehind", node));
  if (primary === undefined || badLinksOf(primary, nodes, "slowLinks").length > 1) return undefined;
  return { kind: "lagging", text: `can't keep up with the writes of ${primary.name}` };
}

const UNSTABLE: Fault = { kind: "unstable", text: "is unstable: it keeps losing contact" };

type List = "unreachable" | "slowLinks" | "unstableLinks" | "leftBehind";

function reports({ isSilent, report }: Observation, list: List, { id }: Observation): boolean {
  return !isSilent && report?.[list].includes(id) === true;
}

function isDown(node: Observation, nodes: readonly Observation[]): boolean {
  return node.isSilent &&
    nodes.every((other) => other.isSilent || other.report === undefined || reports(other, "unreachable", node));
}

/** The other ends of the bad links for which this node is blamed. */
function badLinksOf(node: Observation, nodes: readonly Observation[], list: List): Observation[] {
  const endsOf = (one: Observation, lists: readonly List[]) =>
    nodes.filter((other) =>
      lists.some((list) => reports(one, list, other) || reports(other, list, one)) && !isDown(other, nodes)
    );
  // The first difference decides. Of a primary and its follower, it is the follower that is missing writes.
  const signs = [
    (one: Observation) => endsOf(one, ["unreachable", "slowLinks", "unstableLinks"]).length,
    (one: Observation) => endsOf(one, [list]).length,
    (one: Observation) => Number(one.report?.fault !== undefined),
    (one: Observation) => Number(one.isOnProbation),
    (one: Observation) => Number(nodes.some((other) => reports(other, "leftBehind", one))),
    (one: Observation) => Number(one.report?.isPrimary !== true),
    (one: Observation) => one.id,
  ];
  return endsOf(node, [list]).filter((other) => (signs.map((of) => of(node) - of(other)).find(Boolean) ?? 0) > 0);
}

function namesOf(nodes: readonly Observation[]): string {
  const names = nodes.map(({ name }) => name).sort().slice(0, NAMES_MAX).join(", ");
  return nodes.length > NAMES_MAX ? `${names} and ${nodes.length - NAMES_MAX} more` : names;
}
