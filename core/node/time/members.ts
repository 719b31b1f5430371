/** Connects a node's `Timekeeper` to its ring and its peers. */
import { Feature } from "../../contracts/cluster_version.ts";
import type { Peer } from "../../net/peer.ts";
import type { Peers } from "../../net/peers.ts";
import { releaseOf } from "../../reports/node_report.ts";
import type { Topology } from "../../ring/topology.ts";
import { machineOf } from "../../ring/worker_tokens.ts";
import { memoized } from "../../lib/memoized.ts";
import type { ClusterClock } from "../../system/clock.ts";
import { type Logger, withFields } from "../../system/logger.ts";
import { addressOf } from "../../system/transport.ts";
import { writeMessage } from "../insight/messages.ts";
import { Timekeeper, type TimeMember } from "./timekeeper.ts";

interface TimedNode {
  readonly logger: Logger;
  readonly peers: Peers;
  readonly ring: { readonly latest: Topology };
  readonly topology: Topology;
}

export function createTimekeeper(node: TimedNode, clock: ClusterClock): Timekeeper {
  const membersOf = memoized(({ nodes }: Topology) =>
    new Map(nodes.map((one): [string, TimeMember] => {
      const address = addressOf(one);
      return [address, { address, machine: machineOf(one), datacenter: one.datacenter }];
    }))
  );
  return new Timekeeper({
    clock,
    logger: withFields(node.logger, { category: "peers" }),
    members() {
      const [current, latest] = [membersOf(node.topology), membersOf(node.ring.latest)];
      const self = latest.get(addressOf(node.ring.latest.local))!;
      const others = node.peers.list().filter(tellsTime).flatMap(({ name, up }) => {
        // A seed outside the ring may be gone for good. One that runs is all that a joining node knows of its cluster.
        const contact = up ? { address: name, machine: name, datacenter: self.datacenter } : [];
        return current.get(name) ?? latest.get(name) ?? contact;
      });
      return [self, ...others];
    },
    ask: (address, question) => node.peers.find(address)?.askTime(writeMessage(question)) === true,
  });
}

/** False for C Dynomite, for a node of 0.7, and for one of another cluster. */
export function tellsTime({ legacy, report, foreignCluster }: Peer): boolean {
  return !legacy && foreignCluster === undefined && (report === undefined || releaseOf(report) >= Feature.ClusterTime);
}
