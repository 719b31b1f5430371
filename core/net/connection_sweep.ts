/** Closes connections that are idle, silent or too slow. */
import type { NodeView } from "../frontend/node_view.ts";
import { type ClientConnection, limitOutput } from "./client_connection.ts";

/** A silent peer is gone: it would send a probe every 15 s (upstream_session.ts). */
const PEER_SILENCE_MS_MAX = 60_000;
/** A peer that reads nothing for this long is frozen: links always read. */
const PEER_STUCK_MS_MAX = 15_000;

export function sweepClient(client: ClientConnection, node: NodeView, now: number): void {
  client.output.sweep(now);
  if (client.outputBytes > 0) limitOutput(client, node, now);
  const idleMsMax = node.clients.idleMsMax;
  if (idleMsMax === 0 || now - client.lastRequestAt <= idleMsMax || !client.isIdle) return;
  // Subscribers and replicas only listen.
  if (!node.pubsub.isSubscriber(client) && !client.session.isReplica) client.close();
}

/** True if the connection can be closed to make room for another. A node of C Dynomite may vanish without a trace. */
export function isUnused(
  { isClosed, isIdentified, kind, pendingRequests, lastRequestAt }: ClientConnection,
  now: number,
) {
  const isSilent = pendingRequests === 0 && now - lastRequestAt > PEER_SILENCE_MS_MAX;
  return !isClosed && (!isIdentified || (kind === "peer" && isSilent));
}

/** Closes the connection of a peer that has vanished, which TCP alone would keep, or is frozen. */
export function sweepPeer(peer: ClientConnection, now: number): void {
  peer.output.sweep(now);
  const { stuckMs } = peer.output;
  const silentMs = now - peer.lastRequestAt;
  if (stuckMs > PEER_STUCK_MS_MAX) peer.evict(`it read no reply for ${Math.round(stuckMs)} ms`);
  else if (peer.sendsProbes && peer.isIdle && silentMs > PEER_SILENCE_MS_MAX) {
    // The outbound links to this peer have long since reported it as down.
    peer.evict(`it sent nothing for ${Math.round(silentMs)} ms`, "info");
  }
}
