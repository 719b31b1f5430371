/** Creates a node's `Replication` (replication/replication.ts), and connects it to the node's other parts. */
import type { RepairCause } from "../reports/verify_report.ts";
import type { UseWatcher } from "../replication/replica/base/home_host.ts";
import { Feature } from "../contracts/cluster_version.ts";
import type { EvictionMarks } from "../contracts/eviction_marks.ts";
import type { KeyName } from "../effects/effect.ts";
import { encodeLatin1 } from "../lib/bytes.ts";
import { memoized } from "../lib/memoized.ts";
import { LogLink } from "../net/log_link.ts";
import type { Peers } from "../net/peers.ts";
import type { NodeOptions, NodeParts } from "./options.ts";
import type { KeySampler } from "../replication/replica/base/log_node.ts";
import type { Residency } from "../contracts/residency.ts";
import { logSizes } from "../replication/cluster/log_sizes.ts";
import type { ClusterMapManager } from "../replication/membership/cluster_map_manager.ts";
import type { StateReceiver } from "../replication/membership/log_peers.ts";
import { Replication } from "../replication/replication.ts";
import type { Partitioner } from "../ring/partitioner.ts";
import type { Protocol } from "../frontend/protocol.ts";
import { KeyList, type Request, Routing } from "../pipeline/request.ts";
import type { RequestGate } from "../frontend/request_gate.ts";
import type { ClientView } from "../contracts/client_view.ts";
import type { Stats } from "../stats/stats.ts";
import type { TopologyNode } from "../ring/topology.ts";
import { addressOf } from "../system/transport.ts";
import type { Verifier } from "../verify/verifier.ts";
import { stepBytesMaxOf } from "../effects/locks.ts";
import { withFields } from "../system/logger.ts";
import { heapBudgetOf } from "../system/process_info.ts";
import type { MessageParts, RangeHold } from "../replication/control/replication_parts.ts";
import type { Timeouts } from "./timeouts.ts";
import type { Clients } from "./clients.ts";

/** The share of the heap that replication log entries may use, and the absolute limit. */
const HEAP_SHARE = 1 / 8;
const LOG_BYTES_MAX = 64 * 1024 * 1024;
/** The default of `backlog_memory`, relative to the heap, and its minimum. */
const MERGING_SHARE = 1 / 4;
const MERGING_BYTES_MIN = 64 * 1024 * 1024;
/** The maximum bytes of client requests that wait for their primary. Above it, clients are throttled. */
const REQUEST_BYTES_MAX = 16 * 1024 * 1024;

const PRIMARY_TIMEOUT_MS = 1000;
const HEARTBEAT_MS = 100;
const ELECTION_MS = 50;
const READ_WAIT_MS = 100;
/** The timing `outageWait`, in units of `primary_timeout`. */
const OUTAGE_TIMEOUTS = 2;

export interface ReplicationOwner {
  readonly homes: { readonly residency: Residency | undefined };
  readonly peers: Peers;
  readonly partitioner: Partitioner;
  readonly map: ClusterMapManager;
  readonly autoGrouping: { readonly sampler: KeySampler | undefined };
  readonly contention: UseWatcher;
  readonly gate: RequestGate;
  readonly resting: { readonly all: readonly string[] };
  readonly ring: { reroute(): void };
  readonly ports: { readonly coalescer: { restart(): void } | undefined };
  readonly states: { set(state: "LEAVING"): unknown };
  readonly timeouts: Pick<Timeouts, "scale">;
  readonly metrics: { readonly stats: Pick<Stats, "missed_writes"> };
  readonly autoRepair: {
    request(reason: string, cause?: RepairCause): void;
    readonly pendingCause: RepairCause | undefined;
  };
  readonly verifier: Pick<Verifier, "repair" | "movePrivateCopies">;
  readonly repairs: { readonly held: { readonly areRepaired: boolean } };
  readonly clients: Pick<Clients, "list">;
  readonly logs: Pick<Replication, "hasLogs" | "version">;
  readonly settings: { readonly state: StateReceiver & EvictionMarks & { readonly isComplete: boolean } | undefined };
}

export function createReplication(
  options: NodeOptions,
  parts: NodeParts,
  owner: ReplicationOwner,
  messages?: MessageParts,
): Replication {
  const { dataStore: { logDatastore: datastore }, peerCodec, processInfo, backpressure } = parts;
  const { peers, partitioner } = owner;
  const nameOf = memoized(addressOf);
  const peerOf = (node: Pick<TopologyNode, "host" | "port">) => peers.find(nameOf(node));
  const logger = withFields(parts.logger, { category: "log" });
  const primaryTimeout = options.logs?.primaryTimeoutMs ?? PRIMARY_TIMEOUT_MS;
  const timings = {
    primaryTimeout,
    heartbeatInterval: Math.min(HEARTBEAT_MS, Math.round(primaryTimeout / 4)),
    electionTimeout: ELECTION_MS,
    get requestTimeout() {
      return options.peers.localTimeoutMs * owner.timeouts.scale || Infinity;
    },
    readWait: READ_WAIT_MS,
    outageWait: OUTAGE_TIMEOUTS * primaryTimeout,
  };
  const heapBytes = heapBudgetOf(processInfo);
  const sizes = {
    ...logSizes(Math.min(LOG_BYTES_MAX, heapBytes * HEAP_SHARE), stepBytesMaxOf(options.maxRequestBytes)),
    merging: options.logs?.backlogMemoryBytes || Math.max(MERGING_BYTES_MIN, heapBytes * MERGING_SHARE),
  };
  const requestBytesMax = Math.min(REQUEST_BYTES_MAX, backpressure.requests.limitBytes / 2);
  const offersLog = options.logs?.areOffered ?? false;
  const hasGossip = parts.gossip !== undefined;
  const ring = {
    canChange: options.workerLayout === undefined || hasGossip || options.hasLoneWorkers === true,
    hasGossip,
    founders: options.data?.joined?.founders ?? [],
    isRequested: options.logs?.areRequested === true,
    mayBeLeaderless: options.logs?.mayBeLeaderless === true,
    holdsUpgrade: options.logs?.holdsUpgrade === true,
  };
  const leases = {
    // The former process of this node may have granted a lease until now.
    startedAt: parts.clock.now(),
    areUsed: options.logs?.usesLeases === true,
    // A static node of 0.7 grants leases, but forgets them when it restarts.
    areSafe: () => options.data?.joined !== undefined || owner.logs.version.allows(Feature.StaticState),
  };
  const copyRate = options.logs?.copyRate;
  const mayDropReplies = () => owner.logs.version.allows(Feature.DroppedReplies);
  const mayLogConditions = () => owner.logs.version.allows(Feature.Conditions);
  const mayBackdate = () => owner.logs.version.allows(Feature.TransactionStamps);
  const mayCompact = () => owner.logs.version.allows(Feature.CompactBacklogs);
  const mayStageSnapshots = () => owner.logs.version.allows(Feature.StagedSnapshots);
  const formats = { mayDropReplies, mayLogConditions, mayBackdate, mayCompact, mayStageSnapshots };
  return new Replication({ offersLog, ...ring, copyRate, timings, leases, ...formats, sizes, requestBytesMax }, {
    ...parts,
    logger,
    datastore,
    map: owner.map,
    messages,
    isForeign: (node) => peerOf(node)?.foreignCluster !== undefined || peerOf(node)?.isRefused === true,
    isUp: (node) => peerOf(node)?.up === true,
    refusesConnections: (node) => peerOf(node)?.pool.isRefused === true,
    isReady(node) {
      const peer = peerOf(node);
      return peer !== undefined && peer.up && !peer.legacy;
    },
    willAnnounce: (node) => peerOf(node)?.movesKeys === true,
    reportsLogs: (node) => peerOf(node)?.report?.hasLogs === true,
    reportsMoves(node) {
      const report = peerOf(node)?.report;
      return report && report.handsOver === true;
    },
    connect: ({ host, port }, link) =>
      new LogLink({ kind: "tcp", host, port }, peerCodec, { ...parts, logger }, link, primaryTimeout),
    onHandshake: (address) => peerOf(address)?.pool.reconnectNow(),
    state: owner.settings.state,
    marks: owner.settings.state,
    mayEvictLocally: () => owner.logs.version.allows(Feature.LocalEviction),
    onAskedToLeave: () => void owner.states.set("LEAVING"),
    partitioner,
    sampler: owner.autoGrouping.sampler,
    uses: owner.contention,
    coalescer: options.coalesceRequests ? { restart: () => owner.ports.coalescer?.restart() } : undefined,
    onBusy: (busy) => void (backpressure.busyLink = busy),
    holdRequests: (hold) => owner.gate.hold(hold && holdsRequest(hold, parts.protocol, partitioner)),
    isIdle: () => isIdle(owner, parts),
    missedWrites: () => owner.metrics.stats.missed_writes,
    repair: (rule) => owner.verifier.repair(rule),
    areRepaired: () => owner.repairs.held.areRepaired,
    restingDatacenters: () => owner.settings.state?.isComplete ? owner.resting.all : undefined,
    listWith: (datacenter) => owner.homes.residency?.listWith(datacenter) ?? [],
    onMayDiffer: (reason, cause) => owner.autoRepair.request(reason, cause),
    pendingRepair: () => owner.autoRepair.pendingCause,
    movePrivateCopies: () => owner.verifier.movePrivateCopies(),
    markWrites() {
      const marks = new Map(owner.clients.list().map((client) => [client, client.replies.order.markWrites()]));
      return () => owner.clients.list().every((client) => client.replies.isBlocked || marks.get(client)?.() !== false);
    },
    onChange: () => owner.ring.reroute(),
    onUnwritten: () => owner.clients.list().forEach((client) => client.close()),
  }, options.topology);
}

/** No request of a client is in flight, except for those that wait for a key or for a cluster change. */
function isIdle({ clients, logs, peers }: ReplicationOwner, { dataStore }: NodeParts): boolean {
  const isBusy = clients.list().some(({ replies }) =>
    replies.count > 0 && !replies.order.awaitsCluster && !replies.isBlocked
  );
  if (isBusy) return false;
  // A write has a reply as soon as the consistency level is met.
  const isWriting = !logs.hasLogs && peers.list().some(({ pool }) => pool.busyLinks.length > 0);
  const { in_queue, out_queue } = dataStore.queues();
  return !isWriting && in_queue + out_queue === 0;
}

/** Returns a predicate for the requests that may concern a shard that is changing. */
function holdsRequest({ spares }: RangeHold, protocol: Protocol, partitioner: Partitioner) {
  const keys = new KeyList();
  const sparesKey = ({ key, database }: KeyName) =>
    spares?.(partitioner.tokenOf(encodeLatin1(key), 0, key.length, database));
  return (sent: Request, { session, watchedKeys }: ClientView): boolean => {
    const request = protocol.transactions?.executedBy(sent, session) ?? sent;
    if (request !== sent && watchedKeys !== undefined && !watchedKeys.keys?.every(sparesKey)) return true;
    const { routing, asksDatastores } = request.command;
    if (spares === undefined || routing === Routing.AllNodes) return true;
    if (routing === Routing.Local) return asksDatastores === true;
    if (routing === Routing.Refused || routing === Routing.Subscribers) return false;
    const isSpared = (arg: number) =>
      spares(partitioner.tokenOf(request.bytes, request.argStart(arg), request.argEnd(arg), request.database));
    if (routing === Routing.Owner && !partitioner.hasDatabaseRule) return !isSpared(request.keyArg);
    keys.clear();
    protocol.findKeys(request, keys);
    return keys.count === 0 || !keys.complete || protocol.spanning?.runsAtCoordinator(request, partitioner) ||
      !keys.args.slice(0, keys.count).every(isSpared);
  };
}
