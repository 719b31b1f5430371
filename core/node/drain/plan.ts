/** Pure functions that decide whether a datacenter may be drained, and where its homes go. */
import { type HomeRule, successorsOf } from "../../contracts/homes.ts";
import { includes, onlyOf } from "../../contracts/residency.ts";
import type { DrainRequest } from "../../contracts/resting.ts";

/** A datacenter with replicas, as the node that runs the command sees it. */
export interface Region {
  readonly name: string;
  readonly nodeCount: number;
  readonly isResting: boolean;
  readonly isReachable: boolean;
}

/** Why the request can't continue; undefined if it can. */
export function refusalOf(request: DrainRequest, regions: readonly Region[]): string | undefined {
  const { datacenter, isUndo, to, isForced } = request;
  const own = regions.find(({ name }) => name === datacenter);
  if (own === undefined) {
    return `expected a datacenter with replicas (${namesOf(regions, ", ")}), got ${JSON.stringify(datacenter)}`;
  }
  const others = regions.filter((region) => region !== own && !region.isResting);
  // An undo waits for its datacenter, which may be starting.
  const unreachable = (isUndo ? others : [own, ...others]).filter(({ isReachable }) => !isReachable);
  const problem = `${namesOf(unreachable)} can't be reached, or ${unreachable.length > 1 ? "have" : "has"} no majority`;
  if (!isUndo) {
    if (others.length === 0) return `${datacenter} is the only datacenter in service`;
    if (to !== undefined && !others.some(({ name }) => name === to)) {
      return `--to: expected another datacenter in service (${namesOf(others, ", ")}), got ${JSON.stringify(to)}`;
    }
    const hasTarget = others.some(({ name, isReachable }) => isReachable && name === (to ?? name));
    if (!hasTarget) return `${problem}, so no datacenter can take over from ${datacenter}`;
  }
  if (unreachable.length === 0 || isForced) return undefined;
  return `${problem}. --force continues without the writes that are only there`;
}

/** The other datacenters that are in service and reachable. */
export function partnersOf(datacenter: string, regions: readonly Region[]): readonly Region[] {
  return regions.filter(({ name, isResting, isReachable }) => name !== datacenter && !isResting && isReachable);
}

/**
 * The new home of a rule among `partners`: `to`, or else its first successor, or else the one with the most nodes.
 * Undefined if none stores its keys.
 */
export function targetOf(rule: HomeRule, partners: readonly Region[], to?: string): string | undefined {
  const names = partners.toSorted((a, b) => b.nodeCount - a.nodeCount || (a.name < b.name ? -1 : 1))
    .map(({ name }) => name).filter((name) => includes(onlyOf(rule), name));
  return [to, ...successorsOf(rule), ...names].find((name) => name !== undefined && names.includes(name));
}

export function namesOf(regions: readonly Region[], separator = " and "): string {
  return regions.map(({ name }) => name).join(separator);
}
