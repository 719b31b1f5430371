/**
 * How all nodes of a cluster change together to logs, to another ring, or back to writes without logs. They learn the
 * reason at different times, but a key must never have two logs, and no write may bypass its log:
 *
 *     a node sees that all others know the ring, and that another mode fits it
 *       -> its clients pause, and their requests in flight finish; then it says that it is ready
 *       -> all nodes that are up are ready: each of them changes, and its clients continue
 *
 * Each change has a number. A node that was away follows the others: the highest number counts.
 */
import {
  added,
  choice,
  type Codec,
  converted,
  flag,
  integer,
  list,
  optional,
  struct,
  text,
} from "../../lib/binary_codec.ts";
import {
  buildTopology,
  isSamePlace,
  type NodeDescription,
  type Place,
  sharesToken,
  type Topology,
  type TopologyNode,
} from "../../ring/topology.ts";
import { ProtocolLevel } from "../messages/protocol_level.ts";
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

export type RingNode = Omit<NodeDescription, "name" | "worker" | "claimed">;

export interface Mode {
  /** Counts the changes. 0: there never was a log. */
  readonly number: number;
  readonly phase: Phase;
  /**
   * The ring that requests use. Nodes that know another one use it, too. Without logs it is empty, unless it is a single
   * rack (held_ring.ts).
   */
  readonly ring: readonly RingNode[];
  /** The ring to which keys are moving (handover.ts). */
  readonly next?: readonly RingNode[];
}

/** What a node says that takes part in handovers. */
export interface HandoverState {
  readonly isLeaving: boolean;
  /** See own_keys.ts. Undefined if that is unknown, or of no interest. */
  readonly hasOwnKeys: boolean | undefined;
  /** Its datastore serves, and has all keys of its replicas. So have the learners that follow it. */
  readonly isComplete: boolean;
  /** It has the only copy of keys that are moving, and was away: its clients' writes may have bypassed the log. */
  readonly isInterrupted: boolean;
  /** `changeId` of what it wants, and of that for which its clients have paused; 0 for nothing. */
  readonly proposed: number;
  readonly idle: number;
  /** The number of the last mode in which its datastore has done all writes of the one before. */
  readonly entered: number;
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
  /** Undefined if it takes no part in handovers, as in earlier versions. */
  readonly handover: HandoverState | undefined;
  /** See `Replication.hasAllKeys`. Earlier versions don't say it. */
  readonly hasAllKeys: boolean | undefined;
  /** Its `ProtocolLevel`, which may be a later one than this version knows. */
  readonly level: number;
  /** See `MapKeeper.cluster`. Earlier versions don't say it. */
  readonly cluster?: string | undefined;
}

const ringCodec = list(
  struct<RingNode>({ host: text, port: integer, rack: text, datacenter: text, tokens: list(integer) }),
);

/** `Mode.next` is behind the fields of earlier versions. */
interface WrittenAnnouncement extends Omit<Announcement, "mode" | "level"> {
  readonly level: number | undefined;
  /** It takes no bytes: true if any follow. */
  readonly hasMore: boolean;
  readonly mode: Omit<Mode, "next">;
  readonly next: Mode["next"];
}
const written = struct<WrittenAnnouncement>({
  offersLog: flag,
  hasMerged: flag,
  hasRepaired: flag,
  hasOutsider: flag,
  ring: integer,
  mode: struct<Omit<Mode, "next">>({ number: integer, phase: choice<Phase>(Phase.Running), ring: ringCodec }),
  ready: integer,
  hasMore: { write() {}, read: (input) => input.offset < input.end },
  isFresh: added(flag),
  next: added(ringCodec),
  handover: added(struct<HandoverState>({
    isLeaving: flag,
    hasOwnKeys: optional(flag),
    isComplete: flag,
    isInterrupted: flag,
    proposed: integer,
    idle: integer,
    entered: integer,
  })),
  hasAllKeys: added(flag),
  level: added(integer),
  cluster: added(text),
});

export const announcement: Codec<Announcement> = converted<Announcement, WrittenAnnouncement>(
  written,
  (value) => ({ ...value, next: value.mode.next, hasMore: true }),
  ({ next, hasMore, level, mode, ...value }) => ({
    ...value,
    mode: next === undefined ? mode : { ...mode, next },
    // The two versions that don't say their level differ in the length of their announcements.
    level: level ?? (hasMore ? ProtocolLevel.Snapshots : ProtocolLevel.First),
  }),
);

/**
 * An id that is equal on all nodes that know the same ring. Addresses don't count: a node that has moved keeps its
 * place.
 */
export function ringId(nodes: readonly Place[]): number {
  return hash48(nodes.filter(({ tokens }) => tokens.length > 0).map(locationOf).sort().join(";"));
}
/** The id of the change to this mode. */
export function changeId({ number, phase, ring, next }: Mode): number {
  return hash48(`${number} ${phase} ${ringId(ring)}${next === undefined ? "" : ` ${ringId(next)}`}`);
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
/**
 * The ring of a mode as this node sees it. Without a place in it, this node owns no token, and so do those that will
 * get one. `known`: the ring of the seeds. `self`: this node, with the tokens of its configuration.
 */
export function topologyOf(
  { phase, ring, next }: Omit<Mode, "number">,
  known: Topology,
  self: NodeDescription,
): Topology {
  const coming = next ?? (phase === Phase.None ? describeRing(known) : []);
  const owners = ring.map((node) => {
    const restarted = coming.find((other) => sharesToken(node, other) && !isSamePlace(node, other));
    const isRestarted = restarted !== undefined && !ring.some((other) => isSamePlace(other, restarted));
    return isRestarted ? { ...restarted, tokens: node.tokens, claimed: restarted.tokens } : node;
  });
  const joining = [...coming, self].map((node) => ({ ...node, tokens: [], claimed: node.tokens }));
  // This node may know other addresses for the same places.
  const nodes = [...owners, ...joining].map((node: RingNode & Place) => {
    const { tokens, claimed } = node;
    const described = [self, ...known.nodes].find((other) => isSamePlace(other, node)) ?? { ...node, name: node.host };
    return { ...described, tokens, claimed };
  });
  return buildTopology(known.version, nodes.find((node) => isSamePlace(node, self))!, nodes, next);
}

/** The ring without the nodes that leave. If all do, it stays as it is. */
export function withoutLeaving(listed: Topology, isLeaving: (node: TopologyNode) => boolean): Topology {
  const staying = listed.nodes.filter((node) => !isLeaving(node));
  if (staying.length === listed.nodes.length || staying.every(({ tokens }) => tokens.length === 0)) return listed;
  const { version, local } = listed;
  return buildTopology(version, isLeaving(local) ? { ...local, tokens: [], claimed: local.tokens } : local, staying);
}
