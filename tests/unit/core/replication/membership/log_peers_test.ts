import { assertEquals } from "@std/assert";
import { LogPeers, type LogPeersParts } from "../../../../../core/replication/membership/log_peers.ts";
import { buildTopology } from "../../../../../core/ring/topology.ts";

const nodeOf = (rack: string) => ({ name: rack, host: rack, port: 8101, datacenter: "dc1", rack, tokens: [0] });
const topology = buildTopology(1, nodeOf("a"), [nodeOf("b")]);

/** What a node concludes after a peer has been up without a connection for logs for this many seconds. */
function concludedAfter(seconds: number, isReady: boolean, movesKeys = false) {
  let now = 0;
  const parts = {
    links: { numberOf: () => 1, handshakeOf: () => undefined },
    now: () => now,
    isUp: () => true,
    isReady: () => isReady,
    willAnnounce: () => movesKeys,
  };
  const peers = new LogPeers("dc1", parts as unknown as LogPeersParts);
  peers.update([topology], false);
  now = 1000 * seconds;
  return { hasSilentPeer: peers.hasSilentPeer, hasCDynomitePeer: peers.hasCDynomitePeer };
}

Deno.test("LogPeers takes no silent node for one of C Dynomite, however long it is silent", () => {
  assertEquals(concludedAfter(2, true), { hasSilentPeer: false, hasCDynomitePeer: false });
  assertEquals(concludedAfter(3600, true), { hasSilentPeer: true, hasCDynomitePeer: false });
});

Deno.test("LogPeers waits for a silent node that has said that it moves keys", () => {
  assertEquals(concludedAfter(3600, true, true).hasSilentPeer, false);
});

Deno.test("LogPeers knows a node of C Dynomite by its first reply", () => {
  assertEquals(concludedAfter(0, false).hasCDynomitePeer, true);
});
