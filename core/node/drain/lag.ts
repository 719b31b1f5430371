/**
 * Decides `/readyz?max_lag=`: whether this datacenter has the writes of the others, up to an age.
 *
 * The lag behind an unreachable datacenter grows for ever. If it always counted, the loss of one region would make a
 * load balancer bypass all others. So it counts only on the smaller side of a cut. Of two equal sides, it counts on the
 * one that can't reach the home of all keys.
 */
import { duration } from "../../lib/amounts.ts";

/** How far this datacenter is behind another one. */
export interface IncomingLag {
  readonly name: string;
  readonly isCut: boolean;
  readonly isResting: boolean;
  /** The age of the oldest write that hasn't arrived; during a cut, its duration. */
  readonly ms: number;
}

/** Undefined if the lag is within `maxMs`. `home` is that of the rule for all keys. */
export function whyLagging(
  maxMs: number,
  others: readonly IncomingLag[],
  home: string | undefined,
): string | undefined {
  const cut = others.filter(({ isCut, isResting }) => isCut && !isResting);
  const ownSide = 1 + others.filter(({ isCut, isResting }) => !isCut && !isResting).length;
  const isCutOff = ownSide < cut.length || (ownSide === cut.length && cut.some(({ name }) => name === home));
  const counted = [...others.filter(({ isCut }) => !isCut), ...isCutOff ? cut : []];
  const [worst] = counted.filter(({ ms }) => ms > maxMs).sort((a, b) => b.ms - a.ms);
  if (worst === undefined) return undefined;
  const { name, isCut, ms } = worst;
  const fact = isCut ? `hasn't reached ${name} for ${duration(ms)}` : `is ${duration(ms)} behind ${name}`;
  return `this datacenter ${fact}; max_lag is ${duration(maxMs)}`;
}
