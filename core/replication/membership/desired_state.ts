/**
 * What operators want the cluster to become, as far as this node knows: the desired ring, `keep-together` requests,
 * forced removals, and consents to data loss. It is held only in memory, and takes effect when the members agree on it.
 *
 * A *candidate* is a node with a member's tokens but other data, such as an empty disk. It waits to replace the member.
 */
import type { AutomaticGroups } from "../../contracts/automatic_groups.ts";
import type { GroupRequest } from "../../contracts/key_groups.ts";
import {
  isSamePlace,
  type NodeDescription,
  sharesToken,
  type Topology,
  type TopologyNode,
} from "../../ring/topology.ts";
import { identityOf } from "../cluster/locations.ts";
import type { LogPeers } from "./log_peers.ts";
import type { ForcedRemoval } from "../cluster/announcement.ts";
import { withoutLeaving } from "../cluster/cluster_config.ts";

export class DesiredState {
  /** The ring that the seeds or gossip currently describe. */
  listed: Topology;
  /** The desired ring: `listed` without the nodes that are leaving or were force-removed. */
  ring: Topology;
  /** This node, as its options describe it. */
  readonly self: NodeDescription;
  /** The `keep-together` requests made at this node that no configuration has granted yet. */
  groups: readonly GroupRequest[] = [];
  /** The automatic groups that this node asks for. The request ends with the current configuration. */
  automatic: AutomaticGroups | undefined;
  /** The waiting candidates for which an operator has accepted data loss, as `consentTo` encodes them. */
  consents: readonly string[] = [];
  readonly #peers: LogPeers;
  /** The indexes of the nodes that `ring` leaves out. */
  #leaving = "";
  /** The members that an operator has force-removed at this node, by identity. */
  readonly #forcedRemovals = new Map<string, { readonly losesKeys: boolean; readonly heardAt: number }>();

  constructor(listed: Topology, peers: LogPeers) {
    this.listed = this.ring = listed;
    this.self = listed.local;
    this.#peers = peers;
  }

  /** True if another node has taken over this node's tokens, according to the seeds or gossip. */
  get isDisplaced(): boolean {
    const { local, nodes } = this.listed;
    if (isSamePlace(local, this.self)) return false;
    return local.tokens.length > 0 || nodes.some((node) => sharesToken(node, this.self));
  }
  get forcedRemovals(): readonly ForcedRemoval[] {
    return [...this.#forcedRemovals].map(([identity, { losesKeys }]) => ({ identity, losesKeys }));
  }

  /** Replaces the listed ring after the seeds have changed. */
  list(listed: Topology): void {
    this.listed = this.ring = listed;
    this.#leaving = "";
  }
  /** Declares that a node which is down won't come back. This lasts until it has left the ring, or is up again. */
  forceRemove(node: TopologyNode, losesKeys: boolean): void {
    const identity = identityOf(node);
    losesKeys ||= this.#forcedRemovals.get(identity)?.losesKeys === true;
    this.#forcedRemovals.set(identity, { losesKeys, heardAt: this.#peers.heardAt(node) });
  }

  /** Recomputes `ring`. `agreed` is the current ring if the members have agreed on it; only then can nodes leave. */
  update(agreed: Topology | undefined, isLeaving: boolean): void {
    const { listed } = this;
    const { live } = this.#peers;
    for (const [identity, { heardAt }] of this.#forcedRemovals) {
      const member = agreed?.owners.find((node) => identityOf(node) === identity);
      // A forced removal is withdrawn if the member comes back, and only a new message from the member proves that. It
      // can look alive without running: gossip stops reporting a removed node as down, and its connections may linger.
      const isOver = member === undefined || (live.has(identity) && this.#peers.heardAt(member) !== heardAt);
      if (isOver) this.#forcedRemovals.delete(identity);
    }
    const announced = live.values().flatMap(({ membership }) => membership.forcedRemovals);
    const forcedRemovals = new Set([...this.#forcedRemovals.keys(), ...announced.map(({ identity }) => identity)]);
    const leaves = (node: TopologyNode) =>
      node.index === 0
        ? isLeaving
        : this.#peers.lastAnnouncementOf(node)?.status.isLeaving || forcedRemovals.has(identityOf(node));
    const leaving = agreed === undefined ? [] : listed.nodes.filter(leaves);
    const indexes = leaving.map(({ index }) => index).join();
    if (indexes !== this.#leaving) this.ring = withoutLeaving(listed, (node) => leaving.includes(node));
    this.#leaving = indexes;
  }
}
