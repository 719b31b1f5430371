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
  readonly rack: string | undefined;
  /** True if nothing arrives from the node. Its report is then out of date. */
  readonly isSilent: boolean;
  /** Undefined until its first heartbeat. */
  readonly report: Omit<HealthReport, "speed" | "rate" | "isBusy"> | undefined;
  readonly isMisdirected: boolean;
  /** True if the node is unhealthy, or has failed recently. */
  readonly isSuspect: boolean;
  /** True for a node of another datacenter with which the observer keeps losing contact. */
  readonly isUnstable: boolean;
}

/** The most nodes that one fault names, so that it fits on a line. */
const NAMES_MAX = 3;

const UNSTABLE: Fault = { kind: "unstable", text: "is unstable: it keeps losing contact" };
const LINK_LISTS = ["unreachable", "slowLinks", "unstableLinks"] as const;

type List = typeof LINK_LISTS[number] | "leftBehind";
/** The other ends of each node's bad links, among the nodes that aren't down. */
type Ends = ReadonlyMap<Observation, readonly Observation[]>;

/** The faults of a datacenter's members, in their order. */
export function faultsOf(nodes: readonly Observation[]): (Fault | undefined)[] {
  const up = nodes.filter((node) => !isDown(node, nodes));
  const ends = new Map(up.map((a) => [a, up.filter((b) => LINK_LISTS.some((list) => isBad(a, list, b)))]));
  return nodes.map((node) => faultOf(node, nodes, ends));
}

function faultOf(node: Observation, nodes: readonly Observation[], ends: Ends): Fault | undefined {
  if (node.isMisdirected) return { kind: "wrong-address", text: "is missing: another node answers at its address" };
  const own = node.report?.fault;
  if (!ends.has(node)) {
    if (own?.kind === "slow-disk") return { kind: "down", text: "is down, and last reported that its disk is slow" };
    const hadBadLinks = nodes.some((other) => isBad(other, "unstableLinks", node) || isBad(other, "slowLinks", node));
    return node.isUnstable || hadBadLinks ? UNSTABLE : { kind: "down", text: "is down: no node hears it" };
  }
  const [broken = [], slow = [], unstable = []] = LINK_LISTS.map((list) => badLinksOf(node, ends, list));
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
  if (primary === undefined || badLinksOf(primary, ends, "slowLinks").length > 1) return undefined;
  return { kind: "lagging", text: `can't keep up with the writes of ${primary.name}` };
}

function reports({ isSilent, report }: Observation, list: List, { id }: Observation): boolean {
  return !isSilent && report?.[list].includes(id) === true;
}

function isBad(a: Observation, list: List, b: Observation): boolean {
  return reports(a, list, b) || reports(b, list, a);
}

function isDown(node: Observation, nodes: readonly Observation[]): boolean {
  return node.isSilent &&
    nodes.every((other) => other.isSilent || other.report === undefined || reports(other, "unreachable", node));
}

/** The other ends of the bad links for which this node is blamed. */
function badLinksOf(node: Observation, ends: Ends, list: List): Observation[] {
  const nodes = [...ends.keys()];
  const endsOf = (one: Observation) => ends.get(one)!.filter((other) => isBad(one, list, other));
  // The first difference decides. A rack, and above all a machine's workers, share a network. Of a primary and its
  // follower, it is the follower that is missing writes.
  const signs = [
    (one: Observation) => nodes.reduce((sum, mate) => mate.rack === one.rack ? sum + ends.get(mate)!.length : sum, 0),
    (one: Observation) => ends.get(one)!.length,
    (one: Observation) => endsOf(one).length,
    (one: Observation) => Number(one.isSuspect),
    (one: Observation) => Number(nodes.some((other) => reports(other, "leftBehind", one))),
    (one: Observation) => Number(one.report?.isPrimary !== true),
    (one: Observation) => one.id,
  ];
  return endsOf(node).filter((other) => (signs.map((of) => of(node) - of(other)).find(Boolean) ?? 0) > 0);
}

function namesOf(nodes: readonly Observation[]): string {
  const names = nodes.map(({ name }) => name).sort().slice(0, NAMES_MAX).join(", ");
  return nodes.length > NAMES_MAX ? `${names} and ${nodes.length - NAMES_MAX} more` : names;
}
