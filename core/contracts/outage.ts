/** Which kinds of request a replica can't serve at the moment, and why. */
import { decode } from "../lib/bytes.ts";
import { Kinds, type NodeState } from "./node_state.ts";
import { Failure, FailureKind, type Reply } from "../pipeline/reply.ts";

export interface Outage {
  /** Requests of these kinds fail; others are served. None: only the request that got this answer failed. */
  readonly kinds: Kinds;
  /** The failure that those requests receive. */
  readonly failure: Failure;
  /** The state that the peer reports, if that state causes the outage. */
  readonly state?: NodeState;
}

/** For example `can't serve writes: Storage: READONLY You can't write against a read only replica.` */
export function describeOutage({ kinds, failure }: Outage): string {
  const noun = kinds === Kinds.Writes ? "writes" : kinds === Kinds.Reads ? "reads" : "reads and writes";
  return `can't serve ${noun}: ${failure}`;
}

/** The prefixes of the errors of a datastore that can't serve, each with the kinds of request that fail. */
export type OutageTable = readonly (readonly [prefix: string, kinds: Kinds])[];

/** Returns the outage that an error reply stands for. `start` is the offset of its text. */
export function findOutage({ bytes, end }: Reply, start: number, table: OutageTable): Outage | undefined {
  for (const [prefix, kinds] of table) {
    let length = 0;
    while (length < prefix.length && bytes[start + length] === prefix.charCodeAt(length)) length++;
    if (length < prefix.length || start + length > end) continue;
    const text = decode(bytes, start, end).trimEnd();
    return { kinds, failure: new Failure(FailureKind.Unavailable, "Storage", text) };
  }
  return undefined;
}
