/**
 * The nodes of the cluster: datacenters, their racks, and each rack's ring. Immutable: a change makes a new topology
 * with the next version, and requests finish with the one that they began with.
 *
 * Nodes have indexes from 0, which is this node. Racks are ordered by nearness, as this node sees it: its own rack,
 * then the other racks of its datacenter, then other datacenters. The racks of a datacenter form a circle, sorted by
 * name:
 *
 *     this node's rack      order in its datacenter     preferred rack of a datacenter with racks x and y
 *     r1                    r1 r2 r3                    x
 *     r2                    r2 r3 r1                    y
 *     r3                    r3 r1 r2                    x
 *
 * So a lost rack isn't replaced by the same one everywhere. The preferred rack gets the writes for its datacenter, and
 * forwards them. It is the one that C Dynomite selects.
 */
import { automaticText } from "../contracts/automatic_groups.ts";
import {
  allGroups,
  automaticOf,
  groupsText,
  type KeyGroups,
  MOVING,
  settled,
  tokenIn,
} from "../contracts/key_groups.ts";
import { type Move, type ReplicaSet, ReplicaSetTable } from "./replica_set.ts";
import { Ring } from "./ring.ts";

/** A node as the configuration, a seeds provider or gossip describes it. */
export interface NodeDescription {
  /** The node's name in statistics. */
  readonly name: string;
  /** The host of the node's peer port. */
  readonly host: string;
  /** The node's peer port. */
  readonly port: number;
  /** The name of the node's rack. */
  readonly rack: string;
  /** The name of the node's datacenter. */
  readonly datacenter: string;
  /** The node's tokens, from 0 to 2^32 - 1. */
  readonly tokens: readonly number[];
  /** The node's configured tokens, while it owns different tokens or none: it is joining, or has left. */
  readonly claimed?: readonly number[] | undefined;
  /** The worker number, from 1; undefined if the machine has only one worker. */
  readonly worker?: number | undefined;
  /** The peer port of the first worker, if the ports of the workers aren't consecutive. */
  readonly machinePort?: number | undefined;
}

/** What identifies a node, whatever its address. */
export type Place = Pick<NodeDescription, "datacenter" | "rack" | "tokens" | "claimed">;

export interface TopologyNode extends NodeDescription {
  readonly index: number;
}

export interface Rack {
  readonly name: string;
  readonly datacenter: string;
  readonly ring: Ring;
  readonly nodes: readonly TopologyNode[];
}

export interface Datacenter {
  readonly name: string;
  /** The racks, sorted by name. */
  readonly racks: readonly Rack[];
}

export class Topology {
  readonly version: number;
  readonly nodes: readonly TopologyNode[];
  readonly local: TopologyNode;
  /** The local datacenter first, the others by name. */
  readonly datacenters: readonly Datacenter[];
  /** Racks of the local datacenter, nearest first. */
  readonly localRacks: readonly Rack[];
  /** Racks of each other datacenter, the preferred one first. */
  readonly remoteRacks: readonly (readonly Rack[])[];
  readonly replicaSets: ReplicaSetTable;
  /** The nodes that own tokens. */
  readonly owners: readonly TopologyNode[];
  /** The nodes that own tokens, without those whose replicas no longer count. */
  readonly voters: readonly TopologyNode[];
  readonly #move: Move | undefined;
  /** The datacenters of the voters, sorted. */
  readonly #serving: readonly string[];

  constructor(
    version: number,
    nodes: readonly TopologyNode[],
    datacenters: readonly Datacenter[],
    move?: Move,
    readonly groups?: KeyGroups,
  ) {
    this.version = version;
    this.nodes = nodes;
    this.#move = move;
    this.owners = nodes.filter(({ tokens }) => tokens.length > 0);
    this.voters = this.owners.filter(({ index }) => !move?.excluded.includes(index));
    this.#serving = [...new Set(this.voters.map(({ datacenter }) => datacenter))].sort();
    this.local = nodes[0]!;
    this.datacenters = datacenters;
    const [here, ...others] = datacenters;
    const own = here!.racks.findIndex(({ name }) => name === this.local.rack);
    this.localRacks = startingAt(here!.racks, own);
    this.remoteRacks = others.map(({ racks }) => startingAt(racks, own % racks.length));
    this.replicaSets = new ReplicaSetTable(this.localRacks, this.remoteRacks, move, groups);
  }

  /**
   * Returns the datacenter whose replication logs the nodes of `datacenter` use: that datacenter itself, or the first
   * one while it has no replicas of its own.
   */
  servedBy(datacenter: string): string {
    return this.#serving.includes(datacenter) ? datacenter : this.#serving[0] ?? datacenter;
  }
  /** Returns the same ring with this version. */
  withVersion(version: number): Topology {
    return version === this.version
      ? this
      : new Topology(version, this.nodes, this.datacenters, this.#move, this.groups);
  }
  /** Returns the owners of keys with this token. */
  replicaSetOf(token: number): ReplicaSet {
    return this.replicaSets.at(token);
  }
}

/**
 * Builds a topology. `seeds` can contain this node, and duplicates: nodes with the same datacenter, rack and tokens are
 * one node. `move.next`: the nodes of the ring to which keys move. `move.excluded`: owners whose replicas don't count
 * meanwhile. Each of these is `self` or one of `seeds`.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * const node = (host: string, rack: string): NodeDescription => ({
 *   name: host,
 *   host,
 *   port: 8101,
 *   rack,
 *   datacenter: "dc1",
 *   tokens: [0],
 * });
 * const topology = buildTopology(1, node("10.0.0.1", "rack1"), [node("10.0.0.2", "rack2")]);
 * assertEquals(topology.localRacks.map(({ name }) => name), ["rack1", "rack2"]);
 * assertEquals(topology.nodes.map(({ host }) => host), ["10.0.0.1", "10.0.0.2"]);
 * ```
 */
export function buildTopology(
  version: number,
  self: NodeDescription,
  seeds: readonly NodeDescription[],
  move: { readonly next?: readonly Place[] | undefined; readonly excluded?: readonly Place[] | undefined } = {},
  groups?: KeyGroups,
): Topology {
  const keyOf = ({ datacenter, rack, tokens, claimed = tokens }: Place) =>
    JSON.stringify([datacenter, rack, claimed.toSorted((a, b) => a - b)]);
  const byPlace = new Map<string, TopologyNode>();
  for (const node of [self, ...seeds]) {
    if (!byPlace.has(keyOf(node))) byPlace.set(keyOf(node), { ...node, index: byPlace.size });
  }
  const nodes = [...byPlace.values()];
  const names = [...new Set(nodes.map((node) => node.datacenter))].sort();
  names.splice(names.indexOf(self.datacenter), 1);
  const datacenters = [self.datacenter, ...names].map((name) => {
    const members = nodes.filter((node) => node.datacenter === name);
    const racks = [...new Set(members.map((node) => node.rack))].sort();
    return { name, racks: racks.map((rack) => buildRack(name, rack, members.filter((node) => node.rack === rack))) };
  });
  if (move.next === undefined) return new Topology(version, nodes, datacenters, undefined, groups);
  const excluded = nodes.filter((node) => move.excluded?.some((other) => sharesToken(node, other)));
  const owners = move.next.map((place) => ({
    ...byPlace.get(keyOf(place))!,
    tokens: place.tokens,
  }));
  const nextRacks = [...Map.groupBy(owners, ({ datacenter, rack }) => `${datacenter}/${rack}`).values()]
    .map((members) => buildRack(members[0]!.datacenter, members[0]!.rack, members));
  const indexes = excluded.map(({ index }) => index);
  return new Topology(version, nodes, datacenters, { racks: nextRacks, excluded: indexes }, groups);
}

/** The replica sets of the same keys in two topologies. Every key has one of these pairs. */
export function pairReplicaSets(a: Topology, b: Topology): (readonly [ReplicaSet, ReplicaSet])[] {
  if (a.groups?.nextAutomatic !== undefined) return pairRegrouped(a, b);
  if (b.groups?.nextAutomatic !== undefined) return pairRegrouped(b, a).map(([ofB, ofA]) => [ofA, ofB]);
  if (automaticText(automaticOf(a.groups)) !== automaticText(automaticOf(b.groups))) return allPairs(a, b);
  const groups = [...allGroups(a.groups), ...allGroups(b.groups)];
  return [...a.replicaSets.ends, ...b.replicaSets.ends]
    .flatMap((end) => [[end, end], ...groups.map((group) => [a, b].map(({ groups }) => tokenIn(groups, group, end)))])
    .map(([ofA, ofB]) => [a.replicaSetOf(ofA!), b.replicaSetOf(ofB!)]);
}

/** Like `pairReplicaSets`, if the automatic groups are changing in the topology `moving`. */
function pairRegrouped(moving: Topology, other: Topology): (readonly [ReplicaSet, ReplicaSet])[] {
  const isDone = [false, true].find((isDone) =>
    groupsText(settled(moving.groups, isDone)) === groupsText(other.groups)
  );
  if (isDone === undefined) return allPairs(moving, other);
  const all = [...moving.replicaSets.ends, ...other.replicaSets.ends];
  const ends = [
    ...new Map(all.map((end) => [`${moving.replicaSetOf(end).id} ${other.replicaSetOf(end).id}`, end])).values(),
  ];
  return ends.flatMap((from) =>
    ends.flatMap((to) => {
      const set = moving.replicaSetOf((moving.replicaSetOf(to).id + 1) * MOVING + from);
      const hasKeys = from === to || set.learners !== undefined;
      return hasKeys ? [[set, other.replicaSetOf(isDone ? to : from)] as const] : [];
    })
  );
}
/** Any key may have any token in the other topology: one of them has a single range, or a node has missed a move. */
function allPairs(a: Topology, b: Topology): (readonly [ReplicaSet, ReplicaSet])[] {
  return a.replicaSets.replicaSets.flatMap((ofA) => b.replicaSets.replicaSets.map((ofB) => [ofA, ofB] as const));
}

/** The circle of racks, from this index on. */
function startingAt(racks: readonly Rack[], index: number): readonly Rack[] {
  return [...racks.slice(index), ...racks.slice(0, index)];
}

function buildRack(datacenter: string, name: string, nodes: readonly TopologyNode[]): Rack {
  const entries = nodes.flatMap((node) => node.tokens.map((token) => ({ token, node: node.index })));
  return { name, datacenter, nodes, ring: new Ring(entries) };
}

/** Returns whether the node is only an address to connect to. It isn't in the ring until gossip reports its tokens. */
export function isContact({ tokens }: NodeDescription): boolean {
  return tokens.length === 0;
}

/** Returns whether both are the same node, whatever their addresses: datacenter, rack and tokens are equal. */
export function isSamePlace(a: Place, b: Place): boolean {
  if (a.datacenter !== b.datacenter || a.rack !== b.rack) return false;
  const [ofA, ofB] = [a.claimed ?? a.tokens, b.claimed ?? b.tokens];
  return ofA.length === ofB.length && ofA.every((token) => ofB.includes(token));
}

/**
 * Returns whether both have a token of the same rack: they are the same node, perhaps restarted with additional tokens.
 */
export function sharesToken(a: Place, b: Place): boolean {
  return a.datacenter === b.datacenter && a.rack === b.rack && a.tokens.some((token) => b.tokens.includes(token));
}
