/** What can be wrong with a node. The table of health decides it (core/replication/health). */

/** For each kind of fault: what an operator should do about it. */
export const faultRemedies = {
  "down": "Check that it is running, and that its machine is reachable.",
  "wrong-address": "Start it, or correct the address of its name.",
  "broken-link": "Check the firewalls, routes and MTU between these nodes.",
  "datastore-down": "Check the datastore of that node.",
  "failed-disk": "Repair its disk, or replace the node.",
  "slow-disk": "Check the disk of that node.",
  "slow-process": "Check its CPU limit, swapping, and other programs on its machine.",
  "slow-datastore": "Check the datastore of that node.",
  "slow-network": "Check its network for packet loss and congestion, and its CPU limit.",
  "unstable": "Check its machine and its network.",
  "lagging": "Check its network and disk, or write less. Stop no other node until it has caught up.",
} as const;
export type FaultKind = keyof typeof faultRemedies;

export interface Fault {
  /** A node of a later version may report other kinds. */
  readonly kind: FaultKind;
  /** A phrase that follows the node's name, such as "is slow: ...". */
  readonly text: string;
}

/** Whether messages arrive in both directions. A peer is `misdirected` if another node answers at its address. */
export type Contact = "working" | "lost" | "misdirected";
