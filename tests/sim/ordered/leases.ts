/**
 * Clients whose keys expire while they write them. The clocks of the datastores differ, so a key can expire on some of
 * them before a write, and on others after it. In the end all replicas must be equal, and have the acknowledged writes.
 */
import { sendToAnyNode } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import { type Command, countOf, type Data, type Reply } from "./data.ts";
import { LAST_REQUEST } from "./workload.ts";

const CLIENTS = 3;
/** Leases expire at most so long after they were written, ms. */
const EXPIRY_MAX = 60;
/** Longer than a run. */
const NEVER = 1_000_000;
/** Set with a lease that replaces an expired one. */
const REPLACED = 1000;

export class Leases {
  readonly #cluster: Cluster;
  readonly #replicaSet: number;
  /** The keys that must exist in the end. */
  readonly #replaced = new Set<string>();

  constructor(cluster: Cluster, replicaSet: number) {
    this.#cluster = cluster;
    this.#replicaSet = replicaSet;
  }

  start(): void {
    for (let i = 0; i < CLIENTS; i++) this.#use(`lease ${i}.`, 0);
  }
  /** Each time with another key, so that the last write counts. */
  #use(name: string, number: number): void {
    const { network, random } = this.#cluster;
    if (network.now > LAST_REQUEST) return;
    const key = `${name}${number}`;
    const next = () => network.after(random.next() * 50, () => this.#use(name, number + 1));
    const expiresAt = Math.ceil(network.now + random.next() * EXPIRY_MAX);
    this.#send({ name: "lease", key, lease: { count: 1, expiresAt } }, (first) => {
      const wait = Math.max(0, expiresAt - network.now + (random.next() - 0.5) * 30);
      const kind = random.below(4);
      const last: Command = kind === 0
        ? { name: "use", key }
        : kind === 1
        ? { name: "extend", key, expiresAt: NEVER }
        : kind === 2
        ? { name: "copy", key, other: `${key} copy` }
        : { name: "lease", key, lease: { count: REPLACED, expiresAt: 0 } };
      network.after(wait, () =>
        this.#send(last, (reply) => {
          // Without a reply, the first write may still be done behind this one.
          if (kind === 3 && reply === "OK" && first === "OK") this.#replaced.add(key);
          // What was added after the key had expired on some datastores, is kept.
          if (kind === 0) this.#send({ name: "extend", key, expiresAt: NEVER }, next);
          else next();
        }));
    });
  }
  #send(command: Command, then: (reply: Reply | undefined) => void): void {
    sendToAnyNode(this.#cluster, this.#replicaSet, 0, command, then);
  }

  /** Checks the data when all replicas are equal. Returns a problem. */
  check(data: Data): string | undefined {
    const lost = [...this.#replaced].filter((key) => countOf(data.get(key)) !== REPLACED);
    return lost.length === 0 ? undefined : `acknowledged writes of expired keys are lost: ${lost}`;
  }
}
