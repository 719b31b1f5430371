/**
 * Clients of all datacenters that increment the same counters, and sometimes delete them. The value depends on the
 * order of the timestamps, which a copied value doesn't tell. Each counter is written for a short time only: a later
 * deletion would hide that its replicas differ.
 */
import { sendToAnyNode } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import { LAST_REQUEST } from "./workload.ts";

/** How long a counter is written, ms. */
const PERIOD = 600;
const PAUSE_MAX = 80;

export function startResets(cluster: Cluster, replicaSet: number): void {
  const { network, random } = cluster;
  const write = (datacenter: number) => {
    if (network.now > LAST_REQUEST) return;
    const key = `visits${Math.floor(network.now / PERIOD)}`;
    const command = { name: random.next() < 0.15 ? "del" : "incr", key } as const;
    const next = () => network.after(random.next() * PAUSE_MAX, () => write(datacenter));
    sendToAnyNode(cluster, replicaSet, datacenter, command, next);
  };
  for (const datacenter of cluster.replicaSets.keys()) write(datacenter);
}
