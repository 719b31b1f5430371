/**
 * Consistency levels: how many replicas a request needs. Names and numbers are C Dynomite's.
 *
 * With ordered replication, the primary executes writes and quorum reads, so no replies are compared, and
 * `dc_safe_quorum` equals `dc_quorum`. With leaderless replication, the coordinator compares the replicas' replies:
 *
 *     level                 replicas that must answer          replies that differ
 *     dc_one                one replica                        -
 *     dc_quorum             a majority of the local racks      the first one is the answer
 *     dc_safe_quorum        a majority of the local racks      an error
 *     dc_each_safe_quorum   a majority in every datacenter     an error
 *
 * A datacenter has one replica of a key in each rack. Any two majorities of them share a replica, so a quorum read asks
 * at least one replica that acknowledged the last quorum write (Gifford, "Weighted voting for replicated data", 1979).
 */
export const Consistency = { One: 0, Quorum: 1, SafeQuorum: 2, EachSafeQuorum: 3 } as const;
/** A consistency level. */
export type Consistency = typeof Consistency[keyof typeof Consistency];

/** The levels of a node. A client's own level overrides them. */
export interface Levels {
  read: Consistency;
  write: Consistency;
}

/** The names of the levels in the configuration, indexed by level. */
export const consistencyNames = ["dc_one", "dc_quorum", "dc_safe_quorum", "dc_each_safe_quorum"] as const;

/** What the operator of a datacenter with two racks has to know, unless both levels are `dc_one`. */
export function describeTwoRacks(datacenter: string, racks: number, { read, write }: Levels) {
  if (racks !== 2 || (read === Consistency.One && write === Consistency.One)) return undefined;
  return {
    text: `${datacenter} has two racks, and a quorum needs both, so requests fail while a node is down`,
    remedy: "Add a third rack, or set read_consistency and write_consistency to dc_one, which can lose writes.",
  };
}

/**
 * Returns the level with this name, in any case, or undefined.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * assertEquals(parseConsistency("DC_QUORUM"), Consistency.Quorum);
 * assertEquals(parseConsistency("quorum"), undefined);
 * ```
 */
export function parseConsistency(name: string): Consistency | undefined {
  const index = (consistencyNames as readonly string[]).indexOf(name.toLowerCase());
  return index < 0 ? undefined : index as Consistency;
}

/**
 * The smallest number of replicas that is more than half of them.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * assertEquals([1, 2, 3, 4, 5].map(majority), [1, 2, 2, 3, 3]);
 * ```
 */
export function majority(replicas: number): number {
  return (replicas >> 1) + 1;
}
