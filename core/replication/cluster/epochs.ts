/**
 * Epoch numbers (terms, in Raft). The high bits are the time of the election, so that a replica that lost its state
 * never reuses an epoch. The low bits are the number of the candidate, so that no two candidates use the same epoch.
 *
 * The candidate's number is `datacenter index * RACKS_MAX + replica index`, so an epoch also tells which datacenter it
 * belongs to.
 */
import type { EntryId } from "../../effects/effect.ts";

/** The maximum number of replicas of a shard over all datacenters. */
export const REPLICAS_MAX = 4096;
/** The maximum number of racks in a datacenter, and also of datacenters. */
export const RACKS_MAX = 64;
/** The datacenter whose name sorts first. Its values win if nothing else tells which are right. */
export const FIRST_DATACENTER = 0;
/** Epochs must stay below 2 ** 53. From this time on, they only count the elections. */
const TIME_MAX = 2 ** 41 - 2 ** 32;

/**
 * Returns the epoch for a new election, which is higher than the `promised` epoch. `time` is the wall-clock time in ms,
 * and `replica` is the candidate's number.
 */
export function nextEpoch(promised: number, time: number, replica: number): number {
  return Math.max(Math.floor(promised / REPLICAS_MAX) + 1, Math.min(time, TIME_MAX)) * REPLICAS_MAX + replica;
}

/** The number of the datacenter that an epoch belongs to. */
export function datacenterOf(epoch: number): number {
  return Math.floor((epoch % REPLICAS_MAX) / RACKS_MAX);
}

/**
 * Stands for the keys that a datacenter had when a log began, as if it had written them in an entry before all others.
 * A datacenter whose log lacks this id has lost those keys, or has missed the ring change, and needs all values.
 */
export function inheritanceOf(datacenter: number): EntryId {
  return { epoch: REPLICAS_MAX + (datacenter + 1) * RACKS_MAX - 1, position: 1 };
}
export function isInheritance({ epoch }: EntryId): boolean {
  return epoch === inheritanceOf(datacenterOf(epoch)).epoch;
}
