/**
 * Decides whether a cluster has formed. Until it has, some requests are refused, and its nodes aren't ready:
 *
 *     a seed may have the data  all reads and writes, at any level
 *     founders are missing      quorum writes, which would have a single copy
 *     no ring is agreed         transactions and blocking commands, which need a primary
 *     the keyspace is coming    scripts that may use any key (membership/keyspace.ts)
 */
import { machineOf } from "../../ring/worker_tokens.ts";
import { addressOf } from "../../system/transport.ts";
import type { LogPeers } from "../membership/log_peers.ts";
import { canShareLogs } from "../cluster/log_replica_sets.ts";
import { isAgreed, isOneRack, ringId } from "../cluster/cluster_config.ts";
import type { Reconfigurator } from "../membership/reconfigurator.ts";
import type { ReplicationOptions, ReplicationParts } from "./replication_parts.ts";

interface Dependencies {
  readonly options: Pick<ReplicationOptions, "offersLog" | "founders">;
  readonly parts: Pick<ReplicationParts, "datastore">;
  readonly peers: LogPeers;
  readonly reconfigurator: Reconfigurator;
}

export class Formation {
  readonly #peers: LogPeers;
  readonly #reconfigurator: Reconfigurator;
  #founders: readonly string[];
  /**
   * Clients have been served without the features that a formed cluster has, because of this node's options or a peer.
   * That lasts for the process, or all nodes would turn unready when the last such peer stops or is upgraded.
   */
  #isExempt: boolean;

  constructor({ options, parts, peers, reconfigurator }: Dependencies) {
    this.#peers = peers;
    this.#reconfigurator = reconfigurator;
    this.#founders = options.founders;
    this.#isExempt = !options.offersLog || parts.datastore === undefined;
  }

  /** The addresses of the nodes that found the cluster together; empty once keys have a second copy, or all have joined. */
  get founders(): readonly string[] {
    return this.#founders;
  }
  get #missingFounders(): readonly string[] {
    const { config, topology } = this.#reconfigurator;
    const members = (isAgreed(config) ? topology.voters : [topology.local]).map(machineOf);
    return this.#founders.filter((founder) => !members.includes(founder));
  }

  /** Call it when the configuration or the peers may have changed. */
  update(): void {
    const [peers, { config, topology, keyspace }] = [this.#peers, this.#reconfigurator];
    if (this.#founders.length > 0 && isAgreed(config)) {
      const hasCopies = topology.replicaSets.replicaSets.every(({ local }) => local.length > 1);
      if (hasCopies || this.#missingFounders.length === 0) this.#founders = [];
    }
    if (keyspace === "whole") return;
    this.#isExempt ||= this.#reconfigurator.kind.wasLeaderless || peers.hasCDynomitePeer || peers.hasSilentPeer ||
      peers.all.some(({ membership }) => !membership.isOrdered) ||
      (isOneRack(topology.owners) && !peers.allMoveKeys);
  }

  /** Why all requests for keys are refused; undefined if they aren't. */
  get whyNoKeys(): string | undefined {
    return this.whyNoRing && this.#reconfigurator.whyKeysAreUnknown;
  }
  /** Why quorum writes are refused; undefined if they aren't. */
  get whyOneCopy(): string | undefined {
    if (this.#founders.length === 0) return undefined;
    return `the cluster is forming, and has only one copy of each key; waiting for ${this.#missingFounders.join(", ")}`;
  }
  /** Why the nodes have no agreed ring yet; undefined if they have one, or stay leaderless. */
  get whyNoRing(): string | undefined {
    const { config, topology, desired: { ring }, movesKeys } = this.#reconfigurator;
    if (this.#isExempt || isAgreed(config) || topology.owners.length < 2) {
      return undefined;
    }
    if (!(isOneRack(ring.owners) ? movesKeys : canShareLogs(ring))) return undefined;
    const obstacles = ring.owners.flatMap((node) => {
      const announced = node.index === 0 ? this.#reconfigurator.announcement : this.#peers.announcementOf(node);
      if (announced === undefined) return `${addressOf(node)} hasn't answered`;
      if (announced.ring !== ringId(ring.nodes)) return `${addressOf(node)} has a different seed list`;
      return announced.offersLog || isOneRack(ring.owners) ? [] : `the datastore of ${addressOf(node)} isn't ready`;
    });
    return `the cluster is forming${obstacles.length > 0 ? `, and ${obstacles[0]}` : ""}`;
  }
  /** Why transactions or scripts don't work yet; undefined if they do, or never will. */
  get whyUnformed(): string | undefined {
    const { keyspace, topology } = this.#reconfigurator;
    const isComing = !this.#isExempt && keyspace === "coming" && topology.replicaSets.sole === undefined;
    return this.whyNoRing ??
      (isComing ? `keys are moving to their shards, and ${this.#reconfigurator.keyspaceBlockedReason}` : undefined);
  }
}
