/** Connections that send nothing. */
import { assert, assertEquals } from "@std/assert";
import { Consistency } from "../../core/pipeline/consistency.ts";
import { racks, SimCluster } from "../support/sim_cluster.ts";
import { settled } from "../support/settled.ts";

Deno.test("Idle connections to the peer port are bounded, and keep no node out", async () => {
  await using cluster = await SimCluster.start(racks(2), { conf: { writeConsistency: Consistency.Quorum } });
  const { node } = cluster.nodes[0]!.running;
  const address = { kind: "tcp", host: "10.0.0.1", port: 8101 } as const;
  const flood = async () => {
    for (let i = 0; i < 300; i++) await cluster.network.connect(address, 1000);
    await settled();
  };
  await flood();
  assertEquals(node.ports.inboundPeers().length, 256);
  assert(node.ports.inboundPeers().some(({ isIdentified }) => isIdentified), "the link of the other node was closed");
  await cluster.crash(1);
  await flood();
  await cluster.restart(1);
  assertEquals(await cluster.call(1, "SET", "a", "1"), "OK");
  assertEquals(node.ports.inboundPeers().length, 256);
});

Deno.test("client_idle_timeout closes idle clients, and CONFIG SET timeout changes it", async () => {
  await using cluster = await SimCluster.start(racks(1), { conf: { clientIdleTimeoutMs: 5_000 } });
  const { node } = cluster.nodes[0]!.running;
  const client = await cluster.connect(0);
  await cluster.clock.run(4_000);
  assertEquals(await client.call("CONFIG", "SET", "timeout", "60"), "OK");
  await cluster.clock.run(59_000);
  assertEquals([...node.clients.list()].length, 1);
  await cluster.clock.run(2_000);
  assertEquals([...node.clients.list()].length, 0);
  client.close();
});
