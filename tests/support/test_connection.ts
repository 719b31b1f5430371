import type { Budget } from "../../core/net/budget.ts";
import type { Evictable } from "../../core/net/eviction.ts";

/** A connection that holds memory of one budget, until it is evicted. */
export class TestConnection implements Evictable {
  readonly reasons: string[] = [];
  transferredBytes = 0;
  readonly output: { stuckMs: number };

  constructor(readonly budget: Budget, public heldBytes: number, stuckMs = 0) {
    this.output = { stuckMs };
  }
  blockedBytes(budget: Budget): number {
    return budget === this.budget ? this.heldBytes : 0;
  }
  evict(reason: string): void {
    this.reasons.push(reason);
    this.budget.release(this.heldBytes);
    this.heldBytes = 0;
  }
}
