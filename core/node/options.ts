/** The constructor parameters of a node: its options, and the parts it is built from. */
import type { HomeKeys } from "../contracts/homes.ts";
import type { DataOptions } from "../replication/membership/cluster_map_manager.ts";
import type { PrivateCopies } from "../contracts/spanning.ts";
import type { Capacity } from "../contracts/capacity.ts";
import type { ClusterClock, Tick } from "../system/clock.ts";
import type { Levels } from "../pipeline/consistency.ts";
import type { DataStore } from "../contracts/datastore.ts";
import type { DescriptorReserve } from "../system/descriptor_reserve.ts";
import type { GossipPort } from "../contracts/gossip_port.ts";
import type { BacklogOptions } from "../replication/log/backlog_folder.ts";
import type { LogArchive } from "../system/log_archive.ts";
import type { Logger } from "../system/logger.ts";
import type { Backpressure } from "../net/backpressure.ts";
import type { PeerOptions } from "../net/peer.ts";
import type { NodeState } from "../contracts/node_state.ts";
import type { FixedOptions } from "../frontend/node_view.ts";
import type { OutputLimits } from "../pipeline/output_limits.ts";
import type { PeerCodec } from "../contracts/peer_codec.ts";
import type { ProcessInfo } from "../system/process_info.ts";
import type { Protocol } from "../frontend/protocol.ts";
import type { Random } from "../system/random.ts";
import type { RemoteOutages } from "./remote_outages.ts";
import type { WorkerRole } from "./workers.ts";
import type { HashName } from "../ring/hash/mod.ts";
import type { NodeDescription, Topology } from "../ring/topology.ts";
import type { ClientIdentity } from "../stats/client_usage.ts";
import type { HotKeysOptions } from "../stats/hot_keys.ts";
import type { SlowLogOptions } from "../stats/slow_log.ts";
import type { DeferredWriteLimits } from "../storage/deferred_writes.ts";
import type { Tracer } from "../contracts/tracer.ts";
import type { Address, Transport } from "../system/transport.ts";
import type { SettingsFile } from "./settings/cluster_settings.ts";
import type { Watchdog } from "../contracts/request_guard.ts";

/** The client ports in protected mode. `plain` exempts the TLS ports, because they require client certificates. */
export type ProtectedPorts = "all" | "plain" | "none";

/** Options of the same name in the configuration are explained in docs/reference/options.md. */
export interface NodeOptions extends FixedOptions {
  readonly version: string;
  /** Name of the pool in the configuration; also the key of its object in the stats JSON. */
  readonly poolName: string;
  /** The address for clients that use TLS. */
  readonly listenTls?: Address | undefined;
  /** The address of the peer port. Undefined if other nodes can't connect. */
  readonly dynListen: Address | undefined;
  /** The maximum number of clients; 0 for no limit. */
  readonly clientsMax: number;
  /** The time after which an idle client is closed; 0 for never. */
  readonly clientIdleMsMax: number;
  /** The maximum number of unanswered requests of one client. */
  readonly clientPendingMax: number;
  /** Under heavy load, the requests of many clients begin together (net/request_coalescer.ts). */
  readonly coalesceRequests?: boolean;
  /**
   * How long a client may hold memory that others need, and how long clients are given to read their last replies at
   * shutdown.
   */
  readonly patienceMs: number;
  readonly outputLimits: OutputLimits;
  readonly password: string | undefined;
  readonly adminToken?: string | undefined;
  /** The ports that refuse remote clients while no password is set (auth.ts). Default: none. */
  readonly protectedPorts?: ProtectedPorts;
  /** True if every client port requires a certificate. */
  readonly needsCertificate?: boolean;
  /** Why the default user must remain an administrator without a password; undefined if it needn't. */
  readonly passwordRefusal?: string | undefined;
  readonly levels: Levels;
  /** The options that must be equal on all nodes, by name. */
  readonly commonOptions?: Readonly<Record<string, string>>;
  readonly slowLog: SlowLogOptions;
  readonly hotKeys: HotKeysOptions;
  /** On average one client request out of this many is traced; 0 for none. */
  readonly traceSampleEvery: number;
  readonly hash: HashName;
  /** The two characters that delimit a hash tag, or undefined. */
  readonly hashTag: string | undefined;
  /** Key prefixes that are hashed without the rest. */
  readonly hashTagPrefixes: readonly string[];
  /** Writes of a pipeline for different owners run one after the other, and no command is split. */
  readonly strictOrder?: boolean;
  /** At quorum levels, split commands are atomic, and pushes to queues wait for earlier writes of their pipeline. */
  readonly atomicCommands?: boolean;
  /** The cluster keeps keys together that are used together, if all members have this option. */
  readonly autoKeepTogether?: boolean;
  /** The option `merge`. */
  readonly merged?: readonly HomeKeys[] | undefined;
  readonly privateCopies?: PrivateCopies;
  /** The ring at the start. */
  readonly topology: Topology;
  readonly peers: PeerLinkOptions;
  /** The options of ordered replication (replication/replication.ts). */
  readonly logs?: {
    /** False with `replication: leaderless`. */
    readonly areOffered: boolean;
    /** True with `replication: ordered`, which switches a leaderless cluster. */
    readonly areRequested?: boolean;
    /** True for a static node. Keys in several racks then show that its cluster has been leaderless. */
    readonly mayBeLeaderless?: boolean;
    /** Silence after which a replica counts as down. */
    readonly primaryTimeoutMs: number;
    readonly copyRate?: number;
    /** `backlog_memory`; 0 for the default. */
    readonly backlogMemoryBytes?: number;
    /** The option `read_lease`. */
    readonly usesLeases?: boolean;
    /** The option `hold_upgrade`. */
    readonly holdsUpgrade?: boolean;
  };
  /** The option `watchdog_timeout`; undefined for `auto`. */
  readonly watchdogTimeoutMs?: number | undefined;
  /** The machines with several workers (`describeWorkers`), on which all nodes have to agree. */
  readonly workerLayout?: string | undefined;
  /** The workers of this machine are the whole cluster, and need transactions over their keys. */
  readonly hasLoneWorkers?: boolean;
  /** Undefined for a node that is configured to have no peers: it uses only a cluster map that it has stored itself. */
  readonly membership?: {
    /** Where other nodes reach this one: `host:port`. */
    readonly address: string;
  } | undefined;
  readonly data?: DataOptions | undefined;
  /** The node's initial state. Default: NORMAL. */
  readonly startState?: NodeState;
  readonly deferredWrites: DeferredWriteLimits;
}

/** Options of the links to other nodes: `local` to those of this datacenter, `remote` to those of others. */
export interface PeerLinkOptions {
  /** Links to each peer. */
  readonly localConnections: number;
  readonly remoteConnections: number;
  /** The request timeout; 0 for none. */
  readonly localTimeoutMs: number;
  readonly remoteTimeoutMs: number;
  /** Requests per second on one link; 0 for no limit. */
  readonly remoteRatePerSecond: number;
  /** Longest pause between two attempts to connect. */
  readonly retryMsMax: number;
  /** The maximum number of unanswered requests on one link, in either direction. */
  readonly pendingMax: number;
  /** Eject a peer after `failureMax` failures in a row. */
  readonly autoEject: boolean;
  readonly failureMax: number;
  /** The maximum size of one reply. */
  readonly replyBytesMax: number;
}

/** The options for `Clients.watch`. */
export interface ClientWatch {
  /** The maximum requests per second of one client identity; 0 for no limit. */
  readonly clientRateLimit: number;
  readonly clientIdentity: ClientIdentity;
  readonly logAdminCommands: boolean;
}

export interface NodeParts {
  /** Persists the cluster's state. Without it, the cluster map does. */
  readonly settingsFile?: SettingsFile | undefined;
  /** The folder for temporary files. Default: the system's. */
  readonly dataFolder?: string | undefined;
  readonly readCapacity?: (() => Capacity | undefined) | undefined;
  /** The transport between this node and its peers. */
  readonly transport: Transport;
  /** The networks of `listen` and `listenTls`. Default: `transport`. */
  readonly clientNetworks?: { readonly plain: Transport; readonly tls: Transport | undefined };
  readonly clock: ClusterClock;
  readonly random: Random;
  readonly logger: Logger;
  /** Receives the lines of log_admin_commands, none of which may be suppressed. Default: `logger`. */
  readonly auditLogger?: Logger | undefined;
  /** Receives the log lines about other nodes. Default: `logger`. */
  readonly remoteOutages?: RemoteOutages;
  readonly tick: Tick;
  readonly backpressure: Backpressure;
  readonly descriptors: DescriptorReserve;
  readonly protocol: Protocol;
  readonly peerCodec: PeerCodec;
  readonly dataStore: DataStore;
  readonly processInfo: ProcessInfo;
  readonly tracer: Tracer;
  /** Stores the writes that another datacenter hasn't received, if they don't fit in memory. */
  readonly archive?: LogArchive | undefined;
  /** Takes the place of `archive`, and survives a restart. */
  readonly backlog?: BacklogOptions | undefined;
  /** Undefined unless the node is one of several workers. */
  readonly worker?: WorkerRole | undefined;
  readonly watchdog?: Watchdog | undefined;
  /** Undefined: the node doesn't gossip. */
  readonly gossip?: GossipPort | undefined;
  /** Called when the cluster map has been read, and after each change. */
  onMapChange?(): void;
  /** Called when the node at this address has answered on a new connection. */
  onPeerConnected?(address: string): void;
  /** Called when the node's data must not be used, so the node has to stop. During startup, `start` throws instead. */
  onRefused?(reason: string): void;
}

const INBOUND_PEERS_MIN = 256;

/**
 * Maximum number of connections from other nodes. Each node opens a link for each reply format, and `peers` has its
 * likely options. The rest is for nodes that reconnect before their old connections are found to be dead.
 */
export function inboundPeersMax(peers: PeerLinkOptions, nodeCount: number): number {
  return Math.max(INBOUND_PEERS_MIN, 8 * nodeCount * Math.max(peers.localConnections, peers.remoteConnections));
}

/** The options of the links to one peer. */
export function linkOptionsOf(
  options: PeerLinkOptions,
  sameDatacenter: boolean,
): Omit<PeerOptions, "host" | "port" | "rack" | "hop"> {
  const { replyBytesMax, retryMsMax, pendingMax, autoEject, failureMax } = options;
  const shared = { replyBytesMax, retryMsMax, retryAfterMs: retryMsMax, pendingMax, autoEject, failureMax };
  return sameDatacenter
    ? { ...shared, sameDatacenter, size: options.localConnections, timeoutMs: options.localTimeoutMs, ratePerSecond: 0 }
    : {
      ...shared,
      sameDatacenter,
      size: options.remoteConnections,
      timeoutMs: options.remoteTimeoutMs,
      ratePerSecond: options.remoteRatePerSecond,
    };
}

/** Called during `start`. */
export interface StartSteps {
  /** Called when the ports are bound. An error aborts the start. */
  onListening?(): void | Promise<void>;
  /** Returns the ring to start with and its contacts, or undefined for the ring of the options. Must not fail. */
  findNodes?(): Promise<[topology: Topology, contacts?: readonly NodeDescription[]] | undefined>;
}
