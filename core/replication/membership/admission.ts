/**
 * Pure functions that compute the next roster, the list of which data id holds each place in the ring. The roster is
 * part of the cluster configuration, so the result takes effect only when the members have agreed on it.
 *
 * A node that starts with a member's tokens but with different data, such as an empty disk, is a *candidate*. It
 * forwards requests, but has no vote and no replica, so it never counts toward a quorum. It replaces the member if no
 * acknowledged write can be lost (loss.ts), or if an operator has accepted the loss. The replication logs keep running:
 * to them, the replica has restarted without its data. The successor of volatile data (roster.ts) is only recorded.
 *
 * A *data id* is a random id that a node stores with its data, so a node that has lost its disk has a new one.
 */
import { assert } from "../../lib/assert.ts";
import type { TopologyNode } from "../../ring/topology.ts";
import { identityOf, locationOf } from "../cluster/locations.ts";
import type { Announcement } from "../cluster/announcement.ts";
import { findLoss, type Loss, type LossView } from "./loss.ts";
import type { RingNode } from "../cluster/cluster_config.ts";
import { dataOf, memberAt, NO_ID, type Roster, standingOf } from "../cluster/roster.ts";

/**
 * How many ids of replaced members the roster remembers. A member whose id has been forgotten still can't return as
 * that member, because the roster has another id for its place.
 */
const REPLACED_MAX = 64;

export interface Candidate {
  /** The place in the ring that the candidate wants to take over. */
  readonly node: TopologyNode;
  readonly id: string;
  readonly loss: Loss | undefined;
  /** Nothing would be lost, or an operator has accepted the loss. */
  readonly isEligible: boolean;
}

/** Lists the candidates. `waiting` has their announcements, and `members` those of the other nodes, by identity. */
export function findCandidates(
  view: LossView,
  waiting: ReadonlyMap<string, Announcement>,
  members: ReadonlyMap<string, Announcement>,
): readonly Candidate[] {
  if (waiting.size === 0) return [];
  const consents = [...waiting.values(), ...members.values()].flatMap(({ admission }) => admission?.consents ?? []);
  return view.topology.voters.flatMap((node) => {
    const { admission, status } = waiting.get(identityOf(node)) ?? {};
    // The candidate must have stored its cluster map first, so that its id survives a restart.
    if (admission === undefined || status!.entered === 0) return [];
    const [{ id }, loss] = [admission, findLoss(view, node)];
    return { node, id, loss, isEligible: loss === undefined || consents.includes(consentTo(node, id)) };
  });
}
/** Encodes an operator's consent to data loss, which is valid for only one candidate in one place. */
export function consentTo(place: RingNode, id: string): string {
  return `${identityOf(place)} ${id}`;
}

interface RosterView extends LossView {
  readonly candidates: readonly Candidate[];
  lastAnnouncementOf(node: TopologyNode): Announcement | undefined;
}

/** Returns the roster for a next configuration with this ring, or the current roster object if nothing changes. */
export function nextRoster(view: RosterView, ring: readonly RingNode[]): Roster | undefined {
  const { config: { roster }, topology, candidates, announcementOf, lastAnnouncementOf } = view;
  // A node with `replication: leaderless` would drop the roster when it relays the configuration.
  const keepsRoster = (node: TopologyNode) =>
    lastAnnouncementOf(node) === undefined ? roster !== undefined : lastAnnouncementOf(node)!.admission !== undefined;
  if (!topology.voters.every(keepsRoster)) return undefined;
  const admitted = candidates.filter(({ isEligible }) => isEligible);
  assert(admitted.every(({ node }) => topology.voters.includes(node)), "a candidate replaces only a member");
  const ids = new Map<string, string | undefined>();
  for (const node of topology.nodes) {
    const { status, admission } = announcementOf(node) ?? {};
    const id = status?.entered && admission?.id !== NO_ID ? admission?.id : undefined;
    ids.set(identityOf(node), id).set(locationOf(node), id);
  }
  const succeeded = topology.voters.map(identityOf)
    .filter((identity) => standingOf(roster, identity, ids.get(identity)) === "successor");
  for (const { node, id } of admitted) ids.set(identityOf(node), id).set(locationOf(node), id);
  const members = ring.map(locationOf).sort()
    .map((location) => ({ location, id: ids.get(location) ?? memberAt(roster, location) ?? NO_ID }))
    .filter(({ id }) => id !== NO_ID);
  const former = roster?.members ?? [];
  const isSame = members.length === former.length &&
    members.every(({ location, id }, i) => location === former[i]!.location && id === former[i]!.id);
  if (isSame) return roster;
  const replaced = [...admitted.map(({ node }) => identityOf(node)), ...succeeded]
    .map((identity) => dataOf(memberAt(roster, identity)!));
  assert(admitted.every(({ node }) => announcementOf(node) === undefined), "a member that is up isn't replaced");
  return { members, replaced: [...replaced, ...roster?.replaced ?? []].slice(0, REPLACED_MAX) };
}
