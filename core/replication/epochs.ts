/**
 * Epoch numbers. An epoch begins with the time of its election, so that a replica that lost its memory doesn't use one
 * twice. It ends with the number of the replica that held the election, which keeps those of two candidates apart.
 */

/** Replicas of all datacenters. */
export const REPLICAS_MAX = 4096;
/** Replicas in a datacenter, and datacenters. */
export const RACKS_MAX = 64;
/** The number of the datacenter that settles conflicts. One decides, so that all end up with the same value. */
export const FIRST_DATACENTER = 0;

/** The epoch of a new election, above the `promised` one. `time`: wall ms. */
export function nextEpoch(promised: number, time: number, replica: number): number {
  return Math.max(Math.floor(promised / REPLICAS_MAX) + 1, time) * REPLICAS_MAX + replica;
}

/** The number of the datacenter that an epoch belongs to. */
export function datacenterOf(epoch: number): number {
  return Math.floor((epoch % REPLICAS_MAX) / RACKS_MAX);
}
