/**
 * Clients of all datacenters that add to the same streams. A stream refuses an entry whose ID isn't above its last one,
 * so an entry is lost if a replica doesn't notice that it comes late. Each stream is written for a short time only: a
 * later conflict would settle its value, and hide an earlier one that went unnoticed.
 */
import { sendToAnyNode } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import { type Data, itemsOf } from "./data.ts";
import { LAST_REQUEST } from "./workload.ts";

/** How long a stream is written, ms. */
const PERIOD = 400;
const PAUSE_MAX = 120;

export class Streams {
  readonly #cluster: Cluster;
  readonly #replicaSet: number;
  /** The acknowledged items, each with its key. */
  readonly #added = new Map<string, string>();
  #count = 0;

  constructor(cluster: Cluster, replicaSet: number) {
    this.#cluster = cluster;
    this.#replicaSet = replicaSet;
  }

  start(): void {
    for (const datacenter of this.#cluster.replicaSets.keys()) for (let i = 0; i < 2; i++) this.#add(datacenter);
  }
  #add(datacenter: number): void {
    const { network, random } = this.#cluster;
    if (network.now > LAST_REQUEST) return;
    const time = Math.floor(network.now);
    const [key, value] = [`events${Math.floor(time / PERIOD)}`, `${datacenter}.${++this.#count}`];
    sendToAnyNode(this.#cluster, this.#replicaSet, datacenter, { name: "xadd", key, value, time }, (reply) => {
      if (reply !== undefined) this.#added.set(value, key);
      network.after(random.next() * PAUSE_MAX, () => this.#add(datacenter));
    });
  }

  /** Checks the data when all replicas are equal. Returns a problem. */
  check(data: Data): string | undefined {
    const lost = [...this.#added].filter(([value, key]) =>
      !itemsOf(data.get(key)).some((item) => item.endsWith(`:${value}`))
    );
    return lost.length === 0 ? undefined : `acknowledged entries of streams are lost: ${lost.join(" ")}`;
  }
}
