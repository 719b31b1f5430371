/**
 * The nodes whose state changed recently. Their digests go first into each message, for O(log n) rounds after the
 * change: by then the change has reached all nodes with high probability. (memberlist limits its broadcasts the same
 * way: `RetransmitMult`.)
 */

/** Rounds in a cluster of one node, and what each doubling of the cluster adds. */
const ROUNDS_MIN = 4;
const ROUNDS_PER_DOUBLING = 2;

export class RecentChanges {
  /** Insertion order: the latest change last. */
  readonly #roundsLeft = new Map<string, number>();

  /** The state of `address` changed, in a cluster of `nodeCount` nodes. */
  add(address: string, nodeCount: number): void {
    this.#roundsLeft.delete(address);
    this.#roundsLeft.set(address, ROUNDS_MIN + ROUNDS_PER_DOUBLING * Math.ceil(Math.log2(nodeCount)));
  }

  delete(address: string): void {
    this.#roundsLeft.delete(address);
  }

  /** Ends a round. */
  endRound(): void {
    for (const [address, left] of this.#roundsLeft) {
      if (left > 1) this.#roundsLeft.set(address, left - 1);
      else this.#roundsLeft.delete(address);
    }
  }

  /** The latest change first: older ones have been sent more often. */
  latestFirst(): string[] {
    return [...this.#roundsLeft.keys()].reverse();
  }
}
