import type { Heartbeat, Message } from "./messages/messages.ts";

/**
 * The connections between nodes, as the logs of all replica sets use them. Both sides call `RunningLogs.opened` when a
 * connection between them is replaced in either direction: before anything is sent or received on the new one. Messages
 * of the old one are then lost, or dropped. Messages of one connection keep their order.
 *
 * A peer is known by the number that this node gave it.
 */
export interface RunningLogsLinks {
  /** Does nothing if there is no connection. All messages of a tick leave together. `replicaSet`: its id, 48 bits. */
  send(peer: number, replicaSet: number, message: Message): void;
  /** `restsUntil`: the peer has said that it sends none before this time. */
  sendHeartbeat(peer: number, heartbeat: Heartbeat, restsUntil: number): void;
  /** This node may be silent for `ms`; 0 when that has ended. */
  sendPause(peer: number, ms: number): void;
  /** Bytes that wait for this peer. */
  unsentBytes(peer: number): number;
  /** Bytes that the connections to this peer have taken since the start. */
  sentBytes(peer: number): number;
}
