/** What the simulated clients know of their requests. */
import type { Cluster } from "./cluster.ts";
import type { Command, Reply } from "./data.ts";

/** A key to which one client writes 1, 2, 3 ... */
export interface Register {
  readonly key: string;
  written: number;
  acknowledged: number;
  /** The highest value that a read returned. */
  read: number;
}

export interface Client {
  readonly name: string;
  /** The node it is connected to. */
  node: number;
  /** Grows with each request and reply, so that late replies are recognized. */
  turn: number;
  /** The last one is in use. A write without a reply may be done later, so the client then goes on with a new key. */
  readonly registers: Register[];
  /** Ends its request without a reply. */
  abort: () => void;
}

export interface Figures {
  answered: number;
  /** Requests that timed out or whose node died: the client can't know whether they were done. */
  unanswered: number;
  /** ms */
  slowest: number;
}

/** How often something was done: `min` counts acknowledged commands, `max` all of them. */
export interface Count {
  min: number;
  max: number;
}

/** What the clients of a replica set in all datacenters have in common. */
export class SharedWork {
  readonly counter: Count = { min: 0, max: 0 };
  readonly clients: Client[] = [];
}

/** Sends a command through a live node of the datacenter. `then` gets undefined if there was no reply. */
export function sendToAnyNode(
  cluster: Cluster,
  replicaSet: number,
  datacenter: number,
  command: Command,
  then: (reply: Reply | undefined) => void,
): void {
  const { network, nodes, random, settings: { level } } = cluster;
  const live = cluster.nodesIn(datacenter).filter((id) => network.isUp(id));
  if (live.length === 0) return network.after(30, () => sendToAnyNode(cluster, replicaSet, datacenter, command, then));
  let isDone = false;
  const finish = (reply: Reply | undefined) => {
    if (!isDone) then(reply);
    isDone = true;
  };
  const id = live[random.below(live.length)]!;
  network.after(0.05, () => void nodes.get(id)!.submit(replicaSet, command, level, finish), id);
  // The node may have died.
  network.after(2500, () => finish(undefined));
}
