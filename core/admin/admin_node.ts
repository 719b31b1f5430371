/**
 * The node as the stats port sees it, and the commands that operators can give it. conf/setup passes a `Node`, which has all
 * of this; nothing in this folder imports it.
 */
import type { Fault } from "../reports/health.ts";
import type { BigKeysBody, DatacenterInsight } from "../reports/insight.ts";
import type { Notice } from "../reports/admin_bodies.ts";
import type { ClientAddress } from "../pipeline/slots.ts";
import type { UpgradeStatus, Version } from "../contracts/cluster_version.ts";
import type { DataStore } from "../contracts/datastore.ts";
import type { DatacenterFigures, DatacenterLink, DatacenterStatus, Settling } from "../reports/datacenter_status.ts";
import type { GossipPort } from "../contracts/gossip_port.ts";
import type { NodeState } from "../contracts/node_state.ts";
import type { NodeReport } from "../reports/node_report.ts";
import type { ClientProblem, FixedOptions, LogReport, NodeView, PeerAction } from "../frontend/node_view.ts";
import type { Outage } from "../contracts/outage.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Replica } from "../contracts/replica.ts";
import type { Failure } from "../pipeline/reply.ts";
import type { Access } from "../pipeline/request.ts";
import type { ClientUsageJson } from "../stats/client_usage.ts";
import type { Capacity, Memory } from "../contracts/capacity.ts";
import type { AutomaticBody, ClusterEvent, GroupStatus } from "../reports/admin_bodies.ts";
import type { AutomaticGroup } from "../contracts/automatic_groups.ts";
import type { Advice, KeyGroups } from "../contracts/key_groups.ts";
import type { HomeChange, HomeKeys, HomeOutcome, HomeRule } from "../contracts/homes.ts";
import type { DrainProgress, DrainRequest } from "../contracts/resting.ts";
import type { Stats } from "../stats/stats.ts";
import type { QueueGauges, UpstreamStats } from "../stats/upstream_stats.ts";
import type { ClockStatus } from "../reports/clocks.ts";
import type { RepairStatus, VerifyOptions, VerifyReport } from "../reports/verify_report.ts";
import type { CredentialSharing } from "../contracts/credential.ts";

export interface RingNode {
  /** The node's index in `Topology.nodes`; 0 is this node. */
  readonly index: number;
  readonly name: string;
  /** The address of the peer port. */
  readonly host: string;
  readonly port: number;
  readonly rack: string;
  readonly datacenter: string;
  readonly tokens: readonly number[];
  readonly worker?: number | undefined;
  /** The peer port of the first worker, if the ports of the workers aren't consecutive. */
  readonly machinePort?: number | undefined;
}

export interface RingRack {
  readonly name: string;
  readonly datacenter: string;
  readonly nodes: readonly RingNode[];
  readonly ring: {
    readonly tokens: Iterable<number>;
    /** Number of tokens. */
    readonly size: number;
    /** Index of the node that owns a token. */
    owner(token: number): number;
    /** Share of the ring that a node owns, 0 to 1. */
    ownership(index: number): number;
  };
}

export interface Topology {
  /** Rises with every change. */
  readonly version: number;
  readonly nodes: readonly RingNode[];
  readonly local: RingNode;
  readonly groups?: KeyGroups | undefined;
  readonly datacenters: readonly { readonly name: string; readonly racks: readonly RingRack[] }[];
  /**
   * `local`, `nearest`: indexes of the owners of a token, one in each rack of this datacenter or of all, nearest first.
   */
  replicaSetOf(
    token: number,
  ): { readonly id: number; readonly local: readonly number[]; readonly nearest: readonly number[] };
}

/** A link to a peer. */
export interface LinkView {
  readonly up: boolean;
  queues(): QueueGauges;
}

export interface PeerView {
  /** `host:port` of the peer's peer port. */
  readonly name: string;
  readonly up: boolean;
  readonly outage?: Outage | undefined;
  readonly pool: {
    readonly stats: UpstreamStats;
    readonly lastError: string | undefined;
    /** Monotonic ms of the last byte received; -Infinity for never. */
    readonly lastByteAt: number;
    /** The links for each reply format. */
    readonly links: readonly (readonly LinkView[])[];
  };
}

export interface RingNotice {
  readonly text: string;
  readonly isStuck: boolean;
}

export interface KeyPlan {
  /** The nodes whose replies count, as indexes of the topology, in order; and how many of them have to reply. */
  readonly nodes: readonly number[];
  readonly needed: number;
  /** Why the request fails; undefined if it doesn't. */
  readonly failure: Failure | undefined;
}

export interface AdminNode extends NodeView {
  readonly time: { readonly status: ClockStatus; roundTripMsTo(datacenter: string): number | undefined };
  readonly settings: NodeView["settings"] & { readonly credentials?: CredentialSharing | undefined };
  readonly options: FixedOptions & {
    readonly merged?: readonly HomeKeys[] | undefined;
    readonly poolName: string;
    readonly hash: string;
    readonly hashTag: string | undefined;
    /** `joined` is set in a standard cluster. */
    readonly data?: { readonly joined?: unknown } | undefined;
  };
  readonly parts: {
    readonly protocol: Protocol;
    readonly gossip?: GossipPort | undefined;
    readonly readCapacity?: (() => Capacity | undefined) | undefined;
  };
  readonly states: {
    readonly own: NodeState;
    /** The state of a node by the `host:port` of its peer port. */
    of(address: string): NodeState;
    /** Returns why the state can't be set, or undefined. */
    set(state: NodeState): string | undefined;
    setPeer(address: string, order: PeerAction): void;
  };
  readonly ring: NodeView["ring"] & {
    /** The latest ring, as the seeds describe it. Requests may still use the previous one. */
    readonly latest: Topology;
  };
  readonly ports: NodeView["ports"] & {
    /** Connections from peers. */
    inboundPeers(): readonly { queues(): QueueGauges }[];
  };
  readonly clients: NodeView["clients"] & {
    /** The resource usage of each client. */
    listUsage(): readonly ClientUsageJson[];
  };
  readonly metrics: NodeView["metrics"] & {
    /** Counters of requests from peers. */
    readonly peerStats: Stats;
  };
  readonly timeouts: {
    /** Multiplies the timeouts for replies of the datastore and of peers. */
    factor: number;
  };

  readonly topology: Topology;
  readonly peers: {
    list(): readonly PeerView[];
    find(address: string): PeerView | undefined;
    /** Sums over the peers of this datacenter, or of all others. */
    totals(sameDatacenter: boolean): UpstreamStats;
    queues(sameDatacenter: boolean): QueueGauges;
  };
  readonly clientAddresses: NodeView["clientAddresses"] & {
    /** Where clients connect to a node; undefined if that isn't known. */
    addressOf(
      node: RingNode,
      client: { readonly host: undefined; readonly usesTls: boolean },
    ): ClientAddress | undefined;
  };
  readonly partitioner: {
    tokenOf(bytes: Uint8Array, start: number, end: number, database: number): number;
    automaticGroupOf(key: Uint8Array, database: number): AutomaticGroup | undefined;
    tagOf(key: Uint8Array, database: number): Uint8Array | undefined;
  };

  readonly dataStore: DataStore;
  readonly localStore: NodeView["localStore"] & {
    readonly deferred: { readonly count: number; readonly bytes: number };
    queues(): QueueGauges;
  };
  /** Compares all keys across their replicas, one comparison at a time. */
  readonly verifier: {
    /** Starts a comparison. Returns why that isn't possible, or undefined. */
    start(options: VerifyOptions): string | undefined;
    stop(): void;
    /** The report of the current or last comparison; undefined before the first. */
    readonly report: VerifyReport | undefined;
    /** Estimates the size of the data set, counting each key once; undefined if no rack responds. */
    estimateSize(): Promise<{ readonly keys: number; readonly bytes: number } | undefined>;
    /** By `host:port`: the memory of the datastores that answer. */
    findMemory(isWanted?: (node: string) => boolean, limitMs?: number): Promise<ReadonlyMap<string, Memory>>;
  };
  readonly autoRepair: RepairStatus;
  readonly map: { readonly cluster: string | undefined; readonly dataId: string | undefined };
  readonly eventLog: NodeView["eventLog"] & { readonly events: readonly ClusterEvent[] };
  readonly datacenterView: DatacenterInsight;
  readonly bigKeys: { readonly report: BigKeysBody; start(): string | undefined; stop(): void };
  readonly ringChanges: {
    /** Why keys can't move in this cluster; undefined if they can. */
    readonly problem: string | undefined;
    /** The notice for operators about a pending ring change. */
    readonly notice: RingNotice | undefined;
    /** Removes the node at `host:port` from the ring. Returns why that isn't possible, or undefined. */
    remove(address: string, losesKeys: boolean, isOnlyWorker: boolean): string | undefined;
    /** What is lost if this node is removed or replaced now; undefined if nothing. */
    lossOf(node: RingNode): string | undefined;
    /** The node at `host:port` waits to be admitted in the place of a member. */
    hasCandidate(address: string): boolean;
    /** Admits the candidate at `host:port`. Returns why that isn't possible, or undefined. */
    admit(address: string, losesKeys: boolean): string | undefined;
    readonly candidateNotices: readonly Notice[];
  };
  /** The groups of keys that are kept together, and advice on forming more (node/grouped_keys.ts). */
  readonly groupedKeys: {
    readonly statuses: GroupStatus[];
    readonly advice: readonly Advice[];
    change(name: GroupStatus["name"], isTogether: boolean): string | undefined;
  };
  readonly autoGrouping: { readonly status: AutomaticBody };
  readonly homes: {
    readonly rules: readonly HomeRule[];
    readonly freeze?: { readonly at: number } | undefined;
    readonly needsAnswer?: boolean;
  };
  readonly homeMoves: {
    change(change: HomeChange, client: string): Promise<HomeOutcome>;
    /** The datacenters that a move is waiting for, as far as this node knows. */
    awaitedBy(rule: HomeRule): readonly string[];
  };
  readonly insight: {
    /** Returns how a read or write of this key would currently be routed. */
    planKey(key: Uint8Array, access: Access, database: number): KeyPlan;
    /** Returns the kinds of client request that currently fail. */
    findClientProblems(): readonly ClientProblem[];
    /** True if the embedded engine of a running node refuses writes for lack of memory. */
    isMemoryFull(): boolean;
    /** Returns why load balancers should bypass the node; undefined if they shouldn't (node/service_level.ts). */
    whyBypassed(): string | undefined;
    /** Returns why this datacenter is more than `maxMs` behind the others; undefined if it isn't. */
    whyLagging(maxMs: number): string | undefined;
    whyNotSafeToStop(): string | undefined;
    /** The latest report of a peer or of this node, by the `host:port` of its peer port. */
    reportOf(address: string): NodeReport | undefined;
  };
  /** The links to other datacenters. */
  readonly datacenters: NonNullable<NodeView["datacenters"]> & {
    /** The other datacenters that are unreachable, recovering or behind. */
    readonly statuses: readonly DatacenterStatus[];
    /** The node at `host:port` is in a datacenter that this one can't reach. */
    isCutOff(address: string): boolean;
    /** The link to this datacenter is down, or has only just come back. */
    isLinkDown(datacenter: string): boolean;
    /** This node's links that have, or had, an outage. */
    readonly links: readonly DatacenterLink[];
    readonly figures: readonly DatacenterFigures[];
    /** The conflicts at this node's primaries. */
    readonly settling: Settling | undefined;
  };
  /** The datacenters that have been drained. */
  readonly resting: { readonly all: readonly string[]; has(datacenter: string): boolean };
  readonly drains: { advance(request: DrainRequest, client: string): Promise<DrainProgress> };
  /** Describes the problem if peers can't connect to this node. */
  readonly reachability: { readonly problem: string | undefined };
  readonly logs: {
    /** `datacenter` is the one whose logs this node uses. */
    readonly routing: { readonly datacenter: string };
    /** "absent": the datacenter has no replicas. "down": this node reaches none of them. */
    stateOf(datacenter: string): "up" | "down" | "absent";
    readonly version: {
      readonly current: Version;
      readonly status: UpgradeStatus;
      /** Starts to raise the version despite holds. Returns why that isn't possible, or undefined. */
      finish(): string | undefined;
    };
    /** The state of the replication logs; undefined while there are none. */
    report(): LogReport | undefined;
    /** Why transactions don't work yet, in a new cluster. */
    readonly formation: { readonly whyUnformed: string | undefined };
    readonly ring: {
      /** Undefined unless the ring is changing. */
      readonly change: { readonly ring: Topology } | undefined;
    };
    readonly status: {
      /** Whether the replicas of a node are complete; undefined if that isn't known. */
      hasAllKeysAt(node: RingNode): boolean | undefined;
      /** True if the node's heartbeats show that it would answer a request at once. */
      isResponsive(node: RingNode): boolean;
      /** The nodes that have a fault, by the address of their peer port. */
      readonly faults: ReadonlyMap<string, Fault>;
    };
  };
  readonly missedWrites: { totalOf(replica: string): number };
  readonly coordinator: {
    /** `replicas` are by node index. */
    readonly cluster: { readonly replicas: readonly Replica[] };
    /** Requests by command id. */
    readonly commandCounts: Float64Array;
    /** Pooled objects: created since the start, and free for reuse. */
    readonly pooled: { readonly created: number; readonly idle: number };
  };
}
