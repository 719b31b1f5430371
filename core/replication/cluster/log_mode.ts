/**
 * How all nodes of a cluster change together to logs, to another ring, or back to writes without logs. They learn the
 * reason at different times, but a key must never have two logs, and no write may bypass its log:
 *
 *     a node sees that all others know the ring, and that another mode fits it
 *       -> its clients pause, and their requests in flight finish; then it says that it is ready
 *       -> all nodes that are up are ready: each of them changes, and its clients go on
 *
 * Each change has a number. A node that was away follows the others: the highest number counts.
 */
import { added, choice, type Codec, flag, integer, list, struct, text } from "../../lib/binary_codec.ts";
import { buildTopology, isSamePlace, type NodeDescription, type Place, type Topology } from "../../ring/topology.ts";
import { hash48, locationOf } from "./locations.ts";

export const Phase = {
  /** Every replica gets each write. */
  None: 0,
  /** Only the preferred replica of each key gets its writes, and the keys that it lacks (key_merge.ts). */
  Merging: 1,
  /** All replicas share the log. */
  Running: 2,
} as const;
export type Phase = typeof Phase[keyof typeof Phase];

type RingNode = Omit<NodeDescription, "name" | "worker">;

export interface Mode {
  /** Counts the changes. 0: there never was a log. */
  readonly number: number;
  readonly phase: Phase;
  /** The ring that the logs use. Nodes that know another one use it, too. Empty without logs. */
  readonly ring: readonly RingNode[];
}

/** What each node tells all others, on each new connection and when it changes. */
export interface Announcement {
  /** It is configured to use logs. */
  readonly offersLog: boolean;
  /** The preferred replicas have all keys that it has. */
  readonly hasMerged: boolean;
  /** It has made the copies of all keys equal, so that logs can start. */
  readonly hasRepaired: boolean;
  /** It sees a node that takes no part in logs, such as one of C Dynomite. */
  readonly hasOutsider: boolean;
  /** A hash over the ring that it knows. */
  readonly ring: number;
  readonly mode: Mode;
  /** `changeId` of what it is ready for; 0 for nothing. */
  readonly ready: number;
  /**
   * It had no keys when it started, and all replicas have got the writes that it has got since. Undefined until that is
   * known, and in earlier versions.
   */
  readonly isFresh: boolean | undefined;
}

export const announcement: Codec<Announcement> = struct<Announcement>({
  offersLog: flag,
  hasMerged: flag,
  hasRepaired: flag,
  hasOutsider: flag,
  ring: integer,
  mode: struct<Mode>({
    number: integer,
    phase: choice<Phase>(Phase.Running),
    ring: list(struct<RingNode>({ host: text, port: integer, rack: text, datacenter: text, tokens: list(integer) })),
  }),
  ready: integer,
  isFresh: added(flag),
});

/**
 * An id that is equal on all nodes that know the same ring. Addresses don't count: a node that has moved keeps its
 * place.
 */
export function ringId(nodes: readonly Place[]): number {
  return hash48(nodes.filter(({ tokens }) => tokens.length > 0).map(locationOf).sort().join(";"));
}
/** The id of the change to this mode. */
export function changeId({ number, phase, ring }: Mode): number {
  return hash48(`${number} ${phase} ${ringId(ring)}`);
}

/**
 * The phase that fits the cluster. `nodes`: what each node of the ring said last; undefined for nothing. `hasSource`: one
 * node has all keys, and the others can copy them.
 */
export function fittingPhase(
  current: Phase,
  nodes: readonly (Announcement | undefined)[],
  hasSource: boolean,
): Phase {
  // Logs end when the last node has restarted without the option.
  if (current === Phase.Running) return nodes.some((node) => node?.offersLog !== false) ? Phase.Running : Phase.None;
  if (!nodes.every((node) => node?.offersLog === true)) return Phase.None;
  if (hasSource || nodes.every((node) => node!.hasMerged)) return Phase.Running;
  return current === Phase.Merging || nodes.some((node) => node!.hasRepaired) ? Phase.Merging : Phase.None;
}

/** A node that may have keys that others lack when logs start. */
export interface KeySource {
  readonly place: Place;
  readonly announcement: Announcement | undefined;
  /** When its process started, wall ms; undefined if it isn't connected. */
  readonly startedAt: number | undefined;
}

/**
 * The node whose keys the others copy when logs start: the only one that had keys before, or if there is none, the one
 * that was there first. `nodes`: those of the ring. Undefined if keys have to be merged, because several nodes may have
 * some of their own, or have different parts of them.
 */
export function findSource(nodes: readonly KeySource[]): KeySource | undefined {
  const owners = nodes.filter(({ place }) => place.tokens.length > 0);
  const isWhole = new Set(owners.map(({ place }) => place.rack)).size === owners.length &&
    owners.every(({ place }) => place.datacenter === owners[0]!.place.datacenter);
  const areKnown = owners.every(({ announcement, startedAt }) =>
    announcement?.isFresh !== undefined && startedAt !== undefined
  );
  if (!isWhole || !areKnown || owners.every(({ announcement }) => announcement!.hasMerged)) return undefined;
  const former = owners.filter(({ announcement }) => !announcement!.isFresh);
  if (former.length > 0) return former.length === 1 ? former[0] : undefined;
  return owners.reduce((first, other) => isBefore(other, first) ? other : first);
}
function isBefore(a: KeySource, b: KeySource): boolean {
  return a.startedAt === b.startedAt ? locationOf(a.place) < locationOf(b.place) : a.startedAt! < b.startedAt!;
}

export function describeRing({ nodes }: Topology): readonly RingNode[] {
  return nodes.filter(({ tokens }) => tokens.length > 0);
}
/** The ring of other nodes as this node sees it. Without a place in it, this node owns no token. */
export function topologyOf(ring: readonly RingNode[], known: Topology): Topology {
  const { version, local } = known;
  const isMember = ring.some((node) => isSamePlace(node, local));
  // This node may know other addresses for the same places.
  const others = ring.filter((node) => !isSamePlace(node, local))
    .map((node) => known.nodes.find((other) => isSamePlace(other, node)) ?? { ...node, name: node.host });
  return buildTopology(version, isMember ? local : { ...local, tokens: [] }, others);
}
