/** What a change from one ring to another means for the copies of the keys. */
import { majority } from "../../consistency.ts";
import { Ring } from "../../ring/ring.ts";
import { isSamePlace } from "../../ring/topology.ts";
import type { RingNode } from "./log_mode.ts";

/** A key range of one datacenter whose owners change. */
export interface ChangedRange {
  /** Its owners in both rings. */
  readonly staying: readonly RingNode[];
  /** The number of its owners in the next ring. */
  readonly count: number;
}

/** Only the datacenters of both rings count. */
export function changedRanges(before: readonly RingNode[], after: readonly RingNode[]): ChangedRange[] {
  return [...datacentersOf(before).intersection(datacentersOf(after))].flatMap((name) => {
    const [old, now] = [before, after].map((ring) => ring.filter(({ datacenter }) => datacenter === name));
    const [ownersBefore, ownersAfter] = [ownersIn(old!), ownersIn(now!)];
    return [...new Set([...old!, ...now!].flatMap(({ tokens }) => tokens))].flatMap((token) => {
      const [former, next] = [ownersBefore(token), ownersAfter(token)];
      const staying = next.filter((node) => former.some((other) => isSamePlace(node, other)));
      return staying.length === former.length && staying.length === next.length ? [] : { staying, count: next.length };
    });
  });
}

/** Returns a function that finds the owner of a token in each rack. */
function ownersIn(nodes: readonly RingNode[]): (token: number) => RingNode[] {
  const rings = [...Map.groupBy(nodes.keys(), (node) => nodes[node]!.rack).values()]
    .map((members) => new Ring(members.flatMap((node) => nodes[node]!.tokens.map((token) => ({ token, node })))));
  return (token) => rings.map((ring) => nodes[ring.owner(token)]!);
}

/** True if a majority of the range's next owners has its keys. */
export function keepsMajority({ staying, count }: ChangedRange, hasKeys: (node: RingNode) => boolean): boolean {
  return staying.filter(hasKeys).length >= majority(count);
}

export function haveSameDatacenters(a: readonly RingNode[], b: readonly RingNode[]): boolean {
  return datacentersOf(a).symmetricDifference(datacentersOf(b)).size === 0;
}
function datacentersOf(ring: readonly RingNode[]): Set<string> {
  return new Set(ring.map(({ datacenter }) => datacenter));
}

export function isOneRack(ring: readonly RingNode[]): boolean {
  return ring.every(({ datacenter, rack }) => datacenter === ring[0]!.datacenter && rack === ring[0]!.rack);
}
