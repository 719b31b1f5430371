/** How the machines' clocks compare with the cluster's time, as one node sees them (node/time/). */
import { duration } from "../lib/amounts.ts";
import type { Notice } from "./admin_bodies.ts";

export interface ClockStatus {
  /** See `Clock.isUnconfirmed`. */
  readonly isUnconfirmed: boolean;
  /** The `host:port` of the machines whose clocks agree with the time. */
  readonly right: readonly string[];
  /** `offsetMs` is positive for a clock that is ahead. */
  readonly wrong: readonly { readonly name: string; readonly offsetMs: number }[];
  readonly offsetMsMax: number;
}

/** The most machines that a notice names for each side. */
const NAMES_MAX = 3;

/** Such as `3.0 s ahead of`. */
export function describeOffset(offsetMs: number): string {
  return `${duration(Math.abs(offsetMs))} ${offsetMs > 0 ? "ahead of" : "behind"}`;
}

/** Names both sides, because in a tie only an operator knows which is right. */
export function noticesOfClocks({ isUnconfirmed, right, wrong }: ClockStatus): Notice[] {
  if (wrong.length === 0) return [];
  const others = wrong.map(({ name, offsetMs }) => `${name} is ${describeOffset(offsetMs)} it`);
  const agreeing = right.length === 0 ? "no clock" : listOf(right);
  const effect = isUnconfirmed ? ". Until most clocks agree, expired keys take up memory" : "";
  const text = `the clocks differ: the cluster's time agrees with ${agreeing}, but ${listOf(others)}${effect}`;
  return [{
    about: "clocks",
    name: null,
    state: "skewed",
    problem: true,
    text,
    remedy: "Synchronize the clocks, with NTP.",
  }];
}

function listOf(items: readonly string[]): string {
  const shown = items.toSorted().slice(0, NAMES_MAX).join(", ");
  return items.length > NAMES_MAX ? `${shown} and ${items.length - NAMES_MAX} more` : shown;
}
