/** Client ids that are unique in a cluster, so that CLIENT LIST and CLIENT KILL can cover several nodes. */
import { createHash } from "node:crypto";
import { locationOf } from "../replication/cluster/locations.ts";
import type { PeersNode } from "./peers.ts";

/** A node counts from a random number of this many bytes, so that even busy nodes are unlikely to overlap. */
const OFFSET_BYTES = 6;

/** Returns the function that gives the nth client its id. A machine that has no peers counts from 1. */
export function clientIds(node: PeersNode): (n: number) => number {
  const count = node.workers?.count ?? 1;
  const digest = createHash("sha1").update(`${locationOf(node.topology.local)} ${node.clock.wall()}`).digest();
  // The remainder of an id names its worker.
  const offset = Math.floor(digest.readUIntBE(0, OFFSET_BYTES) / count) * count;
  return (n) => {
    const isAlone = node.parts.gossip === undefined && node.topology.nodes.length <= count;
    return (node.workers?.clientId(n) ?? n) + (isAlone ? 0 : offset);
  };
}
