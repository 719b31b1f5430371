/**
 * The cluster map: the record that a node stores with its data about the cluster that the data belongs to, like
 * `nodes.conf` in Redis Cluster. After a restart, it takes precedence over the seeds. This file has the record's format
 * and the pure functions on it.
 *
 * The map is stored as JSON. A newer version may add fields; one that changes the meaning of a field raises `format`.
 */
import {
  array,
  boolean,
  type GenericSchema,
  type InferOutput,
  literal,
  number,
  object,
  optional,
  parse,
  picklist,
  pipe,
  string,
  transform,
  union,
} from "valibot";
import { automaticGroupsSchema, type LearnedGroups, learnedGroupsSchema } from "../../contracts/automatic_groups.ts";
import { type StoredState, storedStateSchema } from "../../contracts/cluster_state.ts";
import { BASE_VERSION } from "../../contracts/cluster_version.ts";
import { usesAutomatic } from "../../contracts/key_groups.ts";
import { decode, encode } from "../../lib/bytes.ts";
import { isSamePlace, type NodeDescription, type Place, sharesToken } from "../../ring/topology.ts";
import { type Setting, settingsSchema } from "../../contracts/setting.ts";
import { addressOf } from "../../system/transport.ts";
import type { LogEnd } from "./announcement.ts";
import type { Vote } from "./ballots.ts";
import { type ClusterConfig, includesPlace, Phase, withAddresses } from "./cluster_config.ts";
import type { VersionVote } from "./upgrade.ts";

/** This node, as its options describe it. */
export interface OwnNode extends Place {
  /** Where other nodes reach it: `host:port`. */
  readonly address: string;
  /** How the node maps keys to tokens, as `describeHashing` formats it. */
  readonly hashing: string;
  /** The places of the machine's workers, if those workers are the whole cluster. */
  readonly loneWorkers?: string | undefined;
  /**
   * True if the node was started with the option `host`. Its place and the cluster's secret are then stored in a
   * `*.cluster` file beside its data.
   */
  readonly hasHost?: boolean | undefined;
  /** True if the node has exactly 16 databases. A lost `*.cluster` file is rebuilt with that number. */
  readonly hasDatabase15?: boolean | undefined;
}

/** The agreed cluster configuration, and this node's vote and frozen logs for the decision on the next one. */
export interface Agreement {
  readonly config: ClusterConfig;
  readonly vote: Vote<ClusterConfig>;
  readonly frozen?: { readonly ballot: number; readonly change: number; readonly logs: readonly LogEnd[] } | undefined;
  /** The datastore may have keys that belong to other nodes now. */
  readonly hasOrphanedKeys: boolean;
  /** All members have moved the keys that scripts wrote on non-owners to their owners (keyspace.ts). */
  readonly hasOneKeyspace?: boolean | undefined;
  /** This node's vote on the cluster version. Maps from before 0.6 have none. */
  readonly version?: VersionVote | undefined;
}

export interface ClusterMap {
  /** See `formatOf`. */
  readonly format: 1 | 2 | 3 | 4;
  /** The random id of the cluster. Without `host`, a cluster has no id until it has keys. */
  readonly cluster?: string | undefined;
  /** The node that has stored this map. */
  readonly node: OwnNode & {
    /** The random id of the data, which lasts as long as the data. */
    readonly id: string;
    /** The node's id in the roster, which differs from `id` once the data has moved to another address. */
    readonly memberId?: string | undefined;
  };
  /** The nodes that own tokens. Empty if the nodes agree on no ring: replication is leaderless then. */
  readonly members: readonly NodeDescription[];
  readonly agreement?: Agreement | undefined;
  /** The settings that clients have changed cluster-wide. `users` has their ACL changes (node/settings/user_changes.ts). */
  readonly settings: readonly Setting[];
  readonly users: string;
  /** The cluster's state, if the node has no node file for it. */
  readonly state?: StoredState | undefined;
  readonly learned?: LearnedGroups | undefined;
}

const place = { datacenter: string(), rack: string(), tokens: array(number()) };
const worker = { worker: optional(number()), machinePort: optional(number()) };
const ring = array(object({ ...place, host: string(), port: number() }));
const group = object({ name: union([string(), number()]), token: number() });
const config = object({
  number: number(),
  attempt: number(),
  origin: number(),
  phase: picklist(Object.values(Phase)),
  ring,
  next: optional(ring),
  excluded: optional(ring),
  kept: optional(array(number())),
  changing: optional(string()),
  resting: optional(array(string())),
  marksInheritance: optional(literal(true)),
  groups: optional(object({
    together: array(group),
    moving: optional(group),
    automatic: optional(automaticGroupsSchema),
    nextAutomatic: optional(automaticGroupsSchema),
  })),
  roster: optional(object({ members: array(object({ location: string(), id: string() })), replaced: array(string()) })),
});
const logEnd = object({ id: number(), datacenter: number(), epoch: number(), end: number() });
const storedAgreement = object({
  mode: config,
  vote: object({
    promised: number(),
    accepted: optional(object({ ballot: number(), value: config })),
    isSure: boolean(),
  }),
  frozen: optional(object({ ballot: number(), change: number(), logs: array(logEnd) })),
  hasStrays: boolean(),
  hasOneKeyspace: optional(boolean()),
  version: optional(object({ accepted: number(), agreed: number() })),
});
/** An `Agreement` in JSON, where three fields have other names. Other versions read them, so they must not change. */
type StoredAgreement = InferOutput<typeof storedAgreement>;

function fromStored({ mode, vote: { isSure, ...vote }, frozen, hasStrays, ...rest }: StoredAgreement): Agreement {
  return { config: mode, vote: { ...vote, isDurable: isSure }, frozen, hasOrphanedKeys: hasStrays, ...rest };
}
function toStored({ config, vote: { isDurable, ...vote }, frozen, hasOrphanedKeys, ...rest }: Agreement) {
  return { mode: config, vote: { ...vote, isSure: isDurable }, frozen, hasStrays: hasOrphanedKeys, ...rest };
}

const schema: GenericSchema<unknown, ClusterMap> = object({
  format: picklist([1, 2, 3, 4]),
  cluster: optional(string()),
  node: object({
    ...place,
    id: string(),
    memberId: optional(string()),
    address: string(),
    hashing: string(),
    loneWorkers: optional(string()),
    hasHost: optional(boolean()),
    hasDatabase15: optional(boolean()),
  }),
  members: array(object({ ...place, name: string(), host: string(), port: number(), ...worker })),
  agreement: optional(pipe(storedAgreement, transform(fromStored))),
  settings: settingsSchema,
  users: string(),
  state: optional(storedStateSchema),
  learned: optional(learnedGroupsSchema),
});

/** Why a node with rules for homes doesn't start with `replication: leaderless`. */
export const LEADERLESS_HOMES = "keys have a home, which needs replication: ordered; see dynomite home --undo";

/**
 * The format that makes a release refuse a map which it would misread: 2 with `keep-together` groups, 3 with automatic
 * ones, and 4 with a cluster version, which decides from then on.
 */
export function formatOf(agreement: Agreement | undefined): ClusterMap["format"] {
  if ((agreement?.version?.accepted ?? BASE_VERSION) > BASE_VERSION) return 4;
  return agreement?.config.groups === undefined ? 1 : usesAutomatic(agreement.config.groups) ? 3 : 2;
}

export function writeMap(map: ClusterMap): Uint8Array {
  return encode(JSON.stringify({ ...map, agreement: map.agreement && toStored(map.agreement) }));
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
  return { format: 1, node, members: [], settings: [], users: "" };
}

/** False if the node hasn't received keys yet, or has handed them over. Its data then ties it to no cluster. */
export function isMember({ node, members, agreement }: ClusterMap): boolean {
  return members.some((member) => sharesToken(member, node)) || agreement?.hasOrphanedKeys === true ||
    includesPlace(agreement?.config.next, node);
}

/** True for the data of a member with `host`, which must not be used without its cluster. */
export function needsClusterFile(map: ClusterMap): boolean {
  return map.node.hasHost === true && map.members.length > 1 && isMember(map);
}

/** True if the node has left the ring cleanly, but hasn't yet deleted the keys that it handed over. */
export function hasHandedOver({ agreement, ...map }: ClusterMap): boolean {
  return agreement?.hasOrphanedKeys === true &&
    !isMember({ ...map, agreement: { ...agreement, hasOrphanedKeys: false } });
}

/** The part of the stored map that a node restores at startup. */
export type Restored = Pick<ClusterMap, "members" | "agreement">;

/**
 * Returns what a node at `address` restores. If the map was stored at a different address, the peers' addresses are
 * dropped: the data may be a clone, which must not contact the original's cluster.
 */
export function restoredAt(address: string, { node, members, agreement }: ClusterMap): Restored {
  if (node.address === address) return { members, agreement };
  if (agreement === undefined) return { members: [] };
  const { config } = agreement;
  const unknown = [...config.ring, ...config.next ?? []].map((other, i) => ({
    ...other,
    host: `unknown-${i + 1}.invalid`,
  }));
  return { members: [], agreement: { ...agreement, config: withAddresses(config, unknown) } };
}

/** The map after the nodes have agreed on another ring. */
export function withMembers(map: ClusterMap, ring: readonly NodeDescription[]): ClusterMap {
  const members = ring.map(({ name, host, port, worker, machinePort, ...node }) => ({
    ...placeOf(node),
    name,
    host,
    port,
    worker,
    machinePort,
  }));
  return { ...map, members };
}
export function placeOf({ datacenter, rack, tokens }: Place): Place {
  return { datacenter, rack, tokens };
}

/**
 * True if the map belongs to a cluster that consisted only of one machine's workers, and those workers or the hash
 * settings have changed since. The map no longer applies, and the workers form a new cluster.
 */
export function isObsolete({ node }: ClusterMap, own: OwnNode): boolean {
  return node.loneWorkers !== undefined && (node.loneWorkers !== own.loneWorkers || node.hashing !== own.hashing);
}
/** Why the keys of an obsolete map can't be used without it; undefined if they can. */
export function findDependence({ agreement }: ClusterMap): string | undefined {
  const before = "Start the machine with its former workers and options";
  if (agreement?.config.groups) return `keys are kept together. ${before}, and use dynomite keep-together --undo`;
  if (agreement?.config.phase !== Phase.Running && !agreement?.hasOrphanedKeys) return undefined;
  return `transactions over several workers may be unfinished. ${before}, and stop it after ten seconds without clients`;
}

/** Why `own` must not serve the keys that were stored with this map; undefined if it may. */
export function findMismatch({ node, members }: ClusterMap, own: OwnNode): string | undefined {
  // A node may be restarted with additional tokens.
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
 * Returns the seeds for gossip. The map takes precedence over the `listed` seeds: a member is in the ring even if it
 * isn't listed, and a listed non-member is only an address to contact until it has `answered`. `restored` has the
 * members at startup; gossip reports those that join later.
 */
export function seedsOf(
  { node, members, agreement }: ClusterMap,
  restored: readonly NodeDescription[],
  listed: readonly NodeDescription[],
  answered: ReadonlySet<string>,
): readonly NodeDescription[] {
  const isCurrent = (seed: NodeDescription) =>
    members.some((member) => isSamePlace(member, seed) && addressOf(member) === addressOf(seed));
  const known = restored.filter((seed) => !sharesToken(seed, node) && isCurrent(seed));
  const others = listed.filter((seed) => !known.some((member) => addressOf(member) === addressOf(seed)));
  const { ring = members, next } = agreement?.config ?? {};
  const isInRing = (seed: Place) => ring.length === 0 || includesPlace(ring, seed) || includesPlace(next, seed);
  const isWanted = (seed: NodeDescription) =>
    isInRing(seed) || sharesToken(seed, node) || answered.has(addressOf(seed));
  const isOutdated = (seed: NodeDescription) => !isWanted(seed) || includesPlace(known, seed);
  return [...known, ...others.map((seed) => isOutdated(seed) ? { ...seed, tokens: [] } : seed)];
}

/**
 * True if most members belong to other clusters, so this node must have the wrong data. A starting node loses a tie,
 * because the others already serve clients.
 */
export function isOutvoted({ members }: ClusterMap, foreign: readonly Place[], isStarting: boolean): boolean {
  const count = members.filter((member) => foreign.some((node) => sharesToken(node, member))).length;
  return count > 0 && (isStarting ? 2 * count >= members.length : 2 * count > members.length);
}
