/**
 * The writes that a message follows. In one datacenter, a quorum read sees every acknowledged write. Another datacenter
 * gets the writes later, so the message names them as dependencies.
 *
 * A node knows only the writes of its own clients. For a plain message, it asks the primaries for the others' in a
 * *round*, which serves all messages that were published before it began.
 */
import type { EntryId } from "../../effects/effect.ts";
import { type Dependency, isWrite, WRITE } from "../messages/packets.ts";
import type { DeliveryCluster, DeliveryNode } from "./delivery_node.ts";

export class WriteCauses {
  /** The number of the next round. */
  round = 1;
  readonly #node: Pick<DeliveryNode, "cluster" | "dependencies">;
  /** An entry that has been a dependency for its time doesn't become one again. */
  readonly #noted = new WeakSet<EntryId>();
  #waiting: (() => void)[] = [];
  #isAsking = false;

  constructor(node: Pick<DeliveryNode, "cluster" | "dependencies">) {
    this.#node = node;
  }

  /** Makes the writes that this node knows dependencies. */
  note(): void {
    const { cluster, dependencies } = this.#node;
    for (const [source, entry] of cluster.lastWrites()) {
      if (this.#noted.has(entry)) continue;
      this.#noted.add(entry);
      dependencies.add({ source, receiver: WRITE, epoch: entry.epoch, position: entry.position });
    }
  }
  /** Calls `done` after the next round. The dependencies then have what this datacenter had acknowledged by now. */
  afterRound(done: () => void): void {
    if (this.#waiting.push(done) === 1 && !this.#isAsking) this.#node.cluster.schedule(this);
  }
  flush(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#isAsking = true;
    this.round++;
    this.#node.cluster.askPrimaries(() => {
      this.#isAsking = false;
      this.note();
      if (this.#waiting.length > 0) this.#node.cluster.schedule(this);
      for (const done of waiting) done();
    });
  }
}

/**
 * Returns the dependencies that a received message waits for. A write to a key with a home needs no wait: quorum reads
 * go there, and this makes the others wait for it. `mayBeMerged`: its publisher can be in another datacenter.
 */
export function awaitedOf(
  dependencies: readonly Dependency[],
  cluster: DeliveryCluster,
  mayBeMerged: boolean,
): readonly Dependency[] {
  if (!dependencies.some(isWrite)) return dependencies;
  for (const write of dependencies.filter(isWrite)) cluster.readAfter(write.source, write);
  return mayBeMerged && cluster.mergesKeys ? dependencies : withoutWrites(dependencies);
}

export function withoutWrites(dependencies: readonly Dependency[]): Dependency[] {
  return dependencies.filter((dependency) => !isWrite(dependency));
}
