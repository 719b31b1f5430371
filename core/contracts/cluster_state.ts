/**
 * The state of a cluster that isn't a key: settings, users, and definitions such as function libraries and search
 * indexes. Every node has all of it (node/settings/cluster_state.ts).
 */
import {
  array,
  boolean,
  type GenericSchema,
  nullable,
  number,
  object,
  optional,
  picklist,
  record,
  string,
} from "valibot";
import type { Failure, Reply } from "../pipeline/reply.ts";
import type { Request } from "../pipeline/request.ts";
import type { Session } from "../pipeline/session.ts";
import type { Logger } from "../system/logger.ts";
import type { Stamp } from "./precedence.ts";

/** The latest change of something that each datastore must have. Texts have a character for each byte. */
export interface Definition extends Stamp {
  /** The protocol's word for it, such as `library`. */
  readonly kind: string;
  readonly name: string;
  /** Null if it was deleted. */
  readonly value: string | null;
}
export const definitionsSchema: GenericSchema<readonly Definition[]> = array(object({
  kind: string(),
  name: string(),
  value: nullable(string()),
  at: number(),
  since: optional(number()),
}));

const PENDING_REPAIRS = ["other", "conflicts", "gaps"] as const;
export type PendingRepair = typeof PENDING_REPAIRS[number];

/** What a node stores besides its settings and credentials, once its cluster agrees on changes. */
export interface StoredState {
  /** In the format of node/settings/user_changes.ts. */
  readonly users: string;
  readonly definitions: readonly Definition[];
  /** True once the node has had all acknowledged changes. Until then it has no vote. */
  readonly isComplete: boolean;
  /** `DefinitionHost.applied` */
  readonly applied: Readonly<Record<string, string>>;
  /** The `KeyStorage.since` of the rules whose barred keys the node has removed (node/homes/purge.ts). */
  readonly purged?: readonly number[] | undefined;
  /** The cause of the node's pending repair (verify/auto_repair.ts). */
  readonly repair?: PendingRepair | undefined;
}
export const storedStateSchema: GenericSchema<StoredState> = object({
  users: string(),
  definitions: definitionsSchema,
  isComplete: boolean(),
  applied: record(string(), string()),
  purged: optional(array(number())),
  repair: optional(picklist(PENDING_REPAIRS)),
});

/** What a protocol needs to keep a datastore's definitions equal to the cluster's. */
export interface DefinitionHost {
  readonly logger: Logger;
  /** True if nothing but this node can change the datastore. */
  readonly isEmbedded: boolean;
  /** The values of a kind by their names; null for a deleted one. */
  valuesOf(kind: string): ReadonlyMap<string, string | null>;
  /** Records a client's change, within its turn. */
  put(kind: string, name: string, value: string | null): void;
  /** Records what the datastore has had from before. Any change takes precedence. */
  adopt(kind: string, name: string, value: string): void;
  /** Notes on definitions that can't be read back from the datastore. They last as long as its process. */
  readonly applied: Map<string, string>;
  /** The part of a key that gives it the shard of other keys, such as its hash tag; undefined without one. */
  tagOf(key: string): string | undefined;
  /** Runs a request at this node's datastore. Resolves with undefined if that doesn't answer. */
  run(request: Request): Promise<Reply | undefined>;
}

/** How a request changes the state. It runs in a turn, and is answered when a majority has the change. */
export interface StateChange {
  /**
   * - `node`: the node executes it as usual, and records the change itself.
   * - `datastore`: only this node's datastore executes it.
   * - `log`: it also changes keys, so it is routed as usual.
   */
  readonly via: "node" | "datastore" | "log";
  /** The request to run in place of the client's. */
  readonly request?: Request;
  /** To be called when this node's datastore has executed the request. Resolves with false if that can't be read. */
  record?(reply: Reply): Promise<boolean> | boolean;
}

export interface DefinitionKeeper {
  /** Undefined unless the request changes the state. `isPartitioned`: the keys are on several shards. */
  changeOf(request: Request, session: Session, isPartitioned: boolean): StateChange | Failure | undefined;
  /** Makes the datastore match. Resolves with false if it doesn't answer. Calls never overlap. */
  apply(): Promise<boolean>;
  /** The time from one `apply` to the next, in ms. A datastore can change by itself, as in a resync. */
  readonly periodMs: number;
  /** What the datastore had after the last `apply`, by labels such as `library shop`. */
  readonly found: ReadonlyMap<string, string>;
}

/** The exclusive right of one request to change the state. It must be ended exactly once, in either way. */
export interface Turn {
  /** Resolves when a majority has stored the changes, and the other nodes that are up have applied them. */
  commit(): Promise<Failure | undefined>;
  abort(): void;
}

export interface StateChanges extends Pick<DefinitionHost, "valuesOf"> {
  /** See `DefinitionKeeper.changeOf`. Always undefined in a cluster that doesn't agree on changes. */
  changeOf(request: Request, session: Session, isPartitioned: boolean): StateChange | Failure | undefined;
  /** `isForced`: the turn needs no quorum. `usesDatastore`: the datastore first gets all earlier changes. */
  begin(isForced: boolean, usesDatastore: boolean): Promise<Turn | Failure>;
  /** Runs a change of settings or credentials, in a turn if the cluster agrees on changes. */
  change<T>(isForced: boolean, run: () => T | Promise<T>): Promise<T | Failure>;
}

/** A node of the cluster, as a party to its state. */
export interface StateNode {
  /** The same on all nodes: `host:port`. */
  readonly name: string;
  readonly datacenter: string;
  /** The number of its link; undefined for this node. */
  readonly peer: number | undefined;
  /** True for the members of this datacenter. */
  readonly isVoter: boolean;
  readonly isUp: boolean;
}

/** Carries the messages of the state between nodes, in order. A replaced connection loses those in flight. */
export interface StateLinks {
  /** All nodes of the ring, this one included. */
  nodes(): readonly StateNode[];
  send(peer: number, text: string): void;
}
