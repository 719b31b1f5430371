/**
 * Nodes with `--host` in regions that are 60 ms apart (docs/concepts/regions.md). The regions are either datacenters,
 * or the racks of one stretched datacenter. With homes, these sequences of faults run at the same time:
 *
 *     network   |--- eu cut from us and ap ---|    |-- slow --|     |--- us hears nothing from eu ---|
 *     eu           |- node2 killed -|   |- node1 frozen -|    |- all nodes killed -|
 *     us        |- node6 killed, its data deleted -|     |- node4 isolated -|
 *     members                  |- node8 joins eu -|                    |- node8 is removed -|
 *     homes      |- lock: to us -| |- jobs: to ap -| |- tx: to eu -| |- lock: to eu -| ...
 */
import { dialectOf } from "./dialect.ts";
import { joinLayout } from "./join_layout.ts";
import type { Layout, LayoutOptions } from "./layout.ts";
import { planMoves } from "./move_home.ts";
import {
  blackoutCard,
  type Card,
  deckOf,
  linkCards,
  nodeCards,
  pick,
  planSequence,
  type Schedule,
  type ScheduleOptions,
  shuffled,
  withSickNodes,
} from "./schedule.ts";

/** In each direction. */
export const DISTANCE_MS = 30;
const REGIONS = ["eu", "us", "ap"] as const;
const PAUSE_MS = {
  stretched: { min: 500, max: 1_500 },
  nodes: { min: 4_000, max: 10_000 },
  network: { min: 6_000, max: 14_000 },
  members: { min: 20_000, max: 30_000 },
};

/** What a region is to the cluster, which is also the flag that names it. */
export type RegionKind = "datacenter" | "rack";

/** A cluster without faults. `regions` has the region of each node; the last `later` nodes aren't members at first. */
export function regionsLayout(options: LayoutOptions, kind: RegionKind, regions: readonly string[], later = 0): Layout {
  const layout = joinLayout(options);
  const groups = [...Map.groupBy(regions.keys(), (index) => regions[index]).values()];
  const count = regions.length - later;
  const racksOf = (nodes: readonly number[]) => Math.min(layout.copies, nodes.filter((node) => node < count).length);
  return {
    ...layout,
    summary: `${layout.summary.replace(/^\d+/, String(count))}, ${
      kind === "rack" ? "stretched over" : "with a datacenter in each of"
    } ${groups.length} regions`,
    nodes: regions.map((region, index) => ({
      name: `${region} node${index + 1}`,
      ...kind === "rack" ? { datacenter: "dc1", rack: region } : { datacenter: region },
    })),
    startOrder: Array.from({ length: count }, (_, index) => [index]),
    distances: groups.map((from) => ({ from, to: groups.filter((to) => to !== from).flat(), effect: DISTANCE_MS })),
    copies: kind === "rack" ? groups.length : groups.reduce((sum, nodes) => sum + racksOf(nodes), 0),
    configure: (node, members) => [...layout.configure(node, members), `--${kind}`, regions[node.index]!],
    planFaults: () => [],
  };
}

/** One quorum, with a rack in each of three regions. One more node joins and leaves the first. */
export function stretchedLayout(options: LayoutOptions): Layout {
  const count = REGIONS.length * options.nodesPerRack;
  const regions = Array.from({ length: count + 1 }, (_, index) => REGIONS[index % REGIONS.length]!);
  return {
    ...regionsLayout(options, "rack", regions, 1),
    planFaults(options) {
      const { random } = options;
      const racks = racksOf(0, count);
      const apart = () => {
        const region = pick(racks, random);
        return [[...region], racks.filter((other) => other !== region).flat()] as const;
      };
      const resize = resizeCard(racks[0]!, count);
      const ofRegions: readonly Card[] = [
        () => [{ kind: "kill", nodes: apart()[0], deletesData: false }, 3_000, 6_000],
        cutCard(apart),
      ];
      const draw = deckOf([
        ...ofRegions,
        ...ofRegions,
        ...linkCards(apart, 5_000, random),
        ...nodeCards(racks, racks, options),
        resize,
        resize,
      ], random);
      return [planSequence(options, PAUSE_MS.stretched, withSickNodes(racks, options, draw))];
    },
  };
}

/** Three datacenters: `eu` and `us` with three racks, and `ap` with one node. One more node joins and leaves `eu`. */
export function homesLayout(options: LayoutOptions): Layout {
  const inEu = 3 * options.nodesPerRack;
  const regions = [...Array<string>(inEu).fill("eu"), "us", "us", "us", "ap", "eu"];
  const homes = dialectOf(options).exactPrefixes;
  const layout = regionsLayout(options, "datacenter", regions, 1);
  return {
    ...layout,
    // The workload's other keys are written in each datacenter, also during a cut.
    configure: (node, members) => [...layout.configure(node, members), "--set", "merge=--all"],
    homes,
    planFaults: (options) => planWithHomes(inEu, homes, options),
  };
}

/** The same, but a cut moves the keys of the datacenter that is alone. */
export function successorsLayout(options: LayoutOptions): Layout {
  const layout = homesLayout(options);
  return { ...layout, summary: `${layout.summary}, whose homes have successors`, hasSuccessors: true };
}

function planWithHomes(inEu: number, prefixes: readonly string[], options: ScheduleOptions): Schedule {
  const { random, canFreeze } = options;
  const [eu, us, ap, extra] = [racksOf(0, inEu), racksOf(inEu, 3), inEu + 3, inEu + 4];
  // The sequences don't know when the extra node is a member, so only the faults of links name it.
  const all = [...eu, ...us, [ap], [extra]];
  const regions = [[...eu.flat(), extra], us.flat(), [ap]];
  const apart = () => {
    const [first, ...others] = shuffled([0, 1, 2], random).map((index) => regions[index]!);
    return [first!, others.flat()] as const;
  };
  const network = deckOf([
    cutCard(apart),
    cutCard(apart),
    // The third datacenter relays their writes, but no requests.
    cutCard(() => [regions[0]!, regions[1]!]),
    ...linkCards(apart, 6_000, random),
    // Its only node can't lose its data.
    () => [{ kind: "kill", nodes: [ap], deletesData: false }, 1_000, 4_000],
    ...canFreeze ? [(() => [{ kind: "freeze", nodes: [ap] }, 1_000, 4_000]) satisfies Card] : [],
    blackoutCard(all.slice(0, -1), random),
  ], random);
  const inDatacenters = [eu, us].map((own) =>
    planSequence(options, PAUSE_MS.nodes, withSickNodes(own, options, deckOf(nodeCards(own, all, options), random)))
  );
  return options.onlySick ? inDatacenters : [
    ...inDatacenters,
    planSequence(options, PAUSE_MS.network, network),
    planSequence(options, PAUSE_MS.members, resizeCard([], extra)),
    planMoves(prefixes, REGIONS, options),
  ];
}

/** The three racks of `count` nodes that join one after the other. */
function racksOf(first: number, count: number): number[][] {
  return [...Map.groupBy(Array.from({ length: count }, (_, i) => first + i), (_, i) => i % 3).values()];
}

function cutCard(chooseSides: () => readonly [readonly number[], readonly number[]]): Card {
  return () => {
    const [from, to] = chooseSides();
    return [{ kind: "cut", from, to, isOneWay: false }, 3_000, 8_000];
  };
}

/** Adds the node to `rack` and removes it, in turn. */
function resizeCard(rack: number[], node: number): Card {
  return () => {
    if (rack.at(-1) === node) return [{ kind: "remove", nodes: [rack.pop()!], isDown: false }, 4_000, 4_000];
    rack.push(node);
    return [{ kind: "join", nodes: [node] }, 3_000, 3_000];
  };
}
