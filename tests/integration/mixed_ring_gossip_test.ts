/** Gossip in rings of C Dynomite and this program. Needs `DYNOMITE_C=/path/to/dynomite`. */
import { assert, assertEquals } from "@std/assert";
import { c, deno, type MixedNode, startMixedRing } from "../support/cluster/mixed_ring.ts";
import { agreedContents, assertNoProtocolErrors, runEveryCommand, show } from "../support/cluster/mixed_ring_checks.ts";
import { until } from "../support/program.ts";
import { testWithOriginal } from "../support/real_servers.ts";
import { RespClient } from "../support/resp_client.ts";

const redis = ["redis-server"];
const HALF = 2 ** 31;

/** The reply to `/peers`, by port. Not for C nodes. */
async function peersOf({ statsPort }: MixedNode): Promise<ReadonlyMap<number, { state: string; phi: number | null }>> {
  const response = await fetch(`http://127.0.0.1:${statsPort}/peers`);
  const peers: { port: number; state: string; phi: number | null }[] = await response.json();
  return new Map(peers.map((peer) => [peer.port, peer]));
}

testWithOriginal(redis, "mixed ring: Deno nodes gossip with each other, but not with C nodes", async () => {
  const locations = [c("dc1", "rack1"), deno("dc1", "rack2"), deno("dc1", "rack3")];
  await using ring = await startMixedRing(locations, { gossip: ["Deno"] });
  const [original, one, two] = ring.nodes;
  for (const [i, node] of ring.nodes.entries()) await runEveryCommand(node, `${node.location.kind}${i}`);
  await agreedContents(ring);
  for (const [node, other] of [[one!, two!], [two!, one!]] as const) {
    await until("the Deno nodes know each other's heartbeats", async () => {
      const peers = await peersOf(node);
      return peers.get(other.peerPort)?.phi !== null && peers.get(original!.peerPort)?.phi === null;
    }, 30_000);
  }
  await ring.node(2).crash();
  const stateOfTwo = async () => (await peersOf(one!)).get(two!.peerPort)?.state;
  await until("the crashed node is DOWN", async () => await stateOfTwo() === "DOWN", 60_000);
  await ring.start(2);
  await until("the restarted node is NORMAL", async () => await stateOfTwo() === "NORMAL", 60_000);
  await ring.connected();
  for (const [i, node] of ring.nodes.entries()) await runEveryCommand(node, `again${node.location.kind}${i}`);
  assertNoProtocolErrors(ring);
});

testWithOriginal(redis, "mixed ring: gossip of C nodes doesn't affect Deno nodes", async () => {
  const locations = [deno("dc1", "rack1", 0), deno("dc1", "rack1", HALF), c("dc1", "rack2"), c("dc1", "rack3")];
  await using ring = await startMixedRing(locations, { gossip: ["C", "Deno"], level: "dc_one" });
  using client = await RespClient.connect(ring.nodes[0]!.port);
  const keys = Array.from({ length: 200 }, (_, i) => `k${i}`);
  await until("the Deno nodes are connected", async () => {
    const sets = await client.pipeline(keys.map((key) => ["SET", key, "first"]));
    return sets.every(({ text }) => text === "OK");
  }, 30_000);
  // Some rounds of gossip, in which C nodes send messages to all nodes.
  const end = Date.now() + 5_000;
  for (let round = 0; Date.now() < end; round++) {
    const sets = await client.pipeline(keys.map((key) => ["SET", key, round]));
    assertEquals(new Set(sets.map(show)), new Set(["+OK"]));
    const gets = await client.pipeline(keys.map((key) => ["GET", key]));
    assertEquals(new Set(gets.map(show)), new Set([`$"${round}"`]));
    assertEquals(show(await client.call("MGET", ...keys.slice(0, 3))), `*[$"${round}" $"${round}" $"${round}"]`);
  }
  for (const node of [0, 1]) {
    using engine = await RespClient.connect(ring.nodes[node]!.engine.port);
    const { text } = await engine.call("DBSIZE");
    assert(Number(text) > 50 && Number(text) < 150, `node ${node} owns ${text} of 200 keys`);
  }
});
