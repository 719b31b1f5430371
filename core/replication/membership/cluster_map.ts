/**
 * The cluster map: what a node stores with its data about the cluster that the data belongs to. A restart begins with
 * it, and not with a guess from the configuration. This file has the record, and the pure functions that decide with it.
 *
 * It is stored as JSON. A later version can add fields; one that changes their meaning raises `format`.
 */
import { array, type GenericSchema, literal, number, object, optional, parse, string } from "valibot";
import { decode, encode } from "../../lib/bytes.ts";
import { isSamePlace, type NodeDescription, type Place, sharesToken } from "../../ring/topology.ts";
import { type Setting, settingSchema } from "../../setting.ts";
import { addressOf } from "../../system/transport.ts";

/** A node as its configuration describes it. */
export interface OwnNode extends Place {
  /** Where other nodes reach it: `host:port`. */
  readonly address: string;
  /** How it maps keys to tokens (`describeHashing`). */
  readonly hashing: string;
}

export interface ClusterMap {
  readonly format: 1;
  /** The random id of the cluster. It has none until it has keys. */
  readonly cluster?: string | undefined;
  /** The node that has stored this map. Its id is random, and lasts as long as its data. */
  readonly node: OwnNode & { readonly id: string };
  /** The nodes that own tokens. Empty if the nodes agree on no ring: replication is leaderless then. */
  readonly members: readonly NodeDescription[];
  /** Former members, the latest last. */
  readonly removed: readonly Place[];
  /** What clients have changed for all nodes: settings, and users in the form of node/user_changes.ts. */
  readonly settings: readonly Setting[];
  readonly users: string;
}

/** Older ones are forgotten. */
const REMOVED_MAX = 1024;

const place = { datacenter: string(), rack: string(), tokens: array(number()) };
const schema: GenericSchema<ClusterMap> = object({
  format: literal(1),
  cluster: optional(string()),
  node: object({ ...place, id: string(), address: string(), hashing: string() }),
  members: array(object({ ...place, name: string(), host: string(), port: number(), worker: optional(number()) })),
  removed: array(object(place)),
  settings: array(settingSchema),
  users: string(),
});

export function writeMap(map: ClusterMap): Uint8Array {
  return encode(JSON.stringify(map));
}
/** Returns undefined if this version can't read the bytes. */
export function readMap(bytes: Uint8Array): ClusterMap | undefined {
  try {
    return parse(schema, JSON.parse(decode(bytes)));
  } catch {
    return undefined;
  }
}

/** The map of a node that knows no cluster yet. */
export function emptyMap(node: ClusterMap["node"]): ClusterMap {
  return { format: 1, node, members: [], removed: [], settings: [], users: "" };
}

/** False for a node that hasn't got its keys yet, or has handed them over. Its data then binds it to nothing. */
export function isMember({ node, members }: ClusterMap): boolean {
  return members.some((member) => sharesToken(member, node));
}

/** The map after the nodes have agreed on another ring. */
export function withMembers(map: ClusterMap, ring: readonly NodeDescription[]): ClusterMap {
  const members = ring.map(({ name, host, port, worker, ...node }) => ({ ...placeOf(node), name, host, port, worker }));
  const isGone = (node: Place) => !members.some((member) => isSamePlace(member, node));
  const removed = [...map.removed, ...map.members].filter(isGone).map(placeOf).slice(-REMOVED_MAX);
  return { ...map, members, removed: members.length === 0 ? [] : removed };
}
export function placeOf({ datacenter, rack, tokens }: Place): Place {
  return { datacenter, rack, tokens };
}

/** Why `own` must not serve the keys that were stored with this map; undefined if it may. */
export function findMisfit({ node, members }: ClusterMap, own: OwnNode): string | undefined {
  // A node can be restarted with further tokens.
  if (!sharesToken(node, own)) return `it belongs to the node ${describePlace(node)}, not to ${describePlace(own)}`;
  const racks = new Set(members.map(({ datacenter, rack }) => `${datacenter}/${rack}`));
  // A node that is alone in its rack has all keys, whatever the hash is.
  if (node.hashing === own.hashing || racks.size === members.length) return undefined;
  return `its keys were assigned to nodes by "${node.hashing}", not by "${own.hashing}"`;
}
function describePlace({ datacenter, rack, tokens }: Place): string {
  return `${datacenter}/${rack} with the ${tokens.length === 1 ? "token" : "tokens"} ${tokens.join(",")}`;
}

/**
 * The seeds of gossip. The map takes precedence over the list: a member is in the ring even if it isn't listed, and a
 * former member is only an address to contact. `restored`: the members at the start; gossip reports all later ones.
 */
export function seedsOf(
  { node, members, removed }: ClusterMap,
  restored: readonly NodeDescription[],
  listed: readonly NodeDescription[],
): readonly NodeDescription[] {
  const isCurrent = (seed: NodeDescription) =>
    members.some((member) => isSamePlace(member, seed) && addressOf(member) === addressOf(seed));
  const known = restored.filter((seed) => !sharesToken(seed, node) && isCurrent(seed));
  const others = listed.filter((seed) => !known.some((member) => addressOf(member) === addressOf(seed)));
  const isOutdated = (seed: Place) => [...removed, ...known].some((other) => isSamePlace(other, seed));
  return [...known, ...others.map((seed) => isOutdated(seed) ? { ...seed, tokens: [] } : seed)];
}

/**
 * True if most members belong to other clusters, so that the data of this node must be the wrong one. A tie goes against
 * a node that is starting, because the others already serve clients.
 */
export function isOutvoted({ members }: ClusterMap, foreign: readonly Place[], isStarting: boolean): boolean {
  const count = members.filter((member) => foreign.some((node) => sharesToken(node, member))).length;
  return count > 0 && (isStarting ? 2 * count >= members.length : 2 * count > members.length);
}
