/**
 * How a cluster gets its first agreed mode, and how it becomes leaderless again. All of these are pure functions.
 *
 *     the nodes that have keys           the first ring
 *     none                               all nodes
 *     are in one rack                    these nodes. The others then join it like any new node
 *     are in several racks               all nodes, after their keys were merged, or copied from their only source
 *
 * Only all nodes together can found a cluster, because the one that is missing may have stored a mode, or the keys.
 */
import type { Place, TopologyNode } from "../../ring/topology.ts";
import { addressOf } from "../../system/transport.ts";
import { identityOf, locationOf } from "../cluster/locations.ts";
import { canShareLogs } from "../cluster/log_replica_sets.ts";
import { ProtocolLevel } from "../messages/protocol_level.ts";
import type { Announcement, Plan } from "./announcement.ts";
import { includesPlace, isAgreed, isOneRack, modeWith, Phase, ringId, type RingNode, ringOf } from "./mode.ts";
import { Obstacle, type Survey } from "./survey.ts";

/** The change to leaderless replication, if it is due. */
export function planLeaderless(survey: Survey): Plan | undefined {
  const { mode, wish } = survey;
  // Without a mode, no node would find the keys of a group.
  if (mode.number === 0 || mode.ring.length === 0 || mode.groups !== undefined) return undefined;
  const said = wish.nodes.map(survey.saidLast);
  const isOrdered = (node: Announcement | undefined) => node?.membership?.isOrdered ?? node?.offersLog;
  const isDue = hasOutsider(survey) || (
    mode.phase === Phase.None
      ? survey.hasLeaderlessNode
      : mode.phase === Phase.Merging
      ? said.some((node) => node?.offersLog === false)
      // Logs end when the last node has restarted without the option.
      : said.every((node) => isOrdered(node) === false)
  );
  return isDue ? planOf(survey, Phase.None, []) : undefined;
}
function hasOutsider({ wish, said }: Survey): boolean {
  return wish.nodes.some((node) => said(node)?.hasOutsider);
}
function planOf({ mode, wish, said }: Survey, phase: Phase, ring: readonly RingNode[]): Plan {
  const participants = wish.nodes.filter((node) => said(node)?.membership).map(identityOf);
  return { mode: { ...modeWith(mode, ring), origin: 0, phase }, participants, isForced: true };
}

/** The next step towards an agreed mode; undefined if there is none yet. */
export function planStart(survey: Survey): Plan | undefined {
  const { mode, wish } = survey;
  const nodes = findCandidates(survey);
  if (nodes === undefined) return undefined;
  const ring = ringOf(wish.owners);
  if (mode.phase === Phase.None && nodes.every(({ membership }) => membership?.movesKeys)) {
    if (nodes.some(({ status }) => status!.hasOwnKeys === undefined)) return undefined;
    const holders = ring.filter((_, i) => nodes[i]!.status!.hasOwnKeys);
    const first = holders.length > 0 ? holders : ring;
    if (isOneRack(first)) return planOf(survey, Phase.None, first);
  }
  if (isOneRack(ring)) return undefined;
  if (findSource(survey) !== undefined || nodes.every(({ hasMerged }) => hasMerged)) {
    return planOf(survey, Phase.Running, ring);
  }
  const isDue = mode.phase === Phase.Merging
    ? ringId(mode.ring) !== ringId(ring)
    : nodes.some(({ hasRepaired }) => hasRepaired);
  return isDue ? planOf(survey, Phase.Merging, ring) : undefined;
}
/** What the owners say, if all are connected, know the same ring, and can use it. */
function findCandidates(survey: Survey): readonly Announcement[] | undefined {
  const { mode, wish, said } = survey;
  const [id, isSingle] = [ringId(wish.nodes), isOneRack(wish.owners)];
  if (isAgreed(mode) || wish.owners.length < 2 || hasOutsider(survey)) return undefined;
  const nodes = wish.owners.map(said);
  const fits = (node: Announcement | undefined) => node?.ring === id && (isSingle || node.offersLog);
  return nodes.every(fits) && (isSingle || canShareLogs(wish)) ? nodes as Announcement[] : undefined;
}

/** Why a node that requests don't use yet (`provisionalRing`) can't join. */
export function findStartObstacle({ topology, wish, said }: Survey): Obstacle | undefined {
  const id = ringId(wish.nodes);
  if (ringId(topology.nodes) === id) return undefined;
  const node = wish.owners.find((node) => said(node)?.ring !== id);
  return node && new Obstacle(node, said(node) === undefined ? "is down" : "has other seeds");
}

/** True if the copies of all keys have to be made equal before logs can start. */
export function needsRepair(survey: Survey): boolean {
  const nodes = findCandidates(survey);
  return nodes !== undefined && survey.mode.phase === Phase.None && !isOneRack(survey.wish.owners) &&
    nodes.every(({ isFresh, level }) => isFresh !== undefined || level === ProtocolLevel.First) &&
    nodes.every(({ membership, status }) => !membership?.movesKeys || status!.hasOwnKeys !== undefined) &&
    planStart(survey) === undefined;
}

/**
 * The node whose keys the others copy when logs start: the only one that had keys before, or if there is none, the one
 * that was there first. Undefined if keys have to be merged, because several nodes may have some of their own, or have
 * different parts of them.
 */
export function findSource({ mode, wish: { owners }, saidLast, startOf }: Survey): Place | undefined {
  const isWhole = new Set(owners.map(({ rack }) => rack)).size === owners.length &&
    owners.every(({ datacenter }) => datacenter === owners[0]!.datacenter);
  const areKnown = owners.every((node) => saidLast(node)?.isFresh !== undefined && startOf(node) !== undefined);
  if (mode.phase !== Phase.None || !isWhole || !areKnown) return undefined;
  if (owners.every((node) => saidLast(node)!.hasMerged)) return undefined;
  const former = owners.filter((node) => !saidLast(node)!.isFresh);
  if (former.length > 0) return former.length === 1 ? former[0] : undefined;
  const isBefore = (a: TopologyNode, b: TopologyNode) =>
    startOf(a) === startOf(b) ? locationOf(a) < locationOf(b) : startOf(a)! < startOf(b)!;
  return owners.reduce((first, other) => isBefore(other, first) ? other : first);
}

/**
 * The ring that requests use before the first mode; none for that of the seeds. It keeps keys away from nodes that are
 * new, so that they stay empty until they have joined. `first`: the nodes that were listed when this one started.
 */
export function provisionalRing(survey: Survey, first: readonly Place[]): readonly RingNode[] {
  const { wish: { owners }, saidLast } = survey;
  if (survey.hasLeaderlessNode || hasOutsider(survey)) return [];
  const hasElder = owners.some((node) => saidLast(node)?.membership?.isElder);
  const ring = owners.filter((node) => {
    const hasKeys = saidLast(node)?.status?.hasOwnKeys;
    return hasKeys === undefined ? includesPlace(first, node) : hasKeys || !hasElder;
  });
  return ring.length < owners.length && isOneRack(ring) ? ringOf(ring) : [];
}

/**
 * Before the first mode, and while no node is known to have had keys: the address of a node that hasn't answered, and
 * that this node or another one lists. Empty nodes can't tell a first start from the loss of their data, so they aren't
 * a quorum without it. `isContacted`: peers have been connected to this node for a while.
 */
export function findAwaited(survey: Survey, isContacted: boolean): string | undefined {
  const { mode, topology: { owners }, saidLast } = survey;
  // A node of 0.1.0 connects to this one, and announces nothing.
  if (mode.number > 0 || survey.hasLeaderlessNode || (isContacted && hasOutsider(survey))) return undefined;
  const hasElder = owners.map(saidLast).some((node) => node !== undefined && node.membership?.isElder !== false);
  if (hasElder) return undefined;
  const heard = new Set(owners.filter(saidLast).map(addressOf));
  return owners.map((node) => survey.said(node)?.membership?.missing).find((node) => node && !heard.has(node));
}
