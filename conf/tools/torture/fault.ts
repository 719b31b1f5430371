/** What can happen to a cluster. Nodes are named by their index in the layout. */
import type { Symptom } from "./sickness.ts";

/** An operator changes the members of a cluster with `--host`. With `isDown`, the node is killed first. */
export type MemberChange =
  /** A new node starts with `--join`. */
  | { readonly kind: "join"; readonly nodes: readonly [joining: number] }
  /** A member is removed with `dynomite remove`. */
  | { readonly kind: "remove"; readonly nodes: readonly [leaving: number]; readonly isDown: boolean }
  /** A new node starts with `--spare`, and `dynomite replace` gives it the place of a member. */
  | { readonly kind: "replace"; readonly nodes: readonly [leaving: number, joining: number]; readonly isDown: boolean }
  /** A new node starts with `--spare` and `--replace-after`, and a member is killed, or frozen until it was replaced. */
  | { readonly kind: "spare"; readonly nodes: readonly [leaving: number, joining: number]; readonly wakesUp?: boolean };

/** A planned move with `dynomite home`. It overlaps all other faults, even exclusive ones. */
export interface HomeMove {
  readonly kind: "move";
  readonly nodes: readonly [];
  readonly prefix: string;
  readonly datacenter: string;
}

export type Fault =
  | MemberChange
  | HomeMove
  /** Ends the processes with SIGKILL, and starts them again at the end of the fault. */
  | { readonly kind: "kill"; readonly nodes: readonly number[]; readonly deletesData: boolean }
  /**
   * The machine of a node loses power. With three nodes, it happens at the worst time: `behind` has been cut off for a
   * moment, and `killed`, the only other node with the last writes, is killed and restarts last. With `rollsBack`,
   * the machine's volume also goes back to a snapshot from some seconds before.
   */
  | {
    readonly kind: "power";
    readonly nodes: readonly [machine: number] | readonly [machine: number, behind: number, killed: number];
    readonly rollsBack?: boolean;
  }
  /** A rolling restart: each node in turn gets SIGTERM and starts again, and the next one follows when it is ready. */
  | { readonly kind: "restart"; readonly nodes: readonly number[]; readonly deletesData: boolean }
  /**
   * All nodes are killed, and those in `unpowered` by a power failure of their data files. They start again in this
   * order, each when the one before is up.
   */
  | { readonly kind: "blackout"; readonly nodes: readonly number[]; readonly unpowered?: readonly number[] }
  /** A node leaves the ring and joins it again. `delayMs` after each of the two requests, `killed` is killed. */
  | { readonly kind: "ring"; readonly nodes: readonly [leaving: number, killed: number]; readonly delayMs: number }
  /** Stops the process with SIGSTOP: its connections stay open, and it answers nothing. */
  | { readonly kind: "freeze"; readonly nodes: readonly number[] }
  /** With `seeksPrimary`, a primary of the node's datacenter takes its place, unless the node is one itself. */
  | {
    readonly kind: "sick";
    readonly nodes: readonly [number];
    readonly symptom: Symptom;
    readonly seeksPrimary: boolean;
  }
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

export function isMemberChange(fault: Fault): fault is MemberChange {
  return ["join", "remove", "replace", "spare"].includes(fault.kind);
}
export function changesRing(fault: Fault): boolean {
  return fault.kind === "ring" || isMemberChange(fault);
}
/** No other fault may be active during this one. */
export function isExclusive(fault: Fault): boolean {
  return fault.kind === "blackout" || changesRing(fault);
}
/** The nodes that the fault hits. A fault between two datacenters hits none. */
export function victimsOf(fault: Fault): readonly number[] {
  return "nodes" in fault ? fault.nodes : [fault.from, fault.to].find((side) => side.length === 1) ?? [];
}

/** True if the fault destroys data, so that the other racks must have caught up before it begins. */
export function destroysData(fault: Fault): boolean {
  return fault.kind === "power" || ("deletesData" in fault && fault.deletesData);
}
/** The variant of a fault that destroys no data. It is used if the other racks haven't caught up. */
export function keepingData(fault: Fault): Fault {
  if (fault.kind === "power") return { kind: "kill", nodes: fault.nodes, deletesData: false };
  return "deletesData" in fault ? { ...fault, deletesData: false } : fault;
}
