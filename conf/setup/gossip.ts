/** Connects gossip to a node. */
import type { Conf } from "../schema.ts";
import { Gossip, type GossipOptions, type GossipParts } from "../../gossip/mod.ts";
import { namesFromEnvironment, readEnvironment } from "../../gossip/seeds/mod.ts";
import { buildTopology } from "../../core/ring/topology.ts";
import { addressOf, isWildcard } from "../../core/system/transport.ts";
import type { Node } from "../../core/node/node.ts";

/** The public name of this host that gossip announces, if the environment variables have one. */
export function gossipHost({ enableGossip, env }: Conf): string | undefined {
  return enableGossip ? namesFromEnvironment(env, readEnvironment)[0] : undefined;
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
        movesData: () => nodeOf().logs.hasLogs || nodeOf().logs.canHandOver,
        onDown: (address, down) => nodeOf().peers.setDown(address, down),
        onStarted: (address) => nodeOf().peers.find(address)?.pool.reconnectNow(),
        onState: (address, state) => nodeOf().peers.setState(address, state),
        onRing: (local, others, contacts) => {
          const node = nodeOf();
          node.changeTopology(buildTopology(node.latestTopology.version + 1, local, others), contacts);
        },
      },
    },
  );
}
