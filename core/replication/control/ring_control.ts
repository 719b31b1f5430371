/**
 * Lets the rest of the node query and request ring changes, such as a node joining or leaving. The change itself is
 * carried out by membership/reconfigurator.ts.
 */
import type { AutomaticGroups } from "../../contracts/automatic_groups.ts";
import { type GroupRequest, isGranted } from "../../contracts/key_groups.ts";
import type { Topology, TopologyNode } from "../../ring/topology.ts";
import { sleep } from "../../system/clock.ts";
import type { LogPeers } from "../membership/log_peers.ts";
import { canShareLogs } from "../cluster/log_replica_sets.ts";
import { includesPlace, isOneRack, ringId } from "../cluster/cluster_config.ts";
import type { Reconfigurator } from "../membership/reconfigurator.ts";
import type { LogLinks } from "../messages/log_links.ts";
import type { ReplicationParts } from "./replication_parts.ts";
import type { RoutingState } from "./routing_state.ts";

/** How often a leaving node checks whether its keys have moved. */
const POLL_MS = 50;

interface Dependencies {
  readonly parts: ReplicationParts;
  readonly links: LogLinks;
  readonly peers: LogPeers;
  readonly reconfigurator: Reconfigurator;
  readonly routing: RoutingState;
}

export class RingControl {
  /** This node is in the state LEAVING. */
  isLeaving = false;
  readonly #parts: ReplicationParts;
  readonly #links: LogLinks;
  readonly #peers: LogPeers;
  readonly #reconfigurator: Reconfigurator;
  readonly #routing: RoutingState;
  readonly #update: () => void;

  constructor({ parts, links, peers, reconfigurator, routing }: Dependencies, update: () => void) {
    this.#parts = parts;
    this.#links = links;
    this.#peers = peers;
    this.#reconfigurator = reconfigurator;
    this.#routing = routing;
    this.#update = update;
  }

  /** All nodes support moving keys between the nodes of a single rack. */
  get canHandOver(): boolean {
    return this.#reconfigurator.movesKeys && this.#peers.allMoveKeys;
  }
  /** The cluster is leaderless, and this node hasn't been asked to change that. */
  get staysLeaderless(): boolean {
    return this.#reconfigurator.kind.staysLeaderless;
  }
  /** Why the switch to ordered replication doesn't end, and the remedy. */
  get whyNotOrdered(): string | undefined {
    return this.#reconfigurator.whyNotOrdered;
  }
  /** The resting datacenters, as far as the members have agreed on them. */
  get resting(): readonly string[] {
    return this.#reconfigurator.config.resting ?? [];
  }
  /** The absent datacenters without which the ring can change. */
  get leftOut(): readonly string[] {
    return this.#reconfigurator.leftOut;
  }
  /** Several racks share logs, which only the operator can end. */
  get refusesLegacyPeers(): boolean {
    return !isOneRack(this.#reconfigurator.config.ring);
  }
  /** The datastore supports replication logs, and the desired ring has several replicas of each key. */
  get allowsLogs(): boolean {
    return this.#parts.datastore !== undefined && canShareLogs(this.#reconfigurator.desired.ring);
  }
  /**
   * True if, as far as this node knows, all nodes support replication logs and the ring has several replicas of each
   * key. The logs then start as soon as all nodes are up.
   */
  get canStartLogs(): boolean {
    return this.canHandOver && this.allowsLogs;
  }
  /**
   * The pending ring change, if any: the desired ring, and why the change is blocked. A regrouping doesn't count,
   * because no other change has to wait for it.
   */
  get change(): { readonly ring: Topology; readonly blockedReason: string | undefined } | undefined {
    const { desired: { ring }, blockedReason, config } = this.#reconfigurator;
    const isMoving = config.next === undefined
      ? this.isFrozen && !this.isRegrouping
      : config.groups?.nextAutomatic === undefined;
    const isPending = isMoving || this.groupRequests.length > 0 ||
      ringId(this.#routing.topology.nodes) !== ringId(ring.nodes);
    return isPending ? { ring, blockedReason } : undefined;
  }
  /** This node awaits the decision on a ring change, and has frozen its logs of the affected shards. */
  get isFrozen(): boolean {
    return this.#reconfigurator.frozenLogs !== undefined;
  }
  /** This node is receiving its first shards, or is about to. False while its join is blocked. */
  get isJoining(): boolean {
    const { desired: { ring, isDisplaced }, config, blockedReason } = this.#reconfigurator;
    if (this.#routing.topology.local.tokens.length > 0 || ring.local.tokens.length === 0 || isDisplaced) return false;
    return blockedReason === undefined || includesPlace(config.next, ring.local);
  }
  /** The `keep-together` requests made at this node that are still pending. */
  get groupRequests(): readonly GroupRequest[] {
    return this.#reconfigurator.desired.groups;
  }

  /** Asks for ordered replication, which starts once every node has been asked. */
  requestLogs(): void {
    this.#reconfigurator.kind.isRequested = true;
    this.#update();
  }
  /** Requests that a key group be created or dissolved, replacing this node's earlier request for that group. */
  requestGroup(request: GroupRequest): void {
    const { desired, config } = this.#reconfigurator;
    desired.groups = desired.groups.filter(({ group }) => group.name !== request.group.name)
      .concat(isGranted(config.groups, request) ? [] : request);
    this.#update();
  }
  /** True if automatic groups are changing, or a node has asked for that. */
  get isRegrouping(): boolean {
    return this.#reconfigurator.isRegrouping;
  }
  /**
   * Asks for these automatic groups, until the configuration changes or `undefined` withdraws the request. During a
   * regrouping, any request cancels it.
   */
  requestRegrouping(groups: AutomaticGroups | undefined): void {
    this.#reconfigurator.desired.automatic = groups;
    this.#update();
  }
  /** Asks another node to leave the ring. Returns false if the request can't be sent. */
  askToLeave(node: TopologyNode): boolean {
    const canLeave = this.canHandOver && this.#peers.startOf(node) !== undefined;
    return canLeave && this.#links.askToLeave(this.#peers.numberOf(node));
  }
  /** If this node is leaving, waits up to `limitMs` until it owns no keys, or no peer is up to take them. */
  async handOver(limitMs: number): Promise<void> {
    const { clock } = this.#parts;
    const isDue = () =>
      this.isLeaving && this.change?.ring.local.tokens.length === 0 && this.#routing.topology.local.tokens.length > 0 &&
      this.#peers.live.size > 0;
    if (isDue()) this.#parts.logger.notice("leaving the ring: waiting for this node's keys to move", {});
    for (const end = clock.now() + limitMs; isDue() && clock.now() < end;) await sleep(POLL_MS, this.#parts.clock);
  }
}
