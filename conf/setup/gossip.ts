/** Connects gossip to a node. */
import type { Conf } from "../options/schema.ts";
import { Gossip, type GossipOptions, type GossipParts } from "../../gossip/mod.ts";
import { namesFromEnvironment, readEnvironment } from "../../gossip/seeds/mod.ts";
import type { Membership } from "../../gossip/membership.ts";
import { seedsOf } from "../../core/replication/cluster/cluster_map.ts";
import type { ClusterMapManager } from "../../core/replication/membership/cluster_map_manager.ts";
import type { Logger } from "../../core/system/logger.ts";
import { buildTopology, isContact, type NodeDescription } from "../../core/ring/topology.ts";
import { addressOf, isWildcard } from "../../core/system/transport.ts";
import type { Node } from "../../core/node/node.ts";

/** The public name of this host that gossip announces, if the environment variables have one. */
export function gossipHost({ enableGossip, env, host }: Conf): string | undefined {
  return enableGossip && host === undefined ? namesFromEnvironment(env, readEnvironment)[0] : undefined;
}

/** Throws if there is no address to announce. `nodeOf` is called only after the node was created. */
export function openGossip(
  conf: Conf,
  own: Pick<GossipOptions, "self" | "siblings" | "rackWorkers" | "version">,
  parts: Omit<GossipParts, "node">,
  nodeOf: () => Node,
): Gossip {
  const { self } = own;
  if (isWildcard(self.host)) {
    const address = addressOf(self);
    const variable = conf.env === "aws" ? "EC2_PUBLIC_HOSTNAME" : "PUBLIC_HOSTNAME";
    throw new Error(
      `dyn_listen: expected an address that gossip can announce to other nodes, got ${address}; ` +
        `set it, or set the environment variable ${variable}`,
    );
  }
  return new Gossip(
    {
      cluster: conf.poolName,
      ...own,
      seeds: conf.dynSeeds,
      intervalMs: conf.gossipIntervalMs,
      threshold: conf.phiThreshold,
      forgetAfterMs: conf.forgetAfterMs,
    },
    {
      ...parts,
      node: {
        send: (address, payload) => nodeOf().peers.find(address)?.sendGossip(payload) ?? false,
        lastReceivedAt: (address) => nodeOf().peers.find(address)?.pool.upLinkByteAt ?? -Infinity,
        movesData: () => nodeOf().logs.hasLogs || nodeOf().logs.ring.canHandOver,
        standingOf: (other, id) => nodeOf().logs.members.standingOf(other, id),
        isRunning: (other) => nodeOf().logs.members.isRunning(other),
        onDown: (address, down) => nodeOf().peers.setDown(address, down),
        onStarted: (address) => nodeOf().peers.find(address)?.pool.reconnectNow(),
        onState: (address, state) => nodeOf().peers.setState(address, state),
        onRing: (local, others, contacts) => {
          const node = nodeOf();
          node.ring.change(buildTopology(node.ring.latest.version + 1, local, others), contacts);
        },
      },
    },
  );
}

/** Gives gossip its seeds: those that are listed, corrected by the cluster map. */
export class GossipSeeds {
  readonly #membership: Pick<Membership, "resetSeeds" | "updateSeeds">;
  readonly #map: Pick<ClusterMapManager, "map" | "restored">;
  readonly #logger: Logger;
  /** Undefined until `start`. */
  #listed: readonly NodeDescription[] | undefined;
  #seeds: readonly NodeDescription[] = [];
  /** Seeds that have answered while they weren't in the ring, and haven't joined it since. */
  readonly #answered = new Set<string>();

  constructor(membership: Membership, map: ClusterMapManager, logger: Logger) {
    this.#membership = membership;
    this.#map = map;
    this.#logger = logger;
  }

  /** Returns the seeds of the first ring. */
  start(listed: readonly NodeDescription[]): readonly NodeDescription[] {
    this.#membership.resetSeeds(this.#correct(listed));
    const outdated = listed.filter((seed) => !isContact(seed) && this.#isContact(addressOf(seed))).map(addressOf);
    if (outdated.length > 0) {
      this.#logger.warn(
        "seeds not added to the ring: {nodes}; the stored cluster map takes precedence, and doesn't list them",
        { nodes: outdated.join(", ") },
      );
    }
    return this.#seeds;
  }
  #isContact(address: string): boolean {
    return this.#seeds.some((seed) => addressOf(seed) === address && isContact(seed));
  }
  /** Called when a peer has connected. That is the only sign of life from a seed that doesn't gossip. */
  onConnected(address: string): void {
    if (!this.#isContact(address)) return;
    this.#answered.add(address);
    // The ring must not change while a link is opening.
    queueMicrotask(() => this.update());
  }
  /** Recomputes the seeds after the seed list or the cluster map has changed. */
  update(listed = this.#listed): void {
    if (listed === undefined) return;
    const before = JSON.stringify(this.#seeds);
    if (JSON.stringify(this.#correct(listed)) !== before) this.#membership.updateSeeds(this.#seeds);
  }
  #correct(listed: readonly NodeDescription[]): readonly NodeDescription[] {
    const { map, restored } = this.#map;
    this.#listed = listed;
    for (const member of map?.members ?? []) this.#answered.delete(addressOf(member));
    return this.#seeds = map === undefined ? listed : seedsOf(map, restored?.members ?? [], listed, this.#answered);
  }
}
