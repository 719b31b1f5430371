/** The other nodes, as this node connects to them, and what they tell each other. */
import type { RepairCause } from "../reports/verify_report.ts";
import { BASE_VERSION, describeTooOld, OWN_VERSION, PREVIOUS_VERSION } from "../contracts/cluster_version.ts";
import { digestOf } from "../contracts/precedence.ts";
import type { NodeView } from "../frontend/node_view.ts";
import { Peer } from "../net/peer.ts";
import type { PeerNode, Peers } from "../net/peers.ts";
import type { ClusterMapManager } from "../replication/membership/cluster_map_manager.ts";
import type { Replication } from "../replication/replication.ts";
import {
  describeHashing,
  describeRejection,
  type NodeReport,
  readReport,
  type Rejection,
  releaseOf,
  type ReportedClientPorts,
  writeReport,
} from "../reports/node_report.ts";
import type { Topology, TopologyNode } from "../ring/topology.ts";
import { sleep } from "../system/clock.ts";
import { withFields } from "../system/logger.ts";
import { addressOf } from "../system/transport.ts";
import type { DatacenterWatches } from "./datacenters.ts";
import type { EventLog } from "./event_log.ts";
import type { AutoGrouping } from "./groups/auto_grouping.ts";
import type { DatacenterView } from "./insight/datacenter_view.ts";
import { linkOptionsOf, type NodeOptions, type NodeParts } from "./options.ts";
import type { ClusterSettings } from "./settings/cluster_settings.ts";
import { tellsTime } from "./time/members.ts";
import type { Timekeeper } from "./time/timekeeper.ts";
import type { Workers } from "./workers.ts";

/** What these functions need of their node. */
export interface PeersNode extends Pick<NodeView, "clock" | "logger" | "metrics" | "dataStore" | "pubsub"> {
  readonly auth: NodeView["auth"] & { readonly adminToken: string | undefined };
  readonly options: NodeOptions;
  readonly parts: NodeParts;
  readonly topology: Topology;
  readonly ring: { readonly latest: Topology };
  readonly peers: Peers;
  readonly workers: Workers | undefined;
  readonly timeouts: { readonly multiplier: number };
  readonly autoGrouping: Pick<AutoGrouping, "report" | "receive" | "advice">;
  readonly logs: Pick<Replication, "hasLogs" | "routing" | "ring" | "members" | "status" | "version" | "update">;
  readonly homeTraffic: { readonly report: NodeReport["homeTraffic"] };
  readonly contention: Pick<NodeReport, "contested">;
  readonly map: ClusterMapManager;
  readonly ports: { readonly serving: boolean };
  readonly datacenterView: DatacenterView;
  readonly eventLog: EventLog;
  readonly time: Pick<Timekeeper, "onConnected" | "hasAnswered">;
  readonly keyChanges: { update(): void };
  readonly reachability: { readonly isCutOff: boolean; heard(): void };
  readonly autoRepair: {
    readonly requestId: number;
    hear(address: string, requestId?: number, cause?: RepairCause): void;
    readonly isPendingForGaps: boolean;
  };
  readonly settings: ClusterSettings;
  readonly datacenters: DatacenterWatches<TopologyNode>;
  readonly clientAddresses: { readonly reported: ReportedClientPorts };
  readonly serviceLevel: { readonly reported: number | undefined };
}

/** The interval at which `awaitPeers` checks whether the peers have connected. */
const CHECK_MS = 10;

export function createPeer(node: PeersNode, { host, port, rack, datacenter }: PeerNode): Peer {
  const { parts, options, metrics: { measures } } = node;
  const sameDatacenter = datacenter === options.datacenter;
  const peer: Peer = new Peer(
    {
      host,
      port,
      rack: sameDatacenter ? rack : `${datacenter}/${rack}`,
      hop: sameDatacenter ? measures.peers : measures.remotePeers,
      shardListener: node.pubsub.announcer.shardListener,
      sameRack: sameDatacenter && rack === options.rack,
      onInterest: () => node.keyChanges.update(),
      report: () => writeReport(createOwnReport(node, true)),
      onInsight: (bytes, start, end) => node.datacenterView.receiveResponse(bytes, start, end, peer.name),
      refusesLegacy: () => node.logs.ring.refusesLegacyPeers,
      onForeign: () => onForeign(node, peer),
      onRejected: (rejection) => onRejected(node, peer, rejection),
      onConnected() {
        if (peer.isRefused) node.logger.error("{problem}", { category: "peers", problem: describeRefused(peer) });
        node.settings.options?.usePeers();
        node.time.onConnected(peer.name);
        node.settings.users.compare(peer);
        node.eventLog.onConnected(peer);
        parts.onPeerConnected?.(peer.name);
        // Requests may be waiting only for this handshake, because a C Dynomite node announces nothing.
        if (node.logs.routing.whyNoKeys !== undefined && peer.legacy) queueMicrotask(() => node.logs.update());
      },
      ...linkOptionsOf(options.peers, sameDatacenter),
    },
    parts.protocol,
    parts.peerCodec,
    { ...parts, logger: withFields(parts.remoteOutages ?? node.logger, { category: "peers", rack, datacenter }) },
    parts.gossip,
  );
  peer.pool.scaleTimeout(node.timeouts.multiplier);
  return peer;
}

export function createOwnReport(node: PeersNode, isFirst = false): NodeReport {
  const { topology, options, dataStore, metrics: { measures }, datacenters, clientAddresses } = node;
  const { datacenter, rack, tokens, claimed = tokens } = topology.local;
  const { requests = null, errors = null, p99 = null } = measures.history.latest ?? {};
  const { map, memberId } = node.map;
  return {
    datacenter,
    rack,
    token: claimed[0] ?? -1,
    hashing: describeHashing(options),
    options: {
      ...options.commonOptions,
      requirepass: fingerprintOf(node.auth.users?.defaultPasswords ?? node.auth.password),
      admin_token: fingerprintOf(node.auth.adminToken),
    },
    cluster: map?.cluster,
    member: map && memberId !== undefined ? { id: memberId, address: map.node.address } : undefined,
    ...(options.workerLayout === undefined ? {} : { workers: options.workerLayout }),
    handsOver: node.logs.routing.handsOver,
    hasLogs: node.logs.hasLogs || undefined,
    advice: node.autoGrouping.advice.length > 0 ? node.autoGrouping.advice : undefined,
    grouping: node.autoGrouping.report,
    homeTraffic: node.homeTraffic.report,
    contested: node.contention.contested,
    release: OWN_VERSION,
    hasInsight: true,
    readsChanges: true,
    isFirst,
    keys: dataStore.keyCount?.() ?? null,
    requests,
    errors,
    p99,
    links: [...datacenters.links],
    unsent: datacenters.unsent,
    settling: datacenters.settling,
    ...node.settings.reported,
    repair: node.autoRepair.requestId,
    ...node.autoRepair.isPendingForGaps && { repairsGaps: true },
    isCutOff: node.reachability.isCutOff || undefined,
    capacity: node.ports.serving ? node.parts.readCapacity?.() : undefined,
    oldLocks: node.logs.status.oldLocks,
    clients: clientAddresses.reported,
    serviceLevel: node.serviceLevel.reported,
    replicationProblem: node.peers.list().filter(({ isRefused }) => isRefused).map(describeRefused)[0] ??
      node.logs.ring.whyNotOrdered,
  };
}
function describeRefused({ name }: Peer): string {
  return `${name} runs C Dynomite, which this cluster with ordered replication refuses. Stop it, or first restart ` +
    "each other node with replication: leaderless";
}
/** A digest of a secret. It is deliberately too short to identify a password, because links may be unencrypted. */
function fingerprintOf(secret: string | undefined): string {
  return secret ? digestOf(secret).slice(0, 4) : "";
}
export function sendReports(node: PeersNode): void {
  const report = writeReport(createOwnReport(node));
  for (const peer of node.peers.list()) peer.sendReport(report);
}

/** Returns this node's report if the sender belongs to another cluster, or has no right to its place. */
export function receiveReport(node: PeersNode, bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
  const report = readReport(bytes, start, end);
  const sender = report &&
    node.ring.latest.nodes.find(({ datacenter, rack, tokens }) =>
      datacenter === report.datacenter && rack === report.rack && tokens.includes(report.token)
    );
  const peer = sender && node.peers.find(addressOf(sender));
  // A node accepts settings and users only from the cluster that it belongs to.
  if (peer !== undefined && !node.logs.routing.isAgreed) node.map.join(report!.cluster);
  const answer = (rejection?: Rejection) =>
    writeReport({
      ...createOwnReport(node),
      credentials: undefined,
      secrets: undefined,
      grouping: undefined,
      rejection,
    });
  if (!node.map.isForeign(report?.cluster)) {
    const rejection = report?.member &&
      node.logs.members.findRejection({ ...report, tokens: [report.token] }, report.member.address, report.member.id);
    return rejection ? answer(rejection) : void useReport(node, peer, report);
  }
  const own = answer();
  // The sender may merely have the same tokens as this peer. If it really is the peer, it answers this report.
  if (peer === undefined) {
    const { datacenter, rack, token } = report!;
    node.map.addForeignNode({ datacenter, rack, tokens: [token], name: `the node in ${datacenter}/${rack}` });
    countForeign(node);
  } else if (peer.foreignCluster === undefined) {
    peer.pool.reconnectNow();
    peer.sendReport(own);
  }
  return own;
}
function onRejected({ map, logs, options }: PeersNode, peer: Peer, rejection: Rejection): void {
  const [{ members }, { local }] = [logs, options.topology];
  // The peer may not have heard yet that this node is the member. But a move of this node's data needs no decision.
  const isOutdated = rejection.reason === "taken" && members.idAt(local) === map.memberId &&
    members.standingOf(local, rejection.holderId) !== "member";
  if (isOutdated) queueMicrotask(() => peer.reset());
  else map.stop(describeRejection(rejection));
}
function onForeign(node: PeersNode, { name, foreignCluster }: Peer): void {
  node.logger.error("peer {peer} is ignored: its data belongs to the cluster {theirs}, and this node's to {own}", {
    category: "peers",
    peer: name,
    theirs: foreignCluster,
    own: node.map.cluster,
  });
  countForeign(node);
}
function countForeign(node: PeersNode): void {
  const foreign = node.ring.latest.nodes.map((other) => ({ ...other, name: addressOf(other) }))
    .filter(({ name }) => node.peers.find(name)?.foreignCluster !== undefined);
  node.map.countForeign(foreign, !node.ports.serving);
}
/** Applies a peer's report. The peer has connected to this node, so the links to it are retried immediately. */
function useReport(node: PeersNode, peer: Peer | undefined, report: NodeReport | undefined): void {
  const isOwnWorker = peer !== undefined && node.workers?.has(peer.name) === true;
  if (report !== undefined && !isOwnWorker) node.reachability.heard();
  if (report !== undefined) node.map.confirm();
  if (peer === undefined) return;
  peer.report = report;
  node.logs.version.oldestPeer = Math.min(...node.peers.list().map(lastReleaseOf));
  if (report!.isFirst && isTooOld(peer)) {
    node.logger.error("peer {peer} runs a release that is too old; upgrade it", { category: "peers", peer: peer.name });
  }
  // The peer's requests follow, which a new node must not answer from its empty datastore.
  if (report!.isFirst && report!.handsOver && !node.logs.routing.isAgreed && !node.logs.routing.mayBeJoining) {
    node.logs.update();
  }
  peer.pool.reconnectNow();
  node.settings.merge(report!);
  node.settings.users.compare(peer);
  if (report!.grouping !== undefined) node.autoGrouping.receive(report!.grouping);
  const cause = report!.repairsGaps ? "gaps" : report!.settling?.awaitsRepair ? "conflicts" : undefined;
  node.autoRepair.hear(peer.name, report!.repair, cause);
  const problem = report!.isFirst ? hashingProblem(node, peer) : undefined;
  if (problem !== undefined) node.logger.error("clients can't find keys: {problem}", { category: "peers", problem });
  const keys = node.dataStore.keyCount?.() ?? 0;
  if (isOwnWorker || !report!.isFirst || report!.keys !== 0 || keys === 0) return;
  const { hasLogs, handsOver, topology } = node.logs.routing;
  const joins = handsOver && !topology.owners.some((owner) => addressOf(owner) === peer.name);
  const next = hasLogs || joins ? "it will receive a full resync" : lackOf(node);
  const fields = { category: "peers", peer: peer.name, next };
  node.logger.warn("peer {peer} has no keys, unlike this node: {next}", fields);
}
function lastReleaseOf({ report }: Peer): number {
  return report === undefined ? OWN_VERSION : releaseOf(report);
}
function isTooOld(peer: Peer): boolean {
  return lastReleaseOf(peer) < PREVIOUS_VERSION;
}
/** Describes a mismatch of the hash or the worker layout, which makes nodes look for keys at the wrong owners. */
function hashingProblem({ options, parts }: PeersNode, { report, name }: Peer): string | undefined {
  if (report === undefined) return undefined;
  const own = describeHashing(options);
  if (report.hashing !== own) return `expected ${report.hashing}, as on ${name}, got ${own}`;
  // With gossip, a node learns the workers that aren't in its dyn_seeds.
  if (report.workers === options.workerLayout || parts.gossip !== undefined) return undefined;
  const [theirs, ours] = [report.workers, options.workerLayout].map((text) => text ?? "no node with several workers");
  return `workers and dyn_seeds: expected ${theirs}, as on ${name}, got ${ours}`;
}
/** Describes when an empty node receives the existing keys, while there are no replication logs. */
function lackOf({ logs, parts: { protocol } }: PeersNode): string {
  if (logs.ring.canStartLogs) {
    return "it is missing all earlier keys until all nodes are up, and then receives a full resync";
  }
  const cure = protocol.copies === undefined ? "clients write them again" : "`dynomite verify --repair` copies them";
  return `it is missing all earlier keys until ${cure}`;
}

/**
 * Settles when the other nodes that are up have connected to this one and told it the time, or after `limitMs`:
 * before that, it misses writes. Throws if they have a different hash or worker layout, or run a release that is too
 * old.
 */
export async function awaitPeers(node: PeersNode, limitMs: number): Promise<void> {
  const { clock } = node;
  const deadline = clock.now() + limitMs;
  const isMissing = (peer: Peer) => {
    if (!peer.up || peer.legacy) return false;
    return peer.report === undefined || (clock.isUnconfirmed && tellsTime(peer) && !node.time.hasAnswered(peer.name));
  };
  while (node.peers.list().some(isMissing) && clock.now() < deadline) {
    await sleep(CHECK_MS, clock);
  }
  const problem = node.peers.list().map((peer) => hashingProblem(node, peer)).find((problem) => problem !== undefined);
  if (problem !== undefined) throw new Error(problem);
  // Once the members have agreed on a later version, such a peer is the one that has to go.
  const { agreed = BASE_VERSION } = node.map.restored?.agreement?.version ?? {};
  const tooOld = agreed < PREVIOUS_VERSION ? node.peers.list().filter(isTooOld) : [];
  if (tooOld.length > 0) throw new Error(describeTooOld(tooOld.map(({ name }) => name)));
}

/** Warns if this node is empty although its peers have keys. To be called when the node is ready. */
export function warnIfEmpty(node: PeersNode): void {
  const { dataStore, peers, logs, logger } = node;
  const machines = peers.list().filter(({ name }) => node.workers?.has(name) !== true);
  const others = Math.max(0, ...machines.map(({ report }) => report?.keys ?? 0));
  // A node that owns no tokens yet gets its keys when it joins.
  const getsKeys = logs.hasLogs || logs.routing.topology.local.tokens.length === 0;
  if (dataStore.keyCount?.() !== 0 || others === 0 || getsKeys) return;
  logger.warn("this node has no keys, but another node has {others}: {next}", { others, next: lackOf(node) });
}
