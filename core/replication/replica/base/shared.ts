/**
 * The state that all parts of a replica share. Each part extends this interface with what it needs from the other
 * parts, and `LogReplica` implements them all.
 */
import type { RequestId } from "../../../effects/log_entry.ts";
import type { LogObserver, StoredLog } from "../../log/stored_log.ts";
import type { LogNode } from "./log_node.ts";
import type { LogReplicaSet } from "../../cluster/log_types.ts";
import type { Message, Outcome } from "../../messages/messages.ts";
import type { DatastoreLink } from "./datastore_link.ts";
import type { KnownPrimary } from "./known_primary.ts";
import type { RequestSources } from "./request_sources.ts";
import type { Role } from "./role.ts";
import type { EffectList } from "../../../effects/effect_list.ts";

/** Sends the messages in a replica's log to subscribers (pubsub/log_source.ts). */
export interface ReplicaMessages extends LogObserver {
  /** Returns the effects to log. If they publish, these also name the messages that must be delivered first. */
  withDependencies(effects: EffectList): EffectList;
  /**
   * The position of the first entry whose messages subscribers can't be sent yet; Infinity if there is none. A reply
   * from there on must wait until the primary knows that the entry is committed.
   */
  readonly withheldFrom: number;
  /** Call before a reply that depends on the log up to `position`. Later messages then follow those of the entries. */
  acknowledge(position: number): void;
  /** Called when more entries may be committed. */
  wake(): void;
  /** Called when the ring stops using the log. `isComplete`: this replica has all its entries. */
  ended(isComplete: boolean): void;
}

export interface SharedReplica {
  readonly messages?: ReplicaMessages | undefined;
  readonly node: LogNode;
  readonly replicaSet: LogReplicaSet;
  /** The other replicas. */
  readonly peers: readonly number[];
  readonly majority: number;
  /**
   * True if this replica follows the log only because the shard is moving to it. It has no vote, and never becomes the
   * primary.
   */
  readonly isLearner: boolean;
  readonly log: StoredLog;
  readonly datastore: DatastoreLink;
  /**
   * On the primary: the bytes that still fit on a majority's disks, for local writes and for those of other
   * datacenters.
   */
  readonly room: { readonly ofMajority: number; readonly forDatacenters: number; readonly accepted: number };
  readonly known: KnownPrimary;
  readonly coordinator: ReplicaCoordinator;
  readonly role: Role;
  readonly sources: RequestSources;
  readonly isPrimary: boolean;
  /** The round number of the last `append` that this replica sent as the primary, or received as a follower. */
  round: number;
  /** True if the log reaches back far enough to deduplicate retries. */
  readonly remembersRequests: boolean;
  /**
   * True if this replica should not be the primary: its node is unhealthy, its clock is skewed or its datastore is
   * full.
   */
  readonly isUnfit: boolean;

  send(peer: number, message: Message): void;
  sendStatus(peer: number): void;
  /** Schedules a flush of all parts for the end of this tick. */
  scheduleFlush(): void;
  /** Call when this replica becomes the primary or steps down. */
  primaryChanged(): void;
  /** Call when the replica's vote, promise, fitness or free space changes, so that its status is sent again. */
  votesChanged(): void;
  /** Call when the datastore has refused a write because its memory or disk is full. */
  noteFull(): void;
  /** Stops leading or following, until the replica joins an epoch again. */
  leaveEpoch(): void;
  /** Persists the promise to reject epochs below `epoch`. */
  promise(epoch: number, candidateFor?: number): void;
}

/** What a replica needs of the `LogCoordinator` of its node. */
export interface ReplicaCoordinator {
  readonly known: KnownPrimary;
  readonly isFrozen: boolean;
  /** The latest status of each other replica. */
  readonly statuses: {
    readonly isRoomLimited: boolean;
    roomOf(peer: number): number;
    acceptedBy(peer: number): number;
    canVote(peer: number): boolean;
    isFit(peer: number): boolean;
    hasResigned(peer: number): boolean;
    depose(peer: number): void;
    consider(from: number): void;
  };
  readonly vote: { retry(): void };
  readonly returned: { add(peer: number, id: RequestId): void };
  /** Sends the outcome of a request to its coordinator, which may be this node. */
  answer(to: number, id: RequestId, attempt: number, outcome: Outcome): void;
  answerBatched(to: number, replies: Message & { type: "replies" }): void;
  /** Called when the primary is delaying this node's requests, so that they don't time out. */
  onBusy(): void;
  /** Resends pending requests, because the primary has changed. */
  resend(): void;
}

/** True if the datastore may drop any key, so that clients expect keys to be missing. */
export function isCache({ datastore, node }: Pick<SharedReplica, "datastore" | "node">): boolean {
  return datastore.isCache || node.datastoreMemory?.isCache === true;
}
