/** Computes availability from the requests of clients that send at a fixed rate, whatever the replies do. */

/** A request that succeeds within this time counts as served. */
export const SERVED_MS = 1_000;

export interface TimedRequest {
  readonly startMs: number;
  /** When it succeeded; Infinity if it failed or is still in flight. */
  successMs: number;
}

export interface Availability {
  readonly requests: number;
  readonly served: number;
  /** The longest time from a request until it, or a later request of the same client, succeeded. */
  readonly gapMs: number;
}

/**
 * Covers the requests that began from `fromMs` until `toMs`. Each client's attempts are in the order of their start. A
 * gap that no success has ended counts until `toMs`.
 */
export function availabilityOf(
  clients: readonly (readonly TimedRequest[])[],
  fromMs: number,
  toMs: number,
): Availability {
  let [requests, served, gapMs] = [0, 0, 0];
  for (const attempts of clients) {
    let nextSuccessMs = Infinity;
    for (const { startMs, successMs } of attempts.toReversed()) {
      nextSuccessMs = Math.min(nextSuccessMs, successMs);
      if (startMs < fromMs || startMs >= toMs) continue;
      requests++;
      if (successMs - startMs <= SERVED_MS) served++;
      gapMs = Math.max(gapMs, (nextSuccessMs === Infinity ? toMs : nextSuccessMs) - startMs);
    }
  }
  return { requests, served, gapMs };
}

/** Rounds down, so that `100%` means every request. */
export function formatServed({ requests, served }: Availability): string {
  return requests === 0 ? "-" : `${Math.floor(100 * served / requests)}%`;
}

/** Counts the changes in successive views of one shard's primary. A view without a primary is no change. */
export function countChanges(primaries: readonly (string | null | undefined)[]): number {
  return primaries.filter(Boolean).filter((primary, i, known) => i > 0 && primary !== known[i - 1]).length;
}
