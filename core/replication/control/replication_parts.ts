/** The options and dependencies of `Replication`. */
import type { RepairCause } from "../../reports/verify_report.ts";
import type { EvictionMarks } from "../../contracts/eviction_marks.ts";
import type { UseWatcher } from "../replica/base/home_host.ts";
import type { ArgumentPart } from "../../lib/large_buffers.ts";
import type { Clock, Tick } from "../../system/clock.ts";
import type { BacklogOptions } from "../log/backlog_folder.ts";
import type { LogArchive } from "../../system/log_archive.ts";
import type { Logger } from "../../system/logger.ts";
import type { Protocol } from "../../frontend/protocol.ts";
import type { Random } from "../../system/random.ts";
import type { LogDatastore } from "../../effects/replica_datastore.ts";
import type { Partitioner } from "../../ring/partitioner.ts";
import type { TopologyNode } from "../../ring/topology.ts";
import type { ClusterMapManager } from "../membership/cluster_map_manager.ts";
import type { KeySampler, LogNode } from "../replica/base/log_node.ts";
import type { LogTimings } from "../cluster/log_types.ts";
import type { LogSizes } from "../cluster/log_sizes.ts";
import type { LogPeersParts } from "../membership/log_peers.ts";
import type { ReconfiguratorParts } from "../membership/reconfigurator.ts";
import type { MessageCodec, MessageRoute } from "../../contracts/message_delivery.ts";
import type { Request } from "../../pipeline/request.ts";
import type { Subscribers } from "../pubsub/delivery_node.ts";

export interface RangeHold {
  /** True for the tokens whose requests continue during a ring change. Undefined if all requests are held. */
  readonly spares: ((token: number) => boolean) | undefined;
}

export interface ReplicationOptions {
  /** False with `replication: leaderless`. */
  readonly offersLog: boolean;
  /** See `KindOptions`. */
  readonly isRequested?: boolean;
  readonly mayBeLeaderless?: boolean;
  /** Keys can move between nodes. With workers on several machines, that needs gossip. */
  readonly canChange: boolean;
  readonly hasGossip: boolean;
  /** The option `hold_upgrade`. */
  readonly holdsUpgrade: boolean;
  /** The nodes that found the cluster together, while it may still be forming (formation.ts). */
  readonly founders: readonly string[];
  /** The limit for resyncs to all peers together, in bytes per second. */
  readonly copyRate: number | undefined;
  readonly timings: LogTimings;
  /** The option `read_lease`, and when this process had the node's port and files to itself, in monotonic ms. */
  readonly leases: { readonly startedAt: number; areUsed: boolean; areSafe(): boolean };
  /** See `LogNode`. True by default. */
  readonly mayDropReplies?: () => boolean;
  readonly mayBackdate?: () => boolean;
  /** `Feature.StagedSnapshots` is allowed. True by default. */
  readonly mayStageSnapshots?: () => boolean;
  readonly mayCompact?: () => boolean;
  /** True if `Feature.Conditions` is allowed, as it is by default. */
  readonly mayLogConditions?: () => boolean;
  readonly sizes: LogSizes;
  /** Memory for clients' requests that wait for their primary, bytes. */
  readonly requestBytesMax: number;
}

/** What the delivery of published messages needs of its node. */
export interface MessageParts {
  readonly codec: MessageCodec;
  readonly subscribers: Subscribers;
  /** False if the node, which may be this one, has no subscriber for the message. */
  wants(node: TopologyNode, message: Request): boolean;
  /** Called for each keyspace event of a replica. */
  onEvent(): void;
  /** True if the node's writes need a quorum by default. */
  needsQuorum(): boolean;
  /** Sets the outbox for the messages to a peer; undefined if the peer has none. */
  useRoute(node: TopologyNode, route: MessageRoute | undefined): void;
}

/** A datastore that can prepare for large values. */
export interface ExpectingDatastore {
  /** A hint that `bytes` more of a large value have arrived, which will probably be written soon. */
  expectWrite?(bytes: number): void;
  /** A hint that a part of a large argument has arrived, whose script will probably run here. */
  expectArgument?(part: ArgumentPart): void;
}

export interface ReplicationParts extends
  Pick<
    LogPeersParts,
    | "isUp"
    | "isReady"
    | "isForeign"
    | "reportsMoves"
    | "willAnnounce"
    | "onAskedToLeave"
    | "state"
    | "connect"
    | "onHandshake"
  >,
  Pick<
    ReconfiguratorParts,
    "repair" | "areRepaired" | "restingDatacenters" | "listWith" | "markWrites" | "movePrivateCopies"
  > {
  /** The node has reported that it has replication logs. */
  reportsLogs(node: TopologyNode): boolean;
  /** Called when replicas may differ in unknown keys, so that a full repair is needed. */
  onMayDiffer?(reason: string, cause?: RepairCause): void;
  readonly pendingRepair?: () => RepairCause | undefined;
  readonly clock: Clock;
  readonly tick: Tick;
  readonly random: Random;
  readonly logger: Logger;
  readonly map: ClusterMapManager;
  /** The node's machine is reachable but refuses connections, so the node isn't running. */
  refusesConnections(node: TopologyNode): boolean;
  /** Retains the entries that another datacenter hasn't received yet. */
  readonly archive?: LogArchive | undefined;
  readonly backlog?: BacklogOptions | undefined;
  /** Undefined if this node's datastore can't be replicated by a log. */
  readonly datastore: LogDatastore & ExpectingDatastore | undefined;
  readonly partitioner: Pick<Partitioner, "tokenOf" | "useGroups" | "hashName" | "hashTag" | "rules" | "automatic">;
  readonly messages?: MessageParts | undefined;
  readonly sampler?: KeySampler | undefined;
  readonly uses?: UseWatcher | undefined;
  readonly coalescer?: LogNode["coalescer"];
  readonly protocol: Pick<
    Protocol,
    | "isError"
    | "readOutage"
    | "lateEffects"
    | "conditions"
    | "spanning"
    | "blocking"
    | "findKeys"
    | "createRequestParser"
  >;
  readonly marks: EvictionMarks | undefined;
  /** `Feature.LocalEviction` is allowed. */
  mayEvictLocally(): boolean;
  /** Applies backpressure: the current client's next request should wait while `busy.throttles` returns true. */
  onBusy(busy: { throttles(): boolean }): void;
  /** The number of client writes since startup that didn't reach every replica. */
  missedWrites(): number;
  /** No request of this node's clients is in flight, except for blocked ones such as BLPOP. */
  isIdle(): boolean;
  /** Holds new client requests during a ring change; undefined resumes them. */
  holdRequests(hold: RangeHold | undefined): void;
  /** Called when routing has changed, such as the topology or whether shards have logs. */
  onChange(): void;
  /** Called when this tick's writes failed to reach the disk, so their replies must not be sent. */
  onUnwritten(): void;
}
