/**
 * The states of a node, and the requests that each allows. With `replication: leaderless`, an operator warms up an
 * empty or stale node by putting it through
 *
 *     STANDBY  ->  WRITES_ONLY  ->  RESUMING  ->  NORMAL
 *
 * It is filled from the other replicas while it is RESUMING, and serves no read before it has the data. Names and
 * numbers are C Dynomite's.
 */
import { Failure, FailureKind } from "../pipeline/reply.ts";
import { Access } from "../pipeline/request.ts";

/** A set of requests, by access. */
export const Kinds = { None: 0, Reads: 1, Writes: 2, All: 3 } as const;
export type Kinds = typeof Kinds[keyof typeof Kinds];

export function kindOf(access: Access): Kinds {
  return access === Access.Write ? Kinds.Writes : Kinds.Reads;
}

interface StateRow {
  /** C Dynomite's number of the state. */
  readonly code: number;
  /** Requests that a node in this state refuses. */
  readonly refuses: Kinds;
  /** Requests that other nodes send to another replica if there is one. */
  readonly avoid: Kinds;
  /** Writes are queued, and run when the node enters a later state. */
  readonly defersWrites: boolean;
}

function row(code: number, refuses: Kinds, avoid: Kinds, defersWrites = false): StateRow {
  return { code, refuses, avoid, defersWrites };
}

/** The state of a node; docs/operate/failures.md says what each one allows. */
export type NodeState = "JOINING" | "NORMAL" | "STANDBY" | "WRITES_ONLY" | "RESUMING" | "DOWN" | "LEAVING";

export const nodeStates: Readonly<Record<NodeState, StateRow>> = {
  /** The node is still connecting to the other nodes, so what it forwards may not reach all of them. */
  JOINING: row(7, Kinds.None, Kinds.All),
  NORMAL: row(4, Kinds.None, Kinds.None),
  STANDBY: row(1, Kinds.All, Kinds.All),
  WRITES_ONLY: row(2, Kinds.Reads, Kinds.All, true),
  RESUMING: row(3, Kinds.Reads, Kinds.Reads),
  /** Only other nodes can be in this state: unreachable, or disabled by an operator. */
  DOWN: row(8, Kinds.All, Kinds.All),
  /** The node is no longer in the rings of the other nodes, and serves until it is stopped. */
  LEAVING: row(6, Kinds.None, Kinds.All),
};

/** States that an operator can set, by their names in `/state/<name>`. */
export const stateByPath: Readonly<Record<string, NodeState>> = {
  standby: "STANDBY",
  writes_only: "WRITES_ONLY",
  resuming: "RESUMING",
  normal: "NORMAL",
  leaving: "LEAVING",
};

/** Returns the state with this name. An unknown one, perhaps of a newer version, counts as NORMAL. */
export function readState(text: string | undefined): NodeState {
  return text !== undefined && Object.hasOwn(nodeStates, text) ? text as NodeState : "NORMAL";
}

/**
 * The prefixes of the errors with which a node's state refuses or defers a request. Peers recognise them
 * (net/peer_messages.ts). The first is C Dynomite's.
 */
export const REFUSAL_TEXT = "Dynomite's current state does not allow this request";
export const DEFERRAL_TEXT = "Dynomite's current state defers this write";

export const stateRefusal: Failure = new Failure(FailureKind.State, "Dynomite", REFUSAL_TEXT);
/** Like `stateRefusal`, but names the node and its state. */
export function refusalOf(name: string, state: NodeState): Failure {
  return new Failure(FailureKind.State, "Dynomite", `${REFUSAL_TEXT} (${name} is ${state})`, `is ${state}`);
}
/** What a node answers to a PING that its state doesn't allow: other nodes learn the state from it. */
export const ownRefusals = Object.fromEntries(
  Object.keys(nodeStates).map((state) => [state, refusalOf("the node", state as NodeState)]),
) as Readonly<Record<NodeState, Failure>>;
/** The write is queued. It runs later, and its reply is dropped. */
export const writeDeferred: Failure = new Failure(
  FailureKind.Deferred,
  "Dynomite",
  `${DEFERRAL_TEXT}: it is queued, and runs when the node resumes`,
);
