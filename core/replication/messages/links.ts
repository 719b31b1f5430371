import type { Heartbeat, Message } from "./messages.ts";
import type { Staging } from "./staged_values.ts";

/**
 * The interface through which the replication logs send messages to other nodes. It keeps the logs independent of
 * sockets; messages/log_links.ts implements it.
 *
 * Messages on one connection keep their order. When a connection between two nodes is replaced, in either direction,
 * both nodes call `PeerInput.opened` before anything is sent or received on the new connection. Messages that were
 * still in flight on the old connection are lost or dropped.
 *
 * Between datacenters, *bulk* messages (`isBulk`) keep their order only among themselves.
 *
 * A peer is known by the number that this node gave it.
 */
export interface RunningLogsLinks {
  /** Sends a message for the log `replicaSet` at the end of the tick. Drops it if there is no connection. */
  send(peer: number, replicaSet: number, message: Message): void;
  sendHeartbeat(peer: number, heartbeat: Heartbeat): void;
  /** Replaces the outbound connection, if there is one. Links that can't break needn't implement it. */
  reset?(peer: number, reason: string): void;
  /** Tells the peer that this node may be silent for `ms`, or with 0, that the pause is over. */
  sendPause(peer: number, ms: number): void;
  /** Bytes that the next message to this peer would wait for. */
  unsentBytes(peer: number): number;
  /** The same for a bulk message. */
  unsentBulkBytes(peer: number): number;
  /** Bytes written to this peer's connections since startup. */
  sentBytes(peer: number): number;
  /** See `StagedValues.stage`. Without it, entries carry their values. */
  stage?(staging: Staging): Promise<() => void>;
}
