/** Passes the messages and connection events of peers to the logs, and to the table of health. */
import { type Heartbeat, isBulk, type Message } from "../messages/messages.ts";
import type { Contacts } from "../health/contacts.ts";
import type { Heartbeats } from "./heartbeats.ts";
import type { LogHost } from "./log_host.ts";
import type { LogTable } from "./log_table.ts";
import { RemoteValues } from "./remote_values.ts";

interface Loop {
  readonly isStopped: boolean;
  wake(): void;
}

/** What a node of another datacenter may ask of the local logs, for keys that are at home here. */
const REQUESTS: ReadonlySet<Message["type"]> = new Set(
  ["request", "retry", "recorded", "detailed", "requests", "read"] as const,
);

export class PeerInput {
  readonly #node: LogHost;
  readonly #table: LogTable;
  readonly #heartbeats: Pick<Heartbeats, "send">;
  readonly #loop: Loop;
  readonly #contacts: Contacts;
  readonly #remote: RemoteValues;

  constructor(node: LogHost, table: LogTable, heartbeats: Pick<Heartbeats, "send">, loop: Loop) {
    this.#node = node;
    this.#table = table;
    this.#heartbeats = heartbeats;
    this.#loop = loop;
    this.#contacts = node.health.contacts;
    this.#remote = new RemoteValues({
      node,
      links: node.links,
      replicaOf: (replicaSet) => table.coordinatorOf(replicaSet)?.replica,
      deliver(peer, replicaSet, message) {
        const coordinator = table.coordinatorOf(replicaSet);
        if (coordinator?.isFrozen === false) coordinator.replica?.datacenters.receive(peer, message);
      },
    });
  }

  /**
   * Handles a new connection to or from the peer. Messages in flight on the old one, in either direction, are lost. An
   * outbound connection is no sign of life: the kernel of a frozen node accepts it, and so may another node.
   */
  opened(peer: number, isInbound = true): void {
    if (this.#loop.isStopped) return;
    this.#loop.wake();
    this.#remote.flush(peer);
    this.#contacts.opened(peer, this.#node.now, isInbound);
    if (isInbound) this.#heard(peer);
    this.#node.transfers.onMessage(peer);
    this.#node.pace.forget(peer);
    if (this.#node.peers.includes(peer)) {
      for (const coordinator of this.#table.coordinators()) coordinator.opened(peer);
      return;
    }
    for (const { datacenters } of this.#table.replicas) datacenters.opened(peer);
    if (!this.#node.guests.includes(peer)) return;
    for (const { primary } of this.#table.replicas) primary.lost(peer);
    for (const coordinator of this.#table.withRemote()) if (coordinator.home !== undefined) coordinator.opened(peer);
    this.begun(peer);
  }
  /** Resends the primaries' statuses to a peer that has just started its logs, and dropped the earlier ones. */
  begun(peer: number): void {
    if (this.#loop.isStopped || !(this.#node.peers.includes(peer) || this.#node.guests.includes(peer))) return;
    for (const replica of this.#table.replicas) if (replica.isPrimary) replica.sendStatus(peer);
  }
  /** Marks a peer as down because it refuses connections. Everything that it sent has been received. */
  closed(peer: number): void {
    if (this.#loop.isStopped) return;
    this.#loop.wake();
    this.#remote.flush(peer);
    this.#contacts.refused(peer, this.#node.now);
    this.#node.pace.forget(peer);
    this.#lost(peer);
  }
  #lost(peer: number): void {
    for (const replica of this.#table.replicas) replica.lost(peer);
    for (const coordinator of this.#table.withRemote()) coordinator.resend((node) => node === peer);
  }
  #heard(peer: number): void {
    this.#loop.wake();
    if (this.#contacts.heard(peer, this.#node.now)) this.#heartbeats.send(peer, true);
  }
  /** Counts a chunk of a large message as a sign of life, because heartbeats are queued after that message. */
  onPart(peer: number): void {
    if (this.#loop.isStopped) return;
    this.#heard(peer);
    this.#node.transfers.onPart(peer, this.#node.now);
  }
  onReplyPart(peer: number): void {
    if (!this.#loop.isStopped) this.#node.transfers.onReplyPart(peer);
  }
  onHeartbeat(peer: number, heartbeat: Heartbeat): void {
    if (this.#loop.isStopped) return;
    const { pace } = heartbeat;
    this.#heard(peer);
    this.#node.transfers.onMessage(peer);
    if (this.#node.pace.receive(peer, pace, this.#node.now)) this.#heartbeats.send(peer, true);
    const wasDown = this.#node.isDown(peer);
    this.#node.health.onHeartbeat(peer, heartbeat);
    if (!wasDown && heartbeat.isDatastoreDown) this.#lost(peer);
    for (const { statuses, isFrozen } of this.#table.withRemote()) if (!isFrozen) statuses.consider(peer);
  }
  onPause(peer: number, ms: number): void {
    if (this.#loop.isStopped) return;
    this.#heard(peer);
    this.#contacts.pauses(peer, this.#node.now, ms);
  }
  receive(peer: number, replicaSet: number, message: Message): void {
    if (this.#loop.isStopped) return;
    this.#heard(peer);
    const isLocal = this.#node.peers.includes(peer);
    if (isLocal || !isBulk(message)) this.#node.transfers.onMessage(peer);
    const coordinator = this.#table.coordinatorOf(replicaSet);
    if (coordinator === undefined || coordinator.isFrozen) return;
    if (message.type === "reads") return coordinator.replica?.memory?.reads.receive(peer, message);
    if (!isLocal && !(REQUESTS.has(message.type) && this.#node.guests.includes(peer))) {
      return this.#receiveRemote(peer, replicaSet, message);
    }
    switch (message.type) {
      case "request":
        return coordinator.onRequest(peer, message);
      case "retry":
        return coordinator.onRequest(peer, { ...message, type: "request" });
      case "recorded": {
        const command = { ...message.command, isRecorded: true };
        return coordinator.onRequest(peer, { ...message, type: "request", command });
      }
      case "detailed": {
        const { isRecorded, client, deadline } = message;
        const command = { ...message.command, isRecorded, client, deadline };
        return coordinator.onRequest(peer, { ...message, type: "request", command });
      }
      case "requests":
        return coordinator.onRequests(peer, message);
      case "reply":
        return coordinator.onReply(peer, message);
      case "replies":
        return coordinator.onReplies(peer, message);
      case "appendOwn":
        return coordinator.onAppendOwn(peer, message);
      case "readOwn":
        return coordinator.onReadOwn(peer, message);
      case "read":
        return coordinator.onRead(peer, message);
      case "busy":
        return coordinator.onBusy();
      case "status":
        coordinator.replica?.memory?.onStatus(peer, message.memory);
        this.#table.keeper?.usePeerLimits();
        return coordinator.statuses.receive(peer, message);
      default:
        coordinator.replica?.receive(peer, message);
    }
  }
  /** Handles another datacenter's message, other than a request. */
  #receiveRemote(peer: number, replicaSet: number, message: Message): void {
    const coordinator = this.#table.remoteOf(replicaSet).find(({ replicaSet }) => replicaSet.replicas.includes(peer));
    if (message.type === "reply") return coordinator?.onReply(peer, message);
    if (message.type === "replies") return coordinator?.onReplies(peer, message);
    if (message.type === "busy") return coordinator?.onBusy();
    if (message.type === "status") coordinator?.statuses.receive(peer, message);
    this.#remote.receive(peer, replicaSet, message);
  }
}
