/**
 * Endpoint state: what gossip carries about one node. The form is Cassandra's: a generation, a heartbeat and
 * application states.
 *
 * Only the node itself writes its state, unless an operator removes a dead one; all others copy it. The generation is the node's start time, so the state of a
 * restarted node replaces the old one as a whole. Within a generation one counter numbers heartbeats and changes, so
 * the newer of two copies is always known. merge() is therefore commutative, associative and idempotent: all nodes
 * converge to the same state in whatever order copies arrive.
 */
import type { NodeState } from "../core/contracts/node_state.ts";

/** Keys of the application states on the wire. Append only; a node stores and forwards keys that it doesn't know. */
export const ApplicationState = {
  Status: 1,
  Datacenter: 2,
  Rack: 3,
  Tokens: 4,
  Version: 5,
  /** The node's number among the workers of its machine. */
  Worker: 6,
  /** A digest of the workers that the node expects in its rack (rack_workers.ts). */
  RackWorkers: 7,
  /** The member id, which identifies the node's data. */
  MemberId: 8,
  /** The peer port of the first worker, if the ports of the workers aren't consecutive. */
  MachinePort: 9,
} as const;

/** Values of `ApplicationState.Status` with a meaning here. DOWN is never announced, only detected. */
export const Status = {
  Normal: "NORMAL",
  Joining: "JOINING",
  Leaving: "LEAVING",
} as const satisfies Readonly<Record<string, NodeState>>;

export interface VersionedValue {
  readonly version: number;
  readonly value: string;
}

/** An immutable snapshot of what gossip knows about one node. */
export interface EndpointState {
  /** Wall-clock ms of the node's start. */
  readonly generation: number;
  /** Version of the last heartbeat. */
  readonly heartbeat: number;
  /** The values by ApplicationState. */
  readonly values: ReadonlyMap<number, VersionedValue>;
}

/** All nodes by the `host:port` of their peer port. */
export type EndpointStates = ReadonlyMap<string, EndpointState>;

/** The highest version in `state`; digests carry it. */
export function maxVersion({ heartbeat, values }: EndpointState): number {
  let version = heartbeat;
  for (const value of values.values()) if (value.version > version) version = value.version;
  return version;
}

/**
 * The newer of each part; `a` itself if `b` has nothing newer.
 *
 * ```ts
 * import { assertEquals } from "@std/assert";
 *
 * const older = { generation: 1, heartbeat: 5, values: new Map([[0, { version: 2, value: "NORMAL" }]]) };
 * const newer: EndpointState = { ...older, heartbeat: 9 };
 * assertEquals(merge(older, newer), merge(newer, older));
 * ```
 */
export function merge(a: EndpointState, b: EndpointState): EndpointState {
  if (a.generation !== b.generation) return a.generation > b.generation ? a : b;
  let values: Map<number, VersionedValue> | undefined;
  for (const [key, value] of b.values) {
    const known = a.values.get(key);
    if (known !== undefined && !isNewer(value, known)) continue;
    values ??= new Map(a.values);
    values.set(key, value);
  }
  if (values === undefined && b.heartbeat <= a.heartbeat) return a;
  return {
    generation: a.generation,
    heartbeat: Math.max(a.heartbeat, b.heartbeat),
    values: values ?? a.values,
  };
}

/**
 * Equal versions occur only if two nodes use one address; comparing the values keeps all copies convergent even then.
 */
function isNewer(a: VersionedValue, b: VersionedValue): boolean {
  return a.version === b.version ? a.value > b.value : a.version > b.version;
}

/** The parts of `state` with a version above `since`. */
export function changesSince(state: EndpointState, since: number): EndpointState {
  if (since === 0) return state;
  const { generation, heartbeat } = state;
  let values: Map<number, VersionedValue> | undefined;
  for (const [key, value] of state.values) {
    if (value.version > since) (values ??= new Map()).set(key, value);
  }
  return { generation, heartbeat, values: values ?? NO_VALUES };
}

const NO_VALUES: ReadonlyMap<number, VersionedValue> = new Map();

/** The value of one application state. */
export function valueOf(state: EndpointState, key: number): string | undefined {
  return state.values.get(key)?.value;
}
