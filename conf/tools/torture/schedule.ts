/**
 * Building blocks of the fault schedules. The same seed and duration give the same schedule, but the timing of the
 * nodes depends on the machine.
 *
 * A datacenter has one fault at a time, so two of its three racks stay up, unless that fault hits all of them. A killed
 * node restarts from its data file. Only one node at a time loses its file, or the part after the last fsync, and only
 * after all racks have recovered from the previous fault: the guarantees allow data loss if a majority loses its data
 * at once.
 */
import type { Random } from "../../../core/system/random.ts";
import type { Fault } from "./fault.ts";
import { symptomsFor } from "./sickness.ts";

export interface ScheduledFault {
  readonly startMs: number;
  /** A rolling restart or a change of the ring takes as long as its nodes need, and may delay the next fault. */
  readonly endMs: number;
  readonly fault: Fault;
}

/** Sequences of faults. They run at the same time, but all wait for an exclusive fault. */
export type Schedule = readonly (readonly ScheduledFault[])[];

export interface ScheduleOptions {
  readonly random: Random;
  readonly durationMs: number;
  /** Processes can be stopped with SIGSTOP. */
  readonly canFreeze: boolean;
  /** No other faults than unhealthy nodes. */
  readonly onlySick?: boolean | undefined;
}

/** The nodes of each rack of a datacenter. */
export type Racks = readonly (readonly number[])[];
/** A fault, and the range of its duration. */
export type Draw = readonly [fault: Fault, minMs: number, maxMs: number];
/** Chooses the nodes for one kind of fault. */
export type Card = () => Draw;

/** The cluster runs without faults for this long at the start. */
const FIRST_MS = 3_000;
/** When a node gets unhealthy, and for how long: the cluster may take 10 s to replace a slow primary. */
const SICK_MS = { first: 18_000, interval: 60_000, duration: 12_000 };

/** Calls `draw` for one fault after the other, until the time is up. */
export function planSequence(
  { random, durationMs }: ScheduleOptions,
  pauseMs: { readonly min: number; readonly max: number },
  draw: (startMs: number) => Draw,
): readonly ScheduledFault[] {
  const faults: ScheduledFault[] = [];
  const between = (min: number, max: number) => min + random.below(max - min + 1);
  for (let startMs = FIRST_MS + between(0, pauseMs.min);;) {
    const [fault, minMs, maxMs] = draw(startMs);
    const endMs = startMs + between(minMs, maxMs);
    if (endMs > durationMs) return faults;
    faults.push({ startMs, endMs, fault });
    startMs = endMs + between(pauseMs.min, pauseMs.max);
  }
}

/** Returns a function that draws every card once before it repeats any, so that a short run has many kinds. */
export function deckOf(cards: readonly Card[], random: Random): () => Draw {
  let left: Card[] = [];
  return () => {
    if (left.length === 0) left = [...cards];
    return left.splice(random.below(left.length), 1)[0]!();
  };
}

/** Replaces some draws, at regular intervals, by an unhealthy node of `racks`. Two of three are primaries. */
export function withSickNodes(
  racks: Racks,
  { random, canFreeze, onlySick }: ScheduleOptions,
  draw: (startMs: number) => Draw,
): (startMs: number) => Draw {
  const cards = symptomsFor(canFreeze).map((symptom): Card => () => [
    { kind: "sick", nodes: [pick(racks.flat(), random)], symptom, seeksPrimary: random.below(3) > 0 },
    SICK_MS.duration,
    SICK_MS.duration,
  ]);
  const drawSick = deckOf(cards, random);
  let sickAt = SICK_MS.first;
  return (startMs) => {
    if (startMs < sickAt && !onlySick) return draw(startMs);
    sickAt += SICK_MS.interval;
    return drawSick();
  };
}

export function pick<T>(items: readonly T[], random: Random): T {
  return items[random.below(items.length)]!;
}
export function shuffled(nodes: readonly number[], random: Random): number[] {
  const left = [...nodes];
  return nodes.map(() => left.splice(random.below(left.length), 1)[0]!);
}

function rotated<T>(items: readonly T[], first: number): T[] {
  return [...items.slice(first), ...items.slice(0, first)];
}

/** The faults within one datacenter. `allRacks` are those of the whole cluster. Both may change between two draws. */
export function nodeCards(racks: Racks, allRacks: Racks, { random, canFreeze }: ScheduleOptions): readonly Card[] {
  const one = () => pick(racks.flat(), random);
  const inTurn = () => rotated(racks.flat(), random.below(racks.flat().length));
  const kill: Card = () => [{ kind: "kill", nodes: [one()], deletesData: false }, 1_000, 5_000];
  const freeze: Card = () => [{ kind: "freeze", nodes: [one()] }, 1_000, 6_000];
  return [
    kill,
    () => [{ kind: "kill", nodes: [one()], deletesData: true }, 1_000, 3_000],
    () => [{ kind: "kill", nodes: racks.flat(), deletesData: false }, 1_000, 2_000],
    () => [{ kind: "power", nodes: [one()] }, 1_000, 3_000],
    () => [
      { kind: "power", nodes: replicasWith(one(), racks), rollsBack: canFreeze && random.below(2) === 0 },
      1_000,
      2_000,
    ],
    () => [{ kind: "restart", nodes: inTurn(), deletesData: false }, 5_000, 5_000],
    () => [{ kind: "restart", nodes: inTurn(), deletesData: true }, 5_000, 5_000],
    () => {
      const [from, to] = isolate(one(), allRacks);
      return [{ kind: "cut", from, to, isOneWay: false }, 3_000, 7_000];
    },
    ...canFreeze ? [freeze, freeze] : [kill],
  ];
}

/** Partitions the cluster into `node` and all other nodes. */
export function isolate(node: number, racks: Racks): Sides {
  return [[node], racks.flat().filter((other) => other !== node)];
}
type Sides = readonly [readonly number[], readonly number[]];

/** The faults of the links between two groups of nodes, other than a full cut. */
export function linkCards(chooseSides: () => Sides, maxMs: number, random: Random): readonly Card[] {
  return [
    () => {
      const [from, to] = chooseSides();
      return [{ kind: "refuse", from, to }, maxMs / 2, maxMs];
    },
    () => {
      const [from, to] = rotated(chooseSides(), random.below(2));
      return [{ kind: "cut", from: from!, to: to!, isOneWay: true }, 3_000, maxMs];
    },
    () => {
      const [from, to] = chooseSides();
      return [{ kind: "slow", from, to, delayMs: 50 + 50 * random.below(6) }, maxMs / 2, maxMs];
    },
  ];
}

export function blackoutCard(allRacks: Racks, random: Random): Card {
  return () => {
    const nodes = shuffled(allRacks.flat(), random);
    const unpowered = random.below(2) === 0 ? nodes : nodes.filter(() => random.below(2) === 0);
    return [{ kind: "blackout", nodes, unpowered }, 1_000, 2_000];
  };
}

/** This node, and the one at its position in each other rack. In equal racks, they are the replicas of one range. */
function replicasWith(node: number, racks: Racks): [number, number, number] {
  const own = racks.findIndex((rack) => rack.includes(node));
  const position = racks[own]!.indexOf(node);
  return rotated(racks, own).map((rack) => rack[position % rack.length]!) as [number, number, number];
}
