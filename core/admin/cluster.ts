/** The ring as operators, Dyno clients and new nodes read it. */
import { amount, duration } from "../lib/amounts.ts";
import { describeTwoRacks } from "../pipeline/consistency.ts";
import { FailureKind } from "../pipeline/reply.ts";
import type { AutomaticBody, NodeReplicas, Notice, RegionLink, TopologyBody } from "../reports/admin_bodies.ts";
import type { ClientAddress } from "../pipeline/slots.ts";
import {
  type DatacenterFigures,
  type DatacenterStatus,
  describeFigures,
  describeResting,
} from "../reports/datacenter_status.ts";
import { describeGroupStatus } from "../reports/grouping_report.ts";
import { type Fault, faultRemedies } from "../reports/health.ts";
import { Kinds, type NodeState } from "../contracts/node_state.ts";
import type { NodeReport } from "../reports/node_report.ts";
import type { ClientProblem, LogReport } from "../frontend/node_view.ts";
import { describeOutage, type Outage } from "../contracts/outage.ts";
import { type Advice, describeAdvice } from "../contracts/key_groups.ts";
import { addressOf, isWildcard } from "../system/transport.ts";
import type { AdminNode, RingNode, RingNotice, Topology } from "./admin_node.ts";
import { findDisagreements } from "./disagreements.ts";
import { describeReplicaSet, replicasByNode } from "./replicas.ts";
import { text } from "./responses.ts";
import { noticesOfUpgrade } from "./upgrade.ts";

/** The state of a node. READ_ONLY or UNAVAILABLE replaces NORMAL while its datastore has an outage. */
export type NodeStatus = NodeState | "READ_ONLY" | "UNAVAILABLE";

export function statusOf(state: NodeState, outage: Outage | undefined): NodeStatus {
  if (state !== "NORMAL" || outage === undefined) return state;
  return outage.kinds === Kinds.Writes ? "READ_ONLY" : "UNAVAILABLE";
}

/** The ring, and what this node knows of the others. */
export interface RingView {
  readonly topology: Topology;
  /** Undefined or empty while the cluster has no id. */
  readonly clusterId?: string | undefined;
  /** The id of this node's data, for `adopt_data`. Undefined or empty if the node stores no cluster map. */
  readonly dataId?: string | undefined;
  stateOf(node: RingNode): NodeStatus;
  /** Why the node doesn't serve all requests; undefined if it does. */
  problemOf(node: RingNode): string | undefined;
  /** True if the given node is in a datacenter that this node can't reach. */
  isCutOff?(node: RingNode): boolean;
  /** The number of writes from this node's clients that the given node missed. */
  missedWritesOf(node: RingNode): number;
  /** The state of the replication logs; undefined while there are none. */
  readonly logs?: LogReport | undefined;
  /** Whether the node's replicas are complete; undefined if unknown. */
  hasAllKeysAt?(node: RingNode): boolean | undefined;
  /** What the table of health has found wrong with the node. */
  faultOf?(node: RingNode): Fault | undefined;
  /** The node's latest report. */
  reportOf?(node: RingNode): NodeReport | undefined;
  readonly clientProblems?: readonly ClientProblem[];
  /** The other datacenters that are unreachable, recovering or behind. */
  readonly datacenters?: readonly DatacenterStatus[];
  readonly figures?: readonly DatacenterFigures[];
  /** True if the link to a datacenter explains why its nodes seem to be down. */
  isLinkDown?(datacenter: string): boolean;
  readonly change?: RingNotice | undefined;
  /** The ring after the pending ring change. */
  readonly next?: Topology | undefined;
  readonly advice?: readonly Advice[];
  readonly automatic?: AutomaticBody;
  /** What is lost if the node is removed or replaced now. */
  lossOf?(node: RingNode): string | undefined;
  /** The nodes that wait to become members, and the progress of an upgrade. */
  readonly memberNotices?: readonly Notice[];
}

const DEAD_REQUEST_LINK: Fault = {
  kind: "broken-link",
  text: "has a broken link: its heartbeats arrive, but requests on another connection get no reply",
};

export function ringOf(node: AdminNode, joinNotices: readonly Notice[] = []): RingView {
  const { topology, dataStore, peers, missedWrites, datacenters, reachability } = node;
  const { faults } = node.logs.status;
  const hasTimedOut = (one: RingNode) => peers.find(addressOf(one))?.outage?.failure.kind === FailureKind.Timeout;
  const faultOf = (one: RingNode) =>
    faults.get(addressOf(one)) ??
      (hasTimedOut(one) && node.logs.status.isResponsive(one) ? DEAD_REQUEST_LINK : undefined);
  const outageOf = (one: RingNode) => {
    if (one === topology.local) return dataStore.outage;
    // A timeout is taken for an outage of the datastore, unless the table of health knows another cause.
    const hasOtherCause = hasTimedOut(one) && (faultOf(one)?.kind ?? "datastore-down") !== "datastore-down";
    return hasOtherCause ? undefined : peers.find(addressOf(one))?.outage;
  };
  return {
    topology,
    clusterId: node.map.cluster,
    dataId: node.map.dataId,
    logs: node.logs.report(),
    hasAllKeysAt: (one) => node.logs.status.hasAllKeysAt(one),
    faultOf: (one) => datacenters.isLinkDown(one.datacenter) ? undefined : faultOf(one),
    change: node.ringChanges.notice,
    next: node.logs.ring.change?.ring,
    advice: node.groupedKeys.advice,
    get automatic() {
      return node.autoGrouping.status;
    },
    lossOf: (one) => node.ringChanges.lossOf(one),
    memberNotices: [
      ...noticesOfFormation(node.logs.formation.whyUnformed),
      ...node.ringChanges.candidateNotices,
      ...joinNotices,
      ...noticesOfUpgrade(node.logs.version.status),
      ...noticesOfEviction(node),
      ...noticesOfRacks(node),
      ...node.resting.all.map(noticeOfRest),
    ],
    reportOf: (one) => node.insight.reportOf(addressOf(one)),
    get clientProblems() {
      return node.insight.findClientProblems();
    },
    get datacenters() {
      return datacenters.statuses;
    },
    get figures() {
      return datacenters.figures;
    },
    isLinkDown: (name) => datacenters.isLinkDown(name),
    isCutOff: (one) => datacenters.isCutOff(addressOf(one)),
    stateOf(one) {
      if (one === topology.local) return statusOf(node.states.own, outageOf(one));
      // The links to a node in an unreachable datacenter notice that only when a reply is due.
      return datacenters.isCutOff(addressOf(one)) ? "DOWN" : statusOf(node.states.of(addressOf(one)), outageOf(one));
    },
    problemOf(one) {
      if (datacenters.isCutOff(addressOf(one))) return `${one.datacenter} can't be reached`;
      if (one === topology.local && reachability.problem !== undefined) return reachability.problem;
      const outage = outageOf(one);
      const peer = peers.find(addressOf(one));
      // While a peer's links are down, their last error is more informative.
      return (peer?.up === false ? peer.pool.lastError : undefined) ?? (outage && describeOutage(outage));
    },
    missedWritesOf: (one) => missedWrites.totalOf(one === topology.local ? dataStore.name : addressOf(one)),
  };
}

/** A standard cluster is told how many of its copies are missing instead (verdict.ts). */
function noticesOfRacks({ topology, levels, options }: AdminNode): Notice[] {
  const { name, racks } = topology.datacenters.find(({ name }) => name === topology.local.datacenter)!;
  const found = describeTwoRacks(name, racks.length, levels);
  if (found === undefined || options.data?.joined !== undefined) return [];
  return [{ about: "settings", name: null, state: "two-racks", problem: false, ...found }];
}

/** `/cluster_describe`: C Dynomite's format, plus `state`. `token` is the first token of the node. */
export function describeCluster({ topology, stateOf }: RingView): unknown {
  const dcs = topology.datacenters.map(({ name, racks }) => ({
    name,
    racks: racks.map((rack) => ({
      name: rack.name,
      servers: rack.nodes.filter((node) => node.tokens.length > 0 || node === topology.local).map((node) => ({
        name: node.name,
        host: node.host,
        port: node.port,
        token: node.tokens[0] ?? 0,
        state: stateOf(node),
      })),
    })),
  }));
  return { dcs };
}

/**
 * `/topology`: all tokens, the percentage of its rack's keys that each node owns, and what operators should know. With
 * replication logs, also the primary of each shard, and how far the others are behind; otherwise these are null.
 */
export function describeTopology(view: RingView, hash: string, hashTag: string | undefined): TopologyBody {
  const { topology, logs } = view;
  const next = view.next && new Map(view.next.nodes.map((node) => [addressOf(node), node.tokens.map(String)]));
  const current = findCurrent(view);
  const replicasOf = logs && replicasByNode(logs, (node) => current[node]!);
  const others = describeOthers(view);
  const datacenters = topology.datacenters.map(({ name, racks }) => ({
    name,
    racks: racks.map(({ name, nodes, ring }) => ({
      name,
      nodes: nodes.map((node) => ({
        name: node.name,
        host: node.host,
        port: node.port,
        tokens: node.tokens.map(String),
        ...next && { next_tokens: next.get(addressOf(node)) ?? [] },
        ownership_percent: Number((ring.ownership(node.index) * 100).toFixed(6)),
        state: view.stateOf(node),
        problem: view.problemOf(node) ?? null,
        ...view.lossOf?.(node) && { loss: view.lossOf(node) },
        missed_writes: view.missedWritesOf(node),
        keys: view.reportOf?.(node)?.keys ?? null,
        requests_per_second: view.reportOf?.(node)?.requests ?? null,
        errors_per_second: view.reportOf?.(node)?.errors ?? null,
        latency_99th: view.reportOf?.(node)?.p99 ?? null,
        replicas: replicasOf === undefined ? null : describeReplicas(replicasOf(node.index), view.hasAllKeysAt?.(node)),
        self: node === topology.local,
        ...(node.worker === undefined ? {} : { worker: node.worker }),
        ...(node.machinePort === undefined ? {} : { machine_port: node.machinePort }),
      })),
    })),
  }));
  const nameOf = (index: number) => addressOf(topology.nodes[index]!);
  return {
    version: topology.version,
    ...view.clusterId ? { cluster_id: view.clusterId } : {},
    ...view.dataId ? { data_id: view.dataId } : {},
    hash,
    hash_tag: hashTag ?? null,
    client_problems: (view.clientProblems ?? []).map(({ what, isForAllKeys, reason, remedy }) => ({
      what,
      all_keys: isForAllKeys,
      reason,
      ...remedy && { remedy },
    })),
    notices: [
      ...findNotices(view),
      ...topology.nodes.flatMap((node) => noticeOfFault(node, view) ?? []),
      ...topology.nodes.flatMap((node) => noticeOfLocks(node, view) ?? []),
      ...view.change === undefined ? [] : [describeChange(view.change)],
      ...findDisagreements(topology.nodes.flatMap((node) => {
        const report = view.stateOf(node) === "DOWN" ? undefined : view.reportOf?.(node);
        return report === undefined ? [] : [[addressOf(node), report] as const];
      })),
      ...view.memberNotices ?? [],
      ...view.advice?.map(noticeOfAdvice) ?? [],
      ...noticesOfGroups(view),
    ],
    ...others.length > 0 && { other_datacenters: others },
    datacenters,
    placements: logs?.replicaSets.map((replicaSet) => ({
      ...describeReplicaSet(replicaSet, nameOf),
      cut_off: replicaSet.replicas.some(({ node }) => view.isCutOff?.(topology.nodes[node]!)),
    })) ?? null,
  };
}

/** For each node: false if it may be missing writes that no primary of its datacenter knows of. */
function findCurrent({ topology, datacenters = [], stateOf, hasAllKeysAt }: RingView): boolean[] {
  const behind = datacenters.flatMap(({ name, state }) =>
    state === "recovering" ? [name, topology.local.datacenter] : state === "behind" ? [] : name
  );
  return topology.nodes.map((node) =>
    ["NORMAL", "JOINING", "LEAVING"].includes(stateOf(node)) && hasAllKeysAt?.(node) !== false &&
    !behind.includes(node.datacenter)
  );
}

function describeOthers(view: RingView): RegionLink[] {
  const { topology, datacenters = [], figures = [] } = view;
  return topology.datacenters.filter(({ name }) => name !== topology.local.datacenter).map(({ name }) => {
    const status = datacenters.find((status) => status.name === name);
    const { unsent, settling } = figures.find((figures) => figures.name === name) ?? {};
    return { ...describeLink({ name, unsent, settling }, status), link_down: view.isLinkDown?.(name) === true };
  });
}

export function describeLink(figures: DatacenterFigures, status: DatacenterStatus | undefined): RegionLink {
  const { name, unsent, settling } = figures;
  const outage = status?.state === "behind" ? undefined : status;
  return {
    name,
    state: outage?.state ?? "connected",
    writes: outage?.writes ?? unsent?.writes ?? null,
    lag_ms: unsent?.ms ?? null,
    backlog_bytes: unsent?.bytes ?? null,
    backlog_limit_bytes: unsent?.bytesMax ?? null,
    unsettled_keys: settling?.keys ?? null,
    conflicts: settling?.conflicts ?? null,
    behind: status?.state === "behind",
    ...status && { summary: status.text },
    text: (status?.text ?? `${name} is connected`) + describeFigures(figures),
  };
}

/** `hasAllKeys` is undefined for a node that has never connected. Its primaries report their resyncs too. */
function describeReplicas(replicas: NodeReplicas, hasAllKeys: boolean | undefined): NodeReplicas {
  return { ...replicas, complete: hasAllKeys !== false && replicas.keys_copied === null };
}

export interface DynoEntry {
  readonly token: string;
  readonly hostname: string;
  readonly ip: string;
  readonly zone: string;
  readonly rack: string;
  readonly dc: string;
  readonly port: string;
  readonly secure_port: string;
  readonly hashtag: string;
}

/**
 * `/REST/v1/admin/cluster_describe`: the token map of Netflix's Dyno clients (HttpEndpointBasedTokenMapSupplier). Every
 * value is a string, numbers too. A client takes the entries of its datacenter and sends a key to the node of its rack
 * (`zone`) with the first token at or after the key's. It rejects a map in which some token of a datacenter occurs more
 * often than another.
 *
 * Racks may have different tokens, so each rack is listed with the tokens of all racks of its datacenter, each with the
 * node that owns it in that rack. The owners stay the same, because no rack has a token between two neighbours of that
 * list.
 *
 * `addressOf` returns where clients connect to a node. For a node that hasn't reported it, such as one of C Dynomite,
 * the ports of this node are given. Nodes that are down stay in the map, which would be rejected without them.
 */
export function dynoTokenMap(
  topology: Topology,
  addressOf: (node: RingNode, usesTls: boolean) => ClientAddress | undefined,
  hashTag: string | undefined,
): DynoEntry[] {
  return topology.datacenters.flatMap(({ name: dc, racks }) => {
    const tokens = [...new Set(racks.flatMap(({ ring }) => [...ring.tokens]))].sort((a, b) => a - b);
    return racks.filter(({ ring }) => ring.size > 0).flatMap(({ name: rack, ring }) =>
      tokens.map((token) => {
        const node = topology.nodes[ring.owner(token)]!;
        const host = (addressOf(node, false) ?? addressOf(node, true) ?? node).host;
        const [plain, tls] = [false, true].map((usesTls) =>
          (addressOf(node, usesTls) ?? addressOf(topology.local, usesTls))?.port
        );
        return {
          token: String(token),
          hostname: host,
          ip: host,
          zone: rack,
          rack,
          dc,
          port: String(plain ?? tls ?? 0),
          secure_port: String(tls ?? plain ?? 0),
          hashtag: hashTag ?? "",
        };
      })
    );
  });
}

/**
 * `/REST/v1/admin/get_seeds`: this node and all it knows, so that others can use this node as their `florida_provider`.
 */
export function showSeeds(topology: Topology): Response {
  const { host } = topology.local;
  if (isWildcard(host)) {
    return text(`dyn_listen: expected an address that other nodes can connect to, got ${JSON.stringify(host)}\n`, 409);
  }
  return text(seedsList(topology));
}

/**
 * `host:port:rack:datacenter:tokens` records joined by `|`. No line break at the end: C Dynomite would read it as part
 * of the last token. Nodes without a token are not in the ring.
 */
export function seedsList({ nodes }: Topology): string {
  return nodes.filter(({ tokens }) => tokens.length > 0)
    .map((node) => `${addressOf(node)}:${node.rack}:${node.datacenter}:${node.tokens.join(",")}`)
    .join("|");
}

/** The maximum number of nodes that one notice names. */
const NAMES_SHOWN = 3;
const GROUPS_SHOWN = 4;

export function findNotices({ topology, datacenters = [], figures = [], stateOf, problemOf }: RingView): Notice[] {
  const links = datacenters.filter(({ state }) => state !== "behind").map((status) => ({
    about: status.state === "resting" ? "members" : "datacenter",
    name: status.name,
    state: status.state,
    problem: status.state === "unreachable",
    text: status.text + figures.filter(({ name }) => name === status.name).map(describeFigures).join(),
    ...status.state === "unreachable" && { remedy: remedyForLink(topology.local.datacenter, status) },
  }));
  const failing = topology.nodes.flatMap((node) => {
    const state = stateOf(node);
    return state === "UNAVAILABLE" || state === "READ_ONLY" ? [{ node, state }] : [];
  });
  const [first] = failing;
  if (first === undefined) return links;
  const datastore = { about: "datastore", problem: true } as const;
  if (failing.length === 1) {
    const text = `the datastore of ${placeOf(first.node)} ${problemOf(first.node)}`;
    return [...links, { ...datastore, name: addressOf(first.node), state: first.state, text }];
  }
  const names = failing.slice(0, NAMES_SHOWN).map(({ node }) => placeOf(node)).join(", ");
  const more = failing.length > NAMES_SHOWN ? ` and ${failing.length - NAMES_SHOWN} more` : "";
  const state = failing.every(({ state }) => state === "READ_ONLY") ? "READ_ONLY" : "UNAVAILABLE";
  const what = state === "READ_ONLY" ? "writes" : "all requests";
  const text = `the datastores of ${failing.length} nodes can't serve ${what}: ${names}${more}`;
  return [...links, { ...datastore, name: null, state, text }];
}

/** A datacenter that some local nodes still reach isn't lost. */
function remedyForLink(own: string, { name, isPartial }: DatacenterStatus): string {
  const check = `Check the network between ${own} and ${name}.`;
  if (isPartial) return check;
  return `${check} If ${name} is lost: dynomite ring plan remove --datacenter ${name} --apply --lose-keys`;
}

function noticeOfRest(name: string): Notice {
  return { about: "members", name, state: "drained", problem: false, text: describeResting(name) };
}

function noticesOfFormation(reason: string | undefined): Notice[] {
  const text = `transactions don't work yet: ${reason}`;
  return reason === undefined ? [] : [{ about: "members", name: null, state: "forming", problem: true, text }];
}

/** Memcached's clients expect evictions, which only new clusters have by default. */
function noticesOfEviction({ parts, insight, topology }: AdminNode): Notice[] {
  if (parts.protocol.name !== "memcached") return [];
  const memories = topology.nodes.map((one) => insight.reportOf(addressOf(one))?.capacity?.memory);
  if (!memories.some((memory) => memory?.limitBytes && !memory.makesRoom)) return [];
  const text = "the eviction policy is noeviction: unlike Memcached, a full node refuses writes";
  const remedy = "To evict items instead: dynomite config set data_store_maxmemory_policy=allkeys-lru";
  return [{ about: "settings", name: null, state: "noeviction", problem: false, text, remedy }];
}

function describeChange({ text, isStuck }: RingNotice): Notice {
  return { about: "ring", name: null, state: isStuck ? "waiting" : "moving", problem: isStuck, text };
}

function noticeOfFault(node: RingNode, { faultOf, stateOf }: RingView): Notice | undefined {
  const fault = faultOf?.(node);
  if (fault === undefined) return undefined;
  const { kind, text } = fault;
  // The node's state already shows this, with the error.
  if (kind === "down" && stateOf(node) !== "NORMAL") return undefined;
  if (kind === "datastore-down" && stateOf(node) === "UNAVAILABLE") return undefined;
  const remedy = faultRemedies[kind];
  return {
    about: "health",
    name: addressOf(node),
    state: kind,
    problem: true,
    text: `${placeOf(node)} ${text}`,
    remedy,
  };
}

function noticeOfLocks(node: RingNode, { reportOf, stateOf }: RingView): Notice | undefined {
  const locks = reportOf?.(node)?.oldLocks;
  if (locks === undefined || stateOf(node) === "DOWN") return undefined;
  const keys = locks.keys.map((key) => JSON.stringify(key)).join(", ") || "all keys";
  const text = `${placeOf(node)} has ${amount(locks.count, "unfinished transaction")}; the oldest has locked ${keys} ` +
    `for ${duration(locks.ms)}. It ends when its other shards have a majority, and its datastores accept writes`;
  return { about: "locks", name: addressOf(node), state: "stuck", problem: true, text };
}

function noticeOfAdvice(advice: Advice): Notice {
  return { about: "keys", name: String(advice.name), state: "apart", problem: false, text: describeAdvice(advice) };
}

/** The largest automatic groups. While all keys have the same owners, groups don't matter. */
function noticesOfGroups({ topology, automatic }: RingView): Notice[] {
  const isSplit = topology.datacenters.some(({ racks }) => racks.some(({ nodes }) => nodes.length > 1));
  if (automatic === undefined || !isSplit) return [];
  const notice = { about: "keys", name: null, state: "together", problem: false };
  const groups = automatic.groups.toSorted((a, b) => (b.bytes ?? 0) - (a.bytes ?? 0));
  const more = `for ${amount(groups.length - GROUPS_SHOWN, "more group")} of keys: dynomite keep-together --list`;
  return [
    ...groups.slice(0, GROUPS_SHOWN).map((group) => ({
      ...notice,
      name: group.name,
      state: group.state,
      text: describeGroupStatus(group),
    })),
    ...groups.length > GROUPS_SHOWN ? [{ ...notice, text: more }] : [],
    ...automatic.refusals.map((text) => ({ ...notice, state: "apart", text })),
  ];
}

function placeOf(node: RingNode): string {
  return `${addressOf(node)} (${node.datacenter}/${node.rack})`;
}
