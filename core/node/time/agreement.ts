/**
 * Decides which time a node should have (docs/internals/time.md). The first of these that exists is the target:
 *
 *     1. the median of the clocks of a majority that agree
 *     2. the median of the confirmed times of a majority that agree
 *     3. the median of all confirmed times; a node that has one itself only creeps toward it
 *     4. the earliest clock, because that expires nothing; a datacenter's majority speaks for all its machines
 *
 * A *majority* is most machines, and also most machines in each of most datacenters. All times here are *bases*: a time
 * minus this node's monotonic clock, which stays the same for as long as that time doesn't jump.
 */
import { assert } from "../../lib/assert.ts";

/** Clocks that are at most this far apart agree. A time that is further from its target jumps. */
export const AGREEMENT_MS = 500;

export interface Reading {
  /** The base of the machine's wall clock. */
  readonly clock: number;
  /** The base of the node's time; undefined unless that is confirmed. */
  readonly time: number | undefined;
  /** Both may be wrong by this much, in either direction: half a round trip. */
  readonly errorMs: number;
}

export interface Machine {
  readonly name: string;
  readonly datacenter: string;
  /** Undefined if the machine hasn't answered lately. */
  readonly reading: Reading | undefined;
}

export interface Target {
  /** The bounds of the right base. */
  readonly min: number;
  readonly max: number;
  readonly isConfirmed: boolean;
  readonly mayJump: boolean;
}

interface Vote {
  readonly machine: Machine;
  readonly min: number;
  readonly max: number;
}

/** `machines` has the whole cluster, and begins with this node's. */
export function findTarget(machines: readonly Machine[]): Target {
  const own = machines[0]?.reading;
  assert(own !== undefined, "a node can read its own clock");
  const times = votesOf(machines, "time");
  const agreed = findMajority(votesOf(machines, "clock"), machines) ?? findMajority(times, machines);
  const [ideal, actual] = [agreed && medianOf(agreed), times.length > 0 ? medianOf(times) : undefined];
  const isStarting = own.time === undefined;
  // The others may still be creeping toward the clocks, and a node that starts must not be ahead of them.
  const joinsOthers = isStarting && ideal && actual && Math.abs(distanceTo(ideal, actual.min)) <= AGREEMENT_MS;
  if (ideal && !joinsOthers) return { ...ideal, isConfirmed: true, mayJump: true };
  if (actual) return { ...actual, isConfirmed: true, mayJump: isStarting };
  const candidates = [...Map.groupBy(machines, ({ datacenter }) => datacenter).values()].flatMap((local) => {
    const clocks = votesOf(local, "clock");
    const majority = findMajority(clocks, local);
    return majority === undefined ? clocks : [medianOf(majority)];
  });
  const { min, max } = candidates.reduce((earliest, other) => other.max < earliest.max ? other : earliest);
  return { min, max, isConfirmed: false, mayJump: true };
}

/** How far a base has to move to reach the target; negative for back. */
export function distanceTo({ min, max }: Pick<Target, "min" | "max">, base: number): number {
  return Math.min(Math.max(base, min), max) - base;
}

/** How far a machine's clock is certainly ahead of a base; negative for behind. */
export function offsetOf({ clock, errorMs }: Reading, base: number): number {
  return distanceTo({ min: clock - errorMs, max: clock + errorMs }, base);
}

function votesOf(machines: readonly Machine[], field: "clock" | "time"): Vote[] {
  return machines.flatMap((machine) => {
    const { [field]: base, errorMs = 0 } = machine.reading ?? {};
    return base === undefined ? [] : [{ machine, min: base - errorMs, max: base + errorMs }];
  });
}

/** The votes that agree, if they are a majority of `machines`. */
function findMajority(votes: readonly Vote[], machines: readonly Machine[]): readonly Vote[] | undefined {
  // If most votes agree, one of them is in the middle.
  const middle = votes.toSorted((a, b) => a.min - b.min)[votes.length >> 1];
  if (middle === undefined) return undefined;
  const near = votes.filter(({ min, max }) => min <= middle.max + AGREEMENT_MS && max >= middle.min - AGREEMENT_MS);
  return isMajority(new Set(near.map(({ machine }) => machine)), machines) ? near : undefined;
}

function isMajority(some: ReadonlySet<Machine>, machines: readonly Machine[]): boolean {
  const hasMostOf = (group: readonly Machine[]) => 2 * group.filter((one) => some.has(one)).length > group.length;
  const datacenters = [...Map.groupBy(machines, ({ datacenter }) => datacenter).values()];
  return hasMostOf(machines) && 2 * datacenters.filter(hasMostOf).length > datacenters.length;
}

function medianOf(votes: readonly Vote[]): Pick<Target, "min" | "max"> {
  const median = (bound: "min" | "max") => {
    const sorted = votes.map((vote) => vote[bound]).sort((a, b) => a - b);
    return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
  };
  return { min: median("min"), max: median("max") };
}
