/**
 * A datacenter *rests* from `dynomite drain` until `--undo`: it gets no clients, and may be switched off. Its record is
 * a definition in the cluster's state, and travels with the rules for homes.
 */
import { array, boolean, object, parse, string, tuple } from "valibot";
import type { Definition } from "./cluster_state.ts";

/** The `Definition.kind` of a record. Its name is the datacenter. */
export const REST = "rest";

export interface Rest {
  readonly isResting: boolean;
  /** The homes that `--undo` moves back: the name of each rule, and the datacenter that the drain has given it. */
  readonly moved: readonly (readonly [rule: string, home: string])[];
  /** The time of the change, in Unix ms. */
  readonly at: number;
}
export const NO_REST: Rest = { isResting: false, moved: [], at: 0 };

const valueSchema = object({ isResting: boolean(), moved: array(tuple([string(), string()])) });

export function definitionOfRest(datacenter: string, { isResting, moved, at }: Rest): Definition {
  return { kind: REST, name: datacenter, value: JSON.stringify({ isResting, moved }), at, since: 0 };
}
export function restOf({ value, at }: Definition): Rest {
  return { ...parse(valueSchema, JSON.parse(value!)), at };
}

/** What an operator asks for. */
export interface DrainRequest {
  readonly datacenter: string;
  readonly isUndo: boolean;
  /** The new home of the datacenter's keys; undefined for the default. */
  readonly to: string | undefined;
  /** Leaves out unreachable datacenters, and doesn't wait for clients to leave. */
  readonly isForced: boolean;
}
/** `lines` say what has happened. The request is to be repeated until `waiting` is undefined. */
export type DrainProgress =
  | { readonly lines: readonly string[]; readonly waiting?: string | undefined }
  | { readonly failure: string };

/** What a node is doing at this moment, for a drain or for a peer that stops. */
export interface Activity {
  readonly isStopping: boolean;
  /** The time since a client last sent it a write, in ms. */
  readonly quietMs: number;
  /** What the other datacenters lack of its primaries' logs. `streams` counts the primaries that know that. */
  readonly unsent: readonly {
    readonly datacenter: string;
    readonly writes: number;
    readonly ms: number;
    readonly streams: number;
  }[];
}
