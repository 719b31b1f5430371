/** Decides which replica's value a key gets in a repair without a log. */
import { majority } from "../pipeline/consistency.ts";
import type { RepairRule } from "../reports/verify_report.ts";
import { areEqual, type Copy } from "./cluster_copies.ts";

/**
 * Returns the copy that wins, or why none does. `copies` are those of the nodes that have answered, and `datacenters`
 * has all replicas of the key, by datacenter. Node 0 runs the repair, and its datacenter comes first.
 */
export function chooseSource(
  rule: RepairRule,
  copies: readonly Copy[],
  datacenters: readonly (readonly number[])[],
): Copy | string {
  switch (rule) {
    case "majority":
      return mostFrequent(copies);
    case "union":
      return mostFrequent(copies.filter(({ digest }) => digest !== undefined));
    case "fill": {
      // Only the replicas of a client's own datacenter acknowledge its writes.
      const others = copies.filter(({ node }) => node !== 0);
      const local = others.filter(({ node }) => datacenters[0]!.includes(node));
      return mostFrequent(local.length > 0 ? local : others);
    }
    case "quorum": {
      const winner = mostFrequent(copies);
      const agreeing = copies.filter((copy) => areEqual(copy, winner)).map(({ node }) => node);
      const hasQuorum = (nodes: readonly number[]) =>
        nodes.filter((node) => agreeing.includes(node)).length >= majority(nodes.length);
      if (!datacenters.every(hasQuorum)) return "no value is on a majority of the replicas in every datacenter";
      // They may have lost their data, rather than seen a deletion.
      return winner.digest === undefined ? "most replicas don't have it" : winner;
    }
  }
}

/** If several values are equally frequent, the first wins, and a value wins over a missing key. */
function mostFrequent(copies: readonly Copy[]): Copy {
  const frequency = (copy: Copy) =>
    copies.filter((other) => areEqual(copy, other)).length + (copy.digest === undefined ? 0 : 0.5);
  return copies.reduce((best, copy) => frequency(copy) > frequency(best) ? copy : best);
}
