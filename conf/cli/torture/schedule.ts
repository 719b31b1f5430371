/**
 * Which faults happen when. The same seed and duration give the same schedule; what the nodes do meanwhile depends on
 * the machine.
 *
 * Faults of three kinds run at the same time, each kind one after the other:
 *
 *     network   |--- dc1 cut from dc2 ---|      |-- slow --|     |--- dc2 hears nothing from dc1 ---|
 *     dc1          |- rack2 killed -|   |- rack1 frozen -|    |- all racks killed -|
 *     dc2       |- rack3 killed, its data deleted -|     |- rack2 isolated -|
 *
 * So a datacenter keeps two of its three racks, except when one fault hits all of them. A node that was killed finds its
 * data in its file. One node at a time loses its file, or the part that wasn't flushed, and only after all racks have
 * recovered from the last fault: the guarantees allow a loss if a majority loses its data at once.
 *
 * Faults of the whole cluster are in the first sequence. The other two wait for them.
 */
import type { Random } from "../../../core/system/random.ts";

export type Fault =
  /** Ends the processes with SIGKILL, and starts them again at the end of the fault. */
  | { readonly kind: "kill"; readonly nodes: readonly number[]; readonly deletesData: boolean }
  /**
   * The machine of a node loses power. With three nodes, it happens at the worst time: `behind` has been cut off for a
   * moment, and `killed`, the only other node with the last writes, is killed and restarts last.
   */
  | {
    readonly kind: "power";
    readonly nodes: readonly [machine: number] | readonly [machine: number, behind: number, killed: number];
  }
  /** A rolling restart: each node in turn gets SIGTERM and starts again, and the next one follows when it is ready. */
  | { readonly kind: "restart"; readonly nodes: readonly number[]; readonly deletesData: boolean }
  /** All nodes of both datacenters are killed. They start again in this order, each when the one before is up. */
  | { readonly kind: "blackout"; readonly nodes: readonly number[] }
  /** A node leaves the ring and joins it again. `delayMs` after each of the two requests, `killed` is killed. */
  | { readonly kind: "ring"; readonly nodes: readonly [leaving: number, killed: number]; readonly delayMs: number }
  /** Stops the process with SIGSTOP: its connections stay open, and it answers nothing. */
  | { readonly kind: "freeze"; readonly nodes: readonly number[] }
  /** Bytes from some nodes to others aren't delivered until the end of the fault. */
  | {
    readonly kind: "cut";
    readonly from: readonly number[];
    readonly to: readonly number[];
    readonly isOneWay: boolean;
  }
  /** Connections are closed, and new ones refused. */
  | { readonly kind: "refuse"; readonly from: readonly number[]; readonly to: readonly number[] }
  | {
    readonly kind: "slow";
    readonly from: readonly number[];
    readonly to: readonly number[];
    readonly delayMs: number;
  };

export interface ScheduledFault {
  readonly startMs: number;
  /** A rolling restart or a change of the ring takes as long as its nodes need, and may delay the next fault. */
  readonly endMs: number;
  readonly fault: Fault;
}

export interface ScheduleOptions {
  readonly durationMs: number;
  /** The indexes of the nodes of both datacenters. */
  readonly datacenters: readonly (readonly number[])[];
  /** Processes can be stopped with SIGSTOP. */
  readonly canFreeze: boolean;
}

/** The fault destroys data, so the other racks must have a copy when it begins. */
export function destroysData(fault: Fault): boolean {
  return fault.kind === "power" || ("deletesData" in fault && fault.deletesData);
}
/** No other fault may be active during this one. */
export function isExclusive({ kind }: Fault): boolean {
  return kind === "blackout" || kind === "ring";
}
/** What happens in place of such a fault if they have none. */
export function keepingData(fault: Fault): Fault {
  if (fault.kind === "power") return { kind: "kill", nodes: fault.nodes, deletesData: false };
  return "deletesData" in fault ? { ...fault, deletesData: false } : fault;
}

/** The cluster runs without faults for this long at the start. */
const FIRST_MS = 3_000;
const PAUSE_MS = { min: 2_000, max: 5_000 };

type Deal = (random: Random) => readonly [fault: Fault, minMs: number, maxMs: number];

/** Faults of the network, the list of each kind in `datacenters`. One list for each sequence of faults. */
export function planFaults(random: Random, options: ScheduleOptions): readonly (readonly ScheduledFault[])[] {
  const { datacenters, canFreeze } = options;
  const [first, second] = datacenters as [readonly number[], readonly number[]];
  const network: Deal[] = [
    () => [{ kind: "cut", from: first, to: second, isOneWay: false }, 5_000, 12_000],
    () => [{ kind: "refuse", from: first, to: second }, 4_000, 8_000],
    (random) => {
      const [from, to] = random.below(2) === 0 ? [first, second] : [second, first];
      return [{ kind: "cut", from, to, isOneWay: true }, 3_000, 8_000];
    },
    (random) => [{ kind: "slow", from: first, to: second, delayMs: 50 + 50 * random.below(6) }, 4_000, 8_000],
    (random) => [{ kind: "blackout", nodes: shuffled(datacenters.flat(), random) }, 1_000, 2_000],
    (random) => {
      const [leaving, killed] = shuffled(datacenters.flat(), random);
      return [{ kind: "ring", nodes: [leaving!, killed!], delayMs: random.below(60) }, 5_000, 5_000];
    },
  ];
  return [
    plan(random, options.durationMs, network),
    ...datacenters.map((nodes) => plan(random, options.durationMs, nodeFaults(nodes, datacenters.flat(), canFreeze))),
  ];
}

function shuffled(nodes: readonly number[], random: Random): number[] {
  const left = [...nodes];
  return nodes.map(() => left.splice(random.below(left.length), 1)[0]!);
}

function nodeFaults(nodes: readonly number[], all: readonly number[], canFreeze: boolean): readonly Deal[] {
  const one = (random: Random) => [nodes[random.below(nodes.length)]!];
  const rotated = (random: Random) => {
    const first = random.below(nodes.length);
    return [...nodes.slice(first), ...nodes.slice(0, first)];
  };
  const kill: Deal = (random) => [{ kind: "kill", nodes: one(random), deletesData: false }, 1_000, 5_000];
  const freeze: Deal = (random) => [{ kind: "freeze", nodes: one(random) }, 1_000, 6_000];
  return [
    kill,
    (random) => [{ kind: "kill", nodes: one(random), deletesData: true }, 1_000, 3_000],
    () => [{ kind: "kill", nodes, deletesData: false }, 1_000, 2_000],
    (random) => [{ kind: "power", nodes: [one(random)[0]!] }, 1_000, 3_000],
    (random) => {
      // The replicas of one range.
      const replicas = rotated(random).filter((_, i) => i % (nodes.length / 3) === 0) as [number, number, number];
      return [{ kind: "power", nodes: replicas }, 1_000, 2_000];
    },
    (random) => [{ kind: "restart", nodes: rotated(random), deletesData: false }, 5_000, 5_000],
    (random) => [{ kind: "restart", nodes: rotated(random), deletesData: true }, 5_000, 5_000],
    (random) => {
      const from = one(random);
      return [{ kind: "cut", from, to: all.filter((node) => !from.includes(node)), isOneWay: false }, 3_000, 7_000];
    },
    ...canFreeze ? [freeze, freeze] : [kill],
  ];
}

/** Deals the faults like cards, so that a short run has some of each kind. */
function plan(random: Random, durationMs: number, deck: readonly Deal[]): readonly ScheduledFault[] {
  const faults: ScheduledFault[] = [];
  let cards: Deal[] = [];
  const between = (min: number, max: number) => min + random.below(max - min + 1);
  for (let startMs = FIRST_MS + between(0, PAUSE_MS.min);;) {
    if (cards.length === 0) cards = [...deck];
    const [deal] = cards.splice(random.below(cards.length), 1);
    const [fault, minMs, maxMs] = deal!(random);
    const endMs = startMs + between(minMs, maxMs);
    if (endMs > durationMs) return faults;
    faults.push({ startMs, endMs, fault });
    startMs = endMs + between(PAUSE_MS.min, PAUSE_MS.max);
  }
}
