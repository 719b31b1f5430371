/**
 * How long clients have waited for a successful request, by the state of their datacenter at that time. A cut between
 * the datacenters isn't a failure of either.
 */

/** A client waits this long for a reply, and then tries the next node. */
export const REQUEST_MS_MAX = 2_000;

/** What fails in a datacenter: nothing, a minority of its racks, or more. `changing`: nodes join or leave the ring. */
export type Condition = "healthy" | "degraded" | "changing" | "down";
const order: readonly Condition[] = ["healthy", "degraded", "changing", "down"];

interface Disturbance {
  readonly datacenter: string;
  readonly condition: Condition;
  readonly startMs: number;
  endMs: number;
}

export class Waits {
  /** One entry for each fault and affected datacenter. */
  readonly #disturbances: Disturbance[] = [];
  readonly #longest = new Map<Condition, number>();

  /** Returns a function that ends the disturbance. */
  begin(datacenter: string, condition: Condition, startMs: number): (endMs: number) => void {
    const disturbance = { datacenter, condition, startMs, endMs: Infinity };
    this.#disturbances.push(disturbance);
    return (endMs) => disturbance.endMs = endMs;
  }

  /** A client of the datacenter wanted an answer at `startMs`, and got one at `endMs`. */
  add(datacenter: string, startMs: number, endMs: number): void {
    let worst = 0;
    for (const other of this.#disturbances) {
      const isDuring = other.startMs <= endMs && other.endMs >= startMs;
      if (isDuring && other.datacenter === datacenter) worst = Math.max(worst, order.indexOf(other.condition));
    }
    const condition = order[worst]!;
    this.#longest.set(condition, Math.max(this.longest(condition) ?? 0, endMs - startMs));
  }

  /** The longest wait in ms; undefined if no client waited in this condition. */
  longest(condition: Condition): number | undefined {
    return this.#longest.get(condition);
  }
}
