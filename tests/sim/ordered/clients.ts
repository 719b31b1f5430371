/** What the simulated clients know of their requests. */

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
