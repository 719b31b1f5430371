/**
 * The roster records which data holds each place in the ring. An operator can give a member's tokens and address to any
 * process, including one with an empty disk. So a member is identified by the id of its data, and only a decision of
 * the members changes that id (admission.ts).
 *
 * A member id is random. When the data moves to another address, `@` and the time of the move are appended, so that
 * files left at the old address no longer count as the member.
 *
 * Data in memory, or in a server without a node file that has the id, is *volatile*: an ordinary restart may lose it.
 * The next node in its place is a *successor*, which serves at once unless the member is still running. The members
 * then record its id, and refuse the former one.
 *
 * A node's *place* is its position in the ring: its datacenter, rack and tokens, regardless of its address.
 */
import { assert } from "../../lib/assert.ts";
import { memoized } from "../../lib/memoized.ts";
import type { Standing } from "../../contracts/gossip_port.ts";

export interface Roster {
  /** The id of the data at each location, which has the form `datacenter/rack/token,token`. */
  readonly members: readonly { readonly location: string; readonly id: string }[];
  /** The ids of the members that were replaced, the latest one first. */
  readonly replaced: readonly string[];
}

/** What a node announces until it has read its data, and with volatile data, until the cluster version allows an id. */
export const NO_ID = "";

/** The member id for volatile data with the id `id`, in the form `~data@move@address`. */
export function volatileId(id: string, address: string): string {
  return `~${dataOf(id)}@${moveOf(id)}@${address}`;
}
export function isVolatile(id: string): boolean {
  return id.startsWith("~");
}
/** True for the id of volatile data whose node had another address. */
export function wasElsewhere(id: string, address: string): boolean {
  return isVolatile(id) && !id.endsWith(`@${address}`);
}

/** The id of the member that has one of the tokens of this location. */
export function memberAt(roster: Roster | undefined, location: string): string | undefined {
  if (roster === undefined) return undefined;
  const ids = indexOf(roster);
  return ids.get(location) ?? splitByToken(location).map((key) => ids.get(key)).find((id) => id !== undefined);
}
const indexOf = memoized(({ members }: Roster) =>
  new Map(members.flatMap(({ location, id }) => [location, ...splitByToken(location)].map((key) => [key, id])))
);
function splitByToken(location: string): string[] {
  const start = location.lastIndexOf("/") + 1;
  return location.slice(start).split(",").map((token) => location.slice(0, start) + token);
}

/** Classifies a node that claims this location with this id. `id` is undefined for a leaderless node. */
export function standingOf(roster: Roster | undefined, location: string, id: string | undefined): Standing {
  if (roster === undefined || id === undefined) return "unlisted";
  const member = memberAt(roster, location);
  if (member === id) return "member";
  if (roster.replaced.includes(dataOf(id))) return "replaced";
  if (member === undefined) return "unlisted";
  if (dataOf(member) !== dataOf(id)) return isVolatile(member) ? "successor" : "candidate";
  return moveOf(id) >= moveOf(member) ? "member" : "replaced";
}
/** True for a node that may vote and serve as a replica. */
export function isAdmitted(standing: Standing): boolean {
  return standing !== "candidate" && standing !== "replaced";
}

/** The member id of data that has moved to another address. `wall` is the current time in ms. */
export function movedId(id: string, wall: number): string {
  const moved = `${dataOf(id)}@${Math.max(Math.floor(wall), moveOf(id) + 1)}`;
  assert(dataOf(moved) === dataOf(id), "data keeps its identity when it moves");
  return moved;
}
/** The random part of a member id, without the time of the last move. */
export function dataOf(id: string): string {
  return id.split("@")[0]!;
}
function moveOf(id: string): number {
  return Number(id.split("@")[1] ?? 0);
}
