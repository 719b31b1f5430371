/**
 * The announcement, and its binary encoding. An announcement is a node's complete membership status: its cluster
 * configuration, its vote, its progress in a ring change, and its capabilities. A node sends it to all peers on each
 * new connection and whenever it changes. Ring changes need no other messages.
 */
import {
  added,
  choice,
  type Codec,
  converted,
  flag,
  integer,
  latin1,
  list,
  optional,
  recurring,
  struct,
  text,
} from "../../lib/binary_codec.ts";
import { type AutomaticGroups, automaticGroupsCodec } from "../../contracts/automatic_groups.ts";
import type { GroupName, GroupRequest, KeyGroup, KeyGroups } from "../../contracts/key_groups.ts";
import { ProtocolLevel } from "./protocol_level.ts";
import type { Vote } from "./ballots.ts";
import { type ClusterConfig, Phase, type RingNode } from "./cluster_config.ts";
import type { AnnouncedVersion } from "./upgrade.ts";
import type { Roster } from "./roster.ts";

/** How far a node has prepared for a change (ring_change.ts). */
export const Stage = {
  /** New requests for the changing shards are held. Only the changing datacenter is asked for this stage. */
  Paused: 0,
  /** No client request for the changing shards is in flight. */
  Idle: 1,
  /** The node's replicas have all their keys, and the followers of its primaries have all entries. */
  Settled: 2,
  /** The node can switch. Between two agreed configurations, its logs are frozen until it learns the decision. */
  Ready: 3,
} as const;
export type Stage = typeof Stage[keyof typeof Stage];

/** A node's progress in moving *private copies*, keys that scripts wrote on a non-owner, to their owners. */
export const KeyspaceStage = {
  /** Scripts of the node's clients can create private copies. */
  Private: 0,
  /** Only scripts that are already in flight can create private copies. */
  Draining: 1,
  /** No script that could create a private copy is in flight. */
  Closed: 2,
  /** The node has no private copies. */
  Moved: 3,
  /** No member has private copies. */
  Whole: 4,
} as const;
export type KeyspaceStage = typeof KeyspaceStage[keyof typeof KeyspaceStage];

/** A proposed next cluster configuration, and the nodes that must prepare for it. */
export interface ChangePlan {
  readonly config: ClusterConfig;
  /** The identities of the nodes that must be ready. */
  readonly participants: readonly string[];
  /** An operator has force-removed nodes, so the remaining replicas may end their logs without a majority. */
  readonly isForced: boolean;
}
/** The leader of a change asks all nodes to advance to `stage`, as in the first phase of a two-phase commit. */
export interface PrepareRequest extends ChangePlan {
  readonly ballot: number;
  readonly stage: Stage;
}

/** The epoch and position of the last entry in the replication log of a replica that is ready for a change. */
export interface LogEnd {
  readonly id: number;
  readonly datacenter: number;
  readonly epoch: number;
  readonly end: number;
}

/** An operator's declaration that a member which is down won't come back. */
export interface ForcedRemoval {
  readonly identity: string;
  /** The operator accepts the loss of writes that only this member has. */
  readonly losesKeys: boolean;
}

/** A node's state in the agreement on the next cluster configuration. */
export interface MembershipState {
  /** The node is configured with `replication: ordered`. */
  readonly isOrdered: boolean;
  /** The node's options and datastore support moving keys between the nodes of a single rack. */
  readonly movesKeys: boolean;
  /** The node's datastore had keys before the node first contacted its peers. */
  readonly hadDataAtStart: boolean;
  /** Before the first configuration: the address of a node in the sender's ring that has never answered. */
  readonly missing: string | undefined;
  readonly vote: Vote<ClusterConfig>;
  /** Set while the node leads a change. */
  readonly prepare: PrepareRequest | undefined;
  /** The node's reply to a prepare request: the stage that it has reached, and the logs that it has frozen. */
  readonly ack: { readonly ballot: number; readonly stage: Stage; readonly logs: readonly LogEnd[] } | undefined;
  readonly forcedRemovals: readonly ForcedRemoval[];
}

/** What the members need to know about a node to decide whether a candidate may replace a member. */
export interface Admission {
  /** The id of the node's data, by which the roster identifies it. */
  readonly id: string;
  /** All of the node's replicas can vote, so the node has every write that it has acknowledged. */
  readonly hasVotes: boolean;
  /** The candidates for which an operator has accepted a loss at this node, as `consentTo` names them. */
  readonly consents: readonly string[];
}

export interface NodeStatus {
  readonly isLeaving: boolean;
  /** Whether a node outside an agreed ring has keys in its datastore; undefined if unknown or irrelevant. */
  readonly hasOwnKeys: boolean | undefined;
  /** The node's datastore is available, and has all keys of the node's replicas. */
  readonly isComplete: boolean;
  /** Used only by 0.3.0; this version always sends false. */
  readonly isInterrupted: boolean;
  /**
   * Used in ring changes with version 0.3.0. `proposed` is the `changeId` of the change that the node proposes, and
   * `idle` that of the change for which it has paused its clients. 0 means none.
   */
  readonly proposed: number;
  readonly idle: number;
  /** The number of the last configuration that the node stored, after applying all writes of the previous one. */
  readonly entered: number;
}

export interface Announcement {
  /** Only in a handshake: the location of the node that the sender means to reach. Versions before 0.6 omit it. */
  readonly addressee?: string | undefined;
  /** The node is configured for replication logs, and its desired ring allows them. */
  readonly offersLog: boolean;
  /** Each key of the node also exists on the key's preferred replica, so starting the logs loses no key. */
  readonly hasMerged: boolean;
  /** The node has run the cluster-wide repair that precedes a switch from leaderless to ordered replication. */
  readonly hasRepaired: boolean;
  /** The node has a peer that supports only leaderless replication, such as C Dynomite. */
  readonly hasLegacyPeer: boolean;
  /** The `ringId` of the node's desired ring, which its seeds or gossip describe. */
  readonly ring: number;
  readonly config: ClusterConfig;
  /** For older versions: the `changeId` of the change that the node is ready for; 0 for none. */
  readonly ready: number;
  /**
   * The node started empty, and every write of its clients since then has reached all replicas. Undefined until that is
   * known, and in 0.2.0.
   */
  readonly isFresh: boolean | undefined;
  /** Undefined in 0.2.0, and in a node of 0.3.0 that moves no keys. */
  readonly status: NodeStatus | undefined;
  /** The node runs replication logs, and its replicas have all their keys. Undefined in older versions. */
  readonly hasAllKeys: boolean | undefined;
  /** The node's `ProtocolLevel`, which may be higher than any that this version knows. */
  readonly level: number;
  /** The node's cluster id, or "" if it has none yet. Undefined until its map is read, and in older versions. */
  readonly cluster?: string | undefined;
  /** The node's vote and its progress in a ring change. Undefined in older versions. */
  readonly membership?: MembershipState | undefined;
  /** The node's datastore can store the locks of cross-shard requests. Undefined in older versions, which can't. */
  readonly canLock?: boolean | undefined;
  /** The node's datastore undoes tries by itself (`LogDatastore.hasRollback`). */
  readonly hasRollback?: boolean | undefined;
  /** See `LogDatastore.lacksLaterCommands`. */
  readonly lacksLaterCommands?: boolean | undefined;
  /** The node has had cross-shard requests recently, for which even a single rack needs replication logs. */
  readonly isSpanning?: boolean | undefined;
  /** The node sends all reads to the primaries, because its datacenter has cross-shard requests. */
  readonly readsAtPrimaries?: boolean | undefined;
  /** The node's progress in moving private copies to their owners. Undefined in older versions. */
  readonly keyspace?: KeyspaceStage | undefined;
  /** The node's version supports `ClusterConfig.changing`. */
  readonly canAbstain?: boolean | undefined;
  /** The node's pending `keep-together` requests. Undefined if its version doesn't support key groups. */
  readonly groupRequests?: readonly GroupRequest[] | undefined;
  /** The node's version supports scan cursors that depend on the key groups. */
  readonly hasGroupCursors?: boolean | undefined;
  /** Undefined if the node uses no roster: it runs an older version, or has `replication: leaderless`. */
  readonly admission?: Admission | undefined;
  /** The automatic groups that the node asks for, if any. Undefined if its version doesn't support them. */
  readonly regrouping?: { readonly wanted: AutomaticGroups | undefined } | undefined;
  /** The node's release, and its vote on the cluster version. Undefined before 0.6. */
  readonly version?: AnnouncedVersion | undefined;
}

export function configsOf({ config, membership }: Announcement): ClusterConfig[] {
  return [config, membership?.prepare?.config, membership?.vote.accepted?.value].filter((config) =>
    config !== undefined
  );
}
/** Maps the configurations in an announcement. `replace` is called in the order of `configsOf`. */
export function withConfigs(
  value: Announcement,
  replace: (config: ClusterConfig, index: number) => ClusterConfig,
): Announcement {
  const config = replace(value.config, 0);
  const { membership } = value;
  if (membership === undefined) return { ...value, config };
  const { prepare: asked, vote } = membership;
  const prepare = asked && { ...asked, config: replace(asked.config, 1) };
  const accepted = vote.accepted && { ...vote.accepted, value: replace(vote.accepted.value, prepare ? 2 : 1) };
  return { ...value, config, membership: { ...membership, prepare, vote: { ...vote, accepted } } };
}

const ring = recurring(
  list(struct<RingNode>({ host: text, port: integer, rack: text, datacenter: text, tokens: list(integer) })),
);
const stage = choice<Stage>(Stage.Ready);

/** The fields of a configuration that all versions encode. `LaterFields` follow in newer versions only. */
type FirstFields = Pick<ClusterConfig, "number" | "phase" | "ring">;
type LaterFields = Pick<ClusterConfig, "attempt" | "origin" | "excluded" | "kept">;
const firstFields = { number: integer, phase: choice<Phase>(Phase.Running), ring };
const laterFields = { attempt: integer, origin: integer, excluded: optional(ring), kept: optional(list(integer)) };
const config = struct<Omit<ClusterConfig, "changing" | "groups" | "roster">>({
  ...firstFields,
  ...laterFields,
  next: optional(ring),
});

const groupName = converted<GroupName, { database: number | undefined; prefix: string }>(
  struct({ database: optional(integer), prefix: text }),
  (name) => typeof name === "number" ? { database: name, prefix: "" } : { database: undefined, prefix: name },
  ({ database, prefix }) => database ?? prefix,
);
const group = struct<KeyGroup>({ name: groupName, token: integer });

const automaticGroups = optional(automaticGroupsCodec);

const roster = struct<Roster>({ members: list(struct({ location: latin1, id: text })), replaced: list(text) });

const membership = struct<MembershipState>({
  isOrdered: flag,
  movesKeys: flag,
  hadDataAtStart: flag,
  missing: optional(text),
  vote: struct<Vote<ClusterConfig>>({
    promised: integer,
    accepted: optional(struct<{ ballot: number; value: ClusterConfig }>({ ballot: integer, value: config })),
    isDurable: flag,
  }),
  prepare: optional(
    struct<PrepareRequest>({ config, participants: list(latin1), isForced: flag, ballot: integer, stage }),
  ),
  ack: optional(struct<NonNullable<MembershipState["ack"]>>({
    ballot: integer,
    stage,
    logs: list(struct<LogEnd>({ id: integer, datacenter: integer, epoch: integer, end: integer })),
  })),
  forcedRemovals: list(struct<ForcedRemoval>({ identity: latin1, losesKeys: flag })),
});

/** The wire layout of an announcement. Each version appends its fields after those of older versions. */
interface WrittenAnnouncement extends Omit<Announcement, "config" | "level" | "canAbstain"> {
  readonly config: FirstFields;
  /** True if more bytes follow. This field itself occupies no bytes. */
  readonly hasMore: boolean;
  readonly next: ClusterConfig["next"];
  readonly level: number | undefined;
  readonly later: LaterFields | undefined;
  /** This list and the next three have one element for each configuration in the announcement. */
  readonly changing: readonly ClusterConfig["changing"][] | undefined;
  readonly groups: readonly ClusterConfig["groups"][] | undefined;
  readonly rosters: readonly ClusterConfig["roster"][] | undefined;
  readonly automatic: readonly Pick<KeyGroups, "automatic" | "nextAutomatic">[] | undefined;
}
const written = struct<WrittenAnnouncement>({
  offersLog: flag,
  hasMerged: flag,
  hasRepaired: flag,
  hasLegacyPeer: flag,
  ring: integer,
  config: struct<FirstFields>(firstFields),
  ready: integer,
  hasMore: { write() {}, read: (input) => input.offset < input.end },
  isFresh: added(flag),
  next: added(ring),
  status: added(struct<NodeStatus>({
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
  later: added(struct<LaterFields>(laterFields)),
  membership: added(membership),
  canLock: added(flag),
  isSpanning: added(flag),
  readsAtPrimaries: added(flag),
  keyspace: added(choice<KeyspaceStage>(KeyspaceStage.Whole)),
  changing: added(list(optional(text))),
  groups: added(
    list(optional(struct<Pick<KeyGroups, "together" | "moving">>({ together: list(group), moving: optional(group) }))),
  ),
  groupRequests: added(list(struct<GroupRequest>({ group, isTogether: flag }))),
  hasGroupCursors: added(flag),
  admission: added(struct<Admission>({ id: text, hasVotes: flag, consents: list(latin1) })),
  rosters: added(list(optional(roster))),
  regrouping: added(struct({ wanted: automaticGroups })),
  automatic: added(
    list(
      struct<Pick<KeyGroups, "automatic" | "nextAutomatic">>({
        automatic: automaticGroups,
        nextAutomatic: automaticGroups,
      }),
    ),
  ),
  hasRollback: added(flag),
  version: added(struct<AnnouncedVersion>({ program: integer, isHeld: flag, accepted: integer, agreed: integer })),
  addressee: added(latin1),
  lacksLaterCommands: added(flag),
});

export const announcement: Codec<Announcement> = converted<Announcement, WrittenAnnouncement>(
  written,
  (value) => {
    const changing = value.canAbstain ? configsOf(value).map(({ changing }) => changing) : undefined;
    const groups = value.groupRequests && configsOf(value).map(({ groups }) => groups);
    const rosters = value.admission && configsOf(value).map(({ roster }) => roster);
    const automatic = value.regrouping && configsOf(value).map(({ groups }) => groups ?? {});
    const lists = { changing, groups, rosters, automatic };
    return { ...value, next: value.config.next, later: value.config, hasMore: true, ...lists };
  },
  (
    {
      next,
      hasMore,
      level,
      config,
      later,
      changing,
      groups,
      groupRequests,
      hasRollback,
      lacksLaterCommands,
      hasGroupCursors,
      admission,
      rosters,
      regrouping,
      automatic,
      version,
      addressee,
      ...rest
    },
  ) =>
    withConfigs({
      ...rest,
      ...admission && { admission },
      ...version && { version },
      ...addressee && { addressee },
      ...regrouping && { regrouping },
      ...changing && { canAbstain: true },
      ...groupRequests && { groupRequests },
      ...hasRollback && { hasRollback },
      ...lacksLaterCommands && { lacksLaterCommands },
      ...hasGroupCursors && { hasGroupCursors },
      config: { attempt: 0, origin: 0, excluded: undefined, kept: undefined, ...config, ...later, next },
      // The two versions that don't send their level differ in the length of their announcements.
      level: level ?? (hasMore ? ProtocolLevel.Snapshots : ProtocolLevel.First),
    }, (config, i) => ({
      ...config,
      ...changing?.[i] !== undefined && { changing: changing[i] },
      ...groups?.[i] && { groups: { ...groups[i], ...automatic?.[i] } },
      ...rosters?.[i] && { roster: rosters[i] },
    })),
);
