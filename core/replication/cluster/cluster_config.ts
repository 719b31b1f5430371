/**
 * The cluster configuration: the ring that requests use, and whether its replicas share replication logs.
 * Configurations are numbered, and every node uses the latest one that it has stored or received from a peer.
 *
 *     leaderless <---> agreed <---. the members agree on the next ring (ring_change.ts)
 *                         '-------'
 *
 * Only an agreed configuration is stored and takes precedence over the seeds. bootstrap.ts plans the other transitions.
 */
import { memoized } from "../../lib/memoized.ts";
import { groupsText, type KeyGroups, settled } from "../../contracts/key_groups.ts";
import {
  buildTopology,
  isSamePlace,
  type NodeDescription,
  type Place,
  sharesToken,
  type Topology,
  type TopologyNode,
} from "../../ring/topology.ts";
import { hash48, identityOf, locationOf } from "./locations.ts";
import type { Roster } from "./roster.ts";

export const Phase = {
  /** No replication logs: either each key has a single replica, or replication is leaderless. */
  None: 0,
  /** A step that 0.7 plans between the other two. This release neither prepares for it nor adopts it. */
  Merging: 1,
  /** All replicas of a shard share a replication log. */
  Running: 2,
} as const;
export type Phase = typeof Phase[keyof typeof Phase];

export type RingNode = Omit<NodeDescription, "name" | "worker" | "machinePort" | "claimed">;

export interface ClusterConfig {
  /** The version of the configuration, which grows with each change. 0 before the first configuration. */
  readonly number: number;
  /** The minor version: counts the decisions that kept the ring and its logs, such as aborted changes. */
  readonly attempt: number;
  /**
   * The bootstrap id, which tells apart groups of nodes that formed a cluster independently of each other. It is the
   * time at which the first ring was agreed, with random low bits. 0 without an agreed ring, and in old stored maps.
   */
  readonly origin: number;
  readonly phase: Phase;
  /** The owners of the keys. Empty if replication is leaderless. */
  readonly ring: readonly RingNode[];
  /** The ring to which keys are moving. Its new owners are learners. */
  readonly next?: readonly RingNode[] | undefined;
  /**
   * The nodes of `ring` that are left out of all shards while keys move. These are nodes that are being removed
   * while they are down, and the nodes of a datacenter that has lost a shard and is resynced from another datacenter.
   */
  readonly excluded?: readonly RingNode[] | undefined;
  /** The ids of the logs that continue from the previous configuration, because their shards haven't changed. */
  readonly kept?: readonly number[] | undefined;
  /**
   * The name of the datacenter whose nodes the next ring change affects, if it affects only one. The other datacenters
   * then lead the change and hold the majority, so they can finish or abort it if that datacenter becomes unreachable.
   */
  readonly changing?: string | undefined;
  /** The drained datacenters, sorted. Their members abstain, so that the others can decide while they are off. */
  readonly resting?: readonly string[] | undefined;
  /** True if the logs that begin in this configuration record their inherited keys (`inheritanceOf`). */
  readonly marksInheritance?: true | undefined;
  /** The `keep-together` and automatic groups, if there are any. While a group moves, `next` equals `ring`. */
  readonly groups?: KeyGroups | undefined;
  /**
   * Records which data belongs to each member, so that a node with an empty disk isn't mistaken for the member whose
   * tokens it has (roster.ts). Undefined while no member has an id, or a member is leaderless.
   */
  readonly roster?: Roster | undefined;
}

export const NO_CONFIG: ClusterConfig = { number: 0, attempt: 0, origin: 0, phase: Phase.None, ring: [] };

/** True if the members have agreed on this ring, so that it is stored and takes precedence over the seeds. */
export function isAgreed({ number, phase, ring }: ClusterConfig): boolean {
  return number > 0 && ring.length > 0 && phase !== Phase.Merging;
}
/** Orders two configurations of one cluster: positive if `a` is newer, and 0 if they are the same. */
export function compareConfigs(a: ClusterConfig, b: ClusterConfig): number {
  return a.number - b.number || a.attempt - b.attempt;
}
/** False if the configurations come from two groups of nodes that bootstrapped separately. */
export function haveSameOrigin(a: ClusterConfig, b: ClusterConfig): boolean {
  return a.origin === b.origin || a.origin === 0 || b.origin === 0;
}

/** A node's configuration and cluster id. */
type Claim = { readonly config: ClusterConfig; readonly cluster?: string | undefined };
/** The peer's configuration that this node must adopt; undefined if its own is the latest. */
export function findLater(own: Claim, others: readonly Claim[]): ClusterConfig | undefined {
  const isLater = (a: Claim, b: Claim) => {
    if (haveSameOrigin(a.config, b.config) || (a.cluster && b.cluster)) return compareConfigs(a.config, b.config) > 0;
    // The two nodes formed clusters independently, so their configuration numbers can't be compared. A cluster is given
    // an id at the latest when it stores keys. If only one side has an id, its configuration wins, because the other
    // side has no keys to lose. If neither has one, the cluster that was formed first wins.
    return a.cluster || b.cluster ? !!a.cluster : a.config.origin < b.config.origin;
  };
  const latest = others.reduce((best, other) => isLater(other, best) ? other : best, own);
  return latest === own ? undefined : latest.config;
}

/** The successor of `last` in which requests use this ring and no keys move. */
export function nextConfigWith(last: ClusterConfig, ring: readonly RingNode[]): ClusterConfig {
  const phase = isOneRack(ring) ? Phase.None : Phase.Running;
  const groups = settled(last.groups, false);
  const { number, origin, resting } = last;
  return { number: number + 1, attempt: 0, origin, phase, ring, ...groups && { groups }, ...resting && { resting } };
}

/** True if `next` completes a move of keys, so that the learners of `config` become voters. */
export function promotesLearners(config: ClusterConfig, next: ClusterConfig): boolean {
  const movesGroups = (config.groups?.moving ?? config.groups?.nextAutomatic) !== undefined;
  return config.next !== undefined && next.next === undefined && ringId(config.next) === ringId(next.ring) &&
    (!movesGroups || groupsText(settled(config.groups, true)) === groupsText(next.groups));
}

/** The only datacenter whose nodes differ between the configurations, provided that another one has members. */
export function findChanging(config: ClusterConfig, next: ClusterConfig): string | undefined {
  const rings = [config.ring, config.next, next.ring, next.next].filter((ring) => ring !== undefined);
  const differing = rings.flat().filter((node) => !rings.every((ring) => includesPlace(ring, node)));
  const [name, ...others] = new Set(differing.map(({ datacenter }) => datacenter));
  return others.length === 0 && config.ring.some(({ datacenter }) => datacenter !== name) ? name : undefined;
}

/**
 * A hash of the ring, by which nodes check that they know the same ring. It covers the datacenter, rack and tokens of
 * each owner, but not its address. So a node that restarts with a new IP address doesn't change the id.
 */
export const ringId: (nodes: readonly Place[]) => number = memoized((nodes: readonly Place[]) =>
  hash48(nodes.filter(({ tokens }) => tokens.length > 0).map(locationOf).sort().join(";"))
);
/** Identifies the change to this configuration. It is stored and sent, so it must not change. */
export function changeId({ number, phase, ring, next, excluded, groups }: ClusterConfig): number {
  const rings = [ring, next, excluded].flatMap((nodes) => nodes === undefined ? [] : ringId(nodes));
  return hash48([number, phase, ...rings].join(" ") + groupsText(groups));
}

export function isOneRack(ring: readonly Place[]): boolean {
  return ring.every(({ datacenter, rack }) => datacenter === ring[0]!.datacenter && rack === ring[0]!.rack);
}
/** True if each rack has one node, so that all keys have the same owners. */
export const isOneRange: (ring: readonly Place[]) => boolean = memoized((ring: readonly Place[]) =>
  new Set(ring.map(({ datacenter, rack }) => `${datacenter}/${rack}`)).size === ring.length
);
export function includesPlace(nodes: readonly Place[] | undefined, place: Place): boolean {
  return nodes !== undefined && byIdentity(nodes).has(identityOf(place));
}
/** Indexes nodes by identity. If two have the same identity, the later one wins. */
const byIdentity = memoized((nodes: readonly Place[]) => new Map(nodes.map((node) => [identityOf(node), node])));
function findPlace<T extends Place>(nodes: readonly T[], place: Place): T | undefined {
  return byIdentity(nodes).get(identityOf(place)) as T | undefined;
}
/** Reduces the nodes to the fields that a configuration stores. */
export const ringOf: (nodes: readonly NodeDescription[]) => readonly RingNode[] = memoized((
  nodes: readonly NodeDescription[],
) => nodes.map(({ host, port, rack, datacenter, tokens }) => ({ host, port, rack, datacenter, tokens })));

/** Updates the addresses in a configuration from `nodes`. If a place is listed twice, the later address wins. */
export function withAddresses(config: ClusterConfig, nodes: readonly (RingNode & Place)[]): ClusterConfig {
  const moved = (node: RingNode) => {
    const { host, port } = findPlace(nodes, node) ?? node;
    return host === node.host && port === node.port ? node : { ...node, host, port };
  };
  const update = (ring: readonly RingNode[]) => ring.every((node) => moved(node) === node) ? ring : ring.map(moved);
  const [ring, next] = [update(config.ring), config.next && update(config.next)];
  return ring === config.ring && next === config.next ? config : { ...config, ring, next };
}

/**
 * Builds the topology of a configuration from this node's point of view. Joining nodes are included without tokens, and
 * so is this node if it isn't in the ring. `desired` is the ring of the seeds, and `self` is this node with the tokens
 * from its options. `former` tells the machines of leaving workers, which the seeds no longer describe.
 */
export function topologyOf(
  { phase, ring, next, excluded, groups }: Pick<ClusterConfig, "phase" | "ring" | "next" | "excluded" | "groups">,
  desired: Topology,
  self: NodeDescription,
  former: readonly NodeDescription[] = [],
): Topology {
  const unlisted = (node: RingNode): NodeDescription => {
    const { worker, machinePort } = findPlace(former, node) ?? {};
    return { ...node, name: node.host, ...machinePort !== undefined && { worker, machinePort } };
  };
  const coming = next ?? (phase === Phase.None ? desired.owners : []);
  const arriving = coming.filter((node) => !includesPlace(ring, node));
  const owners = ring.map((node) => {
    const restarted = arriving.find((other) => sharesToken(node, other));
    return restarted === undefined ? node : { ...restarted, tokens: node.tokens, claimed: restarted.tokens };
  });
  const joining = [...arriving, self].map((node: RingNode & Place) => ({
    ...node,
    tokens: [],
    claimed: node.claimed ?? node.tokens,
  }));
  // Prefer the addresses from this node's own options and seeds to those that are stored in the configuration.
  const nodes = [...owners, ...joining].map((node: RingNode & Place) => {
    const { tokens, claimed } = node;
    const described = isSamePlace(self, node) ? self : findPlace(desired.nodes, node) ?? unlisted(node);
    return { ...described, tokens, claimed };
  });
  return buildTopology(
    desired.version,
    nodes.find((node) => isSamePlace(node, self))!,
    nodes,
    { next, excluded },
    groups,
  );
}

/** The ring without the nodes that are leaving; unchanged if all owners are leaving. */
export function withoutLeaving(listed: Topology, isLeaving: (node: TopologyNode) => boolean): Topology {
  const staying = listed.nodes.filter((node) => !isLeaving(node));
  if (staying.length === listed.nodes.length || staying.every(({ tokens }) => tokens.length === 0)) return listed;
  const { version, local } = listed;
  return buildTopology(version, isLeaving(local) ? { ...local, tokens: [], claimed: local.tokens } : local, staying);
}
